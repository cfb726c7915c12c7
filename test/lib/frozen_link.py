"""Checks that JetStream's deliveries wait for a link whose other end does not read."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal

from lib.routes import until

# A route may queue four times max_pending, so the messages exceed the limit of every link.
CONFIG = "max_pending: 16MB\nwrite_deadline: 600\n"
COUNT, SIZE = 450, 200_000


def check(test, near, far, server, is_push=False):
    """near is a client at the empty stream S, and far one behind the server, which is frozen.

    The consumer is paused meanwhile, so that it then has all messages to deliver at once.
    """
    config = {"durable_name": "W", "ack_policy": "none" if is_push else "explicit",
              "ack_wait": 0 if is_push else 600 * 10**9, "pause_until": "2100-01-01T00:00:00Z"}
    if is_push:
        config["deliver_subject"] = "frozen"
        sid = far.subscribe("frozen")
    near.must("CONSUMER.CREATE.S.W", {"stream_name": "S", "config": config})
    for _ in range(COUNT // 10):
        near.burst([("S", bytes(SIZE), ())] * 10)
    if not is_push:
        until(lambda: not far.request("$JS.API.CONSUMER.INFO.S.W").status, "no consumer is found")
        sid = far.ask("$JS.API.CONSUMER.MSG.NEXT.S.W", json.dumps({"batch": COUNT - 1}))
    until(lambda: near.must("CONSUMER.INFO.S.W").get("push_bound" if is_push else "num_waiting"),
          "the consumer has no client")
    server.process.send_signal(signal.SIGSTOP)
    try:
        near.must("CONSUMER.PAUSE.S.W", {})
        until(lambda: "for the link" in json.dumps(near.must("CONSUMER.WHY.S.W")),
              "the consumer does not wait")
        if not is_push:
            test.assertEqual(len(near.pull("S", "W", 1, 30)[0]), 1)
    finally:
        server.process.send_signal(signal.SIGCONT)
    sequences = [int(far.next(sid).reply.split(".")[-4]) for _ in range(COUNT - (not is_push))]
    test.assertEqual(sequences, sorted(set(sequences)))
    far.unsubscribe(sid)
    near.must("STREAM.DELETE.S")


def check_batch(test, near, far, server):
    """The same for a direct get that is far larger than the link's limit."""
    for _ in range(COUNT // 10):
        near.burst([("S", bytes(SIZE), ())] * 10)
    until(lambda: not far.request("$JS.API.DIRECT.GET.S.S").status, "no stream is found")
    wanted = {"batch": COUNT, "seq": 1, "max_bytes": 2**30}
    sid = far.ask("$JS.API.DIRECT.GET.S", json.dumps(wanted))
    test.assertEqual(far.next(sid).header("Nats-Sequence"), "1")
    server.process.send_signal(signal.SIGSTOP)
    try:
        for _ in range(COUNT):  # A get without pauses would be complete by then.
            near.must("STREAM.INFO.S")
    finally:
        server.process.send_signal(signal.SIGCONT)
    for seq in range(2, COUNT + 1):
        test.assertEqual(far.next(sid).header("Nats-Sequence"), str(seq))
