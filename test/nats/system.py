#!/usr/bin/env python3
"""Monitoring requests in the system account, as sent by `nats server report`."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import case
from lib import jetstream


class System(case.ServerCase):
    nats = True
    config = """
server_name: boxy
server_tags: [SSD, "az:west"]
server_metadata { rack: r1 }
accounts {
    $SYS { users: [{user: admin, password: pw}] }
    APP {
        jetstream: enabled, users: [{user: ann, password: pw}]
        exports: [{service: "help.>"}, {stream: news, accounts: [WEB]}], mappings: {old: new}
    }
    WEB { imports: [{service: {account: APP, subject: help.me}}] }
}
kafka { anonymous: true }
"""

    def client(self, user):
        client = jetstream.Client(self.server.nats_port, user=user, **{"pass": "pw"})
        self.addCleanup(client.close)
        return client

    def setUp(self):
        super().setUp()
        self.admin = self.client("admin")

    def ask(self, name, body=""):
        return self.admin.request(f"$SYS.REQ.SERVER.{name}", body).json()

    def test_statistics(self):
        answer = self.ask("PING")
        self.assertEqual(answer["server"]["name"], "boxy")
        self.assertGreaterEqual(answer["statsz"]["connections"], 1)
        self.assertGreater(answer["statsz"]["received"]["msgs"], 0)
        self.assertEqual(self.ask("PING.IDZ")["id"], answer["server"]["id"])

    def test_pages(self):
        other = self.client("ann")
        other.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        self.addCleanup(other.forget_streams)
        server = self.ask("PING.VARZ")["data"]["server_id"]
        found = self.ask(f"{server}.CONNZ", '{"acc":"APP","subscriptions":true,"state":0}')
        lists = [conn["subscriptions_list"] for conn in found["data"]["connections"]]
        self.assertEqual(lists, [[]])
        found = self.ask("PING.JSZ", '{"account":"APP","streams":true,"config":true}')["data"]
        streams = found["account_details"][0]["stream_detail"]
        self.assertEqual([stream["config"]["subjects"] for stream in streams], [["s"]])
        for body, status in (("", 200), ('{"account":"APP","stream":"S"}', 200),
                             ('{"account":"APP","stream":"T"}', 404)):
            self.assertEqual(self.ask("PING.HEALTHZ", body)["data"]["status_code"], status)

    def about(self, account, name, body=""):
        answer = self.admin.request(f"$SYS.REQ.ACCOUNT.{account}.{name}", body).json()
        self.assertEqual(answer["server"]["name"], "boxy")
        return answer.get("data") or answer["error"]

    def test_accounts(self):
        names = self.ask("PING.ACCOUNTZ")["data"]
        self.assertEqual(names["system_account"], "$SYS")
        self.assertEqual(sorted(names["accounts"]), ["$G", "$SYS", "APP", "WEB"])
        app = self.ask("PING.ACCOUNTZ", '{"account":"APP"}')["data"]["account_detail"]
        self.assertTrue(app["jetstream_enabled"])
        self.assertEqual(app["mappings"], {"old": [{"subject": "new", "weight": 100}]})
        exports = {one["subject"]: one for one in app["exports"]}
        self.assertEqual(exports["help.>"]["response_type"], "Singleton")
        self.assertEqual(exports["news"]["approved_accounts"], ["WEB"])
        imports = [(one["account"], one["local_subject"], one["type"])
                   for one in self.about("WEB", "INFO")["imports"]]
        self.assertIn(("$SYS", "$SYS.REQ.USER.INFO", "service"), imports)
        self.assertEqual(imports[-1], ("APP", "help.me", "service"))
        self.assertEqual(self.ask("PING.ACCOUNTZ", '{"account":"NO"}')["error"]["description"],
                         "Account NO does not exist")

    def test_one_account(self):
        ann = self.client("ann")
        ann.subscribe("here")
        ann.publish("here", "12345")
        ann.settle()
        one, = self.about("APP", "STATZ")["account_statz"]
        self.assertEqual((one["acc"], one["conns"], one["sent"]["msgs"]), ("APP", 1, 1))
        self.assertEqual(one["received"]["bytes"], 5)
        used = self.about("PING", "STATZ")["account_statz"]
        self.assertEqual(sorted(one["acc"] for one in used), ["$SYS", "APP"])
        some = self.about("PING", "STATZ", '{"accounts":["WEB","$G"],"include_unused":true}')
        self.assertEqual([one["acc"] for one in some["account_statz"]], ["$G", "WEB"])
        found = self.about("APP", "CONNZ", '{"subscriptions":true}')["connections"]
        self.assertEqual([conn["subscriptions_list"] for conn in found], [["here"]])
        subjects = [sub["subject"] for sub in self.about("APP", "SUBSZ")["subscriptions_list"]]
        self.assertEqual(subjects, ["here"])
        self.assertEqual(self.about("APP", "JSZ")["name"], "APP")
        self.assertEqual(self.about("NO", "JSZ")["code"], 404)
        own = ann.request("$SYS.REQ.ACCOUNT.PING.STATZ").json()["data"]["account_statz"]
        self.assertEqual([one["acc"] for one in own], ["APP"])

    def test_who_is_meant(self):
        sids = [self.admin.ask("$SYS.REQ.SERVER.PING", body) for body in (
            '{"server_name":"other"}', '{"server_name":"box"}', '{"cluster":"c"}',
            '{"server_name":"box","exact_match":true}')]
        self.assertIn("503", self.admin.request("$SYS.REQ.SERVER.ANOTHER.VARZ").status)
        self.assertEqual(self.admin.next(sids[1]).json()["server"]["name"], "boxy")
        self.ask("PING")  # its response follows all earlier ones
        self.assertEqual(self.admin.settle(), [])

    def test_a_server_must_have_all_tags(self):
        self.admin.ask("$SYS.REQ.SERVER.PING.VARZ", '{"tags":["ssd","az:east"]}')
        answer = self.ask("PING.VARZ", '{"tags":["AZ:west","ssd"]}')
        for part in answer["server"], answer["data"]:
            self.assertEqual((part["tags"], part["metadata"]), (["ssd", "az:west"], {"rack": "r1"}))
        self.assertEqual(self.admin.settle(), [])

    def test_health_in_detail(self):
        self.assertEqual(self.ask("PING.HEALTHZ", '{"stream":"T"}')["data"]["status"],
                         "error")
        found = self.ask("PING.HEALTHZ", '{"account":"APP","stream":"T","details":true}')["data"]
        self.assertEqual(found, {"status": "error", "status_code": 404, "errors": [{
            "type": "STREAM", "account": "APP", "stream": "T",
            "error": 'JetStream stream "T" not found on account "APP"'}]})

    def test_errors(self):
        self.assertEqual(self.ask("PING.VARZ", "[")["error"]["code"], 400)
        self.assertEqual(self.ask("PING.CONNZ", '{"sort":"beauty"}')["error"]["code"], 400)
        long = f'{{"acc":"{"A" * 20_000}"}}'
        self.assertIn("8 KiB", self.ask("PING.CONNZ", long)["error"]["description"])

    def test_only_in_the_system_account(self):
        self.assertIn("503", self.client("ann").request("$SYS.REQ.SERVER.PING").status)


if __name__ == "__main__":
    unittest.main()
