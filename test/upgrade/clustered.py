"""Opens the samples of a JetStream cluster's node. `clustered.py --write COMMIT` writes one."""
# SPDX-License-Identifier: Apache-2.0
#
# The node is the only one of its cluster. The JSON file has the metadata that the controller had,
# and what a client saw before the node was killed.
import contextlib
import json
import sys
import unittest

from lib import copies
from lib import jetstream
from lib.cluster import trio
from lib.upgrade import make
from lib.upgrade.clustered import pack
from lib.upgrade.clustered import restore_metadata


def connect(cluster):
    client = jetstream.Client(cluster[1].nats_port, timeout_s=trio.WAIT_S)
    trio.until(lambda: "error" not in client.api("INFO"))
    return client


def see(client):
    trio.until(lambda: "error" not in client.api("CONSUMER.INFO.S.c"))
    consumer = client.must("CONSUMER.INFO.S.c")
    return {"streams": client.must("STREAM.NAMES")["streams"],
            "messages": sorted(map(list, copies.contents(client, "S").items())),
            "created": client.must("STREAM.INFO.S")["created"],
            "consumer": [consumer["ack_floor"]["stream_seq"], consumer["num_ack_pending"]],
            "repeat": client.request("s", "m5", [("Nats-Msg-Id", "m5")]).json()}


def write(commit):
    with contextlib.closing(trio.Trio(count=1, cores=1)) as cluster:
        with connect(cluster.start()) as client:
            client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s"],
                                            "duplicate_window": 2**62})
            for text in (f"m{number}" for number in range(1, 9)):
                client.request("s", text, [("Nats-Msg-Id", text)])
            client.must("STREAM.MSG.DELETE.S", {"seq": 5})
            client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
                "durable_name": "c", "ack_policy": "explicit"}})
            for message in client.pull("S", "c", 3)[0][:2]:
                client.request(message.reply, "+ACK")
            seen = see(client)
        pack(cluster, f"{commit}-clustered", seen)


class ClusteredTest(unittest.TestCase):
    def test_the_samples_open_whole(self):
        paths = sorted(make.FOLDER.glob("*-clustered.json"))
        self.assertTrue(paths)
        for path in paths:
            sample = json.loads(path.read_text(encoding="utf-8"))
            cluster = self.enterContext(contextlib.closing(trio.Trio(count=1, cores=2)))
            trio.show_on_failure(self, cluster)
            restore_metadata(cluster.controller, sample)
            make.unpack(cluster[1], path.stem)
            with connect(cluster.start()) as client:
                self.assertEqual(see(client), sample["seen"])
                self.assertEqual(client.request("s", "new").json()["seq"], 9)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(sys.argv[2])
    else:
        unittest.main()
