"""Writes a sample data directory of Apache Kafka: make.py JARS, the directory of its jars."""
# SPDX-License-Identifier: Apache-2.0
#
# The output is kafka.tar.xz, without index files, and kafka.json with the state clients saw.
import json
import pathlib
import sys
import tempfile

from lib import case
from lib import flex
from lib import raw
from lib import transactional
from lib.compat.broker import FIND_COORDINATOR
from lib.compat.broker import pack
from lib.compat.broker import start
from lib.upgrade import make
from lib.upgrade import state

HERE = pathlib.Path(__file__).parent
TOPICS = {
    "plain": (3, {"retention.ms": "1000000000000000"}),
    "settings": (1, {"max.message.bytes": "2000000", "message.timestamp.type": "LogAppendTime"}),
    "compacted": (1, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01",
                      "segment.ms": "200", "delete.retention.ms": "0"}),
    "trimmed": (1, {}),
    "emptied": (1, {"segment.ms": "200"}),
    "transactions": (2, {}),
}


def create(client, name, count, settings):
    """Creates a topic and retries a write to each partition, which is not ready at once."""
    code, words = client.create_topic(name, count, settings)
    assert code == 0, (name, words)
    for partition in range(count):
        assert case.eventually(lambda partition=partition: client.produce(
            name, partition, make.records(0, 10))[0] == 0, 60), name


def populate(port):
    client = flex.Client(port, 100)
    for name, (count, settings) in TOPICS.items():
        create(client, name, count, settings)
        for turn in range(4):
            for partition in range(count):
                assert client.produce(name, partition, make.records(turn * 10, 10))[0] == 0
    end = client.list_offset("compacted", 0, -1)[2]
    # Each batch may roll a segment, which lets the previous one be compacted.
    assert case.eventually(lambda: client.produce("compacted", 0, make.records(5, 2))[0] == 0
                           and len(state.batches_of(client, "compacted", 0, False)[2]) < 10
                           and client.list_offset("compacted", 0, -1)[2] > end + 30, 60, 0.3)
    assert client.delete_records("trimmed", 0, 15)[1] == 0
    assert client.delete_records("emptied", 0, -1)[1] == 0
    for kind, name in enumerate(("classic", "finished")):  # creates the coordinators' topics
        assert case.eventually(lambda kind=kind, name=name: client.call(
            FIND_COORDINATOR, 1, raw.string(name) + bytes([kind])).take("ih")[1] == 0, 60)
    identity = client.topic_id("plain")
    for partition in range(3):
        assert case.eventually(lambda partition=partition: client.commit(
            "classic", "", -1, identity, partition, partition + 7) == 0, 60)
    assert case.eventually(
        lambda: transactional.Producer(client, "finished", 2).code == 0, 60)
    make.transact(client, "finished", "transactions", "classic", (True, False, True, False))
    return state.of(port)


def main():
    with tempfile.TemporaryDirectory() as folder:
        process, port = start(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(folder))
        try:
            seen = populate(port)
        finally:
            process.terminate()
            process.wait(60)
        pack(folder, HERE / "kafka.tar.xz")
    text = json.dumps({key: seen[key] for key in ("topics", "logs", "groups")}, indent=1,
                      sort_keys=True)
    (HERE / "kafka.json").write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
