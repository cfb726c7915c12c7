"""Replicated streams across changes of their leader: no response is ever undone."""
# SPDX-License-Identifier: Apache-2.0
import base64
import functools
import pathlib
import shutil
import struct
import time
import unittest

from lib import batch
from lib.cluster import placed
from lib.cluster import trio

OFFLINE = 10118
WRONG_LAST_SEQUENCE = 10071
NO_MESSAGE = 10037
SECOND_NS = 10**9


def code_of(answer):
    return answer.get("error", {}).get("err_code")


class Case(placed.Case):
    def create(self, name, leader=1, **config):
        """Creates a stream on <name>.>, and returns a client of its leader."""
        config = {"subjects": [f"{name}.>"], "num_replicas": 3, **config}
        self.assertNotIn("error", self.client().create(name, **config))
        self.cluster.wait_in_sync(name)
        return self.move(name, leader)

    def move(self, name, node):
        """Changes the leader without a last cut, and returns a client of the new one."""
        self.cluster.lead(node, name)
        return self.reach(name)

    def reach(self, name):
        leader = self.cluster.leader(name)
        client = self.client(leader)
        trio.until(lambda: client.api(f"STREAM.INFO.{name}").get("cluster", {}).get("leader")
                   == leader.name)
        return client

    def consume(self, client, stream, name, **config):
        client.must(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
            "durable_name": name, "ack_policy": "explicit", **config}})

    def fill(self, client, messages):
        """Like a client, repeats the messages that get status 503, which has no body."""
        def send(left):
            answers = client.burst(left)
            self.assertEqual([answer for answer in answers if b"error" in answer], [])
            left[:] = [message for message, answer in zip(left, answers) if not answer]
            return not left

        for start in range(0, len(messages), 2000):
            trio.until(functools.partial(send, list(messages[start:start + 2000])))

    def state(self, client, name):
        return client.must(f"STREAM.INFO.{name}",
                           {"deleted_details": True, "subjects_filter": ">"})["state"]

    def last(self, client, name, subject):
        answer = client.api(f"STREAM.MSG.GET.{name}", {"last_by_subj": subject})
        return code_of(answer) or base64.b64decode(answer["message"]["data"])

    def produce(self, node, name, records, ahead_s=0):
        data = batch.build(records, int((time.time() + ahead_s) * 1000))
        topics = [{"name": name, "partition_data": [{"index": 0, "records": data}]}]
        answer = placed.kafka(self.cluster[node], "Produce", 9, acks=-1, timeout_ms=30000,
                              topic_data=topics)
        return answer["responses"][0]["partition_responses"][0]

    def fetch(self, node, name, offset=0):
        """Returns the offsets that a Kafka consumer reads."""
        part = placed.kafka(self.cluster[node], "Fetch", 12, session_epoch=-1, topics=[
            {"topic": name, "partitions": [
                {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
            )["responses"][0]["partitions"][0]
        batches = list(batch.split(part["records"] or b""))
        if not batches:
            return []
        found = [record[0] for each in batches for record in each.records() if record[0] >= offset]
        return found + self.fetch(node, name, batches[-1].offset + batches[-1].last_delta + 1)

    def await_offsets(self, node, name, offsets):
        trio.until(lambda: self.fetch(node, name, offsets[0]) == offsets,
                   lambda: (self.fetch(node, name, offsets[0]), offsets))

    def copy(self, node, name):
        """Returns /clusterz's description of the node's replica."""
        report = self.cluster[node].report("?topics=1")
        (topic,) = (each["id"] for each in report["topics"] if each["name"] == name)
        return next(each for each in report["copies"] if each["topic"] == topic)

    def stop_with_cut(self, node, name, position, change):
        """Adds `change` to one byte of the last cut in the node's side log."""
        node = self.cluster[node]
        side = self.copy(self.cluster.leader(name), name)["side"]
        trio.until(lambda: self.copy(node, name)["side"]["end"] >= side["end"])
        folder = pathlib.Path(node.data, "logs", f"{self.copy(node, name)['topic']}-{1 << 30}")
        self.cluster.stop(node)
        (segment,) = folder.glob("*.log")
        *earlier, last = batch.split(segment.read_bytes())
        data = bytearray(last.data)
        data[data.rindex(next(last.records())[2]) + position] += change
        struct.pack_into(">I", data, 17, batch.crc32c(data[21:]))
        segment.write_bytes(b"".join(each.data for each in earlier) + data)

    def restart_with_cut(self, node, *args):
        self.stop_with_cut(node, *args)
        self.cluster.start_node(node)

    def assert_no_repairs(self):
        for node in self.cluster:
            log = pathlib.Path(node.log).read_text(encoding="utf-8")
            for text in ("differs from", "copied again", "cannot be repaired", "is unusable"):
                self.assertNotIn(text, log)


class LeaderChangeTest(Case):
    """These tests share a cluster, and stop no node."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.start_for_class(cls)

    def setUp(self):
        trio.show_on_failure(self, self.cluster)
        self.await_registry()
        self.addCleanup(self.assert_no_repairs)

    def test_every_follower_has_the_index_of_the_leader(self):
        client = self.create("SAME", max_msgs_per_subject=3, max_msgs=40, allow_rollup_hdrs=True)
        for turn, node in enumerate((2, 3, 1, 3)):
            self.fill(client, [(f"SAME.{i * i % 23}.{i % 2}", "x" * i,
                                [("Nats-Rollup", "sub")] * (i % 11 == 0)) for i in range(90)])
            last = self.state(client, "SAME")["last_seq"]
            client.must("STREAM.MSG.DELETE.SAME", {"seq": last})
            client.must("STREAM.PURGE.SAME", {"filter": f"SAME.{turn + 1}.*"})
            self.assertEqual(self.produce(self.cluster.leader("SAME"), "SAME",
                                          [(b"SAME.k", b"v", ())] * 5)["error_code"], 0)
            state = self.state(client, "SAME")
            self.assertEqual(state["subjects"]["SAME.k"], 3)
            client = self.move("SAME", node)
            self.assertEqual(self.state(client, "SAME"), state)
            live = set(range(state["first_seq"], state["last_seq"] + 1)) - set(state["deleted"])
            self.await_offsets(node, "SAME", [seq - 1 for seq in sorted(live)])

    def test_double_acks_and_consumers_survive(self):
        client = self.create("WORK", retention="workqueue", storage="memory")
        self.consume(client, "WORK", "GONE")
        client.must("CONSUMER.DELETE.WORK.GONE")
        self.consume(client, "WORK", "C", ack_wait=3600 * SECOND_NS)
        self.fill(client, [("WORK.a", str(i), ()) for i in range(1, 7)])
        got, _ = client.pull("WORK", "C", 4)
        for message in got[1:3]:
            self.assertEqual(client.request(message.reply, "+ACK").status, "")
        waiting = client.ask("$JS.API.CONSUMER.MSG.NEXT.WORK.C", '{"batch":3}')
        self.assertEqual([client.next(waiting).data for _ in range(2)], [b"5", b"6"])
        client.must("CONSUMER.INFO.WORK.C")
        successor = self.move("WORK", 2)
        self.assertEqual(client.next(waiting).status, "409 Leadership Change")
        self.assertEqual(successor.must("CONSUMER.NAMES.WORK")["consumers"], ["C"])
        self.assertEqual(self.state(successor, "WORK")["deleted"], [2, 3])
        self.assertEqual(successor.must("CONSUMER.INFO.WORK.C")["num_ack_pending"], 4)
        successor.request(got[3].reply, "-NAK")
        self.assertEqual([each.data for each in successor.pull("WORK", "C", 5)[0]], [b"4"])

    def test_a_double_ack_of_a_delivery_that_the_new_leader_lacks_is_refused(self):
        client = self.create("LOST")
        self.consume(client, "LOST", "C")
        client.store("LOST.k")
        client = self.move("LOST", 2)
        self.assertEqual(client.request("$JS.ACK.LOST.C.1.1.1.1.0", "+ACK").status, "503")
        self.assertEqual(len(client.pull("LOST", "C", 1)[0]), 1)

    def test_a_message_without_interest_does_not_come_back(self):
        client = self.create("CARE", retention="interest")
        self.consume(client, "CARE", "C", filter_subject="CARE.wanted")
        self.fill(client, [(f"CARE.{name}", "v", ()) for name in ("wanted", "other") * 2])
        state = self.state(client, "CARE")
        self.assertEqual(state["deleted"], [2, 4])
        self.assertEqual(self.state(self.move("CARE", 2), "CARE"), state)

    def test_ids_outlive_their_messages_and_the_leader(self):
        client = self.create("IDS", first_seq=100)
        self.fill(client, [("IDS.a", "", [("Nats-Msg-Id", i)]) for i in range(3)])
        client.must("STREAM.PURGE.IDS")
        client.request("IDS.a", "", [("Nats-Msg-Id", "late")])
        client = self.move("IDS", 3)
        for name, seq in ((1, 101), ("late", 103)):
            answer = client.request("IDS.a", "", [("Nats-Msg-Id", name)]).json()
            self.assertEqual((answer["seq"], answer.get("duplicate")), (seq, True))
        client.must("STREAM.PURGE.IDS", {"seq": 500})
        client = self.move("IDS", 2)
        self.assertEqual(client.store("IDS.a"), 500)

    def test_timers_and_the_configuration_move_with_the_leader(self):
        config = {"subjects": ["TTL.>"], "num_replicas": 3}
        client = self.create("TTL")
        self.fill(client, [("TTL.old", "v", ()), ("TTL.old", "w", ())])
        self.assertNotIn("error", client.update(
            "TTL", max_msgs_per_subject=1, allow_msg_ttl=True,
            subject_delete_marker_ttl=3600 * SECOND_NS, **config))
        client.request("TTL.brief", "v", [("Nats-TTL", "1")])
        client = self.move("TTL", 2)
        trio.until(lambda: self.state(client, "TTL").get("deleted") == [3]
                   and self.state(client, "TTL")["last_seq"] == 4)
        state = self.state(client, "TTL")
        self.assertEqual((state["first_seq"], state["messages"]), (2, 2))
        self.assertEqual(self.state(self.move("TTL", 3), "TTL"), state)

    def test_a_time_in_the_future_is_not_inherited_and_does_not_stop_expiry(self):
        self.cluster.create_topic("AHEAD", [[1, 2, 3]])
        self.assertEqual(self.produce(1, "AHEAD", [(b"AHEAD.k", b"x", ())], 1800)["error_code"], 0)
        client = self.create("AHEAD", leader=2, metadata={"leat.adopt": "true"})
        client.store("AHEAD.k")
        state = self.state(client, "AHEAD")
        self.assertEqual(state["messages"], 2)
        self.assertLess(state["last_ts"], state["first_ts"])
        self.assertNotIn("error", client.update("AHEAD", subjects=["AHEAD.>"], num_replicas=3,
                                                max_age=SECOND_NS // 5))
        trio.until(lambda: self.state(client, "AHEAD")["messages"] == 0)

    def test_the_reply_to_an_atomic_commit_comes_last(self):
        client = self.create("atomic", allow_atomic=True)
        sid = client.subscribe("answer.*")
        replies = [f"answer.{seq}" for seq in range(1, 101)]
        for number in range(10):
            for seq, reply in enumerate(replies, 1):
                commit = [("Nats-Batch-Commit", "1")] if reply == replies[-1] else []
                client.publish("atomic.a", "x", [("Nats-Batch-Id", f"b{number}"),
                                                 ("Nats-Batch-Sequence", seq), *commit], reply)
            self.assertEqual([client.next(sid).subject for _ in replies], replies)

    def test_delete_records_is_a_purge(self):
        client = self.create("TRIM")
        self.fill(client, [("TRIM.a", "v", ())] * 5)
        answer = placed.kafka(self.cluster[1], "DeleteRecords", 2, timeout_ms=30000, topics=[
            {"name": "TRIM", "partitions": [{"partition_index": 0, "offset": 3}]}])
        part = answer["topics"][0]["partitions"][0]
        self.assertEqual((part["error_code"], part["low_watermark"]), (0, 3))
        self.assertEqual(self.state(self.move("TRIM", 2), "TRIM")["first_seq"], 4)

    def test_kafka_never_fetches_a_deleted_message_from_a_new_leader(self):
        client = self.create("GONE")
        self.fill(client, [("GONE.k", "x", ())] * 8)
        for seq, node in ((2, 2), (3, 3), (4, 1), (5, 2)):
            client.must("STREAM.MSG.DELETE.GONE", {"seq": seq})
            self.cluster.controller.elect(node, "GONE")
            offsets = trio.until(lambda node=node: self.fetch(node, "GONE"))
            self.assertEqual(offsets, [0, *range(seq, 8)])
            client = self.reach("GONE")
            self.cluster.wait_in_sync("GONE")

    def test_a_step_down_keeps_consumers_in_memory(self):
        client = self.create("STEP")
        client.must("CONSUMER.CREATE.STEP.W", {"stream_name": "STEP", "config": {
            "name": "W", "mem_storage": True, "num_replicas": 1, "ack_policy": "explicit",
            "inactive_threshold": 3600 * SECOND_NS}})
        client.must("STREAM.LEADER.STEPDOWN.STEP", {"placement": {"preferred": "n2"}})
        trio.until(lambda: self.cluster.leader("STEP").id == 2)
        self.reach("STEP").must("CONSUMER.INFO.STEP.W")
        self.assertEqual(self.move("STEP", 3).must("CONSUMER.NAMES.STEP")["consumers"], [])

    def order(self, client, stream, name, **config):
        """Creates an ordered consumer, and waits until the followers have its lazy record."""
        self.consume(client, stream, f"before{name}")  # no other cut is pending afterwards
        leader = self.cluster.leader(stream)
        end = self.copy(leader, stream)["side"]["end"]
        client.must(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
            "name": name, "ack_policy": "none", "mem_storage": True, "num_replicas": 1,
            "inactive_threshold": 3600 * SECOND_NS, **config}})
        trio.until(lambda: self.copy(leader, stream)["side"]["end"] > end)
        self.consume(client, stream, f"after{name}")

    def watch(self, name):
        """Returns a client of a bucket, and a function for the next message of its watcher."""
        client = self.create(name, max_msgs_per_subject=1)
        sid = client.subscribe(f"watch.{name}")
        self.order(client, name, "W", deliver_subject=f"watch.{name}", flow_control=True,
                   idle_heartbeat=3600 * SECOND_NS)
        return client, lambda: client.next(sid)

    def test_an_idle_watcher_continues_at_the_next_leader(self):
        client, receive = self.watch("IDLE")
        self.move("IDLE", 2)
        self.assertEqual(receive().header("Nats-Last-Consumer"), "0")
        client.store("IDLE.a")
        self.assertEqual(receive().reply.split(".")[3:7], ["W", "1", "1", "1"])
        client.must("CONSUMER.DELETE.IDLE.W")
        self.assertNotIn("W", self.move("IDLE", 3).must("CONSUMER.NAMES.IDLE")["consumers"])

    def test_a_watcher_whose_record_lags_gets_no_sequence_twice_and_misses_nothing(self):
        client, receive = self.watch("LAG")
        for count, key in enumerate("aab", 1):
            client.store(f"LAG.{key}")
            self.assertEqual(int(receive().reply.split(".")[6]), count)
        self.move("LAG", 2)
        client.store("LAG.c")
        seen = []
        while not seen or seen[-1][0] < 4:
            if (message := receive()).reply:
                seen.append(tuple(map(int, message.reply.split(".")[5:7])))
        # The record has caught up only if the machine has stalled for seconds.
        self.assertTrue(seen == [(4, 4)] or seen[0][1] > 4, seen)
        self.assertEqual([seq for seq, _ in seen], [2, 3, 4][-len(seen):])

    def test_the_next_leader_ends_the_requests_for_an_ordered_pull_consumer(self):
        client = self.create("PULL")
        self.order(client, "PULL", "P")
        self.order(client, "PULL", "Q")
        client = self.move("PULL", 2)
        self.assertEqual([client.request("$JS.API.CONSUMER.MSG.NEXT.PULL.P").status for _ in "12"],
                         ["409 Consumer Deleted", "503"])
        client.store("PULL.a")
        self.consume(client, "PULL", "Q")
        self.assertEqual(len(client.pull("PULL", "Q", 1, 60)[0]), 1)


class FaultTest(Case):
    def test_what_a_deposed_leader_has_not_committed_has_no_effect(self):
        self.start()
        client = self.create("KV", max_msgs_per_subject=1)
        self.consume(client, "KV", "C")
        self.fill(client, [("KV.first", "1", ()), ("KV.k", "old", ())])
        self.state(client, "KV")
        # The followers stay in sync but receive nothing. The put evicts the key's old value.
        for node in (2, 3):
            self.cluster.kill(node, fence=False)
        end = self.copy(1, "KV")["end"]
        asked = [client.ask("KV.k", "lost"), client.ask("KV.x", "lost"),
                 client.ask("$JS.API.STREAM.MSG.DELETE.KV", '{"seq":1}'),
                 client.ask("$JS.API.STREAM.MSG.GET.KV", '{"last_by_subj":"KV.none"}')]
        self.assertEqual([code_of(client.next(sid).json()) for sid in asked],
                         [placed.UNAVAILABLE] * 4)
        self.assertEqual(self.copy(1, "KV")["end"], end + 2)
        self.assertEqual(client.request("KV.k", "refused").status, "503")
        self.assertEqual(client.request("$JS.API.CONSUMER.MSG.NEXT.KV.C").status, "503")
        self.cluster.freeze(1)
        self.cluster.start()
        client = self.reach("KV")
        self.assertEqual(client.store("KV.new", "3"), 3)
        self.cluster.thaw(1)
        self.cluster.wait_in_sync()
        client = self.move("KV", 1)
        self.assertEqual([self.last(client, "KV", f"KV.{key}") for key in ("first", "k", "x")],
                         [b"1", b"old", NO_MESSAGE])
        self.assertEqual(self.fetch(1, "KV"), [0, 1, 2])
        self.assertEqual([each.data for each in client.pull("KV", "C", 9)[0]], [b"1", b"old", b"3"])
        self.assert_no_repairs()

    def test_a_watcher_does_not_pass_a_value_whose_replacement_is_not_committed(self):
        self.start()
        client = self.create("KV", max_msgs_per_subject=1)
        self.fill(client, [("KV.a", "old", ()), ("KV.b", "b", ())])
        client.must("CONSUMER.CREATE.KV.W", {"stream_name": "KV", "config": {
            "name": "W", "deliver_subject": "watch", "ack_policy": "none", "mem_storage": True,
            "inactive_threshold": 600 * SECOND_NS}})
        self.state(client, "KV")  # the followers confirm the leader, which permits deliveries
        for node in (2, 3):
            self.cluster.freeze(node, fence=False)
        client.publish("KV.a", "new")
        client.settle()
        watch = client.subscribe("watch")
        # The response waits until the leader has given up on its followers.
        self.assertIn("error", client.request("$JS.API.STREAM.INFO.KV").json())
        self.assertEqual([each for each in client.settle() if each.sid == watch], [])
        for node in (2, 3):
            self.cluster.thaw(node)
        client.store("KV.c", "c")
        self.assertIn(client.next(watch).data, (b"b", b"new", b"c"))

    def test_a_watcher_keeps_up_with_keys_that_are_written_in_turn(self):
        self.start()
        client = self.create("KV", max_msgs_per_subject=1)
        watcher = self.client(2)
        watch = watcher.subscribe("watch")
        watcher.must("CONSUMER.CREATE.KV.W", {"stream_name": "KV", "config": {
            "name": "W", "deliver_subject": "watch", "ack_policy": "none", "mem_storage": True}})
        self.fill(client, [(f"KV.{i % 50}", str(i), ()) for i in range(4000)])
        values, count = {}, 0
        while values != {f"KV.{i % 50}": i for i in range(3950, 4000)}:
            message, count = watcher.next(watch), count + 1
            self.assertEqual(int(message.reply.split(".")[6]), count)
            values[message.subject] = int(message.data)

    def test_markers_and_scheduled_messages_wait_for_enough_replicas(self):
        self.start()
        client = self.create("DUE", allow_msg_ttl=True, allow_msg_schedules=True,
                             subject_delete_marker_ttl=3600 * SECOND_NS, max_msgs_per_subject=1)
        due = time.time() + 3
        client.request("DUE.key", "v", [("Nats-TTL", "2")])
        client.request("DUE.plan", "v", [
            ("Nats-Schedule", time.strftime("@at %Y-%m-%dT%H:%M:%SZ", time.gmtime(due))),
            ("Nats-Schedule-Target", "DUE.target")])
        for node in (2, 3):
            self.cluster.kill(node)
        trio.until(lambda: time.time() > due + 0.5)
        self.cluster.start()
        client = self.reach("DUE")
        trio.until(lambda: self.state(client, "DUE").get("subjects")
                   == {"DUE.key": 1, "DUE.target": 1}, lambda: self.state(client, "DUE"),
                   trio.WAIT_S / 3)  # less than the interval at which a lost message is sent again

        def headers():
            found = client.api("STREAM.MSG.GET.DUE", {"last_by_subj": "DUE.key"})
            return base64.b64decode(found.get("message", {}).get("hdrs", ""))
        trio.until(lambda: b"Nats-Marker-Reason: MaxAge" in headers(), headers, trio.WAIT_S / 3)

    def test_a_follower_without_memory_for_its_index_stays_a_member(self):
        self.cluster = trio.Trio()
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        self.cluster[2].memory = "40m"
        self.cluster.start()
        self.await_registry()
        self.cluster.lead(1, placed.REGISTRY)  # a meta leader without memory creates no streams
        client = self.create("WIDE")
        self.create("SECOND")  # takes node 2's turn to lead a new stream, which needs memory
        for start in range(0, 20000, 250):
            self.fill(client, [(f"WIDE.{i:02000}", "", ()) for i in range(start, start + 250)])
        trio.until(lambda: "cannot index a replica" in "".join(self.cluster[2].lines))
        self.assertEqual(self.create("OTHER", leader=3).store("OTHER.a"), 1)
        self.assertEqual(self.cluster.partition("OTHER").replicas[0], 3)
        self.client(2).must("STREAM.PURGE.WIDE")
        self.assertEqual(self.move("WIDE", 2).store("WIDE.a"), 20001)

    def test_many_replicas_start_within_the_memory_limit(self):
        self.start()
        client = self.client()
        names = [f"S{i}" for i in range(150)]
        client.burst([(f"$JS.API.STREAM.CREATE.{name}", f'{{"name":"{name}","num_replicas":3}}', ())
                      for name in names])
        client.burst([(name, "x", ()) for name in names])
        self.cluster[2].memory = "48m"
        self.cluster.restart(2, kill=True)
        self.cluster.wait_in_sync()
        self.assertNotIn("memory limit reached", "".join(self.cluster[2].lines))

    def test_a_leader_that_is_behind_or_deposed_gives_no_stale_answer(self):
        # Node 2 has to drop node 1 from the ISR, which never learns that it is a follower.
        self.start(settings=lambda node: "leat.replica.stall.time.max.ms=500" * (node == 2))
        stale = self.create("CAS", max_msgs_per_subject=1, allow_direct=True)
        create = [("Nats-Expected-Last-Subject-Sequence", 0)]
        self.assertEqual(stale.request("CAS.k", "1", create).json()["seq"], 1)
        self.cluster.controller.deafen(1)
        self.cluster.lead(2, "CAS")
        client = self.client(2)
        self.assertEqual(self.last(client, "CAS", "CAS.k"), b"1")
        self.assertEqual(code_of(client.request("CAS.k", "2", create).json()), WRONG_LAST_SEQUENCE)
        client.store("CAS.k", "2")
        # Node 1 still takes itself for the leader.
        asked = [stale.ask("$JS.API.DIRECT.GET.CAS.CAS.k"), stale.ask("CAS.k", "3", create),
                 stale.ask("$JS.API.STREAM.INFO.CAS")]
        for answer in map(stale.next, asked):
            self.assertTrue(answer.status == "503" or code_of(answer.json()) == placed.UNAVAILABLE,
                            answer)

    def test_a_double_ack_is_confirmed_only_when_the_old_leader_delivers_no_more(self):
        self.start(settings=lambda node: "leat.replica.stall.time.max.ms=1" * (node == 2))
        stale = self.create("ACK")
        self.consume(stale, "ACK", "C")
        self.fill(stale, [("ACK.k", "1", ())])
        self.cluster.controller.deafen(1)
        self.state(stale, "ACK")  # the followers confirm node 1
        self.cluster.lead(2, "ACK")
        client = self.client(2)
        message, = client.pull("ACK", "C", 1)[0]
        self.assertEqual(client.request(message.reply, "+ACK").data, b"")
        sid = stale.ask("$JS.API.CONSUMER.MSG.NEXT.ACK.C", '{"batch":1,"no_wait":true}')
        self.assertTrue(stale.next(sid).status)

    def test_replicas_start_from_checkpoints_and_full_cuts(self):
        self.start()
        client = self.create("BIG", max_msgs_per_subject=2)
        self.consume(client, "BIG", "C")
        # The ids fill the side log, so that a full cut replaces its beginning.
        self.fill(client, [(f"BIG.{i % 7000 if i % 3 else -i - 1}", "",
                            [("Nats-Msg-Id", f"{i:060}")]) for i in range(24000)])
        client.must("STREAM.MSG.DELETE.BIG", {"seq": 1})
        client.must("STREAM.MSG.DELETE.BIG", {"seq": 24000})
        trio.until(lambda: self.copy(2, "BIG")["side"]["start"] > 0, lambda: self.copy(2, "BIG"))
        trio.until(lambda: all(list(pathlib.Path(node.data).glob("indexes/*"))
                               for node in self.cluster))
        client.must("STREAM.MSG.DELETE.BIG", {"seq": 4})
        state = self.state(client, "BIG")
        self.cluster.wipe(3)
        self.cluster.restart(2, kill=True)
        self.cluster.start_node(3)
        self.cluster.wait_in_sync()
        for node in (2, 3, 1):
            client = self.move("BIG", node)
            self.assertEqual(self.state(client, "BIG"), state)
            answer = client.request("BIG.a", "", [("Nats-Msg-Id", f"{3:060}")]).json()
            self.assertEqual((answer["seq"], answer.get("duplicate")), (4, True))
        self.assert_no_repairs()

    def test_a_stream_without_its_side_log_waits_for_an_operator(self):
        self.start()
        self.client().create("ONE", subjects=["ONE.>"], retention="interest")
        client, node = self.reach("ONE"), self.cluster.leader("ONE")
        self.consume(client, "ONE", "C")
        client.store("ONE.a")
        self.cluster.stop(node)
        shutil.rmtree(node.data)
        self.cluster.start_node(node)
        self.cluster.leader("ONE")
        client = self.client(node)
        self.assert_error(client.api("STREAM.INFO.ONE"), OFFLINE)
        self.assertIn("error", client.request("ONE.a").json())
        client.must("STREAM.CONFIRM.ONE")
        self.assertEqual(self.state(client, "ONE")["consumer_count"], 0)
        self.cluster.restart(node)
        self.assertEqual(self.reach("ONE").store("ONE.a"), 1)

    def test_a_difference_counts_only_while_there_is_a_leader(self):
        """After a kill, the cuts that explain a removal may not be known to be committed."""
        self.start()
        self.fill(self.create("ODD"), [("ODD.a", "v", ())] * 3)
        self.client().must("STREAM.MSG.DELETE.ODD", {"seq": 2})
        self.cluster.lead(1, "ODD")
        self.stop_with_cut(2, "ODD", 15, 1)
        self.cluster.freeze(1, fence=False)
        node = self.cluster.start_node(2, wait=False)
        trio.until(lambda: node.get("/varz")["uptime"] not in [f"{i}s" for i in range(8)])
        self.assert_no_repairs()
        self.cluster.thaw(1)
        trio.until(lambda: "records are damaged" in pathlib.Path(node.log).read_text("utf-8"))

    def test_a_difference_waits_for_the_cuts_that_are_not_committed(self):
        self.start()
        client = self.create("ODD")
        self.fill(client, [("ODD.a", "v", ())] * 3)
        client.must("STREAM.MSG.DELETE.ODD", {"seq": 2})
        self.stop_with_cut(2, "ODD", 15, 1)
        end = self.copy(1, "ODD")["side"]["end"]
        self.cluster.freeze(3, fence=False)
        client.ask("$JS.API.STREAM.MSG.DELETE.ODD", '{"seq":1}')
        trio.until(lambda: self.copy(1, "ODD")["side"]["end"] > end)
        node = self.cluster.start_node(2, wait=False)
        trio.until(lambda: node.get("/varz")["uptime"] not in [f"{i}s" for i in range(8)])
        self.assertGreater(self.copy(2, "ODD")["side"]["end"], end)
        self.cluster.thaw(3)
        self.cluster.wait_in_sync("ODD")
        self.assertEqual(self.state(self.move("ODD", 2), "ODD")["messages"], 1)
        self.assert_no_repairs()

    def test_a_replica_that_differs_or_cannot_read_its_cuts_does_not_serve(self):
        self.start()
        client = self.create("ODD")
        self.fill(client, [("ODD.a", "v", ())] * 3)
        client.must("STREAM.MSG.DELETE.ODD", {"seq": 2})
        state = self.state(client, "ODD")
        self.restart_with_cut(2, "ODD", 15, 1)  # the number of messages in its head
        self.cluster.lead(2, "ODD")
        trio.until(lambda: "copied again" in pathlib.Path(self.cluster[2].log).read_text("utf-8"))
        trio.until(lambda: self.cluster.leader("ODD").id != 2)
        self.assertEqual(self.state(self.reach("ODD"), "ODD"), state)
        self.assertEqual(self.state(self.move("ODD", 2), "ODD"), state)
        self.restart_with_cut(3, "ODD", 1, 1)  # the version of its first record
        self.cluster.lead(3, "ODD")
        for request in ("INFO", "CONFIRM"):
            self.assert_error(self.client(3).api(f"STREAM.{request}.ODD"), OFFLINE)
        self.assertEqual(self.state(self.move("ODD", 1), "ODD"), state)

    def test_an_orderly_stop_keeps_plain_acks_and_marks_the_directory(self):
        self.start()
        client = self.create("STOP")
        client.must("CONSUMER.CREATE.STOP.W", {"stream_name": "STOP", "config": {
            "name": "W", "mem_storage": True, "ack_policy": "explicit",
            "inactive_threshold": 3600 * SECOND_NS}})
        client.store("STOP.a")
        client.publish(client.pull("STOP", "W", 1, 60)[0][0].reply, "+ACK")
        trio.until(lambda: client.must("CONSUMER.INFO.STOP.W")["num_ack_pending"] == 0)
        self.cluster.stop(1)
        info = self.reach("STOP").must("CONSUMER.INFO.STOP.W")
        self.assertEqual(info["ack_floor"]["stream_seq"], 1)
        identity = pathlib.Path(self.cluster[1].data, "cluster.properties")
        self.assertIn("version=2", identity.read_text("ascii"))


if __name__ == "__main__":
    unittest.main()
