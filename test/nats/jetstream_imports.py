#!/usr/bin/env python3
"""JetStream messages cross accounts only through exports and imports."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal
import unittest

from lib import case
from lib import jetstream

HOUR_NS = 3600 * 10**9
ACCOUNTS = """
    accounts {
        A { jetstream: enabled, users: [ { user: a, password: a } ]
            exports: [ { service: "$JS.API.>", response_type: stream }, { service: "$JS.ACK.>" },
                       { service: "$JS.FC.>" }, { service: "in.>", response_type: stream },
                       { stream: "out.>" }, { stream: "late.>" }, { stream: "$JS.EVENT.>" },
                       { stream: "named.push" } ]
            imports: [ { service: { account: B, subject: "desk.>" }, to: "b.desk.>" } ] }
        B { users: [ { user: b, password: b } ]
            exports: [ { service: "A.API.>", response_type: stream }, { service: "desk.>" } ]
            imports: [ { service: { account: A, subject: "$JS.API.>" }, to: "A.API.>" },
                       { service: { account: A, subject: "$JS.ACK.>" } },
                       { service: { account: A, subject: "$JS.FC.>" } },
                       { service: { account: A, subject: "in.>" } },
                       { stream: { account: A, subject: "out.>" }, prefix: a },
                       { stream: { account: A, subject: "named.push" } },
                       # a reload adds an import here
                       { stream: { account: A, subject: "$JS.EVENT.>" }, prefix: a },
                       { stream: { account: SYS, subject: "$SYS.ACCOUNT.*.CONNECT" } } ] }
        CHAIN { users: [ { user: chain, password: chain } ]
                imports: [ { service: { account: B, subject: "A.API.>" }, to: "far.>" } ] }
        OWN { jetstream: enabled, users: [ { user: own, password: own } ]
              imports: [ { service: { account: A,
                                      subject: "$JS.API.CONSUMER.MSG.NEXT.SHARED.c" } } ] }
        GUEST { users: [ { user: guest, password: guest } ]
                imports: [ { service: { account: A, subject: "$JS.API.INFO" } } ] }
        STRANGER { users: [ { user: stranger, password: stranger } ] }
        SYS { exports: [ { stream: "$SYS.ACCOUNT.*.CONNECT" } ] }
    }
    system_account: SYS
"""


class Imports(jetstream.StreamCase):
    cores = 2
    nats_config = ACCOUNTS
    config = "kafka { anonymous: true }"

    def user(self, name):
        return self.client(**{"user": name, "pass": name})

    def setUp(self):
        super().setUp()
        self.a = self.user("a")
        self.b = self.user("b")

    def stream(self, name, bodies=(), **config):
        self.a.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"in.{name}"], **config})
        for body in bodies:
            self.assertIn("seq", self.a.request(f"in.{name}", body).json())

    def consumer(self, stream, **config):
        self.a.must(f"CONSUMER.CREATE.{stream}.c", {
            "stream_name": stream,
            "config": {"durable_name": "c", "ack_policy": "explicit", **config}})

    def info(self, stream):
        return self.a.must(f"CONSUMER.INFO.{stream}.c")

    def until(self, check):
        self.assertTrue(case.eventually(check, jetstream.TIMEOUT_S))

    def listen(self, client, subject):
        sid = client.subscribe(subject)
        client.settle()
        return sid

    def test_with_an_import_of_info_other_requests_have_no_responder(self):
        guest = self.user("guest")
        self.assertIn("limits", guest.must("INFO"))
        for name in "CONSUMER.INFO.S.c", "STREAM.NAMES":
            self.assertEqual(guest.request(f"$JS.API.{name}").status, "503")
            self.assertEqual(self.user("stranger").api(name)["error"]["err_code"], 10039)

    def test_pull_and_acknowledge(self):
        clients = [self.user("b") for _ in range(6)]
        self.stream("PULL", ["x", "y"] * len(clients))
        self.consumer("PULL")
        for client in clients:
            self.assertIn("state", client.request("A.API.STREAM.INFO.PULL").json())
            sid = client.ask("A.API.CONSUMER.MSG.NEXT.PULL.c", "2")
            for body in (b"x", b"y"):
                message = client.next(sid)
                self.assertEqual((message.subject, message.data), ("in.PULL", body))
                self.assertEqual(client.request(message.reply, "+ACK").status, "")
        self.assertEqual(self.info("PULL")["ack_floor"]["stream_seq"], 2 * len(clients))
        for wanted, status in (({"no_wait": True}, "404"), ({"expires": 10**7}, "408")):
            answer = self.b.request("A.API.CONSUMER.MSG.NEXT.PULL.c", json.dumps(wanted))
            self.assertEqual(answer.status[:3], status)

    def test_pull_of_a_client_that_left_takes_nothing(self):
        self.stream("LEFT")
        self.consumer("LEFT")
        for name, api in (("b", "A.API"), ("b", "A.API"), ("chain", "far"), ("chain", "far")):
            client = self.user(name)
            sid = client.ask(f"{api}.CONSUMER.MSG.NEXT.LEFT.c", json.dumps({"expires": HOUR_NS}))
            self.until(lambda: self.info("LEFT")["num_waiting"] == 1)
            client.unsubscribe(sid)
            client.settle()
            self.until(lambda: self.info("LEFT")["num_waiting"] == 0)

    def test_pull_through_two_imports(self):
        self.stream("FAR", ["x", "y"])
        self.consumer("FAR")
        for body in (b"x", b"y"):
            client = self.user("chain")
            self.assertIn("state", client.request("far.STREAM.INFO.FAR").json())
            self.assertEqual(client.request("far.CONSUMER.MSG.NEXT.FAR.c", "1").data, body)

    def test_own_jetstream_leaves_an_imported_consumer_alone(self):
        self.stream("SHARED")
        self.consumer("SHARED")
        own = self.user("own")
        sid = own.ask("$JS.API.CONSUMER.MSG.NEXT.SHARED.c", "1")
        own.must("INFO")
        self.a.request("in.SHARED", "x")
        self.assertEqual(own.next(sid).data, b"x")

    def test_push(self):
        self.stream("PUSH", ["x"])
        self.consumer("PUSH", deliver_subject="out.push")
        stranger = self.user("stranger")
        self.listen(stranger, ">")
        self.assertFalse(self.info("PUSH").get("push_bound"))
        sid = self.b.subscribe("a.out.push")
        message = self.b.next(sid)
        self.assertEqual((message.subject, message.data), ("in.PUSH", b"x"))
        self.b.request(message.reply, "+ACK")
        self.assertEqual(self.info("PUSH")["num_ack_pending"], 0)
        self.assertTrue(self.info("PUSH")["push_bound"])
        self.b.unsubscribe(sid)
        self.until(lambda: not self.info("PUSH").get("push_bound"))
        self.assertEqual(stranger.settle(), [])

    def test_a_wildcard_starts_a_push_consumer_only_behind_an_import_of_its_subject(self):
        self.listen(self.b, "a.out.*")
        named = self.listen(self.b, "named.*")
        for name, subject in ("SEEN", "out.seen"), ("NAMED", "named.push"):
            self.stream(name, ["x"])
            self.consumer(name, deliver_subject=subject)
        self.assertEqual(self.b.next(named).data, b"x")
        self.assertFalse(self.info("SEEN").get("push_bound"))

    @unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server sees no interest behind this import")
    def test_push_to_an_imported_service(self):
        self.stream("DESK", ["x"])
        sid = self.listen(self.b, "desk.1")
        self.consumer("DESK", deliver_subject="b.desk.1")
        message = self.b.next(sid)
        self.assertEqual(message.data, b"x")
        self.assertTrue(message.reply.startswith("$JS.ACK.DESK.c."), message.reply)

    def test_push_without_an_import_waits_for_a_reload(self):
        self.stream("LATE", ["x"])
        sid = self.listen(self.b, "late.1")
        self.consumer("LATE", deliver_subject="late.1")
        self.assertEqual(self.info("LATE")["delivered"]["stream_seq"], 0)
        if jetstream.IS_ORIGINAL:
            return
        self.server.config = self.server.config.replace(
            "# a reload adds an import here", '{ stream: { account: A, subject: "late.>" } },')
        self.server.command()  # rewrites the configuration file
        self.server.process.send_signal(signal.SIGHUP)
        self.assertEqual(self.b.next(sid).data, b"x")

    def test_flow_control(self):
        count = 48
        self.stream("FLOW", [bytes(128 << 10)] * count)
        sid = self.listen(self.b, "a.out.flow")
        self.consumer("FLOW", deliver_subject="out.flow", ack_policy="none", flow_control=True,
                      idle_heartbeat=HOUR_NS)
        asked = 0
        while count > 0:
            message = self.b.next(sid)
            count -= not message.status
            if message.status:
                asked += 1
                self.b.publish(message.reply)
        self.assertGreater(asked, 0)

    def test_republish_advisories_and_answers(self):
        created = self.listen(self.b, "a.$JS.EVENT.ADVISORY.STREAM.CREATED.COPY")
        copies = self.listen(self.b, "a.out.copy")
        answers = self.listen(self.b, "a.out.answer")
        self.stream("COPY", allow_direct=True, republish={"src": "in.COPY", "dest": "out.copy"})
        self.assertEqual(self.b.next(created).json()["stream"], "COPY")
        self.a.publish("in.COPY", "x", reply="out.answer")
        self.assertEqual(self.b.next(copies).data, b"x")
        self.assertEqual(self.b.next(answers).json()["seq"], 1)
        self.a.publish("$JS.API.DIRECT.GET.COPY", '{"seq":1}', reply="out.answer")
        self.assertEqual(self.b.next(answers).data, b"x")

    def test_system_events(self):
        sid = self.listen(self.b, "$SYS.ACCOUNT.STRANGER.CONNECT")
        self.user("stranger")
        self.assertEqual(self.b.next(sid).json()["client"]["acc"], "STRANGER")

    def test_request_info_is_not_stored(self):
        self.stream("SMALL", max_msg_size=32)
        self.assertEqual(self.b.request("in.SMALL", "x").json().get("seq"), 1)
        self.assertEqual(self.b.request("in.SMALL", "y", [("K", "v")]).json().get("seq"), 2)
        self.consumer("SMALL")
        messages, _ = self.a.pull("SMALL", "c", 2)
        self.assertEqual([(message.headers, message.data) for message in messages],
                         [(b"", b"x"), (b"NATS/1.0\r\nK: v\r\n\r\n", b"y")])

    def test_fast_batch(self):
        self.stream("FAST", allow_batched=True)
        sid = self.listen(self.b, "i.>")
        self.b.publish("in.FAST", "x", reply="i.id.5.fail.1.0.$FI")
        self.assertEqual(self.b.next(sid).json()["type"], "ack")
        self.b.publish("in.FAST", "y", reply="i.id.5.fail.2.2.$FI")
        answer = self.b.next(sid)
        self.assertEqual((answer.subject, answer.json()["count"]), ("i.id.5.fail.2.2.$FI", 2))


if __name__ == "__main__":
    unittest.main()
