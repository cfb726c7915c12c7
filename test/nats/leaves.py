#!/usr/bin/env python3
"""Leaf nodes with Leat or nats-server on each side, alone and in clusters."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import shutil
import signal
import tempfile
import unittest
import unittest.mock

from lib import leatd
from lib import leaves
from lib import nkey
from lib import ocsp
from lib import pki
from lib import routes
from lib import sites
from lib.leaves import api
from lib.leaves import ask
from lib.leaves import domain
from lib.routes import meet
from lib.routes import until

ACCOUNTS = """accounts {
  A { users: [{user: a, password: a}
              {user: site, password: site, permissions: {
                 publish: {deny: "up.no"}, subscribe: {deny: "down.no"}}}] }
  B { users: [{user: b, password: b}] }
}
"""


class Pair:
    """What every pair of a hub and a spoke must do."""
    kinds = None

    def sides(self):
        return (self.node(is_leat=kind == "L") for kind in self.kinds)

    def assert_joined(self, one, two):
        for publisher, subscriber in (one, two), (two, one):
            meet(publisher, subscriber)

    def test_messages_and_requests_cross_in_both_directions(self):
        hub, spoke = self.pair(self.kinds)
        large = bytes(range(256)) * 400
        for here, there in (hub, spoke), (spoke, hub):
            asker, server = self.client(here), self.client(there)
            subject = f"to.{there.name}"
            server.subscribe(subject)
            server.subscribe(f"*.{there.name}")
            received = meet(asker, server)
            asker.publish(subject, large)
            asker.send(f"HPUB {subject} 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n".encode())
            self.assertEqual([got[2] for got in received()],
                             [large] * 2 + [b"NATS/1.0\r\nA: b\r\n\r\nhi"] * 2)
            for number in range(20):  # the interest in each inbox must precede its request
                asker.subscribe(f"in.{there.name}.{number}")
                asker.publish(subject, b"?", f"in.{there.name}.{number}")
                server.publish(server.next()[1], b"!")
                server.next()
                self.assertEqual(asker.next(), (f"in.{there.name}.{number}", "", b"!"))
            server.close()
            until(lambda: not here.knows(subject), "the interest stays")

    def test_a_queue_group_prefers_its_own_side_and_repeats_nothing(self):
        hub, spoke = self.pair(self.kinds)
        for here, there in (hub, spoke), (spoke, hub):
            publisher, near, far = self.client(here), self.client(here), self.client(there)
            subject = f"work.{there.name}"
            for queue in "", "a", "a", "b":
                far.subscribe(subject, queue)
            received = meet(publisher, far)
            for _ in range(20):
                publisher.publish(subject)
            self.assertEqual(len(received()), 60)
            near.subscribe(subject, "a")
            taken = meet(publisher, near)
            for _ in range(20):
                publisher.publish(subject)
            self.assertEqual((len(received()), len(taken())), (40, 20))

    def test_each_side_reaches_the_jetstream_of_the_other_by_its_domain(self):
        hub, spoke = self.pair(self.kinds, domain("hub"), domain("edge"))
        for here, name in (spoke, "hub"), (hub, "edge"):
            client, prefix = self.client(here), f"$JS.{name}.API"
            api(client, f"{prefix}.STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"]})
            self.assertEqual(api(client, f"{name}.1", b"one"),
                             {"stream": name, "domain": name, "seq": 1})
            self.assertNotIn(name, api(client, "$JS.API.STREAM.NAMES")["streams"] or ())
            api(client, f"{prefix}.CONSUMER.DURABLE.CREATE.{name}.c",
                {"stream_name": name, "config": {"durable_name": "c", "ack_policy": "explicit"}})
            subject, ack, payload = ask(client, f"{prefix}.CONSUMER.MSG.NEXT.{name}.c", b"1")
            self.assertEqual((subject, payload), (f"{name}.1", b"one"))
            self.assertEqual(ask(client, ack, b"+ACK")[2], b"")
            info = api(client, f"{prefix}.CONSUMER.INFO.{name}.c")
            self.assertEqual(info["ack_floor"]["stream_seq"], 1)

    def test_the_link_returns_after_a_kill_of_either_side(self):
        hub, spoke = self.pair(self.kinds)
        for victim, other in (hub, spoke), (spoke, hub):
            subscriber = self.client(other)
            subscriber.subscribe("again")
            victim.kill()
            victim.start()
            publisher = self.client(victim)
            received = meet(publisher, subscriber)
            publisher.publish("again")
            self.assertEqual(len(received()), 1)
            self.assertEqual(other.get("/varz")["leafnodes"], 1)

    def test_a_push_consumer_with_flow_control_delivers_across_the_link(self):
        hub, spoke = self.pair(self.kinds, domain("hub"), domain("edge"))
        for here, there, name in (spoke, hub, "hub"), (hub, spoke, "edge"):
            reader, writer = self.client(here), self.client(there)
            api(writer, f"$JS.API.STREAM.CREATE.{name}", {"name": name})
            for _ in range(12):
                api(writer, name, bytes(500_000))
            api(reader, f"$JS.{name}.API.CONSUMER.DURABLE.CREATE.{name}.c", {
                "stream_name": name, "config": {
                    "durable_name": "c", "deliver_subject": f"to.{name}", "ack_policy": "none",
                    "flow_control": True, "idle_heartbeat": 10**9}})
            reader.subscribe(f"to.{name}")
            count = 0
            while count < 12:
                subject, reply, _ = reader.next()
                count += subject == name
                if reply.startswith("$JS.FC."):
                    reader.publish(reply)

    def test_a_spoke_without_jetstream_uses_a_default_domain(self):
        _, spoke = self.pair(self.kinds, domain("hub"), 'default_js_domain { "$G": hub }')
        client = self.client(spoke)
        api(client, "$JS.API.STREAM.CREATE.KV_b", {"name": "KV_b", "subjects": ["$KV.b.>"]})
        self.assertEqual(api(client, "$KV.b.key", b"value"),
                         {"stream": "KV_b", "domain": "hub", "seq": 1})

    def test_remotes_join_their_own_accounts_within_the_permissions(self):
        hub, spoke = self.sides()
        hub.write(config=ACCOUNTS, listens=True).start()
        denials = 'account: A, deny_exports: "up.kept", deny_imports: "down.kept"'
        spoke.write(f"remotes: [{hub.remote('site:site@', denials)}, "
                    f"{hub.remote('b:b@', 'account: B')}]", ACCOUNTS).start()
        for here, there, way in (spoke, hub, "up"), (hub, spoke, "down"):
            publisher, subscriber = self.client(here, "a"), self.client(there, "a")
            other = self.client(there, "b")
            for subject in f"{way}.no", f"{way}.kept", f"{way}.*":
                subscriber.subscribe(subject)
                other.subscribe(subject)
            received, leaked = meet(publisher, subscriber), meet(self.client(here, "b"), other)
            for name in "no", "kept", "yes":
                publisher.publish(f"{way}.{name}")
            self.assertEqual(([got[0] for got in received()], leaked()), ([f"{way}.yes"], []))
        self.assertNotIn("Violation", hub.log() + spoke.log())

    def test_imports_work_on_both_sides(self):
        config = """accounts {
          A { users: [{user: a, password: a}], exports: [{stream: "news.*"}, {service: "ask.*"}] }
          B { users: [{user: b, password: b}], imports: [
                {stream: {account: A, subject: "news.*"}, prefix: "a"}
                {service: {account: A, subject: "ask.*"}}] } }"""
        hub, spoke = self.sides()
        hub.write(config=config, listens=True).start()
        spoke.write(f"remotes: [{hub.remote('a:a@', 'account: A')}]", config).start()
        for here, there in (hub, spoke), (spoke, hub):
            importer, exporter = self.client(here, "b"), self.client(there, "a")
            importer.subscribe(f"a.news.{here.name}")
            importer.flush()
            exporter.subscribe(f"ask.{here.name}")
            self.assert_joined(self.client(here, "a"), exporter)
            exporter.publish(f"news.{here.name}", b"1")
            self.assertEqual(importer.next(), (f"a.news.{here.name}", "", b"1"))
            importer.subscribe("answer")
            importer.publish(f"ask.{here.name}", b"?", "answer")
            exporter.publish(exporter.next()[1], b"!")
            self.assertEqual(importer.next(), ("answer", "", b"!"))

    def check_opposite_imports(self, kind):
        def accounts(exporter, importer):
            return f"""accounts {{
              {exporter} {{ users: [{{user: {exporter}, password: {exporter}}}]
                            exports: [{{{kind}: round}}] }}
              {importer} {{ users: [{{user: {importer}, password: {importer}}}]
                            imports: [{{{kind}: {{account: {exporter}, subject: round}}}}] }} }}"""
        hub, spoke = self.sides()
        hub.write(config=accounts("a", "b"), listens=True).start()
        remotes = (hub.remote(f"{name}:{name}@", f"account: {name}") for name in "ab")
        spoke.write(f"remotes: [{', '.join(remotes)}]", accounts("b", "a")).start()
        name = "b" if kind == "stream" else "a"
        client = self.client(spoke, name)
        client.subscribe("round")
        ways = [meet(self.client(here, user), self.client(there, user))
                for user in "ab" for here, there in ((spoke, hub), (hub, spoke))]
        received = meet(self.client(hub, name), client)
        for way in ways:  # the hub passes the interest of one link on to the other
            way()
        client.publish("round")
        # A hub of nats-server 2.9 passes no imported message from one link to another.
        copies = 1 if not hub.is_leat and hub.get("/varz")["version"].startswith("2.9.") else 2
        self.assertEqual([client.next()[0] for _ in range(copies)], ["round"] * copies)
        for way in ways * 4:  # enough for several rounds
            way()
        self.assertEqual(received(), [])

    def test_tls_with_certificates_at_both_ends(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("both")
        hub, spoke = self.sides()
        hub.write(authority.block("both", "verify: true"), listens=True).start()
        spoke.write(f"remotes: [{hub.remote(more=authority.block('both'), scheme='tls')}]").start()
        self.assert_joined(self.client(hub), self.client(spoke))

    def test_websocket_with_and_without_tls(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("both")
        for scheme, tls in ("ws", ""), ("wss", authority.block("both")):
            (hub, spoke), port = self.sides(), leatd.free_port()
            hub.write(config=f"websocket {{ listen: 127.0.0.1:{port}\n{tls or 'no_tls: true'} }}",
                      listens=True).start()
            spoke.write(f'remotes: [{{ url: "{scheme}://127.0.0.1:{port}"\n{tls} }}]').start()
            publisher, subscriber = self.client(spoke), self.client(hub)
            self.assert_joined(publisher, subscriber)
            subscriber.subscribe("large")
            received = meet(publisher, subscriber)
            publisher.publish("large", bytes(300_000))
            self.assertEqual(received(), [("large", "", bytes(300_000))])

    def test_credentials_of_an_operator(self):
        operator, account, user = nkey.Key("O", 1), nkey.Key("A", 2), nkey.Key("U", 3)
        limits = {"subs": -1, "data": -1, "payload": -1}
        token = account.token(user, "user", limits)
        claims = operator.token(account, "account", {"limits": {**limits, "conn": -1, "leaf": 1}})
        hub, spoke = self.sides()
        # Leat's files are saved as on Windows, which not every nats-server accepts.
        saved = {"encoding": "utf-8-sig", "newline": "\r\n"}
        (hub.folder / "operator.jwt").write_text(operator.token(operator, "operator", {}),
                                                 **(saved if hub.is_leat else {}))
        hub.write(config="operator: operator.jwt\nresolver: MEMORY\n"
                  f"resolver_preload {{ {account.public}: {claims} }}", listens=True).start()
        (spoke.folder / "site.creds").write_text(
            f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
            f"-----BEGIN USER NKEY SEED-----\n{user.seed}\n------END USER NKEY SEED------\n",
            **(saved if spoke.is_leat else {}))
        spoke.write(f"remotes: [{hub.remote(more='credentials: site.creds')}]").start()
        hub.wait_links(1)
        self.assertEqual(hub.links()[0]["account"], account.public)
        second = self.leaf(hub)
        second.send(b"CONNECT %s\r\n" % json.dumps(
            {"jwt": token, "sig": user.sign(second.info["nonce"])}).encode())
        self.assertIn(b"maximum account active connections", second.until_closed())

    def test_a_loop_is_broken(self):
        one, two = self.sides()
        for node, other in (one, two), (two, one):
            node.write(f"remotes: [{other.remote()}]", listens=True).start()
        until(lambda: "Loop detected" in one.log() + two.log(), "the loop stays")


class LeatToLeat(Pair, leaves.Case):
    kinds = "LL"

    def test_opposite_imports_do_not_send_a_message_round(self):
        for kind in "stream", "service":
            self.check_opposite_imports(kind)

    def test_tls_first_with_an_nkey_and_reversed_roles(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("both")
        key, tls = nkey.Key("U", 1), authority.block("both", "handshake_first: true")
        hub = self.hub(f"{tls}authorization {{ nkey: {key.public} }}")
        spoke = self.spoke(hub.remote(more=f"{tls}nkey: {key.seed}, hub: true"))
        self.assert_joined(self.client(hub), self.client(spoke))
        self.assertEqual([node.links()[0]["is_spoke"] for node in (hub, spoke)], [True, False])

    def test_a_subject_that_may_not_be_received_is_still_sent(self):
        hub = self.hub(config=ACCOUNTS)
        spoke = self.spoke(hub.remote("site:site@", 'deny_imports: "down.kept"'))
        publisher, subscriber = self.client(spoke), self.client(hub, "a")
        subscriber.subscribe("down.*")
        received = meet(publisher, subscriber)
        for subject in "down.no", "down.kept":
            publisher.publish(subject)
        self.assertEqual([got[0] for got in received()], ["down.no", "down.kept"])

    def test_an_import_joins_two_hubs(self):
        one, two = self.hub(), self.hub()
        spoke = self.spoke(one.remote(more="account: A"), two.remote(more="account: B"), config="""
            accounts { A { exports: [{stream: ">"}] }
                       B { imports: [{stream: {account: A, subject: ">"}}] } }""")
        spoke.wait_links(2)
        meet(self.client(one), self.client(two))

    def test_a_delivery_between_two_links_is_checked_by_its_deliver_subject(self):
        hub = self.hub(config=ACCOUNTS)
        one, two = (self.leaf(hub, name=name, user="site", **{"pass": "site"}) for name in "ab")
        two.say("LS+ *.*")
        one.wait_interest("*.*")
        ack = "$JS.ACK.S.c.1.1.1.1.0"
        one.say(f"LMSG down.no {ack}@free 0", "", f"LMSG to.me {ack}@down.no 0", "")
        self.assertEqual(two.wait_for(bool), [(f"LMSG to.me {ack}@down.no 0", b"")])

    def test_the_no_auth_user_of_a_websocket_port_admits_a_leaf_only_there(self):
        port = leatd.free_port()
        hub = self.hub(config=f"{ACCOUNTS}websocket {{ listen: 127.0.0.1:{port}, no_tls: true\n"
                              "no_auth_user: b }")
        self.spoke(f'{{ url: "ws://127.0.0.1:{port}" }}').wait_links(1)
        self.assertEqual([link["account"] for link in hub.links()], ["B"])
        self.assertIn(b"Authorization Violation", self.leaf(hub, name="plain").answer)

    def test_a_websocket_port_with_logins_admits_no_anonymous_leaf(self):
        port = leatd.free_port()
        hub = self.hub(config=f"websocket {{ listen: 127.0.0.1:{port}, no_tls: true\n"
                              "authorization { user: w, password: w } }")
        self.spoke(f'{{ url: "ws://127.0.0.1:{port}" }}').wait_log("Authorization Violation")
        self.spoke(f'{{ url: "ws://w:w@127.0.0.1:{port}" }}').wait_links(1)
        self.assertEqual([link["websocket"] for link in hub.links()], [True])

    def test_the_system_account_reaches_both_servers_and_counts_links(self):
        config = "accounts { SYS { users: [{user: s, password: s}] } }\nsystem_account: SYS"
        hub = self.hub(config=config)
        watcher = self.client(hub, "s")
        watcher.subscribe("$SYS.ACCOUNT.SYS.CONNECT")
        watcher.flush()
        spoke = self.spoke(hub.remote("s:s@", "account: SYS"), config=config)
        until(lambda: json.loads(watcher.next()[2])["client"]["kind"] == "Leafnode", "no event")
        client = self.client(hub, "s")
        spoke.wait_links(1)
        hub.wait_interest("$SYS.REQ.SERVER.>")
        answers = [json.loads(payload) for _, _, payload in
                   (ask(client, "$SYS.REQ.SERVER.PING.LEAFZ"), client.next())]
        self.assertEqual({each["server"]["name"]: each["data"]["leafs"][0]["name"]
                          for each in answers}, {hub.name: spoke.name, spoke.name: hub.name})
        stats = next(each for each in hub.get("/accstatz")["account_statz"] if each["acc"] == "SYS")
        self.assertEqual((stats["conns"], stats["leafnodes"]), (2, 1))
        self.assertEqual(hub.get("/connz")["total"], 2)

    def test_the_log_says_why_a_remote_fails(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("hub")
        hub, secure = self.hub(config=ACCOUNTS), self.hub(authority.block("hub"))
        spoke = self.spoke(hub.remote("a:wrong@"), secure.remote(), f'{{url: "nats://{hub.url}"}}')
        for words in "Authorization Violation", "certificate", "not one for leaf nodes":
            spoke.wait_log(words)
        self.assertEqual(spoke.links(), [])

    def test_a_reload_changes_only_the_links_that_it_concerns(self):
        one, two = self.hub(config=ACCOUNTS), self.hub()
        spoke = self.spoke(one.remote("site:site@"))
        spoke.wait_links(1)
        first = spoke.links()[0]["id"]
        spoke.write(f"remotes: [{one.remote('site:site@')}, {two.remote()}]").reload()
        spoke.wait_links(2)
        one.write(config=ACCOUNTS.replace("password: b", "password: c"), listens=True).reload()
        publisher, subscriber = self.client(two), self.client(one, "a")
        subscriber.subscribe("up.no")
        client = self.client(spoke)
        self.assert_joined(client, subscriber)
        self.assertIn(first, [link["id"] for link in spoke.links()])
        one.write(config=ACCOUNTS.replace("up.no", "up.other"), listens=True).reload()
        spoke.wait_interest("up.no")
        spoke.write(f"remotes: [{two.remote()}]").reload()
        one.wait_links(0)
        self.assert_joined(publisher, client)
        spoke.write(f"remotes: [{one.remote('a:a@')}]").reload()
        two.wait_links(0)
        one.wait_links(1)
        one.write(config=ACCOUNTS.replace("password: a", "password: c"), listens=True).reload()
        spoke.wait_log("Authorization Violation")

    def test_varz_has_the_port_and_shows_remotes_only_to_the_system_account(self):
        hub = self.node().write("listen: 127.0.0.1:-1").start()
        hub.leaf_port = hub.get("/varz")["leaf"]["port"]
        spoke = self.spoke(hub.remote("u:secret@", "deny_exports: x"), config="""no_auth_user: a
            accounts { $SYS { users: [{user: s, password: s}] } }
            authorization { users: [{user: a, password: a}] }""")
        hub.wait_links(1)
        self.assertEqual(spoke.get("/varz")["leaf"], {})
        varz = api(self.client(spoke, "s"), "$SYS.REQ.SERVER.PING.VARZ")["data"]
        self.assertEqual(varz["leaf"], {
            "remotes": [{"local_account": "$G", "tls_timeout": 2, "deny": {"exports": ["x"]},
                         "urls": [f"127.0.0.1:{hub.leaf_port}"]}]})

    def test_an_imported_api_is_reached_by_the_domain(self):
        hub = self.hub(config=domain("hub") + """accounts {
            A { jetstream: enabled, exports: [{service: "$JS.API.>"}] }
            B { users: [{user: b, password: b}]
                imports: [{service: {account: A, subject: "$JS.API.STREAM.>"}}] } }""")
        client = self.client(self.spoke(hub.remote("b:b@")))
        self.assertTrue(api(client, "$JS.hub.API.STREAM.CREATE.S", {"name": "S"})["did_create"])

    def test_the_system_account_manages_another_domain(self):
        accounts = """accounts { A { jetstream: enabled }, S { users: [{user: s, password: s}] } }
                      system_account: S"""
        hub = self.hub(config=domain("hub") + accounts)
        spoke = self.spoke(hub.remote("s:s@", "account: S"), config=domain("edge") + accounts)
        for here, name in (spoke, "hub"), (hub, "edge"):
            here.wait_interest(f"$JS.{name}.API.>")
            answer = api(self.client(here, "s"), f"$JS.{name}.API.ACCOUNT.PURGE.A")
            self.assertTrue(answer["initiated"])

    def test_health_can_require_the_remotes(self):
        hub, other = self.node(), self.node()
        spoke = self.spoke(hub.remote(), other.remote(more="account: A"), config="""
            accounts { A {}, $SYS { users: [{user: s, password: s}] } }""")
        client, wanted = self.client(spoke, "s"), {"leaf-remotes-connected": True, "details": True}

        def missing():
            health = api(client, "$SYS.REQ.SERVER.PING.HEALTHZ", wanted)["data"]
            return [each["error"].split('"')[1] for each in health.get("errors", ())]
        self.assertEqual(missing(), ["$G", "A"])
        self.assertEqual(spoke.get("/healthz"), {"status": "ok"})
        hub.write(listens=True).start()
        until(lambda: missing() == ["A"], "the link is not seen")
        self.assertIsNone(spoke.get("/healthz?leaf-remotes-connected=true"))
        other.write(listens=True).start()
        until(lambda: spoke.get("/healthz?leaf-remotes-connected=true"), "it stays unhealthy")

    def test_without_logins_a_spoke_joins_the_account_of_the_block(self):
        block = "authorization { account: A }"
        hub = self.hub(block, "accounts { A {} }")
        self.spoke(hub.remote())
        hub.wait_links(1)
        before = hub.links()[0]["id"]
        hub.reload()
        self.assertEqual([(link["account"], link["id"]) for link in hub.links()], [("A", before)])
        hub.write("authorization { account: B }", "accounts { A {}, B {} }", listens=True).reload()
        until(lambda: [link["account"] for link in hub.links() if link["id"] != before] == ["B"],
              "no new link")
        hub.write(block, ACCOUNTS, listens=True).reload()
        hub.wait_links(0)
        self.assertIn(b"Authorization Violation", self.leaf(hub, name="x").answer)

    def test_a_name_for_certificates_over_websocket_is_no_login(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("hub")
        for tls, answer in (("no_tls: true", b"PONG"), (authority.block("hub", "verify: true"),
                                                        b"-ERR 'Authorization Violation'")):
            hub = self.hub(authority.block("hub", "verify_and_map: true"), f"""
                websocket {{ listen: 127.0.0.1:{leatd.free_port()}\n{tls} }}
                authorization {{ users: [
                    {{user: site, allowed_connection_types: [STANDARD, LEAFNODE_WS]}}] }}""")
            with routes.Client(hub.port, routes.TIMEOUT_S, user="site") as client:
                client.send(b"PING\r\n")
                self.assertEqual(client.spoken(), answer)

    def test_a_spoke_can_refuse_a_revoked_hub(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        responder = ocsp.Responder(authority.folder)
        self.addCleanup(responder.close)
        authority.sign("hub", extensions=(responder.extension,))
        responder.add("hub")
        hub = self.hub(authority.block("hub"))
        remote = hub.remote(more=f'tls {{ ca_file: "{authority.certificate}", ocsp_peer: true }}')
        meet(self.client(self.spoke(remote)), self.client(hub))
        responder.statuses["hub"] = ocsp.REVOKED
        self.spoke(remote).wait_log("refused (OCSP): revoked")
        self.assertEqual(len(hub.links()), 1)

    def test_the_start_does_not_read_the_authorities_of_the_system(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("hub")
        hub, bundle = self.node(), authority.folder / "bundle.crt"
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(bundle)):
            self.spoke(hub.remote())
        shutil.copy(authority.certificate, bundle)
        hub.write(authority.block("hub"), listens=True).start().wait_links(1)
        self.spoke(hub.remote()).wait_log("certificate")
        self.assertEqual(len(hub.links()), 1)

    def test_sites_with_the_same_names_do_not_acknowledge_for_each_other(self):
        self.check_same_names("")
        self.check_same_names("feature_flags { js_ack_fc_v2: true }")

    def check_same_names(self, flags):
        hub = self.hub(config=domain("hub") + flags)
        spoke = self.spoke(hub.remote(), config=domain("a") + flags)
        clients = [self.client(hub), self.client(spoke)]
        received = meet(*clients)
        acks = []
        for client in clients:
            subject = f"own.{len(acks)}"
            api(client, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": [subject]})
            api(client, subject)
            api(client, "$JS.API.CONSUMER.DURABLE.CREATE.S.c",
                {"stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
            acks.append(ask(client, "$JS.API.CONSUMER.MSG.NEXT.S.c", b"1")[1])
        clients[0].publish(acks[0], b"+ACK")
        self.assertEqual(received(), [])
        self.assertEqual([api(client, "$JS.API.CONSUMER.INFO.S.c")["num_ack_pending"]
                          for client in clients], [0, 1])
        if flags:  # the spoke can then use the hub's consumer too
            api(clients[0], "own.0")
            ack = ask(clients[1], "$JS.hub.API.CONSUMER.MSG.NEXT.S.c", b"1")[1]
            clients[1].publish(acks[0], b"+ACK")
            self.assertEqual(ask(clients[1], ack, b"+ACK")[2], b"")
            self.assertEqual([api(client, "$JS.API.CONSUMER.INFO.S.c")["num_ack_pending"]
                              for client in clients], [0, 1])


class LeatAsHub(Pair, leaves.Case):
    kinds = "LN"


class LeatAsSpoke(Pair, leaves.Case):
    kinds = "NL"

    def test_opposite_imports_do_not_send_a_message_round(self):
        for kind in "stream", "service":
            self.check_opposite_imports(kind)

    def test_a_request_from_another_cluster_of_the_hub_is_answered(self):
        hub, far = self.node(is_leat=False), self.node(is_leat=False)
        ports = {"H": leatd.free_port(), "F": leatd.free_port()}
        others = ", ".join(f'{{name: {name}, url: "nats://127.0.0.1:{port}"}}'
                           for name, port in ports.items())
        for node, name in (hub, "H"), (far, "F"):
            node.write(listens=True, config=(
                "accounts { SYS {} }\nsystem_account: SYS\n"
                f"gateway {{ name: {name}, listen: 127.0.0.1:{ports[name]}, gateways: [{others}] }}"
            )).start()
        asker, server = self.client(far), self.client(self.spoke(hub.remote()))
        server.subscribe("service")
        self.assert_joined(asker, server)
        asker.subscribe("answer")
        asker.publish("service", b"?", "answer")
        server.publish(server.next()[1], b"!")
        self.assertEqual(asker.next(), ("answer", "", b"!"))


class Clusters(leaves.Case):
    def test_a_member_without_echo_leaves_its_message_to_the_leaf_of_a_peer(self):
        first, second = self.group("H", "LL", listens=True)
        publisher = self.client(first, echo=False)
        member = self.client(self.spoke(second.remote()))
        for client in publisher, member:
            client.subscribe("work", "q")
        meet(self.client(second), publisher)
        received = meet(publisher, member)
        for _ in range(20):
            publisher.publish("work")
        self.assertEqual(len(received()), 20)

    def check_everyone_gets_it_once(self, hub_kinds, spoke_kinds):
        hubs = self.group("H", hub_kinds, listens=True)
        spokes = self.group("S", spoke_kinds, lambda i: f"remotes: [{hubs[i].remote()}]")
        nodes = [*hubs, *spokes, self.spoke(hubs[0].remote())]
        plain, members = ([self.client(node) for node in nodes] for _ in range(2))
        for index, (client, member) in enumerate(zip(plain, members)):
            client.subscribe("all")
            member.subscribe("all", "everywhere")
            member.subscribe("all", f"only{index}")
        for node in nodes:
            publisher = self.client(node)
            inboxes = [meet(publisher, client) for client in plain + members]
            for _ in range(30):
                publisher.publish("all")
            counts = [len(inbox()) for inbox in inboxes]
            self.assertEqual(counts[:5], [30] * 5, node.name)
            self.assertEqual(sum(counts[5:]), 30 * 6, (node.name, counts))
            side = hubs if node in hubs else spokes if node in spokes else [node]
            self.assertEqual({count for each, count in zip(nodes, counts[5:]) if each not in side},
                             {30}, (node.name, counts))
        for client in plain + members:
            client.close()
        # Two hubs of nats-server 2.9 do not withdraw all interest from each other.
        if "L" in hub_kinds or not hubs[0].get("/varz")["version"].startswith("2.9."):
            until(lambda: not any(node.knows("all") for node in nodes),
                  lambda: [node.links() for node in nodes])

    def test_leat_only(self):
        self.check_everyone_gets_it_once("LL", "LL")

    def test_a_hub_of_leat_and_spokes_of_nats_server(self):
        self.check_everyone_gets_it_once("LL", "NN")

    def test_a_hub_of_nats_server_and_spokes_of_leat(self):
        self.check_everyone_gets_it_once("NN", "LL")

    def test_both_kinds_in_each_cluster(self):
        self.check_everyone_gets_it_once("LN", "NL")

    def test_a_spoke_moves_to_a_node_that_the_hub_has_advertised(self):
        kill, stop = signal.SIGKILL, signal.SIGINT
        for is_leat, ending in (True, kill), (False, kill), (True, stop), (False, stop):
            one, two = self.group("H", "LL", listens=True)
            spoke, subscriber = self.spoke(one.remote(), is_leat=is_leat), self.client(two)
            publisher = self.client(spoke)
            meet(publisher, subscriber)
            one.process.send_signal(ending)
            self.assertEqual(one.process.wait(), 0 if ending == stop else -ending)
            two.wait_links(1)
            meet(publisher, subscriber)

    def test_the_other_nodes_forget_the_subscriptions_of_a_lost_link(self):
        one, two = self.group("H", "LL", listens=True)
        witness = self.leaf(two, name="witness")
        for cluster in "c", "a-cluster-with-a-longer-name":
            leaf = self.leaf(one, name="lost", cluster=cluster)
            leaf.say("LS+ service", "LS+ service q 1")
            witness.wait_interest("service q")
            leaf.close()
            witness.wait_for(lambda _: not {"service", "service q"} & witness.interest.keys())

    def test_a_queue_message_that_links_refuse_reaches_another_link_once(self):
        hub = self.hub(cores=4)
        spoke = self.spoke(hub.remote(), config=domain("edge"))
        hub.wait_links(1)
        for number in range(3):
            self.leaf(hub, name=f"no{number}", deny_pub=["work.a"]).say("LS+ work.* q 9")
        publisher, plain, member = self.client(hub), self.client(spoke), self.client(spoke)
        api(plain, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["work.a"]})
        plain.subscribe("work.a")
        plain.subscribe("work.a", "other")
        member.subscribe("work.a", "q")
        inboxes = [meet(publisher, client) for client in (plain, member)]
        for number in range(100):
            publisher.publish("work.a", b"%d" % number)
        self.assertEqual(sorted(int(member.next()[2]) for _ in range(100)), list(range(100)))
        self.assertEqual([len(inbox()) for inbox in inboxes], [200, 0])
        self.assertEqual(api(self.client(spoke), "work.a")["seq"], 101)

    def test_a_message_that_was_passed_on_is_not_repeated_by_routes_or_imports(self):
        config = """accounts {
          A { users: [{user: a, password: a}], exports: [{stream: work}]
              imports: [{service: {account: B, subject: work}, to: work}] }
          B { users: [{user: b, password: b}], exports: [{service: work}] }
          C { users: [{user: c, password: c}], imports: [{stream: {account: A, subject: work}}] }
        }"""
        one, two = nodes = self.node(), self.node()
        for node in nodes:
            node.write(config=config, listens=True, cluster=("H", *nodes)).start()
        routes.wait_mesh(nodes)
        middle = self.hub(f"remotes: [{one.remote('a:a@')}]")
        middle.wait_links(1)
        self.leaf(middle, name="no", deny_pub=["work"]).say("LS+ * q 9")
        publisher, member = self.client(middle), self.client(two, "a")
        others = [self.client(node, user) for node in nodes for user in "abc"]
        for client, user in zip(others, "abcabc", strict=True):
            client.subscribe("work")
            meet(self.client(one, user), client)
        member.subscribe("work", "q")
        received = meet(publisher, member)
        for _ in range(50):
            publisher.publish("work")
        for _ in range(50):
            member.next()
        publisher.publish("work", b"end")
        self.assertEqual((member.next()[2], received()), (b"end", []))
        for client in others:
            self.assertEqual([client.next()[2].endswith(b"end") for _ in range(51)],
                             [False] * 50 + [True])

    def test_links_that_a_hub_has_opened_are_isolated_across_its_nodes(self):
        sites = self.hub(), self.hub()
        more = "hub: true, isolate_leafnode_interest: true"
        hubs = self.group("H", "LL", lambda i: f"remotes: [{sites[i].remote(more=more)}]")
        subscriber = self.client(sites[0])
        subscriber.subscribe("east")
        meet(self.client(hubs[1]), subscriber)
        meet(self.client(sites[1]), self.client(hubs[1]))
        self.assertFalse(sites[1].knows("east"))

    def test_a_loop_through_a_route_is_broken(self):
        middle = self.node()
        one, two = self.group("H", "LL", lambda i: "" if i else f"remotes: [{middle.remote()}]",
                              listens=True)
        middle.write(f"remotes: [{two.remote()}]", listens=True).start()
        until(lambda: "Loop detected" in one.log() + two.log() + middle.log(), "the loop stays")


class LateInterest(leaves.Case):
    def test_a_pull_request_may_reach_the_leader_before_the_subscription_of_its_hub(self):
        site = sites.Cluster("site", None, "")
        self.addCleanup(site.close)
        site.start()
        clients = [self.client(node) for node in site.trio.running()]
        api(clients[0], "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        api(clients[0], "$JS.API.CONSUMER.DURABLE.CREATE.S.c",
            {"stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        links = [self.leaf(port, name="hub", cluster="H", is_hub=True) for port in site.leaf_ports]
        group = "_leat_leaf_trio"

        def pull(first):
            reply = f"late.{next(routes.serial)}"
            api(clients[first], "s")
            links[first].wait_interest(f"$JS.site.API.> {group}")
            got = links[first].say(
                f"LS+ {reply}", f"LMSG $JS.site.API.CONSUMER.MSG.NEXT.S.c + {reply} {group} 1\r\n1")
            for other in {0, 1, 2} - {first}:
                meet(clients[first], clients[other])  # the request has arrived there
            got += [frame for link in links for frame in link.say(f"LS+ {reply}")]
            api(clients[first], "s")  # the leader has served the request, or has dropped it
            got += [frame for link in links for frame in link.frames()]
            return any(line.startswith(f"LMSG {reply} ") for line, _ in got)

        # The leader waits only briefly, which a busy machine can exceed.
        for first in range(3):
            until(lambda first=first: pull(first), f"no delivery for the request on link {first}")


if __name__ == "__main__":
    unittest.main()
