"""Benchmarks driven by `nats bench`: leatd and nats-server in turn, with their default settings."""
# SPDX-License-Identifier: Apache-2.0
#
# Nothing is pinned, and both servers may use every CPU. A fifth of the load runs first as a
# warm-up. The rate is the one that the tool reports. CPU is the server's, from the tool's start to
# its exit.
import concurrent.futures
import contextlib
import csv
import json
import os
import pathlib
import re
import shutil
import socket
import statistics
import subprocess
import time
import urllib.request
from typing import Any

import disturbed
import floors
import jetstream
import nats
import usage

VERSION = "0.5.1"
TIMEOUT_S = 600
READY_S = 30
WARM_PART = 5
STREAM, BUCKET, CONSUMER = "benchstream", "KV_benchbucket", "nats-bench"  # the tool's defaults
SUBJECTS = 100_000
METRICS = (("records_s", "messages/s", 0), ("cpu_s_m", "CPU us/message", 2), usage.OWN_CPU,
           *usage.MEMORY)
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

    def __init__(self, bench: Any, port: int = 0, *options: str) -> None:
        self.bench, self.port = bench, port or bench.nats_port
        unset = [f"--unset={name}" for name in os.environ if name.startswith("NATS_")]
        self.command = ["env", *unset, str(tool_path(bench.arguments.build)), "--no-context",
                        "--server", f"127.0.0.1:{self.port}", *options]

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

    def api(self, subject: str, body: str = "") -> dict[str, Any]:
        response = json.loads(self.run("request", "--raw", f"$JS.API.{subject}", body))
        if "error" in response:
            raise self.bench.failed(f"{subject}: {response['error']}")
        return response

    def load(self, arguments: str, count: int, copies: int = 1) -> float:
        """Runs `nats bench` and returns its rate. The clients must have moved `count` messages,
        each `copies` times."""
        file = self.bench.folder / f"natsbench-{arguments.split()[0]}.csv"
        out = self.run("bench", *arguments.split(), "--msgs", str(count), "--size", "128B",
                       "--no-progress", "--csv", str(file))
        moved = sum(int(line["MsgCount"]) for line in csv.DictReader(file.read_text().splitlines()))
        rate = re.search(r"stats: ([\d,]+) msgs/sec", out)
        if not rate or moved < count * copies:
            raise self.bench.failed(f"nats bench moved {moved} of {count * copies} messages: "
                                    f"{out[-300:]}")
        return float(rate[1].replace(",", "")) / copies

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

    def for_side(self, side: str) -> "Load":
        return self

    def commands(self, bench: Any) -> dict[str, list[Any]]:
        return {side: command for side, (command, _) in
                jetstream.servers(bench, self.has_sync, len(bench.all_cpus)).items()}

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        out = {}
        count = max(round(self.count * bench.arguments.scale), 1000)
        for side, command in self.commands(bench).items():
            bench.fresh_data()
            server = bench.launch(command, pinned=False)
            nats.await_info(bench, server)
            tool = Tool(bench)
            load = self.for_side(side)
            load.prepare(tool, count)
            meter = usage.Meter(side, [server])
            rate = tool.load(load.arguments, count)
            out[side] = {"records_s": rate, **meter.stop().figures(count)}
            load.verify(tool, count)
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
        info = tool.api(f"STREAM.INFO.{STREAM}")
        state = info["state"]
        tool.expect("persist_mode is async", info["config"].get("persist_mode") == "async",
                    "--persistasync" in self.arguments)
        tool.expect("messages in the stream", state["messages"], count + count // WARM_PART)
        tool.expect("subjects in the stream", state["num_subjects"], min(count, self.subjects))


class Waiting(Publish):
    """One client waits for each acknowledgement. The floor's time for a message is that of one
    write with its sync, and of one PING with its PONG between the tool and leatd."""

    round_trip_s = 0.0

    def for_side(self, side: str) -> Load:
        return self if side == "leatd" else Publish(self.arguments, self.count)

    def verify(self, tool: Tool, count: int) -> None:
        super().verify(tool, count)
        found = json.loads(tool.run("rtt", "--json", str(count)))
        self.round_trip_s = found[0]["results"][0]["rtt"] / 1e9

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        out = super().measure(bench)
        return {**out, "floor": {"records_s": 1 / (floors.sync_s(bench) + self.round_trip_s)}}


def baseline_side(bench: Any) -> str:
    """Returns the name of the side for the leatd that --baseline names, which is its file name."""
    if not (baseline := bench.arguments.baseline):
        raise bench.failed("this row needs --baseline")
    return "baseline" if baseline.name == "leatd" else baseline.name


class Baseline(Publish):
    """Runs beside an earlier leatd."""

    def commands(self, bench: Any) -> dict[str, list[Any]]:
        command = super().commands(bench)["leatd"]
        return {baseline_side(bench): [bench.arguments.baseline, *command[1:]], "leatd": command}

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        """Returns each side's median of five turns, because small differences matter here."""
        turns = [Publish.measure(self, bench) for _ in range(5)]
        return {side: {key: statistics.median(turn[side][key] for turn in turns) for key in found}
                for side, found in turns[0].items()}


class Put(Load):
    """Each put has its own key; a fifth of them replace a value from the warm-up."""

    stream = BUCKET

    def verify(self, tool: Tool, count: int) -> None:
        state = tool.api(f"STREAM.INFO.{self.stream}")["state"]
        tool.expect("revisions of the bucket", state["last_seq"], count + count // WARM_PART)
        tool.expect("keys in the bucket", state["messages"], count)


class UnsyncedPut(Put):
    """The tool has no option for a bucket's persist mode. Its own bucket is therefore copied under
    another name, which the tool uses without creating it."""

    stream = "KV_unsynced"

    def prepare(self, tool: Tool, count: int) -> None:
        tool.load(PUT, 16)
        config = tool.api(f"STREAM.INFO.{BUCKET}")["config"]
        tool.api(f"STREAM.DELETE.{BUCKET}")
        config.update(name=self.stream, subjects=["$KV.unsynced.>"], persist_mode="async")
        created = tool.api(f"STREAM.CREATE.{self.stream}", json.dumps(config))
        tool.expect("persist_mode is async", created["config"].get("persist_mode") == "async", True)
        super().prepare(tool, count)


class Unsynced(Load):
    """Leat gets a stream with `persist_mode: async`, and nats-server its default. Both then
    acknowledge before they sync."""

    def __init__(self, default: Load, unsynced: Load) -> None:
        super().__init__(default.arguments, default.count)
        self.default, self.unsynced = default, unsynced

    def for_side(self, side: str) -> Load:
        return self.unsynced if side == "leatd" else self.default


def unsynced_publish(arguments: str, count: int) -> Unsynced:
    return Unsynced(Publish(arguments, count), Publish(f"{arguments} --persistasync", count))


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


class Routed:
    """A load on `nodes` servers with routes between them. The CPU time is that of all servers."""

    metrics = METRICS
    nodes = 2
    leat_config = ""

    def __init__(self, count: int) -> None:
        self.count = count

    def settings(self, side: str) -> str:
        return self.leat_config if side == "leatd" else ""

    def start(self, bench: Any, side: str, ports: list[int]) -> list[Any]:
        """ports has those for clients, then those for routes."""
        servers = []
        for node in range(self.nodes):
            file = bench.folder / f"routed-{node}.conf"
            cluster = (f"cluster {{ name: bench, listen: 127.0.0.1:{ports[self.nodes + node]}\n"
                       f'routes: ["nats://127.0.0.1:{ports[self.nodes]}"] }}\n')
            file.write_text(f"listen: 127.0.0.1:{ports[node]}\n{cluster if self.nodes > 1 else ''}"
                            f"{self.settings(side)}\n")
            command = ([bench.leatd_path, "nats-server", "-sd", bench.folder / f"data/{node}"]
                       if side == "leatd" else [nats.peer_path(bench.arguments.build)])
            servers.append(bench.launch([*command, "-c", file], pinned=False))
        nats.await_info(bench, servers[0])
        return servers

    def serve(self, tool: Tool, *arguments: str) -> Any:
        return tool.bench.launch([*tool.command, "bench", *arguments, "--no-progress"],
                                 pinned=False)

    def run(self, first: Tool, last: Tool, count: int) -> float:
        raise NotImplementedError

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        out = {}
        count = max(round(self.count * bench.arguments.scale), 1000)
        ports = [bench.nats_port, *spare_ports(2 * self.nodes - 1)]
        for side in jetstream.servers(bench, False):
            bench.fresh_data()
            servers = self.start(bench, side, ports)
            first, last = Tool(bench), Tool(bench, ports[self.nodes - 1])
            self.prepare(first, last)
            self.run(first, last, count // WARM_PART)
            meter = usage.Meter(side, servers)
            rate = self.run(first, last, count)
            out[side] = {"records_s": rate, **meter.stop().figures(count)}
            for each in reversed(list(bench.servers)):
                each.stop()
        return out

    def prepare(self, first: Tool, last: Tool) -> None:
        """Waits until a service on the last server answers on the first."""
        until_s = time.monotonic() + READY_S
        while not is_listening(last.port):
            if time.monotonic() > until_s:
                raise first.bench.failed("a server does not listen")
        self.serve(last, "service", "serve", "bench")
        while first.run("request", "--raw", "bench", "").strip() != "ok":
            if time.monotonic() > until_s:
                raise first.bench.failed("nats bench service serve does not respond")


class RoutedRequest(Routed):
    """Each request and each response crosses the route."""

    def run(self, first: Tool, last: Tool, count: int) -> float:
        return first.load("service request bench --clients 16", count)


class RoutedPublish(Routed):
    """The subscriber on the other server must receive every message."""

    def run(self, first: Tool, last: Tool, count: int) -> float:
        subscriber = self.serve(last, "sub", "flow", "--msgs", str(count + 1))
        # The first probe that meets the subscriber is its one additional message.
        until_s = time.monotonic() + READY_S
        while not has_subscriber(first.bench.nats_port, "flow"):
            if time.monotonic() > until_s:
                raise first.bench.failed("nats bench sub does not subscribe")
        rate = first.load("pub flow", count)
        try:
            first.expect("exit status of the subscriber", subscriber.process.wait(READY_S), 0)
        except subprocess.TimeoutExpired as error:
            raise first.bench.failed("the subscriber has missed messages") from error
        return rate


class SlowWorker(Routed):
    """Three workers take 1 ms for a request, and one takes 20 ms."""

    nodes = 1
    leat_config = "queue_groups { balance: least_loaded }"

    def prepare(self, first: Tool, last: Tool) -> None:
        for sleep in ("20ms", "1ms", "1ms", "1ms"):
            self.serve(last, "service", "serve", "bench", "--sleep", sleep)
        until_s = time.monotonic() + READY_S
        while first.run("request", "--raw", "--replies", "0", "--timeout", "1s", "$SRV.PING",
                        "").count("ping_response") < 4:
            if time.monotonic() > until_s:
                raise first.bench.failed("the workers do not respond")

    def run(self, first: Tool, last: Tool, count: int) -> float:
        return first.load("service request bench --clients 16", count)


class Fanout(Routed):
    """One publisher on one server, and subscribers that must each receive every message. The rate
    is measured at the subscribers. It and the CPU time count published messages."""

    nodes = 1
    http_port = 0

    def __init__(self, count: int, subscribers: int) -> None:
        super().__init__(count)
        self.subscribers = subscribers

    def settings(self, side: str) -> str:
        return f"http: 127.0.0.1:{self.http_port}"

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        self.http_port = bench.link_port
        return super().measure(bench)

    def prepare(self, first: Tool, last: Tool) -> None:
        """No service is needed."""

    def subscribed(self, subject: str) -> int:
        with contextlib.suppress(OSError), urllib.request.build_opener(
                urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{self.http_port}/connz?subs=1", timeout=READY_S) as response:
            return sum(subject in each.get("subscriptions_list", ())
                       for each in json.load(response)["connections"])
        return 0

    def run(self, first: Tool, last: Tool, count: int) -> float:
        subject = f"flow.{count}"  # the subscribers of the warm-up may still be listed
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            rate = pool.submit(last.load, f"sub {subject} --clients {self.subscribers}", count,
                               self.subscribers)
            until_s = time.monotonic() + READY_S
            while self.subscribed(subject) < self.subscribers and not rate.done():
                if time.monotonic() > until_s:
                    raise first.bench.failed("nats bench sub does not subscribe")
                time.sleep(0.02)
            first.load(f"pub {subject}", count)
            return rate.result()


def spare_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        probes = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [probe.getsockname()[1] for probe in probes]


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def has_subscriber(port: int, subject: str) -> bool:
    """Sends one empty request, and returns whether the server had a subscriber for it."""
    with socket.create_connection(("127.0.0.1", port), timeout=READY_S) as probe:
        probe.sendall(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n'
                      b"SUB probe 1\r\nPUB %s probe 0\r\n\r\nPING\r\n" % subject.encode())
        for line in probe.makefile("rb"):
            if line.startswith((b"HMSG", b"PONG")):
                return line.startswith(b"PONG")
    return False


ROWS = {
    "natsbench-async": ("js pub async, one subject", Publish(ASYNC, 500_000)),
    "natsbench-async-subjects": ("js pub async, 100,000 subjects", Publish(
        f"{ASYNC} --multisubject --multisubjectmax {SUBJECTS}", 500_000, SUBJECTS)),
    "natsbench-async-dedup": ("js pub async --dedup", Publish(f"{ASYNC} --dedup", 500_000)),
    "natsbench-async-slow-sync": ("js pub async, sync of 1 ms",
                                  disturbed.SlowSync(Publish(ASYNC, 500_000))),
    "natsbench-async-neighbour": ("js pub async, busy neighbour",
                                  disturbed.Neighbour(Publish(ASYNC, 500_000))),
    "natsbench-sync-1": ("js pub sync, 1 client", Waiting(SYNC, 10_000, has_sync=True)),
    "natsbench-sync-32": ("js pub sync, 32 clients", Publish(f"{SYNC} --clients 32", 100_000)),
    "natsbench-sync-1-unsynced": ("js pub sync, 1 client, persist_mode async",
                                  unsynced_publish(SYNC, 20_000)),
    "natsbench-sync-32-unsynced": ("js pub sync, 32 clients, persist_mode async",
                                   unsynced_publish(f"{SYNC} --clients 32", 100_000)),
    "natsbench-consume": ("js consume --acks explicit",
                          Consume("js consume --acks explicit --batch 500", 500_000, ASYNC)),
    "natsbench-ordered": ("js ordered", Load("js ordered --batch 500", 500_000, ASYNC)),
    "natsbench-kv-put": ("kv put, 16 clients", Put(PUT, 80_000)),
    "natsbench-kv-put-unsynced": ("kv put, 16 clients, persist_mode async", Unsynced(
        Put(PUT, 80_000), UnsyncedPut(f"{PUT} --bucket unsynced", 80_000))),
    "natsbench-kv-get": ("kv get, 16 clients", Load("kv get --clients 16", 80_000, PUT)),
    "natsbench-request-1": ("service request, 1 client", Request("service request bench", 15_000)),
    "natsbench-request-16": ("service request, 16 clients",
                             Request("service request bench --clients 16", 80_000)),
    "natsbench-core-1": ("pub and sub, 1 subscriber", Fanout(3_000_000, 1)),
    "natsbench-core-10": ("pub and sub, 10 subscribers", Fanout(400_000, 10)),
    "natsbench-baseline": ("js pub async, one node", Baseline(ASYNC, 300_000)),
    "natsbench-route": ("pub and sub across a route", RoutedPublish(3_000_000)),
    "natsbench-route-request": ("service request across a route, 16 clients",
                                RoutedRequest(80_000)),
    "natsbench-slow-worker": ("service request, 1 of 4 workers 20 times slower", SlowWorker(4000)),
}
