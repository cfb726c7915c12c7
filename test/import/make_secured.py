"""Writes a Kafka data directory with ACLs, users and open transactions: make_secured.py JARS."""
# SPDX-License-Identifier: Apache-2.0
#
# The output is secured.tar.xz, and secured.json with the ACLs and producers. The data is edited
# twice after the broker stops: the open transactions begin in the year 2200, so that they do not
# time out, and the last transaction loses two markers and its final state, as in a crash during
# commit.
import hashlib
import json
import pathlib
import struct
import sys
import tempfile
import time

from lib import api
from lib import batch
from lib import case
from lib import flex
from lib import transactional
from lib.compat import broker as plain

HERE = pathlib.Path(__file__).parent
TOPIC, GROUP, LITERAL, PREFIXED, READ, DENY, ALLOW, ANY = 2, 3, 3, 4, 3, 2, 3, 1
YEAR_2200_MS = 7258118400000
SETTINGS = """
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""


def acl(resource, name, principal, permission, **more):
    return {"resource_type": resource, "resource_name": name, "resource_pattern_type": LITERAL,
            "principal": principal, "host": "*", "operation": READ, "permission_type": permission,
            **more}


ACLS = [acl(TOPIC, "open", "User:alice", ALLOW), acl(TOPIC, "open", "User:mallory", DENY),
        acl(GROUP, "team-", "User:alice", ALLOW, resource_pattern_type=PREFIXED, host="127.0.0.1")]


def succeed(rows):
    assert all(row["error_code"] == 0 for row in rows), rows


def secure(client):
    others = [acl(TOPIC, "removed", "User:alice", ALLOW),
              acl(TOPIC, "by-name", "User:alice", ALLOW, host="example.org")]
    succeed(client.ask("CreateAcls", creations=ACLS + others)["results"])
    succeed(client.ask("DeleteAcls", filters=[{
        "resource_type_filter": TOPIC, "resource_name_filter": "removed",
        "pattern_type_filter": ANY, "principal_filter": None, "host_filter": None,
        "operation": ANY, "permission_type": ANY}])["filter_results"])
    for name, mechanism, digest in (("alice", 1, "sha256"), ("alice", 2, "sha512"),
                                    ("mallory", 1, "sha256"), ("removed", 1, "sha256")):
        salt = f"salt of {name}".encode()
        succeed(client.ask("AlterUserScramCredentials", upsertions=[{
            "name": name, "mechanism": mechanism, "iterations": 4096, "salt": salt,
            "salted_password": hashlib.pbkdf2_hmac(digest, b"secret", salt, 4096)}])["results"])
    succeed(client.ask("AlterUserScramCredentials",
                       deletions=[{"name": "removed", "mechanism": 1}])["results"])
    succeed(client.ask("AlterClientQuotas", entries=[{
        "entity": [{"entity_type": "user", "entity_name": "alice"}],
        "ops": [{"key": "producer_byte_rate", "value": 1e6}]}])["entries"])


def claim(client, name, version):
    made = []
    assert case.eventually(lambda: made.append(transactional.Producer(client, name, version))
                           or made[-1].code == 0, 60), name
    return made[-1]


def write(producer, topic, partition=0):
    if producer.version == 1:
        assert case.eventually(lambda: not any(producer.add({topic: [partition]}).values()), 60)
    sequence = producer.sequence if producer.version == 1 else 0
    assert case.eventually(lambda: producer.produce(topic, partition, sequence=sequence) == 0, 60)
    producer.sequence = sequence + 1


def transact(client, port):
    """Each producer commits once first, so that the partitions know its coordinator epoch."""
    producers = {name: claim(client, name, version) for name, version in
                 (("commits", 2), ("aborts", 1), ("prepared", 2), ("idle", 2))}
    for name in ("commits", "aborts"):
        write(producers[name], "open")
        assert producers[name].end(True) == 0
    for name in ("commits", "aborts"):
        write(producers[name], "open")
    later = batch.build([(None, b"later", ())], int(time.time() * 1000))
    assert client.produce("open", 0, later)[0] == 0
    for partition in range(2):
        write(producers["prepared"], "prepared", partition)
    for name, topic in (("commits", "open"), ("prepared", "prepared")):
        assert case.eventually(lambda name=name, topic=topic: producers[name].commit_offset(
            name, topic, 7, 5) == 0, 60)
    assert producers["prepared"].end(True) == 0
    with api.Client(port) as other:
        assert case.eventually(lambda: other.ask("DescribeTransactions", transactional_ids=[
            "prepared"])["transaction_states"][0]["transaction_state"] == "CompleteCommit", 60)
    return {name: {"id": one.id, "epoch": one.epoch, "version": one.version}
            for name, one in producers.items()}


def batches_of(path):
    content, found = path.read_bytes(), []
    while content:
        size = 12 + struct.unpack_from(">i", content, 8)[0]
        found.append(content[:size])
        content = content[size:]
    return found


def edit(data):
    segment = "00000000000000000000.log"
    for name in ("__transaction_state-0", "__consumer_offsets-0", "prepared-1"):
        path = data / name / segment
        path.write_bytes(b"".join(batches_of(path)[:-1]))
    path = data / "__transaction_state-0" / segment
    edited = []
    for one in batches_of(path):
        for _, _, value, _ in batch.Batch(one).records():
            if value[16] == 1:  # Ongoing: the start time is the value's last timestamp
                prefix = struct.pack(">q", int(time.time() * 1000))[:4]
                at = one.rindex(prefix)
                one = one[:at] + struct.pack(">q", YEAR_2200_MS) + one[at + 8:]
        edited.append(one[:17] + struct.pack(">I", batch.crc32c(one[21:])) + one[21:])
    path.write_bytes(b"".join(edited))


def main():
    jars = pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for life in range(2):  # the restart raises the epochs of leaders and coordinators
            process, port = plain.start(jars, folder, SETTINGS)
            try:
                with flex.Client(port, 100) as client:
                    if life == 1:
                        producers = transact(client, port)
                        continue
                    for topic, count in (("open", 1), ("prepared", 2)):
                        assert client.create_topic(topic, count)[0] == 0
                    for body in (b"\0\1x\0", b"\0\1x\1"):  # creates the coordinators' topics
                        assert case.eventually(lambda body=body: client.call(
                            plain.FIND_COORDINATOR, 1, body).take("ih")[1] == 0, 60)
                    with api.Client(port, 100) as admin:
                        secure(admin)
            finally:
                process.terminate()
                process.wait(120)
        edit(folder / "data")
        plain.pack(folder, HERE / "secured.tar.xz")
    text = json.dumps({"acls": ACLS, "producers": producers}, indent=1, sort_keys=True)
    (HERE / "secured.json").write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
