"""Servers that are joined by leaf connections, and a raw leaf that speaks to one of them."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal

from lib import leatd
from lib import routes
from lib.routes import until


def ask(client, subject, body=b""):
    """Returns the subject, the reply subject and the payload of the answer."""
    inbox = f"_INBOX.{next(routes.serial)}"
    client.subscribe(inbox)
    client.publish(subject, body if isinstance(body, bytes) else json.dumps(body).encode(), inbox)
    return client.next()


def api(client, subject, body=b""):
    """Repeats the request until it has a responder, and returns the response."""
    def attempt():
        payload = ask(client, subject, body)[2]
        return None if payload.startswith(b"NATS/1.0 503") else json.loads(payload)
    return until(attempt, f"no responder for {subject}")


def domain(name):
    return f"jetstream {{ domain: {name}, store_dir: data }}\n"


class Node(routes.Node):
    """A leatd or a nats-server with a `leafnodes` block, and optionally in a cluster."""

    def __init__(self, **options):
        super().__init__(**options)
        self.leaf_port = leatd.free_port()

    def write(self, leaf="", config="", listens=False, cluster=None):
        """cluster is its name, followed by the nodes to which this one has routes."""
        listen = f"listen: 127.0.0.1:{self.leaf_port}" if listens else ""
        reconnect = '"50ms"' if self.is_leat else 1
        if self.placement:
            config += f"\ncore_placement: {self.placement}"
        if cluster:
            seeds = ", ".join(f'"nats://127.0.0.1:{seed.route_port}"' for seed in cluster[1:])
            config += (f"\ncluster {{ name: {cluster[0]}, listen: 127.0.0.1:{self.route_port}, "
                       f"routes: [{seeds}] }}")
        (self.folder / "nats.conf").write_text(
            f"server_name: {self.name}\nlisten: {self.url}\nhttp: 127.0.0.1:{self.http_port}\n"
            f"{config}\nleafnodes {{\n{listen}\nreconnect: {reconnect}\n{leaf}\n}}\n",
            encoding="utf-8")
        return self

    def remote(self, login="", more="", scheme="nats"):
        """Returns an entry of `remotes` that leads to this server."""
        return f'{{ url: "{scheme}://{login}127.0.0.1:{self.leaf_port}"\n{more} }}'

    def links(self):
        return self.get("/leafz?subs=1")["leafs"] or []

    def wait_links(self, count):
        until(lambda: len(self.links()) == count, f"{self.name} does not have {count} links")

    def knows(self, subject):
        return any(subject in (link.get("subscriptions_list") or ()) for link in self.links())

    def wait_interest(self, subject):
        until(lambda: self.knows(subject), f"{self.name} does not hear of {subject}")

    def wait_log(self, words):
        until(lambda: words in self.log(), f"{self.name} does not log {words!r}")

    def reload(self):
        count = self.log().lower().count("reloaded")
        self.process.send_signal(signal.SIGHUP)
        until(lambda: self.log().lower().count("reloaded") > count, "no reload")


class Leaf(routes.Client):
    """Speaks the leaf protocol by hand. Without fields, it stops after the hub's first INFO."""

    def __init__(self, port, **fields):
        super().__init__(port, routes.TIMEOUT_S, connect=False)
        self.interest = {}
        if fields:
            self.send(b"CONNECT " + json.dumps({"headers": True, **fields}).encode() + b"\r\n")
            self.answer = self.line()
            if self.answer.startswith(b"INFO "):
                self.info = json.loads(self.answer[5:])

    def frames(self):
        """Returns the lines and payloads of the messages before the answer to a PING.

        It keeps the hub's interest, as weights by "subject" or "subject queue".
        """
        self.send(b"PING\r\n")
        got = []
        while (line := self.spoken()) != b"PONG":
            if line is None:
                raise AssertionError(f"closed after {got!r}")
            verb, *words = line.decode().split()
            if verb == "LS+":
                self.interest[" ".join(words[:2])] = int(words[2]) if words[2:] else 1
            elif verb == "LS-":
                del self.interest[" ".join(words)]
            elif verb == "-ERR":
                got.append((line.decode(), None))
            else:
                got.append((line.decode(), self.take(int(words[-1]) + 2)[:-2]))
        return got

    def say(self, *lines):
        """Sends the lines, and returns the messages and errors that have arrived by then."""
        self.send("".join(f"{line}\r\n" for line in lines).encode())
        return self.frames()

    def wait_interest(self, key):
        self.wait_for(lambda _: key in self.interest)

    def wait_for(self, check):
        """Returns the messages that arrive until check(messages) is true."""
        got = []
        until(lambda: got.extend(self.frames()) or check(got), "the leaf does not get it")
        return got


class Case(routes.Case):
    def node(self, **options):
        node = Node(**options)
        self.addCleanup(lambda: self.assertTrue(node.close()))
        self.addCleanup(lambda: routes.case.has_failed(self) and print(node.log()))
        return node

    def hub(self, leaf="", config="", **options):
        return self.node(**options).write(leaf, config, listens=True).start()

    def group(self, name, kinds, leaf=lambda _: "", listens=False):
        """Starts a cluster. leaf(index) returns the contents of a node's block."""
        nodes = [self.node(is_leat=kind == "L") for kind in kinds]
        for index, node in enumerate(nodes):
            node.write(leaf(index), listens=listens, cluster=(name, *nodes)).start()
        routes.wait_mesh(nodes)
        return nodes

    def spoke(self, *remotes, config="", **options):
        return self.node(**options).write(f"remotes: [{', '.join(remotes)}]", config).start()

    def pair(self, kinds, hub_config="", spoke_config=""):
        """Starts a hub and its spoke: a leatd for L and a nats-server for N."""
        hub = self.hub(config=hub_config, is_leat=kinds[0] == "L")
        spoke = self.spoke(hub.remote(), config=spoke_config, is_leat=kinds[1] == "L")
        hub.wait_links(1)
        spoke.wait_links(1)
        return hub, spoke

    def leaf(self, node, **fields):
        leaf = Leaf(getattr(node, "leaf_port", node), **fields)
        self.addCleanup(leaf.close)
        return leaf
