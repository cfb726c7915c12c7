#!/usr/bin/env python3
"""The streams of a single server work on any core, and while they move between cores."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import re
import resource
import signal
import typing
import unittest
import urllib.error
import urllib.request

from lib import batch
from lib import case
from lib import jetstream
from lib import leatd
from lib import raw

Json = dict[str, typing.Any]


class CoresCase(jetstream.StreamCase):
    cores = 3
    settings = ""
    http_port = 0

    @classmethod
    def setUpClass(cls) -> None:
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n{cls.settings}\n"
        super().setUpClass()

    def setUp(self) -> None:
        super().setUp()
        self.talk = self.client()
        self.talk.forget_streams()

    def page(self, path: str) -> tuple[int, str]:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/{path}",
                                        timeout=jetstream.TIMEOUT_S) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def metric(self, name: str) -> int:
        found = re.search(rf"(?m)^{re.escape(name)} (\d+)$", self.page("metrics")[1])
        assert found, name
        return int(found[1])

    def wait_until_away(self, count: int) -> None:
        case.eventually_equal(lambda: self.metric("leat_streams_spread"), count,
                              jetstream.TIMEOUT_S)

    def make(self, name: str, **config: typing.Any) -> Json:
        return self.talk.must(f"STREAM.CREATE.{name}", {"name": name, **config})["config"]

    def consumer(self, stream: str, name: str, **config: typing.Any) -> None:
        self.talk.must(f"CONSUMER.CREATE.{stream}.{name}", {
            "stream_name": stream, "config": {"name": name, "ack_policy": "explicit", **config}})

    def state(self, name: str) -> Json:
        return self.talk.must(f"STREAM.INFO.{name}")["state"]


class Stop(CoresCase):
    settings = 'core_placement: rotate\nleafnodes { listen: "127.0.0.1:-1" }'

    def test_many_subjects_are_withdrawn_after_the_cores_have_stopped(self) -> None:
        """Their announcements for leaf nodes fill several pieces."""
        for _ in range(2 * self.cores):
            self.client().must("INFO")
        for stream in range(20):
            self.make(f"S{stream}", subjects=[f"{stream}.{n}.{'x' * 100}" for n in range(30)])
        self.assertEqual(self.server.stop(), 0)
        self.server.start()


class Rotation(CoresCase):
    """Streams and connections keep moving through all three cores."""

    settings = "core_placement: rotate"

    def rounds(self, moves: int) -> typing.Iterator[int]:
        """Counts up until the streams have moved this often."""
        goal = self.metric("leat_streams_moved_total") + moves
        number = 0
        while number % 5 > 0 or self.metric("leat_streams_moved_total") < goal:
            self.assertLess(number, 20_000, "the streams do not move")
            yield number
            number += 1

    def test_nothing_is_lost_repeated_or_out_of_order(self) -> None:
        self.make("S", subjects=["s.*"], allow_direct=True)
        self.make("Q", retention="workqueue")
        pushed, puller, publishers = self.client(), self.client(), [self.client(), self.client()]
        push = pushed.subscribe("pushed")
        pushed.settle()
        self.consumer("S", "push", deliver_subject="pushed", ack_policy="none", mem_storage=True)
        self.consumer("Q", "pull", durable_name="pull")
        pull = puller.ask("$JS.API.CONSUMER.MSG.NEXT.Q.pull", '{"batch": 1000000}')
        acks = [client.subscribe(f"acks.{i}") for i, client in enumerate(publishers)]
        kafka = raw.Client(self.server.port)
        self.addCleanup(kafka.close)
        seq = 0
        for number in self.rounds(16):
            bodies = [b"%d" % (number * 20 + i) for i in range(20)]
            for body in bodies:
                for i, client in enumerate(publishers):
                    client.publish(f"s.{i}", body, reply=f"acks.{i}")
                self.talk.publish("Q", body)
            self.assertEqual(kafka.produce("S", 0, batch.build([(b"k", b"kafka", ())], 1))[0], 0)
            delivered = [pushed.next(push) for _ in range(41)]
            for i, client in enumerate(publishers):
                own = [(seq + 1 + at, message.data) for at, message in enumerate(delivered)
                       if message.subject == f"s.{i}"]
                self.assertEqual(own, [(client.next(acks[i]).json()["seq"], body)
                                       for body in bodies])
            seq += len(delivered)
            self.assertEqual(self.talk.request("$JS.API.DIRECT.GET.S", f'{{"seq": {seq}}}').data,
                             delivered[-1].data)
            for body in bodies:
                message = puller.next(pull)
                self.assertEqual(message.data, body)
                puller.publish(message.reply)
            listed = self.talk.must("STREAM.LIST")["streams"]
            self.assertEqual([(info["config"]["name"], info["state"]["last_seq"])
                              for info in listed], [("Q", number * 20 + 20), ("S", seq)])
        case.eventually_equal(lambda: self.state("Q")["messages"], 0, jetstream.TIMEOUT_S)

    def test_timers_and_open_batches_move_along(self) -> None:
        self.make("T", allow_atomic=True, allow_msg_ttl=True)
        self.consumer("T", "c", ack_wait=600_000_000)
        self.talk.request("T", "again")
        self.talk.request("T", "short", [("Nats-TTL", "1s")])
        self.assertEqual(self.talk.pull("T", "c", 1)[0][0].data, b"again")
        self.talk.request("T", "1", [("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", "1")])
        moved = self.metric("leat_streams_moved_total")
        case.eventually(lambda: self.metric("leat_streams_moved_total") >= moved + 3,
                        jetstream.TIMEOUT_S)
        commit = [("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", "2"), ("Nats-Batch-Commit", "1")]
        self.assertEqual(self.talk.request("T", "2", commit).json()["seq"], 4)
        case.eventually_equal(lambda: self.state("T")["messages"], 3, jetstream.TIMEOUT_S)
        self.assertEqual([message.data for message in self.talk.pull("T", "c", 3)[0]],
                         [b"again", b"1", b"2"])

    def test_a_name_is_used_again_at_once(self) -> None:
        self.make("other")
        for number in self.rounds(30):
            config = self.make("N", storage="memory" if number % 2 else "file")
            self.assertEqual(self.talk.request("N", "x").json()["seq"], 1)
            if number % 3 == 0:
                self.talk.must("STREAM.UPDATE.N", {**config, "subjects": ["n"]})
                self.assertEqual(self.talk.request("n", "x").json()["seq"], 2)
            self.talk.must("STREAM.DELETE.N")


class Away(CoresCase):
    """Streams rest on the cores after the first."""

    settings = "core_placement: spread\njetstream { max_file_store: 100000 }"

    def test_reports_have_every_stream_once(self) -> None:
        for count, name in enumerate("ABCD", 1):
            self.make(name)
            self.consumer(name, "c", durable_name="c")
            self.talk.burst([(name, "x", ())] * count)
        self.make("BM", mirror={"name": "B"})
        self.wait_until_away(3)  # the mirror and its origin are on the first core
        case.eventually_equal(lambda: self.state("BM")["messages"], 2, jetstream.TIMEOUT_S)
        moved = self.metric("leat_streams_moved_total")
        wanted = [("A", 1), ("B", 2), ("BM", 2), ("C", 3), ("D", 4)]
        jsz = json.loads(self.page("jsz?consumers=1")[1])
        self.assertEqual((jsz["streams"], jsz["consumers"], jsz["messages"]), (5, 4, 12))
        self.assertEqual([(stream["name"], stream["state"]["messages"])
                          for stream in jsz["account_details"][0]["stream_detail"]], wanted)
        self.assertEqual([(info["config"]["name"], info["state"]["messages"])
                          for info in self.talk.must("STREAM.LIST")["streams"]], wanted)
        info = self.talk.must("INFO")
        self.assertEqual((info["streams"], info["consumers"], info["storage"]),
                         (5, 4, jsz["bytes"]))
        self.assertEqual(self.metric('nats_stream_last_seq{account="$G",stream_name="D"}'), 4)
        for query, status in (("stream=D&consumer=c", 200), ("stream=D&consumer=x", 404),
                              ("stream=X", 404)):
            self.assertEqual(self.page(f"healthz?account=$G&{query}")[0], status, query)
        self.assertEqual(self.metric("leat_streams_moved_total"), moved)

    def test_the_cores_share_a_storage_limit(self) -> None:
        self.make("A")
        self.make("B")
        self.wait_until_away(2)
        self.assertEqual(self.talk.request("A", bytes(60_000)).json()["seq"], 1)
        self.assertEqual(self.talk.request("B", bytes(60_000)).json()["error"]["err_code"], 10023)
        self.talk.must("STREAM.PURGE.A")
        self.assertEqual(self.talk.request("B", bytes(60_000)).json()["seq"], 1)

    def test_simultaneous_publishes_stay_within_the_limit(self) -> None:
        clients = {name: self.client() for name in "AB"}
        for name in clients:
            self.make(name)
        self.wait_until_away(2)
        stored_size = 30 + len("A") + 220
        for _ in range(40):
            self.server.process.send_signal(signal.SIGSTOP)  # so that both cores start at once
            for name, client in clients.items():
                client.send(client.encode(name, bytes(220)) * 230)
            self.server.process.send_signal(signal.SIGCONT)
            for name, client in clients.items():
                client.request(name, bytes(220))
            size = sum(self.state(name)["bytes"] for name in clients)
            self.assertAlmostEqual(size, 100_000, delta=stored_size - 1)
            self.assertLessEqual(size, 100_000 + stored_size - 220)
            for name in clients:
                self.talk.must(f"STREAM.PURGE.{name}")

    def test_a_stream_counts_before_its_first_use(self) -> None:
        self.make("A")
        self.make("B")
        self.assertEqual(self.talk.request("A", bytes(60_000)).json()["seq"], 1)
        self.server.restart()
        self.talk = self.client()
        self.wait_until_away(2)
        self.assertEqual(self.talk.request("B", bytes(60_000)).json()["error"]["err_code"], 10023)

    def test_records_of_kafka_count_at_once(self) -> None:
        self.make("A")
        self.make("B")
        self.wait_until_away(2)
        records = batch.build([(None, bytes(60_000), ())], 1)
        with raw.Client(self.server.port) as kafka:
            self.assertEqual(kafka.produce("A", 0, records)[0], 0)
            self.assertNotEqual(kafka.produce("B", 0, records)[0], 0)

    def test_a_service_on_every_core_counts_once(self) -> None:
        self.make("A", subjects=["a", "b"])
        self.wait_until_away(1)
        own = json.loads(self.page("connz")[1])["connections"]
        subscriptions = json.loads(self.page("subsz")[1])["num_subscriptions"]
        self.assertEqual(subscriptions - sum(client["subscriptions"] for client in own), 3 + 2)

    def test_kafka_changes_and_deletes_the_topic(self) -> None:
        self.make("K")
        self.consumer("K", "c", durable_name="c")
        self.wait_until_away(1)
        pull = self.talk.ask("$JS.API.CONSUMER.MSG.NEXT.K.c", "1")
        with raw.Client(self.server.port) as kafka:
            kafka.alter_topic("K", "retention.bytes", "5000")
            case.eventually_equal(lambda: self.talk.must("STREAM.INFO.K")["config"]["max_bytes"],
                                  5000, jetstream.TIMEOUT_S)
            kafka.delete_topic("K")
        self.assertEqual(self.talk.next(pull).status, "409 Consumer Deleted")
        self.wait_until_away(0)

    def test_a_stop_stores_the_consumers(self) -> None:
        self.make("R")
        self.consumer("R", "c", durable_name="c")
        self.wait_until_away(1)
        self.talk.burst([("R", "x", ())] * 3)
        for message in self.talk.pull("R", "c", 2)[0]:
            self.talk.publish(message.reply)
        self.assertEqual(self.talk.must("CONSUMER.INFO.R.c")["ack_floor"]["stream_seq"], 2)
        self.server.restart()
        self.talk = self.client()
        self.assertEqual(self.talk.must("CONSUMER.INFO.R.c")["ack_floor"]["stream_seq"], 2)


class Async(CoresCase):
    settings = "core_placement: spread"

    def test_a_consumer_is_never_ahead_of_its_stream(self) -> None:
        """Each core has its own journal, and that of the stream delays its sync."""
        names = [f"S{number}" for number in range(self.cores)]
        for name in names:
            self.make(name, persist_mode="async")
            self.consumer(name, "c", durable_name="c")
        for name in names:
            self.wait_until_away(len(names))
            for _ in range(2):  # the first write after a start is not delayed
                self.talk.request(name, "before")
                self.talk.request(self.talk.pull(name, "c", 1)[0][0].reply, "+ACK")
            self.server.restart(kill=True)
            self.talk = self.client()
            self.assertEqual(self.talk.request(name, "after").json()["seq"], 3)
            self.assertEqual(len(self.talk.pull(name, "c", 1)[0]), 1)


class Stranded(CoresCase):
    """A stream cannot return to the first core, because its segment cannot be written."""

    settings = "core_placement: spread"

    def largest_journal_file(self) -> int:
        sizes = []
        for path in (self.server.data / "journal").rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # the server renames files to reuse them
                sizes.append(path.stat().st_size)
        return max(sizes)

    def test_it_is_updated_and_backed_up_where_it_is(self) -> None:
        config = self.make("S")
        self.consumer("S", "c", durable_name="c", filter_subject="S")
        self.wait_until_away(1)
        # The limit must stop only the segment. A journal file grows until its successor is ready.
        last, limit = 1, 0
        while last << 19 <= limit + (1 << 19):
            self.talk.burst([("S", bytes(1 << 19), ())] * 20)
            last, limit = last + 20, max(self.largest_journal_file(), 8 << 20) + (1 << 20)
        config = self.talk.must("STREAM.UPDATE.S", config)["config"]  # a move writes the segment
        case.eventually_equal(lambda: self.metric("leat_streams_moved_total"), 3,
                              jetstream.TIMEOUT_S)
        pid = self.server.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (limit, limits[1]))
        self.addCleanup(resource.prlimit, pid, resource.RLIMIT_FSIZE, limits)
        self.assertEqual(self.talk.request("S", "last").json()["seq"], last)

        self.assertEqual(self.talk.must("STREAM.CREATE.S", config)["state"]["last_seq"], last)
        self.make("other")
        refused = self.talk.api("STREAM.UPDATE.S", {**config, "subjects": ["S", "other"]})
        self.assertEqual(refused["error"]["err_code"], 10065)
        updated = self.talk.must("STREAM.UPDATE.S", {**config, "subjects": ["S", "more"]})
        self.assertEqual((updated["config"]["subjects"], updated["state"]["consumer_count"]),
                         (["S", "more"], 1))
        chunks = self.talk.subscribe("backup")
        about = self.talk.must("STREAM.SNAPSHOT.S", {"deliver_subject": "backup"})
        self.assertEqual(about["state"]["messages"], last)
        packed = b""
        while (chunk := self.talk.next(chunks)).data:
            packed += chunk.data
            if chunk.reply:
                self.talk.publish(chunk.reply)
        self.assertEqual(chunk.status, "204")
        self.assertIn(b"last", packed)
        self.wait_until_away(2)
        self.assertEqual(self.metric("leat_streams_moved_total"), 4, "S has moved")


if __name__ == "__main__":
    unittest.main()
