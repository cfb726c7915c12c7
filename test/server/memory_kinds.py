#!/usr/bin/env python3
"""Whatever kind of state fills `memory`, an operator can connect, look and delete."""
# SPDX-License-Identifier: Apache-2.0
#
# Each kind is a generator that adds state, and yields whether the server has taken all of it. The
# operator works before and after a crash, and then deletes that state.
import contextlib
import itertools
import select
import socket
import struct
import threading
import time
import unittest
import urllib.error
import urllib.request

from lib import api
from lib import batch
from lib import case
from lib import leatd
from lib import raw
from lib.modes import nodes
from lib.mqtt import client
from lib.mqtt import device

MEMORY_BYTES = 40 << 20
TIMEOUT_S = device.TIMEOUT_S
REFUSALS = 3  # the first may only be due to a burst
STEPS_MAX = 5000
PARTITIONS = range(100)
LOADING = (14, 15, 16)
UNKNOWN_TRANSACTION = 105
LONG = "x" * 3000
HOUR_MS = 3_600_000


def kind(delete=None):
    """Makes a test of a generator. delete(test) removes its state, unless a restart does that."""
    return lambda fill: lambda self: self.check(fill, delete)


def codes(answer):
    """Returns all error codes in a Kafka response."""
    if isinstance(answer, dict):
        return {value for key, value in answer.items() if key.endswith("error_code")}.union(
            *map(codes, answer.values()))
    return set().union(*map(codes, answer)) if isinstance(answer, list) else set()


def ask(kafka, name, version, **fields):
    """Repeats a request while its coordinator loads."""
    def answer():
        got = kafka.ask(name, version, **fields)
        return None if codes(got).intersection(LOADING) and not kafka.is_full() else got
    return case.eventually(answer, TIMEOUT_S)


def takes(kafka, name, version, **fields):
    return codes(ask(kafka, name, version, **fields)) <= {0}


def await_sessions(test):
    """The server loads them in the background, and responds with status 503 meanwhile."""
    def listing():
        with contextlib.suppress(urllib.error.HTTPError):
            return test.page("/api/v1/mqtt/sessions")
        return None
    case.eventually(listing, TIMEOUT_S, 0.1)


def delete_sessions(test):
    await_sessions(test)
    while sessions := test.page("/api/v1/mqtt/sessions")["sessions"]:
        for session in sessions:
            urllib.request.urlopen(urllib.request.Request(
                f"http://127.0.0.1:{test.http_port}/api/v1/mqtt/sessions/delete"
                f"?client={session['client_id']}", b"", {"Content-Type": "application/json"}),
                timeout=TIMEOUT_S).close()


def delete_retained(test):
    await_sessions(test)
    operator = test.connect()
    for first in range(0, test.steps * 100, 100):
        for number in range(first, first + 100):
            operator.post(f"{number}/{LONG}", b"", retain=True)
        operator.sync()


def delete_stream(test):
    test.nats().must("STREAM.DELETE.S")


def delete_topic(test):
    test.assertEqual(test.admin_client().delete_topic("wide"), 0)


def delete_groups(test):
    kafka = test.admin_client()
    for number in range(test.steps):
        ask(kafka, "DeleteGroups", 1, groups_names=[f"g{number}"])


def persistent(test, name, **options):
    return test.enterContext(contextlib.closing(device.Device(test.port, name, **options)))


def acknowledged(sender, count, answer=device.PUBACK):
    return all([sender.expect(answer).reason < client.UNSPECIFIED for _ in range(count)])


def flood(test, subjects):
    while True:
        with test.nats() as sender:
            sender.send(b"".join(sender.encode(subject, bytes(3000)) for subject in subjects * 5))
            sender.settle()
        yield not test.is_full()


def consumer(nats, number, **config):
    return "error" not in nats.api(f"CONSUMER.CREATE.S.c{number}", {"stream_name": "S", "config": {
        "durable_name": f"c{number}", "ack_policy": "explicit", **config}})


def expire_transactions(test):
    """Kafka has no request that deletes a transactional id."""
    test.server.config = test.text(test.config.replace("# more", (
        "transactional.id.expiration.ms: 1, "
        "transaction.abort.timed.out.transaction.cleanup.interval.ms: 100, "
        "transaction.remove.expired.transaction.cleanup.interval.ms: 100")), "")
    test.server.restart()


class Full(client.Case):
    memory = str(MEMORY_BYTES)
    config = """write_deadline: "1h"
        max_payload: 8MB
        kafka { listeners: "@KAFKA@", anonymous: true, group.initial.rebalance.delay.ms: 0
                offsets.topic.num.partitions: 2, transaction.state.log.num.partitions: 2
                share.coordinator.state.topic.num.partitions: 2
                # more
        }"""

    @classmethod
    def setUpClass(cls):
        """Each test has its own server."""

    @classmethod
    def tearDownClass(cls):
        pass

    def setUp(self):
        self.addCleanup(self.doClassCleanups)
        super().setUpClass()

    def tearDown(self):
        if case.has_failed(self):
            print(self.server.tail())
        super().tearDownClass()

    def admin_client(self, timeout_s=TIMEOUT_S):
        kafka = self.enterContext(api.Client(int(self.kafka.split(":")[1]), timeout_s))
        kafka.is_full = self.is_full
        return kafka

    def stall(self, port, request):
        stalled = self.enterContext(socket.socket())
        stalled.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        stalled.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)  # for a small send buffer
        stalled.connect(("127.0.0.1", port))
        stalled.sendall(request)
        return stalled

    def drain(self, connection):
        def read():
            with contextlib.suppress(OSError):
                while connection.recv(1 << 20):
                    pass
        threading.Thread(target=read, daemon=True).start()

    def has_logged(self, text):
        peers = nodes.clusters[self.server.folder].peers.values() if leatd.IS_FOUNDED else ()
        return any(text in line for server in (self.server, *peers) for line in server.lines)

    def is_full(self):
        return self.has_logged("memory limit reached")

    def nats_request(self, name):
        """Returns the error code, 0 for success, or None if there is no memory for an inbox."""
        with self.nats() as nats:
            sid = nats.subscribe(nats.inbox)
            nats.send(b"PING\r\n")
            if nats.spoken() != b"PONG":
                return None
            nats.publish(f"$JS.API.{name}", reply=nats.inbox)
            return nats.next(sid).json().get("error", {}).get("err_code", 0)

    def operate(self, name):
        """Looks at the server through each protocol, and deletes a stream and a topic."""
        case.eventually(lambda: self.page("/healthz")["status"] == "ok", TIMEOUT_S)
        self.assertIn(name, self.leat("topic", "list"))
        # The server waits a moment before it closes the connections that do not read.
        for request in "STREAM.INFO.S", f"STREAM.DELETE.{name.upper()}":
            case.eventually(lambda each=request: self.nats_request(each) == 0, TIMEOUT_S, 0.1)
        with self.admin_client() as kafka:
            self.assertTrue(case.eventually(lambda: kafka.fetch(name, 0, 0)[2], TIMEOUT_S))
            self.assertEqual(kafka.delete_topic(name), 0)
        if not leatd.SANITIZER:  # without the pages of the program, a fifth of this small limit
            files = self.server.rss_bytes() - self.server.anonymous_bytes()
            self.assertLess(self.server.rss_peak_bytes() - files, MEMORY_BYTES * 1.25)

    def prepare(self):
        with self.nats() as nats, self.admin_client() as kafka:
            nats.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "max_consumers": 10**6,
                                          "duplicate_window": HOUR_MS * 10**6})
            kafka.create_topic("wide", len(PARTITIONS))
            for name in "first", "second":
                nats.must(f"STREAM.CREATE.{name.upper()}", {"name": name.upper()})
                kafka.create_topic(name)
                kafka.produce(name, 0, batch.build([(None, b"v", ())], int(time.time() * 1000)))

    def closed_count(self):
        """Returns the number of subscribers that have exceeded their share of the output."""
        return sum("exceeds its share" in line for line in self.server.lines)

    def check(self, fill, delete):
        self.prepare()
        self.steps = refusals = 0
        for is_taken in itertools.islice(fill(self), STEPS_MAX):
            self.steps += 1
            refusals += not is_taken and self.is_full()
            if refusals == REFUSALS:
                break
        self.assertEqual(refusals, REFUSALS)
        self.operate("first")
        self.server.restart(kill=True)
        self.operate("second")
        if delete:
            delete(self)
        with self.admin_client() as kafka:
            case.eventually(lambda: kafka.create_topic("new")[0] == 0, TIMEOUT_S)
        case.eventually(self.takes_device, TIMEOUT_S, 0.1)  # Expired state leaves in steps.

    def takes_device(self):
        with contextlib.suppress(AssertionError):  # The login or the subscription is refused.
            session = self.connect("new", session_expiry=1)
            return session.subscribe("new", 1).publish("other") < client.UNSPECIFIED
        return False

    def test_the_doctor_reports_it_and_a_device_can_read(self):
        self.connect().publish("state", b"on", retain=True)
        self.assertNotIn("memory limit", self.leat("doctor"))
        for number in range(MEMORY_BYTES // 60000):
            session = persistent(self, f"d{number}", will=("gone", bytes(60000), 3600))
            session.close()
            if session.connack.reason and "memory limit is reached" in self.leat("doctor"):
                break
        else:
            self.fail("the doctor does not report the full memory")
        self.assertEqual(self.connect().subscribe("state", 1).expect(device.PUBLISH).payload, b"on")

    @kind(delete_sessions)
    def test_mqtt_sessions_and_wills(self):
        for number in range(100):
            persistent(self, f"reader{number}").subscribe("gone", 1).leave()
        for number in itertools.count():
            session = persistent(self, f"d{number}", will=("gone", bytes(60000), number % 2 * 3600))
            session.close()
            yield session.connack.reason == 0

    @kind(delete_sessions)
    def test_mqtt_subscriptions(self):
        for number in itertools.count():
            session = persistent(self, f"d{number}")
            if not session.connack.reason:
                session.send(device.SUBSCRIBE, b"\0\1\0" + b"".join(
                    device.string(f"$share/g{each}/" * (each % 2) + f"{number}/{each}/{LONG}")
                    + b"\1" for each in range(20)), 2)
            yield session.connack.reason == 0 and session.expect(device.SUBACK).reason == 1
            session.close()

    @kind(delete_retained)
    def test_mqtt_retained_messages(self):
        sender = persistent(self, "sender")
        for first in itertools.count(0, 100):
            for number in range(first, first + 100):
                sender.send_message(f"{number}/{LONG}", b"x", retain=True)
            yield acknowledged(sender, 100)

    @kind(delete_sessions)
    def test_mqtt_copies_of_retained_messages(self):
        sender = self.connect()
        for number in range(5000):
            sender.post(f"state/{number}", qos=1, retain=True)
            if number % 500 == 499:
                self.assertTrue(acknowledged(sender, 500))
        for number in itertools.count():
            session = client.Client(self.port)
            with contextlib.closing(session):
                yield (session.log_in(f"d{number}", session_expiry=3600, window=1).reason == 0
                       and session.ask_for("state/#", 1) == 1)

    @kind(delete_sessions)
    def test_mqtt_unreleased_messages(self):
        for number in itertools.count():
            sender = persistent(self, f"d{number}")
            if not sender.connack.reason:
                sender.socket.sendall(b"".join(b"\x34\6\0\1t" + struct.pack(">H", each + 1) + b"\0"
                                               for each in range(1000)))
            yield sender.connack.reason == 0 and acknowledged(sender, 1000, device.PUBREC)
            sender.close()

    def test_mqtt_subscribers_that_do_not_read(self):
        """They never get to the end of the retained messages, so the live ones wait."""
        self.prepare()
        sender = self.connect()
        for number in range(20):
            sender.publish(f"photo/{number}", bytes([number]) * 400_000, retain=True)
        for number in range(150):
            self.stall(self.port, b"\x10\x0c\0\4MQTT\4\2\0\0\0\0"  # CONNECT and SUBSCRIBE
                                  b"\x82\6\0\1\0\1#" + bytes([number % 2]))

        sizes = itertools.cycle((50_000, 1000))

        def are_closed():
            size = next(sizes)
            with self.nats() as sender:
                sender.send(sender.encode("live", bytes(size)) * (200_000 // size))
                sender.settle()
            return self.page("/connz?limit=0")["total"] < 10
        case.eventually(are_closed, TIMEOUT_S, 0)
        self.assertGreater(self.closed_count(), 0)
        self.assertFalse(self.is_full())
        self.operate("first")

    @kind()
    def test_nats_subscriptions(self):
        subscriber = self.nats()
        for first in itertools.count(0, 100):
            subscriber.send("".join(f"SUB {each}.{LONG} {'q' * (each % 2)} {each}\r\n"
                                    for each in range(first, first + 100)).encode() + b"PING\r\n")
            yield not list(iter(subscriber.spoken, b"PONG"))

    def test_nats_subscribers_that_do_not_read(self):
        self.prepare()
        for number in range(20):
            self.stall(self.nats_port, b'CONNECT {"verbose":false}\r\nSUB to.%d 1\r\n' % number)
        steps = flood(self, [f"to.{number}" for number in range(20)])
        case.eventually(lambda: not next(steps) or self.closed_count() == 20, TIMEOUT_S, 0)
        self.assertFalse(self.is_full())
        self.operate("first")

    def test_readers_of_rows_that_do_not_read(self):
        self.prepare()
        body = (b'{"sql":"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) '
                b"SELECT i, '%s' AS pad FROM n\"}" % LONG.encode())
        for _ in range(4):
            self.stall(self.http_port, b"POST /api/v1/sql HTTP/1.1\r\nHost: localhost\r\n"
                                       b"Content-Type: application/json\r\n"
                                       b"Content-Length: %d\r\n\r\n%s" % (len(body), body)).recv(1)
        case.eventually(lambda: self.is_full() or "parked" in self.leat(
            "sql", "SELECT 'parked' AS s FROM sys.workload WHERE running = 5 AND threads = 1"),
                        TIMEOUT_S, 0.1)
        self.assertFalse(self.is_full())

    def test_readers_of_events_that_do_not_read(self):
        self.prepare()
        for number in range(20):
            self.stall(self.http_port, b"GET /api/v1/events/nats?subject=to.%d HTTP/1.1\r\n"
                                       b"Host: localhost\r\n\r\n" % number)
        case.eventually(lambda: self.page("/connz?limit=0")["total"] == 20, TIMEOUT_S)
        steps = flood(self, [f"to.{number}" for number in range(20)])
        case.eventually(lambda: not next(steps) or not self.page("/connz?limit=0")["total"],
                        TIMEOUT_S, 0)
        self.assertFalse(self.is_full())
        self.operate("first")

    @kind(delete_stream)
    def test_pending_acknowledgements(self):
        nats = self.nats()
        for _ in range(10):
            nats.burst([("s.a", b"", ())] * 1000)
        reader, _ = self.listen("out")
        self.drain(reader.socket)
        for number in itertools.count():
            is_created = consumer(nats, number, deliver_subject="out", max_ack_pending=-1,
                                  ack_wait=HOUR_MS * 10**6)
            case.eventually(lambda number=number: self.is_full() or not nats.api(
                f"CONSUMER.INFO.S.c{number}").get("num_pending"), TIMEOUT_S)
            yield is_created

    @kind(delete_stream)
    def test_waiting_pulls(self):
        nats = self.nats()
        sid = nats.subscribe("in.>")
        for number in itertools.count():
            is_created = consumer(nats, number)
            for each in range(200):
                nats.publish(f"$JS.API.CONSUMER.MSG.NEXT.S.c{number}", b"1",
                             reply=f"in.{each}.{LONG}")
            yield is_created and not any(each.sid == sid for each in nats.settle())

    @kind(delete_stream)
    def test_message_ids(self):
        nats = self.nats()
        for first in itertools.count(0, 100):
            yield not any(b"error" in answer for answer in nats.burst(
                [(f"s.{each}", b"", [("Nats-Msg-Id", f"{each}{LONG}")])
                 for each in range(first, first + 100)]))

    @kind()
    def test_members_of_groups(self):
        kafka = self.admin_client()
        for number in itertools.count():
            yield takes(kafka, "JoinGroup", 3, group_id=f"g{number}", protocol_type="other",
                        session_timeout_ms=HOUR_MS // 4, rebalance_timeout_ms=HOUR_MS,
                        protocols=[{"name": "any", "metadata": bytes(60000)}])

    @kind(delete_groups)
    def test_offsets(self):
        kafka = self.admin_client()
        topics = [{"name": "wide", "partitions": [
            {"partition_index": each, "committed_metadata": LONG} for each in PARTITIONS]}]
        for number in itertools.count():
            yield takes(kafka, "OffsetCommit", 2, group_id=f"g{number}", topics=topics)

    @kind(delete_topic)
    def test_producers(self):
        """A new producer waits for memory for a long time before it gets an error."""
        kafka = None
        for number in itertools.count():
            kafka = kafka or self.admin_client(timeout_s=1)
            records = batch.build([(None, b"", ())], int(time.time() * 1000), producer_id=number,
                                  producer_epoch=0, sequence=0)
            try:
                kafka.call(raw.PRODUCE, 7, kafka.produce_body("wide", PARTITIONS, records))
            except TimeoutError:
                kafka = None
            yield kafka is not None

    @kind(expire_transactions)
    def test_transactional_ids(self):
        kafka = self.admin_client()
        for number in itertools.count():
            yield takes(kafka, "InitProducerId", 1, transactional_id=f"{number}{LONG * 10}",
                        transaction_timeout_ms=60000)

    def test_transactional_ids_that_are_overdue_together(self):
        """The memory would not hold the aborts and tombstones of all of them."""
        kafka = self.admin_client()
        # Repeat refused requests, because a compaction may take the remaining memory for a while.
        kafka.is_full = lambda: False
        kafka.create_topic("t")
        names = [f"{number}{LONG * 10}" for number in range(950)]
        for number, name in enumerate(names):
            producer = ask(kafka, "InitProducerId", 1, transactional_id=name,
                           transaction_timeout_ms=1)
            self.assertEqual(producer["error_code"], 0)
            if number % 10 == 0:
                self.assertTrue(takes(
                    kafka, "AddPartitionsToTxn", 1, v3_and_below_transactional_id=name,
                    v3_and_below_producer_id=producer["producer_id"],
                    v3_and_below_producer_epoch=producer["producer_epoch"],
                    v3_and_below_topics=[{"name": "t", "partitions": [0]}]))
        expire_transactions(self)
        kafka = self.admin_client()
        for name in names:
            case.eventually(lambda name=name: UNKNOWN_TRANSACTION in codes(
                kafka.ask("DescribeTransactions", 0, transactional_ids=[name])), TIMEOUT_S)
        self.assertFalse(self.has_logged("cannot write transaction state: out of memory"))

    @kind()
    def test_fetch_sessions(self):
        kafka = self.admin_client()
        topics = [{"topic": f"{each}{LONG[:200]}", "partitions": [{"partition": 0}]}
                  for each in range(300)]
        while True:
            yield kafka.ask("Fetch", 7, session_epoch=0, topics=topics)["session_id"] != 0

    @kind(delete_topic)
    def test_share_cursors(self):
        kafka = self.admin_client()
        topic_id = kafka.ask("Metadata", 12, topics=[{"name": "wide"}])["topics"][0]["topic_id"]
        for number in itertools.count():
            member = {"group_id": f"g{number}{LONG[:200]}", "member_id": "m"}
            yield (takes(kafka, "ShareGroupHeartbeat", 1, subscribed_topic_names=["wide"], **member)
                   and takes(kafka, "ShareFetch", 1, max_records=1, batch_size=1, **member, topics=[
                       {"topic_id": topic_id,
                        "partitions": [{"partition_index": each} for each in PARTITIONS]}]))


class LargeFrames(client.Case):
    memory = "64mib"
    config = "max_payload: 8MB"

    def send_in_turn(self, connections, frame):
        """Sends the frame on all connections at the same pace, as far as the server reads."""
        rests = dict.fromkeys(connections, memoryview(frame))
        while rests:
            writable = select.select([], list(rests), [], TIMEOUT_S)[1]
            self.assertTrue(writable, "the frames wait for each other's memory")
            for each in writable:
                rests[each] = rests[each][each.send(rests[each][:1 << 16]):]
                if not rests[each]:
                    del rests[each]

    def test_nats_messages_do_not_wait_for_each_other(self):
        senders = [self.nats() for _ in range(30)]
        self.send_in_turn([each.socket for each in senders],
                          senders[0].encode("nobody", bytes(8 << 20)))
        for sender in senders:
            sender.settle()

    def test_kafka_requests_do_not_wait_for_each_other(self):
        port = int(self.kafka.split(":")[1])
        senders = [self.enterContext(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
                   for _ in range(16)]
        body = raw.Client.produce_body("missing", 0, bytes(14 << 20))
        self.send_in_turn(senders, raw.frame(raw.PRODUCE, 7, 1, body))
        for sender in senders:
            self.assertIn(b"missing", sender.recv(1000))


if __name__ == "__main__":
    unittest.main()
