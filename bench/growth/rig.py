"""One server with its clients, and the measurement of one load on it."""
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
from mqtt import device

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
    settings: str = ""  # of the block kafka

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
    refused_count: int = 0  # writes, for lack of memory


def in_parts(items: Sequence[Item], size: int = 500) -> Iterator[Sequence[Item]]:
    return (items[start:start + size] for start in range(0, len(items), size))


def thread_ns(task: pathlib.Path) -> int:
    return int((task / "schedstat").read_text().split()[0])


def watch(port: int, core: pathlib.Path, pipe: Any) -> None:
    """Sends the most CPU time that the core has used while a bystander's PING waited."""
    longest_ns = 0
    with nats.Client(port, TIMEOUT_S) as client:
        pipe.send(None)
        while not pipe.poll(PING_INTERVAL_S):
            before_ns = thread_ns(core)
            client.flush()
            longest_ns = max(longest_ns, thread_ns(core) - before_ns)
    pipe.send(longest_ns)


class Rig(contextlib.ExitStack):
    def start(self, settings: str) -> None:
        self.result, self.random = Result(), random.Random(1)
        self.http_port, self.mqtt_port = leatd.free_port(), leatd.free_port()
        self.server = leatd.Server(nats=True, cores=1, memory=str(MEMORY), config=(
            f"http: 127.0.0.1:{self.http_port}\nmqtt {{ listen: 127.0.0.1:{self.mqtt_port} }}\n"
            f"kafka {{\n{settings}\n}}"))
        self.callback(self.server.close)
        self.pid = self.server.start().process.pid
        self.nats = self.enter_context(jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S))
        self.kafka = self.enter_context(api.Client(self.server.port, TIMEOUT_S))

    def device(self, name: str, **options: Any) -> device.Device:
        return self.enter_context(contextlib.closing(
            device.Device(self.mqtt_port, name, timeout_s=TIMEOUT_S, **options)))

    def http(self, path: str, body: dict[str, str] | None = None) -> bytes:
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
        """Reads the process's CPU clock, whose id Linux derives from the process id."""
        return time.clock_gettime(~self.pid << 3 | 2)

    def wait_quiet(self) -> None:
        """Work that the preparation has left behind must not count for the load."""
        for _ in range(int(QUIET_WAIT_S / QUIET_S)):
            before_s = self.cpu_s()
            time.sleep(QUIET_S)
            if self.cpu_s() - before_s < QUIET_S / 100:
                return

    def disk_size(self) -> int:
        """The journal is left out, because its size has a fixed limit."""
        size = 0
        for path in self.server.data.rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                size += 0 if path.parent.name == "journal" else path.stat().st_blocks * 512
        return size

    @contextlib.contextmanager
    def measure(self, count: int) -> Iterator[None]:
        """Measures the body, which does this many operations."""
        self.wait_quiet()
        core = pathlib.Path(f"/proc/{self.pid}/task/{self.pid}")  # the first thread runs core 0
        pipe, other_end = multiprocessing.Pipe()
        watcher = multiprocessing.Process(target=watch,
                                          args=(self.server.nats_port, core, other_end))
        watcher.start()
        self.callback(watcher.terminate)
        other_end.close()
        pipe.recv()
        before_s = self.cpu_s()
        yield
        self.result.cpu_us = (self.cpu_s() - before_s) / count * 1e6
        pipe.send(None)
        self.result.stall_ms = pipe.recv() / 1e6

    def finish(self) -> Result:
        """Fails unless an operator can still connect."""
        with jetstream.Client(self.server.nats_port) as operator:
            operator.must("STREAM.NAMES")
        self.wait_quiet()
        self.result.resident_size = self.server.rss_peak_bytes()
        self.result.disk_size = self.disk_size()
        return self.result
