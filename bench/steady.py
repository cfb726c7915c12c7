"""Benchmarks with a fixed rate and consumers at the tail, driven by the Go client in steady/."""
# SPDX-License-Identifier: Apache-2.0
#
# The sides take turns as in perf.py. CPU is that of the brokers without their JIT compilers, from
# the end of the client's lead-in to its last record.
import dataclasses
import functools
import json
import pathlib
import shutil
import subprocess
import sys
import time
from typing import Any

import cluster
import perf
import usage
import warm

SOURCE = pathlib.Path(__file__).resolve().with_suffix("")
TIMEOUT_S = 600
ROUND_LENGTHS, MEASURED_LENGTHS = 2, 5  # multiples of --seconds
BACKLOG_RECORDS, BACKLOG_PARTITIONS = 4 << 20, 16
BEHIND_MS = 1000  # a server with a higher p99 has not kept up with the rate
METRICS = (("cpu_s_m", "CPU us/record", 1), usage.OWN_CPU, ("p50_ms", "p50 ms", 1),
           ("p99_ms", "p99 ms", 1), ("p999_ms", "p99.9 ms", 1),
           ("backlog_mb_s", "MB/s of backlog", 0), *usage.MEMORY)


def client_path(build: pathlib.Path) -> pathlib.Path:
    return build / "bench/steady-client"


def build_client(build: pathlib.Path) -> bool:
    if not shutil.which("go"):
        print("bench: the steady and flood-franz rows need go")
        return False
    return subprocess.run(["go", "build", "-buildvcs=false", "-o", client_path(build)], cwd=SOURCE,
                          check=False).returncode == 0


def client_version() -> str:
    words = (SOURCE / "go.mod").read_text().split()
    return f"franz-go {words[words.index('github.com/twmb/franz-go') + 1].lstrip('v')}"


class Client:
    """One process of the Go client, which verifies every record."""

    def __init__(self, brokers: perf.Brokers, **options: object) -> None:
        self.bench = brokers.bench
        options = {"brokers": brokers.address, "replicas": len(brokers.servers), **options}
        self.process = subprocess.Popen(
            [client_path(self.bench.arguments.build),
             *(f"-{name}={value}" for name, value in options.items())],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        with self.process:
            self.process.kill()

    def outcome(self) -> warm.Measurement:
        """Closes the client's input, which ends a load, and returns its result."""
        try:
            out, error = self.process.communicate(timeout=TIMEOUT_S)
        except subprocess.TimeoutExpired as expired:
            raise self.bench.failed("the steady client timed out") from expired
        if self.process.returncode != 0:
            raise self.bench.failed(error.strip()[-300:])
        return json.loads(out)


@dataclasses.dataclass
class Load:
    partitions: int
    rate: int

    @property
    def name(self) -> str:
        return f"{self.rate:,}/s, {self.partitions:,} partitions"

    def prepare(self, brokers: perf.Brokers) -> None:
        """Runs once, before the warm-up."""

    def meanwhile(self, brokers: perf.Brokers, seconds: int) -> warm.Measurement:
        """The measurement lasts until this returns."""
        time.sleep(seconds)
        return {}

    def run(self, brokers: perf.Brokers, lengths: int) -> warm.Measurement:
        arguments = brokers.bench.arguments
        with Client(brokers, topic=f"steady-{self.partitions}", partitions=self.partitions,
                    rate=max(round(self.rate * arguments.scale), 100)) as client:
            if not client.process.stdout.readline():
                client.outcome()  # raises the client's error
            meter = brokers.meter()
            more = self.meanwhile(brokers, lengths * arguments.seconds)
            meter.stop()
            found = {**client.outcome(), **more}
        return {**found, **meter.figures(found["records"] + more.get("backlog_records", 0))}


class CatchUp(Load):
    """Another process reads a backlog from the disk while the load continues. The CPU time of both
    is divided by the records of both."""

    @property
    def name(self) -> str:
        return f"{super().name}, catching up"

    @staticmethod
    def backlog(brokers: perf.Brokers, mode: str) -> warm.Measurement:
        count = max(round(BACKLOG_RECORDS * brokers.bench.arguments.scale), 1000)
        with Client(brokers, mode=mode, topic="backlog", partitions=BACKLOG_PARTITIONS,
                    backlog=count) as client:
            return client.outcome()

    def prepare(self, brokers: perf.Brokers) -> None:
        self.backlog(brokers, "fill")

    def meanwhile(self, brokers: perf.Brokers, seconds: int) -> warm.Measurement:
        found = self.backlog(brokers, "read")
        return {"backlog_records": found["records"], "backlog_mb_s": found["mb_s"]}

    def run(self, brokers: perf.Brokers, lengths: int) -> warm.Measurement:
        cluster.CatchUp.forget(brokers.bench.folder / "data")
        return super().run(brokers, lengths)


class Steady(perf.Alternating):
    """On three nodes, a ratio needs a Kafka that is warm and keeps up with the rate."""

    metrics = METRICS

    def __init__(self, is_cluster: bool, *loads: Load) -> None:
        self.is_cluster, self.all_loads = is_cluster, loads

    def measured(self, load: Load, brokers: perf.Brokers,
                 facts: warm.Measurement) -> warm.Measurement:
        found = {**load.run(brokers, MEASURED_LENGTHS), **facts}
        if facts:
            found["is_stable"] &= found["p99_ms"] < BEHIND_MS
            found["is_comparable"] = found["is_stable"] or not self.is_cluster
        return found

    def loads(self, bench: Any, side: str) -> dict[str, perf.Load]:
        out: dict[str, perf.Load] = {}
        brokers = perf.start(bench, side, self.is_cluster)
        loads = [load for load in self.all_loads if bench.has_part(load.name)]
        until_s = time.monotonic() + perf.WARM_LIMITS * bench.arguments.warm_limit
        for index, load in enumerate(loads):
            print(f"bench: {side}: {load.name}", file=sys.stderr)
            load.prepare(brokers)
            one_round = functools.partial(load.run, brokers, ROUND_LENGTHS)
            facts = warm.up(bench, side, brokers.servers, one_round,
                            until_s=warm.share_of(until_s, len(loads) - index))
            out[load.name] = functools.partial(self.measured, load, brokers, facts)
        return out


ROWS = {
    "steady-1-node": ("steady load, 1 node", Steady(
        False, Load(100, 20_000), Load(100, 1000), Load(1000, 20_000), CatchUp(100, 20_000))),
    "steady-3-nodes": ("steady load, 3 nodes", Steady(True, Load(100, 5000), Load(1000, 5000))),
}
