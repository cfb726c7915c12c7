"""Feature levels: raising them, what they allow, and a node that meets an unknown one."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import socket
import unittest
import urllib.request

from lib import api
from lib import command
from lib import controller
from lib import leatd
from lib import nats
from lib import postgres
from lib.cluster import placed
from lib.cluster import trio

UNSUPPORTED_VERSION, INVALID_REQUEST, INVALID_UPDATE, NOT_REGISTERED = 35, 42, 95, 136
LEVEL_34 = "the cluster has metadata.version at level 34, but this node supports the levels 7 to 33"
REMEDY = "upgrade Leat on this node"
UNKNOWN_RECORD = bytes((1, 99, 0, 0))
# The first bytes of a client, to which the server responds.
GREETINGS = {
    "mqtt": b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01c",
    "postgres": postgres.startup(user="guest"),
    "schema_registry": b"GET /config HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "websocket": b"GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
                 b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                 b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
    "leafnodes": b"",
    "nats": b"CONNECT {}\r\n",
    "kafka": b"\0\0\0\x0a\0\x12\0\0\0\0\0\1\0\0",
}


def level(name, number):
    return controller.record(12, "feature_level", 0, name=name, feature_level=number)


def receive(connection):
    """Returns the next bytes, or none if the server has closed the connection."""
    try:
        return connection.recv(1 << 16)
    except ConnectionResetError:
        return b""


class Case(unittest.TestCase):
    cluster = None

    def append(self, *records):
        with self.cluster.controller.changed:
            for each in records:
                self.cluster.controller.append(each)
            self.cluster.controller.commit()


class UnknownTest(Case):

    def assert_halted(self, node, reason):
        trio.until(lambda: node.report()["halted"], node.report)
        for path in "/healthz", "/healthz?js-server-only=true":
            status, body = node.fetch(path)
            self.assertEqual(status, 503)
            self.assertIn(f"{reason}; {REMEDY}", json.loads(body)["error"])
        trio.until(lambda: f"{reason}; {REMEDY}" in node.tail(), node.tail)
        done = command.run(node.address, "doctor", "--http", f"127.0.0.1:{node.http_port}",
                           "--timeout", f"{trio.WAIT_S}s")
        self.assertNotEqual(done.code, command.OK)
        self.assertRegex(done.out, rf"problem .*refuses all clients: .*\.\n +Next: {REMEDY}\.")
        self.assertIn(reason, done.out)
        with self.assertRaises((AssertionError, ConnectionError)):
            nats.Client(node.nats_port, trio.WAIT_S)

    def greet(self, name):
        connection = self.enterContext(
            socket.create_connection(("127.0.0.1", self.ports[name]), trio.WAIT_S))
        with contextlib.suppress(ConnectionError):
            connection.sendall(GREETINGS[name])
        return connection

    def http(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster[1].http_port, trio.WAIT_S)
        self.addCleanup(connection.close)
        connection.request(method, path, body, {"Content-Type": "application/json"})
        return connection.getresponse()

    def test_every_client_is_refused(self):
        def links():
            with urllib.request.urlopen(f"http://127.0.0.1:{hub_http}/leafz",
                                        timeout=trio.WAIT_S) as page:
                return json.load(page)["leafnodes"]
        hub_http, hub_leaves = leatd.free_port(), leatd.free_port()
        hub = leatd.Server(config=f"http: 127.0.0.1:{hub_http}\n"
                                  f"leafnodes {{ listen: 127.0.0.1:{hub_leaves} }}", nats=True)
        self.addCleanup(hub.close)
        hub.start()
        self.ports = {name: leatd.free_port() for name in GREETINGS}
        at = {name: f'listen: "127.0.0.1:{port}"' for name, port in self.ports.items()}
        self.cluster = trio.start(self, count=1, cores=2, routes=False, config=f"""
            mqtt {{ {at["mqtt"]} }}
            postgres {{ {at["postgres"]} }}
            schema_registry: "http://127.0.0.1:{self.ports["schema_registry"]}"
            websocket {{ {at["websocket"]}, no_tls: true }}
            leafnodes {{ {at["leafnodes"]}, reconnect: 1
                         remotes: [{{ url: "nats://127.0.0.1:{hub_leaves}" }}] }}""")
        node = self.cluster[1]
        self.ports |= {"nats": node.nats_port, "kafka": node.port}
        self.cluster.create_topic("orders", [[1]])
        trio.until(links)
        sessions = {name: self.greet(name) for name in GREETINGS}
        for name, connection in sessions.items():
            self.assertTrue(receive(connection), name)
        events = self.http("GET", "/api/v1/events?topic=orders")
        self.assertEqual(events.status, 200)

        self.append(level("metadata.version", 34))
        self.assert_halted(node, LEVEL_34)
        for name, connection in sessions.items():
            with self.subTest(name):
                while receive(connection):
                    pass
                self.assertEqual(receive(self.greet(name)), b"")
        with self.assertRaises((http.client.IncompleteRead, ConnectionError)):
            events.read()
        for request in (("POST", "/api/v1/sql", '{"sql": "SELECT 1"}'), ("GET", "/subjects"),
                        ("POST", "/api/v1/publish?topic=orders", "1")):
            response = self.http(*request)
            self.assertEqual(response.status, 503, request)
            self.assertIn(LEVEL_34, response.read().decode())
        trio.until(lambda: not links())
        self.assertEqual(node.fetch("/metrics")[0], 200)
        self.cluster.controller.wait(lambda each: each.brokers[1].is_fenced)
        self.assertEqual(node.stop(), 0)

    def test_a_start_names_the_level_and_succeeds_when_it_is_lowered(self):
        self.cluster = trio.start(self, count=1, routes=False, jetstream=False)
        self.cluster.stop(1)
        self.append(level("later.version", 1))
        self.assert_halted(self.cluster.start_node(1, wait=False), "the cluster has later.version "
                           "at level 1, but this node supports the levels 0 to 0")
        self.append(level("later.version", 0))
        self.assertFalse(self.cluster.restart(1).report()["halted"])

        self.cluster.stop(1)
        self.append(level("metadata.version", 34), UNKNOWN_RECORD)
        self.assert_halted(self.cluster.start_node(1, wait=False), LEVEL_34)

    def test_an_unknown_record(self):
        self.cluster = trio.start(self, count=1, routes=False, jetstream=False)
        self.append(UNKNOWN_RECORD)
        self.assert_halted(self.cluster[1], "a metadata record has type 99 (unknown), version 0, "
                           "which this node does not know")


class RaiseTest(Case):

    def upgrade(self, *options, code=command.OK):
        done = command.run(self.cluster[1].address, "cluster", "upgrade", *options)
        self.assertEqual(done.code, code, done.err)
        self.cluster.settle()
        return done.err

    def levels(self):
        return {each["name"]: each["max_version_level"] for each in placed.kafka(
            self.cluster[1], "ApiVersions", 3, client_software_name="x",
            client_software_version="1")["finalized_features"]}

    def test_the_command_raises_the_levels_that_allow_unregistering_a_controller(self):
        def unregister():
            return placed.kafka(self.cluster[1], "UnregisterController",
                                controller_id=101)["error_code"]
        self.cluster = trio.start(self, count=1, routes=False, jetstream=False)
        mock = self.cluster.controller
        self.append(level("streams.version", 0))
        self.cluster.settle()
        before = self.levels()
        self.assertEqual(unregister(), UNSUPPORTED_VERSION)
        self.assertIn("metadata.version from 30 to 33", self.upgrade("--dry-run"))
        self.upgrade(code=command.USAGE)
        mock.before["UpdateFeatures"] = lambda _: {
            "error_code": INVALID_UPDATE, "error_message": "Broker 2 only supports versions 7-30"}
        self.assertRegex(self.upgrade("--dry-run", code=command.FAILED),
                         "(?s)Broker 2 only.*leat cluster unregister")
        self.assertEqual(self.levels(), before)

        del mock.before["UpdateFeatures"]
        self.upgrade("--yes")
        self.assertEqual(self.levels()["metadata.version"], 33)
        self.assertNotIn("streams.version", self.levels())
        self.assertIn("have the highest level", self.upgrade())
        mock.VERSIONS = {**mock.VERSIONS, "UnregisterController": (0, 0)}
        mock.before["UnregisterController"] = lambda _: {"error_code": NOT_REGISTERED}
        self.assertEqual(unregister(), NOT_REGISTERED)
        self.assertIn(("UnregisterController", {"controller_id": 101}), mock.requests)

    def test_a_single_server_has_nothing_to_raise_or_to_unregister(self):
        server = leatd.Server()
        self.addCleanup(server.close)
        done = command.run(server.start().address, "cluster", "upgrade")
        self.assertEqual(done.code, command.OK)
        self.assertIn("have the highest level", done.err)
        with api.Client(server.port) as client:
            own = client.ask("Metadata", topics=[])["controller_id"]
            self.assertEqual([client.ask("UnregisterController", controller_id=each)["error_code"]
                              for each in (own, own + 1)], [INVALID_REQUEST, NOT_REGISTERED])


if __name__ == "__main__":
    unittest.main()
