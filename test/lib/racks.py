"""Fetches as a consumer in a rack does, and measures where librdkafka gets its bytes."""
# SPDX-License-Identifier: Apache-2.0
import json

import confluent_kafka

from lib import batch
from lib import case

SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
WAIT_S = 120 * case.SLOWER


def settings(node):
    """Returns the properties that put a node into the rack r<node>."""
    return f"broker.rack=r{node}\nreplica.selector.class={SELECTOR}\n"


def topics(topic, offset=0, **fields):
    return [{"topic": topic, "partitions": [
        {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20, **fields}]}]


def fetch(client, wanted, version=12, **fields):
    """Returns the response for the one partition of topics()."""
    return client.ask("Fetch", version, topics=wanted, **{"session_epoch": -1, **fields}
                      )["responses"][0]["partitions"][0]


def values(part):
    """Returns the error code of a partition's response, or the values of its records."""
    return part["error_code"] or [value for each in batch.split(part["records"] or b"")
                                  if not each.attributes & 0x20
                                  for _, _, value, _ in each.records()]


def fill(servers, topic, partitions, count):
    """Writes `count` records of 1,000 bytes to each partition."""
    producer = confluent_kafka.Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    errors = []
    for number in range(count):
        for partition in range(partitions):
            producer.produce(topic, b"%1000d" % number, partition=partition,
                             on_delivery=lambda error, _: error and errors.append(error))
    assert producer.flush(WAIT_S) == 0 and not errors, errors


def received(servers, topic, partitions, count, rack):
    """Reads the records of fill(), and returns the bytes of all responses by node."""
    reports, got = [], [0] * partitions
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": servers, "group.id": "racks", "enable.auto.commit": False,
        "client.rack": rack, "statistics.interval.ms": 100,
        "stats_cb": lambda text: reports.append(json.loads(text))})

    def has_all():
        for message in consumer.consume(1000, 0.05):
            assert not message.error(), message.error()
            assert int(message.value()) == got[message.partition()], (message.value(), got)
            got[message.partition()] += 1
        return got == [count] * partitions

    def is_reported():
        consumer.poll(0.05)
        return reports and reports[-1]["rxmsgs"] >= count * partitions
    try:
        consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0)
                         for partition in range(partitions)])
        case.eventually(has_all, WAIT_S, what=lambda: got)
        case.eventually(is_reported, WAIT_S, what=lambda: reports[-1:])
    finally:
        consumer.close()
    found = {}
    for each in reports[-1]["brokers"].values():
        found[each["nodeid"]] = found.get(each["nodeid"], 0) + each["rxbytes"]
    return found
