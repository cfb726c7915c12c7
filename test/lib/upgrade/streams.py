"""Writes the sample directories with JetStream streams: LEATD=<a leatd> streams.py NAME."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import re
import sys

from lib import jetstream
from lib import raw
from lib.upgrade import make

LONG_NS = 100 * 365 * 86400 * 10**9  # a sample may be opened years later
LARGE = 12_000  # messages: smaller streams have no checkpoint
STREAMS = {
    "limits": {"max_msgs_per_subject": 17, "allow_msg_ttl": True, "duplicate_window": LONG_NS},
    "queue": {"retention": "workqueue", "duplicate_window": LONG_NS},
    "interest": {"retention": "interest", "description": "until all have them"},
    "full": {"max_msgs": 10, "discard": "new", "metadata": {"owner": "ops"},
             "republish": {"src": "full.>", "dest": "again.>"}},
    "sealed": {},
    "batches": {"allow_atomic": True, "allow_batched": True, "first_seq": 1000},
    "moved": {"subject_transform": {"src": "moved.*", "dest": "moved.to.{{wildcard(1)}}"}},
}
BUCKET = {"name": "KV_prices", "subjects": ["$KV.prices.>"], "max_msgs_per_subject": 5,
          "allow_rollup_hdrs": True, "deny_delete": True, "allow_direct": True,
          "discard": "new", "allow_msg_ttl": True, "subject_delete_marker_ttl": LONG_NS}
COPIES = {
    "mirror": {"mirror": {"name": "batches"}},
    "gathered": {"sources": [{"name": "full"}, {"name": "moved", "filter_subject": "moved.to.1"}]},
}
CONSUMERS = {
    "half": {"ack_policy": "explicit", "ack_wait": LONG_NS, "max_ack_pending": 5000},
    "all": {"ack_policy": "all", "ack_wait": LONG_NS, "deliver_policy": "new"},
    "paused": {"ack_policy": "explicit", "pause_until": "2099-01-01T00:00:00Z",
               "filter_subjects": ["limits.1", "limits.2"]},
    "pushed": {"ack_policy": "none", "deliver_subject": "somewhere", "deliver_group": "g"},
    "groups": {"ack_policy": "explicit", "priority_groups": ["A"], "priority_policy": "overflow"},
}


def fill(client, name, count):
    subject = f"{name}.%d"
    for start in range(0, count, 1000):
        for number in range(start, min(start + 1000, count)):
            client.publish(subject % (number % 700), str(number),
                           [("Nats-Msg-Id", str(number))] if number % 10 == 0 else [])
        client.flush()
    client.request(subject % 0, "last")


def consume(client, stream, name, config, count=0):
    """Creates a consumer that pulls `count` messages and acknowledges every other one."""
    client.must(f"CONSUMER.CREATE.{stream}.{name}", {
        "stream_name": stream, "config": {"name": name, "durable_name": name, **config}})
    if count:
        messages, _ = client.pull(stream, name, count)
        assert len(messages) == count
        for message in messages[::2]:
            client.request(message.reply, "+ACK")


def populate(server):
    """Creates every kind of stream and consumer, with partly consumed messages."""
    client = jetstream.Client(server.nats_port)
    for name, config in STREAMS.items():
        client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
    consume(client, "interest", "half", CONSUMERS["half"])
    for name in STREAMS:
        fill(client, name, LARGE if name in ("limits", "queue") else 20)
    client.must("STREAM.UPDATE.sealed", {"name": "sealed", "subjects": ["sealed.>"],
                                         "sealed": True})
    for name, config in CONSUMERS.items():
        pulls = name in ("half", "all")
        consume(client, "limits", name, config, 500 if pulls and name == "half" else 0)
    consume(client, "queue", "half", CONSUMERS["half"], 1001)
    consume(client, "interest", "half", CONSUMERS["half"], 7)
    client.must("STREAM.PURGE.limits", {"filter": "limits.3"})
    client.must("STREAM.MSG.DELETE.limits", {"seq": 9000})
    client.request("limits.ttl", "x", [("Nats-TTL", "876000h")])
    for number in range(1, 4):
        answer = client.request("batches.x", str(number), [
            ("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", number),
            *([("Nats-Batch-Commit", "1")] if number == 3 else [])])
    assert answer.json()["count"] == 3
    client.must("STREAM.CREATE.KV_prices", BUCKET)
    for number in range(30):
        client.request(f"$KV.prices.{number % 4}", str(number))
    client.request("$KV.prices.1", "", [("KV-Operation", "DEL")])
    client.request("$KV.prices.2", "", [("KV-Operation", "PURGE"), ("Nats-Rollup", "sub")])
    client.must("STREAM.CREATE.counts", {"name": "counts", "subjects": ["counts.>"],
                                         "allow_msg_counter": True})
    client.must("STREAM.CREATE.plans", {"name": "plans", "subjects": ["plans.>"],
                                        "allow_msg_schedules": True})
    for number in range(20):
        client.request(f"counts.{number % 3}", "", [("Nats-Incr", f"+{10**30}")])
    client.request("plans.far", "x", [("Nats-Schedule", "@at 2099-01-01T00:00:00Z"),
                                      ("Nats-Schedule-Target", "plans.target")])
    for name, config in COPIES.items():
        client.must(f"STREAM.CREATE.{name}", {"name": name, **config})
    for name, last in (("mirror", 1023), ("gathered", 11)):
        while client.must(f"STREAM.INFO.{name}")["state"]["last_seq"] < last:
            pass
    with raw.Client(server.port) as kafka:
        assert kafka.produce("KV_prices", 0, make.records(0, 5))[0] == 0
    client.close()
    go_on(server)


def go_on(server):
    """Makes so few changes after a restart that the checkpoint stores them as deltas."""
    client = jetstream.Client(server.nats_port)
    for size in (233, 3000):
        client.request(f"limits.{'s' * size}", str(size))
    client.close()
    server.restart()
    client = jetstream.Client(server.nats_port)
    for subject in ("limits.1", "limits.another", f"limits.{'s' * 3000}", f"limits.{'t' * 500}"):
        client.request(subject, "after the start")
    client.must("STREAM.MSG.DELETE.limits", {"seq": 9500})
    client.close()


def stored(time):
    """Cuts a message's time to the millisecond that is stored, as releases up to 0.6 report it."""
    return re.sub(r"\.(\d{3})\d+Z", lambda ms: f".{ms[1]}".rstrip("0").rstrip(".") + "Z", time)


def digest(client, name, first, last):
    """Hashes each message's sequence, subject, time, headers and body; samples large streams."""
    seen = hashlib.sha256()
    for seq in range(first, last + 1, 1 + (last - first) // 1000):
        answer = client.api(f"STREAM.MSG.GET.{name}", {"seq": seq})
        if message := answer.get("message"):
            message["time"] = stored(message["time"])
            seen.update(repr(sorted(message.items())).encode())
        else:  # a stream without a leader must not look like one without this message
            assert answer["error"]["err_code"] == 10037, answer
    return seen.hexdigest()


def see(server):
    """Returns the state of all streams and consumers as clients see it."""
    return see_by(jetstream.Client(server.nats_port))


def see_by(client):
    seen = {}
    for name in client.must("STREAM.NAMES")["streams"]:
        info = client.must(f"STREAM.INFO.{name}", {"subjects_filter": ">", "deleted_details": True})
        state = info["state"]
        state.update({key: stored(state[key]) for key in ("first_ts", "last_ts")})
        consumers = client.must(f"CONSUMER.LIST.{name}")["consumers"]
        for consumer in consumers:
            consumer.pop("ts")
            consumer.pop("pause_remaining", None)
            for position in ("delivered", "ack_floor"):
                consumer[position].pop("last_active", None)  # earlier releases do not store it
        seen[name] = {"config": info["config"], "state": state, "consumers": consumers,
                      "messages": digest(client, name, state["first_seq"], state["last_seq"])}
    client.close()
    return seen


if __name__ == "__main__":
    make.write(sys.argv[1], populate, see)
