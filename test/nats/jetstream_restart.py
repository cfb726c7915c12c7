#!/usr/bin/env python3
"""Streams are unchanged after a clean stop or kill -9; large ones load from checkpoints."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import struct
import unittest

from lib import case
from lib import jetstream

MESSAGES = 12_000  # smaller streams have no checkpoint
SUBJECTS = 700
HOUR_NS = 3600 * 10**9


class Restart(jetstream.StreamCase):
    def fill(self, client, name, **config):
        client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
        subject = f"{name}.%d"
        for start in range(0, MESSAGES, 1000):
            for number in range(start, start + 1000):
                client.publish(subject % (number % SUBJECTS), str(number),
                               [("Nats-Msg-Id", str(number))] if number % 10 == 0 else [])
            client.flush()
        client.request(subject % 0, "last")

    def see(self, client):
        """Returns the state of all streams and consumers as clients see it."""
        seen = {}
        for name in client.must("STREAM.NAMES")["streams"]:
            info = client.must(f"STREAM.INFO.{name}", {"subjects_filter": ">", "deleted_details":
                                                       True})
            seen[name] = info["config"], info["state"]
            for consumer in client.must(f"CONSUMER.LIST.{name}")["consumers"]:
                consumer.pop("ts")
                for position in ("delivered", "ack_floor"):
                    consumer[position].pop("last_active", None)  # stored in milliseconds
                seen[name, consumer["name"]] = consumer
        return seen

    def checkpoints(self):
        return len(list((self.server.data / "indexes").iterdir()))

    def test_large_streams(self):
        client = self.client()
        self.fill(client, "limits", max_msgs_per_subject=17, allow_msg_ttl=True, max_age=HOUR_NS,
                  allow_msg_schedules=True)
        self.fill(client, "queue", retention="workqueue")
        for name in ("limits", "queue"):
            client.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
                "name": "c", "durable_name": "c", "ack_policy": "explicit"}})
        for size in (233, 1000, 3000):
            client.request(f"limits.{'s' * size}", str(size))
        client.must("STREAM.PURGE.limits", {"filter": "limits.3"})
        client.must("STREAM.MSG.DELETE.limits", {"seq": 9000})
        client.request("limits.1", "x", [("Nats-TTL", "1h")])
        client.request("limits.1", "x", [("Nats-TTL", "never")])
        client.request("limits.plan", "x", [("Nats-Schedule", "@at 2099-01-01T00:00:00Z"),
                                            ("Nats-Schedule-Target", "limits.1")])
        messages, _ = client.pull("queue", "c", 500)
        for message in messages:
            client.request(message.reply, "+ACK")
        before = self.see(client)
        self.assertEqual(before["queue"][1]["messages"], MESSAGES + 1 - 500)
        for kill in (False, False, True, False):
            self.server.restart(kill=kill)
            client = self.client()
            self.assertEqual(self.see(client), before, kill)
            self.assertEqual(self.checkpoints(), 2)
            repeat = client.request("queue.0", "", [("Nats-Msg-Id", "11990")]).json()
            self.assertEqual(repeat, {"stream": "queue", "seq": 11991, "duplicate": True})
        again = client.request("limits.new", "x").json()
        self.assertEqual(again["seq"], before["limits"][1]["last_seq"] + 1)
        # This succeeds only if the message is still known as a schedule.
        end = client.request("limits.end", "", [("Nats-Scheduler", "limits.plan"),
                                                ("Nats-Schedule-Next", "purge")]).json()
        self.assertEqual(end, {"stream": "limits", "seq": again["seq"] + 1})

    def test_many_deletions_cause_a_checkpoint(self):
        """Their records stay in memory until then, although no new message makes one due."""
        folder = self.server.data / "indexes"
        self.fill(self.client(), "sparse")
        self.server.restart()
        client = self.client()
        self.see(client)  # opens all streams
        # The name of a checkpoint ends with a dash until it is verified.
        case.eventually(lambda: not list(folder.glob("*-")), 60 * case.SLOWER)

        def contents():
            return {path.read_bytes() for path in folder.iterdir()}
        before = contents()
        for seq in range(2, 1100):
            client.must("STREAM.MSG.DELETE.sparse", {"seq": seq, "no_erase": True})
        self.assertTrue(case.eventually(lambda: contents() != before, 60 * case.SLOWER))
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual(client.must("STREAM.INFO.sparse")["state"]["messages"], MESSAGES - 1097)
        client.must("STREAM.DELETE.sparse")

    def test_deletions_wait_for_the_removal_of_an_unusable_checkpoint(self):
        folder = self.server.data / "indexes"
        self.fill(self.client(), "stuck")
        self.server.stop()
        # A directory under a checkpoint's name can be neither read nor unlinked.
        obstacles = [folder / f"{path.name[:32]}----" for path in folder.iterdir()]
        for path in obstacles:
            path.mkdir()
        self.server.start()
        client = self.client()
        answer = client.api("STREAM.MSG.DELETE.stuck", {"seq": 5, "no_erase": True})
        for path in obstacles:
            path.rmdir()
        self.assertIn("error", answer)
        client.must("STREAM.MSG.DELETE.stuck", {"seq": 7, "no_erase": True})
        self.server.restart(kill=True)
        client = self.client()
        state = client.must("STREAM.INFO.stuck", {"deleted_details": True})["state"]
        self.assertEqual(state["deleted"], [5, 7])
        client.must("STREAM.DELETE.stuck")

    def bytes_read(self):
        """Returns the bytes that the server has read through system calls since it started."""
        with open(f"/proc/{self.server.process.pid}/io", encoding="ascii") as file:
            return int(file.readline().split()[1])

    def test_the_log_is_not_read(self):
        """Startup reads only the part of the log after the checkpoint."""
        client = self.client()
        client.must("STREAM.CREATE.long", {"name": "long", "subjects": ["long.>"]})
        payload = "x" * 1000
        for start in range(0, 40_000, 1000):
            client.send("".join(f"PUB long.{number % SUBJECTS} 1000\r\n{payload}\r\n"
                                for number in range(start, start + 1000)).encode())
            client.flush()
        client.request(f"long.{'r' * 3000}", "a subject that is long, too")
        self.server.restart()
        client = self.client()
        for number in range(200):
            client.request(f"long.{number}", "y")
        read = []
        for has_checkpoint in (True, False):
            self.server.kill()
            if not has_checkpoint:
                shutil.rmtree(self.server.data / "indexes")
            # A start reads the journal too, which has pieces of each core that has written.
            journal = sum(file.stat().st_size for file in (self.server.data / "journal").iterdir())
            self.server.start()
            client = self.client()
            self.assertEqual(client.must("STREAM.INFO.long")["state"]["messages"], 40_201)
            last = client.must("STREAM.MSG.GET.long", {"last_by_subj": "long.300"})["message"]
            self.assertEqual(last["seq"], 39_501)
            read.append(self.bytes_read() - journal)
        self.assertGreater(read[1] - read[0], 20_000_000, read)
        client.must("STREAM.DELETE.long")

    def test_the_index_moves_to_its_file(self):
        """A running server maps its checkpoint, as at startup, and applies changes to it."""
        client = self.client()
        client.must("STREAM.CREATE.wide", {"name": "wide", "subjects": ["wide.>"]})
        block = "".join(f"PUB wide.{number % 1000} 1\r\nx\r\n" for number in range(10_000)).encode()
        maps = pathlib.Path(f"/proc/{self.server.process.pid}/maps")
        name = self.server.data / "indexes"
        before = maps.read_text().count(f"{name}/")

        def grows_into_its_file():
            client.send(block)
            last = client.request("wide.last", "x").json()["seq"]
            return maps.read_text().count(f"{name}/") > before and last
        last = case.eventually(grows_into_its_file, 120 * case.SLOWER)  # about 300,000 messages
        self.assertTrue(last)
        each = last // 10_001 * 10
        self.assertEqual(client.must("STREAM.PURGE.wide", {"filter": "wide.7"})["purged"], each)
        client.request("wide.8", "x")
        seen = self.see(client)
        self.assertEqual(seen["wide"][1]["subjects"]["wide.8"], each + 1)
        self.assertEqual(seen["wide"][1]["messages"], last - each + 1)
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual(self.see(client)["wide"], seen["wide"])
        client.must("STREAM.DELETE.wide")

    def damage(self):
        """Corrupts the timestamp of a block's first message in the only checkpoint."""
        path, = (self.server.data / "indexes").iterdir()
        data = bytearray(path.read_bytes())
        unit = max(struct.unpack_from("<QII", data, at + 16) for at in (0, 4096))[1]
        runs, = struct.unpack_from("<I", data, unit * 4096)
        pages, = struct.unpack_from("<I", data, unit * 4096 + 8 + 200)
        blocks, = struct.unpack_from("<I", data, unit * 4096 + 8 + 220)
        self.assertGreater(blocks, 0, runs)
        piece, = struct.unpack_from("<I", data, unit * 4096 + 240 + 24 * pages)
        data[piece * 4096 + 144] ^= 1
        path.write_bytes(data)

    def test_damage(self):
        """The index is rebuilt from the log, and clients continue to work."""
        client = self.client()
        self.fill(client, "hurt")
        for name, config in (("a", {}), ("b", {"filter_subject": "hurt.none"})):
            client.must(f"CONSUMER.CREATE.hurt.{name}", {"stream_name": "hurt", "config": {
                "name": name, "durable_name": name, "ack_policy": "explicit", **config}})
        messages, _ = client.pull("hurt", "a", 10)
        self.assertEqual(client.request(messages[0].reply, "+ACK").data, b"")
        before = self.see(client)
        self.server.stop()
        self.damage()
        self.server.start()
        client = self.client()
        self.see(client)
        while "is damaged" not in "".join(self.server.lines):
            client.settle()
        self.assertEqual(self.see(client), before)
        messages, _ = client.pull("hurt", "a", 1)
        self.assertTrue(messages[0].subject == "hurt.10", messages)
        self.assertEqual(client.request("hurt.none", "x").json()["seq"], MESSAGES + 2)
        messages, _ = client.pull("hurt", "b", 1)
        self.assertEqual(messages[0].data, b"x")
        client.must("STREAM.DELETE.hurt")

    def test_a_source_with_blanks_in_its_transform_keeps_its_position(self):
        client = self.client()
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o.*"]})
        client.must("STREAM.CREATE.T", {"name": "T", "sources": [{
            "name": "O", "subject_transforms": [{"src": "o.*", "dest": "t.{{ wildcard(1) }}"}]}]})
        for seq in 1, 2:
            client.request(f"o.{seq}")
            found = case.eventually(lambda c=client, seq=seq: c.api(
                "STREAM.MSG.GET.T", {"last_by_subj": f"t.{seq}"}).get("message"),
                jetstream.TIMEOUT_S)
            self.assertEqual(found["seq"], seq)
            self.server.restart(kill=True)
            client = self.client()
        client.forget_streams()

    def test_the_last_time_outlives_the_last_message(self):
        client = self.client()
        for name, verb, beyond in ("E", "PURGE", 1), ("H", "MSG.DELETE", 0):
            client.must(f"STREAM.CREATE.{name}", {"name": name})
            client.request(name)
            stored = client.must(f"STREAM.INFO.{name}")["state"]["last_ts"]
            seq = 1
            while client.must(f"STREAM.INFO.{name}")["state"]["last_ts"] == stored:
                seq = client.request(name).json()["seq"]
            client.must(f"STREAM.{verb}.{name}", {"seq": seq + beyond})
        before = self.see(client)
        for kill in True, False:
            self.server.restart(kill=kill)
            self.assertEqual(self.see(self.client()), before)
        self.client().forget_streams()

    def test_acknowledgements_wait_until_the_stream_is_loaded(self):
        """Without its checkpoint, the stream reads its whole log."""
        client = self.client()
        self.fill(client, "acked")
        client.must("CONSUMER.CREATE.acked.c", {"stream_name": "acked", "config": {
            "durable_name": "c", "ack_policy": "explicit"}})
        first, second, third = client.pull("acked", "c", 3)[0]
        self.server.stop()
        shutil.rmtree(self.server.data / "indexes")
        self.server.start()
        client = self.client()
        client.publish(first.reply)
        confirmed, declined = map(client.ask, (second.reply, third.reply.replace(".c.", ".gone.")))
        self.assertEqual((client.next(confirmed).status, client.next(declined).status), ("", "503"))
        self.assertEqual(client.must("CONSUMER.INFO.acked.c")["num_ack_pending"], 1)
        client.must("STREAM.DELETE.acked")

    def test_the_last_id_is_that_of_the_last_message(self):
        """An older message's id does not match, even after a rejected batch or a restart."""
        client = self.client()
        client.must("STREAM.CREATE.I", {"name": "I", "subjects": ["I.>"], "allow_atomic": True})
        expects = [("Nats-Expected-Last-Msg-Id", "old")]
        client.request("I.a", "x", [("Nats-Msg-Id", "old")])
        client.request("I.a", "x")
        batch = [("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", 1), ("Nats-Batch-Commit", "1")]
        self.assertIn("error", client.request("I.a", "x", batch + expects).json())
        for restarts in (False, True):
            if restarts:
                self.server.restart()
                client = self.client()
            answer = client.request("I.a", "x", expects).json()
            self.assertEqual(answer.get("error", {}).get("description"), "wrong last msg ID: ")
        client.must("STREAM.DELETE.I")

    def test_counters(self):
        """Uses more counter data than the server keeps in memory."""
        client = self.client()
        client.must("STREAM.CREATE.N", {"name": "N", "subjects": ["N.>"], "allow_atomic": True,
                                        "allow_msg_counter": True})
        zeros = "0" * 30_000
        increment = ("Nats-Incr", f"1{zeros}")
        for count, kill in ((1, False), (3, True), (5, False)):
            for i in range(50):
                answer = client.request(f"N.{i}", "", [increment]).json()
                self.assertEqual(answer["val"], f"{count}{zeros}")
            for i in range(50):
                answer = client.request(f"N.{i}", "", [
                    increment, ("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", i + 1),
                    *([("Nats-Batch-Commit", "1")] if i == 49 else [])])
            self.assertEqual(answer.json()["count"], 50)
            self.server.restart(kill=kill)
            client = self.client()
        client.must("STREAM.DELETE.N")


if __name__ == "__main__":
    unittest.main()
