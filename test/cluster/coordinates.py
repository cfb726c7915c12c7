"""leatd coordinates groups and transactions while it leads their partition in a cluster."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import struct
import threading
import time
import unittest

from lib import api
from lib import batch
from lib import leader
from lib import raw
from lib.cluster import placed
from lib.cluster import trio
from lib.cluster.coordinates import WithCoordinator

OUT_OF_RANGE, LOADING, ABORTABLE = 1, 14, 120
NOT_LEADER, NOT_COORDINATOR, NOT_ENOUGH_REPLICAS, NOT_CONTROLLER = 6, 16, 19, 41


def text(value):
    return struct.pack(">h", len(value)) + value


def offset_commit(group, topic, offset):
    """Returns an offset commit record for partition 0, in Kafka's format."""
    key = struct.pack(">h", 1) + text(group) + text(topic) + struct.pack(">i", 0)
    return key, struct.pack(">hqi", 3, offset, -1) + text(b"") + struct.pack(
        ">q", int(time.time() * 1000))


class GroupsTest(WithCoordinator):
    topic = "__consumer_offsets"

    @staticmethod
    def commit(client, offset):
        answer = client.ask("OffsetCommit", 9, group_id="g", generation_id_or_member_epoch=-1,
                            topics=[{"name": "data", "partitions": [
                                {"partition_index": 0, "committed_offset": offset}]}])
        return answer["topics"][0]["partitions"][0]["error_code"]

    @staticmethod
    def committed(client):
        """Returns the committed offset, or the negated error code."""
        group = client.ask("OffsetFetch", 9, groups=[{"group_id": "g", "topics": [
            {"name": "data", "partition_indexes": [0]}]}])["groups"][0]
        if group["error_code"]:
            return -group["error_code"]
        return group["topics"][0]["partitions"][0]["committed_offset"]

    def test_groups_come_and_go(self):
        client = self.client()
        self.until(lambda: self.commit(client, 5), lambda code: code == 0)
        self.assertEqual(self.committed(client), 5)
        found = client.ask("FindCoordinator", 4, key_type=0, coordinator_keys=["g"])
        self.assertEqual(found["coordinators"][0]["node_id"], 7)

        # A group member that waits in a rebalance is notified that the coordinator has moved.
        answers = []
        waiting = threading.Thread(target=lambda: answers.append(self.client().ask(
            "JoinGroup", 3, group_id="h", session_timeout_ms=10000, rebalance_timeout_ms=10000,
            member_id="", protocol_type="consumer", protocols=[{"name": "p", "metadata": b""}])))
        waiting.start()
        self.until(lambda: client.ask("DescribeGroups", 5, groups=["h"])["groups"][0],
                   lambda group: group["group_state"] == "PreparingRebalance")
        self.move_away(epoch=1)
        waiting.join(20)
        self.assertEqual(answers[0]["error_code"], NOT_COORDINATOR)
        self.assertEqual(self.committed(client), -NOT_COORDINATOR)
        self.assertEqual(self.commit(client, 6), NOT_COORDINATOR)
        self.assertEqual(client.ask("ListGroups", 4)["groups"], [])
        found = client.ask("FindCoordinator", 4, key_type=0, coordinator_keys=["g"])
        self.assertEqual(found["coordinators"][0]["node_id"], 1)

        # Records that Kafka's broker writes meanwhile are loaded; unreadable ones are skipped.
        self.other.write_pairs(offset_commit(b"g", b"data", 42))
        self.other.write_pairs((struct.pack(">h", 99) + b"later", b"kind"),
                               (offset_commit(b"g", b"data", 0)[0], b"\0\3damaged"))
        self.wait_copied()
        self.controller.assign(7, 1, isr=[7], epoch=2)
        self.until(lambda: self.committed(client), lambda offset: offset == 42)
        self.until(self.member.tail,
                   lambda words: words.count("skipped a record of internal state") == 2)
        self.assertTrue(self.log().startswith(self.other.data))
        self.assertEqual(self.commit(client, 43), 0)

        self.member.kill()
        self.controller.assign(7, 1, isr=[7], epoch=3)  # a real controller holds an election
        self.start()
        client = self.client()
        self.until(lambda: self.committed(client), lambda offset: offset == 43)


class LeaseTest(unittest.TestCase):
    def test_a_leader_without_its_lease_resets_no_consumer_that_is_ahead(self):
        cluster = trio.start(self, count=2, routes=False, jetstream=False,
                             settings=lambda node: "broker.session.timeout.ms=1000" * (node == 1))
        cluster.create_topic("data", [[1, 2]])

        def codes():
            with contextlib.suppress(OSError, raw.Closed), raw.Client(cluster[1].port) as client:
                return [client.fetch("data", 0, offset)[0] for offset in (5, 0)]
            return None  # the node closes its connections when it loses its cluster
        trio.until(lambda: codes() == [OUT_OF_RANGE, 0])
        cluster.controller.before["BrokerHeartbeat"] = (
            lambda request: {"error_code": NOT_CONTROLLER} if request["broker_id"] == 1 else None)
        cluster.controller.deafen(1)
        trio.until(lambda: codes() == [NOT_LEADER, 0])
        del cluster.controller.before["BrokerHeartbeat"]
        cluster.controller.hear(1)
        trio.until(lambda: codes() == [OUT_OF_RANGE, 0])

    def test_a_coordinator_without_its_lease_returns_no_old_offset(self):
        cluster = trio.start(self, count=2, routes=False, jetstream=False, settings=lambda node: (
            "offsets.topic.num.partitions=1\noffsets.topic.replication.factor=2\n"
            + "broker.session.timeout.ms=1000" * (node == 1)))
        cluster.create_topic("data", [[1, 2]])
        old, new = (api.Client(cluster[node].port, timeout_s=trio.WAIT_S) for node in (1, 2))
        for client in old, new:
            self.addCleanup(client.close)
        new.ask("FindCoordinator", 4, key_type=0, coordinator_keys=["g"])
        cluster.lead(1, GroupsTest.topic)
        trio.until(lambda: GroupsTest.commit(old, 5) == 0)

        def has_no_lease():
            records = batch.build([(None, b"", ())], int(time.time() * 1000))
            # The node closes older connections once it has lost its cluster.
            return placed.kafka(cluster[1], "Produce", 12, acks=1, topic_data=[
                {"name": "data", "partition_data": [{"index": 0, "records": records}]}]
            )["responses"][0]["partition_responses"][0]["error_code"] == NOT_LEADER
        cluster.controller.before["BrokerHeartbeat"] = (
            lambda request: {"error_code": NOT_CONTROLLER} if request["broker_id"] == 1 else None)
        cluster.controller.deafen(1)
        trio.until(has_no_lease)
        self.assertEqual(GroupsTest.committed(old), 5)  # its follower confirms it
        trio.until(lambda: cluster.controller.elect(2, GroupsTest.topic))
        cluster.controller.fence(1)
        trio.until(lambda: GroupsTest.commit(new, 6) == 0)
        self.assertEqual(GroupsTest.committed(new), 6)

        def log_end():
            return [each["end"] for each in cluster[1].report("?topics=1")["copies"]]
        before = log_end()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            answer = pool.submit(GroupsTest.committed, old)
            trio.until(lambda: answer.done() or log_end() != before)
            del cluster.controller.before["BrokerHeartbeat"]
            cluster.controller.hear(1)
            self.assertLess(answer.result(), 0)


class TransactionsTest(WithCoordinator):
    topic = "__transaction_state"

    def test_a_transaction_ends_whoever_coordinates_it(self):
        client = self.client()
        claim = self.until(lambda: client.ask("InitProducerId", 4, transactional_id="x",
                                              transaction_timeout_ms=60000),
                           lambda answer: not answer["error_code"])
        producer = {"producer_id": claim["producer_id"], "producer_epoch": claim["producer_epoch"]}
        self.assertEqual(claim["producer_id"] % 2**30, 5000)  # allocated by the controllers

        def add():
            answer = client.ask("AddPartitionsToTxn", 3, v3_and_below_transactional_id="x",
                                v3_and_below_producer_id=producer["producer_id"],
                                v3_and_below_producer_epoch=producer["producer_epoch"],
                                v3_and_below_topics=[{"name": "data", "partitions": [0, 1]}])
            return [each["partition_error_code"] for each in
                    answer["results_by_topic_v3_and_below"][0]["results_by_partition"]]

        def end(committed):
            return client.ask("EndTxn", 3, transactional_id="x", committed=committed, **producer)
        self.assertEqual(add(), [0, 0])
        self.other.marker_errors = [6]  # the marker is retried
        self.assertEqual(end(True)["error_code"], 0)
        written = [marker for error, name, marker in self.other.markers if not error]
        self.assertEqual([(each["transaction_result"], each["coordinator_epoch"],
                           each["producer_id"]) for each in written],
                         [(True, 0, claim["producer_id"])] * 2)
        self.assertEqual(len(self.other.markers), 3)

        # The decision is logged but its markers are not: the next coordinator writes them.
        self.assertEqual(add(), [0, 0])
        self.other.marker_errors = [7] * 1000
        waiting = threading.Thread(target=end, args=(False,))
        waiting.start()
        self.other.wait(lambda other: len(other.markers) > 3)
        self.move_away(epoch=1)
        waiting.join(20)
        self.assertEqual(end(False)["error_code"], NOT_COORDINATOR)
        self.wait_copied()
        self.other.marker_errors = []
        self.other.markers = []
        self.controller.assign(7, 1, isr=[7], epoch=2)
        self.other.wait(lambda other: len(other.markers) == 2)
        self.assertEqual([(each["transaction_result"], each["coordinator_epoch"])
                          for _, _, each in self.other.markers], [(False, 2)] * 2)
        self.until(add, lambda codes: codes == [0, 0])


class Verifier(leader.Leader):
    """A transaction coordinator. Each of its `steps` runs during one verification, and returns its
    error code."""
    VERSIONS = {**leader.Leader.VERSIONS, "AddPartitionsToTxn": (0, 5)}
    steps = ()

    def on_addpartitionstotxn(self, request):
        (asked,) = request["transactions"]
        (topic,) = asked["topics"]
        code = self.steps.pop(0)() if self.steps else 0
        return {"results_by_transaction": [{
            "transactional_id": asked["transactional_id"], "topic_results": [{
                "name": topic["name"], "results_by_partition": [{
                    "partition_index": topic["partitions"][0], "partition_error_code": code}]}]}]}


class WithVerifier(WithCoordinator):
    """Broker 1 coordinates the transactions of producer 9."""
    other_kind = Verifier

    def setUp(self):
        super().setUp()
        with self.controller.changed:
            self.controller.on_createtopics(
                {"topics": [{"name": TransactionsTest.topic, "num_partitions": 1}]})

    def mark(self):
        (marker,) = self.client().ask("WriteTxnMarkers", 1, markers=[{
            "producer_id": 9, "producer_epoch": 1, "transaction_result": True,
            "topics": [{"name": self.topic, "partition_indexes": [0]}]}])["markers"]
        return marker["topics"][0]["partitions"][0]["error_code"]


class VerifiedOffsetsTest(WithVerifier):
    topic = GroupsTest.topic

    def commit(self, offset, version):
        return self.client().ask(
            "TxnOffsetCommit", version, transactional_id="x", group_id="g", producer_id=9,
            producer_epoch=1, generation_id=-1, topics=[{"name": "data", "partitions": [
                {"partition_index": 0, "committed_offset": offset}]}]
        )["topics"][0]["partitions"][0]["error_code"]

    def test_a_repeated_marker_is_not_fatal(self):
        self.until(lambda: self.commit(1, 5), lambda code: code == 0)
        for version in 3, 4, 5:
            self.assertEqual(self.mark(), 0)
            self.other.steps = [self.mark]
            self.assertEqual([self.commit(version, version) for _ in range(2)], [LOADING, 0])
        self.assertEqual(self.mark(), 0)

        # If the marker has ended the transaction, its offsets stay out of the log.
        self.other.steps = [self.mark, lambda: ABORTABLE]
        self.assertEqual([self.commit(6, 4) for _ in range(2)], [LOADING, ABORTABLE])
        self.assertEqual(self.mark(), 0)
        self.assertEqual(GroupsTest.committed(self.client()), 5)
        self.assertNotIn("cannot write group state", self.member.tail())


class VerifiedRecordsTest(WithVerifier):
    topic = "orders"

    def produce(self, sequence):
        records = batch.build([(None, b"", ())], int(time.time() * 1000), attributes=0x10,
                              producer_id=9, producer_epoch=1, sequence=sequence)
        return self.client().ask("Produce", 12, transactional_id="x", acks=-1, timeout_ms=30000,
                                 topic_data=[{"name": self.topic, "partition_data": [
                                     {"index": 0, "records": records}]}]
                                 )["responses"][0]["partition_responses"][0]["error_code"]

    def test_a_repeated_marker_is_not_fatal(self):
        self.until(lambda: self.produce(0), lambda code: code == 0)
        self.assertEqual(self.mark(), 0)
        self.other.steps = [self.mark, lambda: 0]
        self.assertEqual((self.produce(1), self.other.steps), (0, []))


class ReplicasTest(unittest.TestCase):
    def test_a_batch_can_be_retried_while_the_transaction_log_lacks_replicas(self):
        cluster = trio.start(self, count=2, routes=False, jetstream=False, settings=(
            "transaction.state.log.num.partitions=1\ntransaction.state.log.min.isr=2\n"
            "transaction.state.log.replication.factor=2\n"))
        cluster.create_topic("data", [[1]])
        placed.kafka(cluster[1], "FindCoordinator", 4, key_type=1, coordinator_keys=["x"])
        cluster.lead(1, TransactionsTest.topic)

        def claim():
            answer = placed.kafka(cluster[1], "InitProducerId", 4, transactional_id="x",
                                  transaction_timeout_ms=60000)
            return not answer["error_code"] and answer
        producer = trio.until(claim)
        records = batch.build([(None, b"", ())], int(time.time() * 1000), attributes=0x10,
                              producer_id=producer["producer_id"],
                              producer_epoch=producer["producer_epoch"], sequence=0)

        def produce():
            return placed.kafka(cluster[1], "Produce", 12, transactional_id="x", acks=-1,
                                topic_data=[{"name": "data", "partition_data": [
                                    {"index": 0, "records": records}]}]
                                )["responses"][0]["partition_responses"][0]["error_code"]
        cluster.kill(2)
        cluster.barrier()
        self.assertEqual(produce(), NOT_ENOUGH_REPLICAS)
        cluster.start_node(2)
        trio.until(lambda: produce() == 0)


if __name__ == "__main__":
    unittest.main()
