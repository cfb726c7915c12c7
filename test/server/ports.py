"""Draws configurations of all ports and logins, and visits each port without a login."""
# SPDX-License-Identifier: Apache-2.0
#
# The server must refuse a configuration, or serve such a party only where the file allows it.
# Each visit also asks for records and names, which have MARK, before it is admitted.
import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import ssl
import tempfile
import typing
import unittest

from lib import case
from lib import gateways
from lib import jetstream
from lib import leatd
from lib import nkey
from lib import pki
from lib import postgres
from lib import pushes
from lib import raw
from lib import seed
from lib import websocket

TABLE = pathlib.Path(__file__).resolve().parents[2] / "src/server/settings/ports.def"
DRAWS = int(os.environ.get("LEAT_DRAWS", "150"))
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
    "operator": f"""operator: {pushes.OPERATOR.token(pushes.OPERATOR, "operator", {})}
        resolver: MEMORY\nsystem_account: {pushes.SYSTEM.public}
        resolver_preload {{ {pushes.SYSTEM.public}: {pushes.account(pushes.SYSTEM)} }}""",
    # No service answers, so each client waits for the timeout.
    "callout": f"""authorization {{ users: [{{ user: u, password: p }}], timeout: 0.02
        auth_callout {{ issuer: {pushes.SYSTEM.public}, auth_users: [u] }} }}""",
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


def mqtt(first, *parts):
    body = b"".join(parts)
    return bytes([first, len(body)]) + body


def requests(encode):
    """Returns JetStream's requests for the names of the streams and for a message."""
    return "".join(encode(f"$JS.API.{api}") for api in (
        "STREAM.NAMES", "DIRECT.GET.ORDERS.orders")).encode()


class Visit(typing.NamedTuple):
    port: str
    rules: list  # one of them must allow the visit
    request: bytes
    success: bytes  # the sign of admission
    end: bytes = None  # the sign of the last response; without it, the server closes the connection
    path: str = None  # for WebSocket


MARK = "classified"
PING, PONG, DONE = b"PING\r\n", b"PONG", b"DONE"
CLIENT = (b'CONNECT {"verbose":false,"headers":true}\r\nSUB r 1\r\n' + PING
          + requests(lambda subject: f"PUB {subject} r 0\r\n\r\n"))
SPOKE = (b'CONNECT {"name":"other","headers":true}\r\nLS+ r\r\n' + PING
         + requests(lambda subject: f"LMSG {subject} r 0\r\n\r\n"))
ROUTED = PING + requests(lambda subject: f"RMSG $G {subject} r 0\r\n\r\n")
PEER = (b'CONNECT {"cluster":"K","headers":true}\r\n'
        b'INFO {"server_id":"N","server_name":"n","headers":true}\r\nRS+ $G r\r\n' + ROUTED)
REGION = b'CONNECT {"gateway":"G"}\r\n' + gateways.info("G") + ROUTED
CONNECT, CONNACK = mqtt(0x10, b"\0\x04MQTT\x04\x02\0\0\0\x01d"), b"\x20\x02\0\0"
DEVICE = CONNECT + mqtt(0x82, b"DO\0\x04kept\0")
SUBACK = b"\x90\x03DO"
BROKER = (raw.frame(3, 0, 1, raw.array([]))
          + raw.frame(1, 4, int.from_bytes(DONE), raw.Client.fetch_body("ORDERS", 0, 0, wait_ms=0)))
RECORDS, NAMES = "SELECT _value FROM ORDERS", "SELECT name FROM sys.topics"
SESSION = (postgres.startup(user="u") + postgres.query(RECORDS) + postgres.query(NAMES)
           + postgres.message("X"))
OK = b" 200 "
VISITS = {
    "KAFKA": Visit("KAFKA", ["KAFKA"], BROKER, b"127.0.0.1", DONE),
    "NATS": Visit("NATS", ["NATS"], CLIENT, PONG, PONG),
    "WEBSOCKET": Visit("WEBSOCKET", ["WEBSOCKET"], CLIENT, PONG, PONG, "/"),
    "MQTT": Visit("MQTT", ["MQTT"], DEVICE, CONNACK, SUBACK),
    "LEAF": Visit("LEAF", ["LEAF"], SPOKE, PONG, PONG),
    "ROUTE": Visit("ROUTE", ["ROUTE"], PEER, PONG, PONG),
    "GATEWAY": Visit("GATEWAY", ["GATEWAY"], REGION, PONG, PONG),
    "HTTP": Visit("HTTP", ["HTTP"], http("/api/v1/sql", json.dumps({"sql": NAMES})), OK),
    "records": Visit("HTTP", ["HTTP"], http("/api/v1/sql", json.dumps({"sql": RECORDS})), OK),
    "REGISTRY": Visit("REGISTRY", ["HTTP"], http("/subjects"), OK),
    "POSTGRES": Visit("POSTGRES", ["HTTP"], SESSION, b"R\0\0\0\x08\0\0\0\0"),
    "metrics": Visit("HTTP", ["HTTP"], http("/metrics"), OK),
    "jsz": Visit("HTTP", ["HTTP", "monitoring"], http("/jsz?streams=1"), OK),
    "MQTT over WebSocket": Visit("WEBSOCKET", ["WEBSOCKET", "MQTT"], DEVICE, CONNACK, SUBACK,
                                 "/mqtt"),
    "leaf over WebSocket": Visit("WEBSOCKET", ["WEBSOCKET", "LEAF"], SPOKE, PONG, PONG,
                                 "/leafnode"),
}
# The server dials a remote. The other two need a cluster; cluster/ports.py visits them.
NOT_VISITED = {"REMOTE", "REPLICATION", "CONTROLLER"}
REFUSAL = re.compile(rb"-ERR|\x20\x02\0[^\0]|HTTP/1.1 4")  # the server may linger after these
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
CONTEXT.check_hostname, CONTEXT.verify_mode = False, ssl.CERT_NONE


def converse(port, visit, tls=None):
    """Returns all that the server sends. tls is "first", or "later" if the server greets before the
    handshake."""
    response = bytearray()

    def receive(is_enough):
        while not is_enough() and (more := peer.recv(65536)):
            response.extend(more)

    def exchange(request, end, count=1):
        peer.sendall(websocket.frame(request) if visit.path else request)
        receive(lambda: end and (response.count(end) >= count or REFUSAL.search(response)))

    with contextlib.ExitStack() as stack, contextlib.suppress(ssl.SSLError, ConnectionError):
        peer = stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
        if tls == "later":
            peer.recv(65536)
        if tls:
            peer = stack.enter_context(CONTEXT.wrap_socket(peer))
        if visit.path:
            fields = "".join(f"{name}: {value}\r\n" for name, value in websocket.HEADERS.items())
            fields += "Sec-WebSocket-Protocol: mqtt\r\n" * (visit.path == "/mqtt")
            peer.sendall(f"GET {visit.path} HTTP/1.1\r\n{fields}\r\n".encode())
            receive(lambda: response)
        exchange(visit.request, visit.end)
        if visit.end == PONG:  # the responses need further turns of the server
            exchange(PING, PONG, 2)
            exchange(PING, PONG, 3)
        with contextlib.suppress(OSError):  # the server has already closed the connection
            socket.socket.shutdown(peer, socket.SHUT_WR)
        receive(lambda: False)
    return bytes(response)


class Result(typing.NamedTuple):
    is_admitted: bool
    has_mark: bool
    has_data: bool  # apart from the subjects that a link must learn


def result_of(port, visit):
    response = converse(port, visit)
    tls = "later" if b'"tls_required":true' in response else "first"
    is_plain = b"HTTP/1.1" in response or (response.startswith(b"INFO") and tls == "first")
    if visit.success not in response and not is_plain:
        response += converse(port, visit, tls)
    return Result(visit.success in response, MARK.encode() in response,
                  MARK.encode() in re.sub(rb"[LR]S\+ .*", b"", response))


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

    @classmethod
    def with_all_ports(cls, users):
        """Returns a configuration that must start, whatever the seed."""
        draw, is_open = cls(random.Random(0)), users in WITHOUT_USERS
        blocks = dict.fromkeys(BLOCKS, "open") | dict.fromkeys(
            ("ROUTE", "GATEWAY"), "open" if is_open else "password")
        vars(draw).update(original=None, kafka="open" if is_open else "sasl", users=users,
                          has_nats=True, verifies=False, anonymous=False, has_acls=False,
                          has_view=True, blocks=blocks, remote=None)
        return draw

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
            user += f", account: {pushes.SYSTEM.public}" * (self.users == "operator")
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


def server_of(config):
    return leatd.Server(listens=False, cores=1, config=config)


def reload(server, config):
    """Returns the log, once it has the result."""
    server.config = config
    server.command()
    server.process.send_signal(signal.SIGHUP)
    case.eventually(lambda: "reloaded" in server.tail(), TIMEOUT_S)
    return server.tail()


class PortsTest(unittest.TestCase):
    def setUp(self):
        self.ports = {name: leatd.free_port() for name in (*VISITS, "second", "hub")}

    def visit(self, name):
        return result_of(self.ports[VISITS[name].port], VISITS[name])

    def results(self, server):
        """Returns the result of each visit to a port that is open."""
        listening = listening_ports(server.process.pid)
        self.assertLessEqual(listening, {*self.ports.values()}, "a listener has no visit")
        return {name: self.visit(name) for name, visit in VISITS.items()
                if self.ports[visit.port] in listening}

    def stored_data(self):
        """Returns a data directory with a record, a stream, a schema and a retained message."""
        server = leatd.Server(nats=True, cores=1, config=(
            f"http: 127.0.0.1:{self.ports['HTTP']}\n"
            f"mqtt {{ listen: 127.0.0.1:{self.ports['MQTT']} }}"))
        self.enterContext(contextlib.closing(server)).start()
        with jetstream.Client(server.nats_port) as client:
            client.must(f"STREAM.CREATE.{MARK}", {"name": MARK})
            client.must("STREAM.CREATE.ORDERS",
                        {"name": "ORDERS", "subjects": ["orders"], "allow_direct": True})
            self.assertEqual(client.request("orders", MARK).json()["seq"], 1)
        schema = json.dumps({"schema": '"int"'})
        for visit in (
                Visit("HTTP", [], http(f"/subjects/{MARK}/versions", schema), OK),
                Visit("MQTT", [], CONNECT + mqtt(0x33, b"\0\x04keptDO", MARK.encode()),
                      b"\x40\x02DO", b"\x40\x02DO")):
            self.assertIn(visit.success, converse(self.ports[visit.port], visit))
        self.assertEqual(server.stop(), 0)
        return server.data

    def test_no_port_serves_a_party_that_the_configuration_does_not_allow(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        authority.sign("server")
        rng, data, seen, logins, refused = (
            random.Random(seed.SEED), self.stored_data(), set(), set(), 0)
        for draw in [*map(Draw.with_all_ports, USERS), *(Draw(rng) for _ in range(DRAWS))]:
            text = draw.text(self.ports, authority)
            start = leatd.NatsServer if draw.original == "nats-server" else server_of
            with contextlib.closing(start(text)) as server:
                shutil.copytree(data, server.data)
                if draw.original == "Kafka":
                    path = server.folder / "server.properties"
                    path.write_text(f"listeners={draw.listeners(self.ports)}\n", encoding="ascii")
                    server.args = ["--kafka-config", str(path)]
                try:
                    server.start()
                except leatd.ServerError as error:
                    self.assertRegex(str(error), "must authenticate, but|cannot be combined|"
                                     "is not a configured user" + "|[oO]perator" * (
                                         draw.users == "operator"), text)
                    self.assertTrue(draw.requires_login() or "must auth" not in str(error), text)
                    refused += 1
                    continue
                results, allowed = self.results(server), draw.allowed()
                health = Visit("HTTP", [], http("/healthz?details=true"), OK)
                self.assertFalse(result_of(self.ports["HTTP"], health).has_mark, text)
            self.assertTrue(not draw.remote or "REMOTE" in allowed, text)
            for name, result in results.items():
                rules = allowed & {*VISITS[name].rules}
                self.assertTrue(rules or not any(result), f"{name}: {result}\n{vars(draw)}\n{text}")
                # No ACL grants anything. ACLs do not cover a retained message on a plain subject.
                if draw.has_acls and "monitoring" not in rules and "MQTT" not in name:
                    self.assertFalse(result.has_data, f"{name}\n{vars(draw)}\n{text}")
            seen |= {(name, result[:2]) for name, result in results.items()}
            logins.add(draw.users)
        # Each visit has both got the mark and been refused, so the configuration decides.
        self.assertEqual({(name, (is_in, is_in)) for name in VISITS for is_in in (True, False)}
                         - seen, set())
        self.assertEqual(logins, {*USERS})
        self.assertGreater(refused, 0)

    def test_each_row_of_the_table_has_a_visit(self):
        rows = re.findall(r"(?m)^PORT\((\w+),", TABLE.read_text(encoding="utf-8"))
        self.assertEqual({*rows} - NOT_VISITED, {each.port for each in VISITS.values()})

    def test_a_reload_does_not_open_a_port_that_the_new_file_omits(self):
        kafka = (f'kafka {{ listen: "SASL_PLAINTEXT://127.0.0.1:{self.ports["KAFKA"]}"\n'
                 "users { k: p } }\n")
        server = server_of(f"{kafka}listen: 127.0.0.1:{self.ports['NATS']}\n{PASSWORD}")
        self.enterContext(contextlib.closing(server)).start()
        self.assertIn("not reloaded: Kafka clients must authenticate, but NATS",
                      reload(server, kafka + "listen: none"))
        self.assertFalse(self.visit("NATS").is_admitted)

    def test_a_reload_does_not_add_logins_that_a_running_listener_would_bypass(self):
        nats = f"listen: 127.0.0.1:{self.ports['NATS']}\n"
        server = server_of(f'{nats}kafka {{ listen: "127.0.0.1:{self.ports["KAFKA"]}" }}')
        self.enterContext(contextlib.closing(server)).start()
        self.assertRegex(reload(server, f"{nats}{PASSWORD}\nkafka {{ listen: none }}"),
                         "not reloaded: NATS clients must .* Kafka clients .* restart the server")

    def test_a_reload_that_requires_kafkas_certificates_closes_the_other_ports(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        authority.sign("server")
        draw = Draw(random.Random(0))
        vars(draw).update(original=None, kafka="certificate", users="open", has_nats=False,
                          verifies=False, anonymous=False, has_acls=False, blocks={}, remote=None)
        text = draw.text(self.ports, authority)
        server = server_of(text.replace("auth: required", "auth: none"))
        self.enterContext(contextlib.closing(server)).start()
        self.assertEqual([name for name, result in self.results(server).items()
                          if not result.is_admitted], ["records"])  # the topic does not exist
        self.assertIn("configuration reloaded", reload(server, text))
        self.assertEqual([name for name, result in self.results(server).items() if any(result)], [])


if __name__ == "__main__":
    unittest.main()
