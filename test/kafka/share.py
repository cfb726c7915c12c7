"""Share groups, byte by byte: records are taken one by one, and each is accepted once."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import threading
import time
import unittest
from concurrent import futures

from lib import batch
from lib import case
from lib import flex
from lib import measure
from lib import share

UNKNOWN_MEMBER, INVALID_REQUEST, GROUP_UNKNOWN, FENCED_EPOCH = 25, 42, 69, 110
INVALID_STATE, NO_SESSION, INVALID_EPOCH = 121, 122, 123
UNKNOWN_TOPIC_ID = 100
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
GROUP = 32  # Kafka's resource type
LOCK_MS, LONG_LOCK_MS = 1000, 60000
DELIVERIES = 3
DEADLINE_S = share.DEADLINE_S


class ShareTest(case.ServerCase):

    config = f"""
        kafka {{
            offsets.topic.num.partitions: 3
            share.coordinator.state.topic.num.partitions: 3
            group.share.record.lock.duration.ms: {LOCK_MS}
            group.share.min.record.lock.duration.ms: {LOCK_MS}
            group.share.delivery.count.limit: {DELIVERIES}
            group.share.assignment.interval.ms: 0
        }}
    """

    def setUp(self):
        super().setUp()
        self.topic = self.make_topic()
        self.plain = self.raw()
        with flex.Client(self.server.port) as client:
            self.topic_id = client.topic_id(self.topic)

    def member(self, name="m", group="g"):
        return share.Member(self, group + self.topic, name, self.topic_id)

    def produce(self, count, topic=None):
        records = [(None, b"v%d" % i) for i in range(count)]
        data = batch.build(records, int(time.time() * 1000))
        code = self.plain.produce(topic or self.topic, 0, data)
        self.assertEqual(code[0] if isinstance(code, tuple) else code, 0)

    def set_lock(self, lock_ms, group="g"):
        self.assertEqual(self.plain.alter_setting(
            GROUP, group + self.topic, "share.record.lock.duration.ms", str(lock_ms))[0], 0)

    def begin(self, name="m", group="g"):
        """A member whose group begins at what comes next."""
        member = self.member(name, group)
        self.assertEqual(member.heartbeat(0, [self.topic])["code"], 0)
        self.assertEqual(member.fetch(count=1, wait_ms=0)["code"], 0)
        case.eventually(lambda: not member.fetch(count=1, wait_ms=100)["error"].get(0), DEADLINE_S)
        return member

    def test_a_session_lists_a_partition_without_records_once(self):
        member = self.member()
        self.assertEqual(member.heartbeat(0, [self.topic])["code"], 0)
        case.eventually_equal(lambda: member.fetch(epoch=0, wait_ms=10)["error"], {0: 0},
                              DEADLINE_S)
        answer = member.fetch(epoch=1)
        self.assertEqual((answer["code"], answer["error"]), (0, {}))

    def test_a_stop_while_a_member_waits_leaves_nothing(self):
        member, other = self.begin(), self.begin("other")

        def wait():
            with contextlib.suppress(OSError, EOFError):
                member.fetch(count=1, wait_ms=60000)

        waiter = threading.Thread(target=wait)
        waiter.start()
        for _ in range(3):
            other.heartbeat(1, [self.topic])
        self.assertEqual(self.server.stop(), 0)
        waiter.join(DEADLINE_S)
        self.server.start()

    def test_heartbeats_assign_and_fence(self):
        topic = self.make_topic(partitions=4)
        one, two = self.member("one"), self.member("two")
        self.assertEqual(one.heartbeat(0)["code"], INVALID_REQUEST)
        self.assertEqual(one.heartbeat(3)["code"], GROUP_UNKNOWN)
        first = one.heartbeat(0, [topic])
        self.assertEqual((first["code"], first["epoch"], first["assignment"]), (0, 2, {}))
        self.assertLess(first["interval"], 100)  # there is more to come
        first = one.heartbeat(2)
        self.assertEqual([len(p) for p in first["assignment"].values()], [4])
        self.assertEqual(first["interval"], 5000)
        second = two.heartbeat(0, [topic])
        self.assertEqual([len(p) for p in second["assignment"].values()], [2])
        again = one.heartbeat(first["epoch"])
        self.assertEqual([len(p) for p in again["assignment"].values()], [2])
        self.assertIsNone(one.heartbeat(again["epoch"])["assignment"])
        self.assertEqual(self.member("three").heartbeat(3)["code"], UNKNOWN_MEMBER)
        self.assertEqual(one.heartbeat(again["epoch"] + 7)["code"], FENCED_EPOCH)
        self.assertEqual(two.heartbeat(-1)["epoch"], -1)
        alone = one.heartbeat(again["epoch"])
        self.assertEqual([len(p) for p in alone["assignment"].values()], [4])

    def test_members_that_come_together_share(self):
        """Neither of two gets anything before the other had its chance to come."""
        topic = self.make_topic(partitions=4)
        members = [self.member("one"), self.member("two")]
        setting = 32, members[0].group, "share.assignment.interval.ms"
        self.assertEqual(self.plain.alter_setting(*setting, "15000")[0], 0)
        for member in members:
            answer = member.heartbeat(0, [topic])
            self.assertEqual((answer["epoch"], answer["assignment"]), (2, {}))
        self.assertEqual(self.plain.alter_setting(*setting, "0")[0], 0)
        shares = [member.heartbeat(2)["assignment"].values() for member in members]
        self.assertEqual([len(parts) for share in shares for parts in share], [2, 2])

    def test_a_group_is_of_one_kind(self):
        one = self.member()
        self.assertEqual(one.heartbeat(0, [self.topic])["code"], 0)
        answer = one.client.heartbeat(one.group, "c", 0, topics=[self.topic], owned={},
                                        rebalance_ms=30000)
        self.assertEqual(answer["code"], GROUP_UNKNOWN)
        other = self.member(group="h")
        answer = one.client.heartbeat(other.group, "c", 0, topics=[self.topic], owned={},
                                        rebalance_ms=30000)
        self.assertEqual(answer["code"], 0)
        self.assertEqual(other.heartbeat(0, [self.topic])["code"], GROUP_UNKNOWN)

    def test_every_record_is_accepted_once(self):
        self.set_lock(LONG_LOCK_MS)
        members = [self.begin("one"), self.begin("two")]
        seen = []
        for _ in range(4):
            self.produce(25)
        end = time.monotonic() + DEADLINE_S
        acks = [(), ()]
        while len(seen) < 100 and time.monotonic() < end:
            for i, member in enumerate(members):
                answer = member.fetch(acks=acks[i], count=10, wait_ms=100)
                self.assertEqual(answer["code"], 0)
                self.assertFalse(answer["ack"].get(0), answer)
                for first, last, count in answer["acquired"]:
                    self.assertEqual(count, 1)
                    seen += range(first, last + 1)
                    self.assertTrue(set(range(first, last + 1)) <= set(answer["records"]))
                acks[i] = [(first, last, ACCEPT) for first, last, _ in answer["acquired"]]
        self.assertEqual(sorted(seen), list(range(100)))

    def test_release_reject_and_what_is_not_held(self):
        self.set_lock(LONG_LOCK_MS)
        member, other = self.begin("one"), self.begin("two")
        self.produce(10)
        self.assertEqual(member.take(), [(0, 9, 1)])
        self.assertEqual(other.acknowledge((0, 0, ACCEPT))["ack"], {0: INVALID_STATE})
        verbs = [ACCEPT, RELEASE, REJECT] + [ACCEPT] * 7
        self.assertEqual(member.acknowledge((0, 9, *verbs))["ack"], {0: 0})
        self.assertEqual(member.acknowledge((0, 0, ACCEPT))["ack"], {0: 0})  # before the start
        self.assertEqual(other.take(), [(1, 1, 2)])
        self.assertEqual(other.acknowledge((1, 1, ACCEPT))["ack"], {0: 0})
        self.assertEqual(other.acknowledge((11, 11, ACCEPT))["ack"], {0: INVALID_REQUEST})
        self.produce(1)
        self.assertEqual(other.take(), [(10, 10, 1)])

    def test_a_lock_ends_and_a_poisoned_record_too(self):
        member = self.begin()
        self.produce(1)
        for count in range(1, DELIVERIES + 1):
            self.assertEqual(member.take(), [(0, 0, count)])
        self.produce(1)
        self.assertEqual(member.take(), [(1, 1, 1)])

    def test_a_lock_is_renewed(self):
        def is_kept(offset, lock_ms):
            group = f"g{lock_ms}"
            self.set_lock(lock_ms, group)
            member, other = self.begin("one", group), self.begin("two", group)
            self.produce(1)
            self.assertEqual(member.take(), [(offset, offset, 1)])
            for _ in range(5):
                if other.fetch(wait_ms=lock_ms // 3)["acquired"]:
                    return False
                if member.acknowledge((offset, offset, RENEW), renew=True)["ack"] != {0: 0}:
                    return False
            return member.acknowledge((offset, offset, ACCEPT))["ack"] == {0: 0}
        # On a busy machine, a renewal may come too late for the short lock.
        self.assertTrue(is_kept(0, LOCK_MS) or is_kept(1, 10 * LOCK_MS))

    def test_what_is_held_of_a_topic_that_goes(self):
        self.set_lock(LONG_LOCK_MS)
        member = self.begin()
        self.produce(2)
        self.assertEqual(member.take(count=2), [(0, 1, 1)])
        self.assertEqual(self.plain.delete_topic(self.topic), 0)
        self.assertEqual(member.acknowledge((0, 0, ACCEPT))["ack"], {0: UNKNOWN_TOPIC_ID})
        self.assertEqual(member.fetch(acks=[(1, 1, ACCEPT)])["ack"], {0: UNKNOWN_TOPIC_ID})

    def test_one_bad_record_costs_itself_alone(self):
        """A reader that cannot process one record releases all that it was given with it."""
        self.set_lock(LONG_LOCK_MS)
        member, bad, accepted, sizes = self.begin(), 3, [], []
        self.produce(10)
        while len(accepted) < 9:
            taken = [offset for first, last, _ in member.take(exact=False)
                     for offset in range(first, last + 1)]
            sizes.append(len(taken))
            verb = RELEASE if bad in taken else ACCEPT
            accepted += taken if verb == ACCEPT else []
            self.assertEqual(member.acknowledge((taken[0], taken[-1], verb))["ack"], {0: 0})
        self.assertEqual(sorted(accepted), [i for i in range(10) if i != bad])
        self.assertEqual(sizes[:3], [10, 10, 1])
        self.produce(1)
        self.assertEqual(member.take(), [(10, 10, 1)])

    def test_a_record_that_kills_its_readers_comes_as_often_as_allowed(self):
        self.begin()
        self.produce(3)
        for count in range(1, DELIVERIES):
            member = self.member(f"victim{count}")
            self.assertEqual(member.take(), [(0, 2, count)])
            member.client.close()
        for offset in range(3):
            member = self.member(f"victim of {offset}")
            self.assertEqual(member.take(), [(offset, offset, DELIVERIES)])
            member.client.close()
        self.produce(1)
        self.assertEqual(self.member("last").take(), [(3, 3, 1)])

    def test_who_goes_while_it_waits_has_seen_nothing(self):
        """Its records are not given up: they were never delivered."""
        self.begin()
        self.produce(1)
        for count in range(DELIVERIES):
            self.member(f"hasty{count}").fetch_and_go(wait_ms=60000, min_bytes=1 << 20)
        self.assertEqual(self.member("last").take(), [(0, 0, 1)])

    def test_restarts_of_the_server_are_no_failed_deliveries(self):
        """What readers hold then is not given up, however often that happens."""
        self.set_lock(LONG_LOCK_MS)
        self.begin()
        self.produce(2)
        for turn in range(2 * DELIVERIES):
            member = self.member(f"m{turn}")
            first = member.take()[0]
            self.assertEqual(first, (min(turn, 1), 1, 1))
            if turn == 0:
                self.assertEqual(member.acknowledge((0, 0, ACCEPT))["ack"], {0: 0})
            self.server.restart(kill=turn % 2 == 1)

    def test_a_record_finds_one_of_many_who_wait(self):
        """At once, whatever size they wait for."""
        members = [self.begin(f"m{turn}") for turn in range(4)]
        for min_bytes in (1, 60):
            with futures.ThreadPoolExecutor(len(members)) as pool:
                began = time.monotonic()
                waits = [pool.submit(member.fetch, wait_ms=4000, min_bytes=min_bytes)
                         for member in members]
                self.produce(1)
                done = futures.wait(waits, DEADLINE_S, futures.FIRST_COMPLETED)
                measure.below(time.monotonic() - began, 2, "seconds until a waiter has the record")
                self.assertEqual([len(wait.result()["acquired"]) for wait in done.done], [1])
                self.assertEqual(len(done.not_done), len(members) - 1)
                futures.wait(waits)

    def test_who_waits_for_more_than_there_is_makes_no_work(self):
        members = [self.begin(f"m{turn}") for turn in range(3)]
        self.produce(1)
        before = self.server.cpu_s()
        with futures.ThreadPoolExecutor(len(members)) as pool:
            answers = [pool.submit(member.fetch, wait_ms=2000, min_bytes=100000)
                       for member in members]
        measure.below(self.server.cpu_s() - before, 0.3 * case.SLOWER, "CPU seconds")
        self.assertEqual(sum(len(answer.result()["acquired"]) for answer in answers), 1)

    def test_no_bytes_are_asked_for(self):
        member = self.begin()
        self.produce(1)
        self.assertEqual(member.fetch(size=0)["acquired"], [])
        self.assertEqual(member.take(), [(0, 0, 1)])

    def test_sessions(self):
        self.set_lock(LONG_LOCK_MS)
        member = self.member()
        self.assertEqual(member.fetch(epoch=5)["code"], NO_SESSION)
        self.assertEqual(member.acknowledge((0, 0, ACCEPT), epoch=0)["code"], INVALID_EPOCH)
        self.begin()
        member = self.begin("other")
        self.assertEqual(member.fetch(epoch=99)["code"], INVALID_EPOCH)
        self.assertEqual(member.fetch(epoch=0, acks=[(0, 0, ACCEPT)])["code"], INVALID_REQUEST)
        self.produce(2)
        self.assertEqual(member.take(), [(0, 1, 1)])
        self.assertEqual(member.fetch(epoch=-1, acks=[(0, 0, ACCEPT)])["code"], 0)
        self.assertEqual(member.fetch(epoch=member.epoch)["code"], NO_SESSION)
        self.assertEqual(self.member("third").take(), [(1, 1, 2)])

    def test_what_was_accepted_is_known_after_a_kill(self):
        self.set_lock(LONG_LOCK_MS)
        member = self.begin()
        self.produce(10)
        self.assertEqual(member.take(), [(0, 9, 1)])
        self.assertEqual(member.acknowledge((0, 3, ACCEPT), (6, 6, ACCEPT))["ack"], {0: 0})
        self.server.restart(kill=True)
        member = self.member()
        taken = member.take()
        self.assertEqual([(first, last) for first, last, _ in taken], [(4, 5), (7, 9)])


if __name__ == "__main__":
    unittest.main()
