"""The loads on JetStream and core NATS."""
# SPDX-License-Identifier: Apache-2.0
import json
from collections.abc import Sequence
from typing import Any

from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts

from lib import case

HOUR_NS = 3600 * 10**9
TTL = (("Nats-TTL", "720h"),)
NO_RESOURCES = 10023
Message = tuple[str, bytes, Sequence[tuple[str, Any]]]


def create(rig: Rig, name: str = "s", **config: Any) -> None:
    rig.nats.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})


def request_all(rig: Rig, messages: Sequence[Message], may_refuse: bool = False) -> None:
    for part in in_parts(messages, 200):
        for answer in rig.nats.burst(part):
            is_refused = may_refuse and b'"err_code":%d' % NO_RESOURCES in answer
            assert answer and (is_refused or b'"error"' not in answer), answer
            rig.result.refused_count += is_refused


def create_consumers(rig: Rig, filters: Sequence[str], **config: Any) -> None:
    """The consumers are named by their index."""
    request_all(rig, [(f"$JS.API.CONSUMER.CREATE.s.{index}", json.dumps({
        "stream_name": "s", "config": {
            "durable_name": str(index), "filter_subject": subject, "ack_policy": "none",
            **config}}).encode(), ()) for index, subject in enumerate(filters)])


def pull_all(rig: Rig, consumers: Sequence[int], batch: int) -> list[Any]:
    sid = rig.nats.subscribe("pulled")
    rig.nats.send(b"".join(rig.nats.encode(f"$JS.API.CONSUMER.MSG.NEXT.s.{each}", str(batch), (),
                                           "pulled") for each in consumers))
    messages = [rig.nats.next(sid) for _ in range(len(consumers) * batch)]
    rig.nats.unsubscribe(sid)
    assert not any(message.status for message in messages)
    return messages


def wait_empty(rig: Rig) -> None:
    case.eventually_equal(lambda: rig.nats.must("STREAM.INFO.s")["state"]["messages"], 0,
                          TIMEOUT_S, 0.2)


def replaced_ttls(rig: Rig, size: int) -> None:
    """Updates of 1,000 keys, each with a TTL."""
    create(rig, allow_msg_ttl=True, max_msgs_per_subject=1)
    with rig.measure(size):
        request_all(rig, [(f"s.{key}", b"x" * 20, TTL) for key in rig.draws(1000, size)])
    rig.result.live_size = rig.nats.must("STREAM.INFO.s")["state"]["bytes"]


def stored_ttls(rig: Rig, size: int) -> None:
    """Stored messages with a TTL."""
    create(rig, allow_msg_ttl=True)
    with rig.measure(size):
        request_all(rig, [("s.a", b"x", TTL)] * size, may_refuse=True)


def message_ids(rig: Rig, size: int) -> None:
    """Message ids in the duplicate window."""
    create(rig, duplicate_window=HOUR_NS)
    with rig.measure(size):
        request_all(rig, [("s.a", b"x", (("Nats-Msg-Id", f"{number:064}"),))
                          for number in rig.shuffled(size)], may_refuse=True)


def schedules(rig: Rig, size: int) -> None:
    """Scheduled messages."""
    create(rig, allow_msg_schedules=True)
    headers = ("Nats-Schedule", "@every 24h"), ("Nats-Schedule-Target", "s.target")
    with rig.measure(size):
        request_all(rig, [(f"s.{key}", b"x", headers) for key in rig.shuffled(size)], True)


def key_gets(rig: Rig, size: int) -> None:
    """Keys with 200 bytes, of which some are read."""
    create(rig, allow_direct=True, max_msgs_per_subject=1)
    request_all(rig, [(f"s.{key}", b"x" * 200, ()) for key in rig.shuffled(size)])
    with rig.measure(10_000):
        request_all(rig, [(f"$JS.API.DIRECT.GET.s.s.{key}", b"", ())
                          for key in rig.draws(size, 10_000)])


def scanned_keys(rig: Rig, size: int) -> None:
    """Primary keys of a stream, which one query reads as a table."""
    create(rig)
    request_all(rig, [("s.a", b'{"k":%d}' % key, ()) for key in rig.shuffled(size)])
    rig.sql("CREATE SOURCE s (k INTEGER PRIMARY KEY)")
    with rig.measure(size):
        assert rig.sql("SELECT sum(k) AS total FROM s") == [{"total": sum(range(size))}]


def interior_deletes(rig: Rig, size: int) -> None:
    """Messages, of which half are deleted singly."""
    create(rig)
    request_all(rig, [("s.a", b"x" * 100, ())] * size)
    with rig.measure(size // 2):
        request_all(rig, [("$JS.API.STREAM.MSG.DELETE.s",
                           b'{"seq":%d,"no_erase":true}' % (index + 1), ())
                          for index in rig.shuffled(size)[::2]])
    rig.result.live_size = rig.nats.must("STREAM.INFO.s")["state"]["bytes"]


def large_replaced_values(rig: Rig, size: int) -> None:
    """Replaced values of 500 KB, between small values that stay."""
    create(rig, max_msgs_per_subject=1)
    with rig.measure(size):
        for key in rig.shuffled(size):
            request_all(rig, [("s.large", b"x" * 500_000, ()), (f"s.a{key}", b"x", ()),
                              (f"s.b{key}", b"x", ())])
    rig.result.live_size = rig.nats.must("STREAM.INFO.s")["state"]["bytes"]


def lagging_consumers(rig: Rig, size: int) -> None:
    """Consumers that each read one subject with 50 messages of 1 KB."""
    create(rig)
    request_all(rig, [(f"s.{index % size}", b"x" * 1000, ()) for index in rig.shuffled(50 * size)])
    create_consumers(rig, [f"s.{index}" for index in range(size)])
    with rig.measure(50 * size):
        for _ in range(10):
            pull_all(rig, rig.shuffled(size), 5)


def inner_wildcards(rig: Rig, size: int) -> None:
    """Messages, of which a new consumer with the filter s.*.ID.> reads five."""
    create(rig)
    request_all(rig, [(f"s.{index % 5}.{index // 5}.x", b"x", ()) for index in rig.shuffled(size)])
    with rig.measure(50):
        create_consumers(rig, [f"s.*.{key}.>" for key in rig.draws(size // 5, 50)])
        pull_all(rig, range(50), 5)


def wide_prefixes(rig: Rig, size: int) -> None:
    """Subjects, of which a new consumer reads the 200 with one prefix."""
    create(rig)
    request_all(rig, [(f"s.{index // 200}.{index}", b"x", ()) for index in rig.shuffled(size)])
    with rig.measure(20 * 200):
        create_consumers(rig, [f"s.{key}.>" for key in rig.draws(size // 200, 20)])
        pull_all(rig, range(20), 200)


def pending_messages(rig: Rig, size: int) -> None:
    """Delivered messages, of which some get a double acknowledgement."""
    create(rig)
    request_all(rig, [("s.a", b"x", ())] * size)
    create_consumers(rig, [""], ack_policy="explicit", ack_wait=HOUR_NS, max_ack_pending=-1)
    messages = pull_all(rig, [0], size)
    with rig.measure(500):
        for message in rig.random.sample(messages, 500):
            assert not rig.nats.request(message.reply, "+ACK").status


def interest_consumers(rig: Rig, size: int) -> None:
    """Consumers of an interest stream, which each acknowledge every message."""
    create(rig, retention="interest")
    create_consumers(rig, [""] * size, ack_policy="explicit", ack_wait=HOUR_NS)
    count = 100_000 // size
    request_all(rig, [("s.a", b"x", ())] * count)
    with rig.measure(size * count):
        for part in in_parts(rig.shuffled(size), size // 20):
            rig.nats.send(b"".join(rig.nats.encode(message.reply)
                                   for message in pull_all(rig, part, count)))
        wait_empty(rig)


def idle_consumers(rig: Rig, size: int) -> None:
    """Consumers with one subject each, whose messages expire unread."""
    create(rig, max_age=10**9 // 2)
    create_consumers(rig, [f"s.{index}" for index in range(size)], ack_policy="explicit")
    with rig.measure(50_000):
        request_all(rig, [(f"s.{key}", b"x", ()) for key in rig.draws(size, 50_000)])
        wait_empty(rig)


def consumer_metrics(rig: Rig, size: int) -> None:
    """Consumers in /metrics and /jsz."""
    create(rig)
    create_consumers(rig, [f"s.{index}" for index in range(size)])
    with rig.measure(size):
        assert rig.http("/metrics") and rig.http("/jsz?consumers=true")


def streams(rig: Rig, size: int) -> None:
    """Streams that get messages."""
    for index in range(size):
        create(rig, f"s{index}")
    with rig.measure(50_000):
        request_all(rig, [(f"s{index}.a", b"x" * 100, ()) for index in rig.draws(size, 50_000)])


def subscriptions(rig: Rig, size: int) -> None:
    """Subscriptions with a wildcard, beside a cache of 16,384 matches."""
    rig.nats.send(b"".join(b"SUB a.%d.* %d\r\n" % (index, index) for index in range(size)))
    rig.nats.flush()
    with rig.measure(200_000):
        for part in in_parts(rig.draws(size, 200_000), 2000):
            rig.nats.send(b"".join(b"PUB a.%d.b 0\r\n\r\n" % index for index in part))
            assert len(rig.nats.settle()) == len(part)


ROWS = (
    Row(replaced_ttls, 250_000),
    Row(stored_ttls, 250_000),
    Row(message_ids, 50_000),
    Row(schedules, 10_000),
    Row(key_gets, 30_000),
    Row(scanned_keys, 190_000),
    Row(interior_deletes, 20_000),
    Row(large_replaced_values, 80),
    Row(lagging_consumers, 100),
    Row(inner_wildcards, 35_000),
    Row(wide_prefixes, 30_000),
    Row(pending_messages, 5000),
    Row(interest_consumers, 200),
    Row(idle_consumers, 500),
    Row(consumer_metrics, 500),
    Row(streams, 100),
    Row(subscriptions, 16_000),
)
