"""Tests nodes whose only route is one name with the addresses of all of them."""
# SPDX-License-Identifier: Apache-2.0
import os
import unittest

from lib import founders
from lib.cluster import founding


class Node(founders.Node):
    """Has a file /etc/hosts of its own, which lists the node's address first, as resolvers do."""

    def resolve(self, nodes):
        addresses = sorted((each.route_host for each in nodes),
                           key=lambda address: address != self.route_host)
        (self.folder / "hosts").write_text("".join(f"{each} nodes.test\n" for each in addresses),
                                           encoding="ascii")

    def command(self):
        return ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else []), "sh", "-c",
                'mount --bind hosts /etc/hosts && RESOLV_MULTI=on exec "$@"', "sh",
                *super().command()]


class SharedNameTest(founding.FakeJavaCase):

    def sharers(self, count):
        nodes = [Node(f"n{i + 1}") for i in range(count)]
        for i, node in enumerate(nodes):
            self.addCleanup(self.close, node)
            node.route_host, node.route_port = f"127.0.1.{i + 1}", nodes[0].route_port
            node.variables = {"JAVA_HOME": self.home, "LEAT_KAFKA_JARS": self.home}
            node.configure([node], more=f"kafka {{\n{founding.QUICK}}}", url="nats://nodes.test")
        return nodes

    def assert_founded(self, nodes):
        self.found(nodes)
        self.assertCountEqual([voter["host"] for voter in nodes[0].stored()["voters"]],
                              [node.route_host for node in nodes])

    def test_the_nodes_wait_for_each_address_and_are_known_by_it(self):
        nodes = self.sharers(3)
        for node in nodes:
            node.resolve(nodes)
        for node in nodes[:2]:
            node.start()
        self.until_why(nodes[0], "1 of the configured routes has not answered")
        self.assert_founded(nodes)

    def test_a_name_that_gains_addresses(self):
        nodes = self.sharers(3)
        for node in nodes:
            node.resolve([node])
            node.start()
        for node in nodes:
            self.until_why(node, "and 1 is connected")
        for node in nodes:
            node.resolve(nodes)
        self.assert_founded(nodes)


if __name__ == "__main__":
    unittest.main()
