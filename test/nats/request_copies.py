"""Subscribers get JetStream's requests unchanged, and a service can answer a long backlog."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal
import unittest

from lib import case
from lib import jetstream
from lib import routes
from lib.nats_cases.replies import heard
from lib.nats_cases.replies import listen

ASSURED_COUNT = 65536
ACCOUNTS = """accounts {
    A { jetstream: enabled, exports: [{ service: "$JS.API.>" }, { service: work }], users: [
        { user: a, password: p }
        { user: responder, password: p, permissions { allow_responses: true } }] }
    B { users: [{ user: b, password: p }], imports: [
        { service: { account: A, subject: "$JS.API.>" }, to: "A.API.>" }
        { service: { account: A, subject: work } }] }
}
authorization { users: [{ user: g, password: p }] }
"""


class Checks(unittest.TestCase):
    def dial(self, port, user):
        return self.enterContext(jetstream.Client(port, user=user, **{"pass": "p"}))

    def assert_unchanged(self, client, subscriber):
        heard(listen(subscriber, "$JS.API.STREAM.>"), client)
        client.publish("$JS.API.STREAM.UPDATE.none", b"{}", reply="reply")
        client.publish("$JS.API.STREAM.UPDATE.none", b"x" * 5000, [("Own", "1")], "reply")
        self.assertEqual([(each.headers, len(each.data)) for each in heard(subscriber, client)],
                         [(b"", 2), (b"NATS/1.0\r\nOwn: 1\r\n\r\n", 5000)])


class ServerTest(case.ServerCase, Checks):
    nats = True
    config = ACCOUNTS + "cores: 2\ncore_placement: spread\nkafka { anonymous: true }"

    def client(self, user):
        return self.dial(self.server.nats_port, user)

    def test_a_subscriber_gets_the_request_as_it_was_sent(self):
        for user in "ag":
            client, watcher = self.client(user), self.client(user)
            sid = watcher.subscribe("$JS.EVENT.ADVISORY.API")
            heard(watcher, client)
            for _ in range(2):  # one on each core
                self.assert_unchanged(client, self.client(user))
            self.assertEqual(watcher.next(sid).json()["client"]["user"], user)

    def test_an_imported_request_names_its_account(self):
        subscriber = listen(self.client("a"), "$JS.API.INFO")
        self.client("b").request("A.API.INFO")
        self.assertEqual(json.loads(subscriber.read().header("Nats-Request-Info"))["acc"], "B")

    def assert_backlog_is_answered(self, client, service):
        listen(client, "first", "last")
        listen(service, "work")
        filler = b"".join(b"PUB work r.%d 0\r\n\r\n" % number for number in range(ASSURED_COUNT))
        client.send(client.encode("work", reply="first") + filler
                    + client.encode("work", reply="last"))
        client.flush()
        replies = [service.read().reply for _ in range(ASSURED_COUNT + 2)]
        service.publish(replies[0])
        service.publish(replies[-1])
        self.assertNotIn(b"-ERR", service.flush())
        self.assertEqual(client.read().subject, "first")
        self.assertEqual(client.read().subject, "last")

    def test_a_backlog_of_allowed_responses(self):
        self.assert_backlog_is_answered(self.client("a"), self.client("responder"))

    def test_a_backlog_of_imported_requests(self):
        self.assert_backlog_is_answered(self.client("b"), self.client("a"))


class ReloadTest(case.ServerCase, Checks):
    nats = True
    config = (ACCOUNTS.replace("allow_responses: true", "allow_responses { max: 2 }")
              + 'ping_interval: "100ms"\nping_max: 10000\nkafka { anonymous: true }')

    def test_a_lower_limit_of_responses_keeps_the_unanswered_requests(self):
        client = listen(self.dial(self.server.nats_port, "a"), "first")
        service = listen(self.dial(self.server.nats_port, "responder"), "work")
        for reply in "first", "last":
            client.publish("work", reply=reply)
            service.read()
        service.publish("last")
        service.flush()
        self.server.config = self.server.config.replace("max: 2", "max: 1")
        self.server.command()
        self.server.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: "configuration reloaded" in "".join(self.server.lines),
                        60 * case.SLOWER)
        service.flush()
        while service.line() not in (b"PING", None):  # its timer also frees expired requests
            pass
        service.publish("first")
        self.assertNotIn(b"-ERR", service.flush())
        self.assertEqual(client.read().subject, "first")


class RoutesTest(routes.Case, Checks):
    def test_a_subscriber_at_another_node(self):
        near, *others = self.cluster("LLN", ACCOUNTS.replace("jetstream: enabled,", ""))
        for user in "ag":
            for far in others:
                self.assert_unchanged(self.dial(near.port, user), self.dial(far.port, user))


if __name__ == "__main__":
    unittest.main()
