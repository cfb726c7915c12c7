#!/usr/bin/env python3
"""Server events in the system account: connects, disconnects and account usage."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import unittest

from lib import case
from lib import jetstream

TYPES = "io.nats.server.advisory.v1."


class Events(case.ServerCase):
    nats = True
    config = """
server_name: boxy
accounts {
    $SYS { users: [{user: admin, password: pw}] }
    APP { users: [{user: ann, password: pw}] }
}
kafka { anonymous: true }
"""

    def client(self, user, **options):
        client = jetstream.Client(self.server.nats_port, user=user, **{"pass": "pw"}, **options)
        self.addCleanup(client.close)
        return client

    def setUp(self):
        super().setUp()
        self.admin = self.client("admin")

    def watch(self, subject):
        sid = self.admin.subscribe(subject)
        self.admin.settle()
        return sid

    def test_who_comes_and_leaves(self):
        comes = self.watch("$SYS.ACCOUNT.APP.CONNECT")
        leaves = self.watch("$SYS.ACCOUNT.*.DISCONNECT")
        ann = self.client("ann", name="me", lang="py", version="1.2")
        ann.subscribe("here")
        ann.publish("here", "hello")
        ann.publish("there", "you")
        ann.settle()
        first = self.admin.next(comes).json()
        self.assertEqual(first["type"], f"{TYPES}client_connect")
        self.assertEqual(first["server"]["name"], "boxy")
        who = first["client"]
        self.assertEqual([who[key] for key in ("acc", "user", "name", "lang", "ver", "kind")],
                         ["APP", "ann", "me", "py", "1.2", "Client"])
        ann.close()
        last = self.admin.next(leaves).json()
        self.assertEqual(last["type"], f"{TYPES}client_disconnect")
        self.assertEqual(last["reason"], "Client Closed")
        self.assertEqual(last["sent"], {"msgs": 2, "bytes": 8})
        self.assertEqual(last["received"], {"msgs": 1, "bytes": 5})
        self.assertEqual(last["client"]["id"], who["id"])
        self.assertGreater(last["client"]["rtt"], 0)

    def test_who_is_refused(self):
        refused = self.watch("$SYS.SERVER.*.CLIENT.AUTH.ERR")
        with self.assertRaises((ValueError, OSError)):
            self.client("eve").settle()
        event = self.admin.next(refused)
        self.assertRegex(event.subject, re.compile(r"^\$SYS\.SERVER\.N\w{55}\."))
        self.assertEqual(event.json()["reason"], "Authentication Failure")
        self.assertEqual(event.json()["client"]["user"], "eve")

    def test_connections_of_accounts(self):
        counts = self.watch("$SYS.ACCOUNT.*.SERVER.CONNS")
        old = self.watch("$SYS.SERVER.ACCOUNT.APP.CONNS")
        clients = [self.client("ann") for _ in range(3)]
        while (event := self.admin.next(counts).json())["conns"] < 3:
            self.assertEqual((event["type"], event["acc"]), (f"{TYPES}account_connections", "APP"))
        asked = self.admin.request("$SYS.REQ.ACCOUNT.APP.CONNS").json()
        self.assertEqual((asked["acc"], asked["total_conns"]), ("APP", 3))
        for client in clients:
            client.close()
        while self.admin.next(counts).json()["conns"] > 0:
            pass
        self.assertLessEqual(self.admin.next(old).json()["conns"], 3)

    def test_sent_away(self):
        leaves = self.watch("$SYS.ACCOUNT.APP.DISCONNECT")
        server = self.admin.info["server_id"]
        ann = self.client("ann", protocol=1)
        ann.settle()
        known = json.loads(ann.request("$SYS.REQ.ACCOUNT.PING.CONNZ", '{"auth":true}').data)
        known, = known["data"]["connections"]
        self.assertEqual((known["account"], known["authorized_user"]), ("APP", "ann"))
        for request, words in (("LDM", b'"ldm":true'), ("KICK", None)):
            for who, error in ((known["cid"], None), (0, 500)):
                answer = self.admin.request(f"$SYS.REQ.SERVER.{server}.{request}",
                                            json.dumps({"cid": who})).json()
                self.assertEqual(answer.get("error", {}).get("code"), error)
            if words:
                self.assertIn(words, ann.line())
        self.assertEqual(self.admin.next(leaves).json()["reason"], "Kicked")

    def test_reload(self):
        server = self.admin.request("$SYS.REQ.SERVER.PING.IDZ").json()["id"]
        self.assertEqual(list(self.admin.request(f"$SYS.REQ.SERVER.{server}.RELOAD").json()),
                         ["server"])

    def test_statistics(self):
        event = self.admin.next(self.watch("$SYS.SERVER.*.STATSZ")).json()
        self.assertGreaterEqual(event["statsz"]["connections"], 1)
        self.assertEqual(event["statsz"]["active_accounts"], 1)


if __name__ == "__main__":
    unittest.main()
