#!/usr/bin/env python3
"""leat cluster join moves the streams of a former single server into its cluster."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import os
import subprocess
import time
import unittest

from lib import api
from lib import batch
from lib import command
from lib import leatd
from lib import raw
from lib import transactional
from lib.cluster import placed
from lib.cluster import tenants
from lib.cluster import trio
from lib.mqtt import device
from lib.upgrade import make
from lib.upgrade import state
from lib.upgrade import streams

SAMPLE = "1f8cfcc7-streams-killed"
ACCOUNTS = """accounts {
  SHOP { jetstream: enabled, users: [{user: shop, password: shop}] }
}
kafka { anonymous: true }"""


def without(seen, *names):
    if isinstance(seen, dict):
        return {key: without(value, *names) for key, value in seen.items() if key not in names}
    return [without(each, *names) for each in seen] if isinstance(seen, list) else seen


class Joins(placed.Case):
    maxDiff = None

    def grow(self, fill, config=""):
        """Lets fill() write the data of a single server, which then becomes node 1 of three."""
        self.cluster = trio.Trio(config=config, settings="leat.cluster.member=broker")
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        single = leatd.Server(config=f"jetstream {{}}\n{config}", nats=True)
        with contextlib.closing(single):
            fill(single)
            if single.is_alive():
                single.stop()
            single.data.rename(self.cluster[1].data)
        self.cluster.start()
        self.await_registry()

    def join(self, *args, code=0):
        done = subprocess.run([os.environ["LEAT"], "cluster", "join", "--yes", "--format", "json",
                               "-b", self.cluster[1].address,
                               "--http", f"127.0.0.1:{self.cluster[1].http_port}", *args],
                              capture_output=True, text=True, timeout=5 * trio.WAIT_S, check=False)
        self.assertEqual(done.returncode, code, done)
        self.said = done.stderr
        return {each["topic"]: each for each in json.loads(done.stdout or "[]")}

    def post(self, topic):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.cluster[1].http_port, timeout=trio.WAIT_S)) as connection:
            connection.request("POST", f"/api/v1/cluster/join/stream?topic={topic}&replicas=3")
            response = connection.getresponse()
            return json.loads(response.read())

    def local_topics(self):
        return [each["topic"] for each in self.cluster[1].get("/api/v1/cluster/join")["topics"]]

    @staticmethod
    def fill_orders(single):
        with contextlib.closing(placed.Client(single.start().nats_port)) as client:
            client.create("A")
            for number in range(5):
                client.request("A", str(number), [("Nats-Msg-Id", str(number))])
            client.must("STREAM.MSG.DELETE.A", {"seq": 2})
            streams.consume(client, "A", "half", streams.CONSUMERS["half"], 3)

    def check_orders(self, node, last_seq):
        client = self.client(node)
        found = client.must("STREAM.INFO.A")["state"]
        self.assertEqual((found["messages"], found["last_seq"]), (last_seq - 1, last_seq))
        self.assertEqual(client.must("CONSUMER.INFO.A.half")["num_ack_pending"], 1)
        self.assertTrue(client.request("A", "x", [("Nats-Msg-Id", "4")]).json()["duplicate"])

    def test_mqtt_state_is_not_given_up_without_consent(self):
        port = leatd.free_port()
        config = f"jetstream {{}}\nmqtt {{ listen: 127.0.0.1:{port} }}"

        def connect(name):
            return self.enterContext(contextlib.closing(device.Device(port, name)))

        def fill(single):
            single.config = config
            self.fill_orders(single)
            connect("valve").subscribe("command", 1).leave()
            sender = connect("sender")
            sender.publish("config", b"open", retain=True)
            for payload in b"one", b"two":
                sender.publish("command", payload)
        self.grow(fill)
        self.assertIn("retained messages of the standalone server", "".join(self.cluster[1].lines))
        for args, code in ((), 1), (("--dry-run",), 0):
            self.join(*args, code=code)
            self.assertIn("retained messages: 1, queued messages: 2, subscriptions: 1", self.said)
        self.assertEqual(self.local_topics(), ["A"])

        self.cluster.stop(1)  # as a single server, the node has its state again
        with contextlib.closing(leatd.Server(config=config, nats=True)) as single:
            single.data = self.cluster[1].data
            single.start()
            valve = connect("valve")
            self.assertEqual([each.payload for each in valve.take(2)], [b"one", b"two"])
            self.assertEqual(valve.subscribe("config", 1).take(1)[0].payload, b"open")
            valve.sync()
            valve.leave()
            single.stop()
        self.cluster.start_node(1)
        self.await_registry()
        self.assertEqual(self.join("--without-mqtt")["A"]["state"], "joined")
        self.assertIn("retained messages: 1, queued messages: 0", self.said)

    def test_the_offsets_of_an_account_move_with_the_stream_or_it_stays(self):
        def ask(port, name, version, **fields):
            with contextlib.closing(api.Client(port, timeout_s=trio.WAIT_S)) as client:
                self.assertEqual(client.login("shop", "shop")["error_code"], 0)
                return client.ask(name, version, **fields)

        def fill(single):
            single.listens = False
            single.args = ["--listen", f"SASL_PLAINTEXT://{single.address}",
                           "--nats-listen", f"127.0.0.1:{single.nats_port}"]
            for node in self.cluster:
                node.client_port = leatd.free_port()
                node.settings += tenants.LISTENERS.format(node=node)
            with contextlib.closing(placed.Client(
                    single.start().nats_port, **{"user": "shop", "pass": "shop"})) as client:
                client.create("A")
                client.store("A")
            for group in "g", "busy":
                ask(single.port, "OffsetCommit", 9, group_id=group,
                    generation_id_or_member_epoch=-1, topics=[{"name": "A", "partitions": [
                        {"partition_index": 0, "committed_offset": 1, "committed_metadata": "m"}]}])

        def at_any_node(name, version, **fields):
            return [ask(node.client_port, name, version, **fields) for node in self.cluster]

        def has_members(epoch):
            return any(not each["error_code"] for each in at_any_node(
                "ConsumerGroupHeartbeat", 1, group_id="busy", member_id="m", member_epoch=epoch,
                rebalance_timeout_ms=60000, subscribed_topic_names=["A"], topic_partitions=[]))

        def committed(group):
            return [(place["committed_offset"], place["metadata"])
                    for each in at_any_node("OffsetFetch", 9, groups=[
                        {"group_id": group, "topics": None}])
                    for topic in each["groups"][0]["topics"] for place in topic["partitions"]]
        self.grow(fill, ACCOUNTS)
        self.cluster.barrier()
        at_any_node("FindCoordinator", 4, key_type=0, coordinator_keys=["busy"])
        trio.until(lambda: has_members(0))
        (failed,) = self.join(code=1).values()
        self.assertIn("group busy cannot move: it has members", failed["why"])
        self.assertTrue(has_members(-1))
        trio.until(lambda: failed["topic"] not in self.cluster.topics())
        self.join()
        self.assertEqual([committed("g"), committed("busy")], [[(1, "m")]] * 2)

    def test_share_groups_are_not_given_up_without_consent(self):
        def fill(single):
            self.fill_orders(single)
            with contextlib.closing(api.Client(single.port)) as client:
                trio.until(lambda: not client.ask(
                    "AlterShareGroupOffsets", group_id="workers", topics=[{
                        "topic_name": "A",
                        "partitions": [{"partition_index": 0, "start_offset": 1}]}])["error_code"])
        self.grow(fill)
        self.join(code=1)
        self.assertIn("share groups cannot move into the cluster: workers", self.said)
        self.assertEqual(self.join("--without-share-groups")["A"]["state"], "joined")

    def test_queries_are_not_given_up_without_consent(self):
        def fill(single):
            port = leatd.free_port()
            single.config += f"http: 127.0.0.1:{port}"
            self.fill_orders(single)
            done = command.run(single.address, "sql", "--http", f"127.0.0.1:{port}",
                               "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM A")
            self.assertEqual(done.code, 0, done)
        self.grow(fill)
        self.join("A", code=1)
        self.assertIn("views, sinks and sources cannot move", self.said)
        self.assertEqual(self.join("A", "--without-queries")["A"]["state"], "joined")

    def test_the_data_of_a_release_joins_whole(self):
        expected = json.loads((make.FOLDER / f"{SAMPLE}.json").read_text())
        self.grow(lambda single: make.unpack(single, SAMPLE))
        created = self.client().must("STREAM.INFO.limits")["created"]
        self.assertEqual({each["state"] for each in self.join("--replicas", "3").values()},
                         {"joined"})
        self.assertEqual(self.local_topics(), [])
        self.cluster.wipe(1)
        self.assertEqual(without(streams.see_by(self.client(2)), "num_replicas", "cluster"),
                         without(expected, "num_replicas", "cluster"))
        client = self.client(3)
        self.assertEqual(client.must("STREAM.INFO.limits")["created"], created)
        answer = client.request("limits.x", "", [("Nats-Msg-Id", "11990")])
        self.assertTrue(answer.json()["duplicate"])

    def test_sources_of_an_account_copy_nothing_twice_and_streams_scale(self):
        def last_seq(client):
            return client.must("STREAM.INFO.ALL")["state"]["last_seq"]

        def fill(single):
            with contextlib.closing(placed.Client(
                    single.start().nats_port, **{"user": "shop", "pass": "shop"})) as client:
                client.create("ONE")
                client.create("ALL", sources=[{"name": "ONE"}])
                for _ in range(3):
                    client.store("ONE")
                trio.until(lambda: last_seq(client) == 3)
                client.must("STREAM.PURGE.ALL")  # only the stored position is left
        self.grow(fill, ACCOUNTS)
        self.assertEqual([each["replicas"] for each in self.join().values()], [1, 1])
        client = self.client(2, "shop")
        self.assertNotIn("error", client.update("ONE", num_replicas=3))
        client.settled("ONE", lambda names: len(names) == 3)
        self.cluster.restart(1)
        self.cluster.restart(2)
        client = self.client(3, "shop")
        self.assertEqual(client.store("ONE", b"new"), 4)
        trio.until(lambda: last_seq(client) >= 4)
        header = client.must("STREAM.MSG.GET.ALL", {"seq": 4})["message"]
        self.assertEqual((header["data"], last_seq(client)), ("bmV3", 4))

    def test_an_origin_that_could_drop_uncopied_messages_is_refused(self):
        def fill(single):
            with contextlib.closing(placed.Client(single.start().nats_port)) as client:
                client.create("I", retention="interest")
                client.create("W", retention="workqueue")
                client.must("CONSUMER.CREATE.W.C", {
                    "stream_name": "W", "config": {"durable_name": "C", "ack_policy": "explicit"}})
                client.create("FROM_I", sources=[{"name": "I"}])
                client.create("FROM_W", sources=[{"name": "W"}])
        self.grow(fill)
        for name, remedy in (("I", "limits retention"), ("W", "pause the consumers")):
            for topic in (name, f"FROM_{name}"):
                self.assertIn(remedy, json.dumps(self.post(topic)))
        client = self.client()
        self.assertNotIn("error", client.update("I", retention="limits"))
        client.must("CONSUMER.PAUSE.W.C", {"pause_until": "2100-01-01T00:00:00Z"})
        self.join()
        self.assertEqual(self.local_topics(), [])

    def test_kafka_records_keep_their_form_and_aborted_ones_stay_hidden(self):
        def records(port):
            with raw.Client(port) as client:
                return [(one.offset, one.timestamp_max_ms, list(one.records()))
                        for one in state.batches_of(client, "T", 0, True)[2] if one.count]

        def fill(single):
            with contextlib.closing(api.Client(single.start().port)) as client:
                client.ask("CreateTopics", topics=[
                    {"name": "T", "num_partitions": 1, "replication_factor": 1}])
            with raw.Client(single.port) as client:
                self.assertEqual(client.produce("T", 0, make.records(0, 3))[0], 0)
                for commit in (True, False):
                    producer = transactional.Producer(client, f"to-{commit}", 2)
                    self.assertEqual(producer.produce("T", 0, sequence=0), 0)
                    self.assertEqual(producer.end(commit), 0)
            with contextlib.closing(placed.Client(single.nats_port)) as client:
                trio.until(lambda: "error" not in client.create(
                    "T", metadata={"leat.adopt": "true"}))
                before.extend((records(single.port), streams.see(single)["T"]["messages"]))
        before = []
        self.grow(fill)
        self.join("--replicas", "3")
        self.assertEqual(len(before[0]), 2)
        self.assertEqual(streams.see_by(self.client(2))["T"]["messages"], before[1])
        trio.until(lambda: records(self.cluster.leader("T").port) == before[0])

    def test_subscribers_do_not_get_the_moved_records_again(self):
        def produce(port, value):
            with raw.Client(port) as client:
                records = batch.build([(b"T", value, ())], int(time.time() * 1000))
                return client.produce("T", 0, records)[0]

        def fill(single):
            with contextlib.closing(placed.Client(single.start().nats_port)) as client:
                client.create("T")
            self.assertEqual(produce(single.port, b"old"), 0)

        def has_arrived():
            produce(self.cluster.leader("T").port, b"new")
            for client, values in got.items():
                values.extend(each.data for each in client.settle())
            return all(got.values())
        self.grow(fill)
        got = {self.client(node): [] for node in self.cluster}
        for client in got:
            client.subscribe("T")
            client.settle()
        self.join("--replicas", "3")
        trio.until(has_arrived, lambda: got)
        self.assertEqual([values[0] for values in got.values()], [b"new"] * 3)

    def test_a_taken_name_leaves_the_local_stream_in_service(self):
        self.grow(self.fill_orders)
        self.cluster.kill(1)
        self.assertNotIn("error", self.client(2).create("A", subjects=["other"]))
        self.cluster.start_node(1)
        self.assertIn("already in use", self.join(code=1)["A"]["why"])
        self.assertEqual(self.client().store("A"), 6)
        self.check_orders(1, 6)

    def test_the_node_is_killed_before_the_copy(self):
        self.grow(self.fill_orders)
        cluster = self.cluster
        cluster.lead(2, placed.REGISTRY)
        cluster.controller.before["CreateTopics"] = lambda request: cluster[1].kill() and None
        self.post("A")
        cluster.partition("A")
        del cluster.controller.before["CreateTopics"]
        cluster.controller.fence(1)
        cluster.start_node(1)
        self.assertEqual(self.client().store("A"), 6)
        self.client(2).api("STREAM.DELETE.A")  # a new leader may have deleted the empty copy
        self.join("--replicas", "3")
        self.check_orders(3, 6)

    def test_the_node_is_killed_after_it_has_sent_everything(self):
        self.grow(self.fill_orders)
        cluster = self.cluster
        cluster.lead(2, placed.REGISTRY)
        client = self.client(3)
        events = client.subscribe("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.A")
        client.flush()
        self.post("A")
        client.next(events)  # the first cut is committed
        cluster.kill(1)
        self.assertEqual(client.store("A"), 6)
        cluster.start_node(1)
        trio.until(lambda: not self.local_topics())
        self.check_orders(1, 6)

    def test_the_new_leader_is_killed_during_the_copy(self):
        def fill(single):
            self.fill_orders(single)
            with contextlib.closing(placed.Client(single.nats_port)) as client:
                for _ in range(20):
                    client.store("A", bytes(900_000))
        self.grow(fill)
        cluster = self.cluster
        self.assertNotIn("error", self.client().create("BUSY"))  # node 1 is no longer preferred
        trio.until(lambda: self.post("A")["bytes"] > 0)
        victim = cluster.leader("A")
        cluster.restart(victim, kill=True)
        cluster.wait_in_sync()
        trio.until(lambda: self.post("A") and not self.local_topics())
        self.check_orders(1, 25)


if __name__ == "__main__":
    unittest.main()
