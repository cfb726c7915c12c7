"""Regions with JetStream, each a single server or a cluster of three, that gateways join."""
# SPDX-License-Identifier: Apache-2.0
import sys
import unittest

from lib import case
from lib import leatd
from lib.cluster import placed
from lib.cluster import trio

# For regions with logins and ACLs.
USERS = """authorization {
  users: [{user: admin, password: admin}, {user: ana, password: ana}, {user: bob, password: bob}]
}
"""
SINGLE_LOGINS = """listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
"""
SINGLE_USERS = "kafka { users { admin: admin } }"
AUTHORIZER = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:node
leat.audit.log=true
"""
SHARED = "leat_shared_users: true\nauthorization { user: gateway, password: secret }"


class Single(leatd.Server):
    """A server without a cluster, with the members of trio.Node that the tests use."""

    fetch, get = trio.Node.fetch, trio.Node.get

    def __init__(self, cores):
        super().__init__(nats=True, cores=cores)
        self.http_port = leatd.free_port()


class Region:
    """config and gateway are more lines for leat.conf and for its block `gateway`. settings are
    Kafka's, with one `name=value` in each line."""

    def __init__(self, name, is_cluster=False, config="", gateway="", settings="", cores=2):
        self.name, self.config, self.gateway, self.settings = name, config, gateway, settings
        self.cluster = trio.Trio(cores=cores, settings=settings) if is_cluster else None
        self.nodes = list(self.cluster) if is_cluster else [Single(cores)]
        for number, node in enumerate(self.nodes, 1):
            node.name, node.gateway_port = f"{name}{number}", leatd.free_port()
        if is_cluster:
            self.cluster.name = name

    def entry(self):
        urls = ", ".join(f'"nats://127.0.0.1:{node.gateway_port}"' for node in self.nodes)
        return f"{{ name: {self.name}, urls: [{urls}] }}"

    def configure(self, others):
        """Writes the files for the next start. Without others, the region has no gateways."""
        for node in self.nodes:
            config = self.config
            if others:
                config += (f"\ngateway {{ name: {self.name}, listen: 127.0.0.1:{node.gateway_port}"
                           f"\ngateways: [{', '.join(each.entry() for each in others)}]"
                           f"\n{trio.PEER_LOGIN}\n{self.gateway} }}")
            if self.cluster:
                self.cluster.configure(node, config)
                continue
            kafka = "".join('{}: "{}"\n'.format(*line.split("=", 1))
                            for line in self.settings.split())
            node.config = (f"server_name: {node.name}\nhttp: 127.0.0.1:{node.http_port}\n"
                           f"{trio.OPEN_PAGES}\n{config}\nkafka {{\n{kafka}}}\n")
        return self

    def start(self):
        if not self.cluster:
            return self.nodes[0].is_alive() or self.nodes[0].start()
        self.cluster.start()
        trio.until(lambda: len(self.cluster.partition(placed.REGISTRY).isr) == len(self.nodes),
                   self.logs)
        for node in self.nodes:
            trio.until(lambda node=node: node.fetch("/healthz")[0] == 200, self.logs)
        return self

    def stop(self, kill=True):
        for node in self.nodes:
            if self.cluster:
                (self.cluster.kill if kill else self.cluster.stop)(node)
            else:
                (node.kill if kill else node.stop)()

    def logs(self):
        return self.cluster.logs() if self.cluster else f"--- {self.name}\n{self.nodes[0].tail()}"

    def close(self):
        (self.cluster or self.nodes[0]).close()


def wait_gateways(regions):
    """Waits until every running node has a gateway to each other region."""
    for region in regions:
        others = {each.name for each in regions} - {region.name}
        for node in region.nodes:
            trio.until(lambda node=node, others=others: not node.is_alive() or others <= set(
                node.get("/gatewayz")["outbound_gateways"] or ()), region.logs)


def join(regions):
    """Starts the regions that are down, each with gateways to all the others."""
    for region in regions:
        region.configure(regions).start()
    wait_gateways(regions)


class Case(unittest.TestCase):
    def region(self, name, is_cluster=False, **options):
        region = Region(name, is_cluster, **options)
        self.addCleanup(region.close)
        self.addCleanup(lambda: case.has_failed(self) and print(region.logs(), file=sys.stderr))
        return region

    def client(self, region, user=None, node=-1):
        login = {"user": user, "pass": user} if user else {}
        client = placed.Client(region.nodes[node].nats_port, timeout_s=trio.WAIT_S, **login)
        self.addCleanup(client.close)
        return client

    assert_error = placed.Case.assert_error
