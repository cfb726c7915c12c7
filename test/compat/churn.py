"""Objects and connections of all protocols come and go on three nodes, whose usage stays flat."""
# SPDX-License-Identifier: Apache-2.0
#
# usage: churn.py MINUTES
#
# The run has periods of equal length. Each protocol has a thread that repeats a visit, which checks
# its results and removes what it has created. A figure of a period is the median of its samples,
# because memory and files swing with each checkpoint and cleaning. The first half fills the caches,
# and the second half must not add to it. Filling takes five minutes: the journal grows to half of
# its limit, and a node connects to another for each kind of request.
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import statistics
import sys
import threading
import time
import unittest
import urllib.request

import confluent_kafka
from confluent_kafka import admin

from lib import api
from lib import case
from lib import command
from lib import dead_letters
from lib import jetstream
from lib import leatd
from lib import postgres
from lib.compat import founded
from lib.compat import load
from lib.mqtt import client as mqtt

PERIODS, COUNT, TIMEOUT_S = 8, 20, 60 * case.SLOWER
INTERVAL_S = 2  # the shortest time from the start of a visit to that of the next
SAMPLE_S = 4
PAYLOAD = b"x" * 1000
# The log of MQTT is cleaned after 16 MiB, which must take much less time than half of the run.
MQTT_PAYLOAD = b"x" * 400_000
TOPIC = 2  # a resource type
# Retention and compaction work within seconds instead of hours.
KAFKA = """log.retention.check.interval.ms: 2000
log.cleaner.backoff.ms: 2000
log.cleaner.min.cleanable.ratio: 0.01
log.cleaner.delete.retention.ms: 2000
log.roll.ms: 10000
producer.id.expiration.ms: 20000
transactional.id.expiration.ms: 20000
offsets.topic.num.partitions: 3
transaction.state.log.num.partitions: 3
share.coordinator.state.topic.num.partitions: 3
group.initial.rebalance.delay.ms: 0
"""
# The largest value of the last period: a factor of the largest in the first half, plus a constant.
LIMITS = {"MB of memory": (1.1, 2), "MB of the budget": (1.1, 2), "descriptors": (1.1, 10),
          "MB on disk": (1.1, 8), "ms for a PubAck": (2, 2), "ms for all visits": (2, 0)}
# These gauges are 0 between two periods.
OBJECTS = ("groups", "mqtt_queued_messages", "mqtt_retained_messages", "mqtt_sessions",
           "nats_connections", "nats_subscriptions", "postgres_connections")
DELETED = "logs/deleted"


def http(node, path, body=None):
    return urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}", body, TIMEOUT_S)


def gauges(node):
    with http(node, "/metrics") as page:
        found = re.findall(r"^leat_(\w+) (\S+)$", page.read().decode(), re.MULTILINE)
    return collections.Counter({name: float(value) for name, value in found})


def file_kinds(node):
    """Returns a function that gives the topic of a path, or else its top directory."""
    names = {topic["id"]: topic["name"] for topic in node.report("?topics=1")["topics"]}

    def kind(path):
        top, *rest = path.relative_to(node.data).parts
        return f"logs/{names.get(rest[0][:22], 'deleted')}" if top == "logs" and rest else top
    return kind


def disk_use(node):
    """Omits the controller's files, which Kafka keeps for a week."""
    found, kind = collections.Counter(), file_kinds(node)
    for folder, _, names in os.walk(node.data):
        for path in (pathlib.Path(folder, name) for name in ("", *names)):
            with contextlib.suppress(FileNotFoundError):
                if path != node.data:
                    found[kind(path)] += path.stat().st_blocks * 512 / 1e6
    del found[node.controller.name]
    return found


def descriptors(node):
    """Counts files by their kind, and sockets by their listener."""
    ports = {node.port: "Kafka", node.nats_port: "NATS", node.http_port: "HTTP",
             node.mqtt_port: "MQTT", node.postgres_port: "PostgreSQL", node.route_port: "routes",
             node.route_port + 2: "from brokers"}
    process = pathlib.Path(f"/proc/{node.process.pid}")
    rows = map(str.split, (process / "net/tcp").read_text(encoding="ascii").splitlines()[1:])
    sockets = {f"socket:[{row[9]}]": ports.get(int(row[1][-4:], 16), "outgoing") for row in rows}
    found, kind = collections.Counter(), file_kinds(node)
    for link in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            target = link.readlink()
            found[kind(target) if node.data in target.parents
                  else sockets.get(str(target), re.sub(r":\[\d+]", "", str(target)))] += 1
    return found


def usage(node):
    """Returns the parts of each figure."""
    now, anonymous = gauges(node), node.anonymous_bytes() / 1e6
    budget, sessions = now["memory_bytes"] / 1e6, now["mqtt_memory_bytes"] / 1e6
    maps = pathlib.Path(f"/proc/{node.process.pid}/smaps").read_text(encoding="utf-8")
    heap = sum(map(int, re.findall(r"(?s)\[heap].*?Anonymous: +(\d+)", maps))) * 1024 / 1e6
    return {"MB of memory": {"heap": heap, "large blocks and stacks": anonymous - heap},
            "MB of the budget": {"MQTT": sessions, "other": budget - sessions},
            "descriptors": descriptors(node), "MB on disk": disk_use(node)}


def leftovers(node):
    now = gauges(node)
    return ({name: now[name] for name in OBJECTS if now[name]},
            disk_use(node)[DELETED], descriptors(node)[DELETED],
            list((node.data / "continuous").glob("*")))


def total(parts):
    return sum(parts.values())


def median(samples):
    return sorted(samples, key=total)[len(samples) // 2]


def describe(parts):
    """Formats a figure with its parts, the largest first."""
    shown = [f"{name} {round(value, 2):g}"
             for name, value in collections.Counter(parts).most_common() if abs(value) >= 0.01]
    return f"{total(parts):.1f} ({', '.join(shown)})"


class ChurnTest(founded.FoundedCase):
    seconds = 0

    def node(self, name):
        node = super().node(name)
        node.mqtt_port, node.postgres_port = leatd.free_port(), leatd.free_port()
        node.args = ["--memory", "48m"]  # so that the caches are soon full
        configure = node.configure
        node.configure = lambda routes, more: configure(routes, more=(
            f'{more}\nmqtt {{ listen: 127.0.0.1:{node.mqtt_port} }}\n'
            f'postgres: "127.0.0.1:{node.postgres_port}"\nmax_closed_clients: 100'))
        return node

    def at(self, turn):
        return self.nodes[turn % len(self.nodes)]

    def nats(self, turn):
        return jetstream.Client(self.at(turn).nats_port, timeout_s=TIMEOUT_S)

    def kafka(self, broker):
        return api.Client(self.brokers[broker].port, TIMEOUT_S)

    def coordinator(self, group, turn):
        def find():
            with api.Client(self.at(turn).port, TIMEOUT_S) as client:
                answer = client.ask("FindCoordinator", 3, key=group)
            return not answer["error_code"] and self.kafka(answer["node_id"])
        return self.until(find)

    def settings(self, turn, **more):
        return {**load.CLIENT, "bootstrap.servers": self.at(turn).address,
                "topic.metadata.refresh.fast.interval.ms": 20, **more}

    @contextlib.contextmanager
    def topic(self, name, turn):
        """Provides an empty topic, and the leader of its partition 0. All nodes know the topic:
        librdkafka 2.0 fails its queued records if a node that lags behind denies that it exists."""
        client = admin.AdminClient(self.settings(turn))
        client.create_topics([admin.NewTopic(name, 3, 3)], operation_timeout=30)[name].result()
        for node in self.nodes:
            with api.Client(node.port, TIMEOUT_S) as asked:
                partitions = self.until(lambda asked=asked: asked.ask(
                    "Metadata", 12, topics=[{"name": name}], allow_auto_topic_creation=False)
                    ["topics"][0]["partitions"])
        yield next(each["leader_id"] for each in partitions if each["partition_index"] == 0)
        client.delete_topics([name], operation_timeout=30)[name].result()

    def produce(self, name, turn, **settings):
        """Writes COUNT records, in one transaction if the settings have an id for it."""
        producer = confluent_kafka.Producer(self.settings(turn + 1, **settings))
        producer.list_topics(name, TIMEOUT_S)
        if "transactional.id" in settings:
            producer.init_transactions(TIMEOUT_S)
            producer.begin_transaction()
        errors = []
        for number in range(COUNT):
            producer.produce(name, json.dumps({"n": number}), partition=number % 3,
                             on_delivery=lambda error, _: errors.append(error))
        self.assertEqual((producer.flush(TIMEOUT_S), set(errors)), (0, {None}), name)
        if "transactional.id" in settings:
            producer.commit_transaction(TIMEOUT_S)

    def join(self, client, request, group, topic, **fields):
        """Waits for the member's assignment, and returns its epoch."""
        epoch = 0

        def beat():
            nonlocal epoch
            answer = client.ask(request, group_id=group, member_id="m", member_epoch=epoch,
                                subscribed_topic_names=[topic], **fields)
            epoch = epoch if answer["error_code"] else answer["member_epoch"]
            return (answer["assignment"] or {}).get("topic_partitions")
        self.until(beat)
        return epoch

    def leave(self, client, request, group):
        """Also deletes the group."""
        answer = client.ask(request, group_id=group, member_id="m", member_epoch=-1)
        (result,) = client.ask("DeleteGroups", 2, groups_names=[group])["results"]
        self.assertEqual((answer["error_code"], result["error_code"]), (0, 0), group)

    def visit_transaction(self, turn):
        """A classic group reads the records."""
        name, found = f"k{turn}", []
        with self.topic(name, turn):
            self.produce(name, turn, **{"transactional.id": name})
            with contextlib.closing(confluent_kafka.Consumer(self.settings(
                    turn + 2, **{"group.id": name, "auto.offset.reset": "earliest"}))) as consumer:
                def has_all():
                    found.extend(json.loads(each.value())["n"]
                                 for each in consumer.consume(COUNT, 0.05) if not each.error())
                    return len(found) >= COUNT
                consumer.subscribe([name])
                self.until(has_all)
            self.assertEqual(sorted(found), [*range(COUNT)])
            done = command.run(self.at(turn).address, "group", "delete", name, "--yes")
            self.assertEqual(done.code, command.OK, done.err)

    def visit_groups(self, turn):
        """A consumer group of the new protocol and a share group use the records of a producer
        without transactions. The share session is abandoned."""
        name, shared = f"g{turn}", f"s{turn}"
        with self.topic(name, turn) as broker:
            self.produce(name, turn, **{"enable.idempotence": turn % 2 == 0})
            with self.coordinator(name, turn) as client:
                epoch = self.join(client, "ConsumerGroupHeartbeat", name, name,
                                  rebalance_timeout_ms=30000, topic_partitions=[])
                (topic,) = client.ask(
                    "OffsetCommit", 9, group_id=name, member_id="m",
                    generation_id_or_member_epoch=epoch,
                    topics=[{"name": name, "partitions": [{"committed_offset": 1}]}])["topics"]
                self.assertEqual(topic["partitions"][0]["error_code"], 0)
                self.leave(client, "ConsumerGroupHeartbeat", name)
            with self.coordinator(shared, turn) as client, self.kafka(broker) as leader:
                group, last = dead_letters.Group(client, shared, name), (COUNT - 1) // 3
                self.join(client, "ShareGroupHeartbeat", shared, name)
                group.connect(leader)
                self.assertEqual(group.take(), [(0, last, 1)])
                group.acknowledge((0, last, dead_letters.ACCEPT))
                self.leave(client, "ShareGroupHeartbeat", shared)

    def visit_core_nats(self, turn):
        """The subscriptions end with their connections."""
        with self.nats(turn) as asker, self.nats(turn + 1) as worker, self.nats(turn + 2) as tap:
            queue = worker.subscribe(f"c{turn}.*", f"q{turn}")
            wildcard = tap.subscribe(f"c{turn}.>")
            for client in (worker, tap):
                self.until(lambda client=client: asker.publish(f"c{turn}.probe") or any(
                    each.subject == f"c{turn}.probe" for each in client.settle()))
            for number in range(COUNT):
                sid = asker.ask(f"c{turn}.{number}", PAYLOAD)
                while not tap.next(wildcard).reply:
                    pass
                while not (request := worker.next(queue)).reply:
                    pass
                worker.publish(request.reply, request.subject)
                self.assertEqual(asker.next(sid).data.decode(), f"c{turn}.{number}")

    def visit_key_value(self, turn):
        """The server must remove the consumer of the watcher."""
        keys = [f"$KV.keys.{turn}.{number}" for number in range(COUNT)]
        with self.nats(turn) as writer, self.nats(turn + 1) as watcher:
            sid = watcher.subscribe(f"watch.{turn}")
            watcher.must("CONSUMER.CREATE.KV_keys", {"stream_name": "KV_keys", "config": {
                "deliver_subject": f"watch.{turn}", "filter_subject": f"$KV.keys.{turn}.*",
                "deliver_policy": "last_per_subject", "ack_policy": "none", "num_replicas": 1,
                "mem_storage": True, "inactive_threshold": 5 * 10**9}})
            for key in keys:
                self.assertNotIn("error", writer.request(key, PAYLOAD).json())
            self.assertEqual([watcher.next(sid).subject for _ in keys], keys)
            self.until(lambda: watcher.request(
                f"$JS.API.DIRECT.GET.KV_keys.{keys[-1]}").data == PAYLOAD)
            self.assertEqual(writer.must("STREAM.PURGE.KV_keys",
                                         {"filter": f"$KV.keys.{turn}.*"})["purged"], COUNT)

    def visit_http(self, turn):
        name = f"h{turn}"
        with self.topic(name, turn):
            for number in range(9):  # each partition through each node
                http(self.at(number), f"/api/v1/publish?topic={name}&partition={number // 3}",
                     json.dumps({"n": number}).encode()).close()
            with http(self.at(turn), f"/api/v1/events?topic={name}&from=start") as events:
                rows = (json.loads(line[5:]) for line in events if line.startswith(b"data:"))
                self.assertEqual(sorted(row["n"] for row in itertools.islice(rows, 9)), [*range(9)])
        self.assertEqual(gauges(self.at(turn))["cluster_nodes"], 3)

    def visit_jetstream(self, turn):
        name = f"S{turn}"
        with self.nats(turn) as writer, self.nats(turn + 1) as reader:
            writer.must(f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3})
            for _ in range(COUNT):
                self.assertNotIn("error", writer.request(name, PAYLOAD).json())
            reader.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
                "durable_name": "c", "ack_policy": "explicit"}})
            messages, _ = reader.pull(name, "c", COUNT, TIMEOUT_S)
            self.assertEqual([each.data for each in messages], [PAYLOAD] * COUNT)
            for message in messages:
                reader.request(message.reply)
            reader.must(f"STREAM.DELETE.{name}")

    def visit_lasting_stream(self, turn):
        """Also makes a consumer that the server must remove."""
        with self.nats(turn) as client:
            for number in range(10 * COUNT):
                began_s = time.monotonic()
                self.assertNotIn("error", client.request(f"last.{turn}.{number}", PAYLOAD).json())
                self.latencies.append(time.monotonic() - began_s)
            client.must("CONSUMER.CREATE.LAST", {"stream_name": "LAST", "config": {
                "ack_policy": "explicit", "inactive_threshold": 10**9}})

    def visit_mqtt(self, turn):
        def connect(offset, name="", **options):
            client = mqtt.Client(self.at(turn + offset).mqtt_port)
            self.assertEqual(client.log_in(name, **options).reason, 0)
            return contextlib.closing(client)
        name = f"d{turn}"
        with connect(0, name, session_expiry=600) as device:
            self.assertEqual(device.ask_for(f"to/{name}", 1), 1)
            device.leave()
        with connect(1) as sender:
            self.assertEqual(sender.publish(f"to/{name}", MQTT_PAYLOAD, retain=True), 0)
            with connect(2, name, clean=False) as device:  # its session ends with the connection
                self.assertEqual(device.next().payload, MQTT_PAYLOAD)
            self.assertLess(sender.publish(f"to/{name}", b"", retain=True), mqtt.UNSPECIFIED)

    def visit_sql(self, turn):
        def post(statement):
            http(self.at(turn), "/api/v1/sql", json.dumps({"sql": statement}).encode()).close()
        name = f"q{turn}"
        with self.topic(name, turn), contextlib.closing(
                postgres.Client(self.at(turn + 1).postgres_port)) as client:
            def read():
                return client.ask(postgres.query(f"SELECT total FROM v{turn}"))
            self.produce(name, turn, **{"transactional.id": name})
            post(f"CREATE MATERIALIZED VIEW v{turn} AS SELECT sum(n) AS total FROM {name}")
            self.until(lambda: f"D:{sum(range(COUNT))}" in read(), read)
            post(f"DROP MATERIALIZED VIEW v{turn}")

    def prepare(self):
        self.found(KAFKA)
        self.brokers = {node.report()["node_id"]: node for node in self.nodes}
        with self.nats(0) as client:
            client.must("STREAM.CREATE.LAST", {"name": "LAST", "subjects": ["last.>"],
                                               "num_replicas": 3, "max_msgs": 1000})
            client.must("STREAM.CREATE.KV_keys", {
                "name": "KV_keys", "subjects": ["$KV.keys.>"], "num_replicas": 3,
                "max_msgs_per_subject": 1, "allow_direct": True, "discard": "new"})
        # The state of share groups is trimmed after 8 MiB, which would be thousands of segments.
        self.visit_groups(0)
        with api.Client(self.at(0).port, TIMEOUT_S) as client:
            self.assertEqual(dead_letters.configure(
                client, "__share_group_state", {"segment.ms": "86400000"}, TOPIC)[0], 0)

    def period(self, visits):
        """Returns the parts of each figure, from the node with the most."""
        def repeat(name):
            times_s = []
            while (began_s := time.monotonic()) < until_s and not has_failed.is_set():
                try:
                    getattr(self, f"visit_{name}")(next(visits[name]))
                except BaseException:
                    has_failed.set()
                    raise
                times_s.append(time.monotonic() - began_s)
                has_failed.wait(INTERVAL_S - times_s[-1])
            return times_s
        self.latencies, until_s = [], time.monotonic() + self.seconds / PERIODS
        has_failed, samples = threading.Event(), []
        with concurrent.futures.ThreadPoolExecutor(len(visits)) as pool:
            threads = {name: pool.submit(repeat, name) for name in visits}
            while concurrent.futures.wait(threads.values(), SAMPLE_S).not_done:
                samples.append([usage(node) for node in self.nodes])
        times_s = {name: thread.result() for name, thread in threads.items()}
        for node in self.nodes:
            case.eventually_equal(lambda node=node: leftovers(node), ({}, 0, 0, []), TIMEOUT_S, 0.2)
        return {**{name: max((median([each[name] for each in series]) for series in zip(*samples)),
                             key=total) for name in samples[0][0]},
                "ms for a PubAck": {"median": statistics.median(self.latencies) * 1e3},
                "ms for all visits": {name: round(statistics.median(each) * 1e3)
                                      for name, each in times_s.items()}}

    def test_usage_stays_flat(self):
        self.prepare()
        visits = {name.removeprefix("visit_"): itertools.count(1) for name in dir(self)
                  if name.startswith("visit_")}
        periods = []
        for number in range(1, PERIODS + 1):
            periods.append(self.period(visits))
            print(f"period {number}", *(f"  {name}: {describe(parts)}"
                                        for name, parts in periods[-1].items()),
                  sep="\n", flush=True)
        print("visits:", describe({name: next(turns) - 1 for name, turns in visits.items()}))
        for name, (factor, more) in LIMITS.items():
            with self.subTest(name):
                before = max((each[name] for each in periods[:PERIODS // 2]), key=total)
                growth = collections.Counter(periods[-1][name])
                growth.subtract(before)
                self.assertLessEqual(total(periods[-1][name]), total(before) * factor + more,
                                     f"it has grown by {describe(growth)}")


if __name__ == "__main__":
    ChurnTest.seconds = 60 * float(sys.argv.pop(1))
    unittest.main()
