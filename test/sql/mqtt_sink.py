"""Sinks that publish to MQTT devices, which may be offline."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import subprocess
import unittest

from lib import browser
from lib import case
from lib import command
from lib import leatd
from lib import masked
from lib import sinks
from lib.mqtt import device

WAIT_S = sinks.WAIT_S
OPTIONS = "connector = 'mqtt', start = 'earliest'"


class MqttCase(sinks.SinkCase):
    more = ""

    @classmethod
    def serve(cls, **options):
        cls.mqtt_port = leatd.free_port()
        cls.settings = f'mqtt {{ listen: "127.0.0.1:{cls.mqtt_port}" }}\n{cls.more}'
        super().serve(**options)

    def statement(self, select, more=""):
        return (f"SINK {self.name} INTO devices WITH ({OPTIONS}{more}) AS "
                f"SELECT {select} FROM {self.topic}")

    def create(self, select, more=""):
        self.rows("CREATE OR REPLACE " + self.statement(select, more))
        self.addCleanup(self.sql, f"DROP SINK {self.name}")

    def connect(self, name="a", **options):
        return self.enterContext(contextlib.closing(
            device.Device(self.mqtt_port, f"{self.topic}-{name}", **options)))


class DeliveryTest(MqttCase):
    more = "max_payload: 4096"

    def mosquitto(self, *words):
        done = subprocess.run(
            ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(self.mqtt_port), "-i", self.topic, "-c",
             "-q", "1", "-t", f"{self.topic}/+", "-F", "%q %t %p", *words],
            capture_output=True, text=True, timeout=WAIT_S, check=True)
        return done.stdout.splitlines()

    def test_mosquitto_gets_what_it_missed_while_it_was_offline(self):
        self.mosquitto("-E")
        self.put(range(1500))
        self.create(f"'{self.topic}.d' || (n % 3) AS _subject, n")
        self.await_status(state="running", lag=0, records_out=1500, target_kind="mqtt")
        self.server.restart(kill=True)
        self.assertEqual(self.mosquitto("-C", "1500"),
                         [f'1 {self.topic}/d{n % 3} {{"n":{n}}}' for n in range(1500)])

    def test_a_connected_subscriber_of_each_qos_gets_one_copy(self):
        devices = [self.connect(qos, clean=True).subscribe(f"{self.topic}/#", qos)
                   for qos in range(3)]
        self.put(range(3))
        self.create(f"'{self.topic}.x' AS _subject, 'stop ' || n AS _value")
        self.await_status(lag=0, records_out=3)
        self.put([3])
        for qos, each in enumerate(devices):
            self.assertEqual([(packet.qos, packet.payload) for packet in each.take(4)],
                             [(min(qos, 1), b"stop %d" % n) for n in range(4)])

    def test_kills_lose_no_message(self):
        self.connect().subscribe(f"{self.topic}/#", 1).leave()
        self.create(f"'{self.topic}.x' AS _subject, n AS _value")
        for first in range(0, 9000, 3000):
            self.put(range(first, first + 3000))
            self.server.restart(kill=True)
        returned, next_number = self.connect(), 0
        while next_number < 9000:
            number = int(returned.take(1)[0].payload)
            self.assertLessEqual(number, next_number)
            next_number += number == next_number

    def test_a_bad_subject_or_size_follows_on_error(self):
        bad = ["a b", "a.*", "a.>", "a.+", "a.#", "a..b", "a\r\nPUB b 0", "a\0", "", None,
               "a\1", "a\uffff",
               "$SYS.REQ.SERVER.PING", "$JS.API.INFO", f"kafka.{self.topic}", "a" * 5000]
        rows = [("first", "1"), *((subject, "x") for subject in bad), ("big", "x" * 5000),
                ("none", None), ("last", "2")]
        listener = self.connect(clean=True).subscribe("#", 1)
        self.send(self.topic, [(0, {"s": subject, "v": value}) for subject, value in rows[:2]])
        self.send(self.topic, [(0, {"s": "second", "v": "1"})])
        self.create("s AS _subject, v AS _value", ", on_error = 'pause'")
        self.await_reason("paused", "The _subject of the row")
        self.assertEqual(listener.take(1)[0].topic, "first")
        listener.sync()
        self.create("s AS _subject, v AS _value")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.send(self.topic, [(0, {"s": subject, "v": value}) for subject, value in rows[2:]])
        topics = [packet.topic for packet in listener.take(3)]
        self.assertEqual(topics, ["first", "second", "last"])
        self.await_letters("count(*)", [(len(bad) + 2,)])
        self.await_status(state="running", lag=0)

    def test_create_explains_what_is_missing(self):
        self.put([1])
        counts = self.statement("'a' || n AS _subject, count(*) AS c") + " GROUP BY n"
        for text, words in ((self.statement("n"), "needs a column _subject"),
                            (counts, "envelope = 'debezium'"),
                            (counts.replace(", start = 'earliest'", ""), "needs the option start"),
                            (self.statement("n", ", endpoint = 'x'"), "connector = 'postgres'")):
            self.assertIn(words, self.sql(f"CREATE {text}").error["message"])


class RightsTest(MqttCase):
    kafka = "anonymous: true"
    more = """accounts {
        SHOP { jetstream: enabled, users: [{ user: sue, password: s }] }
        SMALL { jetstream: { max_file: 64kb }, users: [{ user: max, password: m }] } }
      authorization { users: [{ user: ops, password: o },
        { user: eve, password: e, permissions: { publish: { deny: "cmd.theirs" } } }] }"""

    def create_as(self, user, subjects, value="'x'"):
        client = browser.Client(self.http_port, user, user[0])
        client.post(f"topics/create?topic={self.topic}&partitions=1")
        for subject in subjects:
            client.post(f"publish?topic={self.topic}", json.dumps({"s": subject}).encode())
        text = "CREATE " + self.statement(f"s AS _subject, {value} AS _value",
                                          ", on_error = 'pause'")
        status, body = client.post("sql", json.dumps({"sql": text}))
        self.assertEqual(status, 200, body)
        return client

    def test_a_message_needs_the_permission_of_the_creator(self):
        listener = self.connect(login=("ops", "o"), clean=True).subscribe("cmd/#", 1)
        self.create_as("eve", ["cmd.mine", "cmd.theirs"])
        self.assertEqual(listener.take(1)[0].topic, "cmd/mine")
        self.await_reason("paused", "may not publish")
        listener.sync()

    def test_a_message_stays_in_the_account_of_the_creator(self):
        others = [self.connect(qos, login=("ops", "o"), clean=True).subscribe("shop/#", qos)
                  for qos in range(2)]
        owners = [self.connect(qos, login=("sue", "s"), clean=True).subscribe("shop/#", qos)
                  for qos in range(2)]
        self.create_as("sue", ["shop.a"])
        self.assertEqual([each.take(1)[0].topic for each in owners], ["shop/a"] * 2)
        self.connect("sender", login=("ops", "o"), clean=True).publish("shop/b", b"")
        self.assertEqual([each.take(1)[0].topic for each in others], ["shop/b"] * 2)

    def test_full_queues_are_lag(self):
        self.connect(login=("max", "m")).subscribe("q/#", 1).leave()
        client = self.create_as("max", [f"q.{n}" for n in range(10)], "hex(zeroblob(5000))")
        status = json.dumps({"sql": "SELECT state, reason FROM sys.queries"})
        case.eventually(lambda: "storage is full" in str(client.post("sql", status)), WAIT_S, 0.05,
                        lambda: client.post("sql", status))
        returned, topics = self.connect(login=("max", "m")), set()
        while len(topics) < 10:
            topics.add(returned.take(1)[0].topic)
        self.assertEqual(topics, {f"q/{n}" for n in range(10)})


class AclTest(masked.MaskedCase):
    """The rules are those of all sinks whose target is not a topic."""

    settings = f'mqtt {{ listen: "127.0.0.1:{leatd.free_port()}" }}'

    def statement(self, name):
        return (f"SINK {name} INTO label WITH (connector = 'mqtt', start = 'latest', "
                f"on_error = 'pause') AS SELECT 'cmd' AS _subject, card FROM {name}_in")

    def create(self, name):
        self.leat("topic", "create", f"{name}_in")
        self.leat("produce", f"{name}_in", '{"card":"4111111111111234"}')
        self.leat("sql", f"CREATE {self.statement(name)}")

    def test_the_acls_of_the_sources_decide_who_may_change_a_sink(self):
        self.create("theirs")
        self.leat("acl", "allow", "ana", "all", "label")
        for statement in "ALTER SINK theirs PAUSE", "DROP SINK theirs":
            self.leat("sql", statement, user="ana", code=command.DENIED)
        self.leat("acl", "allow", "ana", "alter", "theirs_in")
        self.leat("sql", "DROP SINK theirs", user="ana")

    def test_a_masked_user_cannot_take_over_the_unsent_rows(self):
        self.create("cards")
        self.mask("cards_in", "card=last:4")
        self.leat("acl", "allow", "ana", "alter", "cards_in")
        refusal = self.leat("sql", f"CREATE OR REPLACE {self.statement('cards')}", user="ana",
                            code=command.DENIED)
        self.assertIn("in another form", refusal.err)
        self.assertIn("would then publish cards_in in clear", self.leat(
            "mask", "delete", "cards_in", "--yes", code=command.USAGE).err)
        self.leat("sql", "DROP SINK cards", user="ana")
        self.assertIn("would publish in clear", self.leat(
            "sql", f"CREATE {self.statement('cards')}", code=command.DENIED).err)
        for verb in "CREATE", "CREATE OR REPLACE":
            self.leat("sql", f"{verb} {self.statement('cards')}", user="ana")


class OffTest(sinks.SinkCase):
    def test_create_needs_mqtt(self):
        answer = self.sql(f"CREATE SINK {self.name} INTO devices WITH ({OPTIONS}) AS "
                          f"SELECT 'a' AS _subject, _value FROM {self.topic}")
        self.assertIn("MQTT is not configured", answer.error["message"])


if __name__ == "__main__":
    unittest.main()
