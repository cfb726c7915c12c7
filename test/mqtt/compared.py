"""Random sessions receive the same messages from Leat as from Mosquitto."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_MOSQUITTO names the broker. LEAT_ROUNDS sets the number of steps, and LEAT_SEED their choice.
import collections
import contextlib
import os
import pathlib
import random
import shutil
import subprocess
import unittest

from lib import case
from lib import leatd
from lib.mqtt import client
from lib.mqtt import device

MOSQUITTO = os.environ.get("LEAT_MOSQUITTO") or shutil.which("mosquitto")
STEPS = int(os.environ.get("LEAT_ROUNDS", "400"))
SEED = int(os.environ.get("LEAT_SEED", "1"))
VERSIONS = {"a": 4, "b": 4, "c": 5, "d": 5}
TOPICS = ["t", "t/a", "t/b", "t/a/b", "t//b", "t/a.b", "t/a b/", "t/*"]
FILTERS = [*TOPICS, "t/#", "t/+", "t/+/b", "t/a/#", "+/a", "t/+/+"]
# Mosquitto gives a subscription with No Local its own retained messages, so that asks for none.
OPTIONS = [0, 0x08, 0x10, 0x20, 0x24]
MARK = "the/last/level/only"


class Side:
    """The devices of one broker."""

    def __init__(self, port):
        self.port, self.devices, self.marks = port, {}, 0
        self.got = collections.defaultdict(list)

    def close(self):
        for each in self.devices.values():
            each.close()

    def exchange(self, name, is_done):
        """Receives until is_done(packet) has held, and no message awaits its PUBREL."""
        connection, unreleased, has_held = self.devices[name], set(), False
        while unreleased or not has_held:
            packet = connection.receive()
            has_held |= is_done(packet)
            if packet.kind == device.PUBREL:
                unreleased.discard(packet.id)
                connection.acknowledge(device.PUBCOMP, packet.id)
            elif packet.kind == device.PUBREC:
                connection.acknowledge(device.PUBREL, packet.id)
            elif packet.kind == device.PUBLISH:
                if packet.qos:
                    connection.acknowledge(device.PUBREC if packet.qos == 2 else device.PUBACK,
                                           packet.id)
                unreleased |= {packet.id} if packet.qos == 2 else set()
                if packet.topic != MARK:
                    self.got[name].append(
                        (packet.topic, packet.payload, packet.qos, packet.is_retained))

    def await_kind(self, name, kind):
        self.exchange(name, lambda packet: packet.kind == kind)

    def settle(self, name):
        """Returns when all devices have what this one has caused, live or through a queue."""
        for qos in 1, 0:
            self.marks += 1
            mark = b"%d" % self.marks
            self.devices[name].post(MARK, mark, qos, packet_id=self.marks % 1000 + 2)
            for each in self.devices:
                self.exchange(each, lambda packet, mark=mark: packet.payload == mark)

    def connect(self, name, is_clean):
        self.devices[name] = connection = client.Client(self.port, VERSIONS[name])
        connection.log_in(name, clean=is_clean, session_expiry=0 if is_clean else 3600)
        self.subscribe(name, MARK, 1)

    def leave(self, name):
        self.subscribe(name, MARK, 1)  # Its response follows the earlier acknowledgements.
        self.devices.pop(name).leave()

    def subscribe(self, name, text, options):
        connection = self.devices[name]
        connection.send(device.SUBSCRIBE, b"\0\1" + connection.properties() + device.string(text)
                        + bytes([options]), 2)
        self.await_kind(name, device.SUBACK)

    def unsubscribe(self, name, text):
        connection = self.devices[name]
        connection.send(device.UNSUBSCRIBE,
                        b"\0\1" + connection.properties() + device.string(text), 2)
        self.await_kind(name, device.UNSUBACK)

    def publish(self, name, topic, payload, qos, is_retained):
        self.devices[name].post(topic, payload, qos, is_retained)
        if qos:
            self.exchange(name, lambda packet: packet.id == 1 and packet.kind in (
                device.PUBACK, device.PUBCOMP))


class ComparedTest(client.Case):
    def mosquitto(self):
        self.assertTrue(MOSQUITTO, "no mosquitto: LEAT_MOSQUITTO names one; ./dev unpacks it")
        port, path = leatd.free_port(), pathlib.Path(self.server.folder, "mosquitto.conf")
        path.write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\n"
                        "max_queued_messages 100000\nlog_dest none\nuser root\n", encoding="ascii")
        process = self.enterContext(subprocess.Popen([MOSQUITTO, "-c", path]))
        self.addCleanup(process.kill)

        def is_listening():
            with contextlib.suppress(OSError):
                client.Client(port).close()
                return True
            return False
        case.eventually(is_listening, device.TIMEOUT_S)
        return port

    def test_random_sessions(self):
        sides = [self.enterContext(contextlib.closing(Side(port)))
                 for port in (self.port, self.mosquitto())]
        choose, history, count = random.Random(SEED), [], 0
        filters = collections.defaultdict(dict)  # with their options
        for number in range(STEPS):
            name, roll = choose.choice(list(VERSIONS)), choose.random()
            if name not in sides[0].devices:
                step = "connect", name, roll < 0.3
                filters[name] = {} if roll < 0.3 else filters[name]
            elif roll < 0.12:
                step = "leave", name
            elif roll < 0.3 and filters[name]:
                step = "unsubscribe", name, choose.choice(sorted(filters[name]))
                del filters[name][step[2]]
            elif roll < 0.45:
                # Mosquitto 2.0.11 keeps the old options when a subscription is replaced.
                text = choose.choice(FILTERS)
                options = filters[name].setdefault(
                    text, choose.choice(OPTIONS) if VERSIONS[name] == 5 else 0)
                step = "subscribe", name, text, choose.randrange(3) | options
            else:
                step = ("publish", name, choose.choice(TOPICS), b"m%d" % number * (roll < 0.9),
                        choose.randrange(3), choose.random() < 0.4)
            history.append(step)
            for side in sides:
                getattr(side, step[0])(*step[1:])
                if name in side.devices:
                    side.settle(name)
            for each in VERSIONS:
                got = [side.got.pop(each, []) for side in sides]
                count += len(got[0])
                # The standard leaves open how many copies overlapping subscriptions get.
                if len(filters[each]) > 1:
                    got = [{message[:2] for message in messages} for messages in got]
                self.assertEqual(sorted(got[0]), sorted(got[1]),
                                 (each, filters[each], history[-9:]))
        self.assertGreater(count, STEPS // 10)
        print(f"seed {SEED}: {STEPS} steps, {count} messages")


if __name__ == "__main__":
    unittest.main()
