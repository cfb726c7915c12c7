#!/usr/bin/env python3
"""TTLs and schedules take bounded memory, survive restarts, and end on a full server too."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import itertools
import json
import re
import time
import unittest
import urllib.request

from lib import batch
from lib import case
from lib import jetstream
from lib import leatd
from lib import raw

MEMORY_BYTES = 32 << 20
TIMEOUT_S = 60 * case.SLOWER
SECOND_NS = 10**9
MANY = 1_100_000  # 16 bytes for each would take more than half of the memory
AT_ONCE = 5000


class TimersTest(unittest.TestCase):
    def start(self, encryption="", **config):
        self.numbers = itertools.count()
        self.http = f"127.0.0.1:{leatd.free_port()}"
        self.server = jetstream.server(memory=str(MEMORY_BYTES), cores=1,
                                       config=f'http: "{self.http}"\n')
        self.server.encryption = encryption
        self.addCleanup(self.server.close)
        self.server.start()
        self.config = {"name": "S", "subjects": ["s.>"], "allow_msg_ttl": True, **config}
        self.connect().must("STREAM.CREATE.S", self.config)

    def connect(self):
        self.client = jetstream.Client(self.server.nats_port, timeout_s=TIMEOUT_S)
        self.addCleanup(self.client.close)
        return self.client

    def state(self):
        return self.client.must("STREAM.INFO.S")["state"]

    def store(self, messages):
        """Returns whether the server has accepted all messages."""
        return not any("error" in json.loads(each) for each in self.client.burst(messages))

    def check_resident(self):
        if not leatd.SANITIZER:
            self.assertLess(self.server.anonymous_bytes(), MEMORY_BYTES * 1.25)

    def restart(self, kill):
        self.check_resident()
        self.server.restart(kill=kill)
        self.connect()

    def test_replaced_values_leave_no_timer(self):
        self.start(max_msgs_per_subject=1)
        updates = b"".join(self.client.encode(f"s.{i % 1000}", b"", [("Nats-TTL", "720h")])
                           for i in range(AT_ONCE))
        for _ in range(MANY // AT_ONCE):
            self.client.send(updates)
            self.assertTrue(self.store([("s.0", b"", ())]))
        self.assertEqual(self.state()["messages"], 1000)

    def produce(self, ttl):
        data = batch.build([(None, b"", [(b"Nats-TTL", ttl)])] * AT_ONCE, int(time.time() * 1000))
        with raw.Client(self.server.port, TIMEOUT_S) as producer:
            for _ in range(MANY // AT_ONCE):
                self.assertEqual(producer.produce("S", 0, data)[0], 0)

    def test_stored_timers_of_a_kafka_producer(self):
        self.start()
        self.produce(b"720h")
        for kill in (True, False):
            self.assertTrue(self.store([("s.short", b"", [("Nats-TTL", "2s")])] * 600))
            self.restart(kill)
            case.eventually(lambda: self.state()["messages"] == MANY, TIMEOUT_S, what=self.state)
        self.client.must("STREAM.DELETE.S")

    def test_exemptions_survive_a_rebuilt_encrypted_checkpoint(self):
        self.start(encryption=leatd.ENCRYPTION)
        self.produce(b"never")
        self.assertTrue(self.store([("s.aging", b"", ())]))
        self.server.stop()
        for path in (self.server.data / "indexes").iterdir():
            path.unlink()
        self.server.start()
        self.connect().must("STREAM.INFO.S")
        self.restart(kill=False)
        self.client.must("STREAM.UPDATE.S", {**self.config, "max_age": SECOND_NS,
                                             "duplicate_window": SECOND_NS})
        case.eventually(lambda: self.state()["messages"] == MANY, TIMEOUT_S, what=self.state)
        self.assertNotIn("unusable", self.server.tail())
        if not leatd.SANITIZER:
            self.assertLess(self.server.rss_peak_bytes(), MEMORY_BYTES)

    def test_expiry_without_new_messages_frees_its_memory(self):
        def used_bytes():
            with urllib.request.urlopen(f"http://{self.http}/metrics", timeout=TIMEOUT_S) as page:
                return int(re.search(rb"^leat_memory_bytes (\d+)", page.read(), re.M)[1])

        self.start()
        self.assertTrue(self.store([("s.first", b"", [("Nats-TTL", "never")])]))
        self.produce(b"0")
        self.restart(kill=False)
        self.client.must("STREAM.UPDATE.S", {**self.config, "max_age": SECOND_NS,
                                             "duplicate_window": SECOND_NS})
        case.eventually(lambda: self.state()["messages"] == 1, TIMEOUT_S, what=self.state)
        # The removals alone take 13 MB. Modified pages take 8 to 12 MB, and stay until the memory
        # is full.
        case.eventually(lambda: used_bytes() < MEMORY_BYTES / 2, TIMEOUT_S, 0.1, what=used_bytes)

    def fill(self, message):
        """Publishes message(i) until even a single one is refused."""
        for count in (100, 1):
            while self.store([message(next(self.numbers)) for _ in range(count)]):
                pass

    def test_schedules_stay_within_the_memory(self):
        self.start(allow_msg_schedules=True)
        headers = [("Nats-Schedule", "@every 100h"), ("Nats-Schedule-Target", "s.target")]
        self.fill(lambda i: (f"s.{i}", b"", headers))
        count = self.state()["messages"]
        self.restart(kill=False)
        self.assertEqual(self.client.must("STREAM.PURGE.S")["purged"], count)
        case.eventually(lambda: self.store([("s.0", b"", headers)]), TIMEOUT_S)

    def test_a_full_server_stores_markers_and_ends_schedules(self):
        self.start(allow_msg_schedules=True, max_msgs_per_subject=1,
                   subject_delete_marker_ttl=3600 * SECOND_NS)
        due = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=4)
        schedule = [("Nats-Schedule", f"@at {due:%FT%TZ}"), ("Nats-Schedule-Target", "s.target")]
        self.assertTrue(self.store([(f"s.value.{i}", b"", [("Nats-TTL", "4s")])
                                    for i in range(3000)]))
        self.assertTrue(self.store([(f"s.plan.{i}", b"", schedule) for i in range(3000)]))
        self.client.must("STREAM.CREATE.IDS", {"name": "IDS", "storage": "memory",
                                               "duplicate_window": 3600 * SECOND_NS})

        def has_ended():
            # Buffers become free after a refusal, so the memory is filled again.
            self.fill(lambda i: ("IDS", b"", [("Nats-Msg-Id", f"{i:04000}")]))
            return self.state()["last_seq"] == 12000

        case.eventually(has_ended, TIMEOUT_S, 0.2, what=self.state)
        self.assertEqual(self.state()["messages"], 3001)


if __name__ == "__main__":
    unittest.main()
