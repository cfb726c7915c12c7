#!/usr/bin/env python3
"""Backups and restores of cluster streams, through any node and with nodes killed."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import unittest

from lib.cluster import placed
from lib.cluster import trio

BACKUPS = pathlib.Path(__file__).parent.parent / "nats" / "backups"
PIECE = 1000


def recorded(version, replicas=3):
    """Returns the request and the archive of a nats-server's backup of the stream ORDERS."""
    about = json.loads((BACKUPS / version / "backup.json").read_text())
    about["config"]["num_replicas"] = replicas
    (packed,) = (BACKUPS / version).glob("stream.*")
    return about, packed.read_bytes()


def begin(client, about):
    return client.must(f"STREAM.RESTORE.{about['config']['name']}", about)["deliver_subject"]


def upload(client, subject, packed, piece=PIECE):
    for at in range(0, len(packed), piece):
        answer = client.request(subject, packed[at:at + piece])
        assert not answer.status and not answer.data, answer


def restore(client, about, packed, piece=PIECE):
    subject = begin(client, about)
    upload(client, subject, packed, piece)
    return client.request(subject).json()


def back_up(client, name, after_chunk=lambda: None, **options):
    """Returns the same values as recorded(), and the final status."""
    sid = client.subscribe("backup")
    about = client.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": "backup", **options})
    packed = b""
    while (message := client.next(sid)).data:
        packed += message.data
        after_chunk()
        if message.reply:
            client.publish(message.reply)
    client.unsubscribe(sid)
    return {"config": about["config"], "state": about["state"]}, packed, message.status


def see(client):
    state = client.must("STREAM.INFO.ORDERS",
                        {"subjects_filter": ">", "deleted_details": True})["state"]
    consumer = client.must("CONSUMER.INFO.ORDERS.mail")
    return (state, (consumer["delivered"]["stream_seq"], consumer["ack_floor"]["stream_seq"],
                    consumer["num_ack_pending"], consumer["num_pending"]),
            [client.must("STREAM.MSG.GET.ORDERS", {"seq": seq})["message"]
             for seq in (11, 77, 149)])


class Backups(placed.Case):
    def check_recorded(self, client, about):
        state, consumer, _ = seen = see(client)
        for name, value in about["state"].items():
            if not name.endswith("_ts"):  # times are stored in milliseconds
                self.assertEqual(state[name], value, name)
        self.assertEqual(consumer, (18, 15, 3, 110))
        return seen

    def fill(self, client, name):
        self.assertNotIn("error", client.create(name, num_replicas=3))
        for _ in range(4):
            client.store(name, os.urandom(700_000))

    def test_backups_of_nats_server_and_of_the_cluster_through_each_node(self):
        self.start()
        for node, version, replicas in ((1, "2.9", 3), (2, "2.15", 1), (3, "2.15", 3)):
            client, other = self.client(node), self.client(node % 3 + 1)
            about, packed = recorded(version, replicas)
            answer = restore(client, about, packed)
            self.assertEqual(len(placed.names_of(answer["cluster"])), replicas)
            seen = self.check_recorded(other, about)
            self.assert_error(client.api("STREAM.RESTORE.ORDERS", about), 10130)
            about, packed, status = back_up(other, "ORDERS", chunk_size=1024, window_size=1024)
            self.assertEqual(status, "204")
            client.must("STREAM.DELETE.ORDERS")
            self.assertNotIn("error", restore(client, about, packed))
            self.assertEqual(see(other), seen)
            self.assertEqual(other.request("orders.a").json()["seq"], 151)
            client.must("STREAM.DELETE.ORDERS")

    def test_the_end_of_a_backup_is_announced_on_a_quiet_cluster(self):
        self.start(cores=2)
        client = self.client(1)
        sid = client.subscribe("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.*")
        for name in (f"Q{number}" for number in range(8)):
            self.assertNotIn("error", client.create(name))
            self.assertEqual(back_up(client, name)[2], "204")
            self.assertEqual(client.next(sid).json()["stream"], name)

    def test_a_confirmed_restore_survives_its_leader_with_five_replicas(self):
        self.start(count=5)
        about, packed = recorded("2.9", 5)
        self.assertNotIn("error", restore(self.client(), about, packed))
        self.cluster.kill(self.cluster.leader("ORDERS"))
        self.check_recorded(self.client(self.cluster.running()[0]), about)

    def test_a_truncated_backup_leaves_nothing_and_can_be_repeated(self):
        self.start()
        client = self.client()
        about, packed = recorded("2.15")
        self.assert_error(restore(client, about, packed[:len(packed) // 2]), 10062)
        queues = {**about, "config": {**about["config"], "name": "$MQTT_msgs", "subjects": ["q"]}}
        refusal = client.request("$JS.API.STREAM.RESTORE.$MQTT_msgs", json.dumps(queues)).json()
        self.assertIn("queued messages", refusal["error"]["description"])
        self.assertNotIn("error", restore(client, about, packed))
        self.check_recorded(client, about)

    def test_an_abandoned_upload_is_no_stream_and_can_be_deleted(self):
        self.start()
        client = self.client()
        about, packed = recorded("2.15")
        upload(client, begin(client, about), packed)
        self.assertIsNone(client.must("STREAM.NAMES")["streams"])
        self.assertEqual(client.request("orders.a").status, "503")
        client.must("STREAM.DELETE.ORDERS")
        self.assertNotIn("error", restore(client, about, packed))

    def test_the_leader_is_killed_during_a_backup_and_during_a_restore(self):
        self.start()
        cluster = self.cluster
        self.fill(self.client(), "BIG")
        about, packed, _ = back_up(self.client(), "BIG")
        leader = cluster.leader("BIG")
        client = self.client(cluster.others(leader)[0])
        _, short, status = back_up(client, "BIG", window_size=1024,
                                   after_chunk=lambda: leader.is_alive() and cluster.kill(leader))
        self.assertLess(len(short), len(packed))
        self.assertEqual(status, "500 the stream has lost its leader")
        cluster.start_node(leader)
        cluster.wait_in_sync()
        client.must("STREAM.DELETE.BIG")

        subject = begin(client, about)
        leader = cluster.leader("BIG")
        client = self.client(cluster.others(leader)[0])
        trio.until(lambda: not client.request(subject, packed[:PIECE]).status)
        upload(client, subject, packed[PIECE:], 500_000)
        cluster.kill(leader)
        trio.until(lambda: "BIG" not in cluster.topics())
        self.assertEqual(client.request(subject).status, "503")
        self.assertEqual(restore(client, about, packed, 500_000)["state"], about["state"])

    def test_a_restore_outlives_the_meta_leader(self):
        self.start()
        cluster = self.cluster
        about, packed = recorded("2.15")
        subject = begin(self.client(), about)
        leader = cluster.leader("ORDERS")
        client = self.client(leader)
        upload(client, subject, packed)
        cluster.kill(cluster.lead(cluster.others(leader)[0], placed.REGISTRY))
        self.assertNotIn("error", client.request(subject).json())
        self.check_recorded(self.client(cluster.others(leader)[0]), about)


if __name__ == "__main__":
    unittest.main()
