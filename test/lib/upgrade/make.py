"""Writes the sample data directories of a release: LEATD=<its leatd> make.py NAME."""
# SPDX-License-Identifier: Apache-2.0
#
# For each kind of shutdown (stopped: SIGTERM; killed: kill -9, with records that are only in the
# journal), it writes the data directory to NAME-<end>.tar.xz and the state that clients saw to
# NAME-<end>.json.
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import types
from unittest import mock

from lib import batch
from lib import flex
from lib import leatd
from lib import quotas
from lib import raw
from lib import share
from lib import transactional
from lib.upgrade import state

FOLDER = pathlib.Path(__file__).parents[2] / "upgrade"
HOUR_MS = 3600000
# A sample may be opened years later, so nothing in it may expire.
TRANSACTIONAL_ID_MS = 2000000000  # This is the exception: the setting has only 32 bits.
NO_EXPIRY = f"""
    log.retention.ms: -1
    offsets.retention.minutes: 2000000000
    transactional.id.expiration.ms: {TRANSACTIONAL_ID_MS}
"""
CONFIG = f"""
kafka {{
    {NO_EXPIRY}
    offsets.topic.num.partitions: 4
    transaction.state.log.num.partitions: 4
    share.coordinator.state.topic.num.partitions: 4
}}
"""
TOPICS = {
    "plain": (3, {}),
    "settings": (1, {"retention.bytes": "100000000", "max.message.bytes": "2000000",
                     "message.timestamp.type": "LogAppendTime", "segment.bytes": "1048576"}),
    "compacted": (1, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.1"}),
    "compact-and-delete": (1, {"cleanup.policy": "compact,delete"}),
    "subjects": (1, {"nats.subjects": "orders.*,alarms.>"}),
    "async": (1, {"leat.durability": "async"}),
    "codec": (1, {"compression.type": "zstd"}),
    "trimmed": (1, {}),
    "transactions": (2, {}),
    "shared": (1, {}),
}
FORMS = tuple(itertools.product(("plain", "encrypted"), ("stopped", "killed")))
PLAIN_FORMS = FORMS[:2]


def records(first, count, size=20):
    return batch.build([(f"k{number % 10}".encode(), f"{number:0{size}}".encode(),
                         ((b"h", b"x"),)) for number in range(first, first + count)],
                       int(time.time() * 1000))


def fill(client, first):
    """Produces some records to each kind of topic."""
    for name, (count, _) in TOPICS.items():
        for partition in range(count):
            for turn in range(3):
                code = client.produce(name, partition, records(first + turn * 10, 10))[0]
                assert code == 0, (name, code)


def transact(client, name, topic, offsets_of, ends):
    """Runs one transaction per item of `ends`: True commits, False aborts, None leaves it open."""
    producer = transactional.Producer(client, name, 2)
    assert producer.code == 0
    for commit in ends:
        for partition in range(2):
            assert producer.produce(topic, partition, sequence=0) == 0
        if offsets_of:
            assert producer.commit_offset(offsets_of, topic, 2, 5) == 0
        if commit is not None:
            assert producer.end(commit) == 0


def share_some(server, client, identity):
    """Creates a share group that has accepted, rejected and released records."""
    test = types.SimpleNamespace(server=server, addCleanup=lambda *_: None)
    assert client.alter_setting(state.GROUP, "readers", "share.auto.offset.reset",
                                "earliest")[0] == 0
    member = share.Member(test, "readers", "a-reader", identity)
    epoch = member.heartbeat(0, ["shared"])["epoch"]
    while not member.heartbeat(epoch)["assignment"] and epoch < 0:
        pass
    member.take()
    assert member.acknowledge((0, 9, 1), (10, 10, 3), (11, 11, 2))["ack"] == {0: 0}
    return member


def make_groups(server, client):
    ids = {name: client.topic_id(name) for name in ("plain", "shared")}
    for name, group in (("plain", "classic"), ("shared", "classic-too")):
        for partition in range(TOPICS[name][0]):
            assert client.commit(group, "", -1, ids[name], partition, partition + 7) == 0
    # This group still has a member when the server stops.
    answer = client.heartbeat("modern", "a-member", 0, topics=["plain"], rebalance_ms=60000,
                              owned={})
    assert answer["code"] == 0, answer
    assert client.commit("modern", "a-member", answer["epoch"], ids["plain"], 1, 11) == 0
    return share_some(server, client, ids["shared"])


def set_settings(client):
    for kind, name, key, value in (
            (raw.BROKER, "", "log.cleaner.min.cleanable.ratio", "0.4"),
            (raw.BROKER, "1", "message.max.bytes", "3000000"),
            (state.GROUP, "modern", "consumer.session.timeout.ms", "50000"),
            (state.CLIENT_METRICS, "watch", "interval.ms", "60000"),
            (state.CLIENT_METRICS, "watch", "metrics", "org.apache.kafka.producer."),
            (raw.TOPIC, "plain", "retention.ms", str(10**15))):
        code, words = client.alter_setting(kind, name, key, value)
        assert code == 0, (key, words)
    assert quotas.alter(client, {"user": "u", "client-id": None},
                        {"producer_byte_rate": 1e6})[0] == 0


def populate(server):
    """Creates every kind of stored data except JetStream streams, for which see streams.py."""
    client = flex.Client(server.port, 100)
    TOPICS["gone"] = (2, {})
    for name, (count, settings) in TOPICS.items():
        code, words = client.create_topic(name, count, settings)
        assert code == 0, (name, words)
    set_settings(client)
    fill(client, 0)
    # Write full segments as well as a tail.
    for number in range(4):
        assert client.produce("settings", 0, records(number * 1000, 1000, 400))[0] == 0
    member = make_groups(server, client)
    assert client.delete_records("trimmed", 0, 15)[1] == 0
    transact(client, "finished", "transactions", "classic", (True, False, True, False))
    assert client.create_partitions("async", 2)[1] == 0
    assert client.delete_topic("gone") == 0
    # The restart checkpoints all of the above; then write more of each kind.
    server.restart()
    client = flex.Client(server.port, 100)
    del member, TOPICS["gone"]
    fill(client, 100)
    transact(client, "finished", "transactions", "classic", (False, True))
    transact(client, "open", "transactions", None, (None,))


def shrink(server):
    """Replaces the unused part of an encrypted journal with holes, which can be compressed. The
    decryption of a copy shows that part: it removes spare pieces, and leaves zeros elsewhere."""
    copy, config = server.folder / "decrypted", server.folder / "decrypt.conf"
    shutil.copytree(server.data, copy, ignore=shutil.ignore_patterns("*.socket"))
    config.write_text(f"encryption {{ {leatd.ENCRYPTION} }}", encoding="utf-8")
    code, printed = leatd.run(["--decrypt", "--data", copy, "--config", config])
    assert code == 0, printed
    used = {path.name: len(path.read_bytes().rstrip(b"\0")) for path in copy.glob("journal/*")}
    for path in server.data.glob("journal/*"):
        if path.name >= min(used, default=""):
            size = path.stat().st_size
            os.truncate(path, min(size, (used.get(path.name, 0) // 4096 + 1) * 4096))
            os.truncate(path, size)
    shutil.rmtree(copy)


def save_objects(store, server):
    for name, data in store.objects.items():
        (server.folder / "bucket" / name).parent.mkdir(parents=True, exist_ok=True)
        (server.folder / "bucket" / name).write_bytes(data)


def load_objects(store, server):
    root = server.folder / "bucket"
    store.objects = {str(file.relative_to(root)): file.read_bytes()
                     for file in root.rglob("*") if file.is_file()}


def pack(server, path):
    assert not path.exists(), f"{path} exists, and a sample is never rewritten"
    subprocess.run(["tar", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=0",
                    "--group=0", "--numeric-owner", "--exclude=*.socket", "-C", server.folder,
                    "-cJf", path, *getattr(server, "packed", ["data"])], check=True)


def unpack(server, name):
    subprocess.run(["tar", "-C", server.folder, "-xJf", FOLDER / f"{name}.tar.xz"], check=True)


def samples(kind):
    """Returns the names of the samples of one kind that record.py has written."""
    names = sorted(path.name.removesuffix(".tar.xz")
                   for path in FOLDER.glob(f"{'[0-9a-f]' * 8}-{kind}-*.tar.xz"))
    assert names, kind
    return names


def write(name, fill_server, see, kind=lambda: leatd.Server(config=CONFIG, nats=True)):
    """Writes the stopped and killed samples. fill_server() creates the data; see() reads it."""
    for end in ("stopped", "killed"):
        server = kind().start()
        try:
            fill_server(server)
            seen = see(server)
            if end == "stopped":
                assert server.stop() == 0
            else:
                server.kill()
            if hasattr(server, "shrink"):
                server.shrink()
            pack(server, FOLDER / f"{name}-{end}.tar.xz")
            text = json.dumps(seen, indent=1, sort_keys=True)
            (FOLDER / f"{name}-{end}.json").write_text(text + "\n", encoding="utf-8")
        finally:
            server.close()


def unpack_kafka(server):
    """Unpacks a Kafka broker's data directory beside the server's."""
    folder = server.folder / "kafka"
    folder.mkdir()
    subprocess.run(["tar", "-C", folder, "-xJf", FOLDER.parent / "import/kafka.tar.xz"],
                   check=True)
    return folder / "data"


def previous_program():
    return mock.patch.object(leatd, "BINARY", os.path.abspath(os.environ["LEAT_PREVIOUS"]))


if __name__ == "__main__":
    write(sys.argv[1], populate, lambda server: state.of(server.port))
