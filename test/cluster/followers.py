"""Consumers read from a follower in their rack (KIP-392)."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import json
import re
import unittest

from lib import api
from lib import batch
from lib import case
from lib import kraft
from lib import leatd
from lib import racks
from lib import raw
from lib import tiered
from lib.cluster import placed
from lib.cluster import tiering
from lib.cluster import trio
from lib.cluster.tenants import RacksCase
from lib.cluster.tenants import records

OUT_OF_RANGE, NOT_LEADER, DENIED, FENCED_EPOCH, UNKNOWN_EPOCH = 1, 6, 29, 74, 75
READ, DESCRIBE = 3, 8
FOREVER = {"min_bytes": 1, "max_wait_ms": 600_000}


def replica(cluster, node, topic):
    """Returns the node's report on its replica of the topic."""
    report = cluster[node].report("?topics=1")
    (topic_id,) = (each["id"] for each in report["topics"] if each["name"] == topic)
    return next((each for each in report["copies"] if each["topic"] == topic_id), {})


class Session:
    """A fetch session for one partition, which is at `offset` and has had its first response."""

    def __init__(self, test, client, topic, offset, **fields):
        self.client, self.fields, self.epoch = client, fields, 1
        self.pool = test.enterContext(concurrent.futures.ThreadPoolExecutor())
        test.addCleanup(self.interrupt)
        answer = client.ask("Fetch", 12, session_epoch=0, topics=racks.topics(topic, offset),
                            **fields)
        self.id, self.first = answer["session_id"], answer["responses"][0]["partitions"][0]

    def interrupt(self):
        with contextlib.suppress(OSError):  # A node that has stopped may have reset the connection.
            self.client.socket.shutdown(2)

    def ask(self, **fields):
        self.epoch += 1
        found = self.client.ask("Fetch", 12, session_id=self.id, session_epoch=self.epoch - 1,
                                **self.fields, **fields)["responses"]
        return found[0]["partitions"][0] if found else None

    def wait(self):
        """Lets the idle partition rest, and returns the future of a Fetch that waits for news."""
        assert self.ask() is None
        return self.pool.submit(self.ask, **FOREVER)


class Case(unittest.TestCase):
    def connect(self, node, **options):
        return self.enterContext(api.Client(self.cluster[node].port, trio.WAIT_S, **options))

    def create(self, *values, replicas=(1, 2, 3)):
        """Creates self.topic, and waits until its followers serve the values."""
        self.topic = f"t{next(case.names)}"
        self.cluster.create_topic(self.topic, [list(replicas)], {"min.insync.replicas": 1})
        for value in values:
            self.produce(value, replicas[0])
        for node in replicas[1:]:
            self.wait_read(node, list(values))

    def produce(self, value, node=1, acks=-1):
        with api.Client(self.cluster[node].port, trio.WAIT_S) as client:
            trio.until(lambda: client.produce(self.topic, 0, records(value), acks)[0] == 0)

    def fetch(self, node, offset=0, partition=None, **fields):
        with api.Client(self.cluster[node].port, trio.WAIT_S) as client:
            return racks.fetch(client, racks.topics(self.topic, offset, **partition or {}),
                               **fields)

    def producers(self, node):
        return self.connect(node).ask("DescribeProducers", topics=[
            {"name": self.topic, "partition_indexes": [0]}])["topics"][0]["partitions"][0]

    def wait_read(self, node, wanted, offset=0, **fields):
        case.eventually_equal(lambda: racks.values(self.fetch(node, offset, **fields)), wanted,
                              trio.WAIT_S)

    def wait_sent(self, rack, node, offset=0):
        case.eventually_equal(
            lambda: self.fetch(1, offset, rack_id=rack)["preferred_read_replica"], node,
            trio.WAIT_S)


class ReadsTest(Case):
    """The nodes have two cores and encrypted disks. Only node 3 has no selector."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.Trio(cores=2, settings=lambda node: racks.settings(node).replace(
            racks.SELECTOR, racks.SELECTOR if node < 3 else "com.example.Selector"))
        cls.addClassCleanup(cls.cluster.close)
        for node in cls.cluster:
            node.encryption = leatd.ENCRYPTION
        cls.cluster.start()

    def setUp(self):
        trio.show_on_failure(self, self.cluster)

    def test_the_leader_names_the_follower_in_the_rack(self):
        self.create(b"a", b"b")
        for node in 2, 3:
            self.wait_sent(f"r{node}", node, 2)
        part = self.fetch(1, rack_id="r2", **FOREVER)
        self.assertEqual([part[name] for name in (
            "error_code", "preferred_read_replica", "records", "high_watermark",
            "last_stable_offset", "log_start_offset")], [0, 2, b"", 2, 2, 0])
        for rack in "r1", "elsewhere", "":
            part = self.fetch(1, rack_id=rack)
            self.assertEqual((part["preferred_read_replica"], racks.values(part)),
                             (-1, [b"a", b"b"]))
        self.assertEqual(self.fetch(1, 3, rack_id="r2")["error_code"], OUT_OF_RANGE)
        self.assertEqual(self.fetch(1, partition={"current_leader_epoch": 1}, rack_id="r2")
                         ["error_code"], UNKNOWN_EPOCH)
        self.assertEqual(self.fetch(2, rack_id="r3")["preferred_read_replica"], -1)
        session = Session(self, self.connect(1), self.topic, 2, rack_id="r2")
        self.assertEqual(session.ask(**FOREVER)["preferred_read_replica"], 2)

    def test_another_class_is_reported_and_selects_nothing(self):
        self.assertRegex("".join(self.cluster[3].lines), "replica.selector.class")
        self.assertIn("RackAwareReplicaSelector is built in",
                      leatd.run([*self.cluster[3].command()[1:], "--check"])[1])
        self.assertEqual([self.connect(node).describe_settings(raw.BROKER, str(node)).get(
            "replica.selector.class") for node in (1, 3)], [racks.SELECTOR, None])
        self.create(b"a", replicas=(3, 2))
        self.assertEqual(racks.values(self.fetch(3, rack_id="r2")), [b"a"])

    def test_a_follower_leaves_every_doubt_to_the_leader(self):
        self.create(b"a", b"b", replicas=(1, 2))
        self.assertEqual(self.connect(1).delete_records(self.topic, 0, 1), (1, 0))
        self.assertEqual(racks.values(self.fetch(2, 1, {"last_fetched_epoch": 0})), [b"b"])
        for name, part in {
                "deleted": self.fetch(2, 0), "too high": self.fetch(2, 3),
                "diverging": self.fetch(2, 3, {"last_fetched_epoch": 0}),
                "old version": self.fetch(2, 1, version=10), "no replica": self.fetch(3, 1),
                "producers without a replica": self.producers(3),
                "of a node": racks.fetch(self.connect(2, client_id="3"),
                                         racks.topics(self.topic, 1))}.items():
            self.assertEqual(part["error_code"], NOT_LEADER, name)
        self.assertEqual(self.fetch(2, 1, {"current_leader_epoch": 1})["error_code"], UNKNOWN_EPOCH)

    def test_a_follower_serves_a_record_only_when_it_is_committed(self):
        self.create(b"a")
        waiting = Session(self, self.connect(2), self.topic, 1).wait()
        self.cluster.freeze(3, fence=False)
        try:
            self.produce(b"b", acks=1)
            trio.until(lambda: replica(self.cluster, 2, self.topic)["end"] == 2)
            for offset, wanted in enumerate(([b"a"], [], [])):
                part = self.fetch(2, offset)
                self.assertEqual((racks.values(part), part["high_watermark"]), (wanted, 1))
            self.assertFalse(waiting.done())
        finally:
            self.cluster.thaw(3)
        self.assertEqual(racks.values(waiting.result(trio.WAIT_S)), [b"b"])

    def test_read_committed(self):
        self.create(b"a")
        client = self.connect(1)

        def insist(name, **fields):
            """Repeats a request at all nodes until the coordinator accepts it."""
            def attempt():
                client.ask("FindCoordinator", key_type=1, coordinator_keys=["x"])
                answers = [placed.kafka(node, name, 3, **fields) for node in self.cluster]
                return next((each for each in answers if not re.search(r"code': [1-9]", str(each))),
                            None)
            return trio.until(attempt)
        found = insist("InitProducerId", transactional_id="x", transaction_timeout_ms=600000)
        ids = {"producer_id": found["producer_id"], "producer_epoch": found["producer_epoch"]}
        insist("AddPartitionsToTxn", v3_and_below_transactional_id="x",
               v3_and_below_topics=[{"name": self.topic, "partitions": [0]}],
               **{f"v3_and_below_{name}": value for name, value in ids.items()})
        answer = client.ask("Produce", 11, transactional_id="x", acks=-1, timeout_ms=60000,
                            topic_data=[{"name": self.topic, "partition_data": [{
                                "records": records(b"b", attributes=0x10, sequence=0, **ids)}]}])
        self.assertEqual(answer["responses"][0]["partition_responses"][0]["error_code"], 0)
        self.wait_read(2, [b"a", b"b"])
        part = self.fetch(2, isolation_level=1)
        self.assertEqual((racks.values(part), part["last_stable_offset"]), ([b"a"], 1))
        self.assertEqual([(each["producer_id"], each["current_txn_start_offset"])
                          for each in self.producers(2)["active_producers"]],
                         [(ids["producer_id"], 1)])
        insist("EndTxn", transactional_id="x", committed=False, **ids)
        part = self.fetch(2, 1, isolation_level=1, **FOREVER)
        self.assertEqual(part["aborted_transactions"],
                         [{"producer_id": ids["producer_id"], "first_offset": 1}])

    def test_a_consumer_that_keeps_returning_is_served_by_the_leader(self):
        self.create(b"a", b"b")
        self.wait_sent("r2", 2, 2)
        client = self.connect(1)
        parts = [racks.fetch(client, racks.topics(self.topic, offset), rack_id="r2")
                 for offset in (0, 0, 1, 1, 1, 0)]
        self.assertEqual([each["preferred_read_replica"] for each in parts], [2, 2, 2, 2, -1, -1])
        self.assertEqual(racks.values(parts[-1]), [b"a", b"b"])
        self.assertEqual(self.fetch(1, rack_id="r2")["preferred_read_replica"], 2)

    def test_a_new_leader_and_a_deletion_end_a_waiting_fetch(self):
        self.create(b"a")
        waiting = Session(self, self.connect(2), self.topic, 1).wait()
        self.cluster.lead(2, self.topic)
        self.produce(b"b", 2)
        self.assertIn(racks.values(waiting.result(trio.WAIT_S)), (NOT_LEADER, [b"b"]))
        self.wait_read(1, [b"a", b"b"])
        self.assertEqual(self.fetch(1, partition={"current_leader_epoch": 0})["error_code"],
                         FENCED_EPOCH)
        waiting = Session(self, self.connect(1), self.topic, 2).wait()
        self.assertEqual(self.connect(2).delete_topic(self.topic), 0)
        self.assertIn(waiting.result(trio.WAIT_S)["error_code"], (3, NOT_LEADER))

    def test_a_follower_with_old_metadata_sends_consumers_back(self):
        self.create(b"a")
        waiting = Session(self, self.connect(2), self.topic, 1).wait()
        self.cluster.controller.deafen(2)
        try:
            self.cluster.lead(3, self.topic)
            self.assertEqual(waiting.result(trio.WAIT_S)["error_code"], NOT_LEADER)
            self.assertEqual(self.fetch(2)["error_code"], NOT_LEADER)
        finally:
            self.cluster.controller.hear(2)
        self.wait_read(2, [b"a"])

    def test_a_stream_is_read_from_its_leader(self):
        self.topic = "STREAM"
        client = self.enterContext(placed.Client(self.cluster[1].nats_port))
        trio.until(lambda: "error" not in client.create(self.topic, num_replicas=3))
        client.store(self.topic)
        self.cluster.lead(1, self.topic)
        self.wait_read(1, [b"x"])
        client.store(self.topic)
        self.assertEqual(racks.values(self.fetch(1, rack_id="r2")), [b"x", b"x"])
        self.assertEqual(self.fetch(2, rack_id="r2")["error_code"], NOT_LEADER)

    def test_librdkafka_reads_from_its_rack(self):
        self.cluster.create_topic("spread", [[1, 2, 3], [2, 3, 1]] * 2)
        racks.fill(self.cluster[1].address, "spread", 4, 500)
        self.cluster.wait_in_sync("spread")
        found = racks.received(self.cluster[1].address, "spread", 4, 500, "r3")
        self.assertGreater(found[3] / sum(found.values()), 0.95, found)


class FaultsTest(Case):
    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False, settings=racks.settings)

    def test_a_follower_serves_only_while_it_is_in_sync(self):
        self.create(b"a")
        waiting = Session(self, self.connect(2), self.topic, 1).wait()
        self.cluster.controller.fence(2)
        self.assertEqual(waiting.result(trio.WAIT_S)["error_code"], NOT_LEADER)
        self.wait_read(1, [b"a"], rack_id="r2")
        self.produce(b"b")
        self.cluster.restart(2, kill=True)
        self.wait_sent("r2", 2, 2)
        self.wait_read(2, [b"a", b"b"])
        Session(self, self.connect(2), self.topic, 2).wait()
        self.cluster.stop(2)

    def test_a_follower_without_its_leader_sends_consumers_back(self):
        self.create(b"a")
        waiting = Session(self, self.connect(2), self.topic, 1).wait()
        self.cluster.kill(1, fence=False)
        self.assertEqual(waiting.result(trio.WAIT_S)["error_code"], NOT_LEADER)

    def test_records_that_an_unclean_election_has_lost_are_not_served(self):
        self.create(b"a", replicas=(1, 2))
        self.cluster.freeze(2)
        self.produce(b"b")  # It may still reach node 2, in the response to a waiting Fetch.
        self.produce(b"lost")
        self.cluster.stop(1)
        self.cluster.thaw(2)

        def leads():
            with self.cluster.controller.changed:
                kraft.outcome(self.cluster.controller.elect_leader, self.topic, 0, True)
                self.cluster.controller.commit()
            return self.cluster.partition(self.topic).leader == 2
        trio.until(leads)
        for _ in range(2):
            self.produce(b"new", 2)
        self.cluster.freeze(2, fence=False)
        self.cluster.start_node(1)
        self.assertEqual(replica(self.cluster, 1, self.topic)["end"], 3)
        with self.cluster.controller.changed:  # The ISR alone must not be trusted.
            self.cluster.controller.change(self.cluster.controller.find(self.topic, 0), isr=[2, 1])
            self.cluster.controller.commit()
        self.cluster.settle()
        self.assertEqual(self.fetch(1, 2)["error_code"], NOT_LEADER)
        self.cluster.thaw(2)
        self.assertEqual(trio.until(lambda: (got := racks.values(self.fetch(1, 2))) != NOT_LEADER
                                    and got)[0], b"new")

    def test_damage_sends_consumers_to_the_leader_until_it_is_repaired(self):
        self.create(b"first", b"second", b"third")
        self.cluster.stop(2)
        (path,) = (each for each in self.cluster[2].data.glob("logs/*/*.log")
                   if b"second" in each.read_bytes())
        path.write_bytes(path.read_bytes().replace(b"second", b"secund"))
        self.cluster.stop(3)  # Without a spare replica, the repair waits.
        self.cluster.start_node(2)
        self.cluster.wait_in_sync(self.topic)
        self.wait_read(2, [b"third"], 2)
        self.assertEqual(self.fetch(2, 1)["error_code"], NOT_LEADER)
        trio.until(lambda: "damage" in replica(self.cluster, 2, self.topic))
        self.assertEqual(self.fetch(2, 0)["error_code"], NOT_LEADER)
        self.wait_read(2, [b"third"], 2)
        self.cluster.start_node(3)
        self.wait_read(2, [b"second", b"third"], 1)


class GuardsTest(RacksCase):
    def allow(self, operation):
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": "pay", "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": operation, "permission_type": 3}])

    def revoke(self):
        self.cluster.ask("DeleteAcls", filters=[
            {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": READ,
             "permission_type": 1}])

    def write(self, value):
        with api.Client(self.cluster[1].port, trio.WAIT_S) as client:
            trio.until(lambda: client.produce("pay", 0, records(value))[0] == 0)

    def wait_read(self, node, user, wanted):
        case.eventually_equal(lambda: racks.values(self.ask(
            node, user, "Fetch", 12, session_epoch=-1, topics=racks.topics("pay")
        )["responses"][0]["partitions"][0]), wanted, trio.WAIT_S, 0.05)

    def test_acls_masks_and_quotas_hold_on_a_follower(self):
        self.cluster.create_topic("pay", [[1, 2, 3]])
        self.write(card := b'{"card":"4111111111111234"}')
        self.allow(READ)
        self.wait_read(2, "gus", [card])
        session = Session(self, self.connect(2, "gus"), "pay", 1)
        self.assertIsNone(session.ask())
        self.revoke()
        case.eventually_equal(lambda: (session.ask() or {}).get("error_code"), DENIED, trio.WAIT_S)
        part = racks.fetch(self.connect(1, "gus"), racks.topics("pay"), rack_id="r2")
        self.assertEqual((part["error_code"], part["preferred_read_replica"]), (DENIED, -1))

        self.allow(DESCRIBE)
        self.cluster.ask("IncrementalAlterConfigs", resources=[{"resource_type": 4, "configs": [
            {"name": "leat.mask.m", "value": json.dumps(
                {"topic": "pay", "rules": ["card=last:4"], "others": "keep", "users": ["gus"]})}]}])
        self.wait_read(2, "gus", [b'{"card":"****1234"}'])
        case.eventually_equal(lambda: racks.fetch(
            self.connect(1, "gus"), racks.topics("pay"), rack_id="r2")["preferred_read_replica"], 2,
            trio.WAIT_S)

        self.write(json.dumps({"text": "x" * 50_000}).encode())
        self.cluster.ask("AlterClientQuotas", entries=[{
            "entity": [{"entity_type": "user", "entity_name": "gus"}],
            "ops": [{"key": "consumer_byte_rate", "value": 1000.0}]}])
        trio.until(lambda: self.ask(2, "gus", "Fetch", 12, session_epoch=-1,
                                    topics=racks.topics("pay", 1))["throttle_time_ms"] > 0)

    def test_a_broker_without_masks_or_the_listener_is_not_named(self):
        controller = self.cluster.controller
        controller.add_foreign_broker(8, leatd.free_port(), "r8")
        controller.add_foreign_broker(9, leatd.free_port(), "r9", "CLIENT")
        self.cluster.create_topic("pay", [[1, 8, 9]])
        self.allow(DESCRIBE)
        self.allow(READ)
        with api.Client(self.cluster[1].port, trio.WAIT_S) as client:
            for node in 8, 9:
                racks.fetch(client, racks.topics("pay", log_start_offset=0), replica_id=node)
            self.assertEqual(racks.fetch(client, racks.topics("pay"), rack_id="r8")
                             ["preferred_read_replica"], 8)

        def named(rack):
            part = racks.fetch(self.connect(1, "gus"), racks.topics("pay"), rack_id=rack)
            return part["error_code"], part["preferred_read_replica"]
        case.eventually_equal(lambda: named("r9"), (0, 9), trio.WAIT_S)
        self.assertEqual(named("r8"), (0, -1))
        self.cluster.ask("IncrementalAlterConfigs", resources=[{"resource_type": 4, "configs": [
            {"name": "leat.mask.m", "value": json.dumps(
                {"topic": "pay", "rules": ["card=null"], "users": ["gus"]})}]}])
        self.revoke()
        case.eventually_equal(lambda: named("r9"), (0, -1), trio.WAIT_S)

    def test_accounts_stay_separate_on_a_follower(self):
        for user in "alice", "bob":
            self.assertEqual(self.create(1, user, "pay")["error_code"], 0)
        for user, topic in ("alice", "__stream.SHOP.pay"), ("bob", "__stream.BANK.pay"):
            self.cluster.lead(1, topic)
            trio.until(lambda user=user: self.produce(1, user, "pay", user.encode()) == 0)
        for user in "alice", "bob":
            self.wait_read(2, user, [user.encode()])
        found = self.ask(2, "alice", "Fetch", 13, session_epoch=-1, topics=[{
            "topic_id": self.ask(2, "bob", "Metadata", topics=[{"name": "pay"}])["topics"][0][
                "topic_id"], "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}])
        self.assertEqual(racks.values(found["responses"][0]["partitions"][0]), 100)

    def test_a_follower_that_may_have_missed_a_revocation_serves_nothing(self):
        node = self.cluster[2]
        node.settings = node.settings.replace(str(trio.LONG_SESSION_MS), "5000")
        self.cluster.restart(node)
        self.cluster.create_topic("pay", [[1, 2, 3]])
        self.write(b"a")
        self.allow(READ)
        self.wait_read(2, "gus", [b"a"])
        self.cluster.controller.deafen(2, is_noticed=True)
        self.revoke()
        self.wait_read(2, "gus", NOT_LEADER)
        self.cluster.controller.hear(2)
        self.wait_read(2, "gus", DENIED)


class TieredTest(tiering.Case):
    def test_a_follower_reads_from_the_bucket(self):
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        self.log.fill(2)
        local = self.log.wait_tiered()
        self.until(lambda: self.segments(2)[:1] == [local], lambda: self.segments(2))
        self.log.port = self.members[2].port
        got = self.log.read(0, len(self.log.sent))
        self.assertEqual([each.sent() for each in got.values()],
                         [batch.Batch(data).sent() for data in self.log.sent.values()])


if __name__ == "__main__":
    unittest.main()
