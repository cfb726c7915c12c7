"""Kills a server under load and compares its streams with indexes rebuilt from their logs."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import shutil
import tempfile
import unittest

from lib import jetstream
from lib import leatd
from lib import seed

KILLS = int(os.environ.get("LEAT_KILLS", "3"))
SEED = seed.SEED
SUBJECTS = 3000
BURST = 25_000  # messages; a checkpoint is due after 50,000
STREAMS = {
    "all": {},
    "few": {"max_msgs_per_subject": 5, "allow_rollup_hdrs": True, "allow_msg_ttl": True},
    "queue": {"retention": "workqueue", "max_msgs": 40_000},
}
HEADERS = [
    [("Nats-Rollup", "sub")],
    [("Nats-TTL", "never")],
    [("Nats-TTL", "2h")],
]


def see(server):
    """Returns the state of all streams and consumers as clients see it."""
    client = jetstream.Client(server.nats_port)
    seen = {}
    for name in STREAMS:
        info = client.must(f"STREAM.INFO.{name}", {"subjects_filter": ">", "deleted_details": True})
        seen[name] = info["state"]
        for consumer in client.must(f"CONSUMER.LIST.{name}")["consumers"]:
            seen[name, consumer["name"]] = {
                key: consumer[key] for key in ("num_pending", "num_ack_pending", "ack_floor")}
            consumer["ack_floor"].pop("last_active", None)
    for name in ("all", "few"):
        for subject in (f"{name}.1", f"{name}.{SUBJECTS - 1}"):
            answer = client.api(f"STREAM.MSG.GET.{name}", {"last_by_subj": subject})
            seen[subject] = answer.get("message", {}).get("seq")
    client.close()
    return seen


class Recount(unittest.TestCase):
    def setUp(self):
        self.dice = random.Random(SEED)
        self.server = leatd.Server(memory="1g", nats=True).start()
        self.addCleanup(self.server.close)
        client = jetstream.Client(self.server.nats_port)
        for name, config in STREAMS.items():
            client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"],
                                                  **config})
            client.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
                "name": "c", "durable_name": "c", "ack_policy": "explicit",
                "filter_subject": f"{name}.1.>" if name == "few" else f"{name}.>"}})
        client.close()

    def burst(self, client):
        """Publishes a burst of messages to one stream without waiting for PubAcks."""
        name = self.dice.choice(list(STREAMS))
        out = [f"PUB {name}.{self.dice.randrange(SUBJECTS)} 1\r\nx\r\n" for _ in range(BURST)]
        client.send("".join(out).encode())

    def remove(self, client):
        """Removes messages with acknowledged requests, so the removals must be durable."""
        for name in ("all", "few"):
            state = client.must(f"STREAM.INFO.{name}")["state"]
            for _ in range(self.dice.randrange(10)):
                seq = self.dice.randrange(state["first_seq"], state["last_seq"] + 2)
                client.api(f"STREAM.MSG.DELETE.{name}", {"seq": seq, "no_erase": True})
            if self.dice.random() < 0.5:
                subject = f"{name}.{self.dice.randrange(SUBJECTS)}"
                client.must(f"STREAM.PURGE.{name}", {"filter": subject})
            if self.dice.random() < 0.1:
                client.must(f"STREAM.PURGE.{name}", {"keep": self.dice.randrange(30_000)})
        for _ in range(5):
            client.request(f"few.{self.dice.randrange(SUBJECTS)}", "h", self.dice.choice(HEADERS))
        client.request("all.id", "i", [("Nats-Msg-Id", str(self.dice.random()))])
        messages, _ = client.pull("queue", "c", self.dice.randrange(1, 300))
        for message in messages:
            client.request(message.reply, "+ACK")

    def recount(self):
        """Returns the state that a second server rebuilds from the logs, without the indexes."""
        folder = tempfile.mkdtemp(prefix="leat-recount-")
        self.addCleanup(shutil.rmtree, folder, True)
        shutil.copytree(self.server.data, f"{folder}/data",
                        ignore=shutil.ignore_patterns("indexes", "leatd.socket"))
        other = leatd.Server(folder=folder, memory="1g", nats=True).start()
        try:
            return see(other)
        finally:
            other.close()
            shutil.rmtree(folder, ignore_errors=True)

    def test_kills(self):
        used = 0
        for number in range(KILLS):
            client = jetstream.Client(self.server.nats_port)
            for _ in range(self.dice.randrange(3, 9)):
                self.burst(client)
                self.remove(client)
            self.burst(client)
            self.server.kill()
            client.close()
            used += len(list((self.server.data / "indexes").glob("*")))
            wanted = self.recount()
            self.server.start()
            self.assertEqual(see(self.server), wanted, f"LEAT_SEED={SEED} kill {number}")
            self.assertNotIn("checkpoint is unusable", "".join(self.server.lines))
        self.assertGreater(used, 0, "no checkpoint was written")


if __name__ == "__main__":
    unittest.main()
