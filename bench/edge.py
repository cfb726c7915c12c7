"""Leaf nodes beside nats-server, and MQTT beside nats-server and Mosquitto."""
# SPDX-License-Identifier: Apache-2.0
#
# `nats bench` and Mosquitto's clients make the loads. Only the idle devices are this file's own.
import collections
import contextlib
import json
import os
import pathlib
import resource
import shutil
import socket
import struct
import subprocess
import time
import urllib.request
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any

import nats
import natsbench
import usage
from natsbench import Tool

LOAD_S = 60
WAIT_S = 120  # nats-server needs long to accept 1,000 leaves
LEAVES = 1000
PUBLISHERS = 32
DEVICES = 100_000
DEVICES_AT_ONCE = 100
DEVICES_PER_ADDRESS = 10_000  # well below the number of local ports
CONNECTING_S = 30  # after which a server is measured with the devices that it has accepted
FILES_SHARE = 0.7  # of the limit on open files; leatd reserves more than a quarter for its logs
IDLE = (("devices", "devices", 0), ("rss_mb", "RSS MB", 1), ("kb_device", "kB/device", 2),
        ("devices_s", "logins/s", 0))
Figures = dict[str, dict[str, float]]


def mosquitto_path() -> str | None:
    return shutil.which("mosquitto", path=f"{os.environ.get('PATH', '')}:/usr/sbin")


def has_mosquitto(_build: pathlib.Path) -> bool:
    if mosquitto_path() and shutil.which("mosquitto_pub"):
        return True
    print("bench: the MQTT rows need the packages mosquitto and mosquitto-clients")
    return False


def mosquitto_version() -> str:
    """The program has no option for this, and its help ends with an error status."""
    done = subprocess.run([str(mosquitto_path()), "-h"], capture_output=True, text=True,
                          check=False)
    return "Mosquitto " + done.stdout.split()[2]


def wait(bench: Any, condition: Callable[[], object], what: str, pause_s: float = 0.02) -> None:
    until_s = time.monotonic() + WAIT_S
    while not condition():
        if time.monotonic() > until_s:
            raise bench.failed(f"{what} [{bench.servers[0].last_words()}]")
        time.sleep(pause_s)


def is_calm(server: Any) -> bool:
    before_s = server.cpu_s()
    time.sleep(0.5)
    return server.cpu_s() - before_s < 0.02


def allow_files() -> int:
    """Raises the limit on open files for this process and the servers, and returns it."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    return limit


def launch(bench: Any, side: str, name: str, config: str) -> Any:
    """Starts leatd or nats-server with the same configuration file."""
    file = bench.folder / f"{name}.conf"
    file.write_text(f"server_name: {name}\n{config}\n")
    command = ([bench.leatd_path, "nats-server"] if side == "leatd"
               else [nats.peer_path(bench.arguments.build)])
    return bench.launch([*command, "-sd", bench.folder / "data" / name, "-c", file], pinned=False)


def turns(bench: Any, *others: str) -> Iterator[str]:
    """Yields each side with new data, and stops its processes afterwards."""
    for side in filter(bench.has_side, (*others, "leatd")):
        bench.fresh_data()
        yield side
        for each in reversed(list(bench.servers)):
            each.process.kill()
            each.stop()


class Leaf(natsbench.RoutedPublish):
    """The publisher is on the leaf, and the subscriber on the hub."""

    def start(self, bench: Any, side: str, ports: list[int]) -> list[Any]:
        hub = launch(bench, side, "hub", f"listen: 127.0.0.1:{ports[1]}\n"
                     f"leafnodes {{ listen: 127.0.0.1:{ports[2]} }}")
        wait(bench, lambda: natsbench.is_listening(ports[2]), "the hub does not listen")
        leaf = launch(bench, side, "leaf", f"listen: 127.0.0.1:{ports[0]}\n"
                      f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{ports[2]}" }}] }}')
        nats.await_info(bench, leaf)
        return [hub, leaf]


def sites_config(port: int, hub_port: int) -> str:
    """Each account has a leaf connection of its own. The account ALL imports one subject from each,
    so that one subscriber counts the messages of all."""
    numbers = [f"{index:0{len(str(LEAVES))}}" for index in range(LEAVES)]  # as nats bench has them
    return "\n".join([
        f"listen: 127.0.0.1:{port}\nno_auth_user: all\naccounts {{",
        *(f"S{each} {{ exports: [{{ stream: flow.{each} }}] }}" for each in numbers),
        "ALL { users: [{ user: all, password: all }], imports: [",
        *(f"{{ stream: {{ account: S{each}, subject: flow.{each} }} }}" for each in numbers),
        "] } }\nleafnodes { remotes: [",
        *(f'{{ url: "nats://127.0.0.1:{hub_port}", account: S{each}, first_info_timeout: "30s" }}'
          for each in numbers),
        "] }"])


class Leaves:
    """A publisher on the hub sends to each leaf in turn. Only the hub is measured."""

    metrics = natsbench.METRICS

    def __init__(self, count: int) -> None:
        self.count = count

    @staticmethod
    def subscribed(http_port: int) -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/leafz?subs=1",
                                    timeout=WAIT_S) as response:
            return sum(any(each.startswith("flow.") for each in link.get("subscriptions_list", ()))
                       for link in json.load(response)["leafs"] or ())

    def run(self, hub: Any, sites_port: int, http_port: int, count: int) -> dict[str, float]:
        bench = hub.bench
        wait(bench, lambda: self.subscribed(http_port) == 0, "the leaves do not unsubscribe", 0.5)
        subscriber = bench.launch([*Tool(bench, sites_port).command, "bench", "sub", "flow",
                                   "--multisubject", "--msgs", str(count), "--no-progress"],
                                  pinned=False)
        wait(bench, lambda: self.subscribed(http_port) == LEAVES, "the leaves do not subscribe",
             0.5)
        wait(bench, lambda: is_calm(hub), "the hub stays busy")
        meter = usage.Meter(hub.side, [hub])
        began_s = time.monotonic()
        Tool(bench).load(f"pub flow --multisubject --multisubjectmax {LEAVES}", count)
        wait(bench, lambda: subscriber.process.poll() == 0, "the subscriber has missed messages")
        return {"records_s": count / (time.monotonic() - began_s), **meter.stop().figures(count)}

    def measure(self, bench: Any) -> Figures:
        out = {}
        count = max(round(self.count * bench.arguments.scale), natsbench.WARM_PART * LEAVES)
        allow_files()
        for side in turns(bench, "nats-server"):
            leaf_port, sites_port, http_port = natsbench.spare_ports(3)
            hub = launch(bench, side, "hub",
                         f"listen: 127.0.0.1:{bench.nats_port}\nhttp: 127.0.0.1:{http_port}\n"
                         f"leafnodes {{ listen: 127.0.0.1:{leaf_port}\n"
                         "isolate_leafnode_interest: true, authorization { timeout: 30 } }")
            hub.side = side
            nats.await_info(bench, hub)
            launch(bench, "nats-server", "sites", sites_config(sites_port, leaf_port))
            wait(bench, lambda port=sites_port: natsbench.is_listening(port), "no leaves start")
            self.run(hub, sites_port, http_port, count // natsbench.WARM_PART)
            out[side] = self.run(hub, sites_port, http_port, count)
        return out


def start_broker(bench: Any, side: str) -> Any:
    """Starts a server for MQTT on bench.port."""
    if side == "mosquitto":
        # By default it drops the messages of a subscriber that is 1,000 behind.
        file = bench.folder / "mosquitto.conf"
        file.write_text(f"listener {bench.port} 127.0.0.1\nallow_anonymous true\nuser root\n"
                        "connection_messages false\nmax_queued_messages 0\n")
        server = bench.launch([mosquitto_path(), "-c", file], pinned=False)
    else:
        sync = "sync_interval: always" if side.endswith("+sync") else ""
        queue = "leat_max_queued: 1000000" if side == "leatd" else ""
        server = launch(bench, side, "broker",
                        f"listen: 127.0.0.1:{bench.nats_port}\nmax_connections: {2 * DEVICES}\n"
                        "max_pending: 1GB\n"
                        f"jetstream {{ limits {{ default_max_consumers: -1 }}\n{sync} }}\n"
                        f"mqtt {{ listen: 127.0.0.1:{bench.port}\n{queue} }}")
    wait(bench, lambda: natsbench.is_listening(bench.port), "the server does not listen")
    return server


def client(bench: Any, program: str, *options: object) -> list[str]:
    """Returns the command of a client of Mosquitto, which ignores the user's option files."""
    return ["env", f"XDG_CONFIG_HOME={bench.folder}", program, "-h", "127.0.0.1",
            "-p", str(bench.port), *map(str, options)]


def publish(bench: Any, *options: object) -> None:
    if subprocess.run(client(bench, "mosquitto_pub", "-q", 1, "-m", "x", *options),
                      timeout=LOAD_S, check=False).returncode != 0:
        raise bench.failed(f"mosquitto_pub failed [{bench.servers[0].last_words()}]")


class Mqtt:
    """Each publisher has a topic of its own, and with QoS 1 at most `window` messages in flight.
    One subscriber with the same QoS must receive everything."""

    metrics = natsbench.METRICS

    def __init__(self, qos: int, count: int, window: int = 20) -> None:
        self.qos, self.count, self.window = qos, count, window

    def run(self, server: Any, side: str, repeat: int) -> dict[str, float]:
        bench, count = server.bench, repeat * PUBLISHERS
        lines, received = bench.folder / "lines.txt", bench.folder / "received.txt"
        lines.write_text(("x" * 128 + "\n") * repeat)  # With --repeat, the publishers would spin.
        with contextlib.ExitStack() as stack:
            def start(program: str, *options: object, **more: Any) -> subprocess.Popen[bytes]:
                process = stack.enter_context(
                    subprocess.Popen(client(bench, program, "-q", self.qos, *options), **more))
                stack.callback(process.kill)
                return process

            # The retained message shows that the subscription exists.
            clients = [start("mosquitto_sub", "-t", "site/#", "-C", count + 1, "-F", "%t",
                             stdout=stack.enter_context(open(received, "wb")))]
            wait(bench, received.read_bytes, "mosquitto_sub does not subscribe")
            meter = usage.Meter(side, [server])
            began_s = time.monotonic()
            clients += [start("mosquitto_pub", "-t", f"site/{index}/temp", "-l", "-M", self.window,
                              stdin=stack.enter_context(open(lines, "rb")))
                        for index in range(PUBLISHERS)]
            with contextlib.suppress(subprocess.TimeoutExpired):
                for each in clients:
                    each.wait(max(began_s + LOAD_S - time.monotonic(), 0))
            found = {"records_s": count / (time.monotonic() - began_s),
                     **meter.stop().figures(count)}
        topics = collections.Counter(received.read_text().split()[1:])
        if list(topics.values()) != [repeat] * PUBLISHERS:
            raise bench.failed(f"{side} delivered {topics.total()} of {count} messages, or not "
                               "each of them once")
        return found

    def measure(self, bench: Any) -> Figures:
        out = {}
        for side in turns(bench, "mosquitto", "nats-server", *["nats-server+sync"] * self.qos):
            share = 0.05 if side.endswith("+sync") else 1
            repeat = max(round(self.count * share * bench.arguments.scale / PUBLISHERS), 10)
            server = start_broker(bench, side)
            publish(bench, "-t", "site/ready", "-r")
            self.run(server, side, repeat // natsbench.WARM_PART)
            out[side] = self.run(server, side, repeat)
        return out


def packet(first: int, *parts: bytes | str) -> bytes:
    """Returns an MQTT 3.1.1 packet of less than 128 bytes. A str is sent with its length."""
    body = b"".join(struct.pack(">H", len(part)) + part.encode() if isinstance(part, str) else part
                    for part in parts)
    return bytes([first, len(body)]) + body


class Idle:
    """Each device has a persistent session with one QoS 1 subscription, and sends nothing."""

    metrics = IDLE
    # Each server gets other client addresses. The closed sockets of the previous one would
    # otherwise slow the search for free ports.
    network = 0

    @staticmethod
    def exchange(bench: Any, devices: list[socket.socket], requests: list[bytes],
                 response: bytes) -> None:
        for device, request in zip(devices, requests):
            device.sendall(request)
        for device in devices:
            found = b""
            while len(found) < len(response) and (more := device.recv(len(response) - len(found))):
                found += more
            if found != response:
                raise bench.failed(f"a device got {found!r} instead of {response!r} "
                                   f"[{bench.servers[0].last_words()}]")

    def add(self, bench: Any, devices: list[socket.socket], stack: contextlib.ExitStack) -> None:
        numbers = range(len(devices), len(devices) + DEVICES_AT_ONCE)
        source = (f"127.0.{self.network}.{2 + len(devices) // DEVICES_PER_ADDRESS}", 0)
        new = [stack.enter_context(socket.create_connection(
            ("127.0.0.1", bench.port), natsbench.READY_S, source)) for _ in numbers]
        self.exchange(bench, new, [packet(0x10, "MQTT", b"\4\0\x0e\x10", f"device-{number}")
                                   for number in numbers], packet(0x20, b"\0\0"))
        self.exchange(bench, new, [packet(0x82, b"\0\1", f"device/{number}/set", b"\1")
                                   for number in numbers], packet(0x90, b"\0\1\1"))
        devices += new

    def run(self, server: Any, wanted: int) -> dict[str, float]:
        bench, devices = server.bench, []
        self.network = self.network % 255 + 1
        publish(bench, "-t", "warm")
        before_mb, began_s = server.rss_mb(), time.monotonic()
        with contextlib.ExitStack() as stack:
            while len(devices) < wanted and time.monotonic() < began_s + CONNECTING_S:
                self.add(bench, devices, stack)
            rate = len(devices) / (time.monotonic() - began_s)
            self.exchange(bench, devices, [packet(0xC0)] * len(devices), packet(0xD0))
            publish(bench, "-t", "device/0/set")
            self.exchange(bench, devices[:1], [], packet(0x32, "device/0/set", b"\0\1x"))
            rss_mb = server.rss_mb()
            server.process.kill()  # before the devices leave, which would only cost time
        return {"devices": len(devices), "rss_mb": rss_mb, "devices_s": rate,
                "kb_device": (rss_mb - before_mb) * 1000 / len(devices)}

    def measure(self, bench: Any) -> Figures:
        wanted, limit = round(DEVICES * bench.arguments.scale), allow_files()
        possible = int(limit * FILES_SHARE)
        part = f"/limited by {limit:,} open files" if possible < wanted else ""
        try:
            return {side + part: self.run(start_broker(bench, side), min(wanted, possible))
                    for side in turns(bench, "mosquitto", "nats-server")}
        except OSError as error:
            raise bench.failed(f"a device failed: {error}") from error


LEAF_ROWS = {
    "edge-leaf": ("nats bench pub and sub across a leaf", Leaf(3_000_000)),
    "edge-leaves": ("nats bench pub on a hub with 1,000 leaves", Leaves(400_000)),
}
MQTT_ROWS = {
    "edge-mqtt-0": ("MQTT QoS 0, 32 publishers and a subscriber", Mqtt(0, 480_000)),
    "edge-mqtt-1": ("MQTT QoS 1, 20 in flight for each publisher", Mqtt(1, 96_000)),
    "edge-mqtt-1-single": ("MQTT QoS 1, one in flight for each publisher", Mqtt(1, 64_000, 1)),
    "edge-mqtt-idle": ("idle MQTT devices", Idle()),
}
ROWS = {**LEAF_ROWS, **MQTT_ROWS}
