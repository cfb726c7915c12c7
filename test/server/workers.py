"""With eight cores, more than two logins, recompressions or masked reads run at a time."""
# SPDX-License-Identifier: Apache-2.0
#
# A worker thread beyond the second starts only when all others have work, so the number of threads
# is the greatest number of jobs that have been in progress together.
import base64
import gzip
import json
import pathlib
import re
import socket
import struct
import time
import unittest

from lib import batch
from lib import case
from lib import leatd
from lib import masked
from lib import raw
from lib.modes import nodes

TIMEOUT_S = 20 * case.SLOWER
CLIENTS = 16
PASSWORD, HASH = "U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
SASL_HANDSHAKE, SASL_AUTHENTICATE, GZIP = 17, 36, 1


def threads(server, lane="cpu"):
    """In a cluster, it counts those of the node that has most."""
    peers = nodes.clusters[server.folder].peers.values() if leatd.IS_FOUNDED else ()
    return max(sum(bool(re.fullmatch(rf"{lane}-\d+\n", path.read_text()))
                   for path in pathlib.Path(f"/proc/{each.process.pid}/task").glob("*/comm"))
               for each in (server, *peers))


def await_threads(server, load, count):
    def has_grown():
        load()
        return threads(server) >= count
    case.eventually(has_grown, TIMEOUT_S, what=lambda: f"{threads(server)} threads")


def login_send(client, user, password):
    token = f"\0{user}\0{password}".encode()
    client.send(SASL_AUTHENTICATE, 0, struct.pack(">i", len(token)) + token)


def handshake(client):
    client.call(SASL_HANDSHAKE, 1, raw.string("PLAIN"))
    return client


def connect(port):
    return handshake(raw.Client(port, TIMEOUT_S))


class LoginsTest(unittest.TestCase):
    def setUp(self):
        self.kafka, self.http = leatd.free_port(), leatd.free_port()
        self.server = leatd.Server(listens=False, cores=8, memory="512m", config=f"""
            listen: "127.0.0.1:{leatd.free_port()}"
            http: "127.0.0.1:{self.http}"
            authorization {{ users: [ {{ user: ann, password: "{HASH}" }} ] }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{self.kafka}", nats_users: true }}""")
        self.addCleanup(self.server.close)
        self.server.start()

    def test_kafka(self):
        def load():
            clients = [connect(self.kafka) for _ in range(CLIENTS)]
            for client in clients:
                login_send(client, "ann", PASSWORD)
            for client in clients:
                with client:
                    self.assertEqual(client.receive()[1].take("h"), 0)
        await_threads(self.server, load, 4)

    def test_http(self):
        basic = base64.b64encode(f"ann:{PASSWORD}".encode()).decode()

        def load():
            clients = [socket.create_connection(("127.0.0.1", self.http), TIMEOUT_S)
                       for _ in range(CLIENTS)]
            for client in clients:
                client.sendall(f"GET /subjects HTTP/1.1\r\nHost: localhost\r\n"
                               f"Authorization: Basic {basic}\r\n\r\n".encode())
            for client in clients:
                with client:
                    self.assertIn(b" 200 ", client.recv(4096))
        await_threads(self.server, load, 4)


class RecompressionTest(unittest.TestCase):
    def start(self, cores):
        self.server = leatd.Server(cores=cores, memory="512m")
        self.addCleanup(self.server.close)
        self.server.start()
        self.clients = [self.enterContext(raw.Client(self.server.port, TIMEOUT_S))
                        for _ in range(CLIENTS)]
        self.clients[0].create_topic("a", settings={"compression.type": "zstd"})

    def produce(self, size):
        data = batch.wrap(gzip.compress(batch.record(0, None, bytes(size))), 1,
                          int(time.time() * 1000), attributes=GZIP)
        for client in self.clients:
            client.send(raw.PRODUCE, 7, client.produce_body("a", 0, data))
        for client in self.clients:
            self.assertEqual(client.produce_answer(client.receive()[1])[0], 0)

    def test_small_batches_use_all_threads(self):
        self.start(8)
        await_threads(self.server, lambda: self.produce(900_000), 8)
        self.assertEqual(threads(self.server, "cpu-large"), 0)

    def test_large_batches_use_two_threads(self):
        self.start(8)
        self.produce(4_000_000)
        self.assertEqual(threads(self.server, "cpu-large"), 2)

    def test_two_cores_have_two_threads(self):
        self.start(2)
        self.produce(900_000)
        self.produce(4_000_000)
        self.assertEqual((threads(self.server), threads(self.server, "cpu-large")), (2, 0))


class MasksTest(masked.MaskedCase):
    settings = "cores: 8"  # The memory of this server allows three threads.

    def client(self, user):
        def login(client):
            login_send(handshake(client), user, user)
            self.assertEqual(client.receive()[1].take("h"), 0)
        client = self.enterContext(raw.Client(int(self.kafka.rpartition(":")[2]), TIMEOUT_S))
        login(client)
        client.repeat_login = login
        return client

    def test_reads(self):
        self.leat("topic", "create", "pay")
        self.mask("pay", "email=hash")
        value = json.dumps({"email": "zoe@example.org"}).encode()
        data = batch.build([(None, value)] * 2000, int(time.time() * 1000))
        self.assertEqual(self.client("admin").produce("pay", 0, data)[0], 0)
        clients = [self.client("ana") for _ in range(CLIENTS)]

        def load():
            for client in clients:
                client.send(raw.FETCH, 4, client.fetch_body("pay", 0, 0))
            for client in clients:
                code, _, found = client.fetch_answer(client.receive()[1])
                self.assertEqual(code, 0)
                self.assertNotIn(b"zoe", found)
        await_threads(self.server, load, 3)


if __name__ == "__main__":
    unittest.main()
