"""Three members of a Trio: elections, reassignments and lost records."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import shutil
import time
import unittest

from lib import api
from lib import batch
from lib import command
from lib import raw
from lib.cluster import trio
from lib.cluster.trio import ask

NOT_LEADER, NOT_CONTROLLER, STALE_BROKER_EPOCH, DUPLICATE = 6, 41, 77, 101
POLICY_VIOLATION = 44
LOST_DIRECTORY = bytes(15) + b"\x02"


class ElectionsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False)
        self.cluster.create_topic("t", [[1, 2, 3]], {"min.insync.replicas": 2})
        self.written = []

    def write(self):
        value = b"record %d" % len(self.written)
        records = batch.build([(None, value, ())], int(time.time() * 1000))
        trio.until(lambda: not ask(
            self.cluster.leader("t"), "Produce", 12, acks=-1, timeout_ms=trio.WAIT_S * 1000,
            topic_data=[{"name": "t", "partition_data": [{"index": 0, "records": records}]}]
        )["responses"][0]["partition_responses"][0]["error_code"])
        self.written.append(value)

    def assert_has_all(self, node):
        values = []

        def read():
            data = ask(node, "Fetch", 12, replica_id=-1, session_epoch=-1, topics=[
                {"topic": "t", "partitions": [{"partition": 0, "fetch_offset": len(values),
                                               "partition_max_bytes": 1 << 20}]}]
            )["responses"][0]["partitions"][0]["records"]
            values.extend(value for each in batch.split(data or b"")
                          for _, _, value, _ in each.records())
            return list(dict.fromkeys(values))  # a write may have been retried
        self.cluster.lead(node, "t")
        trio.until(lambda: read() == self.written, read)

    def test_records_survive_each_kind_of_failure(self):
        cluster = self.cluster
        for fail, recover in ((cluster.kill, cluster.restart), (cluster.freeze, cluster.thaw),
                              (cluster.stop, cluster.restart), (cluster.wipe, cluster.restart)):
            self.write()
            leader = cluster.leader("t")
            fail(leader)
            self.write()
            recover(leader)
            self.assert_has_all(leader)
            cluster.wait_in_sync()

    def test_an_emptied_node_is_not_eligible(self):
        cluster = self.cluster
        self.write()
        cluster.kill(3)
        self.write()
        cluster.kill(2)
        trio.until(lambda: cluster.partition("t").elr == [2])
        cluster.wipe(1)
        cluster.start_node(3)
        cluster.start_node(1)
        partition = cluster.partition("t")
        self.assertEqual((partition.leader, partition.isr, partition.elr), (-1, [], [2]))
        cluster.start_node(2)
        self.assert_has_all(cluster[1])

    def test_an_emptied_last_leader_waits_for_the_replica_that_survived(self):
        cluster = self.cluster
        cluster.create_topic("only", [[1]])
        self.write()
        cluster.kill(3)
        cluster.wipe(2)
        cluster.wipe(1)
        for node in (3, 2, 1):
            cluster.start_node(node)
        cluster.leader("only")  # node 1 has claimed the replicas that it may claim
        self.assertEqual(cluster.partition("t").leader, -1)
        cluster.ask("ElectLeaders", election_type=1,
                    topic_partitions=[{"topic": "t", "partitions": [0]}])
        self.assert_has_all(cluster[1])

    def test_the_minimum_does_not_change_while_a_partition_waits_for_its_replicas(self):
        def change(name, kind, resource, value):
            configs = [{"name": "min.insync.replicas", "value": value}] if value else []
            return ask(cluster[3], name, resources=[{
                "resource_type": kind, "resource_name": resource, "configs": configs}]
            )["responses"][0]["error_code"]
        cluster = self.cluster
        cluster.create_topic("other", [[3]])
        self.write()
        cluster.kill(3)
        self.write()
        for node in 2, 1:
            cluster.kill(node)
        cluster.start_node(3)
        self.assertEqual([change("IncrementalAlterConfigs", 4, "", "1"),
                          change("IncrementalAlterConfigs", 2, "t", "1"),
                          change("AlterConfigs", 2, "t", None),
                          change("IncrementalAlterConfigs", 2, "other", "2")],
                         [POLICY_VIOLATION] * 3 + [0])
        cluster.start()
        self.assert_has_all(cluster[3])
        self.assertEqual(change("IncrementalAlterConfigs", 2, "t", "1"), 0)

    def test_a_last_leader_that_had_given_up_its_directory_is_elected(self):
        cluster, controller = self.cluster, self.cluster.controller
        self.write()
        for node in (3, 2, 1):
            cluster.kill(node)
        with controller.changed:
            partition = controller.find("t", 0)
            controller.change(partition, unclean=(1, 2, 3),
                              directories={**partition.directories, 1: LOST_DIRECTORY})
            controller.commit()
        for node in (3, 2, 1):
            cluster.start_node(node)
        self.assertEqual(cluster.leader("t").id, 1)
        self.assert_has_all(cluster[1])

    def test_an_emptied_follower_is_in_sync_only_when_it_can_be_elected(self):
        cluster, asked = self.cluster, []
        self.write()
        cluster.wipe(3)
        cluster.controller.before["AssignReplicasToDirs"] = (
            lambda request: asked.append(request) or {"error_code": STALE_BROKER_EPOCH})
        cluster.start_node(3)
        trio.until(lambda: len(asked) >= 3)
        self.assertNotIn(3, cluster.partition("t").isr)
        del cluster.controller.before["AssignReplicasToDirs"]
        self.assert_has_all(cluster[3])

    def test_an_emptied_leader_returns_before_its_session_ends(self):
        cluster = self.cluster
        self.write()
        cluster.kill(1, fence=False)
        shutil.rmtree(cluster[1].data)
        cluster.controller.before["BrokerRegistration"] = lambda _: {"error_code": DUPLICATE}
        cluster.start_node(1, wait=False)
        trio.until(lambda: cluster[1].report().get("replicas_here"), cluster[1].report)
        trio.until(lambda: cluster[1].report()["state"] == "refused", cluster[1].report)
        (answer,) = ask(cluster[1], "Fetch", 12, replica_id=-1, session_epoch=-1, topics=[
            {"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}]
        )["responses"][0]["partitions"]
        self.assertEqual((cluster.partition("t").leader, answer["error_code"]), (1, NOT_LEADER))
        del cluster.controller.before["BrokerRegistration"]
        cluster.wait_live(1)
        self.assert_has_all(cluster[1])

    def test_a_leader_returns_with_a_snapshot_of_its_disk(self):
        cluster = self.cluster
        snapshot = f"{cluster[1].data}.snapshot"
        self.addCleanup(shutil.rmtree, snapshot, ignore_errors=True)
        self.write()
        cluster.freeze(1, fence=False)
        shutil.copytree(cluster[1].data, snapshot, ignore=shutil.ignore_patterns("*.socket"))
        cluster.thaw(1)
        self.write()
        cluster.kill(2)
        cluster.kill(3)
        cluster.wipe(1)
        shutil.move(snapshot, cluster[1].data)
        cluster.start_node(1)
        self.assertEqual(cluster.partition("t").leader, 1)
        cluster.start_node(2)
        cluster.start_node(3)
        cluster.wait_in_sync()
        self.assert_has_all(cluster[1])

    def test_the_doctor_continues_after_a_request_that_no_controller_answers(self):
        """The mock controller does not know DescribeAcls."""
        def doctor():
            return command.run(node.address, "doctor", "--http", f"127.0.0.1:{node.http_port}",
                               "--timeout", "2s").out
        node = self.cluster[1]
        wanted = "every partition has a leader", f"are served at 127.0.0.1:{node.nats_port}"
        trio.until(lambda: all(map(doctor().__contains__, wanted)), doctor)

    def test_a_replica_moves_to_a_new_node(self):
        cluster = self.cluster
        self.write()
        new = cluster.add()
        ask(cluster[2], "AlterPartitionReassignments", topics=[
            {"name": "t", "partitions": [{"partition_index": 0, "replicas": [4, 2, 3]}]}])
        trio.until(lambda: cluster.partition("t").replicas == [4, 2, 3])
        self.assertEqual(ask(new, "ListPartitionReassignments", topics=None)["topics"], [])
        self.assert_has_all(new)
        cluster.stop(1)
        self.assertEqual(ask(new, "UnregisterBroker", broker_id=1)["error_code"], 0)
        answer = ask(new, "DeleteTopics", 4, topic_names=["t"], timeout_ms=trio.WAIT_S * 1000)
        self.assertEqual(answer["responses"], [{"name": "t", "error_code": 0}])
        trio.until(lambda: ("t", 0) not in new.partitions() and len(new.report()["brokers"]) == 3)


class CutOffTest(unittest.TestCase):
    """Node 1 loses the controller, and does not learn that it has been replaced."""

    def start(self, settings, reported_ms):
        cluster = trio.start(self, count=2, routes=False, jetstream=False, settings=settings)
        cluster.controller.before["DescribeConfigs"] = lambda _: {"results": [{"configs": [
            {"name": "broker.session.timeout.ms", "value": str(reported_ms)}]}]}
        cluster.restart(1)
        cluster.create_topic("t", [[1, 2]])
        return cluster

    @staticmethod
    def cut(cluster):
        cluster.controller.before["BrokerHeartbeat"] = (
            lambda request: {"error_code": NOT_CONTROLLER} if request["broker_id"] == 1 else None)
        cluster.controller.deafen(1)
        cluster.controller.fence(1)

    def test_the_lease_is_as_short_as_the_session_of_the_controller(self):
        def produce():
            records = batch.build([(None, b"value", ())], int(time.time() * 1000))
            return ask(cluster[1], "Produce", 12, acks=1, topic_data=[
                {"name": "t", "partition_data": [{"index": 0, "records": records}]}]
            )["responses"][0]["partition_responses"][0]["error_code"]
        cluster = self.start("", 1000)
        trio.until(lambda: produce() == 0, produce)
        self.cut(cluster)
        trio.until(lambda: produce() == NOT_LEADER, produce)

    def test_a_waiting_consumer_is_sent_elsewhere(self):
        def fetch(client):
            """Returns the error code, or None if the connection is closed."""
            with contextlib.suppress(raw.Closed, ConnectionError):
                return client.ask("Fetch", 12, replica_id=-1, session_epoch=-1, max_wait_ms=100,
                                  min_bytes=1, topics=[{"topic": "t", "partitions": [
                                      {"partition": 0, "partition_max_bytes": 1 << 20}]}]
                                  )["responses"][0]["partitions"][0]["error_code"]
            return None
        cluster = self.start("broker.session.timeout.ms=1000", 1000)
        with contextlib.closing(api.Client(cluster[1].port, timeout_s=trio.WAIT_S)) as client:
            trio.until(lambda: fetch(client) == 0)
            self.cut(cluster)
            trio.until(lambda: fetch(client) is None)
        with contextlib.closing(api.Client(cluster[1].port, timeout_s=trio.WAIT_S)) as client:
            self.assertEqual(fetch(client), 0)  # it may have found no other node


if __name__ == "__main__":
    unittest.main()
