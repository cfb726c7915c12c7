"""Clients that stop inside large requests do not keep the memory from other clients."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import socket
import struct
import time
import unittest

from lib import batch
from lib import case
from lib import leatd
from lib import raw

SIZE, SENT = 1000000, 600000
COUNT = 40   # requests of that size exceed the memory
WAIT_S = 40  # far less than any deadline of a stalled request


class StalledTest(unittest.TestCase):
    def setUp(self):
        self.http_port, self.mqtt_port = leatd.free_port(), leatd.free_port()
        self.server = leatd.Server(memory="32mib", nats=True, cores=2, config=(
            f'server_name: s\njetstream {{}}\nhttp: "127.0.0.1:{self.http_port}"\n'
            f'mqtt {{ listen: "127.0.0.1:{self.mqtt_port}" }}\n'))
        self.addCleanup(self.server.close)
        self.server.start()
        with raw.Client(self.server.port) as client:
            self.assertEqual(client.create_topic("t")[0], 0)

    def stall(self, port, head):
        """Sends as much of each request's start as the server takes, until memory is short."""
        rests = {}
        for _ in range(COUNT):
            one = socket.create_connection(("127.0.0.1", port))
            self.addCleanup(one.close)
            one.setblocking(False)
            rests[one] = memoryview(head + b" " * SENT)

        def send():
            for one, rest in rests.items():
                with contextlib.suppress(OSError):
                    rests[one] = rest[one.send(rest):]
            return "memory limit reached" in self.server.tail()
        case.eventually(send, WAIT_S, 0.05, what=self.server.tail)

    def check_producer_beside(self, port, head):
        self.stall(port, head)
        records = batch.build([(None, bytes(SIZE), ())], int(time.time() * 1000))
        with raw.Client(self.server.port, timeout_s=WAIT_S) as client:
            case.eventually(lambda: client.produce("t", 0, records)[0] == 0, WAIT_S, 0.2)

    def test_kafka(self):
        self.check_producer_beside(self.server.port, struct.pack(">ihh", SIZE, 0, 7))

    def test_nats(self):
        self.check_producer_beside(self.server.nats_port, b"CONNECT {}\r\nPUB a %d\r\n" % SIZE)

    def test_mqtt(self):
        connect = b"\x10\x0c\0\4MQTT\4\2\0\0\0\0"  # without an id and without a keep-alive
        self.check_producer_beside(self.mqtt_port, connect + b"\x30" + raw.varint(SIZE) + b"\0\1a")

    def test_http(self):
        kind = "application/vnd.kafka.json.v2+json"
        body = json.dumps({"records": [{"value": 1}]}).ljust(SIZE)

        def post():
            with contextlib.closing(http.client.HTTPConnection(
                    "127.0.0.1", self.http_port, timeout=WAIT_S)) as client:
                client.request("POST", "/topics/t", body, {"Content-Type": kind})
                return client.getresponse().status
        self.assertEqual(post(), 200)
        head = (f"POST /topics/t HTTP/1.1\r\nHost: 127.0.0.1:{self.http_port}\r\n"
                f"Content-Type: {kind}\r\nContent-Length: {SIZE}\r\n\r\n").encode()
        for _ in range(COUNT):
            one = socket.create_connection(("127.0.0.1", self.http_port))
            self.addCleanup(one.close)
            one.sendall(head + b" " * SENT)
            if post() == 503:
                break
        case.eventually_equal(post, 200, WAIT_S, 0.5)


if __name__ == "__main__":
    unittest.main()
