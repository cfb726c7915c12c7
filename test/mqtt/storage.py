"""An acknowledged MQTT message is in its stream or topic."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import unittest

from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib.mqtt import client
from lib.mqtt import device


def stream_state(nats, name):
    """Waits until the stream has a leader."""
    def read():
        with contextlib.suppress(jetstream.NoAnswer, ValueError):
            return nats.api(f"STREAM.INFO.{name}").get("state")
        return None
    return case.eventually(read, device.TIMEOUT_S)


class StorageTest(client.Case):
    config = "jetstream {}"

    def bind(self, name, *settings):
        self.leat("topic", "create", name, "-c", f"nats.subjects={name}.>", *settings)

    def stream(self, name, **config):
        nats = self.nats()
        nats.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
        leatd.settle()
        return nats

    def records(self, topic, form="%k %v"):
        return self.leat("consume", topic, "-e", "-f", form + "\\n").splitlines()

    def test_one_publish_is_a_message_a_record_and_a_row(self):
        self.bind("site")
        nats, sid = self.listen("site.>")
        readers = [self.connect().subscribe("site/+/temp", qos) for qos in (0, 1)]
        sender = self.connect()
        for qos in 0, 1, 2:
            sender.publish(f"site/{qos}/temp", b'{"c":%d}' % qos, qos, user=[("unit", "C")])
            for reader in readers:
                self.assertEqual(reader.next().topic, f"site/{qos}/temp")
            self.assertEqual(nats.next(sid).subject, f"site.{qos}.temp")
        self.assertEqual(self.records("site"),
                         [f'site.{qos}.temp {{"c":{qos}}}' for qos in range(3)])
        self.assertRegex(self.records("site", "%h")[2], r"unit\W+C.*Mqtt-Message-Id")
        self.assertEqual(json.loads(self.leat(
            "sql", "SELECT count(*) AS n, sum(c) AS total FROM site", "--format", "json")),
            [{"n": 3, "total": 3}])
        command.run(self.kafka, "produce", "site", "-k", "site.9.temp", stdin="from Kafka\n")
        self.assertEqual([each.next()[-2:] for each in readers],
                         [("site/9/temp", b"from Kafka")] * 2)
        self.assertEqual([each.subject for each in [nats.next(sid), *nats.settle()]],
                         ["site.9.temp"])

    def test_acknowledged_messages_survive_a_kill(self):
        self.bind("kept")
        self.stream("S", no_ack=True)
        for is_kill in False, True:
            for version, qos in (4, 1), (5, 2):
                sender = self.connect(version=version)
                for number in range(100):
                    sender.post(("kept/a", "S/a")[number % 2], qos=qos, packet_id=number + 1)
                self.assertEqual([sender.receive()[1:3] for _ in range(100)],
                                 [(number + 1, 0) for number in range(100)])
            self.server.restart(kill=is_kill)
        self.assertEqual(stream_state(self.nats(), "S")["messages"], 200)
        self.assertEqual(len(self.records("kept")), 200)

    def test_a_repeated_message_with_qos_2_is_stored_once(self):
        self.bind("once")
        nats = self.stream("ONCE")
        sender = self.connect("repeater", version=4, clean=False)
        for packet_id, topic in enumerate(("once/a", "ONCE/a"), 1):
            body = device.string(topic) + bytes([0, packet_id])
            sender.socket.sendall(b"".join(bytes([first, len(body)]) + body
                                           for first in (0x34, 0x3C)))
            self.assertEqual([sender.expect(device.PUBREC).id for _ in range(2)], [packet_id] * 2)
        sender.sync()
        sender = self.connect("repeater", version=4, clean=False)
        for packet_id, topic in enumerate(("once/a", "ONCE/a"), 1):
            sender.publish(topic, qos=2, packet_id=packet_id)
        self.assertEqual((len(self.records("once")), stream_state(nats, "ONCE")["messages"]),
                         (1, 1))

    def test_a_refused_message_is_not_acknowledged(self):
        self.bind("small", "-c", "max.message.bytes=200")
        self.stream("FULL", max_msgs=1, discard="new")
        sender = self.connect()
        self.assertEqual(sender.publish("FULL/a"), 0)
        for topic, reason in ("FULL/a", client.QUOTA), ("small/a", client.REFUSED):
            for qos in 1, 2:
                self.assertEqual(sender.publish(topic, b"x" * 300, qos), reason)
        for qos in 1, 2:
            old = self.connect(version=4)
            old.post("FULL/a", qos=qos)
            self.assertIsNone(old.ending())
        self.expect_log("message not stored: maximum messages exceeded")
        self.assertEqual(sender.publish("small/a", qos=2), 0)

    def test_an_old_device_keeps_a_message_until_it_can_be_stored(self):
        def packet(topic, qos, packet_id, size):
            body = device.string(topic) + bytes([0, packet_id]) + b"x" * size
            return bytes([0x30 | qos << 1]) + device.varint(len(body)) + body

        self.bind("tiny", "-c", "max.message.bytes=200")
        nats = self.stream("TINY", max_msg_size=200)
        cases = [(topic, qos) for topic in ("tiny/a", "TINY/a") for qos in (1, 2)]
        for topic, qos in cases:
            old = self.connect(f"{topic}{qos}", version=4, clean=False)
            old.socket.sendall(packet(topic, qos, 1, 300) + packet(topic, qos, 2, 1))
            if qos == 1:
                self.assertEqual(old.receive()[:2], (device.PUBACK, 2))
            self.assertRaises(ConnectionError, old.receive)
        self.expect_log("client=TINY/a2")
        self.leat("topic", "config", "tiny", "max.message.bytes=2000")
        nats.must("STREAM.UPDATE.TINY", {"name": "TINY", "subjects": ["TINY.>"]})
        leatd.settle()
        for topic, qos in cases:
            old = self.connect(f"{topic}{qos}", version=4, clean=False)
            self.assertEqual(old.publish(topic, b"x" * 300, qos, packet_id=1), 0)
        self.assertEqual([len(each) for each in self.records("tiny", "%v")], [1, 300, 300])
        self.assertEqual(stream_state(nats, "TINY")["messages"], 3)

    def test_a_response_topic_gets_no_puback(self):
        self.stream("ASK")
        self.bind("asked")
        asker, responder = self.connect().subscribe("back", 0), self.connect().subscribe("+/q", 0)
        for topic in "ASK/q", "asked/q":
            for qos in 0, 1:
                asker.publish(topic, qos=qos, response="back")
                asker.publish(topic.replace("/q", "/barrier"))
                responder.post(responder.next().properties["response"], b"answer")
                self.assertEqual(asker.next().payload, b"answer")

    def test_a_will_is_stored(self):
        self.bind("wills")
        nats = self.stream("WILLS")
        for topic in "wills/a", "WILLS/a":
            self.connect(will=topic).close()
        case.eventually_equal(lambda: self.records("wills"), ["wills.a gone"], device.TIMEOUT_S)
        case.eventually_equal(lambda: stream_state(nats, "WILLS")["messages"], 1, device.TIMEOUT_S)
        stored = nats.must("STREAM.MSG.GET.WILLS", {"seq": 1})["message"]
        self.assertEqual(base64.b64decode(stored["data"]), b"gone")

    def test_the_subject_of_a_topic(self):
        self.leat("topic", "create", "plain")
        reader = self.connect().subscribe("kafka/plain/+", 0)
        self.assertEqual(self.connect().publish("kafka/plain", b"direct"), 0)
        self.assertEqual(reader.next()[-2:], ("kafka/plain/0", b"direct"))
        self.assertEqual(self.records("plain", "%v"), ["direct"])


if __name__ == "__main__":
    unittest.main()
