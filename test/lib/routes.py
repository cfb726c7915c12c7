"""Servers of a NATS cluster without controllers, and clients that know when interest has spread."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request

from lib import case
from lib import leatd
from lib import nats

TIMEOUT_S = 30 * case.SLOWER
NATS_SERVER = os.environ.get("LEAT_NATS_SERVER") or shutil.which("nats-server")
serial = itertools.count(1)
# The bcrypt hash of "s3cr3t!".
HASH = "$2a$04$abcdefghijklmnopqrstuuX.puQ0.3yJfaGNmWHm9L1wX2vQGTcRa"
BOUND = """leat_view: kafka
kafka { topics { orders { partitions: 1, nats.subjects: "orders.*" } } }
"""
AUTHORIZER = """authorization { users: [{user: boss, password: boss}, {user: eve, password: eve}] }
kafka { authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        super.users: "User:boss" }
"""


def until(check, what):
    return case.eventually(check, TIMEOUT_S, what=what)


def nats_server_version():
    """Returns the major and minor version. Debian 12 has 2.9, which lacks some features."""
    words = subprocess.run([NATS_SERVER, "-v"], capture_output=True, text=True, check=True).stdout
    return tuple(int(part) for part in words.split(" v")[1].split(".")[:2])


class Client(nats.Client):
    def subscribe(self, subject, queue=""):
        self.send(f"SUB {subject} {queue} {next(serial)}\r\n".encode())

    def publish(self, subject, payload=b"", reply=""):
        self.send(f"PUB {subject} {reply} {len(payload)}\r\n".encode() + payload + b"\r\n")

    def next(self):
        """Returns the subject, the reply subject and the payload of the next message."""
        line, payload = self.message()
        words = line.decode().split()
        return words[1], words[3] if len(words) == 5 + (words[0] == "HMSG") else "", payload

    def until(self, subject):
        """Returns the messages before the next one on this subject."""
        return list(itertools.takewhile(lambda got: got[0] != subject, iter(self.next, None)))


def meet(publisher, subscriber):
    """Waits until the publisher's server knows all subscriptions of the subscriber.

    Returns a function that lists the messages which the subscriber has got since. A route keeps the
    order, so a probe that arrives follows the earlier interest, and a marker the earlier messages.
    """
    subject = f"meet.{next(serial)}"
    subscriber.subscribe(f"{subject}.*")

    def is_known():
        publisher.publish(f"{subject}.probe")
        publisher.flush()
        return subject.encode() in subscriber.flush()

    def received():
        publisher.publish(f"{subject}.end")
        return subscriber.until(f"{subject}.end")
    until(is_known, "interest does not spread")
    received()
    return received


class Node:
    """A leatd, or with is_leat false a nats-server. Both read the same configuration."""

    def __init__(self, is_leat=True, cores=None, placement=None):
        self.name = f"n{next(serial)}"
        self.placement = is_leat and (placement or os.environ.get("LEAT_TEST_PLACEMENT"))
        self.is_leat, self.cores = is_leat, cores or (3 if self.placement else 2)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-test-"))
        self.port, self.route_port, self.http_port = (leatd.free_port() for _ in range(3))
        self.url = f"127.0.0.1:{self.port}"
        self.process, self.memory = None, "256m"
        (self.folder / "log").touch()

    def configure(self, seeds=(), config="", cluster="", login=""):
        routes = ", ".join(f'"nats://{login}127.0.0.1:{seed.route_port}"' for seed in seeds)
        if self.placement:
            config += f"\ncore_placement: {self.placement}"
        (self.folder / "nats.conf").write_text(
            f"server_name: {self.name}\nlisten: {self.url}\nhttp: 127.0.0.1:{self.http_port}\n"
            f"{config}\ncluster {{\nname: K\nlisten: 127.0.0.1:{self.route_port}\n"
            f"routes: [{routes}]\n{cluster}\n}}\n", encoding="utf-8")

    def start(self):
        if not self.is_leat and not NATS_SERVER:
            raise AssertionError("nats-server is not installed")
        command = leatd.confined([leatd.BINARY, "nats-server", "--cores", str(self.cores),
                                  "--memory", self.memory, "-sd", "data"])
        command = command if self.is_leat else [NATS_SERVER]
        leatd.beside().require_exception(["nats.conf"], self.folder)
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([*command, "-c", "nats.conf"], cwd=self.folder,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        until(lambda: self.process.poll() is not None or self.is_listening(), "no start")
        if self.process.poll() is not None:
            raise AssertionError(self.log())
        return self

    def is_listening(self):
        with socket.socket() as probe:
            return self.get("/routez") and probe.connect_ex(("127.0.0.1", self.port)) == 0

    def get(self, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}",
                                        timeout=TIMEOUT_S) as page:
                return json.load(page)
        except OSError:
            return None

    def peers(self):
        return {route["remote_id"] for route in self.get("/routez")["routes"] or ()}

    def route(self):
        """Describes the only route."""
        route, = self.get("/routez")["routes"]
        return route

    def await_route_moves(self, work=lambda: None):
        """Repeats the work until the only route has been seen on every core."""
        cores = set()

        def has_moved():
            work()
            cores.add(self.route()["core"])
            return len(cores) == self.cores
        until(has_moved, "the route does not move")

    def log(self):
        return (self.folder / "log").read_text(encoding="utf-8", errors="replace")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        """Returns False if a leatd does not stop cleanly."""
        is_clean = True
        if self.process and self.process.poll() is None and self.is_leat:
            self.process.send_signal(signal.SIGINT)
            is_clean = self.process.wait(TIMEOUT_S) == 0
        elif self.process:
            self.kill()
        if not is_clean:
            print(self.log(), file=sys.stderr)
        shutil.rmtree(self.folder, ignore_errors=True)
        return is_clean


def wait_mesh(nodes):
    ids = {node: node.get("/routez")["server_id"] for node in nodes}
    for node in nodes:
        until(lambda node=node: node.peers() == set(ids.values()) - {ids[node]}, "no full mesh")


class Case(unittest.TestCase):
    def node(self, **options):
        node = Node(**options)
        self.addCleanup(lambda: self.assertTrue(node.close()))
        self.addCleanup(lambda: case.has_failed(self) and print(node.log(), file=sys.stderr))
        return node

    def cluster(self, kinds, config="", placement=None, **options):
        """Starts a leatd for each L and a nats-server for each N. All name only the first."""
        nodes = [self.node(is_leat=kind == "L", placement=placement) for kind in kinds]
        for index, node in enumerate(nodes):
            node.configure(nodes[:1], config(index) if callable(config) else config, **options)
            node.start()
        wait_mesh(nodes)
        return nodes

    def client(self, node, user=None, **fields):
        if user:
            fields |= {"user": user, "pass": user}
        client = Client(getattr(node, "nats_port", None) or node.port, TIMEOUT_S, **fields)
        self.addCleanup(client.close)
        client.flush()
        return client
