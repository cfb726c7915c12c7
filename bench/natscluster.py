"""Benchmarks of replicated JetStream: three Leat nodes and three nats-servers in turn."""
# SPDX-License-Identifier: Apache-2.0
#
# Both kinds of server get the same configuration files. The Leat nodes found their own cluster, and
# each has a Kafka controller beside it, as the package leat-controller runs it.
import contextlib
import itertools
import json
import signal
import socket
import statistics
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable
from collections.abc import Iterable
from typing import Any
from typing import TypeVar

import cluster
import kafka
import nats
import natsbench
import usage
from cluster import NODES
from natsbench import ASYNC
from natsbench import BUCKET
from natsbench import PUT
from natsbench import STREAM
from natsbench import SYNC
from natsbench import Tool

Found = TypeVar("Found")
Sides = dict[str, dict[str, float]]

SIDES = ("nats-server", "leatd")
WAIT_S = 180
PROBE_S = 0.005  # between the publishes whose acknowledgements are timed
CONTROLLER_ID_BASE = 1_000_000
CONFIG = """server_name: {prefix}{node}
listen: 127.0.0.1:{client}
http: 127.0.0.1:{http}
jetstream {{ store_dir: "{data}" }}
cluster {{ name: {name}, listen: 127.0.0.1:{route}, routes: [{routes}] }}
"""
KAFKA_BLOCK = "kafka {{ listen: 127.0.0.1:{port}, node.id: {node} }}\n"


class Trio(cluster.Cluster):
    """Three nodes of one kind. The methods for Kafka topics work on Leat only. A side that is
    not in SIDES is the leatd of --baseline."""

    name, prefix = "bench", "n"  # of the cluster, and of its servers' names

    def __init__(self, bench: Any, side: str, cores: int = 0, settings: str = "", *,
                 awaits_health: bool = True) -> None:
        self.bench, self.side, self.folder = bench, side, bench.fresh_data()
        self.is_leat, self.cores = side != "nats-server", cores or len(bench.all_cpus)
        # The controller and replication use the two ports after that of the routes.
        ports = list(itertools.accumulate(range(6 * len(NODES)), initial=bench.link_port,
                                          func=lambda last, _: bench.free_port(last)))[1:]
        self.ports, self.clients, self.http, routes = (
            dict(zip(NODES, ports[at::6])) for at in range(4))
        self.servers: dict[int, Any] = {}
        self.controllers: dict[int, Any] = {}
        for node in NODES:
            (self.folder / str(node)).mkdir(parents=True)
            (self.folder / f"{node}.conf").write_text(CONFIG.format(
                node=node, client=self.clients[node], http=self.http[node], route=routes[node],
                data=self.folder / str(node), name=self.name, prefix=self.prefix,
                routes=", ".join(f'"nats://127.0.0.1:{port}"' for port in routes.values()))
                + (KAFKA_BLOCK.format(port=self.ports[node], node=node) if self.is_leat else "")
                + settings + self.node_settings(node))
            self.launch(node)
        if awaits_health:
            self.await_health()
        if self.is_leat:
            self.admin = self.client("admin").AdminClient(self.contacts())

    def node_settings(self, node: int) -> str:
        return ""

    def launch(self, node: int) -> None:
        bench, file = self.bench, self.folder / f"{node}.conf"
        if not self.is_leat:
            self.servers[node] = bench.launch([nats.peer_path(bench.arguments.build), "-c", file],
                                              False)
            return
        jars = kafka.controller_jars_path(bench.arguments.build)
        variables = {"LEAT_KAFKA_JARS": str(jars), "LEAT_CONTROLLER": "external"}
        leatd = bench.leatd_path if self.side == "leatd" else bench.arguments.baseline
        self.servers[node] = bench.launch(
            [leatd, "nats-server", "-c", file, "--cores", str(self.cores)], False, variables)
        self.controllers[node] = bench.launch(
            [leatd, "controller", "--data", self.folder / str(node)], False, variables)

    def kill(self, node: int) -> None:
        """Ends all processes of the node, as the loss of its machine would."""
        for processes in (self.servers, self.controllers):
            if node in processes:
                processes[node].stop(signal.SIGKILL)

    def until(self, what: str, check: Callable[[], Found | None], pause_s: float = 0.1) -> Found:
        """Returns the first true result of check(). Errors count as a false result."""
        until_s, reason = time.monotonic() + WAIT_S, ""
        while time.monotonic() < until_s:
            try:
                if found := check():
                    return found
            except (OSError, ValueError, KeyError, self.bench.failed) as error:
                reason = str(error)
            time.sleep(pause_s)
        raise self.bench.failed(f"{self.side}: timed out waiting for {what}: {reason} "
                                f"[{self.servers[NODES[0]].last_words()}]")

    def page(self, node: int, path: str) -> Any:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{self.http[node]}/{path}", timeout=WAIT_S) as response:
            return json.load(response)

    def await_health(self) -> None:
        self.until("/healthz", lambda: all(self.page(node, "healthz") for node in NODES))
        if self.is_leat:
            self.until("the controllers", lambda: sum(
                voter["current"] for voter in self.page(NODES[0], "clusterz")["voters"]) == 3)

    def tool(self, node: int = NODES[0]) -> Tool:
        return Tool(self.bench, self.clients[node])

    def create(self, stream: str, tool: Tool | None = None) -> None:
        config = json.dumps({"name": stream, "subjects": [stream], "num_replicas": len(NODES)})
        tool = tool or self.tool()
        self.until("a new stream", lambda: tool.api(f"STREAM.CREATE.{stream}", config))

    def make_partitions(self, name: str, count: int) -> None:
        """Creates a topic, and waits until all followers have fetched from their leaders."""
        topic = self.client("admin").NewTopic(name, count, len(NODES))
        self.admin.create_topics([topic])[name].result()

        def is_settled(node: int) -> bool:
            page = self.page(node, "clusterz?topics=1")
            return len(page["copies"]) >= count and all(
                follower["end"] >= 0 and follower["in_sync"]
                for copy in page["copies"] for follower in copy.get("followers", ()))
        self.until(f"the replicas of {name}", lambda: all(map(is_settled, NODES)), 0.5)

    def leader(self, stream: str) -> int:
        """Returns the stream's leader once all replicas are in sync."""
        def check() -> int | None:
            group = self.tool().api(f"STREAM.INFO.{stream}")["cluster"]
            current = sum(replica["current"] for replica in group["replicas"])
            return int(group["leader"][1:]) if current == len(NODES) - 1 else None
        return self.until(f"the replicas of {stream}", check)

    def move(self, stream: str, node: int) -> None:
        def check() -> bool:
            if self.leader(stream) == node:
                return True
            self.tool().api(f"STREAM.LEADER.STEPDOWN.{stream}",
                            json.dumps({"placement": {"preferred": f"n{node}"}}))
            return False
        self.until(f"a step-down of {stream}", check)

    def roles(self) -> list[int]:
        """Returns the node of the active controller or nats-server's meta leader, then the rest."""
        def check() -> int | None:
            node = (self.page(NODES[0], "clusterz")["controller"] - CONTROLLER_ID_BASE
                    if self.is_leat else
                    int(self.page(NODES[0], "jsz")["meta_cluster"]["leader"][1:]))
            return node if node in NODES else None
        first = self.until("a controller", check)
        return [first, *(node for node in NODES if node != first)]

    def stop(self) -> None:
        for node in NODES:
            self.kill(node)


class Loads:
    """The loads of the single node's rows with three replicas. The client uses the stream's leader
    unless the part says otherwise. The controllers' CPU time is included in cpu_s_m."""

    metrics = natsbench.METRICS
    PARTS = {
        "js pub async": natsbench.Publish(f"{ASYNC} --replicas 3", 500_000),
        "js pub sync, 1 client": natsbench.Publish(f"{SYNC} --replicas 3", 3000),
        "js pub sync, 32 clients": natsbench.Publish(f"{SYNC} --replicas 3 --clients 32", 40_000),
        "js consume": natsbench.Consume("js consume --acks explicit --batch 500", 300_000,
                                        f"{ASYNC} --replicas 3"),
        "kv put, 16 clients": natsbench.Put(f"{PUT} --replicas 3", 20_000),
        "kv get, 16 clients": natsbench.Load("kv get --clients 16", 20_000, f"{PUT} --replicas 3"),
    }
    PARTS |= {f"{name} through a follower": load for name, load in PARTS.items()
              if name not in ("js pub sync, 1 client", "js consume")}

    @staticmethod
    def part(trio: Trio, name: str, load: natsbench.Load) -> dict[str, float]:
        count = max(round(load.count * trio.bench.arguments.scale), 1000)
        stream = BUCKET if name.startswith("kv") else STREAM
        load.prepare(trio.tool(), count)
        leader = trio.leader(stream)
        tool = trio.tool(leader % len(NODES) + 1 if "follower" in name else leader)
        meter = usage.Meter(trio.side, trio.brokers(), list(trio.controllers.values()), True)
        rate = tool.load(load.arguments, count)
        meter.stop()
        load.verify(tool, count)
        tool.api(f"STREAM.DELETE.{stream}")
        return {"records_s": rate, **meter.figures(count)}

    def sides(self, bench: Any) -> Iterable[str]:
        return filter(bench.has_side, SIDES)

    def measure(self, bench: Any) -> Sides:
        out = {}
        for side in self.sides(bench):
            trio = Trio(bench, side)
            trio.create("ready")
            for name in filter(bench.has_part, self.PARTS):
                out[f"{side}/{name}"] = self.part(trio, name, self.PARTS[name])
            trio.stop()
        return out


class Baseline(Loads):
    """Runs beside an earlier leatd."""

    PARTS = {"js pub sync, 1 client": natsbench.Publish(f"{SYNC} --replicas 3", 10_000)}

    def sides(self, bench: Any) -> Iterable[str]:
        return natsbench.baseline_side(bench), "leatd"


class Founding:
    """The time runs from the start of three empty nodes until a replicated stream acknowledges a
    message. The memory is that of the largest process, up to a few idle seconds later."""

    metrics = (("ready_s", "s to the first PubAck", 1), ("node_mb", "peak RSS MB of a node", 0),
               ("controller_mb", "of a controller", 0))
    IDLE_S = 5

    def measure(self, bench: Any) -> Sides:
        out = {}
        for side in filter(bench.has_side, SIDES):
            trio = Trio(bench, side, awaits_health=False)
            # With its usual timeout, the tool would wait 5 s for a request that came too early.
            tool = Tool(bench, trio.clients[NODES[0]], "--timeout", "500ms")
            trio.create("s", tool)
            trio.until("a PubAck", lambda tool=tool: "seq" in json.loads(
                tool.run("request", "--raw", "s", "x")))
            ready_s = time.monotonic() - trio.servers[NODES[0]].started_ns / 1e9
            trio.await_health()
            time.sleep(self.IDLE_S)
            out[side] = {"ready_s": ready_s, **{
                key: max(map(usage.peak_mb, group.values())) for key, group in
                (("node_mb", trio.servers), ("controller_mb", trio.controllers)) if group}}
            trio.stop()
        return out


def longest_gap_ms(begun_s: float, times: Iterable[float]) -> float:
    later = [begun_s, *(each for each in times if each > begun_s)]
    return max(after - before for before, after in itertools.pairwise(later)) * 1e3


class Probe:
    """Publishes every few milliseconds without waiting, and records the acknowledgements."""

    def __init__(self, trio: Trio, node: int, subject: str) -> None:
        self.trio, self.subject = trio, subject.encode()
        self.acks: list[tuple[float, float]] = []  # the times of a publish and of its PubAck
        self.is_over = threading.Event()
        self.link = socket.create_connection(("127.0.0.1", trio.clients[node]))
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.link.sendall(b'CONNECT {"verbose":false}\r\nSUB ack.> 1\r\n')
        self.threads = [threading.Thread(target=run, daemon=True) for run in (self.send, self.read)]
        for thread in self.threads:
            thread.start()
        self.resumed_s(time.monotonic() + 0.5)

    def send(self) -> None:
        while not self.is_over.wait(PROBE_S):
            self.link.sendall(b"PUB %s ack.%f 1\r\nx\r\n" % (self.subject, time.monotonic()))
        self.link.shutdown(socket.SHUT_RDWR)

    def read(self) -> None:
        with self.link.makefile("rb") as lines, contextlib.suppress(ConnectionResetError):
            for line in lines:
                if line.startswith(b"PING"):
                    self.link.sendall(b"PONG\r\n")
                elif line.startswith(b"MSG") and b'"error"' not in next(lines, b'"error"'):
                    self.acks.append((float(line.split()[1][len("ack."):]), time.monotonic()))

    def resumed_s(self, after_s: float) -> float:
        """Waits for the acknowledgement of a publish after the given time, and returns its time."""
        return self.trio.until("an acknowledgement", lambda: next(
            (acked_s for sent_s, acked_s in self.acks if sent_s > after_s), None))

    def outage_ms(self, begun_s: float) -> float:
        """Ends the probe a second after writes have resumed. Returns the longest time without an
        acknowledgement since begun_s."""
        self.resumed_s(self.resumed_s(time.monotonic()) + 1)
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        self.link.close()
        return longest_gap_ms(begun_s, (acked_s for _, acked_s in self.acks))


class Failover:
    """The client uses the node of the active controller, or nats-server's meta leader. One of the
    other two is killed, three times for each role."""

    metrics = (("median_ms", "ms without writes", 0), ("worst_ms", "worst of 3", 0))

    @staticmethod
    def trial(trio: Trio, is_leader: bool) -> float:
        client, victim, third = trio.roles()
        trio.move("s", victim if is_leader else third)
        probe = Probe(trio, client, "s")
        begun_s = time.monotonic()
        trio.kill(victim)
        outage_ms = probe.outage_ms(begun_s)
        trio.launch(victim)
        trio.await_health()
        return outage_ms

    def measure(self, bench: Any) -> Sides:
        out = {}
        for side in filter(bench.has_side, SIDES):
            trio = Trio(bench, side)
            trio.create("s")
            for role in ("leader", "follower"):
                found = [self.trial(trio, role == "leader") for _ in range(3)]
                out[f"{side}/{role} killed"] = {"median_ms": statistics.median(found),
                                                "worst_ms": max(found)}
            trio.stop()
        return out


class Watcher:
    """As in Failover, but the leader of a bucket is killed while a key changes every few
    milliseconds. The figure is the longest time in which `nats kv watch` prints no update."""

    metrics = (("median_ms", "ms without updates", 0), ("worst_ms", "worst of 3", 0))

    @staticmethod
    def trial(trio: Trio, is_last: bool) -> float:
        client, victim, _ = trio.roles()
        trio.move("KV_w", victim)
        probe = Probe(trio, client, "$KV.w.key")
        times: list[float] = []

        def read(lines: Iterable[bytes]) -> None:
            for line in lines:
                if b" PUT " in line:
                    times.append(time.monotonic())

        with subprocess.Popen([*trio.tool(client).command, "kv", "watch", "w", "--updates"],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as watcher:
            reader = threading.Thread(target=read, args=[watcher.stdout])
            reader.start()
            try:
                trio.until("the first updates", lambda: len(times) > 100)
                begun_s = time.monotonic()
                trio.kill(victim)
                resumed_s = probe.resumed_s(time.monotonic())
                trio.until("an update", lambda: times[-1] > resumed_s + 1)
            finally:
                watcher.kill()
                reader.join()
        probe.outage_ms(begun_s)
        if not is_last:
            trio.launch(victim)
            trio.await_health()
        return longest_gap_ms(begun_s, times)

    def measure(self, bench: Any) -> Sides:
        out = {}
        for side in filter(bench.has_side, SIDES):
            trio = Trio(bench, side)
            trio.create("ready")
            trio.tool().run("kv", "add", "w", "--replicas", str(len(NODES)))
            found = [self.trial(trio, turn == 2) for turn in range(3)]
            out[side] = {"median_ms": statistics.median(found), "worst_ms": max(found)}
            trio.stop()
        return out


class Election:
    """A Kafka producer fills a stream with 10-byte messages, and its leader is killed. The time
    runs from the last moment at which both survivors were seen without a new leader."""

    metrics = (("millions", "million messages", 0), ("serves_ms", "ms from election to PubAck", 0))
    COUNT, BATCH = 100_000_000, 10_000

    @staticmethod
    def elected_s(trio: Trio, victim: int, since_s: float) -> float:
        def check() -> bool:
            nonlocal since_s
            asked_s = time.monotonic()
            if any("side" in copy and copy["leader"] not in (victim, -1)
                   for node in NODES if node != victim
                   for copy in trio.page(node, "clusterz?topics=1")["copies"]):
                return True
            since_s = asked_s
            return False
        trio.until("an election", check, PROBE_S)
        return since_s

    def measure(self, bench: Any) -> Sides:
        batches = max(round(self.COUNT * bench.arguments.scale / self.BATCH), 1)
        trio = Trio(bench, "leatd")
        trio.create("s")
        leader = trio.leader("s")
        bench.generate(trio.servers[leader], port=trio.ports[leader], topic="s", setup="none",
                       pinned=False, seconds=0, record_bytes=10, batch_records=self.BATCH,
                       in_flight=5, count=batches)
        tool = trio.tool()
        tool.expect("messages", tool.api("STREAM.INFO.s")["state"]["messages"],
                    batches * self.BATCH)
        client, victim, _ = trio.roles()
        trio.move("s", victim)
        probe = Probe(trio, client, "s")
        trio.kill(victim)
        begun_s = time.monotonic()
        elected_s = self.elected_s(trio, victim, begun_s)
        probe.outage_ms(begun_s)
        served_s = next(acked_s for _, acked_s in probe.acks if acked_s > elected_s)
        trio.tool(client).api("STREAM.MSG.GET.s", '{"seq":1}')
        trio.stop()
        return {"leatd": {"millions": batches * self.BATCH / 1e6,
                          "serves_ms": (served_s - elected_s) * 1e3}}


class Idle:
    """Each node leads one busy partition, which gets one record at a time. The figure is the median
    of three rounds, without the controllers."""

    metrics = (("cpu_s_m", "CPU us/record", 0),)
    LOAD = cluster.Produce((), record_bytes=100, batch_records=1, in_flight=1)

    def cost(self, trio: Trio) -> dict[str, float]:
        rounds = [self.LOAD.load(trio.bench, trio, 2)["cpu_s_m"] for _ in range(4)]
        return {"cpu_s_m": statistics.median(rounds[1:])}

    def measure(self, bench: Any) -> Sides:
        trio = Trio(bench, "leatd")
        for node in NODES:
            trio.make_topic(f"t{node}", node)
        out = {"no idle ones": self.cost(trio)}
        trio.make_partitions("idle", 1000)
        out["leatd"] = self.cost(trio)
        trio.stop()
        return out


ROWS = {
    "replicated-loads": ("nats bench, 3 replicas", Loads()),
    "replicated-baseline": ("nats bench, 3 replicas", Baseline()),
    "replicated-failover": ("a node is killed while the active controller survives", Failover()),
    "replicated-election": ("a large stream gets a new leader", Election()),
    "replicated-watcher": ("the leader of a watched bucket is killed", Watcher()),
    "replicated-founding": ("three new nodes found a cluster", Founding()),
    "replicated-idle": ("an acks=all record beside 1,000 idle partitions", Idle()),
}
