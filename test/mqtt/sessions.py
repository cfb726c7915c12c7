"""MQTT sessions, queues and retained messages across restarts, and at their limits."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import unittest
import urllib.request

from lib import api
from lib import case
from lib import command
from lib import jetstream
from lib.mqtt import device
from lib.mqtt.sessions import SessionsCase

TOPIC_AUTHORIZATION_FAILED = 29
QUOTA_EXCEEDED = 0x97


class RestartTest(SessionsCase):
    def test_queues_retained_messages_and_wills_survive_a_kill(self):
        self.serve()
        self.connect("old", version=4).subscribe("t/#", 1).leave()
        sender = self.connect("sender", will=("t/will", b"gone", 0))
        sender.publish("t/1", b"one", retain=True)
        sender.publish("t/2", b"two", retain=True)
        sender.publish("t/2", b"", retain=True)
        self.server.restart(kill=True)
        old = self.connect("old", version=4)
        self.assertTrue(old.connack.is_present)
        self.assertEqual([each.payload for each in old.take(4)], [b"one", b"two", b"", b"gone"])
        new = self.connect("new").subscribe("t/+", 1)
        self.assertEqual([(each.payload, each.is_retained) for each in new.take(1)],
                         [(b"one", True)])
        new.sync()

    def test_each_step_of_qos_2_survives_a_kill(self):
        self.serve()
        reader = self.connect("reader").subscribe("t", 2)
        self.connect("sender").publish("t", b"once", 2, 7)
        first = reader.expect(device.PUBLISH)
        self.server.restart(kill=True)
        sender, reader = self.connect("sender"), self.connect("reader")
        sender.publish("t", b"once", 2, 7)
        self.assertEqual(reader.receive(), first._replace(is_duplicate=True))
        reader.acknowledge(device.PUBREC, first.id)
        reader.expect(device.PUBREL)
        sender.acknowledge(device.PUBREL, 7)
        self.assertEqual(sender.expect(device.PUBCOMP).reason, 0)
        self.server.restart(kill=True)
        reader = self.connect("reader")
        self.assertEqual(reader.expect(device.PUBREL).id, first.id)
        self.connect("sender").publish("t", b"next", 2, 7)
        self.assertEqual(reader.expect(device.PUBLISH).payload, b"next")

    def test_a_backlog_larger_than_the_memory_outlasts_the_cleaning_of_the_log(self):
        self.serve(memory="64m")
        payload = bytes(range(256)) * 400
        self.connect("slow").subscribe("kept/+", 1).leave()
        topics = [f"kept/{index}" for index in range(700)]
        self.publish_many(topics, payload)
        self.publish_many(["replaced"] * 1200, payload, retain=True)
        self.server.restart(kill=True)
        self.wait_loaded()
        packets = self.connect("slow").take(len(topics))
        self.assertEqual([each.topic for each in packets], topics)
        self.assertEqual({each.payload for each in packets}, {payload})

    def test_a_wildcard_gets_all_of_many_retained_messages(self):
        self.serve("leat_max_queued: 10")
        topics = [f"r/{index:05}" for index in range(10000)]
        self.publish_many(topics, b"x" * 200, retain=True)
        self.server.restart()
        for qos in 0, 1:
            packets = self.connect(f"reader{qos}").subscribe("r/#", qos).take(len(topics))
            self.assertEqual([each.topic for each in packets], topics)


class LimitsTest(SessionsCase):
    def test_the_queues_of_offline_sessions_lock_nobody_out(self):
        self.serve(memory="32mib")
        for index in range(400):
            self.connect(f"display-{index}").subscribe("prices/#", 1).leave()
        accepted = 0
        for is_restarted in False, True:
            sender = self.connect("sender")  # a known session after the restart
            while True:
                for index in range(50):
                    sender.send_message("prices/1", b"21.5", 1, index + 1)
                reasons = [sender.expect(device.PUBACK).reason for _ in range(50)]
                accepted += reasons.count(0)
                if QUOTA_EXCEEDED in reasons:
                    break
            sender.leave()
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/healthz") as page:
                self.assertEqual(page.status, 200)
            with api.Client(self.server.port) as kafka:
                self.assertEqual(kafka.api_versions()[0], 0)
            self.assertEqual(self.table("list")[0]["queued"], accepted)
            if not is_restarted:
                self.server.restart(kill=True)
                case.eventually(lambda: self.leat("list").code == 0, 60 * case.SLOWER)
        self.assertEqual(len(self.connect("display-0").take(accepted)), accepted)
        for index in range(1, 60):
            request = urllib.request.Request(
                f"http://127.0.0.1:{self.http_port}/api/v1/mqtt/sessions/delete"
                f"?client=display-{index}", b"", {"Content-Type": "application/json"})
            urllib.request.urlopen(request).close()
        self.assertEqual(self.connect("new").publish("prices/1", b"22"), 0)

    def test_leat_lists_and_deletes_sessions_and_a_full_queue_is_reported(self):
        self.serve("leat_max_queued: 3")
        self.connect("a b&c").subscribe("t/+", 1).subscribe("$share/g/t/0", 1).leave()
        self.publish_many([f"t/{index}" for index in range(5)], b"x")
        self.assertEqual([(each["client_id"], each["connected"], each["queued"])
                          for each in self.table("list")],
                         [("a b&c", False, 3), ("sender", True, 0)])
        self.assertEqual(self.table("groups"),
                         [{"filter": "$share/g/t/0", "members": 1, "queued": 1}])
        self.assertEqual(self.table("list", "--account", "other"), [])
        case.eventually(lambda: "reached leat_max_queued" in self.server.tail(), device.TIMEOUT_S)
        back = self.connect("a b&c")
        self.assertEqual([each.topic for each in back.take(4)], ["t/2", "t/3", "t/4", "t/0"])
        self.assertEqual(self.leat("delete", "a b&c", "--yes").code, command.OK)
        self.assertEqual(back.expect(device.DISCONNECT).reason, 0x98)
        self.assertEqual(self.leat("delete", "a b&c", "--yes").code, command.NOT_FOUND)
        self.server.restart(kill=True)
        self.assertFalse(self.connect("a b&c").connack.is_present)

    def test_dropped_messages_are_counted(self):
        self.serve("leat_max_queued: 3")
        self.connect("away").subscribe("t", 1).leave()
        self.publish_many(["t"] * 5, b"x")
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics") as response:
            self.assertIn("\nleat_mqtt_queue_drops_total 2\n", response.read().decode())

    def test_leat_pages_through_the_longest_identifiers(self):
        self.serve()
        names = [f"{index:04}" + "ü" * 510 for index in range(250)]
        for name in names:
            self.connect(name, clean=True).leave()
        self.assertEqual([each["client_id"] for each in self.table("list")], names)
        self.assertEqual(self.leat("delete", names[0], "--yes").code, command.OK)
        with contextlib.closing(device.Device(self.port, names[1] + "x")) as refused:
            self.assertEqual(refused.connack.reason, 0x85)

    def test_accounts_have_their_own_state_and_storage_limit(self):
        self.serve(config="kafka { anonymous: true }\njetstream {}\naccounts {\n"
                   "A { users: [{user: a, password: a}], jetstream { max_file: 2500 } }\n"
                   "B { users: [{user: b, password: b}] }\n}")
        a, b = (self.connect("same", login=(name, name)) for name in "ab")
        self.assertEqual([a.publish(f"t/{index}", b"x" * 1000, retain=True) >= 0x80
                          for index in range(3)], [False, False, True])
        b.subscribe("#", 1).sync()

    def test_clients_cannot_read_the_topic(self):
        self.serve(config="jetstream {}")
        self.connect("sender").publish("t", b"secret", retain=True)
        with contextlib.closing(jetstream.Client(self.server.nats_port)) as nats:
            stream = nats.must("STREAM.CREATE.__mqtt", {"name": "__mqtt"})
        self.assertEqual(stream["state"]["messages"], 0)
        with contextlib.closing(api.Client(self.server.port)) as kafka:
            listed = kafka.ask("Metadata", topics=None)["topics"]
            self.assertNotIn("__mqtt", [each["name"] for each in listed])
            (topic,) = kafka.ask("Fetch", 11, replica_id=-1, max_bytes=1 << 20, topics=[
                {"topic": "__mqtt", "partitions": [{"partition": 0, "fetch_offset": 0,
                                                    "partition_max_bytes": 1 << 20}]}])["responses"]
        self.assertEqual(topic["partitions"][0]["error_code"], TOPIC_AUTHORIZATION_FAILED)
        for words in (("sql", 'SELECT * FROM "__mqtt"', "--http", f"127.0.0.1:{self.http_port}"),
                      ("topic", "delete", "__mqtt", "--yes"),
                      ("config", "set", "topic", "__mqtt", "retention.ms=1")):
            self.assertIn(command.run(self.server.address, *words).code,
                          (command.DENIED, command.NOT_FOUND), words)


if __name__ == "__main__":
    unittest.main()
