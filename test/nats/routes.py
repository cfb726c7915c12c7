#!/usr/bin/env python3
"""Core NATS in clusters of Leat nodes and nats-servers."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_ROUTE_KILLS is how often test_kills kills each of its four servers; the default is 1.
import collections
import contextlib
import itertools
import json
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
import unittest.mock

from lib import jetstream
from lib import leatd
from lib import ocsp
from lib import pki
from lib import routes
from lib import websocket
from lib.nats_cases import callout
from lib.routes import HASH
from lib.routes import meet
from lib.routes import until

ACCOUNTS = """
accounts {
  A { users: [{user: a, password: a}], exports: [{stream: "news.>"}, {service: "help.*"}] }
  B { users: [{user: b, password: b}]
      imports: [{stream: {account: A, subject: "news.>"}, prefix: in}
                {service: {account: A, subject: "help.*"}}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
"""


def payloads(messages):
    return [message[2] for message in messages]


class Delivery(routes.Case):
    def test_each_subscription_and_group_gets_each_message_once(self):
        nodes = self.cluster("LLN")
        plain = [self.client(node) for node in nodes]
        members = [self.client(node) for node in (*nodes, nodes[0], nodes[0])]
        for client in plain:
            client.subscribe("a.*")
            client.subscribe("a.>")
        for client in members:
            client.subscribe("a.b", "workers")
        sent = [b"%d" % number for number in range(600)] + [b"x" * 200000]
        for node in nodes:
            publisher = self.client(node)
            inboxes = [meet(publisher, client) for client in plain + members]
            for payload in sent:
                publisher.publish("a.b", payload)
            got = [payloads(inbox()) for inbox in inboxes]
            for each in got[:3]:
                self.assertEqual(each, [payload for payload in sent for _ in "12"])
            self.assertCountEqual(itertools.chain(*got[3:]), sent)
            for each in got[3:]:  # 120 are expected, with a deviation of 10
                self.assertTrue(50 < len(each) < 190, [len(each) for each in got[3:]])

    def test_interest_precedes_the_request_and_ends_with_the_server(self):
        one, two = self.cluster("LL")
        requester, service = self.client(one), self.client(two)
        service.subscribe("echo")
        meet(requester, service)
        for number in range(200):
            requester.send(b"SUB in.%d s%d\r\nUNSUB s%d 1\r\nPUB echo in.%d 0\r\n\r\n"
                           % ((number,) * 4))
            service.publish(service.next()[1], b"%d" % number)
            self.assertEqual(requester.next(), (f"in.{number}", "", b"%d" % number))
        two.kill()
        until(lambda: not one.peers(), "the route stays")
        requester.subscribe("last")
        requester.publish("echo", reply="last")
        self.assertIn(b"NATS/1.0 503", requester.next()[2])

    def test_a_subject_with_a_carriage_return_leaves_the_routes_open(self):
        one, two, other = self.cluster("LLN")
        publisher, subscribers = self.client(one), [self.client(two), self.client(other)]
        for subscriber in subscribers:
            subscriber.subscribe("odd.*")
        inboxes = [meet(publisher, subscriber) for subscriber in subscribers]
        publisher.publish("odd.a\rb", b"1")
        self.assertEqual([payloads(inbox()) for inbox in inboxes], [[b"1"], []])

    def test_accounts_and_imports(self):
        nodes = self.cluster("LLN", ACCOUNTS)
        readers = [self.client(node, "b") for node in nodes]
        members = [self.client(node, "b") for node in nodes]
        for reader, member in zip(readers, members):
            reader.subscribe("in.*.x")
            reader.subscribe("private")
            member.subscribe("in.news.x", "g")
        for client in readers + members:
            client.flush()
        for client in readers + members:
            client.subscribe("in.news.probe")
        for node in nodes:
            publisher, inboxes = self.client(node, "a"), readers + members
            for client in inboxes:
                def is_known(client=client, publisher=publisher, probe=node.name):
                    publisher.publish("news.probe", probe.encode())
                    return probe.encode() in client.flush()
                until(is_known, "the import does not spread")
            publisher.publish("private", b"secret")
            for number in range(40):
                publisher.publish("news.x", b"%d" % number)
            publisher.publish("news.probe", b"end")
            got = []
            for client in inboxes:
                messages = iter(client.next, ("in.news.probe", "", b"end"))
                got.append(sorted(each[2] for each in messages if each[0] != "in.news.probe"))
            expected = sorted(b"%d" % number for number in range(40))
            self.assertEqual(got[:3], [expected] * 3, node.name)
            self.assertEqual(sorted(itertools.chain(*got[3:])), expected, node.name)

    def test_imported_services(self):
        nodes = self.cluster("LLN", ACCOUNTS)
        for index, at in enumerate(nodes):
            service = self.client(at, "a")
            service.subscribe(f"help.{index}")
            for node in nodes:
                meet(self.client(node, "a"), service)
                requester = self.client(node, "b")
                requester.subscribe("answer")
                requester.publish(f"help.{index}", b"?", "answer")
                service.publish(service.next()[1], b"!")
                self.assertEqual(requester.next(), ("answer", "", b"!"))
                requester.close()

    def test_every_server_answers_the_system_account(self):
        nodes = self.cluster("LLN", ACCOUNTS)
        for node in nodes:
            client = self.client(node, "sys")
            for other in nodes:
                meet(client, self.client(other, "sys"))
            client.subscribe(f"list.{node.name}")
            client.publish("$SYS.REQ.SERVER.PING", reply=f"list.{node.name}")
            replies = [json.loads(client.next()[2]) for _ in nodes]
            self.assertCountEqual([(each["server"]["name"], each["server"]["cluster"])
                                   for each in replies], [(each.name, "K") for each in nodes])
        varz = nodes[0].get("/varz")
        self.assertEqual((varz["cluster"]["name"], varz["remotes"]), ("K", 2))

    def test_a_trace_has_an_event_from_each_server(self):
        one, two = self.cluster("LL")
        publisher, subscriber = self.client(one), self.client(two)
        subscriber.subscribe("traced")
        inbox = meet(publisher, subscriber)
        publisher.subscribe("events")
        header = b"NATS/1.0\r\nNats-Trace-Dest: events\r\nNats-Trace-Only: true\r\n\r\n"
        publisher.send(b"HPUB traced %d %d\r\n%s\r\n" % (len(header), len(header), header))
        events = {each["server"]["name"]: each
                  for each in (json.loads(publisher.next()[2]) for _ in "12")}
        self.assertEqual(events[one.name]["hops"], 1)
        self.assertEqual(events[one.name]["events"][1]["name"], two.name)
        self.assertEqual(events[two.name]["request"]["header"]["Nats-Trace-Hop"], ["1"])
        self.assertEqual(events[two.name]["events"][1]["sub"], "traced")
        self.assertEqual(inbox(), [])

    def test_mappings_of_one_cluster(self):
        node, = self.cluster("L", """mappings {
            here: [{dest: mine, weight: 100%, cluster: K}, {dest: general, weight: 100%}]
            there: [{dest: theirs, weight: 100%, cluster: Z}, {dest: general, weight: 100%}] }""")
        client = self.client(node)
        client.subscribe("*")
        client.publish("here")
        client.publish("there")
        self.assertEqual([client.next()[0], client.next()[0]], ["mine", "general"])

    def test_permissions_of_routes(self):
        one, two = self.node(), self.node()
        one.configure(cluster='permissions { import {deny: "in.no"}, export {deny: "out.no"} }')
        two.configure([one])
        routes.wait_mesh([one.start(), two.start()])
        inside, outside = self.client(one), self.client(two)
        for publisher, subscriber, start in ((outside, inside, "in"), (inside, outside, "out")):
            subscriber.subscribe(f"{start}.*")
            inbox = meet(publisher, subscriber)
            publisher.publish(f"{start}.no")
            publisher.publish(f"{start}.yes")
            self.assertEqual(inbox(), [(f"{start}.yes", "", b"")])

    def test_a_nats_server_exports_more_after_a_reload(self):
        one, two = self.node(is_leat=False), self.node()
        one.configure(cluster='permissions { export {deny: "new"} }')
        two.configure([one])
        routes.wait_mesh([one.start(), two.start()])
        publisher, subscriber = self.client(one), self.client(two)
        subscriber.subscribe("new")
        inbox = meet(publisher, subscriber)
        one.configure()
        one.process.send_signal(signal.SIGHUP)
        until(lambda: publisher.publish("new") or inbox(), "the subscription stays unknown")


class AccountLimit(routes.Case):
    CONFIG = "accounts { A { limits { max_connections: 3 }, users: [{user: a, password: a}] } }"
    REFUSAL = b"-ERR 'maximum account active connections exceeded'"

    def attempt(self, node):
        """Returns a client, or None if the server refuses it."""
        client = routes.Client(node.port, routes.TIMEOUT_S, **{"user": "a", "pass": "a"})
        self.addCleanup(client.close)
        return client if self.is_open(client) else None

    def is_open(self, client):
        client.send(b"PING\r\n")
        line = client.spoken()
        self.assertIn(line, (b"PONG", self.REFUSAL))
        return line == b"PONG"

    def refuses(self, node):
        client = self.attempt(node)
        return not client or client.close()

    def test_the_limit_is_for_all_nodes_and_ends_with_a_connection_or_a_node(self):
        one, two, three = self.cluster("LLL", self.CONFIG)
        # A route keeps the order, so a node has the count when it has a later subscription.
        first = self.attempt(one)
        second = self.attempt(two)
        third = self.attempt(three)
        for subscriber in (first, second):
            meet(third, subscriber)
        self.assertIsNone(self.attempt(three))
        first.close()
        until(lambda: self.attempt(three), "the closed connection counts")
        self.assertIsNone(self.attempt(three))
        two.kill()
        until(lambda: self.attempt(three), "the dead node's connection counts")

    def test_only_the_surplus_is_closed_when_nodes_meet(self):
        # Each core closes its own newest client, so these must share one.
        one, two = self.node(placement="load"), self.node(placement="load")
        for node in (one, two):
            node.configure([node], self.CONFIG)
            node.start()
        clients = [self.attempt(node) for node in (one, one, two, two)]
        one.configure([two], self.CONFIG)
        one.process.send_signal(signal.SIGHUP)
        closed = until(lambda: [each for each in clients if not self.is_open(each)], "none closes")
        self.assertIn(closed, ([clients[1]], [clients[3]]))
        meet(clients[0], clients[2])
        self.assertTrue(all(self.is_open(each) for each in clients if each not in closed))

    def test_the_connections_of_a_nats_server_count(self):
        one, two = self.cluster("LN", self.CONFIG)
        own = self.attempt(one)
        meet(own, self.attempt(two))
        self.assertTrue(self.attempt(two))
        until(lambda: self.refuses(one), "they do not count")


class Membership(routes.Case):
    def test_a_server_that_stops_does_not_take_back_the_addresses_of_its_peers(self):
        nodes = self.cluster("LLL")
        client = self.client(nodes[0])
        self.assertEqual(len(client.info["connect_urls"]), 3)
        client.flush()  # reads the INFO that follows the first PONG
        nodes[0].process.send_signal(signal.SIGTERM)
        self.assertNotIn(b"connect_urls", client.until_closed())
        self.assertEqual(nodes[0].process.wait(routes.TIMEOUT_S), 0)

    def test_clients_learn_the_addresses_and_lame_duck_removes_one(self):
        one, two = self.cluster("LL", "lame_duck_grace_period: 20s")
        client = self.client(one)
        self.assertEqual(client.info["cluster"], "K")
        self.assertCountEqual(client.info["connect_urls"], [one.url, two.url])
        self.client(two)
        two.process.send_signal(signal.SIGUSR2)

        def urls():
            line = client.line()
            return line.startswith(b"INFO ") and json.loads(line[5:])["connect_urls"]
        until(lambda: urls() == [one.url], "the address stays")

    def test_websocket_clients_get_messages_and_their_own_addresses(self):
        ports = [leatd.free_port(), leatd.free_port()]
        one, two = self.cluster("LL", lambda at: f"websocket {{ port: {ports[at]}, no_tls: true }}")
        publisher = self.client(two)
        with websocket.Client(ports[0], routes.TIMEOUT_S) as client:
            self.assertCountEqual(client.info()["connect_urls"],
                                  [f"127.0.0.1:{port}" for port in ports])
            client.send(b'CONNECT {"verbose":false}\r\nSUB web 1\r\nPING\r\n')
            client.until_pong()
            meet(publisher, self.client(one))
            publisher.publish("web", b"hi")
            self.assertIn(b"MSG web 1 2", iter(client.line, None))

    def test_a_callout_service_on_another_server(self):
        one, two = self.cluster("LL", callout.CONFIG % (60, ""))
        service = callout.Service(
            routes.Client(two.port, routes.TIMEOUT_S, **{"user": "service", "pass": "s"}),
            callout.admit)
        self.addCleanup(service.close)
        self.client(one, "guest")
        self.assertEqual(service.requests[0]["nats"]["server_id"]["name"], one.name)

    def test_tls_and_passwords(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pki.Authority(folder).sign("node")
        tls = (f'tls {{ cert_file: "{folder}/node.crt", key_file: "{folder}/node.key"\n'
               f'ca_file: "{folder}/ca.crt", timeout: 60 }}\n')
        block = tls + f'authorization {{ user: r, password: "{HASH}", timeout: 60 }}'
        nodes = self.cluster("LL", cluster=block, login="r:s3cr3t%21@")
        # nats-server joins last: to a node that it learns of by gossip, it would send the hash.
        nodes.append(self.node(is_leat=False))
        nodes[2].configure(nodes[:1], cluster=block, login="r:s3cr3t%21@")
        nodes[2].start()
        routes.wait_mesh(nodes)
        for options, words in (({"cluster": tls, "login": "r:wrong@"}, "Authorization Violation"),
                               ({"login": "r:s3cr3t%21@"}, "TLS failed")):
            stranger = self.node()
            stranger.configure(nodes[:1], **options)
            stranger.start()
            until(lambda words=words: words in nodes[0].log(), words)
            self.assertEqual(len(nodes[0].peers()), 2)
            stranger.kill()

    def admits(self, node, authority, name):
        """Returns whether the holder of the certificate passes the login of a route."""
        context = ssl.create_default_context(cafile=authority.certificate)
        context.load_cert_chain(authority.folder / f"{name}.pem")
        with (socket.create_connection(("127.0.0.1", node.route_port), routes.TIMEOUT_S) as plain,
              contextlib.suppress(ssl.SSLError, ConnectionError),
              context.wrap_socket(plain, server_hostname="127.0.0.1") as client):
            client.sendall(b'CONNECT {"cluster":"K"}\r\nPING\r\n')
            lines = client.makefile("rb")
            return [lines.readline(), lines.readline()][1] == b"PONG\r\n"
        return False

    def test_a_certificate_must_be_that_of_a_server_of_the_cluster(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("seed")
        authority.sign("listed", names="IP:127.0.0.1")
        authority.sign("joining", names="IP:192.0.2.7,DNS:localhost")
        authority.sign("alice", names="email:alice@example.org")
        authority.sign("elsewhere", names="IP:192.0.2.7")
        authority.sign("client", extensions=["extendedKeyUsage=clientAuth"])
        names = ("listed", "joining", "alice", "elsewhere", "client")
        pins = f'pinned_certs: ["{authority.pin("seed")}", "{authority.pin("elsewhere")}"]'
        for more, admitted in (("", ["listed", "joining"]), (pins, ["elsewhere"]),
                               ("verify_cert_and_check_known_urls: true", ["listed"])):
            node = self.node()
            node.configure([node], authority.block("seed", "verify: true"),
                           authority.block("seed", more))
            node.start()
            self.assertEqual([name for name in names if self.admits(node, authority, name)],
                             admitted, more)
            self.assertEqual("one authority signs" in node.log(), not more)

    def test_a_certificate_may_name_the_user_of_routes(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("node", "/O=Leat/CN=node")
        authority.sign("stranger", "/O=Leat/CN=stranger")
        node = self.node()
        node.configure([node], cluster=authority.block("node", "verify_and_map: true") +
                       'authorization { user: "CN=node,O=Leat" }')
        node.start()
        self.assertTrue(self.admits(node, authority, "node"))
        self.assertFalse(self.admits(node, authority, "stranger"))

    def test_a_seed_needs_neither_routes_nor_a_name(self):
        seed, other = self.node(), self.node()
        login = "authorization { user: a, password: a }"
        seed.configure(config=login)
        seed.start()
        self.assertRegex(seed.log(), "WRN.* opens no port for routes: .*'seed: true'")
        seed.kill()
        seed.configure(config=login, cluster="seed: true, permissions { export { deny: x } }")
        other.configure([seed], login)
        for node in seed, other:
            path = node.folder / "nats.conf"
            path.write_text(path.read_text().replace("name: K\n", ""))
            node.start()
        routes.wait_mesh([seed, other])
        meet(self.client(seed, "a"), self.client(other, "a"))
        self.assertEqual([node.get("/varz")["subscriptions"] for node in (seed, other)], [1, 1])
        self.assertNotIn("export", seed.get("/routez"))

    def start_named(self, node, name, seeds, **options):
        node.configure(seeds, **options)
        path = node.folder / "nats.conf"
        path.write_text(path.read_text().replace("name: K\n", name and f"name: {name}\n"))
        return node.start()

    def test_a_server_without_a_name_takes_that_of_a_peer_once(self):
        for is_leat in True, False:
            with self.subTest(named_is_leat=is_leat):
                named, first, second = self.node(is_leat=is_leat), self.node(), self.node()
                self.start_named(first, "", [], cluster="seed: true")
                self.start_named(second, "", [first])
                routes.wait_mesh([first, second])
                self.start_named(named, "shop", [first])
                routes.wait_mesh([named, first, second])
                meet(self.client(named), self.client(second))
                self.assertEqual([self.client(node).info["cluster"] for node in (first, second)] +
                                 [first.get("/varz")["cluster"]["name"]], ["shop"] * 3)
        self.start_named(self.node(), "other", [first])
        until(lambda: '"other" does not match "shop"' in first.log(), "no refusal")

    def test_a_name_is_taken_only_after_the_login(self):
        seed = self.start_named(self.node(), "", [],
                                cluster="seed: true, authorization { user: r, password: r }")
        self.start_named(self.node(), "shop", [seed], login="r:wrong@")
        until(lambda: "Authorization Violation" in seed.log(), "no refusal")
        self.assertEqual(seed.get("/varz")["cluster"]["name"], "unnamed")

    def test_a_revoked_certificate_opens_and_accepts_no_route(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        responder = ocsp.Responder(authority.folder)
        self.addCleanup(responder.close)
        for name in "good", "bad":
            authority.sign(name, extensions=(responder.extension, "tlsfeature=status_request"))
            responder.add(name)
        responder.statuses["bad"] = ocsp.REVOKED

        def start(name, *seeds, config=""):
            node = self.node()
            node.configure(seeds or [node], config, authority.block(name, "timeout: 60"))
            return node.start()
        seed, bad_seed = start("good"), start("bad", config="ocsp: false")
        routes.wait_mesh([seed, start("good", seed)])
        start("bad", seed, config="ocsp: false")
        for node, count in (seed, 1), (start("good", bad_seed), 0):
            until(lambda node=node: "refused (OCSP): revoked" in node.log(), "no refusal")
            self.assertEqual(len(node.peers()), count)
        until(lambda: b"Cert Status: good" in subprocess.run(
            ["openssl", "s_client", "-connect", f"127.0.0.1:{seed.route_port}", "-status", "-cert",
             "good.pem"], cwd=authority.folder, stdin=subprocess.DEVNULL, capture_output=True,
            check=False).stdout, "no staple")

    def test_only_an_outage_of_the_responder_excuses_a_missing_status(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        responder = ocsp.Responder(authority.folder)
        self.addCleanup(responder.close)
        for name in "seed", "peer":
            authority.sign(name, extensions=(responder.extension, "tlsfeature=status_request"))
            responder.add(name)
        for status, words, count in ((b"garbage", "refused (OCSP): not a successful", 0),
                                     (ocsp.UNKNOWN, "refused (OCSP): unknown", 0),
                                     (ocsp.TRY_LATER, "is not known (OCSP)", 1)):
            responder.statuses["peer"] = status
            seed, peer = self.node(), self.node()
            seed.configure([seed], "", authority.block("seed", "timeout: 60"))
            peer.configure([seed], "ocsp: false", authority.block("peer", "timeout: 60"))
            seed.start()
            peer.start()
            until(lambda seed=seed, words=words: words in seed.log(), words)
            until(lambda seed=seed, count=count: len(seed.peers()) == count, "the routes")

    def test_routes_open_while_the_responder_is_away(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("node", extensions=(
            f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{leatd.free_port()}",))
        nodes = self.cluster("LL", "ocsp { mode: always }", cluster=authority.block("node"))
        self.assertIn("is not known (OCSP)", nodes[0].log())

    def test_tags_and_metadata_need_a_login(self):
        config = """server_tags: west, no_auth_user: a, server_metadata { rack: %s }
            accounts { $SYS { users: [{user: s, password: s}] }
                       A { users: [{user: a, password: a}] } }"""
        node = self.node()
        node.configure(config=config % "r1")
        node.start()
        self.assertFalse({"tags", "metadata"} & node.get("/varz").keys())
        with jetstream.Client(node.port) as client:
            server = client.request("$SYS.REQ.USER.INFO").json()["server"]
            self.assertFalse({"tags", "metadata"} & server.keys())
        node.configure(config=config % "r2")
        node.process.send_signal(signal.SIGHUP)
        with jetstream.Client(node.port, user="s", **{"pass": "s"}) as admin:
            until(lambda: admin.request("$SYS.REQ.SERVER.PING.VARZ").json()["data"][
                "metadata"] == {"rack": "r2"}, "the new metadata")

    def test_info_has_the_advertised_address(self):
        node = self.node()
        node.configure()
        node.start()
        for address, wanted in (("one:1", ("one", 1)), ("two", ("two", node.port)),
                                ("[::1]:3", ("::1", 3)), ("::2", ("::2", node.port))):
            node.configure(config=f'client_advertise: "{address}"')
            node.process.send_signal(signal.SIGHUP)
            until(lambda wanted=wanted: tuple(map(self.client(node).info.get, ("host", "port")))
                  == wanted, address)

    def test_pins_apply_to_both_ends_and_to_open_routes(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        one, two = self.node(), self.node()
        for name in "one", "two":
            authority.sign(name)
        two.configure([two], cluster=authority.block("two"))
        two.start()

        def pin(*names):
            one.configure([two], cluster=authority.block(
                "one", f"pinned_certs: {json.dumps([authority.pin(name) for name in names])}"))
        pin("one")
        one.start()
        until(lambda: "is not in pinned_certs" in one.log(), "no refusal")
        self.assertEqual(one.peers(), set())
        pin("one", "two")
        one.process.send_signal(signal.SIGHUP)
        routes.wait_mesh([one, two])
        pin("one")
        one.process.send_signal(signal.SIGHUP)
        until(lambda: not one.peers(), "the route stays open")

    def test_reload_adds_a_route_and_an_account(self):
        one, two = self.node(), self.node()
        late = ACCOUNTS.replace("SYS {", "LATE { users: [{user: late, password: late}] }\nSYS {")
        one.configure([one], ACCOUNTS)
        two.configure([two], late)
        one.start()
        subscriber = self.client(two.start(), "late")
        subscriber.subscribe("early")
        one.configure([two], ACCOUNTS)
        one.process.send_signal(signal.SIGHUP)
        until(lambda: "early" in str(one.get("/routez?subs=1")), "no route")
        one.configure([two], late)
        one.process.send_signal(signal.SIGHUP)
        until(lambda: "LATE" in one.get("/accountz")["accounts"], "no reload")
        self.client(one, "late").publish("early", b"1")
        self.assertEqual(subscriber.next(), ("early", "", b"1"))

    def test_a_subscription_outlives_the_configuration_of_its_account(self):
        def is_known(node):
            return "old" in str([each.get("subscriptions_list")
                                 for each in node.get("/routez?subs=1")["routes"]])

        def accounts(number):
            return f"accounts {{ N{number} {{}}, KEPT {{ users: [{{user: k, password: k}}] }} }}"

        def reload(number):
            one.configure([one], accounts(number))
            one.process.send_signal(signal.SIGHUP)
            until(lambda: f"N{number}" in one.get("/accountz")["accounts"], "no reload")
        # The C library then overwrites the memory that a reload frees.
        self.enterContext(unittest.mock.patch.dict(os.environ, MALLOC_PERTURB_="65"))
        one, two, three = (self.node() for _ in range(3))
        for node in one, two, three:
            node.configure([one], accounts(0))
        routes.wait_mesh([one.start(), two.start()])
        reload(1)
        subscriber = self.client(one, "k")
        subscriber.subscribe("old", "g")
        until(lambda: is_known(two), "the subscription stays unknown")
        reload(2)
        reload(3)
        routes.wait_mesh([one, two, three.start()])
        until(lambda: is_known(three), "not announced")
        subscriber.close()
        until(lambda: not is_known(two) and not is_known(three), "the subscription remains")

    def test_kills(self):
        nodes = [self.node(is_leat=kind == "L") for kind in "LNLN"]
        for node in nodes:
            node.configure(nodes)
            node.start()
        clients, seen = {}, collections.Counter()

        def connect(node):
            clients[node] = _, plain, member = [self.client(node) for _ in range(3)]
            plain.subscribe("load")
            member.subscribe("load", "g")

        def publish(senders):
            sent = [(node, b"%d" % next(routes.serial)) for _ in range(50) for node in senders]
            for node, payload in sent:
                clients[node][0].publish("load", payload)
            return [payload for _, payload in sent]

        def settle():
            """Counts the messages until every publisher's marker has reached every subscriber."""
            marker = f"marker.{next(routes.serial)}"
            for node, (_, plain, member) in clients.items():
                for key, client in ((node.name, plain), ("group", member)):
                    client.subscribe(f"{marker}.*")
                    missing = {f"{marker}.{each.name}" for each in nodes}

                    def has_all(client=client, key=key, missing=missing):
                        for each in nodes:
                            clients[each][0].publish(f"{marker}.{each.name}")
                        client.publish(f"{marker}.own-{id(client)}")
                        for subject, _, payload in client.until(f"{marker}.own-{id(client)}"):
                            missing.discard(subject)
                            seen[key, payload] += subject == "load"
                        return not missing
                    until(has_all, "the cluster does not heal")

        for node in nodes:
            connect(node)
        settle()
        for victim in nodes * int(os.environ.get("LEAT_ROUTE_KILLS", "1")):
            others = [node for node in nodes if node is not victim]
            during = publish(others)
            victim.kill()
            for client in clients[victim]:
                client.close()
            during += publish(others)
            connect(victim.start())
            publish(nodes)
            settle()
            after = publish(nodes)
            settle()
            self.assertEqual(max(seen.values()), 1)
            self.assertTrue(all(seen[node.name, each] for node in others for each in during))
            for key in ("group", *(node.name for node in nodes)):
                self.assertTrue(all(seen[key, each] for each in after), key)


class Cores(routes.Case):
    """The routes and the clients keep changing cores."""

    def ask_while_moving(self, asking, serving, moving):
        """Each request has its own subscription, which must reach every core before the reply."""
        requester, service = self.client(asking), self.client(serving)
        service.subscribe("echo")
        meet(requester, service)

        def ask():
            sent = [(f"in.{number}", "", b"%d" % number * (1 if number % 50 else 2000))
                    for number in itertools.islice(routes.serial, 200)]
            requester.send(b"".join(
                b"SUB %s %s\r\nUNSUB %s 1\r\nPUB echo %s %d\r\n%s\r\n"
                % (*(inbox.encode(),) * 4, len(payload), payload) for inbox, _, payload in sent))
            for _ in sent:
                _, reply, payload = service.next()
                service.publish(reply, payload)
            self.assertEqual([requester.next() for _ in sent], sent)
        for _ in range(3):
            moving.await_route_moves(ask)

    def test_requests_keep_their_order_and_find_their_reply_subjects(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pki.Authority(folder).sign("node")
        tls = (f'tls {{ cert_file: "{folder}/node.crt", key_file: "{folder}/node.key"\n'
               f'ca_file: "{folder}/ca.crt", timeout: 60 }}\n')
        for kinds, block in (("LL", ""), ("LL", tls), ("LN", "")):
            one, two = self.cluster(kinds, placement="rotate", cluster=block)
            rid = one.route()["rid"]
            self.ask_while_moving(one, two, one)
            self.ask_while_moving(two, one, one)
            self.assertEqual(one.route()["rid"], rid)

    def test_the_counts_of_a_route_are_current(self):
        one, two = self.cluster("LL", placement="rotate")
        inbox = meet(self.client(one), self.client(two))

        def count():
            before = one.route()["out_msgs"], two.route()["in_msgs"]
            inbox()
            self.assertEqual((one.route()["out_msgs"], two.route()["in_msgs"]),
                             (before[0] + 1, before[1] + 1))
        one.await_route_moves(count)


class LeastLoaded(routes.Case):
    def test_a_silent_member_gets_little_and_returns(self):
        for kinds, at in (("L", 0), ("LL", 1)):
            nodes = self.cluster(kinds, "queue_groups { balance: least_loaded }")
            requester = self.client(nodes[0])
            good, bad = self.client(nodes[0]), self.client(nodes[at])
            for client in (good, bad):
                client.subscribe("work", "g")
            inboxes = {client: meet(requester, client) for client in (good, bad)}
            requester.subscribe("reply.*")

            def run(count, workers, requester=requester, inboxes=inboxes):
                shares = collections.Counter()
                for _ in range(count):
                    requester.publish("work", reply=f"reply.{next(routes.serial)}")
                    for client, inbox in inboxes.items():
                        for _, reply, _ in inbox():
                            shares[client] += 1
                            if client in workers:
                                client.publish(reply)
                                requester.next()
                return shares
            started = time.monotonic()
            shares = run(200, [good])
            # Each core learns for itself, and again about each core to which a member moves.
            learners = nodes[0].cores ** 2 if nodes[0].placement == "rotate" else 1
            self.assertLessEqual(shares[bad], (2 + time.monotonic() - started) * learners)
            until(lambda run=run, both=(good, bad): run(1, both)[both[1]], "no probe")
            self.assertTrue(any(run(200, [good, bad])[bad] > 50 for _ in range(learners)))


if __name__ == "__main__":
    unittest.main()
