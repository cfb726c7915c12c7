"""Test cases for MQTT sessions that outlive a restart."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import unittest

from lib import case
from lib import command
from lib import leatd
from lib.mqtt import device


class SessionsCase(unittest.TestCase):
    def serve(self, settings="", config="", start=True, **options):
        self.port, self.http_port = leatd.free_port(), leatd.free_port()
        self.server = leatd.Server(nats=True, cores=2, **options, config=(
            f"http: 127.0.0.1:{self.http_port}\n{config}\n"
            f"mqtt {{\nlisten: 127.0.0.1:{self.port}\n{settings}\n}}"))
        self.addCleanup(self.server.close)
        if start:
            self.server.start()

    def connect(self, name, **options):
        connection = device.Device(self.port, name, **options)
        self.addCleanup(connection.close)
        self.assertEqual(connection.connack.reason, 0)
        return connection

    def wait_loaded(self):
        """A connection is refused if the server needs too long to read the sessions' log."""
        def is_accepted():
            with contextlib.closing(device.Device(self.port, "probe")) as probe:
                return probe.connack.reason == 0
        case.eventually(is_accepted, 60 * case.SLOWER)

    def leat(self, *words):
        return command.run(self.server.address, "mqtt", *words, "--http",
                           f"127.0.0.1:{self.http_port}")

    def table(self, *words):
        return json.loads(self.leat(*words, "--format", "json").out)

    def publish_many(self, topics, payload, retain=False):
        sender = self.connect("sender")
        for start in range(0, len(topics), 500):
            part = topics[start:start + 500]
            for index, topic in enumerate(part):
                sender.send_message(topic, payload, 1, index + 1, retain)
            self.assertLess(max(sender.expect(device.PUBACK).reason for _ in part), 0x80)


MARKER = b"\xff\x00 a payload that is easy to find"


class StateCase(SessionsCase):
    def write(self):
        """Causes every kind of record."""
        self.connect("gone", clean=True, expiry_s=0).leave()
        self.connect("gerät").subscribe("ü/+", 2).subscribe("$share/g/job", 1).leave()
        sender = self.connect("sender", will=("w", b"late", 10**9))
        sender.publish("ü/1", MARKER, 2, 7, retain=True)
        sender.publish("job", b"work")

    def check(self):
        self.connect("sender").publish("ü/1", MARKER, 2, 7)
        reader = self.connect("gerät")
        self.assertEqual([(each.topic, each.payload, each.qos) for each in (
            reader.receive(), reader.receive())], [("ü/1", MARKER, 2), ("job", b"work", 1)])
        reader.sync()
        self.assertEqual(self.connect("new").subscribe("#", 1).take(1)[0].payload, MARKER)
