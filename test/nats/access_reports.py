"""leat doctor and the audit log report the access that no client's error shows."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest
import urllib.request

from lib import browser
from lib import case
from lib.nats_cases import bindings
from lib.nats_cases.bindings import ACCOUNTS
from lib.nats_cases.bindings import TIMEOUT_S
from lib.nats_cases.replies import heard
from lib.nats_cases.replies import listen

TOPICS_A_MINUTE = 8


class ReportsTest(bindings.Case):
    def test_doubtful_bindings(self):
        self.create_all("admin", {"t-rpc": "rpc.>", "t-own": "t-own.>", "unshared": "else.>"})
        for admin, _, _ in ACCOUNTS:
            self.may(admin, "CREATE", f"t-{admin}", "in.>")
        for admin, other in ("boss", "admin"), ("admin", "boss"):
            text = self.warnings(admin)
            self.assertIn(f"t-{admin} is bound to the subject in.>", text)
            self.assertNotRegex(text, f"t-own|unshared|t-{other}")
        self.assertRegex(text,
                         "t-rpc is bound to the subject rpc.>, which the user (team|app|free) ")
        self.assertNotIn("is bound", self.warnings("free"))

    def test_a_long_review_continues(self):
        for number in range(12):  # the size of a configuration counts as work
            self.may("admin", "CREATE", f"t-long{number}", f"long.{number}",
                     metadata={"filler": "x" * 60000})
        self.assertEqual(self.warnings("admin").count("t-long"), 12)

    def assert_why(self, admin, user, is_allowed, why):
        """leat and the HTTP API must give this answer."""
        port = next(self.nodes).http
        request = urllib.request.Request(
            f"http://127.0.0.1:{port}/api/v1/acls/why?user={user}&operation=write&kind=topic"
            "&name=no",
            headers=browser.Client(port, admin, "p").headers)
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            answers = [json.load(response), json.loads(
                self.leat(admin, "acl", "why", user, "write", "no", "--format=json"))]
        for answer in answers:
            self.assertEqual(answer["allowed"], is_allowed)
            self.assertIn(why, answer["why"])

    def test_why_knows_the_super_users(self):
        for admin, _, _ in ACCOUNTS:
            self.leat(admin, "acl", "deny", "*", "write", "no")
            self.assert_why(admin, admin, True, "is a super user")
        self.assert_why("boss", "ana", False, "an ACL denies it")

    def test_a_password_of_one_mechanism(self):
        for admin, _, _ in ACCOUNTS:
            self.leat(admin, "user", "create", f"of-{admin}", stdin="old\n")
            self.assertNotIn("passwords", self.warnings(admin))
            self.ask(admin, "AlterUserScramCredentials", upsertions=[
                {"name": f"of-{admin}", "mechanism": 2, "iterations": 4096, "salt": b"salt",
                 "salted_password": bytes(64)}])
            self.assertRegex(self.warnings(admin), f"1 user may have different .*: of-{admin}")
            self.assertIn(f"SCRAM-SHA-256 credential of of-{admin} is older",
                          self.leat(admin, "user", "list", is_refused=True))
        self.leat("admin", "user", "create", "of-admin", stdin="new\n")
        self.assertNotIn("older", self.leat("admin", "user", "list", is_refused=True))
        self.assertNotIn("passwords", self.warnings("admin"))

    def withheld(self, user, client):
        """Returns the topics in the events of withheld messages, up to a refusal of the client."""
        marker = f"$JS.API.STREAM.INFO.end{next(case.names)}"
        client.publish(marker)
        case.eventually(lambda: "__audit_log" in self.leat("admin", "topic", "list", "--internal"),
                        TIMEOUT_S)

        def read():
            text = self.leat("admin", "consume", "__audit_log", "--exit", "--quiet")
            return marker in text and text.splitlines()
        return [event["name"] for event in map(json.loads, case.eventually(read, TIMEOUT_S))
                if (event.get("operation"), event.get("principal")) == ("read", f"User:{user}")]

    def test_a_subscriber_without_read_causes_few_events(self):
        names = [f"closed{number}" for number in range(TOPICS_A_MINUTE + 1)]
        for admin, _, user in ACCOUNTS:
            for name in names:
                self.may(admin, "CREATE", name, f"closed.{name}")
            subscriber, publisher = listen(self.dial(user), "closed.>"), self.dial(admin)
            heard(subscriber, publisher)
            for name in sorted(3 * names):
                publisher.publish(f"closed.{name}")
            self.assertEqual(heard(subscriber, publisher), [])
            self.assertEqual(self.withheld(user, subscriber), names[:-1])

    def test_a_withheld_delivery_of_a_consumer(self):
        for admin, user, _ in ACCOUNTS:
            self.may(admin, "CREATE", "pushed", "pushed")
            subscriber, client = listen(self.dial(user), "open.to"), self.dial(admin)
            client.must("CONSUMER.CREATE.pushed", {
                "stream_name": "pushed", "config": {"deliver_subject": "open.to"}})
            client.request("pushed", b"x")
            case.eventually_equal(lambda user=user, to=subscriber: self.withheld(user, to),
                                  ["pushed"], TIMEOUT_S)


if __name__ == "__main__":
    unittest.main()
