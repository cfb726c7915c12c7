"""Replicas of a cluster member: the high watermark, damage, settings and fetch sessions."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import re
import threading
import time
import unittest
import urllib.request

from lib import api
from lib import batch
from lib import case
from lib import command
from lib import controller
from lib import leader
from lib import leatd
from lib.cluster.member import Member

ASSIGNED = controller.ASSIGNED
LOST = bytes(15) + b"\2"  # the log directory id of a replica that must not be elected
LARGE = bytes(600_000)    # two such values do not fit into one segment
WIDE = 20                 # partitions of the topic "wide"
WIDE_ID = controller.topic_id_of("wide")


class SessionLeader(leader.Leader):
    """Keeps one fetch session, and omits unchanged partitions from its responses."""

    def __init__(self):
        self.session = {}   # (topic id, partition): the follower's latest request
        self.told = {}      # same keys: the high watermark and log start last sent
        self.session_id, self.session_epoch = 0, 0
        self.requests = []  # (epoch, partitions named, partitions forgotten)
        self.only = None    # the only partition with records, or None for all
        self.holds = False  # whether a Fetch waits until another one opens a new session
        super().__init__()

    def on_fetch(self, request):
        if request["session_epoch"] == 0:
            self.session, self.told = {}, {}
            self.session_id += 1
        elif (request["session_id"], request["session_epoch"]) != (self.session_id,
                                                                   self.session_epoch):
            return {"error_code": 70}
        self.session_epoch = request["session_epoch"] + 1
        named = {(topic["topic_id"], part["partition"]): part for topic in request["topics"]
                 for part in topic["partitions"]}
        forgotten = [(topic["topic_id"], index) for topic in request["forgotten_topics_data"]
                     for index in topic["partitions"]]
        self.requests.append((request["session_epoch"], sorted(named), forgotten))
        self.session.update(named)
        for key in forgotten:
            del self.session[key]
            self.told.pop(key, None)
        self.changed.notify_all()
        if self.holds:
            self.holds, held = False, self.session_id
            self.changed.wait_for(lambda: self.session_id != held, 60 * leatd.SLOWER)
            return {"error_code": 70}
        self.changed.wait_for(self.news, min(request["max_wait_ms"] / 1000, 0.05))
        news = self.news()
        self.told.update({key: self.marks(answer) for key, answer in news.items()})
        return {"session_id": self.session_id,
                "responses": [{"topic_id": topic, "partitions": [answer]}
                              for (topic, _), answer in news.items()]}

    @staticmethod
    def marks(answer):
        return answer["high_watermark"], answer["log_start_offset"]

    def news(self):
        empty = {"error_code": 0, "records": b"", "high_watermark": 0, "log_start_offset": 0}
        answers = {key: self.fetched(part) if self.only in (None, key)
                   else {"partition_index": key[1], **empty} for key, part in self.session.items()}
        return {key: answer for key, answer in answers.items()
                if answer["error_code"] or answer["records"] or "diverging_epoch" in answer
                or self.told.get(key) != self.marks(answer)}


class Case(unittest.TestCase):
    """Broker 7 is leatd. Broker 1 is a mock: self.leader as a leader, fetch() as a follower."""
    cores = None

    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.leader = SessionLeader()
        self.addCleanup(self.leader.close)
        self.controller.add_broker(self.leader.port)
        self.set({"min.insync.replicas": 1})
        self.member = Member(f"127.0.0.1:{self.controller.port}", member="broker", extra=(
            "replica.lag.time.max.ms=3600000\nbroker.session.timeout.ms=3600000\n"
            "broker.heartbeat.interval.ms=100\n"
            "log.retention.check.interval.ms=100\nlog.cleaner.backoff.ms=50"))
        self.member.cores = self.cores
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.start()

    def start(self):
        self.member.start()
        self.until(lambda: self.member.report()["state"] == "running")
        self.client = self.connect()

    def stop(self):
        self.client.close()
        self.assertEqual(self.member.stop(), 0, self.member.tail())

    def connect(self):
        client = api.Client(self.member.port)
        self.addCleanup(client.close)
        return client

    def until(self, condition):
        case.eventually(condition, 30 * leatd.SLOWER,
                        what=lambda: self.member.report("?topics=1")["copies"])

    def wait_logged(self, pattern):
        self.until(lambda: re.search(pattern, "".join(self.member.lines)))

    def set(self, settings):
        for name, value in settings.items():
            self.controller.set(name, value, topic="assigned")

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.member.http_port}{path}") as answer:
            return answer.read().decode()

    def copy(self):
        return next(iter(self.member.report("?topics=1")["copies"]), {})

    def segments(self):
        return sorted((pathlib.Path(self.member.data) / "logs").glob("*/*.log"))

    def lead(self, isr=(7, 1), epoch=0, offset=0):
        self.controller.assign(7, 1, isr=isr, epoch=epoch)
        self.until(lambda: self.read(offset)["error_code"] == 0)

    def produce(self, key, value, topic=ASSIGNED, index=0, **fields):
        """Produces with acks=1 and returns the offset after the record."""
        data = batch.build([(key, value, ())], int(time.time() * 1000), **fields)
        part = self.client.ask("Produce", 13, acks=1, timeout_ms=30000, topic_data=[
            {"topic_id": topic, "partition_data": [{"index": index, "records": data}]}]
            )["responses"][0]["partition_responses"][0]
        self.assertEqual(part["error_code"], 0)
        return part["base_offset"] + 1

    @staticmethod
    def wanted(offset, index=0, start=0):
        return {"partition": index, "fetch_offset": offset, "log_start_offset": start,
                "partition_max_bytes": 10 << 20}

    def read(self, offset=0, start=0, **more):
        return self.client.ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, topics=[
            {"topic_id": ASSIGNED, "partitions": [self.wanted(offset, start=start)]}], **more
            )["responses"][0]["partitions"][0]

    def fetch(self, offset, start=0):
        """Fetches as broker 1."""
        return self.read(offset, start, replica_state={"replica_id": 1, "replica_epoch": 1})

    def add_wide(self, *replicas):
        self.controller.add(
            controller.record(2, "topic", 0, name="wide", topic_id=WIDE_ID),
            *(controller.record(3, "partition", 2, partition_id=index, topic_id=WIDE_ID,
                                replicas=replicas, isr=replicas, leader=replicas[0], leader_epoch=0,
                                partition_epoch=0, directories=[bytes(16)] * len(replicas))
              for index in range(WIDE)))

    def change(self, topic=ASSIGNED, index=0, **fields):
        self.controller.add(controller.record(5, "partition_change", 2, partition_id=index,
                                              topic_id=topic, **fields))


class HighWatermarkTest(Case):
    def write_past_the_high_watermark(self):
        """Returns the high watermark. Several segments lie on each side of it."""
        self.set({"segment.bytes": 1 << 20, "retention.ms": -1})
        self.lead()
        self.produce(b"filler", b"first" + LARGE)
        self.produce(b"k", b"old value")
        for _ in range(3):
            high = self.produce(b"filler", LARGE)
        self.assertEqual(self.fetch(high)["high_watermark"], high)
        self.produce(b"k", b"new value")
        for _ in range(3):
            self.produce(b"filler", LARGE)
        return high

    def test_it_does_not_wait_for_a_follower_that_has_reported_a_full_disk(self):
        def report_directory(directory):
            with self.controller.changed:
                self.controller.partition_epoch += 1
                self.change(isr=[7], directories=[bytes(16), directory])

        self.lead()
        self.fetch(self.produce(b"k", b"first"))
        report_directory(LOST)
        self.until(lambda: self.controller.changes or not self.copy()["followers"][0]["in_sync"])
        end = self.produce(b"k", b"second")
        self.assertEqual(self.read()["high_watermark"], end)
        self.fetch(end)
        self.assertEqual(self.controller.changes, [])
        report_directory(bytes(16))
        self.controller.wait(lambda c: c.changes == [[(7, c.epoch), (1, 1)]])

    def test_compaction_stays_below_it(self):
        self.write_past_the_high_watermark()
        self.set({"min.cleanable.dirty.ratio": 0.01, "cleanup.policy": "compact"})
        self.until(lambda: b"first" not in self.read()["records"])
        self.assertIn(b"old value", self.read()["records"])
        self.fetch(self.copy()["end"])
        self.until(lambda: b"old value" not in self.read()["records"])

    def test_compaction_keeps_a_producers_sequence_for_new_replicas(self):
        self.set({"segment.bytes": 1 << 20, "cleanup.policy": "compact",
                  "min.cleanable.dirty.ratio": 0.01})
        self.lead(isr=[7])
        self.produce(b"k", b"first", producer_id=5, producer_epoch=0, sequence=8)
        for _ in range(3):
            self.produce(b"k", LARGE)
        self.until(lambda: b"first" not in self.read()["records"])
        first = next(iter(batch.split(self.read()["records"])))
        self.assertEqual((first.producer_id, first.sequence, first.count, first.is_sound()),
                         (5, 8, 0, True))

    def test_compaction_keeps_the_ends_of_leader_epochs(self):
        self.set({"segment.bytes": 1 << 20, "cleanup.policy": "compact",
                  "min.cleanable.dirty.ratio": 0.01})
        self.lead(isr=[7])
        self.produce(b"k", b"first")
        self.controller.assign(7, isr=[7], epoch=1)
        self.until(lambda: self.copy()["followers"] == [])
        for _ in range(4):
            self.produce(b"k", LARGE)
        self.until(lambda: b"first" not in self.read()["records"])
        first = next(iter(batch.split(self.read()["records"])))
        self.assertEqual((first.epoch, first.last_delta), (0, 0))

    def assert_no_overlap(self, end):
        """A follower can continue at each offset of the empty batch that ends before `end`."""
        for offset in (*range(end), *range(end)):  # twice: the leader caches segment reads
            first, second, *_ = batch.split(self.fetch(offset)["records"])
            self.assertEqual((first.offset, first.last_delta, first.count, first.epoch,
                              first.is_sound(), second.offset),
                             (offset, end - 1 - offset, 0, 0, True, end))

    def test_a_follower_continues_inside_compacted_offsets(self):
        self.set({"segment.bytes": 1 << 20, "cleanup.policy": "compact",
                  "min.cleanable.dirty.ratio": 0.01})
        self.lead(isr=[7])
        for value in (b"first", b"second", b"third", b"last"):
            self.produce(b"k", value)
        for key in (b"a", b"b", b"c"):
            self.produce(key, LARGE)
        self.until(lambda: b"third" not in self.read()["records"])
        self.assert_no_overlap(3)

    def test_a_follower_continues_inside_a_copied_empty_batch(self):
        self.leader.take_over(batch.build([], -1, last_delta=2, epoch=0))
        self.leader.write(b"last")
        self.controller.assign(1, 7)
        self.until(lambda: self.copy().get("end") == 4)
        self.lead(isr=[7], epoch=1)
        self.assert_no_overlap(3)

    def test_retention_stays_below_it(self):
        high = self.write_past_the_high_watermark()
        self.set({"retention.bytes": 1})
        self.until(lambda: self.copy()["start"] > 0)
        self.assertLessEqual(self.copy()["start"], high)
        self.fetch(self.copy()["end"])
        self.until(lambda: self.copy()["start"] > high)

    def test_a_restart_keeps_it(self):
        self.set({"min.insync.replicas": 2})
        self.lead()
        high = self.produce(b"k", b"committed")
        self.fetch(high)
        self.produce(b"k", b"on one replica")
        self.stop()
        self.start()
        self.lead(isr=[7], epoch=1)
        answer = self.read()
        self.assertEqual(answer["high_watermark"], high)
        self.assertIn(b"committed", answer["records"])

    def delete(self, offset, timeout_ms, client=None):
        part = (client or self.client).ask("DeleteRecords", 2, timeout_ms=timeout_ms, topics=[
            {"name": "assigned", "partitions": [{"partition_index": 0, "offset": offset}]}]
            )["topics"][0]["partitions"][0]
        return part["error_code"], part["low_watermark"]

    def test_delete_records_waits_for_live_replicas(self):
        self.lead()
        for _ in range(5):
            end = self.produce(b"k", b"v")
        self.fetch(end)
        self.assertEqual(self.delete(2, 50), (7, -1))
        answers, other = [], self.connect()
        waiting = threading.Thread(target=lambda: answers.append(self.delete(3, 60000, other)))
        waiting.start()
        self.until(lambda: self.fetch(end, start=2)["log_start_offset"] == 3)
        self.assertEqual(answers, [])
        self.fetch(end, start=3)
        waiting.join()
        self.assertEqual(answers, [(0, 3)])
        self.controller.add(controller.record(17, "broker_registration_change", 3, fenced=1,
                                              broker_id=1, broker_epoch=1))
        self.assertEqual(self.delete(4, 60000), (0, 4))

    def test_a_failed_internal_write_names_the_limit(self):
        self.controller.topic = "__transaction_state"
        self.controller.set("min.insync.replicas", 2, topic=self.controller.topic)
        self.lead(isr=[7])

        def is_named():
            self.client.ask("InitProducerId", 4, transactional_id="x", transaction_timeout_ms=60000)
            return "fewer replicas are in sync than min.insync.replicas" in self.member.tail()
        self.until(is_named)


class DamageTest(Case):
    def flip(self, value):
        """Restarts the node with one bit flipped in the record."""
        self.stop()
        path = self.segments()[0]
        data = bytearray(path.read_bytes())
        data[data.index(value)] ^= 1
        path.write_bytes(data)
        self.start()

    def lead_with_damage(self, isr):
        """Writes ten records and damages offset 4. Returns the undamaged log."""
        self.lead(isr)
        for i in range(10):
            self.produce(b"k", b"value %d" % i)
        good = self.fetch(0)["records"]
        if 1 in isr:
            self.fetch(10)
        self.flip(b"value 4")
        self.until(lambda: self.read()["error_code"] == 0)
        return good

    def warning(self):
        """Core 0 serves this page, and learns of a change shortly after the replica's core."""
        return json.loads(self.page("/healthz")).get("warning", "")

    def hand_over(self):
        """Moves leadership to broker 1, as the controller does for a lost log directory."""
        self.controller.wait(lambda c: c.folder == LOST)
        with self.leader.changed:
            self.leader.epoch = 1
        self.change(leader=1, isr=[1])

    def test_a_replica_does_not_pass_damage_that_another_can_repair(self):
        self.controller.on_assignreplicastodirs = lambda _: {}  # leadership does not move
        self.lead_with_damage([7, 1])
        self.controller.assign(7, 1, 3, isr=[7, 1])
        third = {"replica_id": 3, "replica_epoch": 1}
        self.until(lambda: len(self.copy()["followers"]) == 2)
        self.fetch(10)
        answer = self.read(0, replica_state=third)["records"]
        self.assertEqual([each.offset for each in batch.split(answer)], [0, 1, 2, 3])
        self.assertEqual(self.read(4, replica_state=third)["error_code"], 56)

    def test_a_damaged_leader_hands_over_and_is_repaired(self):
        good = self.lead_with_damage([7, 1])
        self.assertEqual(self.read(4)["error_code"], 6)
        self.until(lambda: "assigned partition 0 (offsets 4 to 4)" in self.warning())
        self.assertRegex(self.page("/metrics"), r'leat_partition_damaged{.*"assigned".*} 1')
        self.until(lambda: "copies them from another replica" in command.run(
            self.member.address, "doctor", "--timeout", f"{case.SLOWER}s").out)
        self.leader.take_over(good)
        self.hand_over()
        self.wait_logged("ERROR.*damaged or missing on disk topic=assigned")
        self.controller.wait(lambda c: c.folder != LOST)
        self.assertEqual(self.copy()["end"], 10)
        self.until(lambda: not self.warning())
        self.stop()
        self.assertEqual(b"".join(path.read_bytes() for path in self.segments())[:len(good)], good)

    def test_a_repair_survives_a_kill(self):
        """The truncated bytes may still be in the segment's file when the node is killed."""
        good = self.lead_with_damage([7, 1])
        self.read(4)
        self.leader.take_over(good)
        self.hand_over()
        self.controller.wait(lambda c: c.folder != LOST)
        self.member.kill()
        self.start()
        self.lead(isr=[7], epoch=2)
        for offset, wanted in enumerate(batch.split(good)):
            self.assertTrue(self.read(offset)["records"].startswith(wanted.data))
        self.assertFalse(any(b"walue 4" in path.read_bytes() for path in self.segments()))

    def test_nothing_is_truncated_that_the_leader_cannot_supply(self):
        good = self.lead_with_damage([7, 1])
        self.leader.take_over(good.replace(b"value 7", b"valve 7"))
        self.read(4)
        self.hand_over()
        self.controller.wait(lambda c: c.folder != LOST)
        self.assertEqual((self.copy()["end"], self.copy()["damage"]), (10, [4, 4]))
        self.wait_logged("cannot supply offset 7")

    def test_a_truncated_replica_cannot_be_elected_before_it_has_caught_up(self):
        self.leader.take_over(self.lead_with_damage([7, 1]))
        answer = self.leader.fetched

        def only_probes(part):
            return {**answer(part), **({"records": b""} if part["log_start_offset"] >= 0 else {})}
        self.leader.fetched = only_probes
        self.read(4)
        self.hand_over()
        self.until(lambda: self.copy()["end"] == 4)
        self.member.kill()
        self.start()
        beats = len(self.controller.heartbeats)
        self.controller.wait(lambda c: len(c.heartbeats) > beats + 12)
        self.assertEqual(self.controller.folder, LOST)
        self.leader.fetched = answer
        self.controller.wait(lambda c: c.folder != LOST)
        self.assertEqual(self.copy()["end"], 10)

    def test_damage_is_a_loss_only_when_no_replica_has_the_records(self):
        self.lead_with_damage([7])
        self.assertEqual(self.read(4)["error_code"], 6)  # broker 1 has not reported its log end
        self.assertEqual(self.fetch(4)["error_code"], 56)
        self.until(lambda: self.read(4)["error_code"] == 2)
        self.assertEqual(self.read(4)["damage_next"], 5)
        self.assertEqual(self.copy()["damage"], [4, 4])

    def test_damage_is_remembered_until_the_file_is_restored(self):
        self.lead_with_damage([7])
        self.read(4)
        self.stop()
        self.start()
        self.until(self.warning)
        self.flip(b"walue 4")
        self.until(lambda: not self.warning())


class FollowerTest(Case):
    def follow(self):
        self.controller.assign(1, 7)
        self.until(lambda: self.copy().get("end") == self.leader.end)

    def test_segments_have_the_size_of_the_topic(self):
        self.set({"segment.bytes": 1 << 20})
        for _ in range(5):
            self.leader.write(LARGE)
        self.follow()
        self.leader.forget(4)
        self.until(lambda: self.copy()["start"] == 4)
        self.stop()
        self.assertEqual([int(path.stem) for path in self.segments()], [4])

    def test_the_leaders_log_begins_inside_a_batch(self):
        def caught_up(start):
            self.until(lambda: (self.copy().get("start"), self.copy().get("end"))
                       == (start, self.leader.end))

        self.leader.write(*[b"first"] * 20)
        self.leader.start = 11
        self.controller.assign(1, 7)
        caught_up(11)  # a new replica
        self.stop()
        for value in (b"second", b"third", b"fourth"):
            self.leader.write(*[value] * 20)
        self.leader.forget(2)
        self.leader.start = 51
        self.start()
        caught_up(51)  # a replica that ends before the leader's log start
        self.stop()
        self.start()
        self.lead(isr=[7], epoch=1, offset=51)
        self.assertEqual(self.read(51)["records"], self.leader.data)
        self.assertEqual(self.read(50)["error_code"], 1)

    def has(self, value):
        try:
            return any(value in path.read_bytes() for path in self.segments())
        except FileNotFoundError:  # compaction replaced the segment
            return True

    def test_compaction_follows_the_topic_and_the_high_watermark(self):
        self.set({"segment.bytes": 1 << 20, "cleanup.policy": "compact",
                  "min.cleanable.dirty.ratio": 0.01})
        self.leader.high = 0
        for i in range(6):
            self.leader.write(b"value %d" % i + LARGE)
        self.follow()
        self.leader.high = 3
        self.until(lambda: self.has(b"value 4") and not self.has(b"value 0"))
        self.assertTrue(self.has(b"value 2"))

    def test_records_in_tiered_storage(self):
        self.leader.write(b"a")
        self.leader.fetch_errors = [109] * 1000
        self.controller.assign(1, 7)
        self.until(lambda: self.copy().get("fetch_error") == 109)
        self.wait_logged("ERROR.*cannot replicate assigned-0 .*tiered storage")
        self.until(lambda: "are in tiered storage" in command.run(
            self.member.address, "cluster", "status", "--format", "json").out)


class FollowerSessionTest(Case):
    cores = 1  # each core has its own session, and the mock keeps only one

    def test_a_fetch_names_only_what_has_changed(self):
        busy = self.leader.only = (WIDE_ID, 3)
        self.add_wide(1, 7)
        self.leader.wait(lambda it: len(it.session) == WIDE and it.requests[-1][1] == [])
        begun = len(self.leader.requests)
        self.leader.write(b"a")
        self.leader.wait(lambda it: it.session[busy]["fetch_offset"] == 1)
        self.change(WIDE_ID, 5, leader=7)
        self.leader.wait(lambda it: len(it.session) == WIDE - 1)
        self.assertEqual([each[1:] for each in self.leader.requests[begun:] if any(each[1:])],
                         [([busy], []), ([], [(WIDE_ID, 5)])])

        with self.leader.changed:  # the leader loses the session
            self.leader.session_epoch = -1
        self.leader.write(b"b")
        self.leader.wait(lambda it: it.session.get(busy, {}).get("fetch_offset") == 2
                         and len(it.session) == WIDE - 1 and it.session_id == 2)

    def test_an_election_does_not_wait_for_the_fetch_of_other_partitions(self):
        self.lead()
        self.leader.only = (ASSIGNED, 0)
        self.add_wide(1, 7)
        self.leader.wait(lambda it: len(it.session) == WIDE)
        with self.leader.changed:
            self.leader.holds, self.leader.epoch = True, 1
        self.leader.wait(lambda it: not it.holds)
        self.change(leader=1)
        self.leader.wait(lambda it: (ASSIGNED, 0) in it.session)
        self.assertNotIn("cannot fetch", "".join(self.member.lines))  # as after a timeout


class LeaderSessionTest(Case):
    def setUp(self):
        super().setUp()
        self.follower = self.connect()
        self.session = {"session_id": 0}
        self.add_wide(7, 1)

        def opens():
            self.session["session_epoch"] = 0
            parts = self.turn(*(self.wanted(0, index) for index in range(WIDE)))
            return [part["error_code"] for part in parts.values()] == [0] * WIDE
        self.until(opens)

    def turn(self, *parts, wait_ms=0, **more):
        """Sends the session's next Fetch; returns the response's partitions by index."""
        answer = self.follower.ask(
            "Fetch", 18, replica_state={"replica_id": 1, "replica_epoch": 1}, max_wait_ms=wait_ms,
            min_bytes=1, topics=[{"topic_id": WIDE_ID, "partitions": parts}], **self.session,
            **more)
        self.assertEqual(answer["error_code"], 0)
        self.assertNotEqual(answer["session_id"], 0)
        self.session = {"session_id": answer["session_id"],
                        "session_epoch": self.session["session_epoch"] + 1}
        return {part["partition_index"]: part for topic in answer["responses"]
                for part in topic["partitions"]}

    def await_news(self):
        """A change of an idle partition ends the wait, even if there is nothing to report yet."""
        return next(filter(None, (self.turn(wait_ms=600000) for _ in range(5))))

    def reads(self):
        lines = self.page("/metrics/kafka").splitlines()
        return next(line for line in lines if "totalfetchrequests" in line and '"wide"' in line)

    def test_idle_partitions_are_not_read(self):
        before = self.reads()
        for _ in range(3):
            self.assertEqual(self.turn(wait_ms=1), {})
        self.assertEqual(self.reads(), before)

    def test_a_record_ends_the_wait(self):
        answers = []
        waiting = threading.Thread(target=lambda: answers.append(self.await_news()))
        waiting.start()
        self.produce(b"k", b"news", WIDE_ID, 3)
        waiting.join()
        self.assertEqual([(index, b"news" in part["records"])
                          for index, part in answers[0].items()], [(3, True)])
        self.assertEqual(self.turn(self.wanted(1, 3))[3]["high_watermark"], 1)
        self.assertEqual(self.turn(), {})

        self.client.ask("DeleteRecords", 2, timeout_ms=0, topics=[
            {"name": "wide", "partitions": [{"partition_index": 3, "offset": 1}]}])
        self.assertEqual(self.await_news()[3]["log_start_offset"], 1)

    def test_a_partition_in_sync_does_not_wait_for_those_that_lag(self):
        def served():
            parts = self.turn(max_bytes=1)
            return [index for index, part in parts.items() if part["records"]]

        for index in range(1, WIDE):  # The follower loses a committed record.
            self.produce(b"k", b"backlog", WIDE_ID, index)
            self.assertEqual(self.turn(self.wanted(1, index))[index]["high_watermark"], 1)
            self.turn(self.wanted(0, index))
        self.produce(b"k", b"news", WIDE_ID, 0)
        self.until(lambda: served() == [0])
        order = [index for _ in range(2 * WIDE) for index in served()]
        self.assertEqual((len(order), set(order)), (2 * WIDE, set(range(WIDE))))
        self.assertGreaterEqual(order.count(0), WIDE)

    def test_another_leader_ends_the_wait(self):
        self.change(WIDE_ID, 5, leader=1)
        self.assertEqual({index: part["error_code"]
                          for index, part in self.await_news().items()}, {5: 6})
        self.stop()  # with idle partitions in the session


if __name__ == "__main__":
    unittest.main()
