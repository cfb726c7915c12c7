#!/usr/bin/env python3
"""Acknowledged JetStream operations survive a restart, and messages expire on time."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib import jetstream
from lib.nats_cases import backups
from lib.nats_cases.durable import HOUR_NS
from lib.nats_cases.durable import SECOND_NS
from lib.nats_cases.durable import WAIT_S
from lib.nats_cases.durable import fill
from lib.nats_cases.durable import make_consumer
from lib.nats_cases.durable import make_stream
from lib.nats_cases.durable import state

LEAT_ONLY = unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server promises less")


class Case(jetstream.StreamCase):
    def setUp(self):
        super().setUp()
        self.client().forget_streams()

    def restarted(self, kill=True):
        self.server.restart(kill=kill)
        return self.client()

    def wait_for_messages(self, client, name, count):
        case.eventually_equal(lambda: state(client, name)["messages"], count, WAIT_S)


class Consumers(Case):
    def make_three(self, client):
        """Creates an interest stream with five messages; returns the consumers stored on disk."""
        make_stream(client, "S", retention="interest")
        names = [make_consumer(client, "S", "named"), make_consumer(client, "S")]
        make_consumer(client, "S", "volatile", mem_storage=True, filter_subject="S.other")
        fill(client, "S.a", 5)
        for name in names:
            for message in client.pull("S", name, 2)[0]:
                client.request(message.reply, "+ACK")
        self.wait_for_messages(client, "S", 3)
        return sorted(names)

    def check_positions(self, client, names):
        self.assertEqual(state(client, "S")["messages"], 3)
        for name in names:
            info = client.must(f"CONSUMER.INFO.S.{name}")
            self.assertEqual((info["num_pending"], info["ack_floor"]["stream_seq"]), (3, 2))
            self.assertNotIn("durable_name", info["config"])

    def test_without_durable_name(self):
        names = self.make_three(self.client())
        for kill in (False, True):
            client = self.restarted(kill)
            self.assertEqual(client.must("CONSUMER.NAMES.S")["consumers"], names)
            self.check_positions(client, names)

    def test_without_durable_name_in_a_backup(self):
        client = self.client()
        names = self.make_three(client)
        about, packed, _ = backups.back_up(client, "S")
        client.must("STREAM.DELETE.S")
        subject = client.must("STREAM.RESTORE.S", about)["deliver_subject"]
        client.request(subject, packed)
        self.assertNotIn("error", client.request(subject).json())
        self.check_positions(client, names)
        client = self.restarted(kill=False)
        self.assertEqual(client.must("CONSUMER.NAMES.S")["consumers"], names)
        self.check_positions(client, names)

    def test_inactive_consumer_stays_deleted(self):
        client = self.client()
        make_stream(client, "S")
        make_consumer(client, "S", inactive_threshold=SECOND_NS // 10)
        self.assertTrue(case.eventually(lambda: not state(client, "S")["consumer_count"], WAIT_S))
        self.assertEqual(state(self.restarted(kill=False), "S")["consumer_count"], 0)


class Removals(Case):
    @LEAT_ONLY
    def test_of_messages_that_are_not_durable_yet(self):
        """The request arrives together with the messages that it removes."""
        for api, body, left in (("PURGE", {}, 0), ("PURGE", {"filter": "S.b"}, 1),
                                ("MSG.DELETE", {"seq": 6}, 10)):
            client = self.client()
            client.forget_streams()
            make_stream(client, "S")
            fill(client, "S.a", 1)
            sid = client.subscribe("answer")
            text = json.dumps(body)
            client.send(("PUB S.b 1\r\nx\r\n" * 10 +
                         f"PUB $JS.API.STREAM.{api}.S answer {len(text)}\r\n{text}\r\n").encode())
            self.assertTrue(client.next(sid).json()["success"])
            self.assertEqual(state(self.restarted(), "S")["messages"], left, (api, body))

    @LEAT_ONLY
    def test_by_a_limit_that_is_raised_again(self):
        client = self.client()
        config = make_stream(client, "S")["config"]
        fill(client, "S.a", 10)
        client.must("STREAM.UPDATE.S", {**config, "max_msgs_per_subject": 2})
        client.must("STREAM.UPDATE.S", config)
        self.assertEqual(state(self.restarted(), "S")["messages"], 2)

    def test_by_a_rollup(self):
        client = self.client()
        config = make_stream(client, "S", allow_rollup_hdrs=True)["config"]
        fill(client, "S.a", 10)
        client.request("S.a", "sum", [("Nats-Rollup", "sub")])
        client.must("STREAM.UPDATE.S", {**config, "allow_rollup_hdrs": False})
        self.assertEqual(state(self.restarted(), "S")["messages"], 1)

    def test_by_double_acknowledgements(self):
        """The removals persist even without a stored consumer that records the acks."""
        for config, is_deleted in (({"mem_storage": True}, False), ({"durable_name": "c"}, True)):
            client = self.client()
            client.forget_streams()
            make_stream(client, "S", retention="workqueue")
            make_consumer(client, "S", "c", **config)
            fill(client, "S.a", 5)
            for message in client.pull("S", "c", 3)[0][1:]:
                client.request(message.reply, "+ACK")
            if is_deleted:
                client.must("CONSUMER.DELETE.S.c")
            found = state(self.restarted(), "S")
            self.assertEqual((found["messages"], found["consumer_count"]), (3, 0), config)

    @LEAT_ONLY
    def test_that_a_crash_undid_do_not_count_for_the_limits(self):
        """The oldest message stays, although the log has more than the limit allows."""
        for retention, limit, subject in (("interest", "max_msgs", "S.unwanted"),
                                          ("interest", "max_msgs", "S.a"),
                                          ("workqueue", "max_msgs_per_subject", "S.a")):
            with self.subTest(retention=retention, limit=limit, subject=subject):
                client = self.client()
                client.forget_streams()
                make_stream(client, "S", retention=retention, **{limit: 2})
                make_consumer(client, "S", "c", filter_subject="S.a")
                fill(client, "S.a", 1)
                client.pull("S", "c", 1, WAIT_S)
                for _ in range(3):
                    fill(client, subject, 1)
                    if subject == "S.a":
                        client.request(client.pull("S", "c", 1, WAIT_S)[0][0].reply, "+ACK")
                client = self.restarted()
                found = state(client, "S")
                self.assertEqual((found["messages"], found["first_seq"]), (1, 1))
                fill(client, "S.a", 3)
                self.assertEqual(state(self.restarted(), "S")["first_seq"], 6)

    @LEAT_ONLY
    def test_an_expiry_that_a_crash_undid_does_not_count_either(self):
        client = self.client()
        make_stream(client, "S", max_msgs=2, allow_msg_ttl=True)
        fill(client, "S.a", 1)
        client.request("S.a", "brief", [("Nats-TTL", "1s")])
        self.wait_for_messages(client, "S", 1)
        fill(client, "S.a", 1)
        found = state(self.restarted(), "S")
        self.assertEqual((found["messages"], found["first_seq"]), (2, 1))

    def test_purge_beyond_the_end(self):
        client = self.client()
        make_stream(client, "S")
        make_consumer(client, "S", "c")
        fill(client, "S.a", 1)
        self.assertEqual(client.must("STREAM.PURGE.S", {"seq": 1000})["purged"], 1)
        for restarts in (False, True):
            client = self.restarted() if restarts else client
            found = state(client, "S")
            self.assertEqual((found["first_seq"], found["last_seq"]), (1000, 999))
        self.assertEqual(client.request("S.a", "next").json()["seq"], 1000)
        self.assertEqual(client.pull("S", "c", 1, WAIT_S)[0][0].data, b"next")
        client.must("STREAM.PURGE.S", {"seq": 2000, "filter": "S.a"})
        self.assertEqual(client.request("S.a", "next").json()["seq"], 1001)
        client.must("STREAM.PURGE.S", {"seq": 2**33})
        self.assertEqual(client.request("S.a", "next").json()["seq"], 2**33)
        self.assertEqual(state(self.restarted(), "S")["first_seq"], 2**33)


class Skipped(Case):
    """A message below the position of a consumer or source need not have been acknowledged."""

    @staticmethod
    def acknowledge(client, stream, count):
        for message in client.pull(stream, "c", count)[0]:
            client.request(message.reply, "+ACK")

    def skip_by_a_filter(self, client):
        make_consumer(client, "FILTER", "c", filter_subject="FILTER.b")
        self.acknowledge(client, "FILTER", 1)
        make_consumer(client, "FILTER", "c")
        self.acknowledge(client, "FILTER", 1)

    def skip_by_a_purge(self, client):
        make_consumer(client, "PURGE", "c", filter_subject="PURGE.b")
        client.must("STREAM.PURGE.PURGE", {"filter": "PURGE.b"})
        make_consumer(client, "PURGE", "c", filter_subject="PURGE.*")

    def skip_by_a_reset(self, client):
        make_consumer(client, "RESET", "c")
        client.must("CONSUMER.RESET.RESET.c", {"seq": 3})
        self.acknowledge(client, "RESET", 2)

    def skip_by_a_source(self, client):
        make_stream(client, "COPY", sources=[{"name": "SOURCE", "opt_start_seq": 3}])
        self.wait_for_messages(client, "COPY", 2)
        self.wait_for_messages(client, "SOURCE", 2)

    def skip_by_a_start_position(self, client):
        """A restored interest stream keeps its messages for the consumers that come later."""
        about, packed, _ = backups.back_up(client, "START")
        client.must("STREAM.DELETE.START")
        about["config"]["retention"] = "interest"
        subject = client.must("STREAM.RESTORE.START", about)["deliver_subject"]
        client.request(subject, packed)
        self.assertNotIn("error", client.request(subject).json())
        make_consumer(client, "START", "c", deliver_policy="by_start_sequence", opt_start_seq=3)
        self.acknowledge(client, "START", 2)

    @LEAT_ONLY
    def test_skipped_messages_stay(self):
        client = self.client()
        skips = {"FILTER": self.skip_by_a_filter, "PURGE": self.skip_by_a_purge,
                 "RESET": self.skip_by_a_reset, "SOURCE": self.skip_by_a_source,
                 "START": self.skip_by_a_start_position}
        for name, skip in skips.items():
            make_stream(client, name, retention="limits" if name == "START" else "workqueue")
            for last in "aabb":
                client.request(f"{name}.{last}", last)
            skip(client)
        client = self.restarted()
        self.wait_for_messages(client, "SOURCE", 2)
        found = {name: state(client, name) for name in skips}
        self.assertEqual({name: (its["first_seq"], its["messages"]) for name, its in found.items()},
                         dict.fromkeys(skips, (1, 2)))
        client.must("CONSUMER.RESET.FILTER.c", {"seq": 1})
        self.acknowledge(client, "FILTER", 2)
        self.assertEqual(state(self.restarted(), "FILTER")["messages"], 0)

    @LEAT_ONLY
    def test_an_acknowledgement_after_a_change_of_filters_survives_a_crash(self):
        client = self.client()
        make_stream(client, "S", retention="workqueue")
        make_consumer(client, "S", "c", filter_subject="S.a")
        fill(client, "S.a", 3)
        messages = client.pull("S", "c", 2)[0]
        make_consumer(client, "S", "c")
        client.request(messages[1].reply, "+ACK")
        self.assertEqual(state(self.restarted(), "S")["messages"], 2)


class Stop(Case):
    @LEAT_ONLY
    def test_during_a_direct_get(self):
        """The response needs more reads from a file than a stopping server has turns left."""
        client = self.client()
        make_stream(client, "S", allow_direct=True)
        for number in range(1024):
            client.publish(f"S.{number}", bytes(33_000))
            client.flush()
        self.wait_for_messages(client, "S", 1024)
        client = self.restarted(kill=False)
        self.wait_for_messages(client, "S", 1024)
        client.publish("$JS.API.DIRECT.GET.S", '{"multi_last": ["S.*"]}', reply="nobody")
        client.flush()
        self.assertEqual(state(self.restarted(kill=False), "S")["messages"], 1024)


class Expiry(Case):
    def test_before_a_message_that_expires_later(self):
        client = self.client()
        make_stream(client, "TTL", allow_msg_ttl=True)
        client.request("TTL.a", "", [("Nats-TTL", "1h")])
        make_stream(client, "AGE", allow_msg_ttl=True, max_age=HOUR_NS)
        client.request("AGE.a")
        client.must("STREAM.CREATE.COPY", {"name": "COPY", "allow_msg_ttl": True,
                                           "mirror": {"name": "TTL"}})
        self.wait_for_messages(client, "COPY", 1)
        for name in ("TTL", "AGE"):
            client.request(f"{name}.b", "", [("Nats-TTL", "1s")])
        for name in ("TTL", "AGE", "COPY"):
            self.wait_for_messages(client, name, 1)

    def test_copies_expire_when_ttls_are_allowed_later(self):
        client = self.client()
        make_stream(client, "TTL", allow_msg_ttl=True)
        configs = [{"name": "M", "mirror": {"name": "TTL"}},
                   {"name": "S", "sources": [{"name": "TTL"}]}]
        for ttl in ("1h", "never"):
            client.request("TTL.a", "", [("Nats-TTL", ttl)])
        for config in configs:
            client.must(f"STREAM.CREATE.{config['name']}", config)
            self.wait_for_messages(client, config["name"], 2)

        def outlives_its_origin():  # on a slow machine, a message may expire before it is copied
            client.request("TTL.b", "", [("Nats-TTL", "1s")])
            self.wait_for_messages(client, "TTL", 2)
            return all(state(client, config["name"])["messages"] > 2 for config in configs)
        case.eventually(outlives_its_origin, WAIT_S)
        for config in configs:
            client.must(f"STREAM.UPDATE.{config['name']}", {**config, "allow_msg_ttl": True})
        for config in configs:
            self.wait_for_messages(client, config["name"], 2)

    def test_a_key_with_an_older_message_gets_no_marker(self):
        client = self.client()
        make_stream(client, "K", allow_msg_ttl=True, allow_rollup_hdrs=True,
                    subject_delete_marker_ttl=SECOND_NS)
        client.request("K.a", "lasting", [("Nats-TTL", "never")])
        client.request("K.a", "passing", [("Nats-TTL", "1s")])
        case.eventually_equal(lambda: state(client, "K")["messages"] < 2, True, WAIT_S)
        self.assertEqual(client.request("K.b").json()["seq"], 3)
        self.assertEqual(state(client, "K")["first_seq"], 1)

    @LEAT_ONLY
    def test_no_limit_refuses_a_marker_and_a_marker_displaces_no_other_key(self):
        client = self.client()
        limits = {"A": {"max_msg_size": 40}, "B": {"max_bytes": 150, "discard": "new"},
                  "C": {"max_msgs": 2}, "D": {"compression": "s2"}}
        for name, config in limits.items():
            make_stream(client, name, subject_delete_marker_ttl=HOUR_NS, max_msgs_per_subject=1,
                        **config)
            client.request(f"{name}.lasting")
            client.request(f"{name}.passing", "", [("Nats-TTL", "1s")])
        for name in limits:
            case.eventually_equal(lambda name=name: state(client, name)["last_seq"], 3, WAIT_S)
            self.assertEqual(state(client, name)["messages"], 2)

    def test_purged_key_leaves_no_marker(self):
        client = self.client()
        make_stream(client, "K", allow_msg_ttl=True, allow_rollup_hdrs=True,
                    subject_delete_marker_ttl=SECOND_NS)
        client.request("K.a", "value")
        client.request("K.a", "", [("KV-Operation", "PURGE"), ("Nats-Rollup", "sub"),
                                   ("Nats-TTL", "1s")])
        self.wait_for_messages(client, "K", 0)
        self.assertEqual(client.request("K.b").json()["seq"], 3)

    def test_advisory_for_an_unacknowledged_message(self):
        client = self.client()
        config = make_stream(client, "S")["config"]
        make_consumer(client, "S", "c")
        fill(client, "S.a", 1)
        sid = client.subscribe("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.S.c")
        self.assertEqual(len(client.pull("S", "c", 1)[0]), 1)
        age_ns = SECOND_NS // 5
        client.must("STREAM.UPDATE.S", {**config, "max_age": age_ns, "duplicate_window": age_ns})
        advisory = client.next(sid).json()
        self.assertEqual((advisory["stream_seq"], advisory["reason"]),
                         (1, "Unacknowledged message was deleted"))


if __name__ == "__main__":
    unittest.main()
