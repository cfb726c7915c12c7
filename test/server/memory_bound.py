#!/usr/bin/env python3
"""`memory` bounds the resident memory for each kind of state, and a full server stays usable."""
# SPDX-License-Identifier: Apache-2.0
import collections
import hashlib
import itertools
import json
import pathlib
import re
import struct
import threading
import unittest
import urllib.request

from lib import api
from lib import batch
from lib import case
from lib import jetstream
from lib import leatd
from lib import raw

MEMORY_BYTES = 48 << 20
RESIDENT_BYTES_MAX = MEMORY_BYTES * 1.25
OFFSET_COMMIT, OFFSET_FETCH = 8, 9
LOAD_IN_PROGRESS = 14
HOUR_NS = 3600 * 10**9
TIMEOUT_S = 60 * case.SLOWER
REFUSALS = (10023, 10049)  # insufficient resources; the stream was not created


def command(subject, reply, body=b"", head=b""):
    if head:
        return b"HPUB %s %s %d %d\r\n%s%s\r\n" % (subject.encode(), reply.encode(), len(head),
                                                  len(head) + len(body), head, body)
    return b"PUB %s %s %d\r\n%s\r\n" % (subject.encode(), reply.encode(), len(body), body)


def with_id(i, reply):
    return command("s.a", reply, b"x", b"NATS/1.0\r\nNats-Msg-Id: %0800d\r\n\r\n" % i)


class MemoryBound(unittest.TestCase):
    measure = "VmHWM"

    def setUp(self):
        self.http_port = leatd.free_port()
        self.server = jetstream.server(memory=str(MEMORY_BYTES), cores=1,
                                       config=f'http: "127.0.0.1:{self.http_port}"\n')
        self.addCleanup(self.server.close)
        self.server.start()
        self.client().must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"],
                                               "duplicate_window": HOUR_NS, "max_consumers": 10**6})

    def client(self):
        client = jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        return client

    def fill(self, request, at_once, count_max=None):
        """Sends request(i, reply) until one is refused; returns the number of accepted ones."""
        client = self.client()
        sid = client.subscribe("answers")
        accepted = 0
        for first in itertools.count(0, at_once):
            client.send(b"".join(request(i, "answers") for i in range(first, first + at_once)))
            errors = [client.next(sid).json().get("error") for _ in range(at_once)]
            accepted += errors.count(None)
            for error in filter(None, errors):
                self.assertIn(error["err_code"], REFUSALS, error)
            if any(errors) or accepted == count_max:
                break
        return accepted

    def page(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/{name}",
                                    timeout=TIMEOUT_S) as answer:
            return answer.read().decode()

    def used(self):
        return int(re.search(r"^leat_memory_bytes (\d+)", self.page("metrics"), re.M)[1])

    def health(self):
        return json.loads(self.page("healthz"))

    def check_resident(self):
        if leatd.SANITIZER:
            return
        status = pathlib.Path(f"/proc/{self.server.process.pid}/status").read_text(encoding="ascii")
        size = int(re.search(rf"{self.measure}:\s+(\d+) kB", status)[1]) * 1024
        self.assertLess(size, RESIDENT_BYTES_MAX)

    def check(self, count, expected):
        """Checks that count(client) finds all accepted items, before and after a crash and a
        stop."""
        for kill in (True, False, None):
            self.assertEqual(count(self.client()), expected)
            self.assertEqual(self.health()["status"], "ok")
            self.check_resident()
            if kill is not None:
                self.server.restart(kill=kill)
        self.client().must("STREAM.DELETE.S")

    @staticmethod
    def state(name):
        return lambda client: client.must("STREAM.INFO.S")["state"][name]

    def test_message_ids(self):
        accepted = self.fill(with_id, 200)
        self.assertGreater(accepted, 15_000)
        self.check(self.state("messages"), accepted)

    def test_ids_of_an_idle_stream_expire(self):
        config = {"name": "S", "subjects": ["s.>"], "max_consumers": 10**6, "max_msgs": 10}
        client = self.client()
        client.must("STREAM.UPDATE.S", {**config, "duplicate_window": HOUR_NS})
        self.fill(with_id, 200)
        # The buffers of the requests are free again, which may leave room for more ids.
        for i in range(10**6, 10**6 + 10_000):
            if "memory limit" in (warning := self.health().get("warning", "")):
                break
            client.request("s.a", b"x", [("Nats-Msg-Id", f"{i:0800}")])
        self.assertIn("memory limit", warning)
        client.must("STREAM.UPDATE.S", {**config, "duplicate_window": 2 * 10**9})
        self.assertTrue(case.eventually(lambda: self.used() < MEMORY_BYTES / 3, TIMEOUT_S, 0.1))
        self.assertEqual(self.health(), {"status": "ok"})

    def test_counters_of_an_idle_stream_yield_their_memory(self):
        client = self.client()
        client.must("STREAM.CREATE.C", {"name": "C", "subjects": ["c.>"],
                                        "allow_msg_counter": True})
        for first in range(0, 5000, 100):
            client.burst([(f"c.{i:0900}", "", [("Nats-Incr", 1)])
                          for i in range(first, first + 100)])
        numbers = itertools.count()
        size_max = MEMORY_BYTES / 2 + 500_000  # the request for the metric also takes memory
        while self.used() <= size_max:
            client.burst([("s.a", "", [("Nats-Msg-Id", f"{next(numbers):0800}")])
                          for _ in range(200)])
        case.eventually(lambda: self.used() <= size_max, TIMEOUT_S, 0.1)
        self.assertEqual(client.request(f"c.{0:0900}", "", [("Nats-Incr", 1)]).json()["val"], "2")

    def test_the_read_caches_of_all_cores_share_a_limit(self):
        self.server.cores, self.server.placement = 8, "spread"
        self.server.restart()
        client = self.client()
        names, seqs, body = [f"R{i}" for i in range(7)], range(1, 25), bytes(250_000)
        for name in names:
            client.must(f"STREAM.CREATE.{name}", {"name": name, "allow_direct": True})
            for seq in seqs:
                self.assertEqual(client.request(name, body).json()["seq"], seq)

        def read_size():
            return leatd.io_count(self.server.process, "rchar")

        def is_cached(name, wanted):
            before = read_size()
            for seq in wanted:
                message = client.request(f"$JS.API.DIRECT.GET.{name}", json.dumps({"seq": seq}))
                self.assertEqual(len(message.data), len(body))
            return read_size() - before < len(body)

        idle_size = self.used()
        for name in names:
            self.assertFalse(is_cached(name, seqs))
            self.assertLess(self.used() - idle_size, MEMORY_BYTES / 3)
        # The core that came last gets several times its part once the others are idle.
        case.eventually(lambda: is_cached(names[-1], seqs[:10]), TIMEOUT_S, 0.1)

    def test_subjects(self):
        def publish(i, reply):
            return command("s." + hashlib.shake_128(b"%d" % i).hexdigest(100), reply, b"x")

        # Unmodified pages of a mapped checkpoint are part of the kernel's page cache. Checkpoints
        # free memory, so the server may never be full.
        self.measure = "RssAnon"
        accepted = self.fill(publish, 500, 150_000)
        self.assertGreater(accepted, 40_000)
        self.check(self.state("num_subjects"), accepted)

    def modify_a_mapped_index(self):
        """Changes most pages of a large index, with too few messages to make a checkpoint due."""
        def publish(i, reply):
            return command("w." + hashlib.shake_128(b"%d" % i).hexdigest(100), reply, b"x")

        if self.server.encryption:
            self.skipTest("an encrypted checkpoint is not mapped")
        self.client().must("STREAM.CREATE.W", {"name": "W", "subjects": ["w.>"]})
        self.assertEqual(self.fill(publish, 500, 80_000), 80_000)
        self.server.restart()
        self.assertEqual(self.fill(lambda i, reply: publish(i * 17, reply), 500, 4500), 4500)
        self.assertGreater(self.used(), MEMORY_BYTES / 3)

    def test_the_index_of_an_idle_stream_yields_its_memory(self):
        self.modify_a_mapped_index()
        client, numbers = self.client(), itertools.count()

        def has_all_ids():
            client.burst([("s.a", "", [("Nats-Msg-Id", f"{next(numbers):0800}")])
                          for _ in range(500)])
            return self.state("messages")(client) > 35_000
        self.assertTrue(case.eventually(has_all_ids, TIMEOUT_S, 0.01))

    def test_replayed_changes_of_an_index_do_not_raise_the_limit(self):
        self.modify_a_mapped_index()
        self.server.restart()
        self.client().must("STREAM.INFO.W")
        self.assertTrue(case.eventually(lambda: self.used() < MEMORY_BYTES / 4, TIMEOUT_S, 0.1))
        self.fill(with_id, 200)
        self.assertLess(self.used(), MEMORY_BYTES)
        self.assertNotIn("set 'memory'", self.health().get("warning", ""))

    def test_consumers(self):
        def create(i, reply):
            config = {"durable_name": f"c{i}", "description": "d" * 4000}
            return command(f"$JS.API.CONSUMER.CREATE.S.c{i}", reply,
                           json.dumps({"stream_name": "S", "config": config}).encode())

        accepted = self.fill(create, 100)
        self.assertGreater(accepted, 3000)
        # The server reads this table periodically, for the history of lag.
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/api/v1/sql",
                                    b'{"sql": "SELECT count(*) FROM sys.groups"}',
                                    timeout=TIMEOUT_S) as answer:
            self.assertEqual(json.load(answer), {"count(*)": accepted})
        self.check_resident()
        # A start holds the stored records until it has restored all consumers.
        self.measure = "VmRSS"
        self.check(self.state("consumer_count"), accepted)

    def test_streams(self):
        def create(i, reply):
            config = {"name": f"S{i}", "description": "d" * 4000}
            return command(f"$JS.API.STREAM.CREATE.S{i}", reply, json.dumps(config).encode())

        accepted = self.fill(create, 50)
        self.assertGreater(accepted, 500)
        self.check(lambda client: client.must("INFO")["streams"], accepted + 1)

    def test_stored_state_above_the_limit_still_takes_writes(self):
        """An earlier release counted less of each consumer, and so admitted more of them."""
        def create(i, reply):
            return command(f"$JS.API.CONSUMER.CREATE.S.c{i}", reply, json.dumps({
                "stream_name": "S", "config": {"durable_name": f"c{i}", "filter_subject": "s.b"}
            }).encode())

        self.assertEqual(self.fill(create, 500, 7000), 7000)
        self.server.memory = "32mib"
        for _ in range(2):
            client = jetstream.Client(self.server.restart().nats_port, timeout_s=TIMEOUT_S)
            self.addCleanup(client.close)
            self.assertEqual(self.fill(lambda i, reply: command("s.a", reply), 100, 100), 100)
            self.assertEqual(self.fill(lambda i, reply: create(7000 + i, reply), 1, 1), 0)
        self.assertRegex(self.health()["warning"], r"set 'memory' to \d+ MiB")
        wanted = case.eventually(lambda: re.search(r"\(now 32 MiB\) to (\d+) MiB",
                                                   self.server.tail()), TIMEOUT_S)[1]
        self.server.memory = f"{wanted}mib"
        self.server.restart()
        self.assertEqual(self.fill(lambda i, reply: create(7000 + i, reply), 1, 1), 1)
        self.assertEqual(self.health(), {"status": "ok"})

    def test_topics(self):
        with raw.Client(self.server.port, TIMEOUT_S) as client:
            for first in itertools.count(0, 100):
                topics = [raw.string(f"t{i}") + struct.pack(">ihii", 4, 1, 0, 0)
                          for i in range(first, first + 100)]
                client.call(raw.CREATE_TOPICS, 2, raw.array(topics) + struct.pack(">ib", 60000, 0))
                if client.create_topic(f"u{first}")[0] != 0:
                    break
            self.assertEqual(client.delete_topic("t0"), 0)
        self.check(self.state("messages"), 0)

    def test_pipelined_requests_with_tiny_batches(self):
        count = 1000
        body = raw.Client.produce_body("t", range(300), batch.build([(None, b"x", ())], 0))
        with raw.Client(self.server.port, TIMEOUT_S) as client:
            self.assertEqual(client.create_topic("t", 300)[0], 0)
            threading.Thread(target=client.socket.sendall,
                             args=[raw.frame(raw.PRODUCE, 7, 0, body) * count]).start()
            for offset in range(count):
                self.assertEqual(client.produce_answer(client.receive()[1])[:2], (0, offset))
        self.check_resident()

    def test_a_request_with_very_many_empty_batches(self):
        with raw.Client(self.server.port, TIMEOUT_S) as client:
            client.send(raw.PRODUCE, 7, client.produce_body("t", range(120_000), b""))
            self.assertEqual(client.socket.recv(1), b"")
        self.check_resident()

    def test_scram_users(self):
        credential = {"mechanism": 1, "iterations": 4096, "salt": b"salt",
                      "salted_password": bytes(32)}
        with api.Client(self.server.port, TIMEOUT_S) as client:
            for first in itertools.count(0, 200):
                results = client.ask("AlterUserScramCredentials", upsertions=[
                    {"name": f"{i:01000}", **credential} for i in range(first, first + 200)])
                if any(each["error_code"] for each in results["results"]):
                    break
        self.assertLess(self.used(), MEMORY_BYTES)
        self.server.restart(kill=True)  # the allocator keeps memory of the requests
        self.check(self.state("messages"), 0)

    def test_groups(self):
        def name(i):
            return raw.string(f"{i:02000}")

        def commit(i):
            offsets = raw.array([struct.pack(">iq", 0, 7) + raw.string("")])
            return (name(i) + struct.pack(">i", -1) + raw.string("")
                    + struct.pack(">q", -1) + raw.array([raw.string("t") + offsets]))

        clients = [raw.Client(self.server.port, TIMEOUT_S) for _ in range(100)]
        for client in clients:
            self.addCleanup(client.close)
        clients[0].create_topic("t")
        accepted = []
        for first in itertools.count(0, len(clients)):
            for i, client in enumerate(clients):
                client.send(OFFSET_COMMIT, 2, commit(first + i))
            codes = [client.receive()[1].data[-2:] for client in clients]
            accepted += [first + i for i, code in enumerate(codes) if code == bytes(2)]
            if any("memory limit reached" in line for line in self.server.lines):
                break
        self.assertGreater(len(accepted), 3000)

        def fetch(client, i):
            """Returns the offset and the error code, or None while the coordinator loads."""
            answer = client.call(OFFSET_FETCH, 1, name(i) + raw.array(
                [raw.string("t") + raw.array([struct.pack(">i", 0)])]))
            offset, _, code = struct.unpack(">qhh", answer.data[-12:])
            return None if code == LOAD_IN_PROGRESS else (offset, code)

        def count(_):
            # The sample is large enough to load every partition of the offsets topic.
            with raw.Client(self.server.port, TIMEOUT_S) as client:
                return collections.Counter(case.eventually(lambda i=i: fetch(client, i), TIMEOUT_S)
                                           for i in accepted[-500:])

        self.check(count, {(7, 0): 500})

    def test_subscriptions(self):
        client = self.client()
        for first in itertools.count(0, 200):
            client.send(b"".join(b"SUB a.%0200d %d\r\n" % (i, i) for i in range(first, first + 200))
                        + b"PING\r\n")
            if (line := client.spoken()) != b"PONG":
                break
        self.assertEqual(line, b"-ERR 'maximum subscriptions exceeded'")
        self.check(self.state("messages"), 0)


if __name__ == "__main__":
    unittest.main()
