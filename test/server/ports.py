"""Draws configurations of all ports and logins, and visits each port without a login."""
# SPDX-License-Identifier: Apache-2.0
#
# The server must refuse a configuration, or serve such a party only where the file allows it.
import contextlib
import os
import pathlib
import random
import re
import signal
import socket
import ssl
import struct
import tempfile
import unittest

from lib import case
from lib import gateways
from lib import leatd
from lib import nkey
from lib import pki
from lib import postgres
from lib import seed
from lib import websocket

TABLE = pathlib.Path(__file__).resolve().parents[2] / "src/server/settings/ports.def"
DRAWS = int(os.environ.get("LEAT_DRAWS", "200"))
TIMEOUT_S = 30 * case.SLOWER
AUTHORIZER = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PASSWORD = "authorization { user: u, password: p }"
USERS = {
    "open": "",
    "system": "accounts { SYS { users: [{ user: s, password: p }] } }\nsystem_account: SYS",
    "named": "no_auth_user: ANONYMOUS",
    "guest": "authorization { users: [{ user: g }, { user: u, password: p }] }\nno_auth_user: g",
    "password": PASSWORD,
    "token": "authorization { token: t }",
    "nkey": f"authorization {{ users: [{{ nkey: {nkey.Key('U', 1).public} }}] }}",
    "stored": "authorization { stored_users: true }",
    "accounts": "accounts { A { users: [{ user: u, password: p }] } }",
}
WITHOUT_USERS = {"open", "system", "named"}
KAFKA = {"none": [], "open": ["PLAINTEXT"], "sasl": ["SASL_PLAINTEXT"], "certificate": ["SSL"],
         "mixed": ["PLAINTEXT", "SASL_PLAINTEXT"]}
BLOCKS = {"WEBSOCKET": "websocket", "MQTT": "mqtt", "LEAF": "leafnodes", "ROUTE": "cluster",
          "GATEWAY": "gateway"}
OWN_LOGINS = {"password", "certificate"}


def http(path, body=""):
    return (f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: localhost\r\n"
            f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode()


def over_websocket(path, request):
    fields = "".join(f"{name}: {value}\r\n" for name, value in websocket.HEADERS.items())
    if path == "/mqtt":
        fields += "Sec-WebSocket-Protocol: mqtt\r\n"
    return f"GET {path} HTTP/1.1\r\n{fields}\r\n".encode(), websocket.frame(request)


CLIENT = b'CONNECT {"verbose":false}\r\nPING\r\n'
SPOKE = b'CONNECT {"name":"other"}\r\nPING\r\n'
DEVICE = b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01d"
PEER = b'CONNECT {"cluster":"K"}\r\nINFO {"server_id":"N","server_name":"n"}\r\nPING\r\n'
REGION = b'CONNECT {"gateway":"G"}\r\n' + gateways.info("G") + b"PING\r\n"
# The port, the rules of which one must allow the visit, the request, and the sign of success.
VISITS = {
    "KAFKA": ("KAFKA", ["KAFKA"], struct.pack(">ihhihi", 14, 3, 0, 1, 0, 0), b"127.0.0.1"),
    "NATS": ("NATS", ["NATS"], CLIENT, b"PONG"),
    "WEBSOCKET": ("WEBSOCKET", ["WEBSOCKET"], over_websocket("/", CLIENT), b"PONG"),
    "MQTT": ("MQTT", ["MQTT"], DEVICE, b"\x20\x02\0\0"),
    "LEAF": ("LEAF", ["LEAF"], SPOKE, b"PONG"),
    "ROUTE": ("ROUTE", ["ROUTE"], PEER, b"PONG"),
    "GATEWAY": ("GATEWAY", ["GATEWAY"], REGION, b"PONG"),
    "HTTP": ("HTTP", ["HTTP"], http("/api/v1/sql", '{"sql": "SELECT 1"}'), b" 200 "),
    "REGISTRY": ("REGISTRY", ["HTTP"], http("/subjects"), b" 200 "),
    "POSTGRES": ("POSTGRES", ["HTTP"], postgres.startup(user="u") + postgres.message("X"),
                 b"R\0\0\0\x08\0\0\0\0"),
    "metrics": ("HTTP", ["HTTP"], http("/metrics"), b" 200 "),
    "connz": ("HTTP", ["HTTP", "monitoring"], http("/connz"), b" 200 "),
    "MQTT over WebSocket": ("WEBSOCKET", ["WEBSOCKET", "MQTT"], over_websocket("/mqtt", DEVICE),
                            b"\x20\x02\0\0"),
    "leaf over WebSocket": ("WEBSOCKET", ["WEBSOCKET", "LEAF"], over_websocket("/leafnode", SPOKE),
                            b"PONG"),
}
# The server dials a remote. The other two need a controller; compat/founded.py visits them.
NOT_VISITED = {"REMOTE", "REPLICATION", "CONTROLLER"}
REFUSAL = re.compile(rb"-ERR|\x20\x02\0[^\0]")  # the server may linger after these
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
CONTEXT.check_hostname, CONTEXT.verify_mode = False, ssl.CERT_NONE


def converse(port, request, success, tls=None):
    """Returns the response up to the sign of success, a refusal or the end. tls is "first", or
    "later" if the server greets before the handshake."""
    response = b""
    with contextlib.ExitStack() as stack, contextlib.suppress(ssl.SSLError, ConnectionError):
        peer = stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
        if tls == "later":
            peer.recv(65536)
        if tls:
            peer = stack.enter_context(CONTEXT.wrap_socket(peer))
        if isinstance(request, tuple):  # a handshake, and the frame that must wait for its answer
            peer.sendall(request[0])
            response, request = peer.recv(65536), request[1]
        peer.sendall(request)
        while success not in response and not REFUSAL.search(response) and (
                more := peer.recv(65536)):
            response += more
    return response


def is_served(port, request, success):
    response = converse(port, request, success)
    tls = "later" if b'"tls_required":true' in response else "first"
    is_plain = b"HTTP/1.1" in response or (response.startswith(b"INFO") and tls == "first")
    if success not in response and not is_plain:
        response = converse(port, request, success, tls)
    return success in response


def listening_ports(pid):
    links = set()
    for path in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            links.add(os.readlink(path))
    rows = [line.split() for path in pathlib.Path(f"/proc/{pid}/net").glob("tcp*")
            for line in path.read_text(encoding="ascii").splitlines()[1:]]
    return {int(row[1][-4:], 16) for row in rows
            if row[3] == "0A" and f"socket:[{row[9]}]" in links}


class Draw:
    """A configuration, and what it allows."""

    def __init__(self, rng):
        self.original = rng.choice([None, None, "nats-server", "Kafka"])
        self.kafka = rng.choice([*KAFKA, "none", "open"])
        self.users = rng.choice([*USERS, "open", "open", "named"])
        self.has_nats, self.verifies = rng.random() < 0.85, rng.random() < 0.15
        self.anonymous, self.has_acls, self.has_view = (rng.random() < p for p in (0.4, 0.2, 0.7))
        self.blocks = {name: rng.choice(["open", "open", *sorted(OWN_LOGINS),
                                         *["named"] * (name in ("WEBSOCKET", "MQTT"))])
                       for name in BLOCKS if rng.random() < 0.35}
        self.remote = rng.choice([None] * 6 + ["open", "named"])
        if self.original == "nats-server" or {"WEBSOCKET", "MQTT"} & {*self.blocks}:
            self.has_nats = True

    def requires_login(self):
        clients = [self.blocks.get(name) for name in ("WEBSOCKET", "MQTT", "LEAF")]
        has_users = self.users not in WITHOUT_USERS and (self.has_nats or any(clients))
        return (self.kafka not in ("none", "open") or has_users or bool(OWN_LOGINS & {*clients})
                or (self.has_nats and self.verifies))

    def allowed(self):
        """Returns the rules under which a party without a login may come in."""
        is_nats_server = self.original == "nats-server" and self.kafka in ("none", "open")
        is_free = is_nats_server or not self.requires_login()
        has_guests = self.users in ("named", "guest") or (is_free and self.users in WITHOUT_USERS)
        has_nats_guests = has_guests and not (self.has_nats and self.verifies)
        has_kafka_guests = (self.kafka in ("open", "mixed")
                            and (self.anonymous or not self.requires_login()))
        rules = {"KAFKA": has_kafka_guests or (self.original == "Kafka" and self.kafka == "mixed"),
                 "NATS": has_nats_guests, "HTTP": has_nats_guests or has_kafka_guests,
                 "REMOTE": is_free or self.remote == "named", "monitoring": is_nats_server}
        for name, login in self.blocks.items():
            is_open = is_free if name in ("ROUTE", "GATEWAY") else has_guests
            rules[name] = login == "named" or (login == "open" and is_open)
        return {name for name, is_allowed in rules.items() if is_allowed}

    def listeners(self, ports):
        return ",".join(f"{protocol}://127.0.0.1:{ports[name]}" for protocol, name
                        in zip(KAFKA[self.kafka], ("KAFKA", "second"))) or "none"

    def block(self, name, ports, tls):
        login = self.blocks.get(name)
        lines = [f"listen: 127.0.0.1:{ports[name]}" * bool(login),
                 {"password": PASSWORD, "named": USERS["named"], "certificate": tls}.get(login, ""),
                 {"ROUTE": "name: K, seed: true", "GATEWAY": "name: K",
                  "WEBSOCKET": "no_tls: true" * (login != "certificate")}.get(name, "")]
        if name == "LEAF" and self.remote:
            user = ", leat_user: ANONYMOUS" * (self.remote == "named")
            lines.append(f'remotes: [{{ url: "nats://127.0.0.1:{ports["hub"]}"{user} }}]')
        text = "\n".join(lines)
        if name in ("ROUTE", "GATEWAY"):  # these always verify
            text = text.replace("verify: true", "")
        return f"{BLOCKS[name]} {{\n{text}\n}}"

    def text(self, ports, authority):
        tls = authority.block("server", "verify: true")
        kafka = ["users { k: p }", "anonymous: true" * self.anonymous, AUTHORIZER * self.has_acls,
                 f'listeners: "{self.listeners(ports)}"' * (self.original != "Kafka")]
        if self.kafka == "certificate":
            stores = {"key": authority.folder / "server.pem", "trust": authority.certificate}
            kafka += [f'ssl.{store}store.type: PEM\nssl.{store}store.location: "{path}"'
                      for store, path in stores.items()]
            kafka.append("ssl.client.auth: required")
        names = [name for name in BLOCKS
                 if name in self.blocks or (name == "LEAF" and self.remote)]
        return "\n".join([
            f"listen: 127.0.0.1:{ports['NATS']}" if self.has_nats else "listen: none",
            f"http: 127.0.0.1:{ports['HTTP']}\npostgres: 127.0.0.1:{ports['POSTGRES']}",
            f"schema_registry: 127.0.0.1:{ports['REGISTRY']}" * (self.original != "nats-server"),
            "leat_view: false" * (not self.has_view), USERS[self.users], tls * self.verifies,
            *(self.block(name, ports, tls) for name in names), "kafka {", *kafka, "}"])


class Server(leatd.Server):
    def __init__(self, config, is_nats_server=False):
        super().__init__(listens=False, cores=1, config=config)
        self.is_nats_server = is_nats_server

    def command(self):
        program, *options = super().command()
        if not self.is_nats_server:
            return [program, *options]
        return [program, "nats-server", *("-sd" if word == "--data" else word for word in options)]

    def reload(self, config):
        """Returns the log, once it has the result."""
        self.config = config
        self.command()
        self.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: "reloaded" in self.tail(), TIMEOUT_S)
        return self.tail()


class PortsTest(unittest.TestCase):
    def setUp(self):
        self.ports = {name: leatd.free_port() for name in (*VISITS, "second", "hub")}

    def visit(self, name):
        port, _, request, success = VISITS[name]
        return is_served(self.ports[port], request, success)

    def served(self, server):
        """Returns the result of each visit to a port that is open."""
        listening = listening_ports(server.process.pid)
        self.assertLessEqual(listening, {*self.ports.values()}, "a listener has no visit")
        return {name: self.visit(name) for name, (port, *_) in VISITS.items()
                if self.ports[port] in listening}

    def test_no_port_serves_a_party_that_the_configuration_does_not_allow(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        authority.sign("server")
        rng, seen, refused = random.Random(seed.SEED), set(), 0
        for _ in range(DRAWS):
            draw = Draw(rng)
            text = draw.text(self.ports, authority)
            with contextlib.closing(Server(text, draw.original == "nats-server")) as server:
                if draw.original == "Kafka":
                    path = server.folder / "server.properties"
                    path.write_text(f"listeners={draw.listeners(self.ports)}\n", encoding="ascii")
                    server.args = ["--kafka-config", str(path)]
                try:
                    server.start()
                except leatd.ServerError as error:
                    self.assertRegex(str(error), "must authenticate, but|cannot be combined|"
                                     "is not one of the users", text)
                    self.assertTrue(draw.requires_login() or "must auth" not in str(error), text)
                    refused += 1
                    continue
                served, allowed = self.served(server), draw.allowed()
            self.assertTrue(not draw.remote or "REMOTE" in allowed, text)
            self.assertEqual([name for name, is_in in served.items()
                              if is_in and not allowed & {*VISITS[name][1]}], [],
                             f"{vars(draw)}\n{text}")
            seen |= served.items()
        # Each visit has both succeeded and failed, so its result depends on the configuration.
        self.assertEqual(seen, {(name, is_in) for name in VISITS for is_in in (True, False)})
        self.assertGreater(refused, 0)

    def test_each_row_of_the_table_has_a_visit(self):
        rows = re.findall(r"(?m)^PORT\((\w+),", TABLE.read_text(encoding="utf-8"))
        self.assertEqual({*rows} - NOT_VISITED, {port for port, *_ in VISITS.values()})

    def test_a_reload_does_not_open_a_port_that_the_new_file_omits(self):
        kafka = (f'kafka {{ listen: "SASL_PLAINTEXT://127.0.0.1:{self.ports["KAFKA"]}"\n'
                 "users { k: p } }\n")
        server = Server(f"{kafka}listen: 127.0.0.1:{self.ports['NATS']}\n{PASSWORD}")
        self.enterContext(contextlib.closing(server)).start()
        self.assertIn("not reloaded: Kafka clients must authenticate, but NATS",
                      server.reload(kafka + "listen: none"))
        self.assertFalse(self.visit("NATS"))

    def test_a_reload_does_not_add_logins_that_a_running_listener_would_bypass(self):
        nats = f"listen: 127.0.0.1:{self.ports['NATS']}\n"
        server = Server(f'{nats}kafka {{ listen: "127.0.0.1:{self.ports["KAFKA"]}" }}')
        self.enterContext(contextlib.closing(server)).start()
        self.assertRegex(server.reload(f"{nats}{PASSWORD}\nkafka {{ listen: none }}"),
                         "not reloaded: NATS clients must .* Kafka clients .* restart the server")

    def test_a_reload_that_requires_kafkas_certificates_closes_the_other_ports(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        authority.sign("server")
        draw = Draw(random.Random(0))
        vars(draw).update(original=None, kafka="certificate", users="open", has_nats=False,
                          verifies=False, anonymous=False, has_acls=False, blocks={}, remote=None)
        text = draw.text(self.ports, authority)
        server = Server(text.replace("auth: required", "auth: none"))
        self.enterContext(contextlib.closing(server)).start()
        self.assertEqual({*self.served(server).values()}, {True})
        self.assertIn("configuration reloaded", server.reload(text))
        self.assertEqual([name for name, is_in in self.served(server).items() if is_in], [])


if __name__ == "__main__":
    unittest.main()
