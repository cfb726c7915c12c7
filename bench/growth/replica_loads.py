"""The loads on JetStream in a cluster."""
# SPDX-License-Identifier: Apache-2.0
import json

from backlog_loads import fill
from backlog_loads import wait_stored
from connection_loads import connect
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from stream_loads import HOUR_NS
from stream_loads import create
from stream_loads import create_consumers
from stream_loads import pull_all
from stream_loads import request_all

from lib import case


def wait_healthy(rig: Rig) -> None:
    case.eventually(lambda: all(node.fetch("/healthz")[0] == 200 for node in rig.cluster),
                    TIMEOUT_S)


def create_replicated(rig: Rig, **config: object) -> None:
    """Node 2 leads the stream, so node 1 forwards the requests of the rig's client."""
    wait_healthy(rig)
    create(rig, num_replicas=3, **config)
    lead(rig, 2)


def lead(rig: Rig, node: int) -> None:
    rig.cluster.lead(node, "s")
    case.eventually_equal(lambda: rig.nats.api("STREAM.INFO.s").get("cluster", {}).get("leader"),
                          rig.cluster[node].name, TIMEOUT_S)


def replicated_consumers(rig: Rig, size: int) -> None:
    """Consumers with an acknowledged message each, which a follower takes over."""
    create_replicated(rig)
    fill(rig, 2)
    create_consumers(rig, [""] * size, ack_policy="explicit", ack_wait=HOUR_NS)
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size)):
            assert not any(rig.nats.burst([(each.reply, b"+ACK", ())
                                           for each in pull_all(rig, part, 1)]))
        lead(rig, 3)
        for part in in_parts(rig.shuffled(size)):
            assert {each.reply.split(".")[5] for each in pull_all(rig, part, 1)} == {"2"}


def replicated_keys(rig: Rig, size: int) -> None:
    """Keys that are written twice with message ids, which a follower then takes over."""
    create_replicated(rig, max_msgs_per_subject=1, duplicate_window=HOUR_NS)
    with rig.measure(2 * size):
        request_all(rig, [(f"s.{index % size}", b"x", (("Nats-Msg-Id", index),))
                          for index in rig.shuffled(2 * size)])
        lead(rig, 3)
        wait_stored(rig, size)


def held_deliveries(rig: Rig, size: int) -> None:
    """Messages of 8 KB for an ephemeral consumer, ahead of which others are deleted."""
    create_replicated(rig)
    fill(rig, 2 * size, 8000)
    wait_stored(rig, 2 * size)
    create_consumers(rig, [""], durable_name="", mem_storage=True, num_replicas=1,
                     inactive_threshold=HOUR_NS)
    numbers = [index + 1 for index in rig.shuffled(2 * size)]
    with rig.measure(size):
        request_all(rig, [("$JS.API.STREAM.MSG.DELETE.s", b'{"seq":%d,"no_erase":true}' % each, ())
                          for each in numbers[size:]])
        delivered = [int(each.reply.split(".")[5]) for each in pull_all(rig, [0], size)]
    assert delivered == sorted(numbers[:size])


def leaderless_publishes(rig: Rig, size: int) -> None:
    """Clients that each send 100 KB to a stream whose only node is down."""
    wait_healthy(rig)
    create(rig)
    owner = rig.cluster.leader("s")
    rig.cluster.kill(owner)
    rig.cluster.settle()
    clients = [connect(rig, rig.running()[0].nats_port) for _ in range(size)]
    with rig.measure(size):
        for client in clients:
            client.subscribe(client.inbox)
            client.publish("s.a", b"x" * 100_000, (), client.inbox)
        for client in clients:
            answer = client.read()
            assert answer.status or b'"error"' in answer.data, answer
    rig.result.refused_count = size
    rig.cluster.start_node(owner)


def forwarded_requests(rig: Rig, size: int) -> None:
    """Pull requests with heartbeats beyond max_waiting, to which the leader does not respond."""
    create_replicated(rig)
    create_consumers(rig, [""], max_waiting=1)
    sid = rig.nats.subscribe("reply.*")
    pull = rig.nats.encode("$JS.API.CONSUMER.MSG.NEXT.s.0", json.dumps({
        "batch": 1, "expires": HOUR_NS, "idle_heartbeat": HOUR_NS // 4}), (), "reply.%d")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size), 4000):
            rig.nats.send(b"".join(pull % number for number in part))
            assert rig.nats.must("CONSUMER.INFO.s.0")["num_waiting"] == 1
    rig.nats.publish("s.a", b"x")
    assert rig.nats.next(sid).data == b"x"
    rig.nats.unsubscribe(sid)


ROWS = (
    Row(replicated_consumers, 500, nodes=3),
    Row(replicated_keys, 5000, nodes=3),
    Row(held_deliveries, 64, nodes=3),
    Row(leaderless_publishes, 80, nodes=3),
    Row(forwarded_requests, 26_000, nodes=3),
)
