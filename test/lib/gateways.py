"""Clusters that are joined by gateways, and a raw gateway that speaks to one of their servers."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import json
import socket
import string
import urllib.request

from lib import leatd
from lib import leaves
from lib import routes
from lib.routes import until

DIGITS = string.digits + string.ascii_uppercase + string.ascii_lowercase


class Node(leaves.Node):
    """A leatd or a nats-server with a `gateway` block."""

    def __init__(self, region, **options):
        super().__init__(**options)
        self.region, self.gateway_port = region, leatd.free_port()

    def entry(self, login="", more=""):
        """Returns an entry of `gateways` that leads to this server."""
        url = f"nats://{login}127.0.0.1:{self.gateway_port}"
        return f'{{ name: {self.region}, url: "{url}"\n{more} }}'

    def join(self, entries=(), config="", gateway="", peers=()):
        """Writes the configuration. Without peers, it has no `cluster` block."""
        if not self.is_leat and "system_account" not in config:  # its leaf port needs one
            config += "\nsystem_account: SYS\naccounts { SYS {} }"
        config += (f"\ngateway {{ name: {self.region}\nlisten: 127.0.0.1:{self.gateway_port}\n"
                   f"gateways: [{', '.join(entries)}]\n{gateway} }}")
        return self.write(config=config, listens=True, cluster=peers and (self.region, *peers))

    def metrics(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics",
                                    timeout=routes.TIMEOUT_S) as page:
            return page.read().decode()

    def outbound(self):
        return self.get("/gatewayz?accs=1&subs=1")["outbound_gateways"] or {}

    def inbound(self):
        return self.get("/gatewayz")["inbound_gateways"] or {}


def nodes_of(clusters):
    return [node for nodes in clusters for node in nodes]


def wait_gateways(nodes):
    """Waits until each node has a gateway to every other cluster, and is known there."""
    names = {node.region for node in nodes}
    for node in nodes:
        until(lambda node=node: set(node.outbound()) == names - {node.region}, "no gateway")
    count = len(nodes) * (len(names) - 1)
    until(lambda: sum(len(each) for node in nodes for each in node.inbound().values()) == count,
          "inbound gateways are missing")


def probe(publisher, subject, receiver):
    """Publishes on the subject until the receiver gets something."""
    def has_arrived():
        publisher.publish(subject)
        publisher.flush()
        return receiver.flush()
    until(has_arrived, f"{subject} does not arrive")


def info(name, **fields):
    return b"INFO %s\r\n" % json.dumps({
        "server_id": f"N{name}", "server_name": f"{name}1", "gateway": name, "headers": True,
        "proto": 3, "gateway_nrp": True, "gateway_iom": True, **fields}).encode()


class Raw(routes.Client):
    """One connection of a gateway whose frames a test writes."""

    def __init__(self, connection):
        self.socket, self.buffer = connection, b""
        connection.settimeout(routes.TIMEOUT_S)

    def frames(self):
        """Returns what has arrived before the answer to a PING, without INFO lines."""
        lines = self.flush().split(b"\r\n")
        return [line.decode() for line in lines if line and not line.startswith(b"INFO ")]

    def wait_frames(self, count):
        got = []
        until(lambda: got.extend(self.frames()) or len(got) >= count, "frames are missing")
        return got


class Cluster:
    """Another cluster, whose frames a test writes."""

    def __init__(self, test, name):
        self.test, self.name = test, name
        self.listener = test.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.listener.settimeout(routes.TIMEOUT_S)
        self.url = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.entry = f'{{ name: {name}, url: "nats://{self.url}" }}'

    def accept(self, **fields):
        """Returns the connection on which the real server sends messages."""
        raw = Raw(self.test.enterContext(self.listener.accept()[0]))
        raw.send(info(self.name, **fields))
        return raw

    def greet(self):
        raw = self.accept()
        assert raw.line().startswith(b"CONNECT ")
        raw.frames()
        return raw

    def dial(self, node, **login):
        """Returns a connection on which the real server sends interest."""
        address = "127.0.0.1", node.gateway_port
        raw = Raw(self.test.enterContext(socket.create_connection(address)))
        raw.send(b"CONNECT %s\r\n" % json.dumps({"gateway": self.name, **login}).encode()
                 + info(self.name, gateway_urls=[self.url]))
        return raw


class Case(leaves.Case):
    def server(self, region, **options):
        node = Node(region, **options)
        self.addCleanup(lambda: self.assertTrue(node.close()))
        self.addCleanup(lambda: routes.case.has_failed(self) and print(node.log()))
        return node

    def regions(self, *kinds, config="", **options):
        """Starts a cluster for each word, with a leatd for L and a nats-server for N.

        Each server knows only the first of the first cluster. config may depend on the node.
        """
        clusters = [[self.server(f"R{index}", is_leat=kind == "L", **options) for kind in word]
                    for index, word in enumerate(kinds)]
        for nodes in clusters:
            for node in nodes:
                node.join([clusters[0][0].entry()], config(node) if callable(config) else config,
                          peers=nodes if len(nodes) > 1 else ()).start()
        for nodes in clusters:
            routes.wait_mesh(nodes)
        wait_gateways(nodes_of(clusters))
        return clusters


def prefix(cluster, server_id):
    def short(name):
        return "".join(DIGITS[byte % 62] for byte in hashlib.sha256(name.encode()).digest()[:6])
    return f"_GR_.{short(cluster)}.{short(server_id)}."
