#!/usr/bin/env python3
"""Topics, ACLs and moving connections in a NATS cluster."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import threading
import time
import unittest
import urllib.request

from lib import routes
from lib.cluster import trio
from lib.routes import AUTHORIZER
from lib.routes import BOUND
from lib.routes import meet
from lib.routes import until


def has_moved(node):
    with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/metrics") as page:
        return b"\nleat_connections_moved_total 0\n" not in page.read()


def run_until_moved(node, send, count):
    """Runs send(index, is_over) in count threads until the node has moved a connection."""
    is_over = threading.Event()
    threads = [threading.Thread(target=send, args=(index, is_over)) for index in range(count)]
    for thread in threads:
        thread.start()
    try:
        until(lambda: has_moved(node), "no connection moves")
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


class Topics(routes.Case):
    def test_a_bound_subject_is_stored_and_delivered_once(self):
        nodes = self.cluster("LLN", lambda index: BOUND if index == 0 else "")
        subscribers = [self.client(node) for node in nodes]
        for subscriber in subscribers:
            subscriber.subscribe("orders.*")
        for offset, node in enumerate(nodes):
            publisher = self.client(node)
            inboxes = [meet(publisher, subscriber) for subscriber in subscribers]
            publisher.subscribe(f"ack.{offset}")
            publisher.publish("orders.a", b"1", f"ack.{offset}")
            self.assertEqual(json.loads(publisher.next()[2])["offset"], offset)
            self.assertEqual([len(inbox()) for inbox in inboxes], [1, 1, 1])
        producer = self.client(nodes[0])
        meet(producer, subscribers[0])
        for payload in (b"2", b"3"):
            header = b"NATS/1.0\r\nLeat-Key: orders.b\r\n\r\n"
            producer.send(b"HPUB kafka.orders %d %d\r\n%s\r\n"
                          % (len(header), len(header) + 1, header + payload))
        for subscriber in subscribers:
            self.assertEqual([subscriber.next()[2][-1:] for _ in "23"], [b"2", b"3"])

    def test_acls_of_a_local_topic_hold_on_other_servers(self):
        nodes = self.cluster("LLN", lambda index: BOUND + AUTHORIZER if index == 0 else "")
        boss = self.client(nodes[0], "boss")
        reader = self.client(nodes[0], "boss")
        reader.subscribe("orders.*")
        strangers = [self.client(nodes[0], "eve"), *map(self.client, nodes[1:])]
        for offset, stranger in enumerate(strangers):
            stranger.subscribe("orders.*")
            to_reader = meet(stranger, reader)
            stranger.publish("orders.forged", b"1")
            self.assertEqual(to_reader(), [])
            to_stranger = meet(boss, stranger)
            boss.subscribe(f"ack.{offset}")
            boss.publish("orders.secret", b"2", f"ack.{offset}")
            self.assertEqual(json.loads(boss.next()[2])["offset"], offset)
            self.assertEqual(to_stranger(), [])
            self.assertEqual(reader.next()[0], "orders.secret")

    def test_the_view_of_a_cluster_topic_reaches_a_queue_group_once(self):
        cluster = trio.start(self, jetstream=False, cluster="routes: []")  # found by registration
        cluster.create_topic("events", [[2, 3]])
        plain = [self.client(node) for node in cluster]
        members = [self.client(node) for node in cluster]
        for client, member in zip(plain, members):
            client.subscribe("kafka.events.*")
            member.subscribe("kafka.events.*", "g")
            client.flush()
        producer = self.client(cluster[1])
        inboxes = [meet(producer, member) for member in members]
        sent = [b"%02d" % number for number in range(60)]
        for payload in sent:
            producer.publish("kafka.events", payload)
        for client in plain:
            self.assertEqual([client.next()[2][-2:] for _ in sent], sent)
        got = [[message[2][-2:] for message in inbox()] for inbox in inboxes]
        self.assertEqual(sorted(itertools.chain(*got)), sent)
        self.assertTrue(all(got), got)

    def test_order_holds_while_connections_move_between_cores(self):
        one, two = self.cluster("LL")
        subscriber, publishers = self.client(two), [self.client(one) for _ in range(4)]
        subscriber.subscribe("count.*")
        for publisher in publishers:
            publisher.subscribe("unused")
            meet(publisher, subscriber)
        totals = {}

        def publish(index, is_over):
            number, left = 0, 50
            while left > 0:
                publishers[index].send(b"PUB noise 0\r\n\r\n" * 3000)
                padding = b" " * (number % 2 * 2000)
                publishers[index].publish(f"count.{index}", b"%d" % number + padding)
                number, left = number + 1, left - is_over.is_set()
            totals[f"count.{index}"] = number
        run_until_moved(one, publish, len(publishers))
        expected = dict.fromkeys(totals, 0)
        for _ in range(sum(totals.values())):
            subject, _, payload = subscriber.next()
            self.assertEqual(int(payload), expected[subject])
            expected[subject] += 1

    def test_least_loaded_sees_the_members_on_other_cores(self):
        one, two = self.cluster("LL", "queue_groups { balance: least_loaded }")
        members = [self.client(two) for _ in range(3)]

        def make_noise(index, is_over):
            while not is_over.is_set():
                members[index].send(b"PUB noise 0\r\n\r\n" * 3000)
        run_until_moved(two, make_noise, len(members))
        for index, silent in enumerate(members):
            requester = self.client(one)
            requester.subscribe(f"reply.{index}.*")
            for member in members:
                member.subscribe(f"work.{index}", "g")
            inboxes = {member: meet(requester, member) for member in members}
            started, ignored = time.monotonic(), 0
            for number in range(60):
                requester.publish(f"work.{index}", reply=f"reply.{index}.{number}")
                (member, reply), = [(member, message[1]) for member, inbox in inboxes.items()
                                    for message in inbox()]
                ignored += member is silent
                if member is not silent:
                    member.publish(reply)
                    requester.next()
            self.assertLessEqual(ignored, 3 + time.monotonic() - started)


if __name__ == "__main__":
    unittest.main()
