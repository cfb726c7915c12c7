"""Warms up a server: a JVM until its CPU time per record is stable, other servers for one round."""
# SPDX-License-Identifier: Apache-2.0
#
# A round is calm if it costs at most 5% less CPU per record than the cheapest earlier round, and
# the JIT compiler is quiet. The second condition is needed because noise can hide a falling cost.
# A JVM is stable after two consecutive calm rounds. The measurement is one more round, so that the
# criterion does not select the result.
#
# The compiler is quiet if its threads take at most 5% of the brokers' CPU time, or if no broker
# compiles for more than 1.5% of the round's duration. Even a warm broker compiles for about 1% of
# the time, and that alone is a tenth of the CPU time of a load as cheap as a consumer's.
import pathlib
import shutil
import sys
import time
from collections.abc import Callable
from collections.abc import Sequence
from typing import Any

Measurement = dict[str, Any]

CALM_ROUNDS = 2
GAIN_MAX = 0.05
COMPILER_SHARE_MAX = 0.05
COMPILER_BUSY_MAX = 0.015
DISK_BYTES_MAX = 16 << 30  # that one warm-up may fill


def cpu_s(servers: Sequence[Any]) -> float:
    return sum(server.cpu_s() for server in servers)


def compiler_s(servers: Sequence[Any]) -> dict[str, float]:
    """Returns the CPU time of each JIT compiler thread, by thread id."""
    found = {}
    for server in servers:
        for task in pathlib.Path(f"/proc/{server.pid}/task").iterdir():
            try:
                if "CompilerThre" in (task / "comm").read_text():
                    found[task.name] = int((task / "schedstat").read_text().split()[0]) / 1e9
            except (FileNotFoundError, ProcessLookupError):
                continue  # the thread has exited
    return found


def compiled_s(servers: Sequence[Any], before: dict[str, float]) -> float:
    """Returns the CPU time of the JIT compilers since compiler_s() returned `before`."""
    return sum(now - before.get(task, 0) for task, now in compiler_s(servers).items())


def is_stable(rounds: Sequence[Measurement]) -> bool:
    costs = [each["cpu_s_m"] for each in rounds]
    return len(rounds) > CALM_ROUNDS and all(
        costs[at] >= (1 - GAIN_MAX) * min(costs[:at])
        and (rounds[at]["compiler_share"] <= COMPILER_SHARE_MAX
             or rounds[at]["compiler_busy"] <= COMPILER_BUSY_MAX)
        for at in range(len(rounds) - CALM_ROUNDS, len(rounds)))


def share_of(until_s: float, count: int) -> float:
    """Returns the time limit of the next of `count` warm-ups that must end by `until_s`. It gets
    two shares, because the later ones start with the code that it has compiled."""
    now_s = time.monotonic()
    return now_s + (until_s - now_s) * 2 / (count + 1)


def jvm(bench: Any, servers: Sequence[Any], load: Callable[[], Measurement],
        until_s: float | None = None) -> Measurement:
    """Repeats the load until the JVMs are stable, or a limit of time or disk space is reached."""
    rounds: list[Measurement] = []
    until_s = until_s or time.monotonic() + bench.arguments.warm_limit * len(servers)
    used_max = shutil.disk_usage(bench.folder).used + DISK_BYTES_MAX
    while True:
        began_s, cpu_before_s, before = time.monotonic(), cpu_s(servers), compiler_s(servers)
        cost = load()["cpu_s_m"]
        each_s = [compiled_s([server], before) for server in servers]
        share = sum(each_s) / (cpu_s(servers) - cpu_before_s)
        busy = max(each_s) / (time.monotonic() - began_s)
        rounds.append({"cpu_s_m": cost, "compiler_share": round(share, 4),
                       "compiler_busy": round(busy, 4)})
        print(f"bench: warm-up round {len(rounds)}: {cost:.4g} us of CPU per record, "
              f"{share:.0%} in the JIT compiler, which was {busy:.1%} busy", file=sys.stderr)
        if (is_stable(rounds) or time.monotonic() > until_s
                or shutil.disk_usage(bench.folder).used > used_max):
            return {"is_stable": is_stable(rounds), "warm_up": rounds}


def up(bench: Any, side: str, servers: Sequence[Any], load: Callable[[], Measurement],
       prime: Callable[[], object] | None = None, *, until_s: float | None = None) -> Measurement:
    """Warms up the servers of one side. Returns the facts to add to its measurement.

    A JVM optimises a method only after thousands of calls, so a load with few, large requests can
    look stable while it is still interpreted. `prime` is the same load in small requests. `until_s`
    is a time of the monotonic clock that replaces the usual time limit."""
    if side.startswith("kafka"):
        if prime:
            prime()
        return jvm(bench, servers, load, until_s)
    load()
    return {}
