"""Leat's JetStream serves a region of nats-server, and the accounts of an operator."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import unittest

from lib import frozen_link
from lib import gateways
from lib import jetstream
from lib import nkey
from lib import pushes
from lib.routes import until

IMPORTING = """accounts {
  SYS {}
  SHOP { users: [{ user: shop, password: x }], exports: [{ stream: "events.>" }] }
  AUDIT { %s users: [{ user: audit, password: x }]
          imports: [{ stream: { account: SHOP, subject: "events.>" } }] }
}
system_account: SYS
"""


def enabled(node):
    return f'jetstream {{ store_dir: "{node.folder}/js" }}\n'


def create(client, name, **config):
    """Repeats the request until the regions know each other."""
    def is_created():
        with contextlib.suppress(jetstream.NoAnswer, ValueError):
            return "error" not in client.api(f"STREAM.CREATE.{name}", {"name": name, **config})
        return False
    until(is_created, f"{name} is not created")


class JetStreamTest(gateways.Case):
    def user(self, node, name=None):
        login = {"user": name, "pass": "x"} if name else {}
        return self.enterContext(jetstream.Client(node.port, **login))

    def use(self, client):
        """Stores a message in S, and consumes it."""
        until(lambda: not client.request("S", b"far").status, "nobody stores the message")
        client.must("CONSUMER.DURABLE.CREATE.S.c", {
            "stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        (message,), _ = client.pull("S", "c", 1, 30)
        self.assertEqual((message.subject, message.data), ("S", b"far"))
        self.assertFalse(client.request(message.reply, b"+ACK").status)
        info = client.must("CONSUMER.INFO.S.c")
        self.assertEqual((info["num_ack_pending"], info["num_pending"]), (0, 0))

    def test_a_region_without_jetstream_uses_the_streams_of_the_others(self):
        for kind in "NL":
            with self.subTest(kind):
                *_, (plain,) = self.regions("L", "L", kind, config=lambda node: (
                    "" if node.region == "R2" else enabled(node)))
                client = self.user(plain)
                create(client, "S", placement={"cluster": "R1"})
                create(client, "T", placement={"cluster": "R0"})
                self.use(client)
                self.assertEqual(client.must("STREAM.NAMES")["streams"], ["S", "T"])

    def test_a_region_of_one_server_with_a_route_to_itself(self):
        (node,), _ = self.regions("L", "L", config=lambda node: enabled(node) + (
            f'cluster {{ name: {node.region}, listen: 127.0.0.1:{node.route_port}, '
            f'routes: ["nats-route://0.0.0.0:{node.route_port}"] }}'))
        client = self.user(node)
        create(client, "S", placement={"cluster": "R1"})
        self.use(client)

    def test_deliveries_wait_for_a_gateway_and_for_a_leaf_behind_it(self):
        (home,), (other,) = self.regions("L", "L", config=lambda node: (
            enabled(node) + frozen_link.CONFIG))
        near = self.user(home)
        for server, is_push in ((other, False), (self.spoke(home.remote()), True),
                                (self.spoke(other.remote()), True)):
            create(near, "S", placement={"cluster": "R0"})
            frozen_link.check(self, near, self.user(server), server, is_push)
        create(near, "S", placement={"cluster": "R0"}, allow_direct=True)
        frozen_link.check_batch(self, near, self.user(other), other)
        self.assertEqual([node.get("/varz")["slow_consumers"] for node in (home, other)], [0, 0])

    def test_a_stream_stores_what_it_imports_from_regions_and_their_leaves(self):
        nodes = gateways.nodes_of(self.regions("L", "L", "N", config=lambda node: (
            enabled(node) + IMPORTING % "jetstream: true," if node.region == "R0"
            else IMPORTING % "")))
        nodes += [self.spoke(node.remote("shop:x@")) for node in nodes]
        audit = self.user(nodes[0], "audit")
        create(audit, "S", subjects=["events.>"])

        def stored(subject):
            state = audit.must("STREAM.INFO.S", {"subjects_filter": subject})["state"]
            return state.get("subjects", {}).get(subject, 0)
        for index, node in enumerate(nodes):
            shop, subject = self.user(node, "shop" if index < 3 else None), f"events.{index}"
            until(lambda shop=shop, probe=f"{subject}.probe": shop.publish(probe) or stored(probe),
                  f"nothing arrives from server {index}")
            for last in [""] * 5 + [".end"]:
                shop.publish(subject + last)
            until(lambda end=f"{subject}.end": stored(end), "the last message is missing")
            self.assertEqual(stored(subject), 5)

    def test_the_accounts_of_an_operator(self):
        nodes = gateways.nodes_of(self.regions("L", "L", config=lambda node: enabled(node) +
                                               pushes.configuration(node.folder / "jwt")))
        owner, other = nkey.Key("A", 2), nkey.Key("A", 3)
        with pushes.Client(nodes[0].port) as admin:
            for key in owner, other:
                admin.push(pushes.account(key), count=2)
        client = self.enterContext(pushes.Client(nodes[0].port, owner))
        create(client, "S", placement={"cluster": "R1"})
        self.use(client)
        with pushes.Client(nodes[0].port, other) as stranger:
            self.assertEqual(stranger.api("STREAM.INFO.S")["error"]["code"], 404)
            self.assertEqual(stranger.request("S").status, "503")


if __name__ == "__main__":
    unittest.main()
