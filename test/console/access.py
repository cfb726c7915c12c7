#!/usr/bin/env python3
"""Login sessions, and the limits of what the console relays to Kafka and NATS."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import json
import signal
import socket
import unittest

from lib import browser
from lib import case
from lib import jetstream
from lib import leatd

CONFIG = """
listen: "127.0.0.1:{nats}"\nhttp: "127.0.0.1:{http}"
authorization {{ users: [
    {{ user: ann, password: a }}, {{ user: cat, password: c }}
    {{ user: bob, password: b, permissions: {{
        publish: "none", subscribe: {{ allow: "o.>", deny: "o.secret" }} }} }} ] }}
kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{kafka}", leat.audit.log: true
         sasl.enabled.mechanisms: PLAIN, users {{ kate: k }} }}
"""
SELECT = b'{"sql": "select 1"}'
TOPIC = {"topics": [{"name": "t", "num_partitions": 1, "replication_factor": 1}]}


def credential(name, password):
    return {"upsertions": [{
        "name": name, "mechanism": 1, "iterations": 4096, "salt": b"salt",
        "salted_password": hashlib.pbkdf2_hmac("sha256", password, b"salt", 4096)}]}


class Access(unittest.TestCase):
    def serve(self, more=""):
        self.http, self.nats = leatd.free_port(), leatd.free_port()
        self.server = leatd.Server(listens=False, config=CONFIG.format(
            nats=self.nats, http=self.http, kafka=leatd.free_port()) + more)
        self.addCleanup(self.server.close)
        self.server.start()
        if self.user("ann").post("login")[0] == 405:
            self.skipTest("built without the console")
        self.publisher = jetstream.Client(self.nats, user="ann", **{"pass": "a"})
        self.addCleanup(self.publisher.close)

    def user(self, name):
        return browser.Client(self.http, name, name[0])

    def reload(self, old, new):
        self.assertIn(old, self.server.config)
        self.server.config = self.server.config.replace(old, new)
        self.server.lines.clear()
        self.server.command()  # writes the file
        self.server.process.send_signal(signal.SIGHUP)
        self.assertTrue(case.eventually(lambda: any(
            "configuration reloaded" in line for line in self.server.lines), 60 * leatd.SLOWER))

    def test_logout(self):
        self.serve()
        first, second = self.user("ann").log_in(), self.user("ann").log_in()
        lines = first.subscribe(self, "o.>")
        self.assertEqual(first.post("sql", SELECT)[0], 200)
        self.assertEqual(first.post("login")[0], 400, "a session cannot extend itself")
        self.assertEqual(first.post("logout", Origin="http://example.org")[0], 403)
        self.assertEqual(first.post("logout")[0], 200)
        self.assertEqual(first.post("sql", SELECT)[0], 401)
        self.assertEqual([line for line in lines if "subject" in line], [], "it has ended")
        self.assertEqual(second.post("sql", SELECT)[0], 200)
        self.assertEqual(self.user("ann").post("sql", SELECT)[0], 200)
        self.assertEqual(browser.Client(self.http, "ann", "wrong").post("login")[0], 401)
        for headers, scheme in (({}, "Basic"), ({"X-Requested-With": "x"}, "Leat-Session")):
            connection, response = browser.Client(self.http).start("login", **headers)
            self.assertEqual(response.headers["WWW-Authenticate"].split()[0], scheme)
            connection.close()

    def test_sessions_end_when_their_user_changes(self):
        self.serve()
        ann, cat, kate = (self.user(name).log_in() for name in ("ann", "cat", "kate"))
        for change in (credential("sam", b"other"),
                       {"deletions": [{"name": "sam", "mechanism": 1}]}):
            kate.kafka("alter", "AlterUserScramCredentials", **credential("sam", b"s"))
            sam = self.user("sam").log_in()
            self.assertEqual(sam.post("sql", SELECT)[0], 200)
            kate.kafka("alter", "AlterUserScramCredentials", **change)
            self.assertEqual(sam.post("sql", SELECT)[0], 401)
        self.reload(", { user: cat, password: c }", ", { user: dog, password: c }")
        self.reload("user: dog", "user: cat")
        self.assertEqual([each.post("sql", SELECT)[0] for each in (ann, cat, kate)],
                         [200, 401, 200])
        self.reload("password: a", "password: other")
        self.reload("kate: k", "kate: other")
        self.assertEqual([each.post("sql", SELECT)[0] for each in (ann, kate)], [401, 401])

    def test_subscribe_permissions(self):
        self.serve()
        bob = self.user("bob").log_in()
        self.assertEqual(bob.post("subscribe?subject=other")[0], 403)
        self.assertEqual(bob.post("subscribe?subject=o.a%201%0D%0APUB%20x%200")[0], 400)
        self.assertEqual(self.user("kate").post("subscribe?subject=o.a")[0], 403)
        lines = bob.subscribe(self, "o.>")
        self.publisher.publish("o.secret", b"no")
        self.publisher.publish("o.open", b"yes", [("a", "b")], "back")
        self.assertEqual(next(lines), {
            "subject": "o.open", "reply": "back", "size": 3, "data": "eWVz",
            "header": base64.b64encode(b"NATS/1.0\r\na: b\r\n\r\n").decode()})
        self.reload('allow: "o.>"', 'allow: "p.>"')
        self.assertEqual([line for line in lines if "subject" in line], [], "it has ended")
        self.assertEqual(bob.post("subscribe?subject=o.open")[0], 403)
        bob.subscribe(self, "p.>")

    def test_slow_browser(self):
        """A subscription that is not read skips messages, and counts them."""
        self.serve()
        lines = self.user("ann").subscribe(self, "big")

        def skipped_of_a_burst():
            sent, received, skipped = 400, 0, 0
            for _ in range(sent):
                self.publisher.publish("big", bytes(100000))
            self.publisher.flush()
            while received + skipped < sent:
                line = next(lines)
                skipped += line.get("skipped", 0)
                if "subject" in line:
                    received += 1
                    self.assertEqual((line["size"], len(base64.b64decode(line["data"]))),
                                     (100000, 65536))
            self.assertEqual(received + skipped, sent)
            return skipped
        # The subscription's core may be so late that the messages are read as they arrive.
        self.assertTrue(case.eventually(skipped_of_a_burst, 60 * case.SLOWER))

    def test_topic_subjects_and_shutdown(self):
        self.serve()
        ann = self.user("ann").log_in()
        ann.kafka("alter", "CreateTopics", **TOPIC)
        lines = ann.subscribe(self, "kafka.t.*")
        self.assertEqual(ann.post("publish?topic=t", b"yes")[0], 200)
        self.assertEqual(next(lines)["data"], "eWVz")
        self.server.process.terminate()
        self.assertEqual(self.server.process.wait(60 * leatd.SLOWER), 0)
        self.assertIn("error", list(lines)[-1])

    def test_who_may_relay(self):
        self.serve()
        ann, bob, kate = map(self.user, ("ann", "bob", "kate"))
        stream = b'{"name": "S"}'
        self.assertEqual(bob.kafka("alter", "CreateTopics", **TOPIC), 403)
        self.assertEqual(browser.error_codes(ann.kafka("alter", "CreateTopics", **TOPIC)), set())
        self.assertEqual(ann.kafka("alter", "AlterUserScramCredentials", **credential("x", b"x")),
                         403)
        self.assertEqual(kate.kafka("describe", "CreateTopics", **TOPIC), 400)
        self.assertEqual(kate.kafka("describe", "Metadata"), 400)
        self.assertEqual(kate.kafka("alter", "IncrementalAlterConfigs",
                                    resources=[{"resource_type": 4}]), 400)
        self.assertEqual(kate.post("kafka/alter", b"\0")[0], 400)
        for user, status in ((bob, 403), (kate, 403), (ann, 200)):
            self.assertEqual(user.post("jetstream/alter?api=STREAM.CREATE.S", stream)[0], status)
        for path in ("describe?api=STREAM.DELETE.S", "alter?api=ACCOUNT.PURGE.x", "alter"):
            self.assertEqual(ann.post(f"jetstream/{path}")[0], 400, path)
        self.assertEqual(ann.post("jetstream/alter?api=STREAM.DELETE.S",
                                  Origin="http://example.org")[0], 403)
        expected = {("change", "CreateTopics", "User:ann"), ("change", "HTTP", "User:ann"),
                    ("refusal", "HTTP", "User:bob"), ("refusal", "HTTP", "User:kate")}

        def audited():
            body = kate.post("sql", b'{"sql": "select event, api, principal from __audit_log"}')[1]
            return {tuple(json.loads(line).values()) for line in body.splitlines()
                    if not line.startswith(b'{"error"')}
        case.eventually(lambda: audited() >= expected, 30 * leatd.SLOWER, 0.1, what=audited)

    def test_a_refused_request_has_no_effect(self):
        self.serve("max_payload: 1000")
        bob, stream = self.user("bob"), b'{"name": "S"}'
        self.reload('publish: "none", ', "")
        self.assertEqual(bob.post("jetstream/alter?api=STREAM.CREATE.S", stream)[0], 403)
        self.assertIn("error", self.publisher.api("STREAM.INFO.S"))
        self.reload('allow: "o.>"', 'allow: "_INBOX.bob.>"')
        self.assertEqual(bob.post("jetstream/alter?api=STREAM.CREATE.S", stream)[0], 200)
        self.assertEqual(bob.post("jetstream/alter?api=STREAM.UPDATE.S", bytes(2000))[0], 413)

    def test_subscriptions_leave_room_for_others(self):
        self.serve()
        bob = self.user("bob").log_in()
        for _ in range(32):
            bob.subscribe(self, "o.a")
        connection, response = bob.start("subscribe?subject=o.a")
        self.addCleanup(connection.close)
        self.assertEqual(response.status, 503)
        self.user("ann").subscribe(self, "o.a")
        bob.post("logout")

        def is_accepted():
            connection, response = self.user("bob").start("subscribe?subject=o.a")
            connection.close()
            return response.status == 200
        self.assertTrue(case.eventually(is_accepted, 60 * leatd.SLOWER, 0.1))

    def test_a_large_body_needs_a_login_first(self):
        self.serve()
        for start in (b"Content-Length: 60000000\r\n\r\n",
                      b"Transfer-Encoding: chunked\r\n\r\nfffff\r\n" + bytes(100000)):
            with socket.create_connection(("127.0.0.1", self.http), 60 * leatd.SLOWER) as peer:
                peer.sendall(b"POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\n" + start)
                self.assertIn(b" 401 ", peer.recv(100))
        body = bytes(900000)
        self.user("ann").kafka("alter", "CreateTopics", **TOPIC)
        for user, status in ((self.user("ann"), 200), (self.user("ann").log_in(), 200),
                             (self.user("nobody"), 401), (browser.Client(self.http), 401)):
            self.assertEqual(user.post("publish?topic=t", body)[0], status)
            self.assertEqual(user.post("publish?topic=t", iter([body]))[0], status)

    def test_a_callout_cannot_be_bypassed(self):
        self.serve()
        ann, cat = self.user("ann").log_in(), self.user("cat").log_in()
        self.reload("authorization {", "authorization { auth_callout { auth_users: [ann], issuer: "
                    "AB3XN2DQXEZVJ4VAWJGCH4VDNTCOQDRCGIMMDOLZE365AGBZNIVZXPA2 }\n")
        users = (ann, self.user("ann"), self.user("kate"), cat, self.user("cat"))
        self.assertEqual([user.post("sql", SELECT)[0] for user in users], [200, 200, 200, 401, 401])

    def test_read_only(self):
        self.serve("console { read_only: true }")
        ann = self.user("ann").log_in()
        self.assertEqual(ann.kafka("alter", "CreateTopics", **TOPIC), 405)
        self.assertEqual(ann.post("jetstream/alter?api=STREAM.CREATE.S", b"{}")[0], 405)
        self.assertEqual(ann.post("jetstream/describe?api=STREAM.LIST")[0], 200)
        self.assertEqual(ann.kafka("describe", "DescribeCluster")["error_code"], 0)


if __name__ == "__main__":
    unittest.main()
