"""Beyond the cache, an MQTT message costs about one read of its own size."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import unittest
import urllib.request

from lib import leatd
from lib.mqtt import device
from lib.mqtt import sessions

MEMORY = "64m"  # of which the cache has a sixteenth
SIZE, COUNT, SITES = 2000, 20_000, 10  # ten times the cache
SITE_SIZE = SIZE * COUNT // SITES


def payload_of(topic):
    return topic.encode().ljust(SIZE, b".")


class UncachedTest(sessions.SessionsCase):
    config = ""

    def setUp(self):
        self.serve(memory=MEMORY, config=self.config)
        self.topics = [f"{number % SITES}/{number}"
                       for number in random.Random(1).sample(range(COUNT), COUNT)]

    def report(self, retain):
        sender = self.connect("sender")
        for start in range(0, COUNT, 500):
            for packet_id, topic in enumerate(self.topics[start:start + 500], 1):
                sender.send_message(topic, payload_of(topic), 1, packet_id, retain)
            self.assertLess(max(sender.expect(device.PUBACK).reason for _ in range(500)), 0x80)

    def read_size(self):
        return sum(leatd.io_count(each, "rchar") for each in leatd.processes_of(self.server))

    def check(self, connect, order):
        """Reads one site now, and another after the log has been loaded again."""
        for site in 0, 1:
            if site:
                self.server.restart()
                self.wait_loaded()
            before = self.read_size()
            packets = connect(site).take(COUNT // SITES)
            self.assertLess(self.read_size() - before, 3 * SITE_SIZE)
            topics = order(topic for topic in self.topics if topic.startswith(f"{site}/"))
            for packet, topic in zip(packets, topics, strict=True):
                self.assertEqual(packet.payload, payload_of(topic))

    def test_retained_messages(self):
        self.report(retain=True)
        self.check(lambda site: self.connect(f"s{site}").subscribe(f"{site}/#", site), sorted)

    def test_interleaved_queues(self):
        for site in range(SITES):
            self.connect(f"s{site}").subscribe(f"{site}/#", 1).leave()
        self.report(retain=False)
        self.check(lambda site: self.connect(f"s{site}", window=20), list)


class ReaderTest(sessions.SessionsCase):
    def output_size(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/connz") as response:
            return max(each["pending_bytes"] for each in json.load(response)["connections"])

    def test_stored_messages_wait_for_their_reader(self):
        """With QoS 1, the window alone would admit all messages."""
        self.serve(memory=MEMORY)
        topics, payload = [f"r/{number:03}" for number in range(400)], bytes(50_000)
        sender = self.connect("sender")
        for topic in topics:
            self.assertLess(sender.publish(topic, payload, retain=True), 0x80)
        for qos in 0, 1:
            reader = self.connect(f"s{qos}", window=len(topics)).subscribe("r/#", qos)
            for topic in topics:
                sender.sync()  # lets the server run ahead of the reader
                self.assertLess(self.output_size(), 1 << 20)
                self.assertEqual(reader.take(1)[0].topic, topic)


class EncryptedTest(UncachedTest):
    config = f"encryption {{ {leatd.ENCRYPTION} }}"


if __name__ == "__main__":
    unittest.main()
