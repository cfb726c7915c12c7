#!/usr/bin/env python3
"""Consumers that do not read: bounded memory, closed with a reason, others not held up."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import socket
import threading
import unittest

from lib import case
from lib import gateways
from lib import jetstream
from lib import leatd
from lib import leaves
from lib import nats
from lib import routes
from lib import websocket
from lib.mqtt import device

SLOWER = case.SLOWER


class Case(case.ServerCase):
    nats = True
    memory = "64m"
    limits = ""

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n{cls.limits}\n"
        super().setUpClass()

    def get(self, path):
        page = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        try:
            page.request("GET", path)
            return json.loads(page.getresponse().read())
        finally:
            page.close()

    def varz(self):
        return self.get("/varz")

    def client(self):
        client = nats.Client(self.server.nats_port, 30 * SLOWER)
        self.addCleanup(client.close)
        return client

    def sleeper(self, subject):
        """Subscribes and never reads again."""
        client = self.client()
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.send(b"SUB %s 1\r\n" % subject)
        client.flush()
        return client


class Slow(Case):
    limits = 'max_pending: 8mb, write_deadline: "1s"'

    def test_too_much_pending(self):
        before = self.varz()
        self.sleeper(b"flood")
        reader = self.client()
        reader.send(b"SUB other 1\r\n")
        reader.flush()
        writer = self.client()
        message = b"PUB flood 1000\r\n" + b"x" * 1000 + b"\r\n"
        for _ in range(40):
            writer.send(message * 1000)
        writer.send(b"PUB other 1\r\nx\r\n")
        writer.flush()
        self.assertEqual(reader.message(), (b"MSG other 1 1", b"x"))
        after = self.varz()
        self.assertEqual(after["slow_consumers"] - before["slow_consumers"], 1)
        self.assertLess(self.server.rss_bytes(), (64 + 64) << 20)

    def test_write_deadline(self):
        before = self.varz()["slow_consumers"]
        self.sleeper(b"some")
        writer = self.client()
        for _ in range(6):
            writer.send((b"PUB some 1000\r\n" + b"x" * 1000 + b"\r\n") * 1000)
        writer.flush()
        closed = case.eventually(lambda: self.varz()["slow_consumers"] == before + 1, 20 * SLOWER)
        self.assertTrue(closed)

    def test_producers_wait_for_readers(self):
        """A reader that is merely slower than the writer gets everything."""
        reader = self.client()
        reader.send(b"SUB stream 1\r\n")
        reader.flush()
        before = self.varz()["stalled_clients"]
        writer = self.client()
        count = 20000
        writer.socket.setblocking(False)
        data = memoryview((b"PUB stream 1000\r\n" + b"x" * 1000 + b"\r\n") * count)
        got = 0
        want = len(b"MSG stream 1 1000\r\n" + b"x" * 1000 + b"\r\n") * count

        def has_all():
            nonlocal data, got
            if data:
                try:
                    data = data[writer.socket.send(data[:1 << 18]):]
                except BlockingIOError:
                    pass
            part = reader.socket.recv(1 << 15)
            self.assertTrue(part, "closed as a slow consumer")
            got += len(part)
            return got >= want
        case.eventually(has_all, 60 * SLOWER, 0)
        self.assertGreaterEqual(self.varz()["stalled_clients"], before)


class SlowOnTwoCores(Slow):
    cores = 2


class Sharing(Case):
    memory = "256m"
    cores = 1
    limits = "write_deadline: 600"

    def test_subscribers_that_lag_share_the_bytes_of_messages(self):
        for size in 128, 2000:
            with self.subTest(size):
                sleepers = [self.sleeper(b"shared.%d" % size) for _ in range(10)]
                writer, before = self.client(), self.server.anonymous_bytes()
                count = (16 << 20) // size
                writer.send(b"PUB shared.%d %d\r\n%s\r\n" % (size, size, bytes(size)) * count)
                writer.flush()
                if not leatd.SANITIZER:  # its shadow memory counts too
                    self.assertLess(self.server.anonymous_bytes() - before, 48 << 20)
                waiting = self.get("/connz?sort=pending&limit=10")["connections"]
                self.assertGreater(min(each["pending_bytes"] for each in waiting), 8 << 20)
                self.assertTrue(all(each["pending_memory"] for each in waiting))
                for sleeper in sleepers:
                    sleeper.close()


class Crowd(Case):
    cores = 2

    @classmethod
    def setUpClass(cls):
        cls.mqtt_port, cls.websocket_port = leatd.free_port(), leatd.free_port()
        cls.limits = (f"write_deadline: 600\nmqtt {{ listen: 127.0.0.1:{cls.mqtt_port} }}\n"
                      f"websocket {{ listen: 127.0.0.1:{cls.websocket_port}, no_tls: true }}")
        super().setUpClass()

    def subscriber(self, number):
        """Returns the socket of a NATS, WebSocket or MQTT client with a subject of its own."""
        if number % 3 == 2:
            client = device.Device(self.mqtt_port, f"d{number}", clean=True, expiry_s=0)
            client.subscribe(f"crowd/{number}", 0)
        else:
            client = (websocket.Client(self.websocket_port, 30 * SLOWER) if number % 3
                      else nats.Client(self.server.nats_port, 30 * SLOWER, connect=False))
            client.connect()
            client.send(b"SUB crowd.%d 1\r\n" % number)
        self.addCleanup(client.close)
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        client.socket.setblocking(False)
        return client.socket

    def check(self, count, size):
        """The publisher continues until the server has closed the last slow subscriber."""
        before, is_over = self.varz()["slow_consumers"], threading.Event()
        subscribers = [self.subscriber(number) for number in range(count)]
        writer = self.enterContext(jetstream.Client(self.server.nats_port))
        writer.must("STREAM.CREATE.ORDERS", {"name": "ORDERS"})
        publisher, prompt = self.client(), self.client()
        prompt.send(b"SUB ticks 1\r\n")
        prompt.flush()
        block = b"".join(b"PUB crowd.%d %d\r\n%s\r\n" % (number, size, bytes(size))
                         for number in range(count)) * ((1 << 20) // count // size)
        sent = []

        def flood():
            while not is_over.is_set():
                sent.append(publisher.send(block + b"PUB ticks 0\r\n\r\n"))

        def are_closed():
            for subscriber in subscribers:
                with contextlib.suppress(OSError):
                    subscriber.recv(16384)
            self.assertNotIn("error", writer.request("ORDERS", bytes(1000)).json())
            return self.varz()["slow_consumers"] == before + count
        thread = threading.Thread(target=flood)
        thread.start()
        try:
            case.eventually(are_closed, 120 * SLOWER, 0.05)
        finally:
            is_over.set()
            thread.join()
        for _ in sent:
            self.assertEqual(prompt.message(), (b"MSG ticks 1 0", b""))
        self.assertIn("exceeds its share of 'memory' cid=", "".join(self.server.lines))

    def test_deliveries_wait_for_their_client_but_not_for_an_observer(self):
        writer, reader = (self.enterContext(jetstream.Client(self.server.nats_port)) for _ in "wr")
        writer.must("STREAM.CREATE.LARGE", {"name": "LARGE"})
        for _ in range(40):
            writer.burst([("LARGE", bytes(200_000), ())] * 10)
        writer.must("CONSUMER.DURABLE.CREATE.LARGE.C", {
            "stream_name": "LARGE", "config": {"durable_name": "C", "ack_policy": "explicit"}})
        observer = self.sleeper(b"_INBOX.>")
        sid = reader.ask("$JS.API.CONSUMER.MSG.NEXT.LARGE.C", '{"batch":400}')
        case.eventually(lambda: "slow client" in writer.must("CONSUMER.WHY.LARGE.C")["why"],
                        30 * SLOWER)
        for seq in range(1, 401):
            self.assertEqual(reader.next(sid).reply.split(".")[-4], str(seq))
        observer.close()
        writer.must("STREAM.DELETE.LARGE")

    def test_ten_slow_subscribers_hold_up_only_themselves(self):
        self.check(10, 128)

    def test_a_hundred_slow_subscribers_hold_up_only_themselves(self):
        self.check(100, 5000)


class Links(gateways.Case):
    """Other servers that do not read, with the default max_pending."""

    CONFIG = "write_deadline: 600"

    def start(self, server):
        server.memory = "40m"
        return server.start()

    def check(self, server, kind):
        user = self.client(server)

        def is_closed():
            for _ in range(10):
                user.publish("flood", bytes(20000))
            user.flush()
            self.assertNotIn("memory limit", server.log())
            return server.get("/varz")["slow_consumer_stats"][kind] == 1
        case.eventually(is_closed, 120 * SLOWER, 0)

    def test_a_route(self):
        server = self.start(self.node().write(config=self.CONFIG, cluster=("K",)))
        route = self.enterContext(routes.Client(server.route_port, 30 * SLOWER, connect=False))
        route.send(b'CONNECT {"cluster":"K"}\r\nINFO {"server_id":"N","server_name":"n"}\r\n'
                   b"RS+ $G flood\r\n")
        self.check(server, "routes")

    def test_a_gateway(self):
        other = gateways.Cluster(self, "W")
        server = self.start(self.server("E").join([other.entry], self.CONFIG))
        other.greet().send(b"RS+ $G flood\r\n")
        self.check(server, "gateways")

    def test_publishers_stop_waiting_for_a_leaf(self):
        server = self.node().write(config=self.CONFIG, listens=True).start()
        leaf = self.enterContext(leaves.Leaf(server.leaf_port, name="box"))
        leaf.send(b"LS+ flood\r\n")
        server.wait_interest("flood")
        user = self.client(server)

        def stall_count(count=1):
            for _ in range(count):
                user.publish("flood", bytes(100_000))
            user.flush()
            return server.get("/varz")["stalled_clients"]
        # The queue must fill in the two seconds after which the leaf counts as slow.
        case.eventually(lambda: stall_count(10) > 0, 30 * SLOWER, 0)
        case.eventually(lambda: stall_count() == stall_count(), 30 * SLOWER, 0.1)
        self.assertEqual(len(server.links()), 1)


if __name__ == "__main__":
    unittest.main()
