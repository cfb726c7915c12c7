"""Subjects that are bound to the topics of a cluster work through every node."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import json
import re
import signal
import time
import unittest
import urllib.request

from lib import batch
from lib import command
from lib import jetstream
from lib.cluster import placed
from lib.cluster import trio

SETTING = "nats.subjects"
TOPIC, BROKER = 2, 4
SET, DELETE, APPEND, SUBTRACT = range(4)
UNKNOWN_TOPIC, TOPIC_EXISTS, INVALID_CONFIG, INVALID_REQUEST = 3, 36, 40, 42


def new_topic(name, subjects, leader=2):
    others = [node for node in (1, 2, 3) if node != leader]
    return {"name": name, "num_partitions": -1, "replication_factor": -1,
            "assignments": [{"partition_index": 0, "broker_ids": [leader, *others]}],
            "configs": [{"name": SETTING, "value": subjects},
                        {"name": "retention.ms", "value": "86400000"}]}


class BoundTest(placed.Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.start_for_class(cls, cores=2)

    def setUp(self):
        trio.show_on_failure(self, self.cluster)
        self.await_registry()

    def create(self, *topics, node=1, version=None, **fields):
        """Returns the error code and the message for each topic."""
        answer = placed.kafka(self.cluster[node], "CreateTopics", version, topics=topics, **fields)
        return [(each["error_code"], each["error_message"]) for each in answer["topics"]]

    def bind(self, name, subjects):
        self.assertEqual(self.create(new_topic(name, subjects))[0][0], 0)
        self.cluster.barrier()

    def alter(self, name, *configs, request="IncrementalAlterConfigs"):
        (answer,) = placed.kafka(self.cluster[3], request, resources=[
            {"resource_type": TOPIC, "resource_name": name, "configs": configs}])["responses"]
        self.cluster.barrier()
        return answer["error_code"]

    def change(self, name, operation, value, *others):
        return self.alter(name, {"name": SETTING, "config_operation": operation, "value": value},
                          *others)

    def described(self, name, key=SETTING):
        """Returns the value of a setting, on which all nodes must agree."""
        def ask(node):
            (result,) = placed.kafka(node, "DescribeConfigs", resources=[
                {"resource_type": TOPIC, "resource_name": name}])["results"]
            return {each["name"]: each["value"] for each in result["configs"]}.get(key)
        (value,) = {ask(node) for node in self.cluster.running()}
        return value

    def produce(self, name, key, value):
        topic_id = self.cluster.controller.topic_ids[name]
        records = batch.build([(key, value, ())], int(time.time() * 1000))
        answer = placed.kafka(self.cluster.leader(name), "Produce", acks=-1, timeout_ms=30000,
                              topic_data=[{"topic_id": topic_id, "partition_data": [
                                  {"index": 0, "records": records}]}])
        self.assertEqual(answer["responses"][0]["partition_responses"][0]["error_code"], 0)

    def test_each_message_is_stored_once_and_reaches_each_subscriber_once(self):
        self.bind("orders", "orders.*")
        clients = [self.client(node) for node in self.cluster]
        sids = [client.subscribe("orders.*") for client in clients]
        for client in clients:
            client.settle()
        for node in self.cluster:
            trio.until(lambda node=node: all("orders.*" in each.get("subscriptions_list", ())
                                             for each in node.get("/routez?subs=1")["routes"]))
        for offset, client in enumerate(clients):
            self.assertEqual(client.request("orders.a", f"nats {offset}").json(),
                             {"stream": "orders", "seq": offset + 1, "partition": 0,
                              "offset": offset})
        # A subscriber reads the log in order, so a second copy would precede this record.
        self.produce("orders", b"orders.b", b"kafka")
        for client, sid in zip(clients, sids):
            self.assertEqual(sorted(client.next(sid).data for _ in range(4)),
                             [b"kafka", b"nats 0", b"nats 1", b"nats 2"])

    def test_the_records_of_a_stream_reach_each_subscriber_once_under_every_leader(self):
        def expect(*values):
            for client, sid in zip(clients, sids):
                self.assertEqual(sorted(client.next(sid).data for _ in values), sorted(values))
        clients = [self.client(node) for node in self.cluster]
        sids = [client.subscribe("once.*") for client in clients]
        members = [(client, client.subscribe("once.kafka", "group")) for client in clients]
        for node in self.cluster:
            trio.until(lambda node=node: all("once.*" in each.get("subscriptions_list", ())
                                             for each in node.get("/routez?subs=1")["routes"]))
        self.assertNotIn("error", clients[0].create("ONCE", subjects=["once.*"], num_replicas=3))
        self.produce("ONCE", b"once.first", b"first")
        expect(b"first")
        for number in range(3):
            clients[number].must("STREAM.LEADER.STEPDOWN.ONCE")
            clients[number].settled("ONCE")
            self.assertEqual(clients[number].store("once.nats", b"nats"), 2 * number + 2)
            self.produce("ONCE", b"once.kafka", b"kafka")
            expect(b"kafka", b"nats")
        shared = []
        trio.until(lambda: shared.extend((each.sid, each.data) for client, _ in members
                                         for each in client.settle()) or len(shared) >= 3)
        self.assertEqual(shared, [(members[0][1], b"kafka")] * 3)

    def test_a_stream_is_fetched_only_for_subscribers(self):
        def reads():
            metrics = self.cluster.leader("QUIET").fetch("/metrics/kafka")[1].decode()
            return int(re.search(r'totalfetchrequests_total\{topic="QUIET"\} (\d+)', metrics)[1])
        client = self.client()
        client.create("QUIET", subjects=["quiet.>"])
        # At an update, the stream's own subscription exists already.
        self.assertNotIn("error", client.update("QUIET", subjects=["quiet.>", "calm"]))
        unread = reads()
        for _ in range(5):
            self.produce("QUIET", b"quiet.a", b"unread")
            self.cluster.barrier()
        self.assertEqual(reads(), unread)
        sid = client.subscribe("quiet.a")
        client.settle()
        self.produce("QUIET", b"quiet.a", b"read")
        self.assertEqual(client.next(sid).data, b"read")
        self.assertGreater(reads(), unread)

    def test_the_topic_of_a_stream_shows_and_changes_its_settings(self):
        def change(**settings):
            return self.alter("AGED", *({"name": name.replace("_", "."), "value": value}
                                        for name, value in settings.items()))

        def limits():
            config = client.must("STREAM.INFO.AGED")["config"]
            return (config["max_age"] // 10**6, config["max_bytes"],
                    self.described("AGED", "retention.ms"),
                    self.described("AGED", "retention.bytes"))
        client = self.client()
        client.create("AGED", subjects=["aged"], max_age=3600 * 10**9, num_replicas=3)
        self.assertEqual((self.described("AGED"), limits()),
                         ("aged", (3600_000, -1, "3600000", "-1")))
        self.assertEqual(json.loads(self.described("AGED", "nats.stream"))["name"], "AGED")
        keys = [["nats.stream"], [SETTING]]
        results = placed.kafka(self.cluster[1], "DescribeConfigs", resources=[
            {"resource_type": TOPIC, "resource_name": "AGED", "configuration_keys": each}
            for each in keys])["results"]
        self.assertEqual([[one["name"] for one in each["configs"]] for each in results], keys)
        self.assertEqual(change(retention_ms="90000", retention_bytes="50000"), 0)
        self.assertEqual(change(compression_type="gzip"), 0)
        changed = (90_000, 50_000, "90000", "50000")
        self.assertEqual((limits(), self.described("AGED", "compression.type")), (changed, "gzip"))
        self.assertEqual(self.setting("AGED", "retention.ms"), "-1")  # for the log itself
        self.assertEqual(change(retention_ms="-1", cleanup_policy="compact"), INVALID_CONFIG)
        self.assertEqual(change(retention_ms="soon"), INVALID_CONFIG)
        (answer,) = placed.kafka(
            self.cluster[1], "IncrementalAlterConfigs", validate_only=True, resources=[
                {"resource_type": TOPIC, "resource_name": "AGED",
                 "configs": [{"name": "retention.ms", "value": "-1"}]}])["responses"]
        self.assertEqual((answer["error_code"], limits()), (0, changed))
        placed.kafka(self.cluster[1], "IncrementalAlterConfigs", resources=[
            {"resource_type": BROKER, "resource_name": "",
             "configs": [{"name": "log.retention.ms", "value": "7200000"}]}])
        self.cluster.barrier()
        self.assertEqual(self.alter("AGED", {"name": "retention.ms", "config_operation": DELETE,
                                             "value": None}), 0)
        self.assertEqual(limits()[0], 7200_000)
        client.must("STREAM.UPDATE.AGED", client.must("STREAM.INFO.AGED")["config"])
        self.assertEqual(change(max_message_bytes="2000"), 0)
        self.assert_error(client.request("aged", "x", [("Filler", "x" * 3000)]).json(), 10054)
        # A new leader must be able to read the compressed messages and its side log.
        self.assertEqual([client.store("aged") for _ in range(2)], [1, 2])
        client.must("STREAM.MSG.DELETE.AGED", {"seq": 1})
        client.must("STREAM.LEADER.STEPDOWN.AGED")
        self.assertEqual(client.settled("AGED")["state"]["messages"], 1)

    def test_the_first_version_of_a_request_changes_a_stream_and_another_topic(self):
        client = self.client()
        client.create("OLD", subjects=["old"], num_replicas=3)
        self.bind("beside", "beside.*")
        answer = placed.kafka(self.cluster[1], "IncrementalAlterConfigs", version=0, resources=[
            {"resource_type": TOPIC, "resource_name": name,
             "configs": [{"name": "retention.ms", "value": str(10**13)}]}
            for name in ("OLD", "beside")])
        self.assertEqual({each["resource_name"]: each["error_code"]
                          for each in answer["responses"]}, {"OLD": 0, "beside": 0})
        self.cluster.barrier()
        self.assertEqual(self.described("beside", "retention.ms"), str(10**13))

    def test_a_refused_change_leaves_the_retention_of_a_stream(self):
        client = self.client()
        client.create("KEPT", subjects=["kept"], num_replicas=3)
        second = {"name": "retention.ms", "value": "1000"}
        twice = [{"resource_type": TOPIC, "resource_name": "KEPT", "configs": [second]}] * 2
        answer = placed.kafka(self.cluster[1], "IncrementalAlterConfigs", resources=twice)
        self.assertEqual({each["error_code"] for each in answer["responses"]}, {INVALID_REQUEST})
        for configs in ([second, {"name": "leat.durability", "value": "fsync"}],
                        [{"name": "retention.ms", "value": "99"}],
                        [{"name": "cleanup.policy", "config_operation": DELETE, "value": None}]):
            with self.subTest(configs):
                self.assertEqual(self.alter("KEPT", *configs), INVALID_CONFIG)
        self.assertEqual(client.must("STREAM.INFO.KEPT")["config"]["max_age"], 0)

    def test_a_running_reader_applies_new_subjects_to_its_next_record(self):
        self.bind("renamed", "first.*")
        for leaves, (old, new) in enumerate((("first", "second"), ("second", "third"))):
            clients = [self.client(node) for node in self.cluster]
            olds = [client.subscribe(f"{old}.a") for client in clients]
            for client in clients:
                client.settle()
            self.assertEqual(self.change("renamed", SET, f"{new}.*"), 0)
            news = [client.subscribe(f"{new}.a") for client in clients]
            for client, sid in zip(clients, olds):
                if leaves:
                    client.unsubscribe(sid)
                client.settle()
            self.produce("renamed", f"{new}.a".encode(), new.encode())
            for client, sid in zip(clients, news):
                self.assertEqual(client.next(sid).data, new.encode())
                client.unsubscribe(sid)

    def test_the_setting_is_changed_like_any_other(self):
        self.bind("changed", "c.1")
        self.assertEqual((self.described("changed"), self.described("changed", "retention.ms")),
                         ("c.1", "86400000"))
        for operation, value, wanted in ((APPEND, "c.2, c.3", "c.1,c.2,c.3"),
                                         (SUBTRACT, "c.1", "c.2,c.3"), (DELETE, None, None),
                                         (SET, "c.4", "c.4")):
            self.assertEqual(self.change("changed", operation, value), 0)
            self.assertEqual(self.described("changed"), wanted)
        client = self.client(2)
        self.assertEqual((client.request("c.1").status, client.request("c.4").json()["offset"]),
                         ("503", 0))
        self.assertEqual(self.alter("changed", request="AlterConfigs"), 0)
        self.assertEqual((self.described("changed"), self.described("changed", "retention.ms")),
                         ("c.4", None))
        self.assertEqual(self.change("missing", SET, "c.5"), UNKNOWN_TOPIC)

    def test_alter_configs_keeps_the_settings_of_a_view(self):
        self.bind("sales", "sales")
        statement = "CREATE MATERIALIZED VIEW sold AS SELECT _value FROM sales"
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.cluster[1].http_port}/api/v1/sql",
            json.dumps({"sql": statement}).encode(), {"Content-Type": "application/json"})
        urllib.request.urlopen(request, timeout=trio.WAIT_S).close()
        self.cluster.barrier()
        kept = "retention.ms", "message.timestamp.before.max.ms", "unclean.leader.election.enable"
        before = [self.described("sold", name) for name in kept]
        self.assertEqual(self.alter("sold", {"name": "max.message.bytes", "value": "2000000"},
                                    request="AlterConfigs"), 0)
        self.assertEqual([self.described("sold", name) for name in (*kept, "max.message.bytes")],
                         ["-1", *before[1:], "2000000"])

    def test_a_refused_topic_is_unchanged_and_the_others_are_created(self):
        self.bind("first", "taken.>")
        self.assertNotIn("error", self.client().create("S", subjects=["stream.*"]))
        self.cluster.barrier()
        results = self.create(new_topic("r1", "taken.a"), new_topic("r2", "stream.a"),
                              new_topic("r3", "kafka.x"), new_topic("r4", "free"),
                              new_topic("r5", "free"), new_topic("first", "other"), version=4)
        self.assertEqual([code for code, _ in results],
                         [INVALID_CONFIG] * 3 + [0, INVALID_CONFIG, TOPIC_EXISTS])
        self.assertIn("'taken.a' overlaps with 'taken.>'", results[0][1])
        self.assertEqual(self.create(new_topic("r6", "tried"), validate_only=True)[0][0], 0)
        self.assertEqual([each for each in self.cluster.topics() if each[0] == "r"], ["r4"])
        self.cluster.barrier()
        self.assertEqual(self.change("first", SET, "free", {"name": "retention.ms", "value": "7"}),
                         INVALID_CONFIG)
        self.assertEqual((self.described("first"), self.described("first", "retention.ms")),
                         ("taken.>", "86400000"))
        self.assert_error(self.client().create("T", subjects=["taken.t"]), 10065)

    def test_a_topic_that_is_deleted_or_becomes_a_stream_passes_its_subjects_on(self):
        self.bind("old", "passed")
        placed.kafka(self.cluster[1], "DeleteTopics", topics=[{"name": "old"}])
        self.cluster.barrier()
        self.bind("new", "passed")
        client = self.client(3)
        self.assertEqual(client.request("passed").json()["stream"], "new")
        self.assertNotIn("error", client.create("new", subjects=["passed"], num_replicas=3,
                                                metadata={"leat.adopt": "true"}))
        self.cluster.barrier()
        self.assertEqual(client.request("passed").json(), {"stream": "new", "seq": 2})

    def test_nodes_that_race_do_not_bind_one_subject_twice(self):
        def create(node):
            return self.create(new_topic(f"contest{node}", "contested"), node=node)[0][0]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            codes = list(pool.map(create, (1, 2, 3)))
        self.cluster.barrier()
        self.assertLessEqual(codes.count(0), 1)
        self.assertEqual([self.described(f"contest{node}") for node in (1, 2, 3)],
                         [None if code else "contested" for code in codes])

    def test_subjects_outlast_a_leader_and_a_restart(self):
        self.bind("lasting", "lasting")
        self.cluster.kill(2)
        self.cluster.settle()
        self.assertEqual(self.client(1).store("lasting"), 1)
        self.cluster.restart(2)
        self.assertEqual(self.client(2).store("lasting"), 2)


class DeclaredTest(placed.Case):
    """The block kafka { topics } on the nodes of a cluster."""

    def declare(self, topics, *nodes):
        for node in nodes:
            self.cluster.configure(node, f"kafka {{ topics {{ {topics} }} }}")
            (node.folder / "leat.conf").write_text(node.config)
            count = "".join(node.lines).count("reloaded")
            node.process.send_signal(signal.SIGHUP)
            trio.until(lambda node=node, count=count: "".join(node.lines).count("reloaded") > count,
                       node.tail)

    def await_topic(self, subject, name, *nodes):
        """A message gets no answer while its subject is moving."""
        def is_stored(node):
            with jetstream.Client(node.nats_port, timeout_s=2) as client, \
                    contextlib.suppress(jetstream.NoAnswer):
                answer = client.request(subject)
                return not answer.status and answer.json().get("stream") == name
            return False
        for node in nodes or self.cluster:
            trio.until(lambda node=node: is_stored(node), node.tail)

    def test_they_are_replicated_and_follow_the_file(self):
        self.start(config='kafka { topics { a { partitions: 1, nats.subjects: "x.>" }\n'
                          'b { nats.subjects: "y.>", leat.durability: async } } }',
                   settings="default.replication.factor=3")
        self.await_topic("x.1", "a")
        self.await_topic("y.1", "b")
        self.assertEqual(len(self.cluster.partition("a").replicas), 3)
        for node in self.cluster:
            self.assertGreaterEqual(len(command.run(node.address, "consume", "a", "-e", "-f",
                                                    "%o\\n").out.split()), 3)

        self.cluster.config, node = "", self.cluster[2]
        self.declare('a { partitions: 2, retention.ms: 1234567, nats.subjects: "y.>" }\n'
                     'b { nats.subjects: "x.>" }', node)
        self.await_topic("x.1", "b")
        self.await_topic("y.1", "a")
        self.assertIn(("a", 1), self.cluster.partitions())
        self.assertIn("1234567", command.run(node.address, "topic", "config", "a").out)

        self.assertNotIn("error", self.client().create("S", num_replicas=3))
        self.cluster.barrier()
        self.declare("a { partitions: 1 }\nS { retention.ms: 1 }", node)
        for reason in "'a': the topic has 2 partitions", "'S': it is a JetStream stream":
            trio.until(lambda reason=reason: reason in "".join(node.lines), node.tail)

    def test_local_topics_stay_in_use_until_the_cluster_has_their_names(self):
        topics = 'wide { nats.subjects: "wide.a" }\nnarrow { nats.subjects: "narrow.>" }'
        self.cluster = self.enterContext(contextlib.closing(trio.Trio()))
        self.cluster.start_with_local_topics(topics)
        node = self.cluster[1]
        self.declare(topics, node)
        trio.until(lambda: "'narrow': node 1 has a local topic" in "".join(node.lines), node.tail)
        self.assertFalse({"wide", "narrow"} & set(self.cluster.topics()))
        self.declare('narrow { nats.subjects: "" }\nnext { nats.subjects: "narrow.>" }',
                     *self.cluster)
        self.await_topic("narrow.a", "next")
        other = self.cluster[2]
        self.declare('wide { nats.subjects: "" }\nnarrow { nats.subjects: "" }', other)
        trio.until(lambda: "".join(other.lines).count("applied created=0") == 2, other.tail)
        self.declare('narrow { nats.subjects: "other.>" }', node)
        client = self.client(node)
        self.await_topic("other.b", "narrow", node)
        self.declare("", *self.cluster)

        # A topic of the cluster hides the local one, whichever filter matches first.
        for name, subject, subjects in (("wide", "wide.a", "wide.>"),
                                        ("narrow", "other.a", "other.a")):
            self.assertIn("offset", client.request(subject, "local").json())
            answer = placed.kafka(self.cluster[2], "CreateTopics",
                                  topics=[new_topic(name, subjects)])
            self.assertEqual(answer["topics"][0]["error_code"], 0)
            self.cluster.barrier()
            self.assertEqual(client.request(subject, "shared").json()["offset"], 0, name)


if __name__ == "__main__":
    unittest.main()
