#!/usr/bin/env python3
"""Message tracing, as used by `nats trace`: which clients got a message, and why others did not."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import json
import unittest

from lib import case
from lib import jetstream

TRACED = ("Nats-Trace-Dest", "traces")
ONLY = ("Nats-Trace-Only", "true")


class Traces(case.ServerCase):
    nats = True
    config = """
accounts {
    APP {
        jetstream: enabled, mappings: {old: new}, exports: [{service: help}, {stream: news}]
        users: [{user: ann, password: pw},
                {user: bob, password: pw, permissions: {subscribe: {deny: a.no}, publish: a.b}},
                {user: cid, password: pw, permissions: {publish: traces}}]
    }
    WEB {
        users: [{user: web, password: pw}]
        imports: [{service: {account: APP, subject: help}}, {stream: {account: APP, subject: news}}]
    }
}
kafka { anonymous: true }
"""

    def client(self, user="ann", **options):
        client = jetstream.Client(self.server.nats_port, user=user, headers=True,
                                  **{"pass": "pw"}, **options)
        self.addCleanup(client.close)
        return client

    def setUp(self):
        super().setUp()
        self.ann = self.client(name="ann", echo=False)
        self.bob = self.client("bob", name="bob")
        self.watcher = self.client()
        self.traces = self.watcher.subscribe("traces")
        self.watcher.settle()

    def trace(self, subject, *headers, client=None):
        """Publishes a traced message; returns its events without timestamps, ids and kinds."""
        (client or self.ann).publish(subject, "hello", (TRACED, *headers))
        event = self.watcher.next(self.traces).json()
        self.assertEqual(event["request"]["header"]["Nats-Trace-Dest"], ["traces"])
        return [{key: value for key, value in part.items() if key not in ("ts", "cid", "kind")}
                for part in event["events"]]

    def test_deliveries(self):
        self.ann.subscribe("a.b")
        self.ann.settle()
        taken = self.bob.subscribe("a.>")
        self.bob.subscribe("a.b", "group")
        self.bob.settle()
        came = {"type": "in", "name": "ann", "acc": "APP", "subj": "a.b"}
        parts = self.trace("a.b")
        self.assertEqual(parts[0], came)
        self.assertEqual(sorted(parts[1:], key=repr), [
            {"type": "eg", "name": "ann", "sub": "a.b",
             "error": "Not delivered because of no echo"},
            {"type": "eg", "name": "bob", "sub": "a.>"},
            {"type": "eg", "name": "bob", "sub": "a.b", "queue": "group"}])
        self.assertEqual(self.bob.next(taken).data, b"hello")
        self.bob.settle()
        self.assertEqual(len(self.trace("a.b", ONLY)), 4)
        self.assertEqual(self.bob.settle(), [])
        self.assertEqual(self.trace("a.no")[1:], [
            {"type": "eg", "name": "bob", "sub": "a.>",
             "error": "Not delivered because subscription denies this subject"}])

    def test_other_subjects(self):
        self.assertEqual(self.trace("old")[1:], [{"type": "sm", "to": "new"}])
        self.assertEqual(self.trace("news")[1:], [{"type": "se", "acc": "WEB", "to": "news"}])

    def test_streams(self):
        self.ann.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"], "max_msgs": 1,
                                          "discard": "new"})
        self.addCleanup(self.ann.forget_streams)
        stored = {"type": "js", "stream": "S", "subject": "s.a"}
        self.assertEqual(self.trace("s.a", ONLY)[1:], [stored])
        known = ("Nats-Msg-Id", "1")
        self.assertEqual(self.trace("s.a", known)[1:], [stored])
        for more in (), (ONLY,):
            self.assertEqual(self.trace("s.a", *more)[1:],
                             [{**stored, "error": "maximum messages exceeded"}])
            self.assertEqual(self.trace("s.a", known, *more)[1:],
                             [{**stored, "error": "msgid is duplicate"}])
        self.assertEqual(self.ann.must("STREAM.INFO.S")["state"]["messages"], 1)

    def test_refusals_have_their_reason(self):
        cid = self.client("cid")
        self.assertEqual(self.trace("a.b", client=cid)[0]["error"],
                         'Permissions Violation for Publish to "a.b"')
        header = b"NATS/1.0\r\nNats-Trace-Dest: traces\r\n\r\n"
        self.ann.send(b"HPUB a.b %d 99999999\r\n%s" % (len(header), header))
        event = self.watcher.next(self.traces).json()
        self.assertEqual((event["request"]["msgsize"], event["events"][0]["error"]),
                         (99999999, "maximum payload exceeded"))

    def test_compression(self):
        events = {}
        for asked in ("gzip", "S2", "other"):
            self.ann.publish("a.b", "", (TRACED, ("Accept-Encoding", asked)))
            event = self.watcher.next(self.traces)
            events[event.header("Content-Encoding")] = event.data
        for plain in (gzip.decompress(events["gzip"]), events["identity"]):
            self.assertEqual(json.loads(plain)["events"][0]["subj"], "a.b")
        framed = events["snappy"]
        self.assertEqual(framed[:14],
                         b"\xff\6\0\0sNaPpY\0" + (len(framed) - 14).to_bytes(3, "little"))

    def test_not_permitted(self):
        self.bob.publish("a.b", "hello", (TRACED,))
        self.assertEqual(self.bob.spoken(),
                         b"-ERR 'Permissions Violation for Publish to \"traces\"'")


if __name__ == "__main__":
    unittest.main()
