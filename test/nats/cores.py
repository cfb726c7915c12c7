#!/usr/bin/env python3
"""Publishers that move to another core meanwhile: nothing is lost, nothing out of order."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import re
import threading
import time
import unittest
import unittest.mock

from lib import case
from lib import jetstream
from lib import leatd
from lib import nats
from lib.nats import NOISE

SLOWER = case.SLOWER
PUBLISHERS = 4


class Cores(case.ServerCase):
    nats = True
    cores = 2

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n"
        super().setUpClass()

    def moved(self, what="connections"):
        page = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        try:
            page.request("GET", "/metrics")
            text = page.getresponse().read().decode()
        finally:
            page.close()
        return int(re.search(rf"(?m)^leat_{what}_moved_total (\d+)$", text)[1])

    def client(self):
        client = nats.Client(self.server.nats_port, 30 * SLOWER, headers=True)
        self.addCleanup(client.close)
        return client

    def publish(self, number, client, counts, enough):
        """Noise to keep a core busy, and one numbered message after each lot of it."""
        count = 0
        while not enough.is_set():
            body = b"%d" % count
            client.send(NOISE + b"PUB seq.%d %d\r\n%s\r\nPUB work %d\r\n%s\r\n"
                        % (number, len(body), body, len(body), body))
            count += 1
        client.flush()
        counts[number] = count

    def test_publishers_move(self):
        taker = self.client()
        taker.send(b"SUB seq.* 1\r\n")
        taker.flush()
        members = [self.client() for _ in range(2)]
        for member in members:
            member.send(b"SUB work q 1\r\n")
            member.flush()
        before = self.moved()
        enough = threading.Event()
        counts = [0] * PUBLISHERS
        publishers = [self.client() for _ in range(PUBLISHERS)]
        threads = [threading.Thread(target=self.publish, args=(i, client, counts, enough))
                   for i, client in enumerate(publishers)]
        self.addCleanup(enough.set)
        for thread in threads:
            thread.start()
        case.eventually(lambda: self.moved() > before, 20 * SLOWER,
                        what="no connection went to the other core")
        time_after = time.monotonic() + 1
        case.eventually(lambda: time.monotonic() > time_after, 5)
        enough.set()
        for thread in threads:
            thread.join()
        seen = [0] * PUBLISHERS
        while sum(seen) < sum(counts):
            line, payload = taker.message()
            number = int(line.split()[1].partition(b".")[2])
            self.assertEqual(int(payload), seen[number], f"publisher {number}")
            seen[number] += 1
        self.assertEqual(seen, counts)
        got = sum(member.flush().count(b"MSG work ") for member in members)
        self.assertEqual(got, sum(counts))
        self.check_answers_across()
        self.check_traces_across(publishers)

    def test_streams_follow_their_clients(self):
        clients = [jetstream.Client(self.server.nats_port) for _ in range(PUBLISHERS)]
        for number, client in enumerate(clients):
            self.addCleanup(client.close)
            client.must(f"STREAM.CREATE.S{number}", {"name": f"S{number}"})
            self.assertEqual(client.request(f"S{number}", "0").json()["seq"], 1)
            client.settle()  # a connection moves only when all cores know its subscriptions
        self.addCleanup(clients[0].forget_streams)
        self.assertEqual(self.moved("streams"), 0)
        enough = threading.Event()
        counts = [1] * PUBLISHERS
        noise = NOISE[:len(NOISE) // 10]  # a stream with under 32 messages a second does not move

        def publish(number):
            while not enough.is_set():
                headers = [("Nats-Expected-Last-Sequence", counts[number])]
                clients[number].send(noise + jetstream.Client.encode(f"S{number}", "", headers))
                counts[number] += 1

        threads = [threading.Thread(target=publish, args=(i,)) for i in range(PUBLISHERS)]
        self.addCleanup(enough.set)
        for thread in threads:
            thread.start()
        case.eventually(lambda: self.moved("streams") > 0, 30 * SLOWER, step_s=0.05,
                        what="no stream went to the other core")
        enough.set()
        for number, client in enumerate(clients):
            threads[number].join()
            self.assertEqual(client.request(f"S{number}").json()["seq"], counts[number] + 1)

    def check_traces_across(self, clients):
        """An event tells of subscribers on all cores."""
        watcher = self.client()
        watcher.send(b"SUB traces 1\r\n")
        watcher.flush()
        for client in clients:
            client.send(b"SUB traced 9\r\n")
            client.flush()
        headers = b"NATS/1.0\r\nNats-Trace-Dest: traces\r\n\r\n"
        for client in clients:
            client.send(b"HPUB traced %d %d\r\n%s\r\n" % (len(headers), len(headers), headers))
            events = json.loads(watcher.message()[1])["events"]
            self.assertEqual([event["type"] for event in events], ["in"] + ["eg"] * len(clients))

    def check_answers_across(self):
        """Whoever is where: PONG means that a subscription is known everywhere."""
        asker, server = self.client(), self.client()
        for number in range(200):
            server.send(b"SUB ask.%d %d\r\n" % (number, number))
            server.flush()
            asker.send(b"SUB in.%d %d\r\nPUB ask.%d in.%d 0\r\n\r\n" % ((number,) * 4))
            self.assertEqual(server.message()[0], b"MSG ask.%d %d in.%d 0" % ((number,) * 3))
            server.send(b"PUB in.%d 0\r\n\r\n" % number)
            self.assertEqual(asker.message()[0], b"MSG in.%d %d 0" % ((number,) * 2))


class Rotation(case.ServerCase):
    nats = True
    cores = 3

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n"
        with unittest.mock.patch.dict(os.environ, LEAT_TEST_PLACEMENT="rotate"):
            super().setUpClass()

    moved, client = Cores.moved, Cores.client

    def test_a_report_has_each_moving_client_once(self):
        clients = [self.client() for _ in range(60)]
        for client in clients[::2]:
            client.send(b"SUB idle 1\r\n")
        for client in clients:
            client.flush()
        wanted = sorted(client.info["client_id"] for client in clients)
        page = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        self.addCleanup(page.close)

        def has_moved():
            for _ in range(20):
                for client in clients:
                    client.send(b"PING\r\n")
                page.request("GET", "/connz")
                found = json.loads(page.getresponse().read())["connections"]
                self.assertEqual([each["cid"] for each in found], wanted)
            return self.moved() > 1000
        case.eventually(has_moved, 60 * SLOWER, 0)


if __name__ == "__main__":
    unittest.main()
