"""Benchmarks driven by ProducerPerformance and ConsumerPerformance, on one node and on three."""
# SPDX-License-Identifier: Apache-2.0
#
# The brokers of both sides are warmed up once, and then take turns at each load of the row. Every
# round starts the tool again, so the rate that it reports includes the warm-up of the client's JVM.
# CPU is that of the brokers, from the tool's start to its exit, without their JIT compilers.
import concurrent.futures
import contextlib
import functools
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any

import cluster
import disturbed
import floors
import kafka
import rounds
import usage
import warm

Load = Callable[[], warm.Measurement]
Round = dict[str, warm.Measurement]  # by side and part

TIMEOUT_S = 600
READY_S = 120
RECORD_BYTES = 100
TRANSACTION_RECORDS = 1000
TOOLS = "org.apache.kafka.tools"
WARM_LIMITS = 4  # the warm-ups of a row together may take this many times --warm-limit
METRICS = (("records_s", "records/s", 0), ("cpu_s_m", "CPU us/record", 3), usage.OWN_CPU,
           *usage.MEMORY)
# The options of bin/kafka-producer-perf-test.sh and bin/kafka-consumer-perf-test.sh.
JAVA = ["java", "-Xmx512m", *kafka.JAVA_OPTIONS]


class Brokers:
    """The running brokers of one side, and the loads on them."""

    def __init__(self, bench: Any, side: str, servers: Sequence[Any], ports: Sequence[int],
                 controllers: Sequence[Any] = ()) -> None:
        self.bench, self.side, self.servers, self.controllers = bench, side, servers, controllers
        self.address = ",".join(f"127.0.0.1:{port}" for port in ports)
        self.client = cluster.Cluster.client()
        self.contacts = {"bootstrap.servers": self.address, "log_level": 0}
        self.group_count = 0
        self.connection = f"--bootstrap-server {self.address}"  # the tools' options
        self.payload, self.record_bytes = f"--record-size {RECORD_BYTES}", RECORD_BYTES

    def create(self, topic: str, partitions: int) -> None:
        """Creates a topic with a replica on each broker, and waits until all are in sync."""
        admin = cluster.Cluster.client("admin")
        client = admin.AdminClient(self.contacts)
        replicas = len(self.servers)
        new = admin.NewTopic(topic, partitions, replicas,
                             config={"min.insync.replicas": str(min(replicas, 2))})
        until_s = time.monotonic() + READY_S
        while time.monotonic() < until_s:
            try:
                found = client.list_topics(timeout=10).topics.get(topic)
                if not found:
                    client.create_topics([new])[topic].result()
                elif sum(len(each.isrs) for each in found.partitions.values()) == (
                        partitions * replicas):
                    self.stored(topic, partitions)  # fails until every leader has its partition
                    return
            except self.client.KafkaException:
                pass  # a broker has not registered, or has not seen the topic yet
            time.sleep(0.2)
        raise self.bench.failed(f"the topic {topic} is not ready after {READY_S} s")

    def stored(self, topic: str, partitions: int) -> int:
        """Returns the sum of the high watermarks."""
        consumer = self.client.Consumer({**self.contacts, "group.id": "bench"})
        try:
            return sum(consumer.get_watermark_offsets(self.client.TopicPartition(topic, index),
                                                      timeout=30)[1] for index in range(partitions))
        finally:
            consumer.close()

    def meter(self) -> usage.Meter:
        return usage.Meter(self.side, self.servers, self.controllers)

    def run(self, tool: str, *each_arguments: str) -> tuple[list[str], usage.Meter]:
        """Runs a process of the tool for each list of arguments, all at once. Returns their output,
        and what the brokers used meanwhile."""
        def run_one(arguments: str) -> str:
            command = [*JAVA, "-cp", f"{kafka.jars_path(self.bench.arguments.build)}/*", tool,
                       *self.connection.split(), *arguments.split()]
            try:
                done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S,
                                      check=False)
            except subprocess.TimeoutExpired as error:
                raise self.bench.failed(f"{tool} timed out") from error
            if done.returncode != 0:
                raise self.bench.failed(f"{tool}: {(done.stdout + done.stderr).strip()[-300:]}")
            return done.stdout

        meter = self.meter()
        with concurrent.futures.ThreadPoolExecutor(len(each_arguments)) as pool:
            outputs = list(pool.map(run_one, each_arguments))
        return outputs, meter.stop()

    def new_group(self) -> str:
        self.group_count += 1
        return f"bench-{self.group_count}"

    def produce(self, topic: str, partitions: int, count: int,
                properties: str = "") -> warm.Measurement:
        """The high watermarks must advance by exactly `count`."""
        before = self.stored(topic, partitions)
        (out,), meter = self.run(f"{TOOLS}.ProducerPerformance",
                                 f"--topic {topic} --num-records {count} {self.payload} "
                                 f"--throughput -1 --command-property acks=all {properties}")
        total = re.search(rf"^{count} records sent, ([\d.]+) records/sec.*99\.9th", out, re.M)
        stored = self.stored(topic, partitions) - before
        if not total or stored != count:
            raise self.bench.failed(f"{stored} of {count} records were stored: {out[-300:]}")
        return {"records_s": float(total[1]), **meter.figures(count)}

    def consume(self, topic: str, count: int, options: str = "",
                group_count: int = 1) -> warm.Measurement:
        """Each new group must receive `count` records. The rate is the sum of theirs, without the
        time to join."""
        outputs, meter = self.run(f"{TOOLS}.ConsumerPerformance", *(
            f"--topic {topic} --num-records {count} --group {self.new_group()} --timeout 60000 "
            f"{options}" for _ in range(group_count)))
        total, rate = 0, 0.0
        for out in outputs:
            lines = [line.split(", ") for line in out.splitlines() if line.count(", ") > 5]
            found = dict(zip(*lines)) if len(lines) == 2 else {}
            received = int(found.get("data.consumed.in.nMsg", 0))
            size = float(found.get("data.consumed.in.MB", 0)) * kafka.MIB
            if received < count or abs(size - received * self.record_bytes) > kafka.KIB:
                raise self.bench.failed(f"{received} of {count} records arrived: {out[-300:]}")
            total, rate = total + received, rate + float(found["fetch.nMsg.sec"])
        return {"records_s": rate, **meter.figures(total)}

    def copy(self, source: str, target: str, count: int) -> warm.Measurement:
        """Copies records and their offsets in transactions. The target must grow by the records and
        a marker for each transaction. The rate includes the start of the tool."""
        before, began_s, group = self.stored(target, 1), time.monotonic(), self.new_group()
        (out,), meter = self.run(
            f"{TOOLS}.TransactionalMessageCopier",
            f"--input-topic {source} --input-partition 0 --output-topic {target} "
            f"--consumer-group {group} --transactional-id {group} --max-messages {count} "
            f"--transaction-size {TRANSACTION_RECORDS}")
        took_s, stored = time.monotonic() - began_s, self.stored(target, 1) - before
        if stored <= count:
            raise self.bench.failed(f"{stored} of {count} records were copied: {out[-300:]}")
        return {"records_s": count / took_s, **meter.figures(count)}

    def warmed(self, loads: dict[str, Load], primes: dict[str, Load]) -> dict[str, Load]:
        """Warms up the chosen loads in order, and returns them. See warm.up() for the primes."""
        out: dict[str, Load] = {}
        until_s = time.monotonic() + WARM_LIMITS * self.bench.arguments.warm_limit
        parts = list(filter(self.bench.has_part, loads))
        for index, part in enumerate(parts):
            print(f"bench: {self.side}: {part}", file=sys.stderr)
            facts = warm.up(self.bench, self.side, self.servers, loads[part], primes.get(part),
                            until_s=warm.share_of(until_s, len(parts) - index))
            out[part] = functools.partial(with_facts, loads[part], facts)
        return out


def with_facts(load: Load, facts: warm.Measurement) -> warm.Measurement:
    return {**load(), **facts}


def start(bench: Any, side: str, is_cluster: bool) -> Brokers:
    if is_cluster:
        nodes = cluster.Cluster(bench, side)
        return Brokers(bench, side, nodes.brokers(), [nodes.ports[node] for node in cluster.NODES],
                       [nodes.servers["controller"]])
    server, _ = dict(kafka.servers(bench))[side]()
    return Brokers(bench, side, [server], [bench.port])


class Alternating:
    """A row whose loads run on Leat and on Kafka in turn, while the other side is idle."""

    def loads(self, bench: Any, side: str) -> dict[str, Load]:
        """Starts the servers of a side, and returns each part of the row when it is warm."""
        raise NotImplementedError

    def floor_s_gb(self, bench: Any, part: str) -> float | None:
        """Returns the floor's CPU time for a gigabyte of the part's traffic, if it has a floor."""
        return None

    def round(self, bench: Any, sides: dict[str, dict[str, Load]]) -> Round:
        out = {}
        for part in next(iter(sides.values())):
            for side, loads in sides.items():
                os.sync()  # Kafka's writeback would otherwise slow down Leat's syncs
                found = out[f"{side}/{part}"] = loads[part]()
            if s_gb := self.floor_s_gb(bench, part):
                out[f"floor/{part}"] = floors.of_traffic(found, s_gb)
        return out

    @contextlib.contextmanager
    def prepared(self, bench: Any) -> Iterator[Callable[[], Round]]:
        names = list(filter(bench.has_side, cluster.SIDES))
        try:
            sides = {side: self.loads(bench.sibling(side, index), side)
                     for index, side in enumerate(names)}
            yield functools.partial(self.round, bench, sides)
        except cluster.Cluster.client().KafkaException as error:
            raise bench.failed(str(error)) from error
        finally:
            rounds.stop_servers(bench)
            for side in names:
                shutil.rmtree(bench.folder / side, ignore_errors=True)


class Perf(Alternating):
    """Produces `count` records a round to 1 and to 48 partitions, then consumes twice as many from
    the start of the single partition."""

    metrics = METRICS

    def __init__(self, is_cluster: bool, count: int) -> None:
        self.is_cluster, self.count = is_cluster, count

    def scaled(self, bench: Any) -> int:
        return max(round(self.count * bench.arguments.scale), 1000)

    def loads(self, bench: Any, side: str) -> dict[str, Load]:
        count = self.scaled(bench)
        brokers = start(bench, side, self.is_cluster)
        brokers.create("one", 1)
        brokers.create("many", 48)
        loads = {"produce, 1 partition": functools.partial(brokers.produce, "one", 1, count),
                 "produce, 48 partitions": functools.partial(brokers.produce, "many", 48, count),
                 "consume": functools.partial(brokers.consume, "one", 2 * count)}
        primes = {"produce, 48 partitions": functools.partial(brokers.produce, "many", 48, count,
                                                              "max.request.size=16384"),
                  "consume": functools.partial(brokers.consume, "one", count, "--fetch-size 16384")}
        if bench.has_part("consume"):  # the producer's warm-up adds at least one round
            missing = count if bench.has_part("produce, 1 partition") else 2 * count
            brokers.produce("one", 1, missing)
        return brokers.warmed(loads, primes)


class Produce(Perf):
    def loads(self, bench: Any, side: str) -> dict[str, Load]:
        brokers = start(bench, side, self.is_cluster)
        brokers.create("one", 1)
        load = functools.partial(brokers.produce, "one", 1, self.scaled(bench))
        return brokers.warmed({"produce, 1 partition": load}, {})

    def floor_s_gb(self, bench: Any, part: str) -> float:
        return floors.produce_s_gb(bench, 16 * kafka.KIB)


class Copy(Perf):
    def loads(self, bench: Any, side: str) -> dict[str, Load]:
        count = self.scaled(bench)
        brokers = start(bench, side, self.is_cluster)
        brokers.create("source", 1)
        brokers.create("target", 1)
        brokers.produce("source", 1, count)
        brokers.connection = f"--broker-list {brokers.address}"
        load = functools.partial(brokers.copy, "source", "target", count)
        return brokers.warmed({"transactional copy": load}, {})

    def floor_s_gb(self, bench: Any, part: str) -> float:
        """Half of the traffic is read, and half is written."""
        return (floors.fetch_s_gb(bench) + floors.produce_s_gb(bench, 16 * kafka.KIB)) / 2


ROWS = {
    "perf-copy": ("Kafka's tools, 1 node", Copy(False, 1_000_000)),
    "perf-slow-sync": ("Kafka's tools, sync of 1 ms",
                       disturbed.SlowSync(Produce(False, 3_000_000))),
    "perf-neighbour": ("Kafka's tools, busy neighbour",
                       disturbed.Neighbour(Produce(False, 3_000_000))),
    "perf-1-node": ("Kafka's tools, 1 node", Perf(False, 3_000_000)),
    "perf-3-nodes": ("Kafka's tools, 3 nodes", Perf(True, 2_000_000)),
}
