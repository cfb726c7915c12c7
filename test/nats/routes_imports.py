#!/usr/bin/env python3
"""The tests of imports.py with the exporter's and the importer's client on different servers."""
# SPDX-License-Identifier: Apache-2.0
import unittest

import imports

from lib import gateways
from lib import routes
from lib.nats_cases import exports

QUOTES = """system_account: SYS
accounts {
    SYS {}
    SHOP { users: [{user: shop, password: shop}]
           exports: [{service: "quote.*"}, {stream: "quote.*"}] }
    WEB { users: [{user: web, password: web}], exports: [{stream: "quoted.*"}]
          imports: [{service: {account: SHOP, subject: "quote.*"}}] }
    PRESS { users: [{user: press, password: press}]
            imports: [{stream: {account: SHOP, subject: "quote.*"}}
                      {stream: {account: WEB, subject: "quoted.*"}}] }
}"""


class TwoNodes(imports.Crossing, unittest.TestCase):
    hops = 1

    @classmethod
    def setUpClass(cls):
        owner = routes.Case()
        cls.addClassCleanup(owner.doCleanups)
        cls.nodes = [routes.Node(), routes.Node()]
        for node in cls.nodes:
            cls.addClassCleanup(lambda node=node: owner.assertTrue(node.close()))
            node.configure(cls.nodes[:1], exports.ACCOUNTS)
            node.start()
        routes.wait_mesh(cls.nodes)
        one, two = (owner.client(node, "web") for node in cls.nodes)
        cls.markers = [routes.meet(one, two), routes.meet(two, one)]

    def port(self, user):
        return self.nodes[user == "web"].port

    def spread(self):
        for marker in self.markers:
            marker()


class OtherLinks(gateways.Case):
    """The requester is on `near`, and the service and the importer of the streams are on `far`."""

    def exported(self, near, far):
        """Returns the subjects that PRESS gets of a request and its response."""
        web = self.client(near, "web")
        shop, press = self.client(far, "shop"), self.client(far, "press")
        for subject in "quote.*", "quoted.*":
            press.subscribe(subject)
        press.flush()
        shop.subscribe("quote.tea", "servers")
        web.subscribe("quoted.tea")
        senders = {"quote.end": self.client(near, "shop"), "quoted.end": web}
        routes.meet(senders["quote.end"], shop)
        routes.meet(web, self.client(far, "web"))
        web.publish("quote.tea", b"?", "quoted.tea")
        shop.publish(shop.next()[1], b"!")
        self.assertEqual(web.next()[2], b"!")
        subjects = []
        for subject, sender in senders.items():
            sender.publish(subject)
            subjects += [each[0] for each in press.until(subject)]
        return sorted(subjects)

    def linked(self, kinds):
        hub = self.hub(config=QUOTES, is_leat=kinds[0] == "L")
        remotes = [hub.remote(f"{name}:{name}@", f"account: {name.upper()}")
                   for name in ("shop", "web")]
        spoke = self.spoke(*remotes, config=QUOTES, is_leat=kinds[1] == "L")
        hub.wait_links(2)
        spoke.wait_links(2)
        return hub, spoke

    def test_no_leat_exports_a_request_from_a_leaf(self):
        self.assertEqual(self.exported(*self.linked("LL")), [])

    def test_no_leat_exports_a_request_from_a_gateway(self):
        (near,), (far,) = self.regions("L", "L", config=QUOTES)
        self.assertEqual(self.exported(near, far), [])

    def test_nats_server_does(self):
        for kinds in "NN", "LN", "NL":
            (near,), (far,) = self.regions(*kinds, config=QUOTES)
            pairs = [(near, far), self.linked(kinds), self.cluster(kinds, QUOTES)]
            for pair in pairs:
                self.assertIn("quote.tea", self.exported(*pair), kinds)


class WithNatsServer(routes.Case):
    def test_a_subscription_is_announced_in_the_order_of_the_exporter(self):
        leat, other = self.cluster("LN", """accounts {
            SHOP { users: [{user: shop, password: shop}], exports: [{stream: "temp.*.*.>"}] }
            WEB { users: [{user: web, password: web}]
                  imports: [{stream: {account: SHOP, subject: "temp.*.*.>"}, to: "t.$2.$1.>"}] }
        }""")
        reader, publisher = self.client(leat, "web"), self.client(other, "shop")
        reader.subscribe("t.room.*.c")
        reader.flush()
        routes.meet(publisher, self.client(leat, "shop"))
        publisher.publish("temp.house.room.c")
        self.assertEqual(reader.next()[0], "t.room.house.c")


if __name__ == "__main__":
    unittest.main()
