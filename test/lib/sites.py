"""Two JetStream domains that are joined by a leaf connection through a proxy that a test cuts."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import random
import signal
import socket
import threading
import unittest

from lib import case
from lib import jetstream
from lib import leatd
from lib import leaves
from lib.cluster import trio

WAIT_S = 60 * case.SLOWER
CHUNK = 1 << 14


class Proxy:
    """Forwards connections to one of several ports of loopback, and counts their bytes."""

    def __init__(self, targets):
        self.targets = targets
        self.sizes = {"up": 0, "down": 0}
        self.port = leatd.free_port()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        self.lock = threading.Lock()
        self.sockets = []
        self.is_cut = False
        self.losing = ()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.connect(self.listener.accept()[0])

    def connect(self, near):
        with self.lock:
            for port in () if self.is_cut else random.sample(self.targets, len(self.targets)):
                with contextlib.suppress(OSError):
                    far = socket.create_connection(("127.0.0.1", port))
                    self.sockets += [near, far]
                    for ends in (near, far, "up"), (far, near, "down"):
                        ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                        threading.Thread(target=self.pump, args=ends, daemon=True).start()
                    return
        near.close()

    def pump(self, source, target, direction):
        has_lost = False  # as with TCP, nothing arrives after lost bytes
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK):
                self.sizes[direction] += len(data)
                has_lost = has_lost or direction in self.losing
                if not has_lost:
                    target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def lose(self, *directions):
        """Discards the bytes that go "up" to the hub or "down", and keeps the connections open."""
        self.losing = directions

    def cut(self):
        """Closes all connections, and refuses new ones."""
        with self.lock:
            self.is_cut, self.losing = True, ()
            for each in self.sockets:
                with contextlib.suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)
                each.close()
            self.sockets = []

    def heal(self):
        self.is_cut = False

    def close(self):
        self.cut()
        with contextlib.suppress(OSError):  # a test may have closed it
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def role(uplink):
    """The addresses that a hub advertises would lead around the proxy."""
    return f'remotes: [{{ url: "nats://{uplink}" }}]' if uplink else "no_advertise: true"


class Single:
    """A domain of one leatd or one nats-server. Without `uplink`, it is a hub."""

    replicas = 1

    def __init__(self, domain, uplink, is_leat, config):
        self.domain, self.is_leat = domain, is_leat
        self.node = leaves.Node(is_leat=is_leat)
        self.leaf_ports = [self.node.leaf_port]
        config += f"\njetstream {{ domain: {domain}, store_dir: data }}"
        self.node.write(role(uplink), config, listens=not uplink)

    def start(self):
        self.node.start()

    def ports(self):
        return [self.node.port]

    def end(self, _chooser, is_kill):
        self.node.process.send_signal(signal.SIGKILL if is_kill else signal.SIGINT)
        code = self.node.process.wait(WAIT_S)
        assert code == (-signal.SIGKILL if is_kill else 0), f"exit code {code}"

    def reload(self, _chooser):
        self.node.reload()

    def logs(self):
        return f"--- {self.domain}\n{self.node.log()[-8000:]}"

    def close(self):
        assert self.node.close()


class Cluster:
    """A domain of three leatd. A fault strikes one of them."""

    replicas = 3
    is_leat = True

    def __init__(self, domain, uplink, config):
        self.domain = domain
        self.leaf_ports = [leatd.free_port() for _ in range(3)]

        def lines(node):
            listen = "" if uplink else f"listen: 127.0.0.1:{self.leaf_ports[node - 1]}"
            return f'leafnodes {{\nreconnect: "50ms"\n{listen}\n{role(uplink)}\n}}\n{config}'
        self.trio = trio.Trio(cores=2, jetstream=f"domain: {domain}", config=lines)

    def start(self):
        self.trio.start()
        self.trio.wait_in_sync()

    def ports(self):
        return [node.nats_port for node in self.trio.running()]

    def end(self, chooser, is_kill):
        assert len(self.trio.running()) == 3, "a node has crashed"
        (self.trio.kill if is_kill else self.trio.stop)(chooser.choice(self.trio.running()))

    def reload(self, chooser):
        chooser.choice(self.trio.running()).process.send_signal(signal.SIGHUP)

    def logs(self):
        return f"--- {self.domain}\n{self.trio.logs()}"

    def close(self):
        self.trio.close()


def origin(site, name, **more):
    """Returns the configuration of a mirror or source that copies a stream of this site."""
    return {"name": name, "external": {"api": f"$JS.{site.domain}.API"}, **more}


def ask(client, name, body=None):
    """Repeats an API request until it succeeds, as is needed while a cluster elects leaders."""
    last = []

    def attempt():
        last[:] = [client.request(f"$JS.API.{name}", json.dumps(body) if body else b"").data]
        answer = json.loads(last[0] or '{"error": "no responder"}')
        return "error" not in answer and answer
    return case.eventually(attempt, WAIT_S, what=lambda: (name, last))


def messages(client, name):
    """Returns all messages of a stream that has limits retention."""
    sid = client.subscribe(inbox := f"{client.inbox}.all.{client.sid}")
    count = ask(client, f"STREAM.INFO.{name}")["state"]["messages"]
    ask(client, f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": {
        "deliver_subject": inbox, "ack_policy": "none", "num_replicas": 1}})
    found = [client.next(sid) for _ in range(count)]
    client.unsubscribe(sid)
    return found


class Case(unittest.TestCase):
    def site(self, kind, domain, uplink, config):
        site = (Cluster(domain, uplink, config) if kind == "C"
                else Single(domain, uplink, kind == "L", config))
        self.addCleanup(site.close)
        self.addCleanup(lambda: case.has_failed(self) and print(site.logs()))
        site.start()
        return site

    def join(self, kinds, hub_config="", edge_config=""):
        """Starts self.hub, self.proxy and self.edge. A kind is L for a leatd, C for a cluster of
        them and N for a nats-server."""
        self.hub = self.site(kinds[0], "hub", None, hub_config)
        self.proxy = Proxy(self.hub.leaf_ports)
        self.addCleanup(self.proxy.close)
        self.edge = self.site(kinds[1], "edge", f"127.0.0.1:{self.proxy.port}", edge_config)

    def client(self, site, **options):
        return self.enterContext(contextlib.closing(
            jetstream.Client(site.ports()[0], timeout_s=WAIT_S, **options)))

    def create(self, site, name, **config):
        with contextlib.closing(jetstream.Client(site.ports()[0], timeout_s=WAIT_S)) as client:
            ask(client, f"STREAM.CREATE.{name}",
                {"name": name, "num_replicas": site.replicas, **config})
