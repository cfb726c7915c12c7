"""Every Kafka API and every NATS subject of a topic, with and without each permission it needs."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import itertools
import json
import re
import unittest

from lib import api
from lib import case
from lib import leatd
from lib import nats
from lib import rights
from lib.world import World
from lib.world import codes
from lib.world import numbers

ALLOW, LITERAL = 3, 3


class RightsTest(case.ServerCase):
    """admin is a super user and creates the resources; user has the ACLs of the current row."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""cores: 1  # deliveries then precede the response to a later PING
        listen: "127.0.0.1:{cls.nats_port}"
        http: "127.0.0.1:{cls.http_port}"
        jetstream: enabled
        authorization {{ users: [{{ user: admin, password: a }}, {{ user: user, password: u }}] }}
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            users {{ admin: a, user: u }}
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin"
            delegation.token.secret.key: throwaway
        }}"""
        cls.serve(listens=False)
        cls.admin = cls.connect("admin", "a")

    @classmethod
    def tearDownClass(cls):
        cls.admin.close()
        super().tearDownClass()

    @classmethod
    def connect(cls, name, password):
        client = api.Client(cls.port, timeout_s=30 * case.SLOWER)
        if client.login(name, password)["error_code"]:
            raise AssertionError(f"{name} cannot log in")
        return client

    def grant(self, w, grants):
        """Replaces the user's ACLs. `grants` holds (need, operations) pairs."""
        self.admin.ask("DeleteAcls", filters=[rights.any_acl("User:user")])
        answer = self.admin.ask("CreateAcls", creations=[
            {"resource_type": need.kind, "principal": "User:user", "host": "*",
             "resource_name": getattr(w, need.name) if need.name else "kafka-cluster",
             "resource_pattern_type": LITERAL, "operation": operation, "permission_type": ALLOW}
            for need, operations in grants for operation in operations])
        self.assertEqual(codes(answer) - {0}, set())

    def ask(self, row, w):
        with self.connect("user", "u") as client:
            if row.before:
                row.before(client, w)
            return client.ask(row.api, row.version, **row.fields(w))

    def check(self, row):
        w = World(self.admin)
        refusals = set(rights.REFUSALS.values())
        for lacking in row.needs:
            with self.subTest(lacks=lacking):
                self.grant(w, [(need, need.lacking() if need is lacking else need.operations)
                               for need in row.needs])
                answer = self.ask(row, w)
                is_last = lacking is row.needs[-1]
                if row.shows and is_last:
                    self.assertFalse(row.shows(answer, w), answer)
                else:
                    expected = (is_last and row.refusal) or rights.REFUSALS[lacking.kind]
                    self.assertIn(expected, codes(answer), answer)
        for chosen in itertools.product(*(need.operations for need in row.needs)):
            with self.subTest(has=chosen):
                self.grant(w, [(need, [each]) for need, each in zip(row.needs, chosen)])
                answer = self.ask(row, w)
                self.assertEqual(codes(answer) & refusals, set(), answer)
                if row.shows:
                    self.assertTrue(row.shows(answer, w), answer)

    def test_every_row(self):
        for number, row in enumerate(rights.ROWS):
            with self.subTest(row=number, api=row.api):
                self.check(row)

    def put(self, w):
        """Produces a record as admin."""
        answer = self.admin.ask("Produce", 12, **rights.produce(w))
        self.assertEqual(codes(answer), {0})

    def test_sessions_end_with_the_right(self):
        """A session caches partitions, but not the permission to read them."""
        w, user = World(self.admin), self.connect("user", "u")
        self.addCleanup(user.close)
        needs = rights.topic(rights.READ), rights.group(rights.READ, name="sharers")
        wanted = {"max_records": 10, "batch_size": 10, "max_wait_ms": 0}
        self.grant(w, [(need, need.operations) for need in needs])
        self.put(w)
        fetched = user.ask("Fetch", session_epoch=0, topics=rights.by_id(
            w, partition=0, partition_max_bytes=1000))
        self.assertIn(b"v", fetched["responses"][0]["partitions"][0]["records"])
        shared = user.ask("ShareFetch", group_id=w.sharers, member_id="m", topics=rights.by_id(
            w, partition_index=0), **wanted)
        self.assertEqual(codes(shared), {0}, shared)
        self.grant(w, [(needs[1], needs[1].operations)])
        self.put(w)
        answer = user.ask("Fetch", session_id=fetched["session_id"], session_epoch=1)
        self.assertIn(rights.REFUSALS[rights.TOPIC], codes(answer), answer)
        self.assertNotIn("v", str(answer["responses"][0]["partitions"][0]["records"] or ""))
        answer = user.ask("ShareFetch", group_id=w.sharers, member_id="m", share_session_epoch=1,
                          **wanted)
        self.assertIn(rights.REFUSALS[rights.TOPIC], codes(answer), answer)

    def test_an_idle_partition_of_a_session_is_authorized_again(self):
        w, user = World(self.admin), self.connect("user", "u")
        self.addCleanup(user.close)
        need = rights.topic(rights.READ)
        self.grant(w, [(need, need.operations)])
        self.put(w)
        first = user.ask("Fetch", session_epoch=0, topics=rights.by_id(w, partition=0))
        end = first["responses"][0]["partitions"][0]["high_watermark"]
        answer = user.ask("Fetch", session_id=first["session_id"], session_epoch=1,
                          topics=rights.by_id(w, partition=0, fetch_offset=end))
        self.assertEqual(answer["responses"], [])
        self.grant(w, [(need, need.lacking())])
        answer = user.ask("Fetch", session_id=first["session_id"], session_epoch=2)
        self.assertIn(rights.REFUSALS[rights.TOPIC], codes(answer), answer)

    def dial(self, name):
        client = nats.Client(self.nats_port, timeout_s=30 * case.SLOWER, user=name,
                             **{"pass": name[0]})
        self.addCleanup(client.close)
        return client

    def each_right(self, w, need, *others):
        """Grants all other operations, then only the needed one, then the others again. Yields
        whether access is allowed. The other needs are always granted."""
        for is_allowed in (False, True, False):
            self.grant(w, [(need, need.operations if is_allowed else need.lacking()),
                           *((other, other.operations) for other in others)])
            yield is_allowed

    def test_nats_publishes(self):
        w, user = World(self.admin), self.dial("user")
        user.send(b"SUB _INBOX.u 1\r\n")
        for subject in rights.PUBLISHED:
            subject = subject.format(topic=w.topic).encode()
            for is_allowed in self.each_right(w, rights.topic(rights.WRITE)):
                with self.subTest(subject=subject, is_allowed=is_allowed):
                    user.send(b"PUB " + subject + b" 1\r\nx\r\n")
                    got = user.flush()
                    self.assertEqual(got == b"", is_allowed, got)
                    user.send(b"PUB " + subject + b" _INBOX.u 1\r\nx\r\n")
                    if is_allowed:
                        self.assertIn(b'"offset":', user.message()[1])
                    self.assertEqual(b"-ERR" in user.flush(), not is_allowed)

    def test_nats_receives(self):
        w, user, admin = World(self.admin), self.dial("user"), self.dial("admin")
        for wanted, subject in rights.RECEIVED.items():
            wanted, subject = (text.format(topic=w.topic).encode() for text in (wanted, subject))
            for is_allowed in self.each_right(w, rights.topic(rights.READ)):
                with self.subTest(wanted=wanted, is_allowed=is_allowed):
                    user.send(b"SUB " + wanted + b" 1\r\n")
                    user.flush()
                    admin.send(b"SUB " + wanted.split()[0] + b" 1\r\n")
                    admin.flush()
                    admin.send(b"PUB " + subject + b" 6\r\nsecret\r\n")
                    self.assertTrue(admin.message()[1].endswith(b"secret"))
                    got = user.message()[1] if is_allowed else user.flush()
                    self.assertEqual(b"secret" in got, is_allowed, got)
                    for client in (user, admin):
                        client.send(b"UNSUB 1\r\n")
                        client.flush()

    def test_nats_answers(self):
        """A responder on a bound subject needs READ; its reply is not stored as a record."""
        w, user, admin = World(self.admin), self.dial("user"), self.dial("admin")
        subject = f"{w.topic}.bound.x".encode()
        user.send(b"SUB " + subject + b" 1\r\n")
        admin.send(b"SUB _INBOX.a 1\r\n")
        user.flush()
        for is_allowed in self.each_right(w, rights.topic(rights.READ)):
            with self.subTest(is_allowed=is_allowed):
                admin.send(b"PUB " + subject + b" _INBOX.a 3\r\nask\r\n")
                self.assertIn(b'"offset":', admin.message()[1])
                if is_allowed:
                    self.assertIn(b"_INBOX.a", user.message()[0])
                    user.send(b"PUB _INBOX.a 6\r\nanswer\r\n")
                    self.assertEqual(admin.message()[1], b"answer")
                self.assertEqual(user.flush(), b"")

    @staticmethod
    def request(client, name, body):
        """Sends a JetStream request and returns the response. The client must subscribe to
        _INBOX.u."""
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        client.send(f"PUB $JS.API.{name} _INBOX.u {len(data)}\r\n".encode() + data + b"\r\n")
        return client.message()[1]

    def make_stream(self):
        name, admin = f"stream-{next(numbers)}", self.dial("admin")
        admin.send(b"SUB _INBOX.u 1\r\n")
        self.request(admin, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"]})
        return name

    def test_requests_to_jetstream(self):
        w, user = World(self.admin), self.dial("user")
        w.stream = self.make_stream()
        user.send(b"SUB _INBOX.u 1\r\n")
        rows = [(name, rights.topic(operation, name="stream"))
                for name, operation in rights.STREAMS.items()]
        rows += [(name, rights.cluster(rights.ALTER)) for name in rights.SERVERS]
        for name, need in rows:
            for is_allowed in self.each_right(w, need):
                with self.subTest(name=name, is_allowed=is_allowed):
                    subject = name + (f"{w.stream}.c" if name.endswith(".") else "")
                    user.send(f"PUB $JS.API.{subject} _INBOX.u 2\r\n{{}}\r\n".encode())
                    got = user.flush()  # some requests get no response
                    self.assertEqual(b"-ERR 'Permissions" in got, not is_allowed, got)

    def test_what_the_server_writes_for_a_client(self):
        """Replies and deliveries never reach a topic on which the client lacks WRITE."""
        w, user = World(self.admin), self.dial("user")
        w.stream, target = self.make_stream(), self.make_stream()
        all_of_it = rights.topic(*rights.OPERATIONS[rights.TOPIC], name="stream")
        self.grant(w, [(all_of_it, all_of_it.operations)])
        user.send(b"SUB _INBOX.u 1\r\n")
        for place in (f"{target}.x", f"{w.topic}.bound.x", f"kafka.{w.topic}"):
            for key in ("deliver_subject", "Deliver_Subject", "deliver\\u005fsubject"):
                with self.subTest(place=place, key=key):
                    body = json.dumps({"stream_name": w.stream, "config": {
                        "name": "c", "KEY": place}}).replace("KEY", key).encode()
                    with self.assertRaisesRegex(AssertionError, "Permissions Violation"):
                        self.request(user, f"CONSUMER.CREATE.{w.stream}.c", body)
            for subject in (f"$JS.API.STREAM.INFO.{w.stream}", f"{w.stream}.x",
                            f"$JS.API.CONSUMER.MSG.NEXT.{w.stream}.c"):
                with self.subTest(place=place, subject=subject):
                    user.send(f"PUB {subject} {place} 0\r\n\r\n".encode())
                    self.assertIn(b"-ERR 'Permissions Violation", user.flush())
        self.assertIn(b'"deliver_subject":"free"', self.request(
            user, f"CONSUMER.CREATE.{w.stream}.c", {"stream_name": w.stream, "config": {
                "name": "c", "deliver_subject": "free"}}))

    def test_copies_of_streams(self):
        """The creator of a mirror needs READ on its origin."""
        w, user = World(self.admin), self.dial("user")
        w.stream, copy = self.make_stream(), f"copy-{next(numbers)}"
        create = rights.cluster(rights.CREATE)
        read = rights.topic(rights.READ, name="stream")
        w.copy, write = copy, rights.topic(rights.WRITE, name="copy")
        user.send(b"SUB _INBOX.u 1\r\n")
        for is_allowed in (False, True):
            self.grant(w, [(create, create.operations), (write, write.operations),
                           (read, read.operations if is_allowed else read.lacking())])
            with self.subTest(is_allowed=is_allowed):
                body = {"name": copy, "metadata": {"name": "x"}, "mirror": {"name": w.stream}}
                if is_allowed:
                    self.assertIn(b'"did_create":true',
                                  self.request(user, f"STREAM.CREATE.{copy}", body))
                    continue
                with self.assertRaisesRegex(AssertionError, "Permissions Violation"):
                    self.request(user, f"STREAM.CREATE.{copy}", body)

    def test_consumers_of_jetstream_deliver_to_readers(self):
        """The subscriber needs READ, whatever the deliver subject and whoever created the
        consumer."""
        w, user, admin = World(self.admin), self.dial("user"), self.dial("admin")
        w.stream = self.make_stream()
        admin.send(b"SUB _INBOX.u 1\r\n")
        self.request(admin, f"CONSUMER.CREATE.{w.stream}.c", {"stream_name": w.stream, "config": {
            "name": "c", "deliver_subject": "free", "ack_policy": "none"}})
        for client in (user, admin):
            client.send(b"SUB free 2\r\n")
            client.flush()
        for is_allowed in self.each_right(w, rights.topic(rights.READ, name="stream"),
                                          rights.group(rights.READ, name="stream")):
            with self.subTest(is_allowed=is_allowed):
                admin.send(f"PUB {w.stream}.x 6\r\nsecret\r\n".encode())
                self.assertEqual(admin.message()[1], b"secret")
                got = user.message()[1] if is_allowed else user.flush()
                self.assertEqual(b"secret" in got, is_allowed, got)

    def ask_http(self, path, body):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        self.addCleanup(client.close)
        client.request("GET" if body is None else "POST", path, body,
                       {"Authorization": "Basic " + base64.b64encode(b"user:u").decode()})
        return client.getresponse().status

    def test_http(self):
        """Queries, the console and the schema registry."""
        has_console = self.ask_http("/api/v1/console", None) == 200
        w = World(self.admin)
        w.schemas, w.subject = "_schemas", "_schemas:s"
        names = {"topic": w.topic, "group": "unused"}
        for path, body, need, status in rights.HTTP:
            if path.startswith("/api/v1/") and "sql" not in path and not has_console:
                continue
            # the other permissions that the route requires
            others = [] if "offsets" not in path else [
                each for each in (rights.topic(rights.READ), rights.group(rights.READ))
                if each != need]
            w.group = "unused"
            for is_allowed in (False, True):
                self.grant(w, [(need, need.operations if is_allowed else need.lacking()),
                               *((each, each.operations) for each in others)])
                with self.subTest(path=path, need=need, is_allowed=is_allowed):
                    answer = self.ask_http(path.format(**names), body and body.format(**names))
                    self.assertEqual(answer, status if is_allowed else 403)

    def test_every_api_has_a_row(self):
        text = (api.ROOT / "src/jetstream/api.def").read_text(encoding="utf-8")
        self.assertEqual(set(re.findall(r'^JETSTREAM_API\("([^"]+)"', text, re.M)),
                         {*rights.STREAMS, *rights.SERVERS, *rights.SYSTEM, *rights.FILTERED,
                          *rights.GATEWAYS},
                         "test/lib/rights.py has them all")
        text = (api.ROOT / "src/kafka/apis.def").read_text(encoding="utf-8")
        answered = set(re.findall(r"^KAFKA_HANDLER\((\w+),", text, re.M))
        known = {re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).upper()
                 for name in (*(row.api for row in rights.ROWS), *rights.BETWEEN_BROKERS)}
        self.assertEqual(answered - known, set(), "test/lib/rights.py lacks what they ask")
        self.assertEqual(known - answered, set(), "they are not answered any more")


if __name__ == "__main__":
    unittest.main()
