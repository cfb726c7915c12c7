"""Measures the work that must run on core 0, under streams, groups, transactions and MQTT."""
# SPDX-License-Identifier: Apache-2.0
#
# By default the cores fill one after the other, so core 0 also does work that could run elsewhere.
# Here `core_placement: spread` keeps the connections on the other cores, and on a cluster only
# streams with another home core get load. Whatever core 0 still does is its own work. There are two
# other cores, so that a message between them also counts if it passes core 0.
import base64
import contextlib
import json
import pathlib
import re
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from collections.abc import Sequence
from typing import Any

import edge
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
CLIENTS, PRODUCERS = 256, 32
PAYLOAD = b"x" * 100
SETTLING_S = 6  # A group forms within 3 s, and a partition follows its producer within 4 s.


def reactors_s(server: Any) -> list[float]:
    """Returns the CPU time of each core. Core 0 is the main thread."""
    tasks = {0 if task.name == str(server.pid) else int(name[len("core-"):]): task
             for task in pathlib.Path(f"/proc/{server.pid}/task").iterdir()
             if (name := (task / "comm").read_text()).startswith("core-")
             or task.name == str(server.pid)}
    return [int((tasks[core] / "schedstat").read_text().split()[0]) / 1e9 for core in range(CORES)]


def ceilings(share: float) -> dict[str, float]:
    """Returns the share, and the limits that Amdahl's law gives for it."""
    return {"percent": 100 * share,
            **{f"ceiling_{cores}": 1 / (share + (1 - share) / cores) for cores in CEILINGS}}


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
    return ceilings(max(each[0] / sum(each) for each in used))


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


def start(bench: Any, mqtt_port: int, http_port: int) -> Any:
    server = edge.launch(bench, "leatd", "spread", f"""
        listen: 127.0.0.1:{bench.nats_port}
        http: 127.0.0.1:{http_port}
        cores: {CORES}
        {SETTINGS}
        jetstream {{}}
        mqtt {{ listen: 127.0.0.1:{mqtt_port} }}
        kafka {{ listeners: "PLAINTEXT://127.0.0.1:{bench.port}" }}""")
    nats.await_info(bench, server)
    return server


def cost(server: Any, operate: Callable[[], int]) -> dict[str, float]:
    """Measures a call of operate(), which returns its number of operations."""
    before, began_s = reactors_s(server), time.monotonic()
    count = operate()
    used = [now_s - then_s for now_s, then_s in zip(reactors_s(server), before)]
    if count == 0:
        raise server.bench.failed(f"no operation has completed [{server.last_words()}]")
    return {"core_us": 1e6 * used[0] / count, "all_us": 1e6 * sum(used) / count,
            "operations_s": count / (time.monotonic() - began_s), **ceilings(used[0] / sum(used))}


def requests(bench: Any, api: str, generators: Sequence[dict[str, Any]]) -> dict[str, float]:
    """Each request of this API is an operation. The generators fail on an error in a response."""
    mqtt_port, http_port = natsbench.spare_ports(2)
    server, seconds = start(bench, mqtt_port, http_port), bench.arguments.seconds

    def served() -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics",
                                    timeout=edge.WAIT_S) as response:
            found = re.search(rf'^leat_kafka_requests_total{{api="{api}"}} (\d+)',
                              response.read().decode(), re.M)
        return int(found[1]) if found else 0

    def operate() -> int:
        before = served()
        time.sleep(seconds)
        return served() - before

    with contextlib.ExitStack() as stack:
        running = []
        for options in generators:
            running.append(stack.enter_context(bench.generator(
                None, **options, pinned=False, seconds=SETTLING_S + seconds + 1)))
            stack.callback(running[-1].kill)
        time.sleep(SETTLING_S)
        found = cost(server, operate)
        for generator in running:
            bench.outcome(generator, server)
    server.stop()
    return found


def transactions(bench: Any, batches: int) -> dict[str, float]:
    """Each producer has a partition. The markers come from core 0, so a partition follows its
    producer only if it gets at least three batches in each transaction."""
    return requests(bench, "EndTxn", [
        {"mode": "exact", "transactional_id": f"p{at}", "topic": f"p{at}", "batch_records": 1,
         "transaction_requests": batches} for at in range(PRODUCERS)])


def receive(bench: Any, client: socket.socket, size: int) -> bytes:
    found = b""
    while len(found) < size:
        more = client.recv(size - len(found))
        if not more:
            raise bench.failed("the server has closed an MQTT connection")
        found += more
    return found


def mqtt_clients(bench: Any, port: int, stack: contextlib.ExitStack) -> list[socket.socket]:
    """Returns clients on the other cores. MQTT connections get all cores in turn, beginning with
    core 0. If that changes, the measured share can only be too high."""
    clients: list[socket.socket] = []
    for number in range(2 * CLIENTS):
        client = stack.enter_context(socket.create_connection(("127.0.0.1", port), edge.WAIT_S))
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        edge.Idle.exchange(bench, [client], [edge.packet(0x10, "MQTT", b"\4\2\0\0", f"c{number}")],
                           edge.packet(0x20, b"\0\0"))
        if number % CORES != 0:
            clients.append(client)
    return clients[:CLIENTS + 1]


def messages(bench: Any, qos: int) -> dict[str, float]:
    """In each round, every publisher sends one message, and one subscriber receives them all."""
    mqtt_port, http_port = natsbench.spare_ports(2)
    server = start(bench, mqtt_port, http_port)
    packet_id = b"\0\1" * qos
    packets = [edge.packet(0x30 | qos << 1, f"site/{number:03}", packet_id, PAYLOAD)
               for number in range(CLIENTS)]
    size = len(packets[0])

    def operate() -> int:
        count, until_s = 0, time.monotonic() + bench.arguments.seconds
        while time.monotonic() < until_s:
            for publisher, packet in zip(publishers, packets):
                publisher.sendall(packet)
            found = receive(bench, subscriber, size * CLIENTS)
            if found.count(PAYLOAD) != CLIENTS:
                raise bench.failed("the subscriber has received other packets than the messages")
            if qos:
                ends = range(size - len(PAYLOAD), len(found), size)  # of the packet ids
                subscriber.sendall(b"".join(edge.packet(0x40, found[at - 2:at]) for at in ends))
                edge.Idle.exchange(bench, publishers, [], edge.packet(0x40, packet_id))
            count += CLIENTS
        return count

    with contextlib.ExitStack() as stack:
        subscriber, *publishers = mqtt_clients(bench, mqtt_port, stack)
        subscribe = edge.packet(0x82, b"\0\1", "site/#", bytes([qos]))
        edge.Idle.exchange(bench, [subscriber], [subscribe], edge.packet(0x90, bytes([0, 1, qos])))
        operate()
        found = cost(server, operate)
    server.stop()
    return found


class Costs:
    metrics = (("core_us", "CPU us/operation on core 0", 2),
               ("all_us", "CPU us/operation on all reactors", 2),
               ("operations_s", "operations/s", 0), *METRICS)

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        commits = {"mode": "commit", "groups": CLIENTS}
        loads: dict[str, Callable[[], dict[str, float]]] = {
            "heartbeat": lambda: requests(bench, "Heartbeat", [
                {"mode": "beat", "groups": CLIENTS, "members": 1, "beat_ms": 0}]),
            "commit of 1 offset": lambda: requests(bench, "OffsetCommit", [commits]),
            "commit of 10 offsets": lambda: requests(bench, "OffsetCommit",
                                                     [{**commits, "partitions": 10}]),
            "transaction of 4 batches": lambda: transactions(bench, 4),
            "transaction of 1 batch": lambda: transactions(bench, 1),
            "MQTT QoS 0": lambda: messages(bench, 0),
            "MQTT QoS 1": lambda: messages(bench, 1)}
        out = {}
        for part in filter(bench.has_part, loads):
            bench.fresh_data()
            out[f"leatd/{part}"] = loads[part]()
        return out


ROWS = {"core-zero": ("publishers and consumers on 16 streams", Share())}
# These need neither the nats tool nor a controller.
COST_ROWS = {"core-costs": ("core 0 under groups, transactions and MQTT", Costs())}
