#!/usr/bin/env python3
"""Details of JetStream's protocol that client libraries rely on."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import jetstream


class Details(jetstream.StreamCase):
    def setUp(self):
        super().setUp()
        self.js = self.client()

    def stream(self, name, **config):
        return self.js.must(f"STREAM.CREATE.{name}", {"name": name, **config})

    def consumer(self, stream, name="c", **config):
        return self.js.must(f"CONSUMER.CREATE.{stream}.{name}", {
            "stream_name": stream,
            "config": {"durable_name": name, "ack_policy": "explicit", **config}})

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
        self.js.publish("$JS.API.DIRECT.GET.KEPT", '{"seq":1}', reply="$JS.API.STREAM.DELETE.KEPT")
        for _ in range(2):  # the second request is queued behind anything that the first has caused
            self.js.request("$JS.API.DIRECT.GET.KEPT", '{"seq":1}')
        self.js.must("STREAM.INFO.KEPT")


if __name__ == "__main__":
    unittest.main()
