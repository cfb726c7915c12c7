"""Every way to change a schema needs its own right, on the schema's subject."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest
import urllib.parse

from lib import batch
from lib import case
from lib import command
from lib import guarded

INT, LONG = {"schema": '"int"'}, {"schema": '"long"'}
NONE = {"compatibility": "NONE"}
TOPIC_DENIED = 29


class Case(guarded.Case):

    def allow(self, operations, *resources):
        self.leat("acl", "allow", self.user, operations, *resources)

    def subject(self):
        """Returns the name of a new subject with one version."""
        name = f"s{next(case.names)}-value"
        self.assertEqual(self.http("POST", f"/subjects/{name}/versions", INT, self.admin)[0], 200)
        return name

    def assert_done(self, *request):
        status, text = self.http(*request)
        self.assertLess(status, 300, text)

    def assert_denied(self, right, *request):
        status, text = self.http(*request)
        self.assertEqual((status, json.loads(text)["error_code"]), (403, 40301), text)
        self.assertRegex(json.loads(text)["message"], f"denied operation {right}(,|$)")


class GlobalTest(Case):

    def test_each_change_needs_its_own_right(self):
        own, other = self.subject(), self.subject()
        changes = {
            "write": ("Write", [("POST", "/subjects/{}/versions", LONG)]),
            "alter-configs": ("AlterConfigs", [
                ("PUT", "/config/{}", NONE), ("DELETE", "/config/{}", None),
                ("PUT", "/mode/{}", {"mode": "READONLY"}), ("DELETE", "/mode/{}", None)]),
            "delete": ("Delete", [
                ("DELETE", "/subjects/{}/versions/1", None), ("DELETE", "/subjects/{}", None),
                ("DELETE", "/subjects/{}?permanent=true", None)])}
        for operation, (right, requests) in changes.items():
            self.run_leat("acl", "delete", self.user, "--yes")
            self.allow("all", "_schemas")
            self.allow(",".join(changes.keys() - {operation}), f"_schemas:{own}")
            for method, path, body in requests:
                self.assert_denied(f"{right} on the topic _schemas:{own}", method,
                                   path.format(own), body)
            self.allow(operation, f"_schemas:{own}")
            for method, path, body in requests:
                self.assert_denied(f"{right} on the topic _schemas:{other}", method,
                                   path.format(other), body)
                self.assert_done(method, path.format(own), body)
        self.assertEqual(self.http("GET", f"/subjects/{other}/versions"), (200, "[1]"))

    def test_denying_write_on_the_topic_forbids_every_change(self):
        name = self.subject()
        self.allow("all", "*")
        self.assert_done("PUT", f"/config/{name}", NONE)
        self.leat("acl", "deny", self.user, "write", "_schemas")
        self.assert_denied(f"Write on the topic _schemas:{name}", "POST",
                           f"/subjects/{name}/versions", LONG)
        self.assert_denied(f"Delete on the topic _schemas:{name}", "DELETE", f"/subjects/{name}")
        self.assertIn("denies WRITE on _schemas",
                      self.run_leat("acl", "why", self.user, "delete", f"_schemas:{name}").out)
        self.assertIn("denies WRITE on _schemas", self.http(
            "GET", f"/api/v1/acls/why?user={self.user}&kind=topic&operation=delete&"
            f"name=_schemas:{name}", user=self.admin)[1])

    def test_reading_needs_the_topic(self):
        name = self.subject()
        self.allow("all", "--prefix", "_schemas:")
        self.assert_denied("Read on the topic _schemas", "GET", f"/subjects/{name}/versions")
        self.allow("read", "_schemas")
        self.assert_done("GET", f"/subjects/{name}/versions")

    def test_every_spelling_of_a_subject_is_the_same_resource(self):
        name, long_name = self.subject(), "ä" * 400
        self.allow("all", "*")
        self.leat("acl", "deny", self.user, "all", f"_schemas:{name}", f"_schemas::.c:{name}",
                  f"_schemas:{long_name}")
        for path in (f"/subjects/{name}", f"/subjects/%73{name[1:]}", f"/subjects/:.:{name}",
                     f"/subjects//{name}", f"/contexts/./subjects/{name}",
                     f"/contexts/.c/subjects/:.:{name}"):
            self.assert_denied(f"Write on the topic _schemas:{name}", "POST", f"{path}/versions",
                               LONG)
        for path in (f"/contexts/.c/subjects/{name}", f"/subjects/%3A.c:{name}"):
            self.assert_denied(f"Write on the topic _schemas::.c:{name}", "POST",
                               f"{path}/versions", LONG)
        self.assert_denied("Write on the topic _schemas:ä+", "POST",
                           f"/subjects/{urllib.parse.quote(long_name)}/versions", INT)
        self.assert_done("POST", f"/contexts/.d/subjects/{name}/versions", INT)

    def test_global_settings_and_imports(self):
        name = f"imported{next(case.names)}"
        self.allow("all", "--prefix", "_schemas:")
        self.allow("read,write,delete", "_schemas")
        right = "AlterConfigs on the topic _schemas"
        requests = [("PUT", "/config", NONE), ("DELETE", "/config", None),
                    ("PUT", "/mode", {"mode": "READWRITE"}), ("DELETE", "/mode", None),
                    ("PUT", "/config/:.e:", NONE), ("DELETE", "/contexts/.e/config", None),
                    ("DELETE", "/contexts/.e", None), ("PUT", f"/mode/{name}", {"mode": "IMPORT"})]
        for request in requests:
            self.assert_denied(right, *request)
        self.assert_done("PUT", f"/mode/{name}", {"mode": "IMPORT"}, self.admin)
        imported = ("POST", f"/subjects/{name}/versions", {"schema": '"bytes"', "id": 700})
        self.assert_denied(right, *imported)
        self.allow("alter-configs", "_schemas")
        for request in (*requests, imported):
            self.assert_done(*request)

    def test_leat_schema(self):
        name = self.subject()
        delete = ("schema", "delete", name, "--yes", "--registry", self.at["http"])
        self.allow("read,write", "_schemas", f"_schemas:{name}")
        self.assertIn(f"Delete on the topic _schemas:{name}",
                      self.leat(*delete, user=self.user, code=command.DENIED))
        self.allow("delete", f"_schemas:{name}")
        self.leat(*delete, user=self.user)

    def test_a_query_that_registers_a_schema(self):
        self.leat("topic", "create", "qin")
        self.leat("topic", "create", "qout")
        self.allow("all", "--prefix", "q")
        self.allow("all", "_schemas")
        create = ("POST", "/api/v1/sql", {"sql": (
            "CREATE SINK q INTO qout WITH (format = 'avro') AS SELECT CAST(_value AS TEXT) AS v "
            "FROM qin")})
        self.assertIn("needs the right Write on the topic _schemas:qout-value",
                      self.http(*create)[1])
        self.allow("write", "_schemas:qout-value")
        self.assert_done(*create)
        self.assertEqual(self.http("GET", "/subjects/qout-value/versions"), (200, "[1]"))

    def test_producing_to_the_topic_needs_alter_on_the_cluster(self):
        self.subject()
        self.allow("all", "*")
        record = batch.build([(b'{"keytype":"NOOP","magic":0}', None, ())], 1)

        def end():
            return self.kafka().list_offset("_schemas", 0, -1)
        before = end()
        self.assertEqual(self.kafka().produce("_schemas", 0, record)[0], TOPIC_DENIED)
        status, text = self.http("POST", "/api/v1/publish?topic=_schemas&key=k", 1)
        self.assertEqual((status, "needs ALTER on the cluster" in text), (403, True))
        self.assertIn("40301", self.http("POST", "/v3/clusters/x/topics/_schemas/records",
                                         {"key": {"type": "STRING", "data": "k"}})[1])
        self.assertIn("may not write", self.http("POST", "/api/v1/sql", {
            "sql": "CREATE SINK forged INTO _schemas AS SELECT _key, _value FROM _schemas"})[1])
        if self.user == GlobalTest.user:  # the topics of an account have no subjects
            client = self.nats()
            client.send(b"PUB kafka._schemas 1\r\nx\r\n")
            self.assertIn(b"Permissions Violation", client.flush())
        self.assertIn("needs ALTER on the cluster",
                      self.leat("produce", "_schemas", "x", user=self.user, code=command.DENIED))
        self.assertEqual(end(), before)
        for is_allowed in False, True:
            done = self.run_leat("acl", "why", self.user, "write", "_schemas")
            shown = json.loads(self.http("GET", f"/api/v1/acls/why?user={self.user}&kind=topic&"
                                         "operation=write&name=_schemas", user=self.admin)[1])
            self.assertEqual((done.code == 0, shown["allowed"]), (is_allowed, is_allowed))
            self.assertEqual("ALTER on the cluster" in done.out, not is_allowed)
            self.allow("alter", "cluster:")
        self.assertEqual(self.kafka().produce("_schemas", 0, record)[0], 0)

    def test_the_rights_survive_a_kill(self):
        own, other = self.subject(), self.subject()
        self.allow("all", "_schemas")
        self.allow("delete", f"_schemas:{own}")
        self.server.restart(kill=True)
        self.assert_denied(f"Delete on the topic _schemas:{other}", "DELETE", f"/subjects/{other}")
        case.eventually_equal(lambda: self.http("GET", f"/subjects/{own}/versions"), (200, "[1]"),
                              guarded.TIMEOUT_S)
        self.assert_done("DELETE", f"/subjects/{own}")


class AccountTest(GlobalTest):
    admin, user = "boss", "clerk"

    def test_the_rights_of_another_account_do_not_count(self):
        name = self.subject()
        self.leat("acl", "allow", self.user, "all", "*", user="admin")
        self.assert_denied(f"Delete on the topic _schemas:{name}", "DELETE", f"/subjects/{name}")


class OpenTest(Case):
    kafka_settings = "allow.everyone.if.no.acl.found: true"

    def test_a_subject_without_rules_has_those_of_the_topic(self):
        own, other = self.subject(), self.subject()
        self.assert_done("PUT", f"/config/{other}", NONE)
        self.allow("read", "_schemas")
        self.allow("delete", f"_schemas:{own}")
        self.assert_denied(f"Delete on the topic _schemas:{other}", "DELETE", f"/subjects/{other}")
        self.assert_done("DELETE", f"/subjects/{own}")
        self.allow("delete", "_schemas")
        self.assert_done("DELETE", f"/subjects/{other}")


if __name__ == "__main__":
    unittest.main()
