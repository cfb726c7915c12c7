"""Failed logins are throttled on every port, and do not lock out other users or addresses."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import socket
import struct
import unittest

from lib import case
from lib import leatd

TIMEOUT_S = 60 * case.SLOWER
# The server answers 130 guesses and then 5 a second, so these exceed its limit on a slow machine.
GUESSES = 400


def frame(key, version, body):
    return struct.pack(">ihhih", 10 + len(body), key, version, 1, -1) + body


class ThrottleTest(unittest.TestCase):
    def setUp(self):
        self.ports = {name: leatd.free_port() for name in ("kafka", "nats", "http", "route")}
        self.server = leatd.Server(listens=False, cores=1, config="""
            listen: "127.0.0.1:{nats}"
            http: "127.0.0.1:{http}"
            authorization {{ timeout: 60, users: [ {{ user: ann, password: right }}
                                                   {{ user: bob, password: right }} ] }}
            cluster {{ name: K, listen: "127.0.0.1:{route}"
                       authorization {{ user: ann, password: right, timeout: 60 }} }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{kafka}", nats_users: true }}
            """.format(**self.ports))
        self.addCleanup(self.server.close)
        self.server.start()

    def send(self, port, user, password, source="127.0.0.1"):
        """Sends a login and returns the connection."""
        connect = json.dumps({"user": user, "pass": password, "verbose": False, "cluster": "K"})
        token = f"\0{user}\0{password}".encode()
        basic = base64.b64encode(f"{user}:{password}".encode()).decode()
        client = socket.create_connection(("127.0.0.1", self.ports[port]), TIMEOUT_S, (source, 0))
        self.addCleanup(client.close)
        if port == "kafka":
            client.sendall(frame(17, 1, b"\0\5PLAIN"))
            client.recv(4096)
            client.sendall(frame(36, 0, struct.pack(">i", len(token)) + token))
        elif port == "http":
            client.sendall(f"GET /subjects HTTP/1.1\r\nHost: localhost\r\n"
                           f"Authorization: Basic {basic}\r\n\r\n".encode())
        else:
            self.assertTrue(client.makefile("rb").readline().startswith(b"INFO"))
            client.sendall(f"CONNECT {connect}\r\nPING\r\n".encode())
        return client

    def answer(self, port, user, source):
        """The guesses may fill the port's connections for a moment, which resets a new one."""
        def attempt():
            with contextlib.suppress(ConnectionResetError):
                return [self.send(port, user, "right", source).recv(4096)]
            return None
        return case.eventually(attempt, TIMEOUT_S)[0]

    def check(self, port, accepted, deferred):
        """accepted() and deferred() recognize a response. Returns the responses to the guesses."""
        responses = []
        waiting = [self.send(port, "ann", "wrong") for _ in range(GUESSES)]
        for client in waiting:
            client.setblocking(False)

        def is_deferred():
            for client in list(waiting):
                with contextlib.suppress(BlockingIOError, ConnectionError):
                    responses.append(client.recv(4096))
                    waiting.remove(client)
                    if deferred(responses[-1]):
                        return True
            return False
        case.eventually(is_deferred, TIMEOUT_S)
        self.assertTrue(accepted(self.answer(port, "ann", "127.0.0.2")))
        if port != "route":
            self.assertTrue(accepted(self.answer(port, "bob", "127.0.0.1")))
        self.assertEqual(self.server.stop(), 0)
        for client in waiting:
            with contextlib.suppress(BlockingIOError, ConnectionError):
                responses.append(client.recv(4096))
        return responses

    def test_kafka(self):
        self.check("kafka", lambda got: got[8:10] == b"\0\0", lambda got: not got)

    def test_nats(self):
        self.check("nats", lambda got: got.startswith(b"PONG"), lambda got: b"Timeout" in got)

    def test_route(self):
        self.check("route", lambda got: got.startswith(b"PONG"), lambda got: b"Timeout" in got)

    def test_http(self):
        responses = self.check("http", lambda got: b" 200 " in got[:16],
                               lambda got: b" 429 " in got[:16])
        # A stop sends the delayed responses instead of waiting for them.
        self.assertGreaterEqual(sum(b" 401 " in got[:16] for got in responses), 130)


if __name__ == "__main__":
    unittest.main()
