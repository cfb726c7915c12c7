"""An MQTT client with all properties and options, and a test case with an MQTT listener."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import signal
import socket
import struct
import typing
import unittest
import urllib.request
from unittest import mock

from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib.mqtt import device
from lib.mqtt.device import string
from lib.mqtt.device import varint

# The identifier and the form of each property: a size, v(arint), s(tring), b(inary) or p(air).
PROPERTIES = {
    "format": (1, 1), "expiry": (2, 4), "content_type": (3, "s"), "response": (8, "s"),
    "correlation": (9, "b"), "subscription": (11, "v"), "session_expiry": (17, 4),
    "assigned_id": (18, "s"), "keep_alive": (19, 2), "method": (21, "s"), "why": (31, "s"),
    "window": (33, 2), "aliases": (34, 2), "alias": (35, 2), "qos": (36, 1), "user": (38, "p"),
    "size": (39, 4)}
BY_NUMBER = {number: (name, form) for name, (number, form) in PROPERTIES.items()}
NO_SUBSCRIBERS, UNSPECIFIED, MALFORMED, PROTOCOL_ERROR, REFUSED = 0x10, 0x80, 0x81, 0x82, 0x83
BAD_LOGIN, NOT_AUTHORIZED, BAD_TOPIC, TOO_LARGE, QUOTA = 0x86, 0x87, 0x90, 0x95, 0x97


class Packet(typing.NamedTuple):
    kind: int
    id: int = 0
    reason: int = 0
    properties: dict = {}
    qos: int = 0
    is_retained: bool = False
    topic: str = ""
    payload: bytes = b""


def encode(properties):
    data = b""
    for name, value in properties.items():
        number, form = PROPERTIES[name]
        if form == "p":
            data += b"".join(bytes([number]) + string(key) + string(text) for key, text in value)
        else:
            data += bytes([number]) + (varint(value) if form == "v" else string(value)
                                       if isinstance(form, str) else value.to_bytes(form, "big"))
    return data


def read_string(data, at):
    end = at + 2 + int.from_bytes(data[at:at + 2], "big")
    return data[at + 2:end], end


def decode(data, at):
    """Returns the properties at this position, and the position after them."""
    size, at = device.read_varint(data, at)
    found, end = {}, at + size
    while at < end:
        (name, form), at = BY_NUMBER[data[at]], at + 1
        if isinstance(form, int):
            found[name], at = int.from_bytes(data[at:at + form], "big"), at + form
        elif form == "v":
            number, at = device.read_varint(data, at)
            found.setdefault(name, []).append(number)
        elif form == "p":
            key, at = read_string(data, at)
            text, at = read_string(data, at)
            found.setdefault(name, []).append((key.decode(), text.decode()))
        else:
            text, at = read_string(data, at)
            found[name] = text if form == "b" else text.decode()
    return found, end


class Client(device.Device):
    """Opens a socket; log_in() sends CONNECT."""

    def __init__(self, port, version=5):
        self.version, self.input = version, bytearray()
        self.socket = socket.create_connection(("127.0.0.1", port), device.TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def log_in(self, name="", user=None, password=None, will=None, keep_alive_s=0, clean=True,
               level=None, **properties):
        """Returns CONNACK. The password is the user's name by default; `will` is a topic."""
        flags = 2 * clean | (12 if will else 0) | (192 if user else 0)
        self.send(device.CONNECT, b"".join((
            string("MQIsdp" if level in (3, 131) else "MQTT"),
            struct.pack(">BBH", level or self.version, flags, keep_alive_s),
            self.properties(encode(properties)), string(name),
            self.properties() + string(will) + string("gone") if will else b"",
            string(user) + string(password or user) if user else b"")))
        self.connack = self.expect(device.CONNACK)
        return self.connack

    def parse(self, first, body):
        kind, qos, number = first >> 4, first >> 1 & 3, int.from_bytes(body[:2], "big")
        at = 1 if kind == device.DISCONNECT else 2
        if kind == device.PUBLISH:
            at += number + (2 if qos else 0)
        elif kind not in (device.CONNACK, device.DISCONNECT):
            return Packet(kind, number, body[-1] if len(body) > 2 else 0)
        properties, end = decode(body, at) if self.version == 5 else ({}, at)
        if kind != device.PUBLISH:
            return Packet(kind, 0, body[at - 1], properties)
        return Packet(kind, int.from_bytes(body[2 + number:at], "big"), 0, properties, qos,
                      bool(first & 1), body[2:2 + number].decode(), body[end:])

    def post(self, topic, payload=b"x", qos=0, retain=False, packet_id=1, **properties):
        head = string(topic) + (struct.pack(">H", packet_id) if qos else b"")
        self.send(device.PUBLISH, head + self.properties(encode(properties)) + payload,
                  qos << 1 | retain)

    def publish(self, topic, payload=b"x", qos=1, **options):
        """Completes the exchange, and returns the reason code of PUBACK or PUBREC."""
        self.post(topic, payload, qos, **options)
        if qos == 0:
            return 0
        answer = self.expect(device.PUBACK if qos == 1 else device.PUBREC)
        if qos == 2 and answer.reason < UNSPECIFIED:
            self.acknowledge(device.PUBREL, answer.id)
            self.expect(device.PUBCOMP)
        return answer.reason

    def ask_for(self, topic, options=0, **properties):
        """Subscribes, and returns the code in SUBACK."""
        self.send(device.SUBSCRIBE, b"\0\1" + self.properties(encode(properties)) + string(topic)
                  + bytes([options]), 2)
        return self.expect(device.SUBACK).reason

    def next(self):
        return self.take(1)[0]

    def ending(self):
        """Waits for the end of the connection, and returns the reason in DISCONNECT, if any."""
        with contextlib.suppress(ConnectionError):
            return self.expect(device.DISCONNECT).reason
        return None


class Case(unittest.TestCase):
    """One server for the tests of a class. `block` has more settings of the block mqtt."""

    config = block = ""
    memory = "128m"
    admin = ()  # the options with which leat logs in

    @classmethod
    def text(cls, config, block):
        return (f'listen: "127.0.0.1:{cls.nats_port}"\nhttp: 127.0.0.1:{cls.http_port}\n'
                f"mqtt {{\nlisten: 127.0.0.1:{cls.port}\n{block}\n}}\n"
                + config.replace("@KAFKA@", cls.kafka))

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.kafka = f"127.0.0.1:{leatd.free_port()}"
        if "@KAFKA@" not in cls.config:
            cls.config += '\nkafka { listeners: "@KAFKA@", anonymous: true }'
        cls.enterClassContext(mock.patch.dict(os.environ, LEAT_HTTP=f"127.0.0.1:{cls.http_port}",
                                              NATS_URL=f"127.0.0.1:{cls.nats_port}"))
        cls.server = leatd.Server(listens=False, cores=2, memory=cls.memory,
                                  config=cls.text(cls.config, cls.block))
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    @classmethod
    def tearDownClass(cls):
        if cls.server.stop() != 0:
            raise leatd.ServerError(cls.server.tail())

    def dial(self, version=5):
        return self.enterContext(contextlib.closing(Client(self.port, version)))

    def connect(self, name="", version=5, **options):
        client = self.dial(version)
        self.assertEqual(client.log_in(name, **options).reason, 0, client.connack)
        return client

    def nats(self, user=None):
        login = {"user": user, "pass": user} if user else {}
        return self.enterContext(jetstream.Client(self.nats_port, **login))

    def listen(self, subject, user=None):
        """Returns a NATS client, and its subscription once every node knows that."""
        client = self.nats(user)
        sid = client.subscribe(subject)
        client.settle()
        return client, sid

    def leat(self, *words):
        done = command.run(self.kafka, "--timeout", f"{device.TIMEOUT_S}s", *self.admin, *words)
        self.assertEqual(done.code, command.OK, done)
        return done.out

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}") as response:
            return json.load(response)

    def expect_log(self, text, start=0):
        case.eventually(lambda: text in "".join(self.server.lines[start:]), device.TIMEOUT_S,
                        what=self.server.tail)

    def reload(self, config, block):
        start = len(self.server.lines)
        (self.server.folder / "leat.conf").write_text(self.text(config, block), encoding="utf-8")
        self.server.process.send_signal(signal.SIGHUP)
        self.expect_log("configuration reloaded", start)
