#!/usr/bin/env python3
"""Stream backups: from two nats-server versions, from Leat, and truncated or corrupt ones."""
# SPDX-License-Identifier: Apache-2.0
#
# backups/ holds the output of `nats backup stream` for nats-server 2.9 (a tar archive of its files)
# and 2.15 (one entry per message). Each has a stream ORDERS whose consumer "mail" has processed
# part of the messages.
import json
import struct
import tarfile
import unittest

from lib import batch
from lib import jetstream
from lib import leatd
from lib.nats_cases.backups import back_up
from lib.nats_cases.backups import recorded

PIECE = 1000


def archive_of(path):
    """Returns a tar archive with one empty file, as an uncompressed S2 stream."""
    data = tarfile.TarInfo(path).tobuf(tarfile.USTAR_FORMAT) + bytes(1024)
    crc = batch.crc32c(data)
    masked = ((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff
    return b"\xff\x06\0\0S2sTwO" + struct.pack("<II", (len(data) + 4) << 8 | 1, masked) + data


class Backup(jetstream.StreamCase):
    def setUp(self):
        self.client().forget_streams()

    @staticmethod
    def begin(client, about):
        return client.must(f"STREAM.RESTORE.{about['config']['name']}", about)["deliver_subject"]

    def restore(self, client, about, packed):
        """Restores a backup and returns the last response."""
        subject = self.begin(client, about)
        for at in range(0, len(packed), PIECE):
            answer = client.request(subject, packed[at:at + PIECE])
            if answer.data:
                return answer.json()
        return client.request(subject).json()

    def see(self, client):
        """Returns the state of the stream as clients see it."""
        info = client.must("STREAM.INFO.ORDERS", {"subjects_filter": ">", "deleted_details": True})
        consumer = client.must("CONSUMER.INFO.ORDERS.mail")
        bodies = [client.must("STREAM.MSG.GET.ORDERS", {"seq": seq})["message"]
                  for seq in (11, 77, 149)]
        return (info["state"], consumer["delivered"]["stream_seq"],
                consumer["ack_floor"]["stream_seq"], consumer["num_ack_pending"],
                consumer["num_pending"], bodies)

    def check_recorded(self, client, about):
        state, delivered, floor, waiting, pending, bodies = self.see(client)
        for name, value in about["state"].items():
            if not name.endswith("_ts"):  # timestamps are stored with millisecond precision
                self.assertEqual(state[name], value, name)
        self.assertEqual((delivered, floor, waiting, pending), (18, 15, 3, 110))
        self.assertEqual([body["subject"] for body in bodies],
                         ["orders.a", "orders.b", "orders.c"])
        self.assertEqual(client.request("orders.a", "new").json(), {"stream": "ORDERS", "seq": 151})

    def test_backups_of_nats_server(self):
        client = self.client()
        for version in ("2.9", "2.15"):
            with self.subTest(version=version):
                about, packed = recorded(version)
                answer = self.restore(client, about, packed)
                self.assertNotIn("error", answer)
                self.assertEqual(answer["config"]["subjects"], ["orders.>"])
                self.check_recorded(client, about)
                client.must("STREAM.DELETE.ORDERS")

    def test_a_single_server_takes_the_backup_of_a_replicated_stream(self):
        client = self.client()
        about, packed = recorded("2.15")
        about["config"]["num_replicas"] = 3
        self.assertEqual(self.restore(client, about, packed)["config"]["num_replicas"], 1)
        self.check_recorded(client, about)

    def test_the_mqtt_state_of_nats_server_is_refused_unless_it_is_empty(self):
        client, name = self.client(), "$MQTT_rmsgs"
        client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": ["retained"]})
        empty = back_up(client, name)
        client.request("retained", b"open")
        about, _, _ = back_up(client, name)
        client.must(f"STREAM.DELETE.{name}")
        error = client.request(f"$JS.API.STREAM.RESTORE.{name}", json.dumps(about)).json()["error"]
        self.assertRegex(error["description"],
                         r"retained messages in \$MQTT_rmsgs \(1\) would be lost.* the backup$")
        self.assertNotIn("error", self.restore(client, *empty[:2]))

    def test_own_backup(self):
        client = self.client()
        about, packed = recorded("2.15")
        self.restore(client, about, packed)
        before = self.see(client)
        about, packed, status = back_up(client, "ORDERS", chunk_size=1024)
        self.assertGreater(len(packed), 1024)
        self.assertEqual(status, "204")
        client.must("STREAM.DELETE.ORDERS")
        self.assertNotIn("error", self.restore(client, about, packed))
        self.assertEqual(self.see(client), before)
        self.server.restart()
        self.assertEqual(self.see(self.client()), before)

    def test_an_interest_stream_without_consumers_keeps_its_messages(self):
        client = self.client()

        def consumer(name, subject):
            client.must(f"CONSUMER.CREATE.I.{name}", {"stream_name": "I", "config": {
                "durable_name": name, "ack_policy": "all", "filter_subject": subject}})

        def count():
            return client.must("STREAM.INFO.I")["state"]["messages"]

        client.must("STREAM.CREATE.I", {"name": "I", "subjects": ["i.*"], "retention": "interest"})
        consumer("all", "i.*")
        for token in "ababa":
            client.request(f"i.{token}", token)
        about, packed, _ = back_up(client, "I", no_consumers=True)
        client.must("STREAM.DELETE.I")
        self.assertEqual(self.restore(client, about, packed)["state"]["messages"], 5)
        client.request("i.a", "nobody is interested")
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual(count(), 5)
        for token, number, left in (("a", 3, 2), ("b", 2, 0)):
            consumer(token, f"i.{token}")
            messages, _ = client.pull("I", token, number)
            self.assertEqual([message.data for message in messages], [token.encode()] * number)
            client.request(messages[-1].reply)
            self.assertEqual(count(), left)
            self.server.restart()
            client = self.client()
            self.assertEqual(count(), left)

    def test_a_sealed_stream(self):
        client = self.client()
        about, packed = recorded("2.15")
        config = self.restore(client, about, packed)["config"]
        client.must("STREAM.UPDATE.ORDERS", {**config, "sealed": True})
        before = self.see(client)
        about, packed, _ = back_up(client, "ORDERS")
        client.must("STREAM.DELETE.ORDERS")
        self.assertTrue(self.restore(client, about, packed)["config"]["sealed"])
        self.assertEqual(self.see(client), before)
        self.assertEqual(client.request("orders.a").json()["error"]["err_code"], 10109)

    def test_events(self):
        client = self.client(name="archiver")
        events = client.subscribe("$JS.EVENT.ADVISORY.>")
        about, packed = recorded("2.15")
        self.restore(client, about, packed)
        back_up(client, "ORDERS")
        seen = {}
        # In a cluster, the events come from several nodes.
        while ("STREAM.SNAPSHOT_COMPLETE.ORDERS" not in seen
               or (leatd.IS_FOUNDED and len(seen.get("API", ())) < 2)):
            event = client.next(events)
            seen.setdefault(event.subject.partition("ADVISORY.")[2], []).append(event.json())
        self.assertEqual([event["subject"] for event in seen.pop("API")],
                         ["$JS.API.STREAM.RESTORE.ORDERS", "$JS.API.STREAM.SNAPSHOT.ORDERS"])
        self.assertEqual(list(seen), [f"STREAM.{name}.ORDERS" for name in (
            "RESTORE_CREATE", "CREATED", "RESTORE_COMPLETE", "SNAPSHOT_CREATE",
            "SNAPSHOT_COMPLETE")])
        del seen["STREAM.CREATED.ORDERS"]
        for (event,) in seen.values():
            self.assertEqual((event["stream"], event["client"]["name"]), ("ORDERS", "archiver"))
        self.assertEqual(seen["STREAM.RESTORE_COMPLETE.ORDERS"][0]["bytes"], len(packed))
        self.assertEqual(seen["STREAM.SNAPSHOT_CREATE.ORDERS"][0]["state"]["last_seq"], 150)

    def test_damage_leaves_nothing(self):
        client = self.client()
        about, packed = recorded("2.15")
        wrong = bytearray(packed)
        wrong[len(wrong) // 2] ^= 1
        for damaged in (bytes(wrong), packed[:-20], b"no backup" * 10, archive_of("../file")):
            error = self.restore(client, about, damaged)["error"]
            self.assertEqual(error["err_code"], 10062, error)
            self.assertEqual(client.must("STREAM.NAMES")["streams"] or [], [])
        self.assertNotIn("error", self.restore(client, about, packed))
        self.assertEqual(client.api("STREAM.RESTORE.ORDERS", about)["error"]["err_code"], 10130)

    def test_restart_in_the_middle(self):
        client = self.client()
        about, packed = recorded("2.9")
        subject = self.begin(client, about)
        client.request(subject, packed[:len(packed) // 2])
        self.server.restart(kill=True)
        client = self.client()
        self.assertEqual(client.must("STREAM.NAMES")["streams"] or [], [])
        self.assertNotIn("error", self.restore(client, about, packed))
        self.check_recorded(client, about)


if __name__ == "__main__":
    unittest.main()
