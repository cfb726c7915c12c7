"""Collects all of a server's client-visible data into one tree for comparison."""
# SPDX-License-Identifier: Apache-2.0
import struct

from lib import batch
from lib import flex
from lib import quotas
from lib import raw

LIST_TRANSACTIONS, OFFSET_FETCH, METADATA = 66, 9, 3
SHARE_OFFSETS = 90
CLIENT_METRICS, GROUP = 16, 32
SET_HERE = 1  # DescribeConfigs: the config source of a topic-level setting
COORDINATOR_LOAD_IN_PROGRESS = 14
ISOLATION_AT = 16  # position of the isolation level in the body of Fetch v4
CONTROL = 0x20  # batch attribute bit


def topics_of(client):
    """Returns {topic: (topic id, is internal, number of partitions)} from Metadata v12."""
    reader = client.ask(METADATA, 12, flex.array(None) + b"\0\0" + flex.TAGS)
    reader.take("i")
    reader.rows(lambda: (reader.take("i"), reader.text(), reader.take("i"), reader.text()))
    reader.text()
    reader.take("i")

    def partition():
        reader.take("hiii")
        for _ in range(3):
            reader.values(lambda: reader.take("i"))

    def topic():
        reader.take("h")
        name, identity, internal = reader.text(), reader.uuid(), reader.take("?")
        count = len(reader.rows(partition))
        reader.take("i")
        return name, (str(identity), internal, count)

    return dict(reader.rows(topic))


def settings_of(client, kind, name):
    """Returns {setting: value} for the settings that are set on this resource itself."""
    one = struct.pack(">b", kind) + raw.string(name) + struct.pack(">i", -1)
    reader = client.call(raw.DESCRIBE_CONFIGS, 1, raw.array([one]) + b"\0")
    reader.take("ii")
    reader.take("h")
    reader.string()
    reader.take("b")
    reader.string()

    def setting():
        key, value = reader.string(), reader.string()
        _, source, _ = reader.take("bbb")
        reader.array(lambda: (reader.string(), reader.string(), reader.take("b")))
        return key, value, source

    rows = reader.array(setting)
    dynamic = (SET_HERE, 2, 3, 7, 8) if kind != raw.BROKER else (2, 3)
    return {key: value for key, value, source in rows if source in dynamic}


def batches_of(client, topic, partition, is_committed):
    """Returns (start, end, batches) as a consumer sees them. Omits control batches and, if
    is_committed, the batches of aborted transactions."""
    start = client.list_offset(topic, partition, raw.EARLIEST)[2]
    offset, live = start, []
    while True:
        body = bytearray(client.fetch_body(topic, partition, offset, wait_ms=0))
        body[ISOLATION_AT] = int(is_committed)
        reader = client.call(raw.FETCH, 4, bytes(body))
        reader.take("ii")
        reader.string()
        reader.take("i")
        _, code, _, _ = reader.take("ihqq")
        aborted = reader.array(lambda: reader.take("qq"))
        data = reader.blob()
        assert code == 0, (topic, partition, code)
        if not data:
            return start, offset, live
        for one in batch.split(data):
            assert one.is_sound(), (topic, partition, one.offset)
            offset = one.offset + one.last_delta + 1
            if one.attributes & CONTROL:
                aborted = [pair for pair in aborted
                           if pair[0] != one.producer_id or pair[1] > one.offset]
            elif not is_committed or (one.producer_id not in
                                      [producer for producer, first in aborted
                                       if first <= one.offset]):
                live.append(one)


def log_of(client, topic, partition, is_compacted):
    """Returns a log's contents: each key's last value if it is compacted, otherwise each batch."""
    start, end, batches = batches_of(client, topic, partition, False)
    if is_compacted:
        last = {}
        for one in batches:
            last.update({key.decode(): value and value.decode()
                         for _, key, value, _ in one.records()})
        return {"end": end, "last": {key: value for key, value in last.items() if value}}
    committed = batches_of(client, topic, partition, True)[2]
    return {"start": start, "end": end,
            "batches": [[one.offset, one.last_delta, one.count, one.timestamp_max_ms, one.crc]
                        for one in batches],
            "committed": [one.offset for one in committed]}


def offsets_of(client, group):
    """Returns a group's commits as {topic: {partition: [offset, metadata]}} (OffsetFetch v8)."""
    one = flex.string(group) + flex.array(None) + flex.TAGS
    code = COORDINATOR_LOAD_IN_PROGRESS
    while code == COORDINATOR_LOAD_IN_PROGRESS:  # no sleep: the server delays each response
        reader = client.ask(OFFSET_FETCH, 8, flex.array([one]) + b"\0" + flex.TAGS)
        reader.take("i")

        def part():
            index, offset, _ = reader.take("iqi")
            words = reader.text()
            reader.take("h")
            return str(index), [offset, words]

        def row():
            name = reader.text()
            topics = reader.rows(lambda: (reader.text(), dict(reader.rows(part))))
            return name, dict(topics), reader.take("h")

        _, topics, code = reader.rows(row)[0]
    assert code == 0, (group, code)
    return topics


def share_offsets_of(client, group):
    """Returns {topic: {partition: start offset}} from DescribeShareGroupOffsets v0."""
    one = flex.string(group) + flex.array(None) + flex.TAGS
    reader = client.ask(SHARE_OFFSETS, 0, flex.array([one]) + flex.TAGS)
    reader.take("i")

    def part():
        index, start, _ = reader.take("iqi")
        reader.take("h")
        reader.text()
        return str(index), start

    def row():
        name = reader.text()
        topics = reader.rows(lambda: (reader.text(), reader.uuid(), reader.rows(part)))
        code, _ = reader.take("h"), reader.text()
        return name, {topic: dict(rows) for topic, _, rows in topics}, code

    _, topics, code = reader.rows(row)[0]
    assert code == 0, (group, code)
    return topics


def transactions_of(client):
    """Returns {transactional id: producer id}; omits the states, which change over time."""
    reader = client.ask(LIST_TRANSACTIONS, 0, flex.array([]) + flex.array([]) + flex.TAGS)
    reader.take("i")
    assert reader.take("h") == 0
    reader.values(reader.text)
    return {name: producer for name, producer, _ in
            reader.rows(lambda: (reader.text(), reader.take("q"), reader.text()))}


def of(port):
    """Returns the whole state of the server on this port."""
    with flex.Client(port) as client:
        topics = topics_of(client)
        groups = {name: kind for name, (_, _, kind) in client.list_groups().items()}
        state = {
            "topics": {name: {"id": identity, "internal": internal, "count": count,
                              "settings": settings_of(client, raw.TOPIC, name)}
                       for name, (identity, internal, count) in topics.items()},
            "logs": {name: [log_of(client, name, index, "compact" in name)
                            for index in range(count)]
                     for name, (_, internal, count) in topics.items() if not internal},
            "groups": {name: {"type": kind, "settings": settings_of(client, GROUP, name),
                              "offsets": share_offsets_of(client, name) if kind == "share"
                              else offsets_of(client, name)}
                       for name, kind in groups.items()},
            "transactions": transactions_of(client),
            "broker": settings_of(client, raw.BROKER, "1"),
            "brokers": settings_of(client, raw.BROKER, ""),
            "metrics": settings_of(client, CLIENT_METRICS, "watch"),
            "quotas": [[[list(pair) for pair in entity], limits]
                       for entity, limits in sorted(quotas.describe(client).items(), key=str)],
        }
    return state
