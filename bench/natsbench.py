"""Benchmarks driven by `nats bench`: leatd and nats-server in turn, with their default settings."""
# SPDX-License-Identifier: Apache-2.0
#
# Nothing is pinned, and both servers may use every CPU. A fifth of the load runs first as a
# warm-up. The rate is the one that the tool reports. CPU is the server's, from the tool's start to
# its exit.
import csv
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
from typing import Any

import jetstream
import nats

VERSION = "0.5.1"
TIMEOUT_S = 600
READY_S = 30
WARM_PART = 5
STREAM, BUCKET, CONSUMER = "benchstream", "KV_benchbucket", "nats-bench"  # the tool's defaults
SUBJECTS = 100_000
METRICS = (("records_s", "messages/s", 0), ("cpu_s_m", "CPU us/message", 2))
ASYNC = "js pub async bench --create --storage file --batch 500"
SYNC = "js pub sync bench --create --storage file"
PUT = "kv put --storage file --clients 16"


def tool_path(build: pathlib.Path) -> pathlib.Path:
    """Returns the nats tool that LEAT_NATS_TOOL names, or the one that fetch_tools() builds."""
    return pathlib.Path(os.environ.get("LEAT_NATS_TOOL") or build / "nats-server/nats")


def fetch_tools(build: pathlib.Path) -> bool:
    """Builds the nats tool and nats-server with Go, unless they are present."""
    if not nats.peer_path(build):
        nats.fetch_peer(build)
    if not tool_path(build).exists() and shutil.which("go"):
        subprocess.run(["go", "install", f"github.com/nats-io/natscli/nats@v{VERSION}"],
                       env={**os.environ, "GOBIN": str(build / "nats-server")}, check=False)
    if tool_path(build).exists() and nats.peer_path(build):
        return True
    print("bench: the natsbench rows need go, or LEAT_NATS_TOOL and LEAT_NATS_SERVER")
    return False


class Tool:
    """The nats tool, directed at the server under test whatever the user's context says."""

    def __init__(self, bench: Any) -> None:
        self.bench = bench
        unset = [f"--unset={name}" for name in os.environ if name.startswith("NATS_")]
        self.command = ["env", *unset, str(tool_path(bench.arguments.build)), "--no-context",
                        "--server", f"127.0.0.1:{bench.nats_port}"]

    def run(self, *arguments: str) -> str:
        try:
            done = subprocess.run([*self.command, *arguments], capture_output=True, text=True,
                                  timeout=TIMEOUT_S, check=False)
        except subprocess.TimeoutExpired as error:
            raise self.bench.failed(f"nats {' '.join(arguments)}: timed out") from error
        # After a disconnect or an empty value, the tool only prints a warning.
        if done.returncode != 0 or re.search("warning|error", done.stderr, re.IGNORECASE):
            raise self.bench.failed(f"nats {' '.join(arguments)}: {done.stderr.strip()[-300:]}")
        return done.stdout

    def api(self, subject: str) -> dict[str, Any]:
        response = json.loads(self.run("request", "--raw", f"$JS.API.{subject}", ""))
        if "error" in response:
            raise self.bench.failed(f"{subject}: {response['error']}")
        return response

    def load(self, arguments: str, count: int) -> float:
        """Runs `nats bench` and returns its rate. The clients must have moved `count` messages."""
        file = self.bench.folder / "natsbench.csv"
        out = self.run("bench", *arguments.split(), "--msgs", str(count), "--size", "128B",
                       "--no-progress", "--csv", str(file))
        moved = sum(int(line["MsgCount"]) for line in csv.DictReader(file.read_text().splitlines()))
        rate = re.search(r"stats: ([\d,]+) msgs/sec", out)
        if not rate or moved < count:
            raise self.bench.failed(f"nats bench moved {moved} of {count} messages: {out[-300:]}")
        return float(rate[1].replace(",", ""))

    def expect(self, what: str, found: int, wanted: int) -> None:
        if found != wanted:
            raise self.bench.failed(f"{what}: {found}, expected {wanted}")


class Load:
    """One command of `nats bench`. The tool waits for each message and fails on an error.
    `before` is a command that stores the messages first."""

    metrics = METRICS
    has_sync = False

    def __init__(self, arguments: str, count: int, before: str = "") -> None:
        self.arguments, self.count, self.before = arguments, count, before

    def prepare(self, tool: Tool, count: int) -> None:
        if self.before:
            tool.load(self.before, count)
        tool.load(self.arguments, count // WARM_PART)

    def verify(self, tool: Tool, count: int) -> None:
        """Compares the server's state after the measurement with the load."""

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        out = {}
        count = max(round(self.count * bench.arguments.scale), 1000)
        for side, (command, _) in jetstream.servers(bench, self.has_sync,
                                                    len(bench.all_cpus)).items():
            bench.fresh_data()
            server = bench.launch(command, pinned=False)
            nats.await_info(bench, server)
            tool = Tool(bench)
            self.prepare(tool, count)
            before_s = server.cpu_s()
            rate = tool.load(self.arguments, count)
            out[side] = {"records": count, "records_s": rate,
                         "cpu_s_m": (server.cpu_s() - before_s) / count * 1e6}
            self.verify(tool, count)
            for each in reversed(list(bench.servers)):
                each.stop()
        return out


class Publish(Load):
    """The stream must hold every message of the warm-up and of the measurement."""

    def __init__(self, arguments: str, count: int, subjects: int = 1,
                 has_sync: bool = False) -> None:
        super().__init__(arguments, count)
        self.subjects, self.has_sync = subjects, has_sync

    def verify(self, tool: Tool, count: int) -> None:
        state = tool.api(f"STREAM.INFO.{STREAM}")["state"]
        tool.expect("messages in the stream", state["messages"], count + count // WARM_PART)
        tool.expect("subjects in the stream", state["num_subjects"], min(count, self.subjects))


class Put(Load):
    """Each put has its own key; a fifth of them replace a value from the warm-up."""

    def verify(self, tool: Tool, count: int) -> None:
        state = tool.api(f"STREAM.INFO.{BUCKET}")["state"]
        tool.expect("revisions of the bucket", state["last_seq"], count + count // WARM_PART)
        tool.expect("keys in the bucket", state["messages"], count)


class Consume(Load):
    """A new durable consumer must deliver each message once, and record its acknowledgement."""

    def prepare(self, tool: Tool, count: int) -> None:
        super().prepare(tool, count)
        tool.api(f"CONSUMER.DELETE.{STREAM}.{CONSUMER}")

    def verify(self, tool: Tool, count: int) -> None:
        info = tool.api(f"CONSUMER.INFO.{STREAM}.{CONSUMER}")
        tool.expect("deliveries", info["delivered"]["consumer_seq"], count)
        tool.expect("acknowledged messages", info["ack_floor"]["stream_seq"], count)


class Request(Load):
    """A second process of the tool responds. The requester checks each response."""

    def prepare(self, tool: Tool, count: int) -> None:
        tool.bench.launch([*tool.command, "bench", "service", "serve", "bench", "--no-progress"],
                          pinned=False)
        until_s = time.monotonic() + READY_S
        while tool.run("request", "--raw", "bench", "").strip() != "ok":
            if time.monotonic() > until_s:
                raise tool.bench.failed("nats bench service serve does not respond")
        super().prepare(tool, count)


ROWS = {
    "natsbench-async": ("js pub async, one subject", Publish(ASYNC, 500_000)),
    "natsbench-async-subjects": ("js pub async, 100,000 subjects", Publish(
        f"{ASYNC} --multisubject --multisubjectmax {SUBJECTS}", 500_000, SUBJECTS)),
    "natsbench-async-dedup": ("js pub async --dedup", Publish(f"{ASYNC} --dedup", 500_000)),
    "natsbench-sync-1": ("js pub sync, 1 client", Publish(SYNC, 10_000, has_sync=True)),
    "natsbench-sync-32": ("js pub sync, 32 clients", Publish(f"{SYNC} --clients 32", 100_000)),
    "natsbench-consume": ("js consume --acks explicit",
                          Consume("js consume --acks explicit --batch 500", 500_000, ASYNC)),
    "natsbench-ordered": ("js ordered", Load("js ordered --batch 500", 500_000, ASYNC)),
    "natsbench-kv-put": ("kv put, 16 clients", Put(PUT, 80_000)),
    "natsbench-kv-get": ("kv get, 16 clients", Load("kv get --clients 16", 80_000, PUT)),
    "natsbench-request-1": ("service request, 1 client", Request("service request bench", 15_000)),
    "natsbench-request-16": ("service request, 16 clients",
                             Request("service request bench --clients 16", 80_000)),
}
