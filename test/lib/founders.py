"""Nodes that are started with nats-server's files and set up their own cluster."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import shutil
import sys
import unittest
import urllib.request

from lib import case
from lib import leatd

CONFIG = """server_name: {node.name}
listen: 127.0.0.1:{node.nats_port}
http: 127.0.0.1:{node.http_port}
monitoring {{ login: false }}
jetstream {{ store_dir: "{node.data}" }}
cluster {{
  name: founders
  listen: {node.route_host}:{node.route_port}
  routes: [{routes}]
  {cluster}
}}
{more}
"""


def three_ports():
    """Returns the first of three consecutive free ports."""
    ports = leatd.ports
    while True:
        first = ports.take()
        rest = {first + 1, first + 2}
        if not rest & ports.taken and all(ports.lock(p) and ports.is_free(p) for p in rest):
            ports.taken |= rest
            return first


class Node(leatd.Server):
    """`leatd nats-server -c FILE`, with `variables` in its environment."""

    def __init__(self, name):
        super().__init__(nats=True)
        self.name, self.variables = name, {}
        self.http_port, self.route_port = leatd.free_port(), three_ports()
        self.route_host = "127.0.0.1"
        self.controller = self.data / "controller"

    def configure(self, routes, cluster="", more="", url="nats://127.0.0.1"):
        self.config = CONFIG.format(
            node=self, routes=", ".join(f'"{url}:{each.route_port}"' for each in routes),
            cluster=cluster, more=more.replace("KAFKA_ADDRESS", self.address))

    def command(self):
        path = self.folder / "nats-server.conf"
        encryption = f"encryption {{ {self.encryption} }}\n" if self.encryption else ""
        path.write_text(self.config + encryption, encoding="utf-8")
        return [shutil.which("env"), *(f"{name}={value}" for name, value in self.variables.items()),
                leatd.BINARY, "nats-server", "-c", str(path), "--cores", "1", "--memory", "128m",
                *self.args]

    def wipe(self):
        self.kill()
        shutil.rmtree(self.data)

    def report(self, query=""):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/clusterz{query}",
                                    timeout=leatd.START_TIMEOUT_S) as response:
            return json.load(response)

    def log_in_as_node(self, client):
        """Logs in with the password that the nodes use with each other."""
        settings = (self.controller / "server.properties").read_text(encoding="ascii")
        client.login("__leat_node", settings.split('password="')[1].split('"')[0])

    def stored(self):
        return json.loads((self.data / "cluster.setup").read_text(encoding="utf-8"))

    def confirmed(self):
        """Returns the cluster id once the node has confirmed it."""
        stored = self.stored()
        return None if "directory" in stored else stored["cluster"]

    def children(self):
        """Returns the process ids of the controllers that the node has started."""
        return [int(pid) for pid in re.findall(r"started the controller pid=(\d+)",
                                               "".join(self.lines))]


class Case(unittest.TestCase):
    timeout_s = 60 * case.SLOWER

    def node(self, name):
        node = Node(name)
        self.addCleanup(self.close, node)
        return node

    def close(self, node):
        if case.has_failed(self):
            log = node.controller / "controller.log"
            print(f"--- {node.name}\n{node.tail()}", file=sys.stderr)
            if log.exists():
                print(log.read_text(encoding="utf-8")[-3000:], file=sys.stderr)
        node.close()

    def until(self, check, what=None):
        """Returns the first true result of check(); what() describes the state otherwise."""
        return case.eventually(check, self.timeout_s, 0.05, what)

    def until_why(self, node, reason):
        self.until(lambda: reason in node.report()["why"], node.report)
