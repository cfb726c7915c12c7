"""Repair, balancing and replication throttles, on the members of a Trio."""
# SPDX-License-Identifier: Apache-2.0
import base64
import collections
import contextlib
import http.client
import json
import os
import subprocess
import time
import unittest

from lib import api
from lib import batch
from lib import raw
from lib.cluster import placed
from lib.cluster import trio

REGISTRY = "__leat_metadata"
TOPIC, BROKER = 2, 4
MIB = 1 << 20
# All nodes share the disk of the test machine, however full that is.
QUICK = """leat.repair.dead.ms=200
leat.repair.settle.ms=1
leat.repair.interval.ms=50
leat.repair.disk.max.percent=100
"""
LOGINS = "kafka { anonymous: true }\nauthorization { users: [%s] }" % ", ".join(
    f"{{ user: {name}, password: secret }}" for name in ("admin", "viewer", "eve"))
ACLS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:admin
"""


def ask(node, name, version=None, **fields):
    with contextlib.closing(api.Client(node.port, timeout_s=trio.WAIT_S)) as client:
        return client.ask(name, version, **fields)


def leat(node, *words):
    return subprocess.run([os.environ["LEAT"], *words, "--bootstrap", node.address, "--timeout",
                           f"{trio.WAIT_S}s"], capture_output=True, text=True, check=False)


def balance(node, *words):
    return leat(node, "cluster", "balance", "--http", f"127.0.0.1:{node.http_port}", *words)


def metric(node, name):
    lines = node.fetch("/metrics")[1].decode().splitlines()
    return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))


def status(node):
    return trio.until(lambda: (found := node.get("/api/v1/cluster/repair")).get("nodes") and found)


class RepairCase(unittest.TestCase):
    def start(self, count, settings="", **options):
        self.cluster = trio.start(self, count=count, routes=False, jetstream=False, **options,
                                  settings=lambda node: QUICK + trio.text_for(settings, node))
        self.written = collections.defaultdict(list)
        return self.cluster

    def write(self, index=0, count=1, size=10):
        for _ in range(count):
            value = (b"%d " % len(self.written[index])).ljust(size, b".")
            records = batch.build([(None, value, ())], int(time.time() * 1000))

            def produce(records=records):
                with raw.Client(self.cluster.leader("t", index).port, trio.WAIT_S) as client:
                    return client.produce("t", index, records)[0] == 0
            trio.until(produce)
            self.written[index].append(value)

    def assert_has_all(self, node, index=0):
        def read():
            self.cluster.lead(node, "t", index)
            with raw.Client(node.port, trio.WAIT_S) as client:
                data = client.fetch("t", index, 0)[2]
            return list(dict.fromkeys(value for each in batch.split(data or b"")
                                      for _, _, value, _ in each.records()))
        trio.until(lambda: read() == self.written[index])

    def configure(self, kind, name, values):
        """Like Kafka's tools, it sends the settings of one broker to that broker."""
        node = self.cluster[int(name)] if name.isdigit() else self.cluster.running()[0]
        (answer,) = ask(node, "IncrementalAlterConfigs", resources=[
            {"resource_type": kind, "resource_name": name, "configs": [
                {"name": key, "config_operation": int(value is None), "value": value}
                for key, value in values.items()]}])["responses"]
        self.assertEqual(answer["error_code"], 0, answer)
        self.cluster.settle()

    def partitions(self):
        return [each for each in self.cluster.partitions().values() if each.topic == "t"]

    def until(self, check):
        return trio.until(check, lambda: status(self.cluster.running()[0]))

    def wait_for_registry(self):
        count = min(len(self.cluster.running()), 5)
        self.until(lambda: len(self.cluster.partition(REGISTRY).isr) == count)
        self.cluster.settle()

    def throttles(self):
        with self.cluster.controller.changed:
            return {key: value for values in self.cluster.controller.configs.values()
                    for key, value in values.items() if "throttled" in key and value}

    def actions(self, node):
        return [(each["reason"], each["state"], each.get("why"))
                for each in status(node)["actions"] if each["topic"] == "t"]

    def audit(self):
        node = self.cluster.running()[0]
        return [event for line in leat(
            node, "sql", "--http", f"127.0.0.1:{node.http_port}", "--format", "json",
            "SELECT CAST(_value AS TEXT) AS v FROM __audit_log").stdout.splitlines()
            if "repair" in line for event in [json.loads(json.loads(line.strip(" ,[]"))["v"])]]


class RepairTest(RepairCase):
    def test_leaders_spread_after_a_start_of_all_nodes_but_not_after_one_returns(self):
        cluster = self.start(3, "leat.repair=repair\nleat.repair.settle.ms=3600000\n"
                                "leat.repair.dead.ms=3600000")
        cluster.create_topic("t", [[1 + (index + i) % 3 for i in range(3)] for index in range(3)])
        self.wait_for_registry()
        for node in (3, 2, 1):
            cluster.kill(node)
        cluster.start_node(1)
        self.until(lambda: [each.leader for each in self.partitions()] == [1, 1, 1])
        cluster.start()
        self.until(lambda: [each.leader for each in self.partitions()] == [1, 2, 3])
        self.until(lambda: self.actions(cluster[1]) == [("preferred", "done", None)] * 2)
        cluster.restart(3, kill=True)
        cluster.wait_in_sync("t")
        # The plan that elects node 2 again has passed over node 3.
        self.assertTrue(cluster.controller.elect(1, "t", 1))
        self.until(lambda: cluster.partition("t", 1).leader == 2)
        self.until(lambda: self.actions(cluster[1]) == [("preferred", "done", None)] * 2)
        self.assertEqual(cluster.partition("t", 2).leader, 1)

    def test_a_destroyed_meta_leader_is_replaced_and_a_new_node_takes_its_share(self):
        cluster = self.start(4, "leat.repair=repair\nleat.audit.log=true")
        cluster.create_topic("t", [[1 + (index + i) % 4 for i in range(3)] for index in range(8)],
                             {"min.insync.replicas": 2})
        for index in range(8):
            self.write(index, 3)
        self.wait_for_registry()
        lost = cluster.leader(REGISTRY)
        cluster.wipe(lost)
        self.until(lambda: all(sorted(each.replicas) == sorted(each.isr) and len(each.isr) == 3
                               for each in cluster.partitions().values()))
        node = cluster.running()[0]
        self.until(lambda: self.actions(node).count(("dead", "done", None)) == 6)
        self.until(lambda: sum(
            (each["topic"], each["reason"], each["state"], each["from"]) ==
            ("t", "dead", "done", lost.id) for each in self.audit()) == 6)

        new = cluster.add()
        self.wait_for_registry()
        self.until(lambda: all(each["state"] != "closed" for each in status(new)["nodes"]))
        plan = json.loads(balance(new, "--dry-run", "--format", "json").stdout)
        self.assertEqual([sorted(each["replicas"] for each in plan[when] if each["node"] != lost.id)
                          for when in ("before", "after")], [[1, 10, 10, 10], [7, 8, 8, 8]])
        self.assertRegex(balance(new, "--dry-run").stdout, r"t +\d +replica +\d +5 .* balance")
        self.assertNotEqual(balance(new).returncode, 0)  # it is not confirmed
        self.assertFalse([each for each in self.partitions() if new.id in each.replicas])
        self.assertEqual(balance(new, "--yes").returncode, 0)
        self.until(lambda: not status(new)["requested"])
        gained = [each.index for each in self.partitions() if new.id in each.isr]
        self.assertEqual(len(gained) + (new.id in cluster.partition("__audit_log").isr), 6)
        leaders = collections.Counter(each.leader for each in cluster.partitions().values())
        self.assertEqual(sorted(leaders.values()), [2, 2, 3, 3])
        self.configure(BROKER, "", {"leat.repair": "off"})
        for index in gained:
            self.assert_has_all(new, index)
        self.assertEqual(cluster.controller.unclean_elections, [])

    def test_under_foreign_controllers_it_only_advises(self):
        cluster = self.start(5, lambda node: f"broker.rack={'abcac'[node - 1]}")
        cluster.create_topic("t", [[1, 2, 3]])
        self.write()
        cluster.kill(3)
        self.until(lambda: metric(cluster[1], 'leat_repair_planned{reason="dead"}') == 1)
        self.assertIn("leat.repair is advise count=1 reason=dead", cluster[1].tail())
        self.assertEqual(balance(cluster[2], "--yes").stderr.count("node 3 is fenced"), 1)
        self.assertEqual(([name for name, _ in cluster.controller.requests if name in (
            "AlterPartitionReassignments", "IncrementalAlterConfigs", "ElectLeaders")],
            list(cluster.partitions())), ([], [("t", 0)]))
        self.configure(BROKER, "", {"leat.repair": "repair"})
        self.until(lambda: cluster.partition("t").replicas == [1, 2, 5])  # the same rack

    def test_a_successor_takes_over_a_move_and_cancels_it_when_the_node_returns(self):
        cluster = self.start(4, "leat.repair=repair")
        cluster.create_topic("t", [[1, 2, 3]])
        self.write(count=20, size=MIB // 2)
        self.configure(BROKER, "4", {"follower.replication.throttled.rate": "1"})
        self.wait_for_registry()
        cluster.lead(1, REGISTRY)
        self.configure(TOPIC, "t", {"follower.replication.throttled.replicas": "7:7"})
        cluster.kill(3)
        self.until(lambda: cluster.partition("t").adding == [4])
        throttles = self.throttles()
        self.assertEqual((throttles["leader.replication.throttled.replicas"],
                          throttles["follower.replication.throttled.replicas"]),
                         ("0:1,0:2,0:3", "7:7,0:4"))
        self.assertGreaterEqual(int(throttles["leader.replication.throttled.rate"]), 50_000_000)
        cluster.lead(2, REGISTRY)
        self.until(lambda: [metric(cluster[n], "leat_repair_moves") for n in (1, 2)] == [0, 1])
        cluster.start_node(3)
        self.until(lambda: ("dead", "cancelled", "the node has returned")
                   in self.actions(cluster[3]))
        self.assertEqual(cluster.partition("t").replicas, [1, 2, 3])
        self.until(lambda: self.throttles() == {"follower.replication.throttled.replicas": "7:7"})

    def test_rights(self):
        cluster = self.start(1, ACLS, config=LOGINS)
        ask(cluster[1], "CreateAcls", creations=[
            {"resource_type": 4, "resource_name": "kafka-cluster", "resource_pattern_type": 3,
             "principal": "User:viewer", "host": "*", "operation": 8, "permission_type": 3}])

        def statuses(user):
            login = base64.b64encode(f"{user}:secret".encode()).decode()
            for method, page in (("GET", "repair"), ("GET", "balance"), ("POST", "balance"),
                                 ("DELETE", "balance")):
                with contextlib.closing(http.client.HTTPConnection(
                        "127.0.0.1", cluster[1].http_port, timeout=trio.WAIT_S)) as client:
                    client.request(method, f"/api/v1/cluster/{page}", headers={
                        "Authorization": f"Basic {login}", "Content-Type": "application/json"})
                    yield client.getresponse().status
        for user, expected in (("viewer", [200, 200, 403, 403]), ("admin", [200] * 4),
                               ("eve", [403] * 4), ("nobody", [401] * 4)):
            trio.until(lambda user=user, expected=expected: list(statuses(user)) == expected,
                       lambda user=user: (user, list(statuses(user))))


class StreamTest(placed.Case):
    def test_a_stream_is_rebuilt_only_within_its_placement(self):
        tags = ("az:1", "az:2", "az:3", "az:1", 'az:3", "hdd', "az:3")
        self.start(count=5, settings=QUICK + "leat.repair=repair", jetstream='unique_tag: "az:"',
                   config=lambda node: f'server_tags: ["{tags[node - 1]}"]')
        cluster, client = self.cluster, self.client(2)
        self.assertNotIn("error", client.create("S", num_replicas=3, placement={"tags": ["!hdd"]}))
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "durable_name": "c", "ack_policy": "explicit"}})
        for _ in range(3):
            client.store("S")
        client.request(client.pull("S", "c", 1)[0][0].reply)
        client.must("STREAM.MSG.DELETE.S", {"seq": 2})
        cluster.wait_in_sync()
        cluster.wipe(3)
        trio.until(lambda: [each["why"] for each in status(cluster[2])["blocked"]
                            if each["topic"] == "S"] == ["no other node can take the replica"],
                   lambda: status(cluster[2]))
        new = cluster.add()
        client.settled("S", lambda names: "n3" not in names and "n6" in names)
        self.assertEqual(len(cluster.partition("S").isr), 3)
        client.must("STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": new.name}})
        trio.until(lambda: client.must("STREAM.INFO.S")["cluster"]["leader"] == new.name)
        self.assertEqual(client.must("STREAM.INFO.S")["state"]["messages"], 2)
        info = client.must("CONSUMER.INFO.S.c")
        self.assertEqual((info["num_ack_pending"], info["num_pending"]), (0, 1))


class ThrottleTest(RepairCase):
    def test_each_rate_limits_all_lagging_replicas_of_a_node_together(self):
        cluster = self.start(3, "leat.repair=off")
        cluster.create_topic("t", [[1], [1]])
        for index in range(2):
            self.write(index, 16, MIB // 2)
        # A leader saves up one second of its rate, and the last response is paid afterwards.
        for role, broker, target, rate, least_s in (("follower", 2, 2, 16 * MIB, 0.25),
                                                    ("leader", 1, 3, 6 * MIB, 0.25)):
            self.configure(BROKER, str(broker), {f"{role}.replication.throttled.rate": str(rate)})
            self.configure(TOPIC, "t", {
                f"{role}.replication.throttled.replicas": f"0:{broker},1:{broker}"})
            started = time.monotonic()
            cluster.send("AlterPartitionReassignments", topics=[{"name": "t", "partitions": [
                {"partition_index": index, "replicas": [1, target]} for index in range(2)]}])
            trio.until(lambda target=target: all(each.isr == [1, target]
                                                 for each in self.partitions()))
            self.assertGreater(time.monotonic() - started, least_s)
            self.assertGreaterEqual(metric(
                cluster[broker], f'leat_replication_throttled_bytes_total{{role="{role}"}}'),
                16 * MIB)

        self.configure(BROKER, "1", {"leader.replication.throttled.rate": "1"})
        self.configure(BROKER, "3", {"follower.replication.throttled.rate": "1"})
        self.configure(TOPIC, "t", {"follower.replication.throttled.replicas": "*"})
        self.write(0, 4, MIB // 2)
        self.assertEqual(cluster.partition("t").isr, [1, 3])
        self.assertEqual(metric(
            cluster[3], 'leat_replication_throttled_bytes_total{role="follower"}'), 0)


if __name__ == "__main__":
    unittest.main()
