#!/usr/bin/env python3
"""leat upgrade check prints the steps that a server needs, and the steps that it cannot check."""
# SPDX-License-Identifier: Apache-2.0
#
# The servers are the release in LEAT_PREVIOUS. Without it they are this version, behind a proxy
# that reports 0.6 instead.
import contextlib
import csv
import http.client
import http.server
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading
import unittest
from unittest import mock

from lib import case
from lib import command
from lib import damaged
from lib import jetstream
from lib import leatd
from lib.cluster import trio
from lib.sql_cases import webhooks
from lib.upgrade import secured

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASED = os.environ.get("LEAT_PREVIOUS")
OTHER_NODES, OTHER_ACCOUNTS, HIDDEN = "further nodes", "topics, queries", "topics, groups"


def version_of(program):
    out = subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout
    return re.search(r"\d+\.\d+\.\d+", out)[0]


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def relay(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        status, text = 404, b""
        if self.path not in self.server.missing:
            client = http.client.HTTPConnection("127.0.0.1", self.server.target)
            del self.headers["Host"]
            client.request(self.command, self.path, body, self.headers)
            response = client.getresponse()
            status, text = response.status, response.read()
            client.close()
        text = re.sub(rb'("go":"leat |^{"version":")[^"]*', rb"\g<1>" + self.server.version, text)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = relay

    def log_message(self, *_):
        pass


class Case(unittest.TestCase):
    def setUp(self):
        self.version = version_of(RELEASED) if RELEASED else "0.6.0"
        if RELEASED:
            self.enterContext(mock.patch.object(leatd, "BINARY", os.path.abspath(RELEASED)))

    def proxy(self, port, version, missing=()):
        """Returns a port at which the server has another version, and lacks some pages."""
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Relay))
        proxy.target, proxy.version, proxy.missing = port, version.encode(), missing
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        self.addCleanup(proxy.shutdown)
        return proxy.server_port

    def older(self, port):
        return port if RELEASED else self.proxy(port, self.version)

    def start(self, config=""):
        server = leatd.Server(nats=True, cores=1)
        server.http_port = leatd.free_port()
        server.config = f"http: 127.0.0.1:{server.http_port}\n{config}"
        self.addCleanup(server.close)
        return server.start()

    def leat(self, server, *words):
        done = command.run(server.address, *words, "--timeout", "60s", stdin="secret\n")
        self.assertEqual(done.code, command.OK, done)

    def sql(self, server, statement):
        self.leat(server, "sql", statement, "--http", f"127.0.0.1:{server.http_port}")

    def check(self, *ports, login="", form="json", code=command.OK):
        addresses = ",".join(f"{login}127.0.0.1:{port}" for port in ports)
        done = command.run("127.0.0.1:1", "upgrade", "check", "--http", addresses, "--format", form)
        self.assertEqual(done.code, code, done)
        return json.loads(done.out) if form == "json" and not code else done.out + done.err

    def expect(self, steps, wanted):
        """wanted maps a condition's beginning to None, a result, or a result and its evidence."""
        for beginning, result in wanted.items():
            found = [(step["result"], step["found"]) if isinstance(result, tuple)
                     else step["result"] for step in steps
                     if step["condition"].startswith(beginning)]
            self.assertEqual(found, [result] if result else [], beginning)


class ServerTest(Case):
    def test_an_empty_server_has_only_steps_that_cannot_be_checked(self):
        steps = self.check(self.older(self.start().http_port))
        self.assertEqual({(step["result"], step["found"]) for step in steps}, {("unchecked", None)})
        self.assertEqual({step["from"] for step in steps}, {"0.6"})
        self.expect(steps, {
            OTHER_NODES: None, HIDDEN: None, "a plan to return": "unchecked", "masks": None,
            "ACLs, and": None, "MQTT": None, "damaged": None, "sources with": None,
            "sinks into": None, "local topics": None,
            "programs that have saved": None, "slow NATS": "unchecked"})

    def test_the_features_in_use_select_their_steps_and_nothing_changes(self):
        server = self.start(f"mqtt {{ listen: 127.0.0.1:{leatd.free_port()} }}")
        self.leat(server, "topic", "create", "old")
        with jetstream.Client(server.nats_port) as client:
            for name in "ABCD":
                client.must(f"STREAM.CREATE.{name}", {"name": name})
        idle = "" if RELEASED else ", on_idle = 'advance'"  # this version requires it
        self.sql(server, f"CREATE MATERIALIZED VIEW n WITH (idle = '1s'{idle}) AS "
                 "SELECT count(*) AS n FROM old")
        topics = command.run(server.address, "topic", "list", "--format", "csv")
        steps = self.check(self.older(server.http_port))
        self.assertEqual(command.run(server.address, "topic", "list", "--format", "csv"), topics)
        self.expect(steps, {
            "MQTT": ("unchecked", "MQTT"),
            "scripts that create queries": (
                "unchecked", "queries with idle alone (n)" if RELEASED else None),
            "masks": None, "ACLs, and": None})
        (found,) = [step["found"] for step in steps if "have saved a" in step["condition"]]
        self.assertRegex(found, r"^streams \([A-D], [A-D], [A-D], \.\.\.\)$")

    def test_retention_and_damage(self):
        server = self.start()
        self.leat(server, "topic", "create", "kept", "losing", "out", "-c", "retention.ms=-1")
        for name in "kept", "losing":
            self.sql(server, f"CREATE SOURCE {name} (id TEXT, PRIMARY KEY (id))")
        self.leat(server, "topic", "config", "losing", "retention.ms=60000")
        self.leat(server, "topic", "create", damaged.TOPIC, "short", "-p", "1")
        for name in "out", "short":
            self.sql(server, f"CREATE SINK to_{name} INTO {name} AS SELECT 1 AS n FROM orders")
        self.leat(server, "produce", damaged.TOPIC, "x" * 100 * damaged.SIZE)
        self.sql(server, "CREATE SOURCE short (id TEXT)")
        self.assertEqual(server.stop(), 0)
        damaged.zero_end(server)
        command.run(server.start().address, "consume", damaged.TOPIC, "-e", "--timeout", "1s")
        steps = self.check(self.older(server.http_port))
        results = [step["result"] for step in steps]
        self.assertEqual(results, sorted(results))
        self.expect(steps, {
            "sources with": ("applies", "sources (losing)"),
            "sinks into": ("unchecked", "sinks (to_short)"),
            "damaged": ("applies", f"damaged topics ({damaged.TOPIC})")})

    def test_webhooks(self):
        files = webhooks.endpoint_files(pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory())))
        server = self.start(f'endpoints {{ hook {{ url: "http://127.0.0.1:{leatd.free_port()}/", '
                            f'users: "*", {files} }} }}')
        self.expect(self.check(self.older(server.http_port)), {"webhooks": None})
        self.leat(server, "topic", "create", "beats")
        idle = "" if RELEASED else ", on_idle = 'wait'"  # this version requires it
        self.sql(server, f"CREATE SINK silent INTO hook WITH ({webhooks.OPTIONS}{idle}) AS "
                 "SELECT a._key AS id FROM beats a WHERE NOT EXISTS (SELECT 1 FROM beats b WHERE "
                 "b._key = a._key AND b._timestamp BETWEEN a._timestamp + 1 AND a._timestamp + 9)")
        self.expect(self.check(self.older(server.http_port)), {
            "webhooks": ("unchecked", "webhook sinks (silent)"), "scripts that create a webhook": (
                "unchecked", "such sinks without on_idle (silent)" if RELEASED else None)})

    def test_formats(self):
        port = self.older(self.start().http_port)
        steps = self.check(port)
        rows = csv.DictReader(self.check(port, form="csv").splitlines())
        self.assertEqual([row["action"] for row in rows], [step["action"] for step in steps])
        self.assertEqual([*map(json.loads, self.check(port, form="jsonl").splitlines())], steps)
        self.assertEqual(self.check(port, form="yaml").count("result: "), len(steps))
        text = self.check(port, form="text")
        self.assertIn(f"The server runs Leat {self.version}", text)
        self.assertIn(f"0 steps apply, and {len(steps)} could not be checked", text)
        for step in steps:
            self.assertIn(f"If you have {step['condition']}: {step['action']}",
                          " ".join(text.split()))

    def test_only_the_previous_release_has_steps(self):
        port = self.start().http_port
        self.assertTrue(self.check(self.proxy(port, "0.6.12")))
        self.assertEqual(self.check(self.proxy(port, "0.7.0")), [])
        self.assertEqual(self.check(self.proxy(port, "0.10.0")), [])
        printed = self.check(self.proxy(port, "0.5.0"), code=command.FAILED)
        for words in "need a server of 0.6, not of 0.5.0", "release by release", "stop all nodes":
            self.assertIn(words, printed)
        self.assertIn("does not report a version", self.check(
            self.proxy(port, "0.6.0", ("/varz", "/api/v1/console")), code=command.FAILED))

    def test_a_missing_page_hides_no_step(self):
        port = self.proxy(self.start().http_port, self.version, ("/api/v1/console",))
        self.expect(self.check(port), dict.fromkeys(
            (HIDDEN, "ACLs, and users who bind", "MQTT"), "unchecked"))


class LoginTest(Case):
    def test_what_a_user_may_not_see_is_unchecked(self):
        server = secured.Server()
        server.config = server.config.replace("kate: k", "kate: k, mia: m")
        self.addCleanup(server.close)
        server.start().leat("topic", "create", "orders")
        server.must("POST", "/api/v1/sql",
                    {"sql": "CREATE MATERIALIZED VIEW n AS SELECT count(*) AS n FROM orders"})
        port = self.older(server.http_port)
        self.expect(self.check(port, login="kate:k@"), {"masks": None})
        server.leat("mask", "create", "cards", "orders", "--http",
                    f"127.0.0.1:{server.http_port}")
        self.expect(self.check(port, login="kate:k@"), {
            HIDDEN: None, OTHER_ACCOUNTS: "unchecked", "Iceberg": None, "damaged": None,
            "masks on the sources": ("unchecked", "masks (cards); queries (n)"),
            "ACLs, and users who bind": ("unchecked", "ACLs")})
        self.expect(self.check(port, login="mia:m@"), dict.fromkeys(
            (HIDDEN, "masks on the sources", "Iceberg", "damaged"), "unchecked"))
        self.expect(self.check(port, login="ann:n@"),
                    {"masks": None, "Iceberg": None, "damaged": "unchecked"})
        self.assertIn("requires a login", self.check(port, code=command.DENIED))
        self.assertIn("rejected", self.check(port, login="kate:x@", code=command.DENIED))

    def test_users_who_register_schemas(self):
        server = secured.Server()
        self.addCleanup(server.close)
        server.start().leat("acl", "allow", "shop", "write", "_schemas")
        server.leat("acl", "allow", "reader", "read", "_schemas")
        port, row = self.older(server.http_port), "ACLs, and users who register"
        self.expect(self.check(port, login="kate:k@"), {row: (
            "applies", "ACLs; rules for writing _schemas, and none for subjects (shop)")})
        server.leat("acl", "allow", "shop", "write", "--prefix", "_schemas:")
        self.expect(self.check(port, login="kate:k@"), {row: None})

    def test_open_routes_and_gateways(self):
        users = "authorization { user: a, password: a }"
        system = "accounts { SYS { users: [{ user: a, password: a }] } }\nsystem_account: SYS"
        for login, own, result in (users, "", "applies"), (users, users, None), (
                system, "", "unchecked"):
            nats, monitor, route, gateway = (leatd.free_port() for _ in range(4))
            server = leatd.NatsServer(f"""server_name: n1\n{login}
                listen: 127.0.0.1:{nats}\nhttp: 127.0.0.1:{monitor}
                cluster {{ name: c, listen: 127.0.0.1:{route}\n{own}
                    routes: ["nats://127.0.0.1:{leatd.free_port()}"] }}
                gateway {{ name: c, listen: 127.0.0.1:{gateway}\n{own} }}""")
            self.enterContext(contextlib.closing(server)).start()
            self.expect(self.check(self.older(monitor), login="a:a@"), {
                f"logins, and {kind}": (
                    result, f"logins; {kind} without a password or TLS (n1)")
                if result == "applies" else result for kind in ("routes", "gateways")})
            if login == users:
                printed = self.check(self.older(monitor), form="text", code=command.DENIED)
                self.assertEqual("You have logins, and routes" in printed, result == "applies")

    def test_nats_permissions_hide_no_step(self):
        server = self.start("authorization { users: [{ user: a, password: a, permissions: {"
                            'publish: "a.>", subscribe: "a.>" } }] }\nkafka { anonymous: true }')
        self.leat(server, "topic", "create", "orders")
        self.expect(self.check(self.older(server.http_port), login="a:a@"),
                    dict.fromkeys((HIDDEN, "Iceberg", "sinks into topics"), "unchecked"))


class ClusterTest(Case):
    def test_each_given_node_is_asked(self):
        cluster = trio.start(self)
        with jetstream.Client(cluster[1].nats_port) as client:
            case.eventually(lambda: "error" not in client.api("STREAM.CREATE.S", {"name": "S"}), 60)
        cluster.barrier()
        ports = [self.older(node.http_port) for node in cluster]
        self.expect(self.check(*ports), {
            OTHER_NODES: None, "local topics": None, "Iceberg": None,
            "programs that have saved": ("unchecked", "streams (S)")})
        self.expect(self.check(ports[0], ports[1], ports[0]),
                    {OTHER_NODES: ("unchecked", "3 nodes, of which this check has asked 2")})
        newer = self.proxy(cluster[1].http_port, "0.7.0")
        self.assertIn(f"The oldest node runs Leat {self.version}",
                      self.check(newer, ports[1], form="text"))
        self.check(ports[0], leatd.free_port(), ports[2], code=command.UNREACHABLE)


class ManualTest(unittest.TestCase):
    def test_each_rule_names_one_row(self):
        changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
        section = changelog.split("\n### Upgrade from ")[1].split("\n## ")[0]
        rules = re.findall(r'(?m)^CLI_STEP\("(.*?)"',
                           (ROOT / "src/cli/upgrade_check.def").read_text(encoding="utf-8"))
        self.assertTrue(rules)
        for beginning in rules:
            self.assertEqual(section.count(f"\n| {beginning}"), 1, beginning)

    def test_each_command_names_the_other(self):
        names = "upgrade check", "cluster upgrade"
        for one, other in names, reversed(names):
            self.assertIn(f"leat {other}", command.run("127.0.0.1:1", *one.split(), "--help").out)


if __name__ == "__main__":
    unittest.main()
