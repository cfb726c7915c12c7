"""Measures the CPU time and the peak resident memory of servers during a load."""
# SPDX-License-Identifier: Apache-2.0
#
# A write that Leat submits asynchronously completes in a kernel thread, outside the CPU clock of
# its process. Leat is therefore charged with all of the kernel's worker and journal threads. The
# other servers are not: their writeback runs at any time, and may belong to an earlier load.
import pathlib
import re
from collections.abc import Sequence
from typing import Any

import floors
import warm

OWN_CPU = ("own_cpu_s_m", "CPU us/message in the server's process", 2)
MEMORY = (("peak_mb", "peak RSS MB", 0), ("controllers_mb", "controllers' peak RSS MB", 0))


def kernel_s() -> dict[str, float]:
    """Returns the CPU time of each worker and journal thread of the kernel, by process id. A
    container with its own process ids sees none."""
    found = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (process / "comm").read_bytes().startswith((b"kworker/", b"jbd2/")):
                found[process.name] = int((process / "schedstat").read_text().split()[0]) / 1e9
        except (FileNotFoundError, ProcessLookupError):
            continue  # the process has exited
    return found


def peak_mb(server: Any) -> float:
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
    return int(re.search(r"^VmHWM:\s*(\d+) kB", status, re.M)[1]) * 1024 / 1e6


def minor_faults(servers: Sequence[Any]) -> int:
    stats = (pathlib.Path(f"/proc/{server.pid}/stat").read_text() for server in servers)
    return sum(int(stat.rpartition(")")[2].split()[7]) for stat in stats)


class Meter:
    """Measures from its creation until stop(). The JIT compilers of brokers are not counted, and
    controllers only with `counts_controllers`."""

    def __init__(self, side: str, servers: Sequence[Any], controllers: Sequence[Any] = (),
                 counts_controllers: bool = False) -> None:
        self.is_leat = not side.startswith(("kafka", "nats-server", "mosquitto"))
        self.servers, self.controllers = servers, controllers
        self.counted = controllers if counts_controllers else ()
        for server in (*servers, *controllers):
            pathlib.Path(f"/proc/{server.pid}/clear_refs").write_text("5")  # resets the peak
        self.kernel, self.compilers = kernel_s(), warm.compiler_s(servers)
        self.own_s, self.others_s = -warm.cpu_s(servers), -warm.cpu_s(self.counted)
        self.wire_bytes, self.faults = -floors.loopback_bytes(), -minor_faults(servers)
        self.peaks: dict[str, float] = {}

    def stop(self) -> "Meter":
        self.own_s += warm.cpu_s(self.servers) - warm.compiled_s(self.servers, self.compilers)
        self.others_s += warm.cpu_s(self.counted)
        self.wire_bytes += floors.loopback_bytes()
        self.faults += minor_faults(self.servers)
        if self.is_leat:
            self.others_s += sum(now_s - self.kernel.get(process, 0)
                                 for process, now_s in kernel_s().items())
        self.peaks = {key: sum(map(peak_mb, group)) for key, group in
                      (("peak_mb", self.servers), ("controllers_mb", self.controllers)) if group}
        return self

    def figures(self, count: int) -> dict[str, float]:
        """Returns the CPU time for each of `count` messages, and the sums of the peaks."""
        return {"records": count, "cpu_s_m": (self.own_s + self.others_s) / count * 1e6,
                "own_cpu_s_m": self.own_s / count * 1e6, "wire_bytes": self.wire_bytes,
                **self.peaks}
