"""Objects and connections of all protocols come and go on three nodes, whose usage stays flat."""
# SPDX-License-Identifier: Apache-2.0
#
# usage: churn.py MINUTES
#
# The run has periods of equal length. Each protocol has a thread that repeats a visit, which checks
# its results and removes what it has created. The nodes are measured between two periods. The
# first half fills the caches, and the second half must not add to it.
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
import time
import unittest
import urllib.request

import confluent_kafka
import founded
import load
from confluent_kafka import admin

from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import postgres
from mqtt import client as mqtt

PERIODS, COUNT, TIMEOUT_S = 8, 20, 60 * case.SLOWER
PAYLOAD = b"x" * 1000
# Retention and compaction work within seconds instead of hours.
KAFKA = """log.retention.check.interval.ms: 2000
log.cleaner.backoff.ms: 2000
log.cleaner.delete.retention.ms: 2000
log.roll.ms: 10000
producer.id.expiration.ms: 20000
transactional.id.expiration.ms: 20000
offsets.topic.num.partitions: 3
transaction.state.log.num.partitions: 3
group.initial.rebalance.delay.ms: 0
"""
# The largest value of the last period: a factor of the largest in the first half, plus a constant.
LIMITS = {"MB of memory": (1.1, 2), "descriptors": (1.1, 10), "MB on disk": (1.1, 8),
          "ms for a PubAck": (2, 2)}


def size_on_disk(node):
    """Omits the controller's files, which Kafka keeps for a week."""
    size = 0
    for path in node.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            size += 0 if node.controller in path.parents else path.stat().st_blocks * 512
    return size


def open_files(node):
    """Counts the descriptors by their target, without the numbers in its name."""
    found = collections.Counter()
    names = {topic["id"]: topic["name"] for topic in node.report("?topics=1")["topics"]}
    for link in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            target = re.sub(r"(?<=/logs/).{22}", lambda id_: names.get(id_[0], id_[0]),
                            os.readlink(link).removeprefix(str(node.data)))
            found[re.sub(r"\d{4}\w*", "N", target)] += 1
    return found.most_common(4)


class ChurnTest(founded.FoundedCase):
    seconds = 0

    def node(self, name):
        node = super().node(name)
        node.mqtt_port, node.postgres_port = leatd.free_port(), leatd.free_port()
        node.args = ["--memory", "48m"]  # so that the caches are soon full
        configure = node.configure
        node.configure = lambda routes, more: configure(routes, more=(
            f'{more}\nmqtt {{ listen: 127.0.0.1:{node.mqtt_port} }}\n'
            f'postgres: "127.0.0.1:{node.postgres_port}"'))
        return node

    def at(self, turn):
        return self.nodes[turn % len(self.nodes)]

    def nats(self, turn):
        return jetstream.Client(self.at(turn).nats_port, timeout_s=TIMEOUT_S)

    def settings(self, turn, **more):
        return {**load.CLIENT, "bootstrap.servers": self.at(turn).address,
                "topic.metadata.refresh.fast.interval.ms": 20, **more}

    @contextlib.contextmanager
    def topic(self, name, turn):
        """Provides a topic with COUNT records of one transaction."""
        client = admin.AdminClient(self.settings(turn))
        client.create_topics([admin.NewTopic(name, 3, 3)], operation_timeout=30)[name].result()
        producer = confluent_kafka.Producer(self.settings(turn + 1, **{"transactional.id": name}))
        producer.list_topics(name, TIMEOUT_S)
        producer.init_transactions(TIMEOUT_S)
        producer.begin_transaction()
        errors = []
        for number in range(COUNT):
            producer.produce(name, json.dumps({"n": number}), partition=number % 3,
                             on_delivery=lambda error, _: errors.append(error))
        self.assertEqual((producer.flush(TIMEOUT_S), set(errors)), (0, {None}), name)
        producer.commit_transaction(TIMEOUT_S)
        del producer
        yield
        client.delete_topics([name], operation_timeout=30)[name].result()

    def visit_kafka(self, turn):
        name, found = f"k{turn}", []
        with self.topic(name, turn):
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
            self.assertEqual(sender.publish(f"to/{name}", PAYLOAD, retain=True), 0)
            with connect(2, name, clean=False) as device:  # its session ends with the connection
                self.assertEqual(device.next().payload, PAYLOAD)
            self.assertLess(sender.publish(f"to/{name}", b"", retain=True), mqtt.UNSPECIFIED)

    def visit_sql(self, turn):
        def post(statement):
            urllib.request.urlopen(f"http://127.0.0.1:{self.at(turn).http_port}/api/v1/sql",
                                   json.dumps({"sql": statement}).encode(), TIMEOUT_S).close()
        name = f"q{turn}"
        with self.topic(name, turn), contextlib.closing(
                postgres.Client(self.at(turn + 1).postgres_port)) as client:
            def total():
                return client.ask(postgres.query(f"SELECT total FROM v{turn}"))
            post(f"CREATE MATERIALIZED VIEW v{turn} AS SELECT sum(n) AS total FROM {name}")
            self.until(lambda: f"D:{sum(range(COUNT))}" in total(), total)
            post(f"DROP MATERIALIZED VIEW v{turn}")

    def period(self, visits):
        """Returns the usage afterwards, for each figure that of the node with the most."""
        def repeat(visit):
            while time.monotonic() < until_s:
                visit(next(visits[visit]))
        self.latencies, until_s = [], time.monotonic() + self.seconds / PERIODS
        with concurrent.futures.ThreadPoolExecutor(len(visits)) as pool:
            list(pool.map(repeat, visits))
        return dict(zip(LIMITS, (max(node.anonymous_bytes() for node in self.nodes) / 1e6,
                                 max(node.open_files() for node in self.nodes),
                                 max(map(size_on_disk, self.nodes)) / 1e6,
                                 statistics.median(self.latencies) * 1e3)))

    def test_usage_stays_flat(self):
        self.found(KAFKA)
        with self.nats(0) as client:
            client.must("STREAM.CREATE.LAST", {"name": "LAST", "subjects": ["last.>"],
                                               "num_replicas": 3, "max_msgs": 1000})
        visits = {getattr(self, name): itertools.count() for name in dir(self)
                  if name.startswith("visit_")}
        periods = []
        for _ in range(PERIODS):
            periods.append(self.period(visits))
            print(", ".join(f"{value:.1f} {name}" for name, value in periods[-1].items()),
                  open_files(self.nodes[0]), flush=True)
        print(", ".join(f"{visit.__name__}: {next(turns)}" for visit, turns in visits.items()))
        for name, (factor, more) in LIMITS.items():
            with self.subTest(name):
                before = max(each[name] for each in periods[:PERIODS // 2])
                self.assertLessEqual(periods[-1][name], before * factor + more)


if __name__ == "__main__":
    ChurnTest.seconds = 60 * float(sys.argv.pop(1))
    unittest.main()
