"""leat cluster move, leave, unregister and elect: placement, requests sent and refusals."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib import command
from lib import controller
from lib import leatd
from lib.cluster import placed
from lib.cluster import trio
from lib.cluster.member import Member

PARTIAL = 8
TOPIC = b"\6" * 16


def partition(index, *replicas):
    return controller.record(3, "partition", 2, partition_id=index, topic_id=TOPIC,
                             replicas=replicas, isr=replicas, leader=replicas[0],
                             directories=[bytes(16)] * len(replicas))


class MovesTest(unittest.TestCase):
    """Brokers 11 and 12 share a rack; 1, 7 and 13 are in other racks."""

    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.controller.add(*(controller.record(
            0, "register_broker", 4, broker_id=broker, incarnation_id=bytes([broker]) * 16,
            broker_epoch=broker, features=[], rack=rack, fenced=False, log_dirs=[b"\4" * 16],
            end_points=[{"name": "INTERNAL", "host": "127.0.0.1", "port": leatd.free_port(),
                         "security_protocol": 0}])
            for broker, rack in ((11, "a"), (12, "a"), (13, "b"))))
        self.controller.add(controller.record(2, "topic", 0, name="orders", topic_id=TOPIC),
                            partition(0, 13, 11), partition(1, 11, 13), partition(2, 11, 12),
                            partition(3, 13, 1, 11, 12, 7))
        self.member = Member(f"127.0.0.1:{self.controller.port}", member="broker")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.member.start()
        case.eventually(lambda: self.member.report()["state"] == "running", 20 * leatd.SLOWER,
                        what=self.member.report)

    def run_moves(self, *args, code=0):
        done = command.run(self.member.address, "cluster", *args, "--format", "json")
        self.assertEqual(done.code, code, done)
        return {each["partition"]: (each["to"], each["state"]) for each in json.loads(done.out)}

    def test_status_names_topics_with_tiered_storage(self):
        self.controller.set("remote.storage.enable", "true", topic="orders")
        self.controller.on_describeconfigs = lambda request: {"results": [
            {"resource_type": 2, "resource_name": each["resource_name"], "configs": [
                {"name": "remote.storage.enable",
                 "config_source": 1 if each["resource_name"] == "orders" else 5,
                 "value": "true" if each["resource_name"] == "orders" else "false"}]}
            for each in request["resources"]]}
        done = command.run(self.member.address, "cluster", "status", "--format", "json")
        self.assertEqual([each["topic"] for each in json.loads(done.out)["warnings"]], ["orders"])

    def asked(self):
        return {part["partition_index"]: part["replicas"]
                for topic in self.controller.reassignments for part in topic["partitions"]}

    def test_a_broker_leaves(self):
        # Broker 7 is alone in its rack, unlike 11 and 12. Partition 3 is on every broker.
        plan = {0: (7, "moves"), 1: (7, "moves"), 3: (None, "stays")}
        self.assertEqual(self.run_moves("leave", "13", "--dry-run"), plan)
        self.assertEqual(self.asked(), {})
        self.run_moves_fails_without_yes()
        done = {0: (7, "moving"), 1: (7, "moving"), 3: (None, "stays")}
        self.assertEqual(self.run_moves("leave", "13", "--yes", code=PARTIAL), done)
        self.assertEqual(self.asked(), {0: [7, 11], 1: [11, 7]})

    def run_moves_fails_without_yes(self):
        done = command.run(self.member.address, "cluster", "leave", "13")
        self.assertEqual(done.code, command.USAGE, done)
        self.assertIn("move 2 replicas of broker 13 to the other brokers", done.err)

    def test_a_move_is_under_way(self):
        self.controller.add(partition(1, 11, 7, 13))
        self.controller.moving = [("orders", {"partition_index": 1, "replicas": [11, 7, 13],
                                              "adding_replicas": [7], "removing_replicas": [13]})]
        done = {0: (7, "moving"), 1: (None, "moving"), 3: (None, "stays")}
        self.assertTrue(case.eventually(
            lambda: self.run_moves("move", "13", "7", "--dry-run")[1] == (None, "moving"), 10))
        self.assertEqual(self.run_moves("move", "13", "7", "orders", "--yes", code=PARTIAL), done)
        self.assertEqual(self.asked(), {0: [7, 11]})

    def test_brokers_and_topics_that_are_not_there(self):
        self.run_fails("move", "13", "9", words="broker 9 was not found")
        self.run_fails("move", "13", "7", "nothing", words="nothing")
        self.assertEqual(self.run_moves("leave", "8", "--yes"), {})
        done = command.run(self.member.address, "cluster", "leave", "8")
        self.assertIn("Broker 8 has no replicas.", done.out)
        done = command.run(self.member.address, "cluster", "move", "13", "13", "--yes")
        self.assertEqual(done.code, command.USAGE, done)
        self.assertIn("broker 13 is both the source and the target", done.err)

    def run_fails(self, *args, words):
        done = command.run(self.member.address, "cluster", *args, "--yes")
        self.assertEqual(done.code, command.NOT_FOUND, done)
        self.assertIn(words, done.err)


class NodesTest(unittest.TestCase):

    def leat(self, *words, code=command.OK):
        done = command.run(self.cluster[1].address, "cluster", *words)
        self.assertEqual(done.code, code, done)
        return done.out + done.err

    def test_a_node_is_emptied_and_unregistered(self):
        def registry():
            return sorted(self.cluster.partition(placed.REGISTRY).replicas)
        self.cluster = trio.start(self, count=4, cores=2, settings="leat.repair.interval.ms=50")
        with placed.Client(self.cluster[1].nats_port, timeout_s=trio.WAIT_S) as client:
            trio.until(lambda: "error" not in client.create("ALL", num_replicas=4))
            self.leat("leave", "4", "--yes", code=command.FAILED)
            client.update("ALL", num_replicas=3)
            client.settled("ALL", lambda names: len(names) == 3)
        trio.until(lambda: registry() == [1, 2, 3, 4], registry)
        self.cluster.settle()
        self.leat("leave", "4", "--yes")
        trio.until(lambda: self.cluster[4].report()["replicas_here"] == 0, registry)
        trio.until(lambda: self.cluster[1].report()["leaving_nodes"] == [4])
        status = json.loads(
            command.run(self.cluster[1].address, "cluster", "status", "--format", "json").out)
        self.assertEqual([row["broker"] for row in status["leaving"]], [4])
        self.cluster.controller.report_no_authorizer()
        doctor = command.run(self.cluster[1].address, "doctor", "--nats",
                             f"127.0.0.1:{self.cluster[1].nats_port}")
        self.assertIn("broker 4 is leaving", doctor.out)
        self.leat("leave", "4", "--cancel")
        trio.until(lambda: registry() == [1, 2, 3, 4], registry)
        trio.until(lambda: self.cluster[1].report()["leaving_nodes"] == [])
        self.assertNotIn("leaving", self.leat("status"))
        self.leat("leave", "9", "--cancel", code=command.NOT_FOUND)

        self.assertIn("is live", self.leat("unregister", "4", "--yes", code=command.FAILED))
        self.cluster.stop(4)
        self.cluster.settle()
        self.leat("unregister", "4", code=command.USAGE)
        self.leat("unregister", "4", "--yes")
        self.leat("unregister", "4", "--yes", code=command.NOT_FOUND)

    def test_elections(self):
        def leaders():
            return [self.cluster.partition("t", index).leader for index in (0, 1)]
        self.cluster = trio.start(self, routes=False, jetstream=False)
        self.cluster.create_topic("t", [[2, 3], [2, 3]])
        self.cluster.restart(2)
        self.cluster.wait_in_sync()
        self.leat("elect", "preferred", "t", "--partition", "1")
        self.assertEqual(leaders(), [3, 2])
        self.leat("elect", "preferred")
        self.assertEqual(leaders(), [2, 2])
        self.assertIn("No partition needs", self.leat("elect", "preferred", "t"))

        self.cluster.kill(3)
        self.cluster.kill(2)
        self.cluster.start_node(3)
        self.leat("elect", "preferred", code=command.FAILED)
        self.leat("elect", "unclean", code=command.USAGE)
        self.leat("elect", "unclean", "--dry-run", "--yes")
        self.leat("elect", "any", code=command.USAGE)
        self.assertEqual(leaders(), [-1, -1])
        self.leat("elect", "unclean", "--yes")
        self.assertEqual(leaders(), [3, 3])


if __name__ == "__main__":
    unittest.main()
