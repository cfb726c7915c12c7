"""The loads on the links between cores, on routes and on leaf connections."""
# SPDX-License-Identifier: Apache-2.0
import json
import socket

from backlog_loads import wait_stored
from connection_loads import connect
from connection_loads import subscriber
from request_loads import TABLE_SIZE
from request_loads import received
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from stream_loads import create
from stream_loads import create_consumers
from stream_loads import request_all
from topic_loads import AUTHORIZER

from lib import case
from lib import jetstream
from lib import leatd
from lib import leaves

BURST = 4096  # 64 parcels


def hub(_: Rig) -> str:
    return f"jetstream {{ domain: hub }}\nleafnodes {{ listen: 127.0.0.1:{leatd.free_port()} }}"


def leaf_port(rig: Rig) -> int:
    return int(json.loads(rig.http("/varz"))["leaf"]["port"])


def raw_leaf(rig: Rig) -> leaves.Leaf:
    return rig.enter_context(leaves.Leaf(leaf_port(rig), name="edge"))


def subscribe_all(rig: Rig, client: jetstream.Client, size: int) -> None:
    client.send(b"".join(b"SUB a.%d %d\r\n" % (index, index) for index in rig.shuffled(size)))
    assert client.flush() == b""


def crossing_messages(rig: Rig, size: int) -> None:
    """Publishers that each send 4,096 messages at once to subscribers on two cores."""
    def read_counts() -> list[int]:
        for reader in readers:
            readers[reader] += len(received(reader))
        return list(readers.values())
    readers = {subscriber(rig, "a.*"): 0 for _ in range(2)}
    publishers = [subscriber(rig, "nothing") for _ in range(size)]
    with rig.measure(BURST * size):
        for index in rig.shuffled(size):
            publishers[index].send(b"PUB a.%d 0\r\n\r\n" % index * BURST)
        case.eventually_equal(read_counts, [BURST * size] * len(readers), TIMEOUT_S)


def peer_subscriptions(rig: Rig, size: int) -> None:
    """Subscriptions that a route announces, uses once and withdraws."""
    def has_spread() -> bool:
        rig.nats.publish("last")
        return bool(received(far))
    far = connect(rig, rig.servers[1].nats_port)
    with rig.measure(size):
        subscribe_all(rig, far, size)
        far.send(b"SUB last last\r\nUNSUB last 1\r\n")
        case.eventually(has_spread, TIMEOUT_S)
        for part in in_parts(rig.shuffled(size), 2000):
            rig.nats.send(b"".join(b"PUB a.%d 0\r\n\r\n" % index for index in part))
            assert all(far.read().sid == index for index in part)
        far.socket.shutdown(socket.SHUT_WR)
        rig.wait_quiet()


def announced_subjects(rig: Rig, size: int) -> None:
    """Subscriptions that the server announces to a new leaf."""
    subscribe_all(rig, rig.nats, size)
    subjects = {f"a.{index}" for index in range(size)}
    with rig.measure(size):
        leaf = raw_leaf(rig)
        leaf.wait_for(lambda _: leaf.interest.keys() >= subjects)


def leaf_consumers(rig: Rig, size: int) -> None:
    """Consumers that deliver a message over a leaf connection."""
    create(rig)
    request_all(rig, [("s.a", b"x", ())])
    create_consumers(rig, [""] * size)
    leaf = raw_leaf(rig)
    leaf.say("LS+ pulled")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size)):
            leaf.send(b"".join(b"LMSG $JS.hub.API.CONSUMER.MSG.NEXT.s.%d pulled 0\r\n\r\n" % index
                               for index in part))
            leaf.wait_for(lambda got, part=part: len(got) == len(part))
    assert all(f"$JS.ACK.s.{index}.>" in leaf.interest for index in range(size))


def awaited_replies(rig: Rig, size: int) -> None:
    """Requests under an authorizer to the JetStream of a leaf, which does not answer."""
    leaf = raw_leaf(rig)
    leaf.say("LS+ $JS.edge.API.>")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size), 2000):
            rig.nats.send(b"".join(b"PUB $JS.edge.API.INFO reply.%d 0\r\n\r\n" % number
                                   for number in part))
            rig.nats.must("STREAM.NAMES")
            assert len(received(leaf)) == len(part)


def remote_mirror(rig: Rig, size: int) -> None:
    """Messages of 64 KB on a leaf node, which a new mirror copies."""
    edge = leatd.Server(nats=True, cores=1, config=(
        "jetstream { domain: edge }\n"
        f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{leaf_port(rig)}" }}] }}'))
    rig.callback(edge.close)
    far = connect(rig, edge.start().nats_port)
    far.must("STREAM.CREATE.origin", {"name": "origin"})
    for _ in range(size // 100):
        far.burst([("origin", b"x" * 64_000, ())] * 100)
    with rig.measure(size):
        create(rig, subjects=[], mirror={"name": "origin", "external": {"api": "$JS.edge.API"}})
        wait_stored(rig, size)


ROWS = (
    Row(crossing_messages, 16, config="core_placement: spread", cores=3),
    Row(peer_subscriptions, 12_000, nodes=2),
    Row(announced_subjects, 16_000, config=hub),
    Row(leaf_consumers, 1024, config=hub),
    Row(awaited_replies, TABLE_SIZE, AUTHORIZER, hub),
    Row(remote_mirror, 1000, config=hub),
)
