"""The loads on the queues, batches, counters and sources of JetStream."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import json

from connection_loads import connect
from request_loads import received
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from stream_loads import HOUR_NS
from stream_loads import NO_RESOURCES
from stream_loads import create
from stream_loads import create_consumers
from stream_loads import pull_all
from stream_loads import request_all

from lib import case

WAITING_MAX, BATCHES_MAX = 5000, 1000
INCREMENT = (("Nats-Incr", "+1"),)
BATCHES = f"""jetstream {{ limits {{ batch {{ timeout: "1h"
    max_inflight_per_stream: {BATCHES_MAX}, max_inflight_total: {BATCHES_MAX} }} }} }}"""


def wait_stored(rig: Rig, count: int, name: str = "s") -> None:
    case.eventually_equal(lambda: rig.nats.must(f"STREAM.INFO.{name}")["state"]["messages"], count,
                          TIMEOUT_S, 0.1)


def fill(rig: Rig, count: int, size: int = 1) -> None:
    """Publishes to 1,000 subjects without waiting for acknowledgements."""
    messages = [rig.nats.encode(f"s.{key}", b"x" * size) for key in range(1000)]
    for part in in_parts(rig.draws(1000, count)):
        rig.nats.send(b"".join(messages[key] for key in part))


def unsynced_publishes(rig: Rig, size: int) -> None:
    """Messages of 8 KB to a stream, from 20 publishers that do not wait."""
    create(rig)
    data = rig.nats.encode("s.a", b"x" * 8000) * (size // 20)
    clients = [connect(rig) for _ in range(20)]
    with rig.measure(size), concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(lambda client: client.send(data), clients))
        wait_stored(rig, size)


def bound_publishes(rig: Rig, size: int) -> None:
    """Messages of 1 KB to the subjects of a topic, whose publisher does not wait."""
    assert rig.kafka.create_topic("t", 50, {"nats.subjects": "s.>"})[0] == 0
    with rig.measure(size):
        fill(rig, size, 1000)
        case.eventually_equal(lambda: rig.sql("SELECT records FROM sys.topics WHERE name = 't'"),
                              [{"records": size}], TIMEOUT_S, 0.1)


def atomic_batches(rig: Rig, size: int) -> None:
    """Atomic batches that are open together, of which the server allows 1,000."""
    def send(batches: list[int], sequence: int, *more: tuple[str, int]) -> list[bytes]:
        headers = ("Nats-Batch-Sequence", sequence), *more
        messages = [("s.a", b"x" * 1000, (("Nats-Batch-Id", each), *headers)) for each in batches]
        return [answer for part in in_parts(messages) for answer in rig.nats.burst(part)]
    create(rig, allow_atomic=True)
    with rig.measure(size):
        rig.result.refused_count = sum(b"error" in each for each in send(list(range(size)), 1))
        for answer in send(rig.shuffled(BATCHES_MAX), 2, ("Nats-Batch-Commit", 1)):
            assert json.loads(answer).get("count") == 2, answer
    assert rig.result.refused_count == size - BATCHES_MAX


def fast_batches(rig: Rig, size: int) -> None:
    """Fast batches that are open together, of which the server allows 1,000."""
    create(rig, allow_batched=True)
    rig.nats.subscribe("answer.>")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size)):
            rig.nats.send(b"".join(b"PUB s.a answer.%d.10.fail.1.0.$FI 0\r\n\r\n" % each
                                   for each in part))
            request_all(rig, [("s.end", b"", ())])
            rig.result.refused_count += sum(b"error" in each.data for each in rig.nats.settle())
    assert rig.result.refused_count == size - BATCHES_MAX


def counters(rig: Rig, size: int) -> None:
    """Counters, of which some are incremented."""
    create(rig, allow_msg_counter=True, max_msgs_per_subject=1)
    for part in in_parts(rig.shuffled(size), 200):
        rig.nats.send(b"".join(rig.nats.encode(f"s.{key}", b"", INCREMENT) for key in part))
    wait_stored(rig, size)
    with rig.measure(5000):
        for part in in_parts(rig.random.sample(range(size), 5000), 200):
            for answer in rig.nats.burst([(f"s.{key}", b"", INCREMENT) for key in part]):
                is_refused = b'"err_code":%d' % NO_RESOURCES in answer
                assert is_refused or b'"val":"2"' in answer, answer
                rig.result.refused_count += is_refused


def exhausted_messages(rig: Rig, size: int) -> None:
    """Messages that a consumer with a max_deliver of 1 rejects."""
    create(rig)
    fill(rig, size)
    wait_stored(rig, size)
    create_consumers(rig, [""], ack_policy="explicit", ack_wait=HOUR_NS, max_deliver=1)
    with rig.measure(size):
        for _ in range(size // 500):
            rig.nats.send(b"".join(rig.nats.encode(message.reply, "-NAK") for message
                                   in rig.random.sample(pull_all(rig, [0], 500), 500)))
        assert rig.nats.pull("s", "0", 1)[0] == []


def waiting_pulls(rig: Rig, size: int) -> None:
    """Pull requests with different timeouts, of which 5,000 may wait."""
    create(rig)
    create_consumers(rig, [""], max_waiting=WAITING_MAX)
    sid = rig.nats.subscribe("pulled.*")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size)):
            rig.nats.send(b"".join(rig.nats.encode(
                "$JS.API.CONSUMER.MSG.NEXT.s.0", b'{"batch":1,"expires":%d}' % (
                    HOUR_NS + index * 10**7), (), f"pulled.{index}") for index in part))
            rig.nats.must("CONSUMER.INFO.s.0")
            rig.result.refused_count += sum("MaxWaiting" in each.status
                                            for each in rig.nats.settle())
        assert rig.result.refused_count == size - WAITING_MAX
        fill(rig, WAITING_MAX)
        assert not any(rig.nats.next(sid).status for _ in range(WAITING_MAX))


def recent_removals(rig: Rig, size: int) -> None:
    """Updates of 64,000 keys between two reports of 20 consumers with a wildcard."""
    def update(keys: list[int]) -> None:
        rig.nats.send(b"".join(b"PUB s.%d.%d 0\r\n\r\n" % (key % 20, key) for key in keys))
        request_all(rig, [("s.end", b"", ())])
    create(rig, max_msgs_per_subject=1)
    update(rig.shuffled(64_000))
    create_consumers(rig, [f"s.{index}.*" for index in range(20)])
    with rig.measure(10 * size):
        for _ in range(10):
            update(rig.draws(64_000, size))
            consumers = rig.nats.must("CONSUMER.LIST.s")["consumers"]
            assert [each["num_pending"] for each in consumers] == [64_000 // 20] * 20


def sources(rig: Rig, size: int) -> None:
    """Streams that get messages, and are the sources of one stream."""
    for index in range(size):
        create(rig, f"s{index}")
    create(rig, sources=[{"name": f"s{index}"} for index in range(size)])
    with rig.measure(10_000):
        request_all(rig, [(f"s{index}.a", b"x", ()) for index in rig.draws(size, 10_000)])
        wait_stored(rig, 10_000)


def api_requests(rig: Rig, size: int) -> None:
    """Requests to purge a subject, whose client does not wait; unanswered ones count as refused."""
    create(rig)
    fill(rig, 10_000)
    wait_stored(rig, 10_000)
    client = connect(rig)
    client.subscribe("reply")
    requests = b"".join(client.encode("$JS.API.STREAM.PURGE.s", b'{"filter":"s.%d"}' % key, (),
                                      "reply") for key in rig.draws(1000, size))
    with rig.measure(size):
        client.send(requests)
        count = len(received(client))
        rig.wait_quiet()
    rig.result.refused_count = size - count - len(received(client))


ROWS = (
    Row(unsynced_publishes, 1000),
    Row(bound_publishes, 4000),
    Row(atomic_batches, BATCHES_MAX, config=BATCHES),
    Row(fast_batches, BATCHES_MAX, config=BATCHES),
    Row(counters, 50_000),
    Row(exhausted_messages, 20_000),
    Row(waiting_pulls, WAITING_MAX),
    Row(recent_removals, 1000),
    Row(sources, 50),
    Row(api_requests, 10_000),
)
