"""The loads on a cluster's metadata, replication and registry."""
# SPDX-License-Identifier: Apache-2.0
from kafka_calls import ask_all
from kafka_calls import check_batches
from kafka_calls import connect
from kafka_calls import fetch_request
from kafka_calls import partitions_of
from kafka_calls import produce_to_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from topic_loads import batch_of
from topic_loads import produce_all
from user_loads import add_users
from user_loads import log_in

from lib import case
from lib import controller
from lib import leatd
from lib import racks

FOREIGN_BROKER = 9
ACCOUNT = """accounts { A { users: [ { user: ana, password: secret } ] } }
    authorization { users: [ { user: guest, password: guest } ] }
    no_auth_user: guest
    kafka { anonymous: true }"""


def metadata_changes(rig: Rig, size: int) -> None:
    """Topics of another broker that appear in the metadata at once."""
    mock = rig.cluster.controller
    mock.add_foreign_broker(FOREIGN_BROKER)
    with rig.measure(size):
        with mock.changed:
            for index in rig.shuffled(size):
                topic_id = rig.random.randbytes(16)
                mock.append(controller.record(2, "topic", 0, name=f"t{index}", topic_id=topic_id))
                mock.append(controller.record(
                    3, "partition", 0, topic_id=topic_id, leader=FOREIGN_BROKER, leader_epoch=0,
                    partition_id=0, partition_epoch=0, replicas=[FOREIGN_BROKER],
                    isr=[FOREIGN_BROKER]))
            mock.commit()
        for client in [connect(rig, node.port) for node in rig.cluster]:
            case.eventually(lambda client=client: client.metadata([f"t{index}"])[f"t{index}"][1],
                            TIMEOUT_S, 0.1)
    assert sum(name.startswith("t") for name in rig.kafka.metadata()) == size


def replicas(rig: Rig, size: int) -> None:
    """Partitions with three replicas that get batches of 1 KB."""
    rig.cluster.create_topic("t", [[1, 2, 3]] * size)
    data = batch_of([(None, b"x" * 1000)])
    produce_to_all(rig.kafka, size, [data])
    with rig.measure(10_000):
        produce_all(rig, [("t", index, data) for index in rig.draws(size, 10_000)])
    rig.cluster.wait_in_sync("t")


def new_replicas(rig: Rig, size: int) -> None:
    """Batches of 100 KB that two new replicas copy."""
    rig.cluster.create_topic("t", [[2]] * 4)
    data = batch_of([(None, b"x" * 100_000)])
    produce_to_all(connect(rig, rig.cluster[2].port), 4, [data] * (size // 4))
    with rig.measure(size):
        rig.cluster.ask("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": [
            {"partition_index": index, "replicas": [2, 1, 3]} for index in range(4)]}])
        rig.cluster.wait_in_sync("t")
    rig.cluster.lead(1, "t")
    check_batches(rig, [(0, offset) for offset in rig.draws(size // 4, 10)], data)


def leader_epochs(rig: Rig, size: int) -> None:
    """Elections in one partition, with a write after each."""
    rig.cluster.create_topic("t", [[1, 2]])
    clients = {1: rig.kafka, 2: connect(rig, rig.cluster[2].port)}
    data, ends = batch_of([(None, b"x")]), {}
    with rig.measure(size):
        for node in (2, 1) * (size // 2):
            rig.cluster.lead(node, "t")
            code, offset, *_ = clients[node].produce("t", 0, data)
            assert code == 0, code
            ends[rig.cluster.partition("t").leader_epoch] = offset + 1
        epochs = rig.random.sample(list(ends), size)
        answers = ask_all(rig, "OffsetForLeaderEpoch", (
            {"topics": [{"topic": "t", "partitions": [{"leader_epoch": each}]}]}
            for each in epochs))
    assert [partitions_of(each["topics"])[0]["end_offset"] for each in answers] == [
        ends[each] for each in epochs]


def assign_racks(rig: Rig) -> None:
    for node in rig.cluster:
        node.settings += racks.settings(node.id)


def redirected_partitions(rig: Rig, size: int) -> None:
    """Partitions for which each of ten consumers is sent to a follower."""
    rig.cluster.create_topic("t", [[1, 2]] * size)
    produce_to_all(rig.kafka, size, [batch_of([(None, b"x")])])
    with rig.measure(10 * size):
        for _ in range(10):
            request = fetch_request(((index, 0) for index in rig.shuffled(size)), rack_id="r2")
            parts = partitions_of(connect(rig).ask("Fetch", 12, **request)["responses"])
            assert [part["preferred_read_replica"] for part in parts] == [2] * size


def add_login_listeners(rig: Rig) -> None:
    ports = {node: leatd.free_port() for node in rig.cluster}
    rig.login_port = ports[rig.server]
    for node, port in ports.items():
        listeners = f"INTERNAL://{node.address},CLIENT://127.0.0.1:{port}"
        node.settings += (f"listeners={listeners}\nadvertised.listeners={listeners}\n"
                          "sasl.enabled.mechanisms=SCRAM-SHA-256\nlistener.security.protocol.map="
                          "CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT\n")


def registry_entries(rig: Rig, size: int) -> None:
    """SCRAM users of an account, of which some are then changed singly."""
    client = log_in(rig)
    assert add_users(rig, client, [f"u{index}" for index in rig.shuffled(size)]) == size
    with rig.measure(20):
        assert all(add_users(rig, client, [f"u{index}"]) for index in rig.draws(size, 20))
    assert len(client.ask("DescribeUserScramCredentials")["results"]) == size


ROWS = (
    Row(metadata_changes, 1024, nodes=3),
    Row(replicas, 200, nodes=3),
    Row(new_replicas, 100, nodes=3),
    Row(leader_epochs, 20, nodes=3),
    Row(redirected_partitions, 100, nodes=3, prepare=assign_racks),
    Row(registry_entries, 1000, config=ACCOUNT, nodes=3, prepare=add_login_listeners),
)
