#!/usr/bin/env python3
"""Core NATS across clusters of Leat, of nats-server and of both."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import itertools
import json
import signal
import unittest

from lib import command
from lib import gateways
from lib import leatd
from lib import leaves
from lib import routes
from lib.gateways import probe
from lib.mqtt import device
from lib.routes import meet
from lib.routes import until

ACCOUNTS = """accounts {
  A { users: [{user: a, password: a}]
      exports: [{stream: "news.>"}, {service: "ask.>"}] }
  B { users: [{user: b, password: b}]
      imports: [{stream: {account: A, subject: "news.>"}, prefix: from}
                {service: {account: A, subject: "ask.it"}, to: question}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
"""


class Behaviour:
    """What holds for any mixture of servers."""

    kinds = ()
    placement = None

    def start(self, config=""):
        self.clusters = self.regions(*self.kinds, config=config, placement=self.placement)
        self.nodes = gateways.nodes_of(self.clusters)

    def counts(self, publisher, subscribers, subject, count=20):
        inboxes = [meet(publisher, client) for client in subscribers]
        for _ in range(count):
            publisher.publish(subject)
        return [len(inbox()) for inbox in inboxes]

    def test_everyone_gets_a_message_once(self):
        self.start()
        plain, members = ([self.client(node) for node in self.nodes] for _ in range(2))
        for index, (client, member) in enumerate(zip(plain, members)):
            client.subscribe("all.*")
            member.subscribe("all.>", f"only{index}")
        for node in self.nodes:
            self.assertEqual(self.counts(self.client(node), plain + members, "all.x"),
                             [20] * 2 * len(self.nodes))

    def test_a_queue_group_prefers_its_own_cluster(self):
        self.start()
        members = [self.client(nodes[-1]) for nodes in self.clusters]
        for member in members:
            member.subscribe("work", "q")
        publisher = self.client(self.clusters[0][0])
        self.assertEqual(self.counts(publisher, members, "work"), [20] + [0] * len(members[1:]))
        members[0].close()
        until(lambda: sum(self.counts(publisher, members[1:], "work")) == 20, "no failover")
        self.assertEqual(sum(self.counts(publisher, members[1:], "work", 100)), 100)

    def test_a_request_with_a_new_inbox_is_answered(self):
        self.start()
        responder = self.client(self.clusters[-1][-1])
        responder.subscribe("service", "q")
        for node in self.nodes:
            asker = self.client(node)
            meet(asker, responder)
            for number in range(50):
                inbox = f"inbox.{node.name}.{number}"
                asker.send(f"SUB {inbox} i{number}\r\nPUB service {inbox} 0\r\n\r\n".encode())
                self.assertEqual(responder.next(), ("service", inbox, b""))
                responder.publish(inbox, b"!")
                self.assertEqual(asker.next(), (inbox, "", b"!"))

    def test_a_request_without_a_responder_fails_at_once(self):
        self.start()
        asker = self.client(self.nodes[0], headers=True, no_responders=True)
        self.assertTrue(leaves.ask(asker, "nobody")[2].startswith(b"NATS/1.0 503"))

    def test_accounts_stay_apart_and_imports_cross(self):
        self.start(ACCOUNTS)
        near, far = self.clusters[0][0], self.clusters[-1][-1]
        publisher, reader, stranger = (self.client(near, "a"), self.client(far, "b"),
                                       self.client(far, "b"))
        reader.subscribe("from.news.*")
        stranger.subscribe("news.*")
        probe(publisher, "news.probe", reader)
        publisher.publish("news.end")
        self.assertEqual({each[0] for each in reader.until("from.news.end")} - {"from.news.probe"},
                         set())
        self.assertEqual(stranger.flush(), b"")
        service, asker = self.client(near, "a"), self.client(far, "b")
        service.subscribe("ask.it")
        meet(self.client(far, "a"), service)
        asker.subscribe("answer")
        asker.publish("question", b"?", "answer")
        service.publish(service.next()[1], b"!")
        self.assertEqual(asker.next(), ("answer", "", b"!"))

    def test_an_imported_queue_group_gets_one_copy(self):
        self.start(ACCOUNTS)
        publisher = self.client(self.clusters[0][0], "a")
        members = [self.client(nodes[-1], "b") for nodes in (self.clusters[0], self.clusters[-1])]
        for index, member in enumerate(members):
            member.subscribe("from.news.work", "q")
            member.subscribe(f"from.news.mark.{index}.*")
            probe(publisher, f"news.mark.{index}.probe", member)
        for _ in range(20):
            publisher.publish("news.work")
        counts = []
        for index, member in enumerate(members):
            publisher.publish(f"news.mark.{index}.end")
            got = member.until(f"from.news.mark.{index}.end")
            counts.append(sum(each[0] == "from.news.work" for each in got))
        self.assertEqual(counts, [20, 0])

    def test_the_system_account_reaches_every_server(self):
        self.start(ACCOUNTS)
        admin = self.client(self.nodes[0], "sys")
        for node in self.nodes[1:]:
            meet(admin, self.client(node, "sys"))
        admin.send(b"SUB pongs 1\r\nPUB $SYS.REQ.SERVER.PING pongs 0\r\n\r\n")
        pongs = [json.loads(admin.next()[2]) for _ in self.nodes]
        self.assertEqual({pong["server"]["name"]: pong["server"]["cluster"] for pong in pongs},
                         {node.name: node.region for node in self.nodes})
        for pong in pongs:
            self.assertEqual(len(pong["statsz"]["gateways"]), len(self.clusters) - 1)
            # A nats-server does not announce a peer that joins while a gateway logs in.
            if all(node.is_leat for node in self.nodes):
                self.assertEqual(pong["statsz"]["active_servers"], len(self.nodes))

    def test_leaves_of_different_clusters_exchange_requests(self):
        self.start()
        hubs = self.clusters[0][0], self.clusters[-1][-1]
        asker, responder = (self.client(self.spoke(hub.remote(), is_leat=hub.is_leat))
                            for hub in hubs)
        responder.subscribe("service", "q")
        meet(asker, responder)
        for number in range(50):
            asker.send(f"SUB in.{number} i{number}\r\nPUB service in.{number} 0\r\n\r\n".encode())
            responder.publish(responder.next()[1], b"!")
            self.assertEqual(asker.next(), (f"in.{number}", "", b"!"))
        local = self.client(self.spoke(hubs[0].remote()))
        local.subscribe("service", "q")
        self.assertEqual(self.counts(self.client(hubs[0]), [local, responder], "service"), [20, 0])

    def test_a_cluster_is_reached_through_another_server_after_a_kill(self):
        self.start()
        first, *others = self.clusters[0]
        subscriber, publisher = self.client(others[0]), self.client(self.clusters[1][0])
        subscriber.subscribe("after")
        meet(publisher, subscriber)
        first.kill()
        gateways.wait_gateways(self.nodes[1:])
        self.assertEqual(self.counts(publisher, [subscriber], "after"), [20])


class Leat(Behaviour, gateways.Case):
    kinds = "LL", "L", "LL"


class Moving(Behaviour, gateways.Case):
    """Every connection keeps changing its core."""

    kinds = "LL", "LL"
    placement = "rotate"


class Beside(Behaviour, gateways.Case):
    kinds = "LL", "NN"


class Behind(Behaviour, gateways.Case):
    kinds = "NN", "LL"


class Mixed(Behaviour, gateways.Case):
    kinds = "LN", "NL"


class Operation(gateways.Case):
    def test_the_pages_describe_the_gateways(self):
        (one,), (two,) = self.regions("L", "L")
        subscriber, publisher = self.client(one), self.client(two)
        subscriber.subscribe("work", "q")
        meet(publisher, subscriber)
        way = until(lambda: "rtt" in (way := two.outbound()["R0"])["connection"] and way, "no rtt")
        self.assertTrue(way["configured"])
        self.assertFalse(one.outbound()["R1"]["configured"])
        self.assertGreater(way["connection"]["out_msgs"], 0)
        account, = [each for each in way["accounts"] if each["name"] == "$G"]
        self.assertEqual((account["num_subs"], account["num_queue_subs"]), (2, 1))
        self.assertIn("work", account["subscriptions_list"])
        self.assertEqual(two.get("/gatewayz?gw_name=other")["outbound_gateways"], {})
        self.assertEqual(two.get("/varz")["gateway"]["gateways"],
                         [{"name": "R0", "urls": [f"127.0.0.1:{one.gateway_port}"]}])
        self.assertIn('leat_nats_gateway_connected{gateway="R0"} 1\n', two.metrics())
        one.kill()
        until(lambda: two.get("/gatewayz")["unreachable"] == ["R0"], "the loss is not reported")
        self.assertIn('leat_nats_gateway_connected{gateway="R0"} 0\n', two.metrics())
        one.start()
        gateways.wait_gateways([one, two])

    def test_the_doctor_names_a_cluster_that_is_not_reached(self):
        port = leatd.free_port()
        kafka = f'kafka {{ listeners: "PLAINTEXT://127.0.0.1:{port}" }}'
        (one,), (two,) = self.regions("L", "L", config=lambda node: kafka * (node.region == "R1"))

        def findings():
            return command.run(f"127.0.0.1:{port}", "doctor", "--http",
                               f"127.0.0.1:{two.http_port}").out
        self.assertNotIn("no gateway", findings())
        one.kill()
        until(lambda: "no gateway leads to the cluster R0" in findings(), "the doctor is silent")

    def test_the_nodes_of_a_cluster_get_the_block_one_after_the_other(self):
        early, late, far = self.server("A"), self.server("A"), self.server("B")
        late.write(cluster=("A", early, late)).start()
        early.join([far.entry()], peers=(early, late)).start()
        far.join().start()
        routes.wait_mesh([early, late])
        early.wait_log("has no block 'gateway'")
        subscriber = self.client(late)
        meet(self.client(far), subscriber)
        self.assertTrue(late.close())
        late.folder.mkdir()
        late.join(peers=(early, late)).start()
        gateways.wait_gateways([early, late, far])

    def test_an_account_that_a_reload_adds_crosses(self):
        before = "accounts { X { users: [{user: x, password: x}] } }"
        after = before.replace("X {", "A { users: [{user: a, password: a}] }, X {")
        (one,), (two,) = self.regions("L", "L", config=lambda node: (
            after if node.region == "R0" else before))
        subscriber = self.client(one, "a")
        subscriber.subscribe("early")
        subscriber.flush()
        meet(self.client(two, "x"), self.client(one, "x"))
        two.join([one.entry()], after).reload()
        publisher = self.client(two, "a")
        publisher.publish("early")
        self.assertEqual(subscriber.next(), ("early", "", b""))

    def test_an_answer_that_overtakes_its_subscription_between_cores_arrives(self):
        near, far = self.regions("LL", "LL", placement="spread")
        responder = self.client(far[1])
        responder.subscribe("service")
        for node in near * 3:
            asker = self.client(node)
            meet(asker, responder)
            for number in itertools.islice(routes.serial, 500):
                inbox = f"in.{number}"
                asker.send(f"SUB {inbox} {inbox}\r\nPUB service {inbox} 0\r\n\r\n".encode())
                responder.publish(responder.next()[1])
                self.assertEqual(asker.next(), (inbox, "", b""))

    def test_an_mqtt_message_reaches_a_device_in_another_cluster(self):
        ports = {"R0": leatd.free_port(), "R1": leatd.free_port()}
        (one,), (two,) = self.regions("L", "L", config=lambda node: (
            f"mqtt {{ listen: 127.0.0.1:{ports[node.region]} }}"))
        sender, receiver = (self.enterContext(contextlib.closing(device.Device(port, name)))
                            for name, port in ports.items())
        receiver.subscribe("a/b", 1)
        meet(self.client(one), self.client(two))
        sender.publish("a/b", b"crossed")
        self.assertEqual([packet.payload for packet in receiver.take(1)], [b"crossed"])

    def test_a_trace_names_the_gateway_and_numbers_the_hops_behind_it(self):
        (one,), far = self.regions("L", "LL")
        publisher = self.client(one, headers=True)
        publisher.subscribe("events")
        for node in far:
            subscriber = self.client(node, headers=True)
            subscriber.subscribe("traced")
            meet(publisher, subscriber)
            meet(subscriber, publisher)
        header = b"NATS/1.0\r\nNats-Trace-Dest: events\r\n\r\n"
        publisher.send(b"HPUB traced %d %d\r\n%s\r\n" % (len(header), len(header), header))
        kinds = {tuple(event["request"]["header"].get("Nats-Trace-Hop", ())):
                 sorted(each["kind"] for each in event["events"])
                 for event in (json.loads(publisher.next()[2]) for _ in range(3))}
        self.assertEqual(kinds, {(): [0, 2], ("1",): [0, 1, 2], ("1.1",): [0, 1]})

    def test_a_server_that_stops_leaves_the_addresses_of_its_peers_behind(self):
        first, second, far = self.server("A"), self.server("A"), self.server("B")
        for node in first, second:
            node.join(peers=(first, second)).start()
        routes.wait_mesh([first, second])
        second.process.send_signal(signal.SIGSTOP)  # it must not name itself by dialling
        self.addCleanup(second.process.send_signal, signal.SIGCONT)
        far.join([first.entry()]).start()
        until(far.outbound, "no gateway")
        self.assertTrue(first.close())
        until(lambda: not far.outbound(), "the gateway stays")
        self.assertEqual(len(far.get("/varz")["gateway"]["gateways"][0]["urls"]), 2)

    def test_a_leaf_cluster_does_not_get_its_own_queue_message_back(self):
        (hub,), (far,) = self.regions("L", "L")
        sites = [self.node() for _ in range(2)]
        for site in sites:
            site.write(f"remotes: [{hub.remote()}]", listens=True, cluster=("S", *sites)).start()
        routes.wait_mesh(sites)
        hub.wait_links(2)
        members = [self.client(node) for node in (self.spoke(sites[0].remote()), far)]
        for member in members:
            member.subscribe("work", "q")
            meet(self.client(hub), member)
        publisher = self.client(sites[1])
        inboxes = [meet(publisher, member) for member in members]
        for _ in range(100):
            publisher.publish("work")
        self.assertEqual(sum(len(inbox()) for inbox in inboxes), 100)


if __name__ == "__main__":
    unittest.main()
