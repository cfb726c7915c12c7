"""The meta leader under races and kills, and streams as topics of the cluster."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal
import threading
import unittest

from lib.cluster import placed
from lib.cluster import trio
from lib.cluster.placed import produce

POLICY_VIOLATION = 44


class FaultsTest(placed.Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.start_for_class(
            cls, jetstream="max_file_store: 100MB",
            config=lambda node: f'server_tags: ["n{node}"]')

    def setUp(self):
        trio.show_on_failure(self, self.cluster)
        self.await_registry()
        self.addCleanup(lambda: self.client().forget_streams())

    def test_one_of_the_overlapping_creations_wins(self):
        clients = [self.client(node) for node in self.cluster]
        clients[0].must("STREAM.NAMES")
        asked = [(client, client.ask(f"$JS.API.STREAM.CREATE.R{i}{j}", json.dumps(
            {"name": f"R{i}{j}", "subjects": ["race.*" if j else "race.a"], "num_replicas": 3})))
            for j in range(3) for i, client in enumerate(clients)]
        codes = [client.next(sid).json().get("error", {}).get("err_code", 0)
                 for client, sid in asked]
        self.assertEqual(sorted(codes), [0] + [10065] * 8)
        self.assertEqual(self.cluster.topics(),
                         [*clients[0].must("STREAM.NAMES")["streams"], placed.REGISTRY])

    def test_placement_spreads_streams_and_reserves_storage(self):
        client = self.client()
        leaders = [client.create(f"P{i}", max_bytes=60 << 20)["cluster"]["leader"]
                   for i in range(3)]
        self.assertEqual(sorted(leaders), ["n1", "n2", "n3"])
        self.assert_error(client.create("P3", max_bytes=60 << 20), 10005,
                          "no suitable peers for placement, insufficient storage")

        node = self.cluster[2]
        self.addCleanup(self.reload, node, node.config)
        self.reload(node, node.config.replace("100MB", "200MB"))
        created = trio.until(lambda: client.create("P3", max_bytes=60 << 20).get("cluster"))
        self.assertEqual(created["leader"], node.name)

    @staticmethod
    def reload(node, config):
        first, node.config = len(node.lines), config
        node.command()
        node.process.send_signal(signal.SIGHUP)
        trio.until(lambda: "configuration reloaded" in "".join(node.lines[first:]), node.tail)

    def interrupt(self, api, is_applied, request, body=None):
        """Kills the meta leader when its request reaches the controller, which applies or drops
        it. Returns a client of another node, and the dead node."""
        self.await_registry()
        self.cluster.wait_in_sync()
        leader, killed = self.cluster.leader(placed.REGISTRY), threading.Event()
        client = self.client(self.cluster.others(leader)[0])
        hooks = self.cluster.controller.after if is_applied else self.cluster.controller.before

        def kill(_):
            del hooks[api]
            leader.kill()
            killed.set()
            return {}
        client.must("STREAM.NAMES")
        hooks[api] = kill
        client.publish(f"$JS.API.{request}", json.dumps(body) if body else b"")
        self.assertTrue(killed.wait(trio.WAIT_S))
        self.cluster.controller.fence(leader.id)
        return client, leader

    def test_a_new_meta_leader_completes_creations_and_deletions(self):
        for is_applied in (False, True):
            client, dead = self.interrupt("CreateTopics", is_applied, "STREAM.CREATE.K",
                                          {"name": "K", "num_replicas": 3})
            trio.until(lambda client=client: client.must("STREAM.NAMES")["streams"] == ["K"])
            self.assertEqual(client.store("K"), 1)
            self.cluster.start_node(dead)
            client, dead = self.interrupt("DeleteTopics", is_applied, "STREAM.DELETE.K")
            trio.until(lambda: self.cluster.topics() == [placed.REGISTRY])
            client.api("STREAM.DELETE.K")  # returns when the interrupted deletion has ended
            self.assert_error(client.api("STREAM.DELETE.K"), 10059)
            self.cluster.start_node(dead)

    def test_a_new_meta_leader_awaits_the_first_cut(self):
        leader = self.cluster.leader(placed.REGISTRY)
        others = self.cluster.others(leader)
        client = self.client(others[0])
        client.must("STREAM.NAMES")
        for node in others:
            self.cluster.controller.deafen(node.id)
        client.publish("$JS.API.STREAM.CREATE.W", json.dumps({"name": "W", "num_replicas": 3}))
        # Kafka clients take the topic for a stream once its id is committed.
        trio.until(lambda: placed.kafka(leader, "CreatePartitions", validate_only=True, topics=[
            {"name": "W", "count": 2, "assignments": None}]
        )["results"][0]["error_code"] == POLICY_VIOLATION)
        self.assertIsNone(client.must("STREAM.NAMES")["streams"])
        self.cluster.kill(leader)
        for node in others:
            self.cluster.controller.hear(node.id)
        trio.until(lambda: client.must("STREAM.NAMES")["streams"] == ["W"])
        self.assertEqual(client.store("W"), 1)
        self.cluster.start_node(leader)

    def test_a_new_meta_leader_completes_scaling(self):
        holder = self.cluster.others(self.cluster.leader(placed.REGISTRY))[0]
        client = self.client(holder)
        client.create("G", placement={"tags": [holder.name]})
        client.store("G")
        client, dead = self.interrupt("AlterPartitionReassignments", False, "STREAM.UPDATE.G",
                                      {"name": "G", "num_replicas": 3})
        self.cluster.start_node(dead)
        info = client.settled("G", lambda names: len(names) == 3)
        self.assertEqual(info["state"]["messages"], 1)
        self.assertEqual(self.setting("G", "min.insync.replicas"), "2")

    def restored_count(self):
        return sum(node.log.read_text().count("restored from a replica") for node in self.cluster)

    def test_a_missing_entry_deletes_nothing(self):
        client = self.client()
        client.create("L", num_replicas=3)
        wanted = client.update("L", subjects=["lost.*"], num_replicas=3, max_msgs=7)
        client.store("lost.a")
        # The running nodes remember the entry. After a restart it must come from a side log.
        for is_restarted in (False, True):
            count = self.restored_count()
            for node in self.cluster if is_restarted else ():
                self.cluster.kill(node)
            self.cluster.ask("DeleteTopics", topics=[{"name": placed.REGISTRY}])
            self.cluster.start()
            trio.until(lambda count=count: self.restored_count() > count)
            client = self.client()
            trio.until(lambda client=client: client.must("STREAM.NAMES")["streams"] == ["L"])
            self.await_registry()
        self.assertEqual(client.store("lost.b"), 2)
        info = client.must("STREAM.INFO.L")
        self.assertEqual((info["config"], info["created"]), (wanted["config"], wanted["created"]))

    def test_a_refusal_of_the_controller_leaves_no_trace(self):
        client, hooks = self.client(), self.cluster.controller.before
        self.addCleanup(hooks.clear)
        hooks["CreateTopics"] = lambda _: {"topics": [
            {"name": "F", "error_code": POLICY_VIOLATION, "error_message": "not today"}]}
        self.assertIn("not today", client.create("F")["error"]["description"])
        hooks.clear()
        self.assertNotIn("error", client.create("F", subjects=["f"]))
        hooks["DeleteTopics"] = lambda _: {"responses": [{"error_code": 73}]}
        self.assert_error(client.api("STREAM.DELETE.F"), 10050)
        self.assertEqual(client.store("f"), 1)

    def test_a_topic_becomes_a_stream(self):
        client = self.client()
        self.cluster.create_topic("wide", [[1], [2]])
        self.cluster.create_topic("T", [[2, 3]], {"retention.ms": 1000_000})
        for value in (b"a", b"b"):
            trio.until(lambda value=value: not produce(self.cluster[2], "T", None, value))
        for name, wanted, words in (("wide", {}, "more than one partition"),
                                    ("T", {}, "more replicas than num_replicas"),
                                    ("T", {"num_replicas": 3}, "leat.adopt")):
            self.assertIn(words, client.create(name, **wanted)["error"]["description"])
        self.assertIn("error", client.api("STREAM.DELETE.T"))
        adopted = client.create("T", num_replicas=3, metadata={"leat.adopt": "true"})
        self.assertEqual(adopted["state"]["messages"], 2)
        client.settled("T", lambda names: len(names) == 3)
        self.assertEqual(client.store("T"), 3)
        self.assertEqual([self.setting("T", name) for name in
                          ("retention.ms", "min.insync.replicas")], ["-1", "2"])
        self.cluster.ask("DeleteTopics", topics=[{"name": "wide"}])

    def test_kafka_clients_can_delete_a_stream_but_not_weaken_it(self):
        client, node = self.client(), self.cluster[2]
        client.create("C", num_replicas=3)

        def change(name, value):
            return {"resources": [{"resource_type": 2, "resource_name": "C",
                                   "configs": [{"name": name, "value": value}]}]}
        for api, name in (("AlterConfigs", "retention.ms"),
                          ("IncrementalAlterConfigs", "min.insync.replicas")):
            (answer,) = placed.kafka(node, api, **change(name, "1"))["responses"]
            self.assertEqual(answer["error_code"], POLICY_VIOLATION)
            self.assertIn("JetStream", answer["error_message"])
        (answer,) = placed.kafka(node, "CreatePartitions", topics=[
            {"name": "C", "count": 2, "assignments": None}])["results"]
        self.assertEqual(answer["error_code"], POLICY_VIOLATION)
        (answer,) = placed.kafka(node, "IncrementalAlterConfigs", **change(
            "leader.replication.throttled.replicas", "*"))["responses"]
        self.assertEqual(answer["error_code"], 0)

        # A change that bypasses the Leat nodes is undone.
        self.cluster.ask("IncrementalAlterConfigs", **change("min.insync.replicas", "1"))
        trio.until(lambda: self.setting("C", "min.insync.replicas") == "2")

        placed.kafka(node, "DeleteTopics", topics=[{"name": "C"}])
        trio.until(lambda: client.must("STREAM.NAMES")["streams"] is None)
        self.assertEqual(client.create("C")["state"]["last_seq"], 0)


class LocalStreamsTest(placed.Case):
    def test_the_streams_that_a_node_brought_along_keep_their_subjects(self):
        self.cluster = trio.Trio(jetstream="unique_tag: az", config=lambda node:
                                 f"server_tags: az{min(node, 2)}")
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        old = self.cluster[3]
        old.config, old.settings = "", "node.id=3"
        old.start()
        self.client(old).create("OLD", subjects=["old.*"])
        old.stop()
        self.cluster.configure(old, settings="leat.cluster.member=broker")
        self.cluster.start()
        self.await_registry()
        self.cluster.lead(1, placed.REGISTRY)
        client = self.client(2)
        self.assert_error(client.create("NEW", subjects=["old.a"]), 10065)
        self.assert_error(client.create("OLD", subjects=["new"]), 10058)
        self.assert_error(client.create("NEW", num_replicas=3), 10005,
                          "no suitable peers for placement, server tag not unique")
        self.assertIn("n1", placed.names_of(client.create("NEW", num_replicas=2)["cluster"]))
        self.assert_error(self.client(old).update("OLD", subjects=["NEW"]), 10065)

        self.cluster.controller.add_foreign_broker(9)
        replicas = self.cluster.partition("NEW").replicas
        self.cluster.ask("AlterPartitionReassignments", topics=[
            {"name": "NEW", "partitions": [{"partition_index": 0, "replicas": [1, 9]}]}])
        trio.until(lambda: sorted(self.cluster.partition("NEW").replicas) == sorted(replicas))


if __name__ == "__main__":
    unittest.main()
