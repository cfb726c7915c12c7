"""Measures the peak resident memory of servers during a load."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
from collections.abc import Sequence
from typing import Any

METRICS = (("peak_mb", "peak RSS MB", 0), ("controllers_mb", "controllers' peak RSS MB", 0))


def peak_mb(server: Any) -> float:
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
    return int(re.search(r"^VmHWM:\s*(\d+) kB", status, re.M)[1]) * 1024 / 1e6


class Peak:
    """Starts a measurement by resetting each process's peak to its present size."""

    def __init__(self, servers: Sequence[Any], controllers: Sequence[Any] = ()) -> None:
        self.groups = {"peak_mb": servers, "controllers_mb": controllers}
        for server in (*servers, *controllers):
            pathlib.Path(f"/proc/{server.pid}/clear_refs").write_text("5")

    def figures(self) -> dict[str, float]:
        """Returns the sum of the servers' peaks, and that of the controllers' if there are any."""
        return {key: sum(map(peak_mb, group)) for key, group in self.groups.items() if group}
