"""One server or cluster with its clients, and the measurement of one load on it."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import dataclasses
import json
import multiprocessing
import pathlib
import random
import time
import urllib.request
from collections.abc import Callable
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any
from typing import TypeVar

from lib import api
from lib import jetstream
from lib import leatd
from lib import nats
from lib.cluster import trio
from lib.mqtt import device

MEMORY = 64 << 20
TIMEOUT_S = 300
PING_INTERVAL_S = 0.005
QUIET_S, QUIET_WAIT_S = 0.25, 20
Item = TypeVar("Item")


@dataclasses.dataclass
class Row:
    """The size fits the structure that the load fills, or is usual for it."""

    load: Callable[["Rig", int], None]
    size: int
    settings: str = ""  # Kafka's, as lines of "name: value"
    config: str | Callable[["Rig"], str] = ""  # more of leat.conf; a function runs before the start
    cores: int = 1
    nodes: int = 1  # several form a cluster under the mock controller
    prepare: Callable[["Rig"], None] | None = None  # changes the servers before they start

    @property
    def name(self) -> str:
        return self.load.__name__.replace("_", "-")


@dataclasses.dataclass
class Result:
    cpu_us: float = 0  # for each operation
    stall_ms: float = 0
    resident_size: int = 0
    disk_size: int = 0
    live_size: int = 0  # set by the loads that remove data
    refused_count: int = 0  # writes, for lack of memory or beyond a limit


def in_parts(items: Sequence[Item], size: int = 500) -> Iterator[Sequence[Item]]:
    return (items[start:start + size] for start in range(0, len(items), size))


def thread_ns(task: pathlib.Path) -> int:
    return int((task / "schedstat").read_text().split()[0])


def cores_of(server: leatd.Server) -> list[pathlib.Path]:
    """The first thread runs core 0, and the other cores have named threads."""
    pid = str(server.process.pid)
    return [task for task in pathlib.Path("/proc", pid, "task").iterdir()
            if task.name == pid or (task / "comm").read_text().startswith("core-")]


def watch(port: int, cores: list[pathlib.Path], pipe: Any) -> None:
    """Sends the most CPU time that a core has used while a bystander's PING waited."""
    longest_ns = 0
    with nats.Client(port, TIMEOUT_S) as client:
        pipe.send(None)
        while not pipe.poll(PING_INTERVAL_S):
            before_ns = {core: thread_ns(core) for core in cores}
            client.flush()
            longest_ns = max(longest_ns, *(thread_ns(core) - before_ns[core] for core in cores))
    pipe.send(longest_ns)


def disk_size(server: leatd.Server) -> int:
    """The journal is left out, because its size has a fixed limit."""
    size = 0
    for path in server.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            size += 0 if path.parent.name == "journal" else path.stat().st_blocks * 512
    return size


class Rig(contextlib.ExitStack):
    """In a cluster, `server`, the ports and the clients are those of node 1."""

    def start(self, row: Row) -> None:
        self.result, self.random = Result(), random.Random(1)
        self.http_port, self.mqtt_port = leatd.free_port(), leatd.free_port()
        config = row.config(self) if callable(row.config) else row.config
        self.servers = (self.new_cluster if row.nodes > 1 else self.new_server)(row, config)
        self.server = self.servers[0]
        if row.prepare:
            row.prepare(self)
        (self.cluster if row.nodes > 1 else self.server).start()
        self.connect()

    def new_server(self, row: Row, config: str) -> list[leatd.Server]:
        server = leatd.Server(nats=True, cores=row.cores, memory=str(MEMORY), config=(
            f"http: 127.0.0.1:{self.http_port}\nmqtt {{ listen: 127.0.0.1:{self.mqtt_port} }}\n"
            f"{trio.OPEN_PAGES}\nkafka {{\n{row.settings}\n}}\n{config}"))
        self.callback(server.close)
        return [server]

    def new_cluster(self, row: Row, config: str) -> list[leatd.Server]:
        self.cluster = trio.Trio(row.nodes, cores=row.cores, config=config, settings=row.settings)
        self.callback(self.cluster.close)
        self.http_port = self.cluster[1].http_port
        for node in self.cluster:
            node.memory = str(MEMORY)
        return list(self.cluster)

    def connect(self) -> None:
        """A load that restarts the server calls this again."""
        self.nats = self.enter_context(jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S))
        self.kafka = self.enter_context(api.Client(self.server.port, TIMEOUT_S))

    def running(self) -> list[leatd.Server]:
        return [server for server in self.servers if server.is_alive()]

    def device(self, name: str, **options: Any) -> device.Device:
        return self.enter_context(contextlib.closing(
            device.Device(self.mqtt_port, name, timeout_s=TIMEOUT_S, **options)))

    def http(self, path: str, body: dict[str, Any] | None = None) -> bytes:
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}{path}",
                                         json.dumps(body).encode() if body else None,
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return bytes(response.read())

    def sql(self, query: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.http("/api/v1/sql", {"sql": query}).splitlines()]

    def shuffled(self, size: int) -> list[int]:
        return self.random.sample(range(size), size)

    def draws(self, size: int, count: int) -> list[int]:
        return self.random.choices(range(size), k=count)

    def cpu_s(self) -> float:
        """Adds the processes' CPU clocks, whose ids Linux derives from the process ids."""
        return sum(time.clock_gettime(~each.process.pid << 3 | 2) for each in self.running())

    def wait_quiet(self) -> None:
        """Work that the preparation has left behind must not count for the load."""
        for _ in range(int(QUIET_WAIT_S / QUIET_S)):
            before_s = self.cpu_s()
            time.sleep(QUIET_S)
            if self.cpu_s() - before_s < len(self.servers) * QUIET_S / 100:
                return

    def start_watcher(self, server: leatd.Server) -> Any:
        pipe, other_end = multiprocessing.Pipe()
        watcher = multiprocessing.get_context("fork").Process(
            target=watch, args=(server.nats_port, cores_of(server), other_end))
        watcher.start()
        self.callback(watcher.terminate)
        other_end.close()
        pipe.recv()
        return pipe

    @contextlib.contextmanager
    def measure(self, count: int) -> Iterator[None]:
        """Measures the body, which does this many operations, and starts or stops no node."""
        self.wait_quiet()
        pipes = [self.start_watcher(server) for server in self.running()]
        before_s = self.cpu_s()
        yield
        self.result.cpu_us = (self.cpu_s() - before_s) / count * 1e6
        for pipe in pipes:
            pipe.send(None)
        self.result.stall_ms = max(pipe.recv() for pipe in pipes) / 1e6

    def finish(self) -> Result:
        """Fails unless an operator can still connect to each node."""
        for server in self.servers:
            with jetstream.Client(server.nats_port) as operator:
                operator.must("STREAM.NAMES")
        self.wait_quiet()
        self.result.resident_size = max(server.rss_peak_bytes() for server in self.servers)
        self.result.disk_size = max(map(disk_size, self.servers))
        return self.result
