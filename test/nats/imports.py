#!/usr/bin/env python3
"""Imports that rename subjects, and the latency and traces of messages that cross accounts."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import string
import unittest

from lib import case
from lib import jetstream
from lib.nats_cases.exports import ACCOUNTS

PARENT = "00-" + "a" * 32 + "-" + "b" * 16 + "-0"
TRACED = ("Nats-Trace-Dest", "traces")


def account_hash(name):
    digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
    return "".join(digits[byte % 62] for byte in hashlib.sha256(name.encode()).digest()[:8])


class Crossing:
    """The tests for one server and for several. The subclass provides port() and spread()."""

    hops = 0  # routes between the two clients

    def client(self, user):
        client = jetstream.Client(self.port(user), user=user, name=user, **{"pass": user})
        self.addCleanup(client.close)
        return client

    def setUp(self):
        super().setUp()
        self.shop, self.web = self.client("shop"), self.client("web")

    def listen(self, client, *subjects):
        sids = [client.subscribe(subject) for subject in subjects]
        client.others = client.settle()
        self.spread()
        return sids[0] if len(sids) == 1 else sids

    def call(self, sid, subject, headers=()):
        """Sends a request from WEB, answers it in SHOP, and returns it as SHOP has got it."""
        answers = self.web.ask(subject, "?", headers)
        request = self.shop.next(sid)
        self.shop.publish(request.reply, "!")
        answer = self.web.next(answers)
        self.assertEqual((answer.headers, answer.data), (b"", b"!"))
        return request

    def test_a_stream_import_moves_wildcards(self):
        narrow, alarm = self.listen(self.web, "t.room.*.c", "shop.fire")
        for subject in ("temp.room.house.c", "temp.house.room.c", "alarm.fire"):
            self.shop.publish(subject)
        self.assertEqual(self.web.next(narrow).subject, "t.room.house.c")
        self.assertEqual(self.web.next(alarm).subject, "shop.fire")

    def test_subjects_can_have_the_hashes_of_accounts(self):
        sid = self.listen(self.web, "*.id.*")
        self.shop.publish("id")
        self.assertEqual(self.web.next(sid).subject,
                         f"{account_hash('WEB')}.id.{account_hash('SHOP')}")

    def test_a_service_import_moves_wildcards(self):
        for local, exported in (("1.plus.2", "add.2.1"), ("time.in.rome", "time"),
                                ("bill.BANK", "bill.WEB.BANK"), ("sum.3.4", "add.3.4"),
                                ("turned.x.y.by.z", "turn.z.x.y")):
            self.assertEqual(self.call(self.listen(self.shop, exported), local).subject, exported)

    def test_no_stream_export_passes_on_a_request_or_its_response(self):
        press = self.client("press")
        press.subscribe(">")
        press.subscribe(">", "group")
        press.settle()
        service, answers = self.listen(self.shop, "quote.tea"), self.listen(self.web, "quoted.tea")
        self.web.publish("quote.tea", "?", reply="quoted.tea")
        self.shop.publish(self.shop.next(service).reply, "!")
        self.assertEqual(self.web.next(answers).data, b"!")
        for client, subject in (self.web, "quoted.end"), (self.shop, "quote.end"):
            client.publish(subject)
            self.assertEqual([press.read().subject for _ in range(2)], [subject] * 2)

    def test_an_importer_of_a_stream_is_no_responder(self):
        self.listen(self.client("press"), "quote.nothing")
        self.assertEqual(self.web.next(self.web.ask("quote.nothing")).status, "503")

    def test_an_account_measures_its_own_service(self):
        requests, results = self.listen(self.shop, "own", "measured")
        self.shop.ask("own")
        direct, imported = sorted((self.shop.next(requests) for _ in "12"),
                                  key=lambda request: request.reply)
        self.assertTrue(direct.reply.startswith(self.shop.inbox))
        self.shop.publish(imported.reply)
        self.assertEqual(self.shop.next(results).json()["requestor"]["acc"], "SHOP")
        self.assertNotIn("own", [message.subject for message in self.shop.settle()])

    def test_latency_names_both_clients(self):
        requests, results = self.listen(self.shop, "all.*", "measured")
        for subject, user in (("all.plain", None), ("all.shared", "web")):
            self.call(requests, subject)
            result = self.shop.next(results).json()
            requester, responder = result["requestor"], result["responder"]
            self.assertEqual((result["type"], result["status"]),
                             ("io.nats.server.metric.v1.service_latency", 200))
            self.assertEqual((requester["acc"], requester.get("user")), ("WEB", user))
            self.assertEqual((responder["acc"], responder["name"], responder["server"]),
                             ("SHOP", "shop", self.shop.info["server_name"]))
            self.assertEqual(result["total"], result["service"] + result["system"]
                             + requester["rtt"] + responder["rtt"])

    def test_latency_reports_failures(self):
        requests, _, results = self.listen(self.shop, "all.plain", "slow", "measured")

        def result():
            event = self.shop.next(results).json()
            return event["status"], event["description"]

        self.web.publish("all.plain")
        self.assertEqual(result(), (400, "Bad Request"))
        self.shop.next(requests)
        self.assertEqual(self.web.next(self.web.ask("absent")).status, "503")
        self.assertEqual(result(), (503, "Service Unavailable"))
        self.web.ask("slow")
        self.assertEqual(result(), (504, "Service Timeout"))
        self.web.unsubscribe(self.web.ask("all.plain"))
        self.web.settle()
        self.shop.publish(self.shop.next(requests).reply)
        self.assertEqual(result(), (408, "Request Timeout"))

    def test_tracing_headers_ask_for_latency(self):
        requests, results = self.listen(self.shop, "asked", "measured")
        for refusal in ((), (("traceparent", PARENT + "0"),), (("B3", "a-b-0"),), (("b3", "0"),),
                        (("X-B3-Sampled", "0"), ("X-B3-TraceId", "a")),
                        (("Uber-Trace-Id", "a:b:0:2"),)):
            self.call(requests, "asked", refusal)
        for sent, shown in (
                ({"traceparent": PARENT + "1", "tracestate": "s"}, ("Traceparent", "Tracestate")),
                ({"X-B3-TraceId": "a", "X-B3-SpanId": "b"}, ("X-B3-Traceid", "X-B3-Spanid")),
                ({"uber-trace-id": "a:b:0:1", "uberctx-k": "v"}, ("Uber-Trace-Id", "Uberctx-K")),
                ({"b3": "a-b-1"}, ("B3",))):
            self.call(requests, "asked", (*sent.items(), ("Secret", "s")))
            self.assertEqual(self.shop.next(results).json()["header"],
                             {name: [value] for name, value in zip(shown, sent.values())})

    def deliveries(self, client, sid):
        """Reads the events of one trace, and returns the name and account of each receiver."""
        events = [client.next(sid).json() for _ in range(1 + self.hops)]
        return [(part["name"], part.get("acc", event["events"][0]["acc"]))
                for event in events for part in event["events"]
                if part["type"] == "eg" and part["kind"] == 0]

    def test_a_trace_enters_only_a_service_that_allows_it(self):
        requests, closed, stray = self.listen(self.shop, "open.*", "closed", "traces")
        traces = self.listen(self.web, "traces")
        self.web.publish("open.a", "", (TRACED, ("Nats-Trace-Only", "true")))
        self.assertEqual(self.deliveries(self.web, traces), [("shop", "SHOP")])
        self.assertEqual(self.call(requests, "open.b", (TRACED,)).subject, "open.b")
        self.assertEqual(self.deliveries(self.web, traces), [("shop", "SHOP")])
        request = self.call(closed, "closed", (TRACED,))
        self.assertEqual(request.header("Nats-Trace-Dest"), "trace disabled")
        self.assertEqual([part["type"] for part in self.web.next(traces).json()["events"]],
                         ["in", "si"])
        self.assertNotIn(stray, [message.sid for message in self.shop.settle()])

    def test_a_trace_follows_a_stream_that_allows_it(self):
        news, stray = self.listen(self.web, "t.>", "traces")
        traces = self.listen(self.shop, "traces")
        self.shop.publish("temp.a.b.c", "", (TRACED,))
        self.assertEqual(self.web.next(news).subject, "t.b.a.c")
        self.assertEqual(self.deliveries(self.shop, traces), [("web", "WEB")])
        self.assertNotIn(stray, [message.sid for message in self.web.settle()])

    def test_traceparent_starts_a_trace(self):
        requests = self.listen(self.shop, "open.*")
        traces = self.listen(self.web, "parents")
        self.call(requests, "open.a", (("traceparent", PARENT + "0"),))
        self.call(requests, "open.b", (("TraceParent", PARENT + "1"), ("Nats-Trace-Only", "true")))
        subjects = [self.web.next(traces).json()["events"][0]["subj"] for _ in range(1 + self.hops)]
        self.assertEqual(set(subjects), {"open.b"})


class OneServer(Crossing, case.ServerCase):
    nats = True
    cores = 2
    config = ACCOUNTS.replace("WEB {", "WEB { jetstream: enabled") + "kafka { anonymous: true }"

    def port(self, _):
        return self.server.nats_port

    def spread(self):
        """The server's PONG has confirmed the subscriptions."""

    def test_an_importer_of_a_stream_is_no_subscriber_of_a_consumer(self):
        self.listen(self.client("press"), "quote.pushed")
        self.web.must("STREAM.CREATE.S", {"name": "S", "subjects": ["stored"]})
        self.web.request("stored", "!")
        info = self.web.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "durable_name": "c", "deliver_subject": "quote.pushed"}})
        self.assertNotIn("push_bound", info)
        self.assertEqual(self.shop.next(self.listen(self.shop, "quote.pushed")).data, b"!")
        self.assertTrue(self.web.must("CONSUMER.INFO.S.c")["push_bound"])

    def test_traceparent_needs_no_permission(self):
        sid, shy = self.listen(self.web, "news"), self.client("shy")
        shy.publish("news", "!", (("traceparent", PARENT + "1"),))
        self.assertEqual(self.web.next(sid).data, b"!")


if __name__ == "__main__":
    unittest.main()
