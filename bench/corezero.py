"""Measures the share of the reactors' work that must run on core 0, under load on 16 streams."""
# SPDX-License-Identifier: Apache-2.0
#
# By default the cores fill one after the other, so core 0 also does work that could run elsewhere.
# Here `core_placement: spread` keeps the connections on the other cores, and on a cluster only
# streams with another home core get load. Whatever core 0 still does is its own work. There are two
# other cores, so that a message between them also counts if it passes core 0.
import base64
import json
import pathlib
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

import nats
import natsbench
import natscluster
from cluster import NODES
from natsbench import Tool

CORES, STREAMS, COUNT = 3, 16, 200_000
CEILINGS = (8, 32)
SETTINGS = "core_placement: spread\n"
METRICS = (("percent", "% of the reactors' CPU on core 0", 1),
           *((f"ceiling_{count}", f"speed-up at most, {count} cores", 1) for count in CEILINGS))


def reactors_s(server: Any) -> list[float]:
    """Returns the CPU time of each core. Core 0 is the main thread."""
    tasks = {0 if task.name == str(server.pid) else int(name[len("core-"):]): task
             for task in pathlib.Path(f"/proc/{server.pid}/task").iterdir()
             if (name := (task / "comm").read_text()).startswith("core-")
             or task.name == str(server.pid)}
    return [int((tasks[core] / "schedstat").read_text().split()[0]) / 1e9 for core in range(CORES)]


def load(tools: Sequence[Tool], streams: Sequence[str], count: int) -> None:
    """Each stream has a publisher, and a consumer at the next node that acknowledges each
    message."""
    bench = tools[0].bench
    clients = [bench.launch([*tools[(at + step) % len(tools)].command, "--timeout", "60s", "bench",
                             "js", *arguments.split(), "--stream", stream, "--batch", "500",
                             "--msgs", str(count), "--no-progress"], False)
               for at, stream in enumerate(streams) for step, arguments in
               enumerate((f"pub async {stream}", "consume --acks explicit --consumer reader"))]
    for client in clients:
        try:
            if client.process.wait(natsbench.TIMEOUT_S) != 0:
                raise bench.failed(f"nats bench failed: {client.last_words()}")
        except subprocess.TimeoutExpired as error:
            raise bench.failed("nats bench timed out") from error


def figures(servers: Sequence[Any], tools: Sequence[Tool],
            streams: Sequence[str]) -> dict[str, float]:
    """Returns the share on the worst node, and the limits that Amdahl's law gives for it."""
    tool = tools[0]
    count = max(round(COUNT * tool.bench.arguments.scale), 1000)
    for stream in streams:
        tool.api(f"CONSUMER.CREATE.{stream}.reader", json.dumps({"stream_name": stream, "config": {
            "durable_name": "reader", "ack_policy": "explicit", "max_ack_pending": -1}}))
    before = [reactors_s(server) for server in servers]
    load(tools, streams, count)
    used = [[now_s - then_s for now_s, then_s in zip(reactors_s(server), then)]
            for server, then in zip(servers, before)]
    for stream in streams:
        tool.expect("messages", tool.api(f"STREAM.INFO.{stream}")["state"]["messages"], count)
        tool.expect("acknowledged messages",
                    tool.api(f"CONSUMER.INFO.{stream}.reader")["ack_floor"]["stream_seq"], count)
    for each in used:
        print("bench: CPU seconds by core:", *(f"{one:.3f}" for one in each), file=sys.stderr)
    share = max(each[0] / sum(each) for each in used)
    return {"percent": 100 * share,
            **{f"ceiling_{cores}": 1 / (share + (1 - share) / cores) for cores in CEILINGS}}


def single(bench: Any) -> dict[str, float]:
    file = bench.folder / "spread.conf"
    file.write_text(f'listen: 127.0.0.1:{bench.nats_port}\n{SETTINGS}'
                    f'jetstream {{ store_dir: "{bench.fresh_data()}" }}\n')
    server = bench.launch([bench.leatd_path, "nats-server", "-c", file, "--cores", str(CORES)],
                          False)
    nats.await_info(bench, server)
    tool, streams = Tool(bench), [f"s{at}" for at in range(STREAMS)]
    for stream in streams:
        tool.api(f"STREAM.CREATE.{stream}", json.dumps({"name": stream, "subjects": [stream]}))
    found = figures([server], [tool], streams)
    server.stop()
    return found


def home_core(trio: natscluster.Trio, stream: str) -> int:
    """Follows cluster_homes_find(). If that changes, the measured share can only be too high."""
    ids = {topic["name"]: topic["id"]
           for topic in trio.page(NODES[0], "clusterz?topics=1")["topics"]}
    return int.from_bytes(base64.urlsafe_b64decode(f"{ids[stream]}==")[:4]) % CORES


def replicated(bench: Any) -> dict[str, float]:
    trio = natscluster.Trio(bench, "leatd", CORES, SETTINGS)
    streams: list[str] = []
    while len(streams) < STREAMS:
        name = f"s{len(streams)}"
        trio.create(name)
        trio.leader(name)
        if home_core(trio, name) == 0:
            trio.tool().api(f"STREAM.DELETE.{name}")  # the next one has another topic id
        else:
            streams.append(name)
    found = figures(trio.brokers(), [trio.tool(node) for node in NODES], streams)
    trio.stop()
    return found


class Share:
    metrics = METRICS

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        return {f"leatd/{part}": measure(bench)
                for part, measure in (("1 node", single), ("3 nodes", replicated))
                if bench.has_part(part)}


ROWS = {"core-zero": ("publishers and consumers on 16 streams", Share())}
