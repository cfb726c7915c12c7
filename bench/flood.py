"""Benchmarks in which franz-go or librdkafka loads one server at full speed."""
# SPDX-License-Identifier: Apache-2.0
#
# The server is pinned to one CPU, and the client to another. The sides take turns as in perf.py.
# Each measurement has a new topic, so that no backlog has been read before. The topic is then
# deleted, and the next measurement waits until the disk has finished that work.
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any

import cluster
import floors
import kafka
import perf
import results
import rounds
import steady
import usage
import warm

TIMEOUT_S = 300
DELETE_S = 60
QUIET_S, QUIET_WAIT_S = 0.2, 5  # the disk must be idle for the first, or the second must pass
OTHER_LOGS_BYTES = 1 << 20  # by which the internal topics may grow during a measurement
WARM_PART = 3  # a round of the warm-up has this fraction of the records
# Kafka would keep the files of a deleted topic for a minute.
KAFKA_SETTINGS = "log.segment.delete.delay.ms=200\nlog.initial.task.delay.ms=200\n"
METRICS = (("records_s", "records/s", 0), ("mb_s", "MB/s", 0), ("cpu_s_m", "CPU us/record", 3),
           usage.OWN_CPU, ("faults_mb", "minor faults/MB", 1), *usage.MEMORY,
           ("client_busy", "client's share of its CPU", 2))
TAIL, WRITTEN, COLD = "a consumer at the tail", "a backlog just written", "a backlog on disk"


@dataclasses.dataclass(frozen=True)
class Load:
    record_bytes: int
    records: int
    partitions: int = 16
    producers: int = 4
    window: int = 10_000  # the unacknowledged records of a producer
    reader: str = ""
    fetch_bytes: int = 8 << 20

    @property
    def name(self) -> str:
        size = "1 KB" if self.record_bytes == 1000 else f"{self.record_bytes} B"
        clients = f"{self.producers} {'waiting ' if self.window == 1 else ''}producers"
        spread = "" if self.partitions == 16 else f", {self.partitions} partitions"
        return f"{size}, {self.reader or clients}{spread}"

    @property
    def is_backlog(self) -> bool:
        return self.reader in (WRITTEN, COLD)

    def scaled(self, factor: float) -> "Load":
        each = max(round(self.records * factor / self.producers), 2)
        return dataclasses.replace(self, records=each * self.producers)


SMALL, LARGE = Load(100, 4_000_000), Load(1000, 1_500_000)
WAITING = Load(1000, 50_000, producers=200, window=1)
MAIN = (LARGE, SMALL, dataclasses.replace(LARGE, reader=WRITTEN),
        dataclasses.replace(LARGE, reader=COLD), WAITING)
MORE = (dataclasses.replace(LARGE, partitions=200), dataclasses.replace(SMALL, partitions=200),
        dataclasses.replace(LARGE, reader=TAIL))
# Thousands of small requests of both kinds; see warm.up().
PRIME = dataclasses.replace(WAITING, reader=WRITTEN, fetch_bytes=8 << 10)


def for_warm_up(loads: Sequence[Load]) -> list[Load]:
    """Returns the fewest loads that run the code of all. A backlog includes its producers, and a
    server cannot tell whether its files are in the page cache."""
    found = dict.fromkeys(dataclasses.replace(load, reader=WRITTEN) if load.is_backlog else load
                          for load in loads)
    return [load for load in found
            if load.reader or dataclasses.replace(load, reader=WRITTEN) not in found]


def log_bytes(folder: pathlib.Path) -> int:
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(f"{parent}/{name}").st_size if name.endswith(".log") else 0
    return total


def settle(folder: pathlib.Path) -> None:
    """Waits for the folder's disk, which discards the blocks of deleted files after the sync."""
    os.sync()
    device = folder.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    until_s, before = time.monotonic() + QUIET_WAIT_S, ""
    while counters.exists() and time.monotonic() < until_s:
        if before == (now := counters.read_text()):
            return
        before = now
        time.sleep(QUIET_S)


class Side:
    """One pinned server, and the loads of one client program on it."""

    def __init__(self, bench: Any, name: str, client: pathlib.Path) -> None:
        self.bench, self.name, self.client = bench, name, client
        self.topic, self.topic_count = "", 0
        if name == "leatd":
            server, _ = bench.leatd()
        else:
            server, _ = kafka.kafka(bench, kafka.SIDES[name] + KAFKA_SETTINGS, pinned=True)
        self.brokers = perf.Brokers(bench, name, [server], [bench.port])
        self.facts: warm.Measurement = {}

    def run_client(self, load: Load, mode: str) -> warm.Measurement:
        options = {"mode": mode, "brokers": self.brokers.address, "topic": self.topic,
                   "partitions": load.partitions, "records": load.records,
                   "record-bytes": load.record_bytes, "producers": load.producers,
                   "window": load.window, "fetch-bytes": load.fetch_bytes}
        meter = self.brokers.meter()
        try:
            done = subprocess.run(
                [self.client, *(f"--{name}={value}" for name, value in options.items())],
                capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                preexec_fn=lambda: os.sched_setaffinity(0, self.bench.generator_cpus))
        except subprocess.TimeoutExpired as error:
            raise self.bench.failed(f"{self.name}, {load.name}: the client timed out") from error
        meter.stop()
        if done.returncode != 0:
            raise self.bench.failed(f"{self.name}, {load.name}: {done.stderr.strip()[-300:]}")
        found, record_mb = json.loads(done.stdout), load.record_bytes / 1e6
        return {**found, **meter.figures(load.records), "mb_s": found["records_s"] * record_mb,
                "faults_mb": meter.faults / (load.records * record_mb)}

    def delete_topic(self, other_bytes: int) -> None:
        admin = cluster.Cluster.client("admin").AdminClient(self.brokers.contacts)
        admin.delete_topics([self.topic])[self.topic].result()
        until_s = time.monotonic() + DELETE_S
        while log_bytes(self.bench.folder / "data") > other_bytes + OTHER_LOGS_BYTES:
            if time.monotonic() > until_s:
                raise self.bench.failed(f"{self.name} keeps the files of a deleted topic")
            time.sleep(0.1)

    def run(self, load: Load) -> list[warm.Measurement]:
        """Returns the measurement of the producers, and then that of a backlog's consumer."""
        self.topic_count += 1
        self.topic, data = f"flood-{self.topic_count}", self.bench.folder / "data"
        self.brokers.create(self.topic, load.partitions)
        other_bytes = log_bytes(data)
        settle(data)
        found = [self.run_client(load, "flood-tail" if load.reader == TAIL else "flood")]
        if (stored := self.brokers.stored(self.topic, load.partitions)) != load.records:
            raise self.bench.failed(f"{self.name} stored {stored} of {load.records} records")
        if load.is_backlog:
            os.sync()  # Kafka's writeback would otherwise compete with its consumer
            if load.reader == COLD:
                cluster.CatchUp.forget(data)
            found.append(self.run_client(load, "flood-read"))
        self.delete_topic(other_bytes)
        return found

    def warm_up(self, loads: Sequence[Load]) -> None:
        """All loads share one warm-up, whose criterion uses their total CPU time."""
        def one_round() -> warm.Measurement:
            found = [each for load in for_warm_up(loads)
                     for each in self.run(load.scaled(1 / WARM_PART))]
            return {"cpu_s_m": sum(each["cpu_s_m"] * each["records"] for each in found)
                    / sum(each["records"] for each in found)}

        print(f"bench: {self.name}: warm-up", file=sys.stderr)
        prime = functools.partial(self.run, PRIME.scaled(self.bench.arguments.scale))
        self.facts = warm.up(self.bench, self.name, self.brokers.servers, one_round, prime)


class Flood:
    """`client` returns the client program for a build folder."""

    metrics = METRICS

    def __init__(self, client: Callable[[pathlib.Path], pathlib.Path], *loads: Load) -> None:
        self.client, self.loads = client, loads

    def chosen(self, bench: Any, side: str) -> list[Load]:
        """A flush for each write does not change how Kafka reads a backlog."""
        return [load.scaled(bench.arguments.scale) for load in self.loads
                if bench.has_part(load.name) and not (side == "kafka+flush" and load.is_backlog)]

    def round(self, bench: Any, sides: Sequence[Side]) -> perf.Round:
        out: perf.Round = {}
        loads = self.chosen(bench, "leatd")
        for load in loads:
            for side in sides:
                if load in self.chosen(bench, side.name):
                    found = out[f"{side.name}/{load.name}"] = {**side.run(load)[-1], **side.facts}
                    print(f"bench: {side.name}: {load.name}: {found['records_s']:,.0f} records/s, "
                          f"{found['cpu_s_m']:.3g} us of CPU", file=sys.stderr)
        settle(bench.folder)
        if bench.has_side("dd"):
            written, read = floors.disk(bench, reads=any(load.is_backlog for load in loads))
            out.update({f"dd/{load.name}": read if load.is_backlog else written for load in loads})
        return out

    @contextlib.contextmanager
    def prepared(self, bench: Any) -> Iterator[Callable[[], perf.Round]]:
        client = self.client(bench.arguments.build)
        if not client.exists():
            raise bench.failed(f"{client} does not exist; ./dev bench builds it")
        names = [name for name in ("leatd", *kafka.SIDES)
                 if bench.has_side(name) and self.chosen(bench, name)
                 and (name != "kafka+flush" or bench.arguments.flush)]
        try:
            sides = []
            for index, name in enumerate(names):
                sides.append(Side(bench.sibling(name, index), name, client))
                sides[-1].warm_up(self.chosen(bench, name))
            yield functools.partial(self.round, bench, sides) if sides else dict
        except cluster.Cluster.client().KafkaException as error:
            raise bench.failed(str(error)) from error
        finally:
            rounds.stop_servers(bench)
            for name in names:
                shutil.rmtree(bench.folder / name, ignore_errors=True)


def rdkafka_path(build: pathlib.Path) -> pathlib.Path:
    return build / "bench/bench_rdflood"


def rdkafka_version() -> str:
    return "librdkafka " + results.output("pkg-config", "--modversion", "rdkafka")


FRANZ_ROWS = {
    "flood-franz": ("franz-go at full speed", Flood(steady.client_path, *MAIN)),
    "flood-franz-more": ("franz-go at full speed", Flood(steady.client_path, *MORE)),
}
ROWS = {**FRANZ_ROWS,
        "flood-rdkafka": ("librdkafka at full speed", Flood(rdkafka_path, *MAIN, *MORE))}
