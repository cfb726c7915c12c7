#!/usr/bin/env python3
"""Details of JetStream's protocol that client libraries rely on."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import json
import os
import signal
import unittest

from lib import case
from lib import jetstream


def now():
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Details(jetstream.StreamCase):
    nats_config = """
        authorization { users: [
            { user: any, password: any },
            { user: svc, password: svc,
              permissions { publish: "$SYS.>", allow_responses { max: 2, expires: "3s" } } } ] }
        no_auth_user: any
    """
    config = "kafka { anonymous: true }"

    def setUp(self):
        super().setUp()
        self.js = self.client()

    def stream(self, name, **config):
        return self.js.must(f"STREAM.CREATE.{name}", {"name": name, **config})

    def consumer(self, stream, name="c", **config):
        return self.js.must(f"CONSUMER.CREATE.{stream}.{name}", {
            "stream_name": stream,
            "config": {"durable_name": name, "ack_policy": "explicit", **config}})

    @unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server usually responds first, but not always")
    def test_a_push_consumer_delivers_after_the_response_to_its_creation(self):
        self.stream("FIRST")
        self.js.burst([("FIRST", b"backlog", ())] * 100)
        for names in {"durable_name": "c"}, {"name": "e"}, {"name": "m", "mem_storage": True}:
            name = names.get("name", "c")
            deliveries = self.js.subscribe(f"first.{name}")
            response = self.js.ask(f"$JS.API.CONSUMER.CREATE.FIRST.{name}", json.dumps({
                "stream_name": "FIRST", "config": {"deliver_subject": f"first.{name}", **names}}))
            self.assertEqual([self.js.read().sid for _ in range(101)],
                             [response] + [deliveries] * 100, name)

    def test_a_push_consumer_waits_for_its_deliver_group(self):
        self.stream("GROUP")
        self.js.request("GROUP", "job")
        for name, (group, queue) in enumerate((("g", "other"), ("g", ""), ("", "g"))):
            with self.subTest(group=group, queue=queue):
                stranger = self.js.subscribe(f"group.{name}", queue)
                self.consumer("GROUP", str(name), deliver_subject=f"group.{name}",
                              deliver_group=group)
                info = self.js.must(f"CONSUMER.INFO.GROUP.{name}")
                self.assertEqual((info.get("push_bound"), info["num_pending"]), (None, 1))
                self.js.unsubscribe(stranger)
                self.assertEqual(self.js.next(self.js.subscribe(f"group.{name}", group)).data,
                                 b"job")

    def test_waiting_messages_precede_the_first_heartbeat(self):
        self.stream("IDLE")
        self.js.request("IDLE", "waiting")
        self.consumer("IDLE", deliver_subject="idle", idle_heartbeat=10**9)
        self.consumer("IDLE", "clock", deliver_subject="clock", idle_heartbeat=10**9,
                      deliver_policy="new")
        self.js.next(self.js.subscribe("clock"))  # The first consumer's heartbeat is due, too.
        self.assertEqual(self.js.next(self.js.subscribe("idle")).data, b"waiting")

    def test_end_of_a_fast_batch_is_answered_on_its_own_subject(self):
        self.stream("FAST", allow_batched=True)
        sid = self.js.subscribe("i.>")
        self.js.send(b"PUB FAST i.a.5.fail.1.0.$FI 1\r\nx\r\nPUB FAST i.a.5.fail.2.1.$FI 1\r\ny\r\n"
                     b"PUB FAST i.a.5.fail.3.3.$FI 0\r\n\r\n")
        while "count" not in (answer := self.js.next(sid)).json():
            pass
        self.assertEqual((answer.subject, answer.json()["count"]), ("i.a.5.fail.3.3.$FI", 2))

    def test_status_of_a_published_message_is_not_stored(self):
        self.stream("STATUS")
        self.consumer("STATUS")
        for block, stored in ((b"NATS/1.0 404 No Messages\r\n\r\n", b""),
                              (b"NATS/1.0 503\r\nK: v\r\n\r\n", b"NATS/1.0\r\nK: v\r\n\r\n")):
            self.js.send(b"HPUB STATUS %d %d\r\n%sx\r\n" % (len(block), len(block) + 1, block))
            message = self.js.request("$JS.API.CONSUMER.MSG.NEXT.STATUS.c", "1")
            self.assertEqual((message.headers, message.data), (stored, b"x"))

    @unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server has no ACLs to protect")
    def test_an_answer_is_no_request(self):
        self.stream("KEPT", allow_direct=True)
        self.js.request("KEPT")
        self.js.publish("$JS.API.DIRECT.GET.KEPT", '{"seq":1}', reply="$JS.API.STREAM.PURGE.KEPT")
        for _ in range(2):  # the second request is queued after any effect of the first
            self.js.request("$JS.API.DIRECT.GET.KEPT", '{"seq":1}')
        self.assertEqual(self.js.must("STREAM.INFO.KEPT")["state"]["messages"], 1)

    def test_a_time_skips_no_message(self):
        self.stream("TIME", allow_direct=True)
        for number in range(50):
            start = now()
            seq = self.js.request("TIME").json()["seq"]
            end = now()
            for more in ({}, {"batch": 1}):
                found = self.js.request("$JS.API.DIRECT.GET.TIME",
                                        json.dumps({"start_time": start, **more}))
                self.assertEqual(found.status, "", more)
            found = self.js.request("$JS.API.DIRECT.GET.TIME",
                                    json.dumps({"multi_last": ["TIME"], "up_to_time": end}))
            self.assertEqual(found.header("Nats-Sequence"), str(seq))
            info = self.consumer("TIME", f"c{number}", deliver_policy="by_start_time",
                                 opt_start_time=start)
            self.assertGreaterEqual(info["num_pending"], 1)

    def test_a_start_just_after_a_message_leaves_it_out(self):
        self.stream("AFTER", allow_direct=True)
        self.js.request("AFTER")
        stored = self.js.must("STREAM.INFO.AFTER")["state"]["last_ts"]
        seconds, _, fraction = stored.rstrip("Z").partition(".")
        exact = datetime.datetime.fromisoformat(stored)  # in microseconds
        start = (exact + datetime.timedelta(microseconds=1)).isoformat()
        next_ns = f"{seconds}.{int(fraction.ljust(9, '0')) + 1:09}Z"
        case.eventually(lambda: now()[:23] > start[:23], jetstream.TIMEOUT_S)
        self.js.request("AFTER")
        for since, seq in (stored, "1"), (exact.isoformat(), "1"), (next_ns, "2"), (start, "2"):
            for more in ({}, {"batch": 1}):
                found = self.js.request("$JS.API.DIRECT.GET.AFTER",
                                        json.dumps({"start_time": since, **more}))
                self.assertEqual(found.header("Nats-Sequence"), seq, (since, more))
        info = self.consumer("AFTER", deliver_policy="by_start_time", opt_start_time=start)
        self.assertEqual(info["num_pending"], 1)
        self.assertIn("error", self.js.api("CONSUMER.RESET.AFTER.c", {"seq": 1}))
        self.stream("LATER", mirror={"name": "AFTER", "opt_start_time": start})
        case.eventually(lambda: self.js.must("STREAM.INFO.LATER")["state"]["last_seq"] == 2,
                        jetstream.TIMEOUT_S)
        self.assertEqual(self.js.must("STREAM.INFO.LATER")["state"]["messages"], 1)

    def test_a_mirror_from_a_time_skips_no_message(self):
        self.stream("ORIGIN")
        for number in range(5):
            start = now()
            self.js.request("ORIGIN", str(number))
            self.js.request("ORIGIN", "last")
            self.stream(f"M{number}", mirror={"name": "ORIGIN", "opt_start_time": start})
            self.consumer(f"M{number}")
            bodies = []
            while bodies[-2:] != [b"%d" % number, b"last"]:
                bodies.append(self.js.request(f"$JS.API.CONSUMER.MSG.NEXT.M{number}.c", "1").data)

    def test_simultaneous_creations_of_a_stream_succeed_if_they_are_equal(self):
        answers = self.js.burst([
            ("$JS.API.STREAM.CREATE.ONCE", json.dumps({"name": "ONCE", "max_msgs": count}), ())
            for count in (5, 5, 6, 5)])
        self.assertEqual([json.loads(each).get("error", {}).get("err_code") for each in answers],
                         [None, None, 10058, None])

    def test_a_stream_for_dead_letters(self):
        subjects = ["dlq.a", "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>", "dlq.b",
                    "_INBOX.audit.>", "$SYS.ACCOUNT.*.CONNECT"]
        self.stream("DLQ", subjects=subjects)
        self.server.restart()
        self.js = self.client()
        self.assertEqual(self.stream("DLQ", subjects=subjects)["config"]["subjects"], subjects)
        self.consumer("DLQ")
        self.stream("WORK")
        self.consumer("WORK", max_deliver=1)
        self.js.request("WORK", "x")
        self.js.publish(self.js.request("$JS.API.CONSUMER.MSG.NEXT.WORK.c", "1").reply, "-NAK")
        self.js.ask("$JS.API.CONSUMER.MSG.NEXT.WORK.c", "1")
        letter = self.js.request("$JS.API.CONSUMER.MSG.NEXT.DLQ.c", "1").json()
        self.assertEqual((letter["stream"], letter["stream_seq"]), ("WORK", 1))
        self.assertEqual(self.js.request("dlq.b").json()["seq"], 2)
        taken = self.js.api("STREAM.CREATE.TWO", {"name": "TWO", "subjects": ["_INBOX.audit.x"]})
        self.assertEqual(taken["error"]["err_code"], 10065)

    def test_a_comma_does_not_split_a_subject(self):
        answer = self.js.api("STREAM.CREATE.COMMA", {"name": "COMMA", "subjects": ["a,b"]})
        if jetstream.IS_ORIGINAL:
            self.assertEqual(answer["config"]["subjects"], ["a,b"])
        else:
            self.assertIn("comma", answer["error"]["description"])

    def test_an_error_code_does_not_depend_on_the_words_of_a_subject(self):
        client, codes = self.client(), set()
        for word in ("x", "overlap"):
            answer = client.api(f"STREAM.CREATE.LONG{word}",
                                {"name": f"LONG{word}", "subjects": [f"{word}.{'a' * 3000}"]})
            codes.add(answer.get("error", {}).get("err_code"))
        self.assertEqual(codes, {None if jetstream.IS_ORIGINAL else 10049})

    def test_a_stream_captures_its_own_refusals(self):
        self.stream("SELF", max_msg_size=200)
        self.js.send(b"PUB SELF SELF 201\r\n%s\r\n" % bytes(201) * 300)
        self.assertIn("seq", self.js.request("SELF").json())

    def test_the_local_time_zone(self):
        self.stream("ZONE", subjects=["zone.*"], allow_msg_schedules=True)
        answer = self.js.request("zone.a", headers=[
            ("Nats-Schedule", "0 0 5 * * *"), ("Nats-Schedule-Time-Zone", "Local"),
            ("Nats-Schedule-Target", "zone.b")])
        self.assertNotIn("error", answer.json())

    def test_user_info_has_the_permission_for_responses(self):
        with jetstream.Client(self.server.nats_port, user="svc", **{"pass": "svc"}) as client:
            info = client.request("$SYS.REQ.USER.INFO").json()["data"]
        self.assertEqual(info["permissions"]["responses"], {"max": 2, "ttl": 3 * 10**9})


class Positions(jetstream.StreamCase):
    """The positions of consumers, as nats-server 2.15.3 reports them."""

    def setUp(self):
        super().setUp()
        self.js = self.client()
        self.addCleanup(lambda: self.client().forget_streams())

    def fill(self, tokens, **config):
        self.js.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"], **config})
        self.js.burst([(f"s.{token}", token, ()) for token in tokens])

    def consumer(self, name="c", **config):
        return self.js.must(f"CONSUMER.CREATE.S.{name}", {
            "stream_name": "S",
            "config": {"durable_name": name, "ack_policy": "explicit", **config}})

    def pull(self, count):
        return self.js.pull("S", "c", count, jetstream.TIMEOUT_S)[0]

    def position(self, field, name="c"):
        found = self.js.must(f"CONSUMER.INFO.S.{name}")[field]
        return found["consumer_seq"], found["stream_seq"]

    def test_a_reset_finds_the_last_message_of_each_subject_again(self):
        self.fill("aabbcc")
        self.consumer(deliver_policy="last_per_subject", filter_subject="s.*")
        self.js.request(self.pull(3)[0].reply)
        self.js.request("s.b", "newer")
        self.assertEqual(self.js.must("CONSUMER.RESET.S.c")["num_pending"], 2)
        self.assertEqual([message.data for message in self.pull(2)], [b"c", b"newer"])

    def test_a_consumer_at_the_largest_sequence_survives_a_restart(self):
        self.fill("a")
        self.consumer(name="started", deliver_policy="by_start_sequence", opt_start_seq=2**64 - 1)
        self.consumer()
        self.js.must("CONSUMER.RESET.S.c", {"seq": 2**64 - 1})
        self.server.restart()
        self.js = self.client()
        for name in "started", "c":
            self.assertEqual(self.position("delivered", name), (0, 2**63 - 2))

    def test_the_floor_of_ack_all_stays_below_pending_messages(self):
        self.fill("abc")
        self.consumer(ack_policy="all")
        first, _, last = self.pull(3)
        self.js.request(first.reply, "-NAK")
        self.js.request(self.pull(1)[0].reply)
        self.assertEqual(self.position("ack_floor"), (1, 1))
        self.js.request(last.reply)
        self.assertEqual(self.position("ack_floor"), (4, 3))

    def test_a_purge_by_subject_moves_the_consumers_of_that_subject(self):
        self.fill("ababab")
        for name in "ab":
            self.consumer(name, filter_subject=f"s.{name}")
        self.js.must("STREAM.PURGE.S", {"filter": "s.a", "keep": 1})
        self.assertEqual(self.position("ack_floor", "a"), (0, 4))
        self.js.must("STREAM.PURGE.S", {"filter": "s.a"})
        for field in ("delivered", "ack_floor"):
            self.assertEqual(self.position(field, "a"), (0, 6))
            self.assertEqual(self.position(field, "b"), (0, 0))

    def test_a_purge_moves_the_floor_past_messages_that_reached_max_deliver(self):
        self.fill("aa")
        self.consumer(max_deliver=1, ack_wait=10**7)
        sid = self.js.subscribe("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.S.c")
        for _ in self.pull(2):
            self.js.next(sid)
        self.js.must("STREAM.PURGE.S")
        self.assertEqual(self.position("ack_floor"), (2, 2))

    def test_a_start_time_moves_up_to_the_first_match(self):
        self.fill("abab")
        self.consumer(deliver_policy="by_start_time", opt_start_time="2000-01-01T00:00:00Z",
                      filter_subject="s.b")
        self.assertEqual(self.position("delivered"), (0, 1))

    def test_a_work_queue_removes_what_was_delivered_under_an_earlier_filter(self):
        self.fill("abc", retention="workqueue")
        self.consumer(filter_subjects=["s.a", "s.b"])
        messages = self.pull(2)
        self.consumer(filter_subjects=["s.b"])
        for message in messages:
            self.js.request(message.reply)
        case.eventually(lambda: self.js.must("STREAM.INFO.S")["state"]["messages"] == 1,
                        jetstream.TIMEOUT_S)

    def test_a_consumer_that_is_created_paused_says_so(self):
        self.fill("a")
        sid = self.js.subscribe("$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.c")
        self.consumer(pause_until="2099-01-01T00:00:00Z")
        self.assertIs(self.js.next(sid).json()["paused"], True)

    def test_a_pull_request_that_needs_a_newer_server(self):
        self.fill("a")
        self.consumer()
        answer = self.js.request("$JS.API.CONSUMER.MSG.NEXT.S.c", "",
                                 [("Nats-Required-Api-Level", "999")])
        self.assertEqual(answer.status, "412 Required Api Level")

    def test_a_body_is_checked_before_the_stream_is_looked_up(self):
        ignored = 10038 if jetstream.IS_ORIGINAL else 10059
        for name, code in (("STREAM.DELETE.S", 10038), ("CONSUMER.INFO.S.c", ignored),
                           ("CONSUMER.DELETE.S.c", ignored), ("STREAM.INFO.S", 10025),
                           ("CONSUMER.LIST.S", 10025)):
            codes = [self.js.request(f"$JS.API.{name}", body).json()["error"]["err_code"]
                     for body in ('{"other": 1}', " { } ")]
            self.assertEqual(codes, [code, 10059], name)


@unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server counts only the stored bytes")
class DirectBatches(jetstream.StreamCase):
    LIMIT = 1 << 20
    nats_config = f"max_pending: {LIMIT}, max_payload: {LIMIT}\n"

    def test_a_batch_without_max_bytes_ends_within_max_pending(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"], "allow_direct": True})
        for number in range(25):
            client.request(f"s.{number}", bytes(100_000))
        for wanted in ({"batch": 100}, {"multi_last": ["s.*"]}):
            pages, seq = [], 1
            while seq <= 25:
                sid = client.ask("$JS.API.DIRECT.GET.S", json.dumps({**wanted, "seq": seq}))
                while not (message := client.next(sid)).status:
                    self.assertEqual(message.header("Nats-Sequence"), str(seq))
                    seq += 1
                pages.append((message.status, message.header("Nats-Num-Pending")))
            self.assertEqual(pages, [("204 EOB", left) for left in ("15", "5", "0")], wanted)
        for subject, status in (("s.*", "204 EOB"), ("s.none", "404 No Results")):
            after_all = json.dumps({"multi_last": [subject], "seq": 26})
            self.assertEqual(client.request("$JS.API.DIRECT.GET.S", after_all).status, status)

    def test_messages_that_almost_fit_do_not_close_the_connection(self):
        client = self.client()
        for size in range(104_660, 104_760, 20):
            name = f"N{size}"
            client.must(f"STREAM.CREATE.{name}", {"name": name, "allow_direct": True})
            client.burst([(name, bytes(size), ())] * 11)
            for _ in range(2):  # the second request finds the messages in the cache
                sid = client.ask(f"$JS.API.DIRECT.GET.{name}", '{"seq": 1, "batch": 11}')
                while not (message := client.next(sid)).status:
                    self.assertEqual(len(message.data), size)
                self.assertEqual(message.status, "204 EOB")


class Limits(jetstream.StreamCase):
    nats_config = """
        jetstream { limits { max_ack_pending: 100, max_request_batch: 10, duplicate_window: "30s"
                             default_max_consumers: 2, max_ha_assets: 5
                             batch { max_msgs: 2, max_inflight_per_stream: 1, timeout: "1h" } } }
    """

    def test_streams_and_consumers(self):
        client = self.client()

        def consumer(name, **config):
            return client.api(f"CONSUMER.CREATE.S.{name}", {
                "stream_name": "S",
                "config": {"durable_name": name, "ack_policy": "explicit", **config}})

        refused = client.api("STREAM.CREATE.S", {"name": "S", "duplicate_window": 31 * 10**9})
        self.assertIn("server limit of 30s", refused["error"]["description"])
        config = client.must("STREAM.CREATE.S", {"name": "S"})["config"]
        self.assertEqual(config["duplicate_window"], 30 * 10**9)
        self.assertEqual(consumer("a", max_ack_pending=101)["error"]["err_code"], 10121)
        self.assertEqual(consumer("a", max_batch=11)["error"]["description"],
                         "consumer max request batch exceeds server limit of 10")
        for name in "ab":
            config = consumer(name)["config"]
            self.assertEqual((config["max_ack_pending"], config["max_batch"]), (100, 10))
        self.assertEqual(consumer("c")["error"]["err_code"], 10026)

    def test_batches(self):
        client = self.client()
        client.must("STREAM.CREATE.B", {"name": "B", "allow_atomic": True})

        def send(batch, seq):
            return client.request("B", "x", [("Nats-Batch-Id", batch),
                                             ("Nats-Batch-Sequence", seq)]).data

        self.assertEqual(send("a", 1), b"")
        self.assertIn(b"too many inflight", send("b", 1))
        self.assertEqual(send("a", 2), b"")
        self.assertIn(b"too large: 2", send("a", 3))


class Reservations(jetstream.StreamCase):
    config = "kafka { anonymous: true }"
    MIB = 1 << 20
    nats_config = """
    jetstream { max_file_store: 100MB, max_memory_store: 100MB }
    accounts {
        SMALL { jetstream { max_mem: 1MB, max_file: 10MB }, users: [{user: small, password: p}] }
        NONE { jetstream { max_mem: 0, max_file: 0 }, users: [{user: none, password: p}] }
        FREE { jetstream: enabled, users: [{user: free, password: p}] }
    }
    """

    def login(self, user):
        client = self.client(user=user, **{"pass": "p"})
        self.addCleanup(client.forget_streams)
        return client

    def code(self, client, verb, name, mib, **config):
        answer = client.api(f"STREAM.{verb}.{name}",
                            {"name": name, "max_bytes": mib * self.MIB, **config})
        return answer.get("error", {}).get("err_code")

    def test_the_limits_of_an_account(self):
        small = self.login("small")
        self.assertEqual([self.code(small, "CREATE", "A", 8), self.code(small, "CREATE", "B", 8),
                          self.code(small, "UPDATE", "A", 50), self.code(small, "UPDATE", "A", 2),
                          self.code(small, "CREATE", "B", 8),
                          self.code(small, "CREATE", "C", 2, storage="memory")],
                         [None, 10047, 10047, None, None, 10028])

    def test_a_limit_of_zero_admits_no_stream(self):
        none = self.login("none")
        self.assertEqual([self.code(none, "CREATE", "A", 0, storage=storage)
                          for storage in ("file", "memory")], [10047, 10028])

    def test_concurrent_creations_count(self):
        answers = self.login("small").burst([
            (f"$JS.API.STREAM.CREATE.N{n}", json.dumps({"name": f"N{n}", "max_bytes": 4 << 20}), ())
            for n in range(6)])
        self.assertEqual(sum(b"did_create" in each for each in answers), 2)

    def test_the_limits_of_the_server(self):
        free = self.login("free")
        # In a cluster, the placement finds no node with enough room.
        self.assertIn(self.code(free, "CREATE", "D", 500), (10047, 10005))
        self.assertIn(self.code(free, "CREATE", "E", 500, storage="memory"), (10028, 10005))
        self.assertIsNone(self.code(free, "CREATE", "D", 95))
        self.assertEqual(self.code(free, "UPDATE", "D", 101), 10047)


class Shutdown(jetstream.StreamCase):
    cores = 2

    def test_waiting_pulls_are_told(self):
        clients = [self.client() for _ in range(4)]
        clients[0].must("STREAM.CREATE.S", {"name": "S"})
        clients[0].must("CONSUMER.CREATE.S.c", {
            "stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        sids = [client.ask("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":5}') for client in clients]
        self.assertTrue(case.eventually(
            lambda: clients[0].must("CONSUMER.INFO.S.c")["num_waiting"] == len(clients),
            jetstream.TIMEOUT_S))
        self.assertEqual(self.server.stop(signal.SIGINT), 0)
        for client, sid in zip(clients, sids):
            self.assertEqual(client.next(sid).headers,
                             b"NATS/1.0 409 Server Shutdown\r\nNats-Pending-Messages: 5\r\n"
                             b"Nats-Pending-Bytes: 0\r\n\r\n")


class Domain(jetstream.StreamCase):
    nats_config = """
        jetstream { domain: hub }
        accounts {
            A { jetstream: enabled
                users: [ { user: a, password: a },
                         { user: reader, password: reader,
                           permissions { publish { deny: "$JS.API.STREAM.DELETE.>" } } } ]
                exports: [ { service: "$JS.hub.API.>" } ] }
            B { users: [ { user: b, password: b } ]
                imports: [ { service: { account: A, subject: "$JS.hub.API.>" }, to: "A.>" } ] }
        }
    """
    config = "kafka { anonymous: true }"

    def user(self, name):
        return self.client(**{"user": name, "pass": name})

    def test_requests_and_answers(self):
        client = self.user("a")
        self.assertEqual(client.info["domain"], "hub")
        events = client.subscribe("$JS.EVENT.ADVISORY.STREAM.CREATED.*")
        config = json.dumps({"name": "KV_b", "subjects": ["$KV.b.>"]})
        self.assertNotIn("error", client.request("$JS.hub.API.STREAM.CREATE.KV_b", config).json())
        self.assertEqual(client.next(events).json()["domain"], "hub")
        self.assertEqual(client.request("$JS.hub.API.$KV.b.key", "x").data,
                         b'{"stream":"KV_b","domain":"hub","seq":1}')
        self.assertEqual(client.must("STREAM.INFO.KV_b")["domain"], "hub")
        self.assertEqual(client.request("$JS.hub.API.INFO").json()["domain"], "hub")
        self.assertEqual(self.user("b").request("A.INFO").json()["domain"], "hub")
        self.assertEqual(client.request("$JS.other.API.INFO").status, "503")

    def test_permissions_apply_to_the_subject_without_the_domain(self):
        client = self.user("reader")
        client.publish("$JS.hub.API.STREAM.DELETE.S")
        self.assertIn(b'Permissions Violation for Publish to "$JS.API.STREAM.DELETE.S"',
                      client.flush())


class ScopedAcks(jetstream.StreamCase):
    nats_config = "jetstream { domain: hub }, feature_flags { js_ack_fc_v2: true, other: true }"
    scope = "hub.szMpdrwD"  # the hash of $G

    def test_acknowledgements_name_the_domain_and_the_account(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S"})
        client.burst([("S", b"x", ())] * 150)
        client.must("CONSUMER.CREATE.S.c", {
            "stream_name": "S", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        messages, _ = client.pull("S", "c", 150, jetstream.TIMEOUT_S)
        for seq, message in enumerate(messages, 1):
            self.assertRegex(message.reply,
                             rf"^\$JS\.ACK\.{self.scope}\.S\.c\.1\.{seq}\.{seq}\.\d+\.{150 - seq}$")
        for scope, status in ("edge.szMpdrwD.", "503"), ("hub.other.", "503"), ("", ""):
            subject = messages[0].reply.replace(f"{self.scope}.", scope)
            self.assertEqual(client.request(subject, "+ACK").status, status, subject)
        self.assertEqual(client.request(messages[1].reply, "+ACK").status, "")
        self.assertEqual(client.must("CONSUMER.INFO.S.c")["num_ack_pending"], 148)

    def test_flow_control_does_too(self):
        client = self.client()
        client.must("STREAM.CREATE.F", {"name": "F"})
        client.burst([("F", bytes(500_000), ())] * 20)
        sid = client.subscribe("flow")
        client.must("CONSUMER.CREATE.F.c", {"stream_name": "F", "config": {
            "name": "c", "deliver_subject": "flow", "flow_control": True, "ack_policy": "none",
            "idle_heartbeat": 3600 * 10**9}})
        count = requests = 0
        while count < 20:
            message = client.next(sid)
            count += not message.status
            if message.status:
                self.assertRegex(message.reply, rf"^\$JS\.FC\.{self.scope}\.F\.c\.[^.]+$")
                client.publish(message.reply)
                requests += 1
        self.assertGreater(requests, 0)


@unittest.skipIf(jetstream.IS_ORIGINAL, "requests do not wait for reads in nats-server")
class WaitingForReads(jetstream.StreamCase):
    COUNT = 200
    BATCH = json.dumps({"seq": 1, "batch": COUNT})

    def filled(self, name):
        """Creates a stream that takes many reads, and more than the read cache holds."""
        client = self.client()
        client.must(f"STREAM.CREATE.{name}", {"name": name, "allow_direct": True})
        for _ in range(self.COUNT):
            client.request(name, os.urandom(150_000))
        return client

    def test_the_stream_is_deleted_during_a_batched_get(self):
        client = self.filled("GONE")
        for _ in range(50):  # no subscriber slows these down
            client.publish("$JS.API.DIRECT.GET.GONE", self.BATCH, reply="nobody")
        sid = client.ask("$JS.API.DIRECT.GET.GONE", self.BATCH)
        client.must("STREAM.DELETE.GONE")
        while not (status := client.next(sid).status):
            pass
        self.assertIn(status, ("503", "204 EOB"))
        self.assertNotIn("GONE", client.must("STREAM.NAMES")["streams"] or [])

    def test_backups_wait_for_the_same_reads(self):
        client = self.filled("SHARED")
        running = {client.subscribe(f"backup.{number}") for number in range(4)}
        for number in range(4):
            client.publish("$JS.API.STREAM.SNAPSHOT.SHARED", json.dumps(
                {"deliver_subject": f"backup.{number}", "chunk_size": 32768,
                 "window_size": 2**20}))  # a late reader must not become a slow consumer
        get, sequences = client.ask("$JS.API.DIRECT.GET.SHARED", self.BATCH), []
        running.add(get)
        while running:
            message = client.read()
            if message.sid == get and message.data:
                sequences.append(int(message.header("Nats-Sequence")))
            if message.reply:
                client.publish(message.reply)
            if message.status:
                self.assertEqual(message.status[:3], "204")
                running.remove(message.sid)
        self.assertEqual(sequences, list(range(1, self.COUNT + 1)))


@unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server has no memory budget")
class FullMemory(jetstream.StreamCase):
    memory = "32mib"

    def test_a_get_without_memory_for_its_filter_is_an_error(self):
        client = self.client()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.*"], "allow_direct": True})
        sid = client.subscribe("answers")
        body = json.dumps({"seq": 1, "next_by_subj": "x" * 1_000_000})

        def get(request):
            """Exhausts the memory budget first, because freed buffers make memory available."""
            answers = []
            while not any("error" in answer for answer in answers):
                for _ in range(100):
                    client.publish(f"S.{os.urandom(1500).hex()}", reply="answers")
                answers = [client.next(sid).json() for _ in range(100)]
            client.publish(f"$JS.API.{request}.S", body, reply="answers")
            return client.next(sid)

        get("STREAM.MSG.GET")  # on a cluster, the first filling can take the whole timeout
        self.assertTrue(case.eventually(
            lambda: get("STREAM.MSG.GET").json()["error"]["err_code"] == 10023,
            jetstream.TIMEOUT_S))
        self.assertTrue(case.eventually(
            lambda: get("DIRECT.GET").status == "500 insufficient resources", jetstream.TIMEOUT_S))


if __name__ == "__main__":
    unittest.main()
