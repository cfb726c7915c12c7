"""A disk that is full is a state: writes wait or are refused, all else goes on, and it ends."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import os
import pathlib
import sys
import tempfile
import time
import unittest

import confluent_kafka

from lib import batch
from lib import browser
from lib import case
from lib import disk
from lib import jetstream
from lib import leatd
from lib import raw

SIZE_MIB = int(os.environ.get("LEAT_FULL_MIB", "256"))
DEADLINE_S = 60 * case.SLOWER
# KAFKA_STORAGE_ERROR, NOT_ENOUGH_REPLICAS, REQUEST_TIMED_OUT, THROTTLING_QUOTA_EXCEEDED: retriable.
RETRIABLE = {56, 19, 7, 89}
# A smaller message may fit into a file of the journal, whose 8 MiB are allocated in advance.
UNWRITABLE_BYTES = 9 << 20


def has_message(client, subject):
    return "message" in client.api("STREAM.MSG.GET.S", {"last_by_subj": subject})


class FullTest(unittest.TestCase):
    """Runs in a mount namespace of its own, where a small tmpfs is the whole disk."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-full-"))
        self.addCleanup(self.folder.rmdir)
        disk.mount(self.folder, SIZE_MIB << 20)
        self.addCleanup(disk.unmount, self.folder)
        self.http_port = leatd.free_port()
        self.server = leatd.Server(folder=self.folder, nats=True,
                                   config=f"http: 127.0.0.1:{self.http_port}\nmax_payload: 10MB\n")
        elsewhere = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-full-log-"))
        self.server.log = pathlib.Path(elsewhere) / "leatd.log"  # the disk has no byte for it
        self.addCleanup(self.server.close)
        self.addCleanup(self.say_if_failed)
        self.server.start()

    def say_if_failed(self):
        if case.has_failed(self):
            print(f"\n--- leatd said:\n{self.server.tail()}---", file=sys.stderr)

    def client(self):
        made = raw.Client(self.server.port, timeout_s=DEADLINE_S)
        self.addCleanup(made.close)
        return made

    def health(self):
        return self.get("/healthz")

    def get(self, path):
        page = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=DEADLINE_S)
        try:
            page.request("GET", path)
            answer = page.getresponse()
            return answer.status, answer.read().decode()
        finally:
            page.close()

    def one(self, size=500000):
        return batch.wrap(self.body(size), 1, int(time.time() * 1000))

    def body(self, size):
        if not hasattr(self, "bodies"):
            self.bodies = {}
        return self.bodies.setdefault(size, batch.record(0, b"k", os.urandom(size)))

    def produce(self, client, topic, data):
        body = client.produce_body(topic, 0, data, timeout_ms=1000)
        return client.produce_answer(client.call(raw.PRODUCE, 7, body))[:2]

    def fill(self, client, topic, first=0):
        """Until a produce is refused: (its error code, the offset that it would have had)."""
        data = self.one()
        for count in range(first, first + SIZE_MIB * 4):
            code, offset = self.produce(client, topic, data)
            if code:
                return code, count
            self.assertEqual(offset, count)
        self.fail("more was accepted than there is space")

    def assert_readable(self, client, topic, first, count):
        offset = first
        while offset < count:
            code, high, data = client.fetch(topic, 0, offset, size=4 << 20)
            self.assertEqual((code, high), (0, count))
            for each in batch.split(data):
                self.assertEqual(each.offset, offset)
                self.assertTrue(each.data.endswith(self.body(500000)))
                offset += 1

    def assert_writable_again(self, client, topic):
        small = self.one(100)
        self.assertTrue(case.eventually(
            lambda: self.produce(client, topic, small)[0] == 0, DEADLINE_S, step_s=0.1))

    def make(self, client, name, **settings):
        self.assertEqual(client.create_topic(name, 1, settings)[0], 0)
        return name

    def test_full_and_deleted(self):
        client = self.client()
        victim, other = self.make(client, "victim"), self.make(client, "other")
        self.assertEqual(self.produce(client, other, self.one(100)), (0, 0))
        self.assertEqual(self.health()[0], 200)
        code, count = self.fill(client, victim)
        self.assertIn(code, RETRIABLE)
        self.assertGreater(count, 10)
        print(f"\nfull after {count} records of 500 kB, error {code}", flush=True)
        self.assertTrue(self.server.is_alive())
        self.assert_readable(client, victim, 0, count)
        # The journal may have given some space back since.
        self.assertIn(self.fill(client, other, first=1)[0], RETRIABLE)
        self.assertEqual(client.delete_topic(victim), 0)
        self.assert_writable_again(client, other)
        self.assertEqual(self.health()[0], 200)
        # A refusal is temporary while the journal holds a second copy of many records.
        again, data = self.make(client, "again"), self.one()
        case.eventually(lambda: self.produce(client, again, data)[1] > count // 2, DEADLINE_S)

    def test_full_and_records_deleted(self):
        client = self.client()
        topic = self.make(client, "t", **{"segment.bytes": "8388608"})
        _, count = self.fill(client, topic)
        self.assertEqual(client.delete_records(topic, 0, count // 2), (count // 2, 0))
        self.assert_writable_again(client, topic)
        self.assertEqual(client.list_offset(topic, 0, raw.EARLIEST)[2], count // 2)

    def test_full_and_restarted(self):
        client = self.client()
        topic = self.make(client, "t")
        _, count = self.fill(client, topic)
        self.server.restart(kill=True)
        client = self.client()
        self.assert_readable(client, topic, 0, count)
        self.server.restart()
        client = self.client()
        self.assert_readable(client, topic, 0, count)
        self.assertEqual(client.delete_topic(topic), 0)
        self.assert_writable_again(client, self.make(client, "next"))

    def test_space_that_others_took_and_gave_back(self):
        client = self.client()
        topic = self.make(client, "t")
        self.assertEqual(self.produce(client, topic, self.one(100)), (0, 0))
        ballast = self.folder / "ballast"
        with open(ballast, "wb", 0) as out:
            try:
                while True:
                    out.write(b"\0" * 65536)
                    out.flush()
            except OSError:
                pass
        code = 0
        data = self.one()
        accepted = 1
        for _ in range(SIZE_MIB * 4):
            code, _ = self.produce(client, topic, data)
            if code:
                break
            accepted += 1
        self.assertIn(code, RETRIABLE)
        self.assertEqual(client.fetch(topic, 0, 0)[0], 0)
        ballast.unlink()
        self.assert_writable_again(client, topic)
        self.assertEqual(self.produce(client, topic, data)[0], 0)

    def nats(self):
        client = jetstream.Client(self.server.nats_port, timeout_s=DEADLINE_S)
        self.addCleanup(client.close)
        return client

    def wait_for_state(self, client, name, messages, last_seq):
        def look():
            state = client.must(f"STREAM.INFO.{name}")["state"]
            return state["messages"], state["last_seq"]
        case.eventually_equal(look, (messages, last_seq), DEADLINE_S)

    def test_expiry_frees_space_and_takes_its_markers_from_the_reserve(self):
        client = self.nats()
        config = {"name": "S", "subjects": ["s.*"], "subject_delete_marker_ttl": 3600 * 10**9}
        client.must("STREAM.CREATE.S", config)
        count = 0
        while b"error" not in client.request(f"s.{count}", bytes(200_000)).data:
            count += 1
        client.must("STREAM.UPDATE.S", {**config, "max_age": 10**8, "duplicate_window": 10**8})
        self.assertTrue(case.eventually(
            lambda: client.must("STREAM.INFO.S")["state"]["last_seq"] == 2 * count, DEADLINE_S))
        self.assertTrue(case.eventually(lambda: self.health()[0] == 200, DEADLINE_S))

    def test_markers_outlast_an_exhausted_reserve_and_a_crash(self):
        client = self.nats()
        streams = {"TTL": ({}, [("Nats-TTL", "5s")]), "AGE": ({"max_age": 5 * 10**9}, [])}
        for name, (config, _) in streams.items():
            client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.*"],
                                                  "subject_delete_marker_ttl": 10**9, **config})
        for name, (_, headers) in streams.items():
            client.burst([(f"{name}.{i % 600}", b"", headers) for i in range(700)]
                         + [(f"{name}.600", b"", headers)] * 2)
        disk.fill(self.folder, 16 << 20)
        for name in streams:  # Only the messages that need no marker expire.
            self.wait_for_state(client, name, 601, 702)
        self.server.restart(kill=True)
        client = self.nats()
        disk.free(self.folder)
        for name in streams:
            self.wait_for_state(client, name, 0, 702 + 601)

    def test_commits_of_offsets_go_on(self):
        client = self.client()
        topic = self.make(client, "t")
        self.commit(topic, 1)
        _, count = self.fill(client, topic)
        for offset in range(2, 12):
            self.commit(topic, offset)
        self.server.restart(kill=True)
        self.assertEqual(self.committed(topic), 11)
        self.assertGreater(count, 10)

    def group(self):
        return confluent_kafka.Consumer({
            **case.connect(self.server.address), "group.id": "g"})

    def commit(self, topic, offset):
        consumer = self.group()
        try:
            consumer.commit(offsets=[confluent_kafka.TopicPartition(topic, 0, offset)],
                            asynchronous=False)
        finally:
            consumer.close()

    def committed(self, topic):
        consumer = self.group()
        try:
            part = confluent_kafka.TopicPartition(topic, 0)
            return consumer.committed([part], DEADLINE_S)[0].offset
        finally:
            consumer.close()

    def test_a_producer_waits_until_there_is_space(self):
        """Ballast fills the disk, because after records the journal may release space any time."""
        def refusals():
            series = 'leat_kafka_errors_total{api="Produce",error="KAFKA_STORAGE_ERROR"} '
            lines = self.get("/metrics")[1].splitlines()
            return sum(int(line.removeprefix(series)) for line in lines if line.startswith(series))

        client = self.client()
        topic = self.make(client, "t")
        disk.fill(self.folder)
        case.eventually(lambda: self.produce(client, topic, self.one(100))[0], DEADLINE_S)
        before, end = refusals(), client.list_offset(topic, 0, raw.LATEST)[2]
        outcomes = []
        producer = confluent_kafka.Producer({
            **case.connect(self.server.address), "enable.idempotence": True,
            "retry.backoff.ms": 50, "message.timeout.ms": DEADLINE_S * 1000})
        for _ in range(3):
            producer.produce(topic, os.urandom(400000),
                             on_delivery=lambda error, _: outcomes.append(error))
        case.eventually(lambda: refusals() > before + 5, DEADLINE_S)
        producer.poll(0)
        self.assertEqual(outcomes, [])
        disk.free(self.folder)
        self.assertEqual(producer.flush(DEADLINE_S), 0)
        self.assertEqual(outcomes, [None] * 3)
        self.assertEqual(client.list_offset(topic, 0, raw.LATEST)[2], end + 3)

    def test_a_stream_forgets_what_could_not_be_written(self):
        """The disk fills faster than the server looks: a message fails behind its sequence."""
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        client.must("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})

        def publish(number):
            return client.request(f"s.{number}", bytes(500000), [("Nats-Msg-Id", number)]).json()

        self.assertEqual(publish(1)["seq"], 1)
        with open(self.folder / disk.BALLAST, "wb", 0) as file, contextlib.suppress(OSError):
            while True:
                file.write(bytes(1 << 20))
        lost = next(number for number in range(2, SIZE_MIB * 4) if "error" in publish(number))
        self.assertEqual(client.must("STREAM.INFO.S")["state"]["last_seq"], lost - 1)
        for _ in range(100):
            self.assertIn("error", publish(lost))
        self.assertLess(sum("log is read again" in line for line in self.server.lines), 50)
        disk.free(self.folder)
        answer = case.eventually(lambda: "error" not in (got := publish(lost)) and got, DEADLINE_S)
        self.assertEqual(answer, {"stream": "S", "seq": lost})
        self.assertEqual(publish(lost + 1), {"stream": "S", "seq": lost + 1})
        self.assertEqual([one.subject for one in client.pull("S", "C", lost + 1, 20)[0]],
                         [f"s.{number}" for number in range(1, lost + 2)])

    def test_a_refused_batch_decides_nothing(self):
        """Its messages remove none, and are not the reason that later ones are given."""
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "max_msgs": 2,
                                        "discard": "new", "allow_rollup_hdrs": True})
        client.must("STREAM.CREATE.PROBE", {"name": "PROBE"})
        client.request("s.a", "old", [("Nats-Msg-Id", "old")])
        before = client.must("STREAM.INFO.S")["state"]
        expects = ("Nats-Expected-Last-Subject-Sequence", 1)
        burst = [("s.a", "new", [expects, ("Nats-Rollup", "sub"), ("Nats-Msg-Id", "new")]),
                 ("s.a", "late", [expects]),
                 ("s.a", "new", [("Nats-Msg-Id", "new")]),
                 ("s.a", "old", [("Nats-Msg-Id", "old")]),
                 ("s.b", "next", [("Nats-Expected-Last-Msg-Id", "new")]),
                 ("s.c", "too many", [])]

        def outcomes():
            answers = [json.loads(answer) for answer in client.burst(burst)]
            return [answer["seq"] or answer["error"]["description"] for answer in answers]

        disk.fill(self.folder)
        full = case.eventually(lambda: client.request("PROBE").json().get("error"), DEADLINE_S)
        why = full["description"]
        self.assertEqual(outcomes(), [why, why, why, 1, why, why])
        self.assertEqual(client.must("STREAM.INFO.S")["state"], before)
        disk.free(self.folder)
        self.assertTrue(case.eventually(lambda: client.request("PROBE").json()["seq"], DEADLINE_S))
        self.assertEqual(outcomes(),
                         [2, "wrong last sequence: 2", 2, 1, 3, "maximum messages exceeded"])

    def test_copies_are_deleted_only_with_their_position(self):
        """The positions of LARGE are too large for the reserve of the disk."""
        def wait_for(name, seq):
            """A get waits until the copy is durable."""
            return case.eventually(
                lambda: client.api(f"STREAM.MSG.GET.{name}", {"seq": seq}).get("message"),
                DEADLINE_S)

        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["O.*"]})
        for name in "SMALL", "LARGE":
            client.must(f"STREAM.CREATE.{name}", {"name": name, "sources": [{"name": "O"}]})
        config = client.must("STREAM.INFO.LARGE")["config"]
        client.must("STREAM.CREATE.E", {"name": "E", "subjects": ["E.*"]})
        for count in range(20, 81, 20):  # a stream keeps the positions of its former sources
            subjects = [f"E.{each:01000}" for each in range(count - 20, count)]
            client.burst([(subject, "", []) for subject in subjects])
            client.must("STREAM.UPDATE.LARGE", {**config, "sources": [
                {"name": "O"}, *({"name": "E", "filter_subject": each} for each in subjects)]})
            wait_for("LARGE", count)
        client.must("STREAM.UPDATE.LARGE", config)
        client.request("O.first")
        ends = {"SMALL": 1, "LARGE": 81}
        for name, end in ends.items():
            wait_for(name, end)
        disk.fill(self.folder)
        case.eventually(lambda: "the disk is full" in self.health()[1], DEADLINE_S)
        client.must("STREAM.PURGE.SMALL")
        client.api("STREAM.PURGE.LARGE")
        self.server.kill()
        disk.free(self.folder)
        self.server.start()
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.request("O.next")
        for name, end in ends.items():
            self.assertEqual(wait_for(name, end + 1)["subject"], "O.next", name)

    def test_ids_that_do_not_fit_are_stored_after_the_deletion(self):
        def is_stored():
            status, text = browser.Client(self.http_port).post("sql", json.dumps(
                {"sql": "SELECT _offset FROM __jetstream WHERE length(hex(_value)) > 800000"}))
            return status == 200 and b"_offset" in text

        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.S", {"name": "S", "duplicate_window": 3600 * 10**9})
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c"}})
        names = [f"{number:01000}" for number in range(400)]
        messages = [("S", "", [("Nats-Msg-Id", name)]) for name in names]
        client.burst(messages)
        disk.fill(self.folder)
        case.eventually(lambda: "the disk is full" in self.health()[1], DEADLINE_S)
        client.must("STREAM.PURGE.S")
        disk.free(self.folder)
        case.eventually(is_stored, DEADLINE_S)
        self.server.restart(kill=True)
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        self.assertEqual([json.loads(each)["seq"] for each in client.burst(messages)],
                         list(range(1, 401)))

    def test_a_failed_write_loses_neither_positions_nor_ids(self):
        self.check_a_failed_write("default")

    def test_a_failed_write_does_not_make_an_async_stream_copy_again(self):
        self.check_a_failed_write("async")

    def test_a_position_from_before_a_failed_write_is_stored_with_the_next_deletion(self):
        def is_reloaded():
            client.must("STREAM.PURGE.S")
            case.eventually(lambda: "error" not in client.request("O.first").json(), DEADLINE_S)
            case.eventually(lambda: has_message(client, "O.first"), DEADLINE_S)
            return self.fail_a_write(client)

        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["O.*"]})
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S"], "sources": [{"name": "O"}]})
        case.eventually(is_reloaded, DEADLINE_S)
        client.must("STREAM.PURGE.S")
        self.server.restart(kill=True)
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        case.eventually(lambda: "error" not in client.request("O.next").json(), DEADLINE_S)
        case.eventually(lambda: has_message(client, "O.next"), DEADLINE_S)
        self.assertFalse(has_message(client, "O.first"))

    def test_a_consumer_keeps_the_message_that_a_failed_write_has_displaced(self):
        self.check_an_undone_removal({"max_msgs": 3}, [])

    def test_a_consumer_gets_the_messages_that_a_failed_write_has_rolled_up(self):
        self.check_an_undone_removal({"allow_rollup_hdrs": True}, [("Nats-Rollup", "all")])

    def check_an_undone_removal(self, config, headers):
        """Of three messages, the consumer holds the first and has acknowledged the second."""
        def held_during_a_failed_write():
            for _ in range(3):
                case.eventually(lambda: "error" not in client.request("S").json(), DEADLINE_S)
            client.must("STREAM.PURGE.S", {"keep": 3})
            (first, second), _ = client.pull("S", "C", 2, DEADLINE_S)
            client.request(second.reply, "+ACK")
            self.publish_without_space(client, headers)
            return self.has_reloaded() and first

        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.S", {"name": "S", **config})
        client.must("CONSUMER.CREATE.S.C", {
            "stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}})
        held = case.eventually(held_during_a_failed_write, DEADLINE_S)
        seq = client.must("STREAM.INFO.S")["state"]["first_seq"]
        client.publish(held.reply, "-NAK")
        self.assertEqual([int(one.reply.split(".")[-4]) for one in client.pull("S", "C", 3)[0]],
                         [seq, seq + 2])

    def publish_without_space(self, client, headers=()):
        """The write fails, unless the server has just measured the space and refuses it before."""
        # On a busy machine, filling the disk takes longer than the server needs to notice it.
        size = SIZE_MIB << 20
        case.eventually(lambda: disk.resize(self.folder, size - disk.free_bytes(self.folder)),
                        DEADLINE_S)
        client.request("S", bytes(UNWRITABLE_BYTES), headers)
        self.assertTrue(disk.resize(self.folder, size))

    def has_reloaded(self):
        return any("log is read again" in line for line in self.server.lines)

    def fail_a_write(self, client):
        """Returns whether S was reloaded."""
        self.publish_without_space(client)
        case.eventually(lambda: "error" not in client.request("S").json(), DEADLINE_S)
        return self.has_reloaded()

    def check_a_failed_write(self, mode):
        def is_reloaded():
            client.must("STREAM.PURGE.S")
            return self.fail_a_write(client)

        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["O.*"]})
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S"], "sources": [{"name": "O"}],
                                        "duplicate_window": 3600 * 10**9, "persist_mode": mode})
        client.request("S", "", [("Nats-Msg-Id", "id")])
        client.request("O.first")
        case.eventually(lambda: has_message(client, "O.first"), DEADLINE_S)
        case.eventually(is_reloaded, DEADLINE_S)
        case.eventually(lambda: "error" not in client.request("O.next").json(), DEADLINE_S)
        case.eventually(lambda: has_message(client, "O.next"), DEADLINE_S)
        self.assertFalse(has_message(client, "O.first"))
        self.assertEqual(client.request("S", "", [("Nats-Msg-Id", "id")]).json(),
                         {"stream": "S", "seq": 1, "duplicate": True})

    def test_copies_of_a_stream_retry_with_pauses(self):
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o"]})
        client.send(b"PUB o 1\r\nx\r\n" * 19_999)
        client.request("o")
        copies = {"M": {"mirror": {"name": "O"}}, "S": {"sources": [{"name": "O"}]}}
        disk.fill(self.folder)
        self.assertTrue(case.eventually(lambda: self.health()[0] == 503, DEADLINE_S))
        for name, config in copies.items():
            client.must(f"STREAM.CREATE.{name}", {"name": name, **config})

        def complaints():
            return [line for line in self.server.lines if "messages from an origin" in line]

        def are_complete():
            return all(client.must(f"STREAM.INFO.{name}")["state"]["messages"] == 20_000
                       for name in copies)
        self.assertTrue(case.eventually(lambda: len(complaints()) >= 2, DEADLINE_S))
        disk.free(self.folder)
        self.assertTrue(case.eventually(are_complete, DEADLINE_S))
        for name in copies:  # once, unless the journal has given some space back in between
            self.assertIn(sum(f"stream={name} " in line for line in complaints()), range(1, 5))


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()
