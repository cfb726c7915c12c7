#!/usr/bin/env python3
"""Streams lose no further data when files are damaged or descriptors or memory run out."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import os
import resource
import time
import unittest

from lib import batch
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import raw
from lib.nats_cases import backups
from lib.nats_cases.durable import WAIT_S
from lib.nats_cases.durable import fill
from lib.nats_cases.durable import make_consumer
from lib.nats_cases.durable import make_stream
from lib.nats_cases.durable import state


class Case(jetstream.StreamCase):
    """Each test gets its own server, because the damage is permanent."""

    def setUp(self):
        self.tearDownClass()
        self.http_port = leatd.free_port()
        type(self).config = f"http: 127.0.0.1:{self.http_port}\n"
        self.serve(cores=1)
        super().setUp()

    def http(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=WAIT_S)
        self.addCleanup(connection.close)
        return connection

    def health(self, query="", connection=None):
        connection = connection or self.http()
        connection.request("GET", f"/healthz{query}")
        answer = connection.getresponse()
        answer.read()
        return answer.status

    @contextlib.contextmanager
    def limited(self, kind, value):
        """Lowers a resource limit of the running server."""
        pid = self.server.process.pid
        limits = resource.prlimit(pid, kind)
        resource.prlimit(pid, kind, (value, limits[1]))
        try:
            yield
        finally:
            resource.prlimit(pid, kind, limits)

    def segment_with(self, text):
        path, = (path for path in self.server.data.glob("logs/*/*.log")
                 if text in path.read_bytes())
        return path

    def flip(self, text, last=False):
        """Flips a bit in the first or last record that contains `text`; returns a new client."""
        self.assertEqual(self.server.stop(), 0)
        path = self.segment_with(text)
        data = bytearray(path.read_bytes())
        data[data.rindex(text) if last else data.index(text)] ^= 1
        path.write_bytes(data)
        self.server.start()
        return self.client()

    def accept(self, stream):
        done = command.run(self.server.address, "topic", "accept-loss", stream, "--yes")
        self.assertEqual(done.code, command.OK, done)

    def said(self, words):
        return sum(words in line for line in self.server.lines)


@unittest.skipUnless(command.BINARY, "needs the leat binary")
class SourcePositions(Case):
    def limit_partitions(self, count):
        done = command.run(self.server.address, "config", "set", "broker", "default",
                           f"leat.partitions.max={count}")
        self.assertEqual(done.code, command.OK, done.err)

    def test_copies_stay_in_the_log_until_their_position_is_stored(self):
        client = self.client()
        make_stream(client, "O")
        client.must("STREAM.CREATE.S", {"name": "S", "sources": [{"name": "O"}]})
        self.limit_partitions(2)  # leaves no room for __jetstream
        fill(client, "O.a", 3)
        self.assertTrue(case.eventually(  # a get waits until the copy is durable
            lambda: "error" not in client.api("STREAM.MSG.GET.S", {"seq": 3}), WAIT_S))
        self.assertIn("error", client.api("STREAM.MSG.DELETE.S", {"seq": 3, "no_erase": True}))
        self.assertIn("error", client.api("STREAM.PURGE.S"))
        self.limit_partitions(100)
        # The purge also fails if it waits for a retry that began under the lower limit.
        self.assertTrue(case.eventually(
            lambda: "error" not in client.api("STREAM.PURGE.S"), WAIT_S))
        self.server.restart(kill=True)
        client = self.client()
        fill(client, "O.a", 1)
        self.assertTrue(case.eventually(lambda: state(client, "S")["last_seq"] > 3, WAIT_S))
        self.assertEqual([state(client, "S")[key] for key in ("first_seq", "last_seq")], [4, 4])


class DeletedIds(Case):
    @staticmethod
    def publish(client, name, *headers):
        return client.request("S.a", name, [("Nats-Msg-Id", name), *headers]).json()

    def test_the_ids_of_deleted_messages_survive_a_restart(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.a"], "retention": "interest",
                                        "duplicate_window": 3600 * 10**9})
        names = []
        for is_killed in True, False, True:
            names.append(f"id{len(names)}")
            self.assertEqual(self.publish(client, names[-1]), {"stream": "S", "seq": len(names)})
            if is_killed:
                client.must("STREAM.PURGE.S")  # waits until the log has lost the message
            self.server.restart(kill=is_killed)
            client = self.client()
            for seq, name in enumerate(names, 1):
                self.assertEqual(self.publish(client, name),
                                 {"stream": "S", "seq": seq, "duplicate": True})
        self.assertEqual(self.publish(client, "next", ("Nats-Expected-Last-Msg-Id", names[-1])),
                         {"stream": "S", "seq": 4})

    def test_the_ids_of_many_small_deletions_share_their_records(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.a"],
                                        "duplicate_window": 3600 * 10**9})
        names = [f"{number:0300}" for number in range(40)]
        for name in names:
            self.publish(client, name)
            client.must("STREAM.PURGE.S")
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual([self.publish(client, name)["seq"] for name in names], list(range(1, 41)))

    def test_many_ids_are_merged_with_those_of_the_log(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.a"],
                                        "duplicate_window": 3600 * 10**9})
        messages = [("S.a", "", [("Nats-Msg-Id", f"{number:01000}")]) for number in range(1200)]
        client.burst(messages)
        client.must("STREAM.MSG.DELETE.S", {"seq": 1199, "no_erase": True})
        client.must("STREAM.PURGE.S", {"seq": 600})
        self.publish(client, "last")
        self.server.restart(kill=True)
        client = self.client()
        answers = [json.loads(answer)["seq"] for answer in client.burst(messages)]
        self.assertEqual(answers, list(range(1, 1201)))
        self.assertEqual(self.publish(client, "last")["seq"], 1201)


class ConsumerRecords(Case):
    def test_the_streams_wait_for_records_that_cannot_be_read(self):
        client = self.client()
        make_stream(client, "W", retention="workqueue")
        make_consumer(client, "W", "billing", durable_name="billing")
        self.assertEqual(self.server.stop(), 0)
        path = self.segment_with(b"billing")
        saved = path.rename(self.server.folder / "saved")
        path.mkdir()  # every read fails, and nothing is missing
        self.server.start()
        case.eventually(lambda: self.said("JetStream consumers cannot be read") > 1
                        or self.said("starting without it"), WAIT_S)
        self.assertFalse(self.said("starting without it"))
        self.assertEqual(self.health(), 503)
        self.server.kill()
        path.rmdir()
        saved.rename(path)
        self.server.start()
        self.assertEqual(state(self.client(), "W")["consumer_count"], 1)
        self.assertFalse(self.said("stored consumers are damaged"))

    def test_retention_waits_for_a_confirmation(self):
        client = self.client()
        for name, retention in (("I", "interest"), ("W", "workqueue")):
            make_stream(client, name, retention=retention)
        make_consumer(client, "I", "billing", durable_name="billing", filter_subject="I.a")
        make_consumer(client, "W", "worker", durable_name="worker")
        fill(client, "I.a", 10)
        fill(client, "W.a", 3)
        client = self.flip(b"billing")
        self.assertEqual(state(client, "I")["consumer_count"], 0)
        fill(client, "I.b", 2)
        client.request(client.pull("W", "worker", 1)[0][0].reply, "+ACK")
        make_stream(client, "NEW", retention="interest")
        make_consumer(client, "NEW", "auditor", filter_subject="NEW.a")
        fill(client, "NEW.b", 1)

        def counts():
            return [state(client, name)["messages"] for name in ("I", "W", "NEW")]
        self.assertEqual(counts(), [12, 3, 0])
        self.assertTrue(case.eventually(lambda: self.said("$JS.API.STREAM.CONFIRM.I"), WAIT_S))
        self.assertEqual((self.health(), self.health("?account=$G&stream=I")), (200, 503))
        if command.BINARY:  # The ThreadSanitizer build has no leat binary.
            advice = command.run(self.server.address, "doctor").out
            self.assertIn("STREAM.CONFIRM", advice)
            self.assertNotIn("topic trim", advice)
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual(counts(), [12, 3, 0])

        make_consumer(client, "I", "billing", durable_name="billing", filter_subject="I.a")
        for name in ("I", "W"):
            self.assertTrue(client.must(f"STREAM.CONFIRM.{name}")["success"])
        for restarts in (False, True):
            if restarts:
                self.server.restart(kill=True)
                client = self.client()
            fill(client, "I.b", 1)
            fill(client, "NEW.b", 1)
            case.eventually_equal(counts, [10, 2, 0], WAIT_S)
            self.assertEqual(self.health("?account=$G&stream=I"), 200)

        fill(client, "NEW.a", 4)
        client = self.flip(b"auditor")  # an earlier confirmation does not cover new damage
        self.assertEqual(counts(), [10, 2, 4])

    def test_the_last_group_of_the_journal_had_a_consumer(self):
        client = self.client()
        make_stream(client, "I", retention="interest")
        make_consumer(client, "I", "first", durable_name="first")
        fill(client, "I.a", 3)
        self.server.restart()
        make_consumer(self.client(), "I", "second", durable_name="second")
        self.server.kill()
        for path in self.server.data.glob("journal/*.jnl"):
            path.write_bytes(path.read_bytes().replace(b'"second"', b'"recond"'))
        self.server.start()
        client = self.client()
        self.assertEqual(state(client, "I")["consumer_count"], 1)
        for message in client.pull("I", "first", 3, WAIT_S)[0]:
            client.request(message.reply, "+ACK")
        self.assertEqual(state(client, "I")["messages"], 3)
        for _ in range(2):  # the damaged file is gone by then
            self.server.restart()
        client = self.client()
        self.assertEqual(state(client, "I")["messages"], 3)
        self.assertEqual(self.health("?account=$G&stream=I"), 503)
        self.assertTrue(client.must("STREAM.CONFIRM.I")["success"])
        self.server.restart()
        client = self.client()
        self.assertTrue(case.eventually(lambda: state(client, "I")["messages"] == 0, WAIT_S))

    def restore(self, is_whole):
        client = self.client()
        about, packed = backups.recorded("2.15")
        subject = client.must("STREAM.RESTORE.ORDERS", about)["deliver_subject"]
        client.request(subject, packed)
        if is_whole:
            self.assertNotIn("error", client.request(subject).json())
        return about["state"]["messages"]

    def test_a_doubtful_restore_is_kept_but_not_served(self):
        count = self.restore(is_whole=True)
        self.flip(b".restoring", last=True)
        for _ in range(2):
            self.assertEqual(self.client().api("STREAM.INFO.ORDERS")["error"]["err_code"], 10118)
            self.assertEqual((self.health(), self.health("?account=$G&stream=ORDERS")), (200, 503))
            with raw.Client(self.server.port) as kafka:
                self.assertNotEqual(kafka.fetch("ORDERS", 0, 0)[0], 0)
            self.server.restart()
        self.assertTrue(self.client().must("STREAM.CONFIRM.ORDERS")["success"])
        for _ in range(2):
            self.assertEqual(state(self.client(), "ORDERS")["messages"], count)
            self.server.restart()

    def test_a_doubtful_restore_can_be_repeated(self):
        self.restore(is_whole=True)
        self.assertTrue(self.flip(b".restoring", last=True).must("STREAM.DELETE.ORDERS")["success"])
        count = self.restore(is_whole=True)
        self.assertEqual(state(self.client(), "ORDERS")["messages"], count)

    def test_earlier_damage_does_not_keep_an_interrupted_restore(self):
        make_stream(self.client(), "S")
        make_consumer(self.client(), "S", "second", durable_name="second")
        self.server.kill()
        for path in self.server.data.glob("journal/*.jnl"):
            path.write_bytes(path.read_bytes().replace(b'"second"', b'"recond"'))
        self.server.start()
        self.restore(is_whole=False)
        self.server.restart(kill=True)
        self.assertEqual(self.client().must("STREAM.NAMES")["streams"], ["S"])


@unittest.skipUnless(command.BINARY, "needs the leat binary")
class Messages(Case):
    def test_consumers_wait_at_a_damaged_batch(self):
        """The stream is large enough for a checkpoint, which still lists the damaged messages."""
        client = self.client()
        make_stream(client, "S")
        for part, count in (("before", 100), ("victim", 1), ("after", 10_000)):
            client.send(f"PUB S.a {len(part)}\r\n{part}\r\n".encode() * (count - 1))
            client.request("S.a", part)
        client = self.flip(b"victim")
        make_consumer(client, "S", "pull", ack_policy="none")
        messages, _ = client.pull("S", "pull", 100, WAIT_S)
        self.assertEqual(client.pull("S", "pull", 1, 0.2)[0], [])
        case.eventually(lambda: self.said("leat topic accept-loss S 100-100 -p 0"), WAIT_S)
        self.accept("S")
        messages += client.pull("S", "pull", 100, WAIT_S)[0]
        numbers = [[int(token) for token in message.reply.split(".")[-4:-2]]
                   for message in messages]
        self.assertEqual(numbers, [[seq + (seq > 100), seq] for seq in range(1, 201)])
        self.assertEqual(state(client, "S")["messages"], 10_100)

    def test_a_damaged_range_displaces_no_intact_message(self):
        """All but the last of the damaged messages had been replaced."""
        client = self.client()
        make_stream(client, "S", max_msgs=10, max_msgs_per_subject=1)
        client.request("S.old", "kept")
        client.send(b"PUB S.busy 6\r\nvictim\r\n" * 50)
        client.request("S.busy", "victim")
        client.request("S.new", "after")
        self.assertEqual(self.server.stop(), 0)
        path = self.segment_with(b"victim")
        path.write_bytes(path.read_bytes().replace(b"victim", b"VICTIM"))
        self.server.start()
        client = self.client()
        client.request("S.new", "later")
        self.assertEqual(state(client, "S")["first_seq"], 1)

    def test_a_get_removes_a_lost_message_from_the_index(self):
        """Readers and conditional publishers then agree on the last message of its subject."""
        client = self.client()
        make_stream(client, "S", allow_direct=True)
        for subject, body in (("S.two", "older"), ("S.two", "victim-1"), ("S.one", "victim-2")):
            client.request(subject, body)
        client.send(b"PUB S.a 5\r\nafter\r\n" * 10_000)
        client.request("S.a", "after")
        self.flip(b"victim-1")
        client = self.flip(b"victim-2")
        self.assertEqual(state(client, "S")["messages"], 10_004)
        for subject in "S.two", "S.one":
            self.assertIn("accept-loss", client.request(f"$JS.API.DIRECT.GET.S.{subject}").status)
        self.accept("S")
        self.assertEqual(client.request("$JS.API.DIRECT.GET.S.S.two").data, b"older")
        self.assertIn("error", client.api("STREAM.MSG.GET.S", {"last_by_subj": "S.one"}))
        for subject, last in (("S.two", "1"), ("S.one", "0")):
            answer = client.request(subject, "new", [("Nats-Expected-Last-Subject-Sequence", last)])
            self.assertNotIn("error", answer.json())


class Shortage(Case):
    def test_stream_is_online_again_with_descriptors(self):
        """A topic becomes a stream, which opens its log for the first time since the restart."""
        self.make_topic(name="T")
        records = batch.build([(None, b"x")], int(time.time() * 1000))
        self.assertEqual(self.raw().produce("T", 0, records)[0], 0)
        self.server.restart()
        client, connection = self.client(), self.http()
        make_stream(client, "OTHER")  # opens the files of the catalogue
        self.assertEqual(self.health(connection=connection), 200)
        with self.limited(resource.RLIMIT_NOFILE, 3):
            answer = client.api("STREAM.CREATE.T", {"name": "T", "subjects": ["t"],
                                                    "metadata": {"leat.adopt": "true"}})
            self.assertEqual(answer["error"]["description"], "stream is offline")
            self.assertEqual(client.request("t").json()["error"]["err_code"], 10194)
            messages, status = client.pull("T", "c", 1)
            self.assertEqual((messages, status[:3]), ([], "503"))
            self.assertEqual(self.health(connection=connection), 503)
        self.assertTrue(case.eventually(lambda: self.health(connection=connection) == 200, WAIT_S))
        self.assertEqual(client.request("t").json()["seq"], 2)

    def test_removal_that_failed_does_not_succeed_when_repeated(self):
        client = self.client()
        make_stream(client, "S")
        fill(client, "S.a", 5)
        fill(client, "S.b", 5)
        with self.limited(resource.RLIMIT_FSIZE, 0):
            for _ in range(2):
                purge = client.api("STREAM.PURGE.S", {"filter": "S.b"})
                self.assertEqual(purge.get("error", {}).get("err_code"), 10110, purge)
                delete = client.api("STREAM.MSG.DELETE.S", {"seq": 3})
                self.assertEqual(delete["error"]["err_code"], 10057, delete)
        self.server.kill()


class Memory(Case):
    memory = "32mib"

    def test_refused_publishes_are_not_stored(self):
        client = self.client()
        make_stream(client, "S")
        sid = client.subscribe("answers")
        stored, errors = 0, []
        while not errors:
            for _ in range(100):
                client.publish(f"S.{os.urandom(1500).hex()}", reply="answers")
            answers = [json.loads(client.next(sid).data) for _ in range(100)]
            errors = [answer for answer in answers if "error" in answer]
            stored += len(answers) - len(errors)
        self.server.restart(kill=True)
        self.assertEqual(state(self.client(), "S")["messages"], stored)


class ShortOfMemory(Case):
    def test_a_stream_waits_until_its_consumers_fit(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S"})
        # Short keys take much more memory than their text.
        metadata = {f"{key:04x}": "" for key in range(8000)}
        for number in range(90):
            client.must(f"CONSUMER.CREATE.S.C{number}", {"stream_name": "S", "config": {
                "durable_name": f"C{number}", "metadata": metadata}})
        plenty = self.server.memory
        self.server.memory = "32mib"
        self.server.restart()
        self.assertEqual(self.client().api("CONSUMER.NAMES.S").get("error", {}).get("err_code"),
                         10118)
        self.assertNotIn("cannot be restored", "".join(self.server.lines))
        self.assertEqual(self.health(), 503)
        self.server.memory = plenty
        self.server.restart()
        self.assertEqual(self.client().must("CONSUMER.NAMES.S")["total"], 90)


if __name__ == "__main__":
    unittest.main()
