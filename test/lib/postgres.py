"""A server with a PostgreSQL listener, and a client that sends single messages."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import socket
import struct
import subprocess

from lib import batch
from lib import case
from lib import leatd
from lib import raw
from lib import sql

TIMEOUT_S = 30 * case.SLOWER


def string(text):
    return (text if isinstance(text, bytes) else text.encode()) + b"\0"


def message(kind, body=b""):
    return kind.encode() + struct.pack(">i", len(body) + 4) + body


def packet(code, body=b""):
    return struct.pack(">ii", len(body) + 8, code) + body


def startup(version=3 << 16, **parameters):
    return packet(version, b"".join(string(k) + string(v) for k, v in parameters.items()) + b"\0")


def numbers(layout, values):
    return struct.pack(f">h{len(values)}{layout}", len(values), *values)


def query(text):
    return message("Q", string(text))


def parse(text, name="", types=()):
    return message("P", string(name) + string(text) + numbers("i", types))


def bind(*values, statement="", portal="", formats=(), results=()):
    data = b"".join(struct.pack(">i", -1) if value is None else
                    struct.pack(">i", len(value)) + value for value in values)
    return message("B", string(portal) + string(statement) + numbers("h", formats) +
                   struct.pack(">h", len(values)) + data + numbers("h", results))


def describe(kind, name=""):
    return message("D", kind.encode() + string(name))


def execute(portal="", limit=0):
    return message("E", string(portal) + struct.pack(">i", limit))


def close(kind, name=""):
    return message("C", kind.encode() + string(name))


SYNC = message("S")


def values_of(rest):
    """Yields the values of a row as text, or in hexadecimal if they are not printable."""
    while rest:
        size = struct.unpack(">i", rest[:4])[0]
        value, rest = rest[4:4 + max(size, 0)], rest[4 + max(size, 0):]
        is_text = value.isascii() and value.decode().isprintable()
        yield "NULL" if size < 0 else value.decode() if is_text else value.hex()


def summary(kind, body):
    """Returns the type of a message, with the parts that do not depend on the server."""
    if kind in "EN":
        fields = {part[:1]: part[1:].decode() for part in body.split(b"\0")}
        return f"{kind}:{fields[b'C']}"
    if kind == "D":
        return "D:" + ",".join(values_of(body[2:]))
    if kind == "T":
        rest, columns = body[2:], []
        while rest:
            name, rest = rest.split(b"\0", 1)
            _, _, oid, _, _, form = struct.unpack(">ihihih", rest[:18])
            columns.append(f"{name.decode()}/{oid}{'b' * form}")
            rest = rest[18:]
        return "T:" + ",".join(columns)
    if kind == "t":
        return "t:" + ",".join(str(oid) for oid, in struct.iter_unpack(">i", body[2:]))
    if kind in "CZSd":
        return f"{kind}:" + body.rstrip(b"\0\n").replace(b"\0", b"=").decode()
    return kind


class Client:
    """Logs in without a password, unless user is None."""

    def __init__(self, port, user="postgres"):
        self.port = port
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT_S)
        self.file = self.socket.makefile("rb")
        self.key = b""
        if user:
            self.greeting = self.ask(startup(user=user))

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, *messages):
        self.socket.sendall(b"".join(messages))

    def receive(self):
        """Returns the summary of the next message, or "closed"."""
        head = self.file.read(5)
        if not head:
            return "closed"
        body = self.file.read(struct.unpack(">i", head[1:])[0] - 4)
        if head[:1] == b"K":
            self.key = body
        return summary(head[:1].decode(), body)

    def ask(self, *messages):
        """Returns the responses up to ReadyForQuery or the end of the connection."""
        self.send(*messages)
        found = [self.receive()]
        while found[-1][0] != "Z" and found[-1] != "closed":
            found.append(self.receive())
        return found

    def cancel(self, key=None):
        """Returns when the server has handled the request."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=TIMEOUT_S) as other:
            other.sendall(packet(80877102, key or self.key))
            assert other.recv(1) == b""


def psql(port, *commands, options="user=guest"):
    """Returns psql's exit status, and its unaligned output with its errors."""
    done = subprocess.run(
        ["psql", "-XA", f"host=127.0.0.1 port={port} {options}",
         *(word for command in commands for word in ("-c", command))],
        env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}, stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT_S, check=False)
    return done.returncode, done.stdout


class PostgresCase(sql.SqlCase):
    """A server without logins."""

    dialect = None

    @classmethod
    def serve(cls, **options):
        cls.port = leatd.free_port()
        cls.settings = f'postgres: "127.0.0.1:{cls.port}"\n'
        cls.settings += f"sql_dialect: {cls.dialect}\n" if cls.dialect else ""
        super().serve(**options)

    def client(self, user="postgres"):
        client = Client(self.port, user)
        self.addCleanup(client.close)
        return client

    def produce(self, topic, values, time_ms=1700000000000, partition=0):
        records = [(None, json.dumps(value).encode(), ()) for value in values]
        with raw.Client(self.server.port, timeout_s=TIMEOUT_S) as client:
            self.assertEqual(client.produce(topic, partition, batch.build(records, time_ms))[0], 0)

    def topic(self, values, name=None):
        name = self.make_topic(1, {"retention.ms": "-1"},
                               name or self.topic_name().replace("-", "_"))
        if values:
            self.produce(name, values)
        return name
