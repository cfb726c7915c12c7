#!/usr/bin/env python3
"""default_js_domain with an empty value and in operator mode, with Leat and nats-server."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib import jetstream
from lib import leatd
from lib import leaves
from lib import nkey
from lib import routes
from lib.cluster import trio
from lib.leaves import api
from lib.leaves import ask
from lib.routes import meet
from lib.routes import until

JETSTREAM = "jetstream { store_dir: data }\n"
EMPTY = 'default_js_domain { "$G": "" }\n'
LIMITS = {"subs": -1, "data": -1, "payload": -1}


class Case(leaves.Case):
    def use_bucket(self, client):
        """Writes to a bucket and reads it back. Returns the PubAck."""
        api(client, "$JS.API.STREAM.CREATE.KV_b", {"name": "KV_b", "subjects": ["$KV.b.>"]})
        stored = api(client, "$KV.b.key", b"value")
        api(client, "$JS.API.CONSUMER.DURABLE.CREATE.KV_b.c",
            {"stream_name": "KV_b", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        subject, ack, payload = ask(client, "$JS.API.CONSUMER.MSG.NEXT.KV_b.c", b"1")
        self.assertEqual((subject[-9:], payload), ("$KV.b.key", b"value"))
        self.assertEqual(ask(client, ack, b"+ACK")[2], b"")
        return stored


class Pairs(Case):
    def test_an_empty_domain_lets_the_api_cross_in_either_direction(self):
        for kinds in "LL", "LN", "NL", "NN":
            for configs in (JETSTREAM + EMPTY, EMPTY), (EMPTY, JETSTREAM + EMPTY):
                with self.subTest(kinds=kinds, configs=configs):
                    nodes = self.pair(kinds, *configs)
                    client = self.client(nodes[configs.index(EMPTY)])
                    self.assertEqual(self.use_bucket(client), {"stream": "KV_b", "seq": 1})

    def test_the_jetstream_of_other_accounts_does_not_answer(self):
        config = JETSTREAM + """default_js_domain { A: "" }
            accounts { A { users: [{user: a, password: a}] }
                       B { jetstream: true, users: [{user: b, password: b}] } }"""
        for is_leat in True, False:
            hub = self.hub(config=JETSTREAM + EMPTY)
            spoke = self.spoke(hub.remote(more="account: A"), hub.remote(more="account: B"),
                               config=config, is_leat=is_leat)
            own, other = self.client(spoke, "a"), self.client(spoke, "b")
            meet(own, self.client(hub))
            self.use_bucket(own)
            self.assertIsNone(api(other, "$JS.API.STREAM.NAMES")["streams"] or None)

    def test_an_account_of_an_operator_gets_its_domain(self):
        operator, account, user = nkey.Key("O", 1), nkey.Key("A", 2), nkey.Key("U", 3)
        system, admin = nkey.Key("A", 4), nkey.Key("U", 5)
        limits = {"limits": {**LIMITS, "conn": -1, "leaf": -1}}
        claims = {key: operator.token(key, "account", limits) for key in (account, system)}

        def log_in(node, issuer, key):
            client = routes.Client(node.port, routes.TIMEOUT_S, connect=False)
            self.addCleanup(client.close)
            client.connect(jwt=issuer.token(key, "user", LIMITS),
                           sig=key.sign(client.info["nonce"]))
            return client

        for is_leat, is_pushed in (True, False), (True, True), (False, False):
            hub = self.hub(config=leaves.domain("hub"))
            preload = "\n".join(f"{key.public}: {token}" for key, token in claims.items()
                                if key is system or not is_pushed)
            spoke = self.spoke(hub.remote(more=f"account: {account.public}"), is_leat=is_leat,
                               config=f"""operator: {operator.token(operator, 'operator', {})}
                system_account: {system.public}
                resolver: {'{ type: full, dir: jwt }' if is_pushed else 'MEMORY'}
                resolver_preload {{ {preload} }}
                default_js_domain {{ {account.public}: hub }}""")
            if is_pushed:
                api(log_in(spoke, system, admin), "$SYS.REQ.CLAIMS.UPDATE",
                    claims[account].encode())
            hub.wait_links(1)
            self.assertEqual(self.use_bucket(log_in(spoke, account, user))["domain"], "hub")


class Leat(Case):
    def test_each_side_must_agree_and_a_reload_reopens_the_link(self):
        hub, spoke = self.pair("LL", JETSTREAM, EMPTY)
        client = self.client(spoke)
        meet(client, self.client(hub))
        self.assertIn(b"503", ask(client, "$JS.API.INFO")[2])
        hub.write(config=JETSTREAM + EMPTY, listens=True).reload()
        self.use_bucket(client)
        hub.write(config=JETSTREAM, listens=True).reload()
        until(lambda: b"NATS/1.0 503" in ask(self.client(spoke), "$JS.API.INFO")[2], "it crosses")

    def guarded(self, config):
        port = leatd.free_port()
        server = leatd.Server(nats=True, config=(
            f"{config}{EMPTY}leafnodes {{ listen: 127.0.0.1:{port} }}"))
        self.addCleanup(server.close)
        return server.start(), port

    def test_a_request_crosses_without_the_identity_of_its_user(self):
        server, port = self.guarded("jetstream: false" + jetstream.AUTHORIZER)
        client, leaf = self.client(server), self.leaf(port, name="far")
        leaf.say("LS+ $JS.API.>")
        client.subscribe("answer")
        client.publish("$JS.API.STREAM.CREATE.S", b'{"name":"S"}', "answer")
        self.assertEqual(leaf.wait_for(bool),
                         [("LMSG $JS.API.STREAM.CREATE.S answer 12", b'{"name":"S"}')])
        leaf.say("LMSG answer 2\r\n{}")
        self.assertEqual(client.next()[2], b"{}")

    def test_the_acls_of_the_hub_apply_to_the_link(self):
        _, port = self.guarded("jetstream {}" + jetstream.AUTHORIZER.replace("true", "false"))
        client = self.client(self.spoke(f'{{ url: "nats://127.0.0.1:{port}" }}', config=EMPTY))
        answer = api(client, "$JS.API.STREAM.CREATE.S", {"name": "S"})
        self.assertEqual(answer["error"]["code"], 403)

    def test_a_cluster_serves_the_api_as_a_hub_and_as_a_spoke(self):
        for is_hub in True, False:
            single, port = self.node(), leatd.free_port()

            def lines(node, single=single, port=port, is_hub=is_hub):
                listen = f"listen: 127.0.0.1:{port if node == 1 else leatd.free_port()}"
                return (f'{EMPTY}leafnodes {{ reconnect: "50ms"\n'
                        f"{listen if is_hub else f'remotes: [{single.remote()}]'} }}")
            cluster = trio.Trio(config=lines)
            self.addCleanup(cluster.close)
            self.addCleanup(lambda cluster=cluster: case.has_failed(self) and print(cluster.logs()))
            cluster.start()
            cluster.wait_in_sync()
            remotes = f'remotes: [{{ url: "nats://127.0.0.1:{port}" }}]' if is_hub else ""
            single.write(remotes, EMPTY, listens=not is_hub).start()
            single.wait_links(1 if is_hub else 3)
            client = self.client(single)
            self.use_bucket(client)
            # With one answer for each request, the next message is the answer to the next one.
            names = json.loads(ask(client, "$JS.API.STREAM.NAMES")[2])
            self.assertEqual(names["streams"], ["KV_b"])
            self.assertEqual(api(client, "$KV.b.key", b"more")["seq"], 2)


if __name__ == "__main__":
    unittest.main()
