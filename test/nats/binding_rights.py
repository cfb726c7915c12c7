"""Where ACLs apply, rights on a topic or stream do not let a user take over others' subjects."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import unittest
import urllib.request

from lib import browser
from lib import rights
from lib.nats_cases.bindings import ACCOUNTS
from lib.nats_cases.bindings import TIMEOUT_S
from lib.nats_cases.bindings import Case
from lib.nats_cases.bindings import new_name

DENIED, EXISTS, FIXED_IN_CLUSTER = 29, 36, 44
SET, APPEND, SUBTRACT = 0, 2, 3


class SubscribableTest(Case):
    rule = "subscribable"

    def test_the_command_names_a_remedy_that_works(self):
        self.assertIn("use subjects within the topic's name", self.leat(
            "team", "topic", "create", new_name(), "-c", "nats.subjects=rpc.>", is_refused=True))

    def test_a_new_topic(self):
        for user, subjects, code in (
                ("team", "rpc.{}.>", DENIED), ("team", "{0},{0}.>", 0), ("team", "{}x.>", DENIED),
                ("team", "{0}.a, *.{0}", DENIED), ("app", "rpc.{}", DENIED), ("app", "open.{}", 0),
                ("app", "open.{}.*", DENIED), ("free", "rpc.{}.>", 0)):
            with self.subTest(user=user, subjects=subjects):
                name, other = new_name(), new_name()
                self.assertEqual(self.create_all(user, {name: subjects.format(name), other: other}),
                                 {name: code, other: 0})
                self.assertEqual(self.create("team", name, name), 0 if code else EXISTS)

    def test_only_added_subjects_of_a_topic_are_checked(self):
        name = new_name()
        self.assertEqual(self.create("admin", name, f"rpc.{name}.*,old.{name}"), 0)
        self.assertEqual(self.create("team", name, f"new.{name}"), EXISTS)
        for operation in None, SET, APPEND:
            self.assertEqual(self.alter("team", name, f"new.{name}", operation), DENIED)
        for subjects, operation, code in (
                ("{}.a", APPEND, 0), ("old.{}", SUBTRACT, 0), ("old.{}", APPEND, DENIED),
                ("rpc.{}.>", SET, DENIED), ("rpc.{0}.*,{0}.b", None, 0), ("rpc.{}.one", SET, 0)):
            self.assertEqual(self.alter("team", name, subjects.format(name), operation), code)

    def test_the_console(self):
        console = browser.Client(next(self.nodes).http, "team", "p")
        answer = console.kafka("alter", "CreateTopics", topics=[
            {"name": new_name(), "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "nats.subjects", "value": "console.>"}]}])
        self.assertEqual(browser.error_codes(answer), {DENIED})

    def test_streams(self):
        for admin, user, free in ACCOUNTS:
            name = new_name()
            for verb in "CREATE", "RESTORE":
                self.assertFalse(self.may(user, verb, name, f"rpc.{name}"))
            self.assertTrue(self.may(user, "CREATE", name, f"{name}.>", f"open.{name}"))
            self.assertFalse(self.may(user, "UPDATE", name, f"{name}.>", f"rpc.{name}"))
            self.assertTrue(self.may(free, "UPDATE", name, f"rpc.{name}"))
            self.assertTrue(self.may(user, "UPDATE", name, f"rpc.{name}", name))
            self.dial(admin).must(f"STREAM.DELETE.{name}")
            self.assertTrue(self.may(user, "RESTORE", new_name(), f"open.{name}"))

    def test_the_topic_of_a_stream(self):
        name = new_name()
        self.assertTrue(self.may("app", "CREATE", name, name))
        self.assertIn(self.alter("team", name, f"rpc.{name}", APPEND), (DENIED, FIXED_IN_CLUSTER))

    def test_alter_on_the_cluster_allows_every_subject(self):
        for admin, user, _ in ACCOUNTS:
            self.leat(admin, "acl", "allow", user, "alter", "cluster:")
            self.addCleanup(self.ask, admin, "DeleteAcls", filters=[
                rights.any_acl(f"User:{user}") | {"resource_type_filter": rights.CLUSTER}])
            self.assertTrue(self.may(user, "CREATE", new_name(), f"rpc.{new_name()}"))
        self.assertEqual(self.create("app", new_name(), f"rpc.{new_name()}"), 0)


class DefaultTest(Case):
    def test_a_subscriber_needs_a_grant_too(self):
        self.assertEqual(self.create("free", new_name(), "rpc.>"), DENIED)
        for admin, _, user in ACCOUNTS:
            name = new_name()
            self.assertFalse(self.may(user, "CREATE", name, f"rpc.{name}"))
            self.assertTrue(self.may(admin, "CREATE", name, f"rpc.{name}"))
            self.assertTrue(self.may(user, "CREATE", name, f"rpc.{name}"))
            self.assertTrue(self.may(user, "UPDATE", name, f"rpc.{name}", f"{name}.>"))

    def test_a_bucket_has_its_own_subjects(self):
        for _, _, user in ACCOUNTS:
            name = new_name()
            self.assertFalse(self.may(user, "CREATE", f"KV_{name}", "$KV.other.>"))
            self.assertTrue(self.may(user, "CREATE", f"KV_{name}", f"$KV.{name}.>"))
            self.assertTrue(self.may(user, "CREATE", f"OBJ_{name}", f"$O.{name}.C.>"))

    def test_an_adoption_keeps_the_subjects_of_its_topic(self):
        name = new_name()
        self.assertEqual(self.create("admin", name, f"rpc.{name}"), 0)
        self.assertFalse(self.may("ana", "CREATE", name, f"rpc.{name}"))
        self.assertFalse(self.may("free", "CREATE", name, f"rpc.{name}", f"more.{name}"))
        self.assertTrue(self.may("free", "CREATE", name, f"rpc.{name}",
                                 metadata={"leat.adopt": "true"}))

    def test_a_name_owns_its_subjects_in_any_case(self):
        for _, _, user in ACCOUNTS:
            name = new_name()
            self.assertTrue(self.may(user, "CREATE", name, f"{name.upper()}.>"))

    def why(self, admin, user, name):
        request = urllib.request.Request(
            f"http://127.0.0.1:{next(self.nodes).http}/api/v1/acls/why?user={user}&kind=topic&"
            f"operation=create&name={name}",
            headers={"Authorization": "Basic " + base64.b64encode(f"{admin}:p".encode()).decode()})
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return json.load(response)["allowed"]

    def test_a_grant_allows_other_subjects(self):
        for admin, _, user in ACCOUNTS:
            name = new_name()
            subjects = f"_subjects:rpc.{name}."
            self.leat(admin, "acl", "allow", user, "all", "--prefix", "_")
            self.assertFalse(self.may(user, "CREATE", name, f"rpc.{name}.>"))
            self.assertFalse(self.why(admin, user, f"{subjects}a"))
            self.leat(admin, "acl", "allow", user, "create", "--prefix", subjects)
            self.assertTrue(self.why(admin, user, f"{subjects}a"))
            self.assertFalse(self.may(user, "CREATE", name, f"rpc.{name}.>", f"more.{name}"))
            self.assertFalse(self.may(user, "CREATE", name, "rpc.*.a"))
            self.assertTrue(self.may(user, "CREATE", name, f"rpc.{name}.a.>"))
            if user == "free":
                self.assertEqual(self.create(user, new_name(), f"rpc.{name}.b"), 0)
                self.assertEqual(self.create("team", new_name(), f"rpc.{name}.c"), DENIED)


if __name__ == "__main__":
    unittest.main()
