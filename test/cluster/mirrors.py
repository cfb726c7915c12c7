"""Mirrors and sources between replicated streams, whose leaders change."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import pathlib
import unittest

from lib import copies
from lib import jetstream
from lib.cluster import placed
from lib.cluster import trio


class Case(unittest.TestCase):
    config = ""

    def setUp(self):
        self.cluster = trio.start(self, cores=2, config=self.config)

    def client(self, **options):
        """Connects to the last running node, once the cluster has a meta leader."""
        client = self.enterContext(contextlib.closing(jetstream.Client(
            self.cluster.running()[-1].nats_port, timeout_s=trio.WAIT_S, **options)))
        trio.until(lambda: "error" not in client.api("INFO"))
        return client

    def create(self, name, leader, **config):
        self.client().must(f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3, **config})
        self.cluster.lead(leader, name)

    def publish(self, subject, texts):
        client = self.client()
        for text in texts:
            trio.until(lambda t=text: b'"seq"' in (
                data := client.request(subject, t, [("Nats-Msg-Id", t)]).data)
                       and b'"error"' not in data)


class ExternalTest(copies.External, copies.ThroughConsumers, Case):
    config = copies.ACCOUNTS

    def user(self, name):
        return self.client(**{"user": name, "pass": name})


class FailoverTest(Case):
    def test_no_gap_and_no_duplicate_when_either_end_is_killed(self):
        self.create("O", 1, subjects=["o"])
        self.create("M", 2, mirror={"name": "O"})
        self.create("S", 3, sources=[{"name": "O"}], duplicate_window=0)
        self.create("Q", 3, sources=[{"name": "O"}], retention="workqueue", duplicate_window=0)
        self.create("C", 2, sources=[copies.flow_consumer(self.client(), "Q", max_ack_pending=4)],
                    duplicate_window=0)
        texts = []
        for victim in ("O", "M", "S"):
            more = [f"{victim}{i}" for i in range(20)]
            self.publish("o", more[:10])
            node = self.cluster.leader(victim)
            self.cluster.kill(node)
            self.publish("o", more[10:])
            self.cluster.restart(node)
            self.cluster.wait_in_sync()
            texts += more
        client = self.client()
        for name in ("M", "S", "C"):
            copies.wait_for(client, name, last_seq=len(texts))
            self.assertEqual(copies.contents(client, name), dict(enumerate(texts, 1)))
        self.assertEqual(copies.info(client, "M")["mirror"]["lag"], 0)
        copies.wait_for(client, "Q", messages=0)

    def test_a_copy_without_a_majority_warns_once_and_continues(self):
        self.create("O", 1, subjects=["o"])
        self.client().must("STREAM.CREATE.M",
                           {"name": "M", "num_replicas": 2, "mirror": {"name": "O"}})
        self.cluster.wait_in_sync()
        replicas, leader = self.cluster.partition("M").replicas, self.cluster.leader("M")
        (follower,) = set(replicas) - {leader.id}
        self.cluster.lead(self.cluster.others(*replicas)[0], "O")
        self.cluster.kill(follower)

        def count(words="origin=O error=too few replicas"):
            return pathlib.Path(leader.log).read_text(encoding="utf-8").count(words)
        trio.until(lambda: count("are in sync account=$G stream=M"))
        self.publish("o", ["first"])
        trio.until(count)
        self.publish("o", [str(number) for number in range(30)])
        self.cluster.restart(follower)
        copies.wait_for(self.client(), "M", messages=31)
        self.assertLess(count(), 5)  # another error in between repeats it

    def test_an_origin_keeps_what_a_copy_has_not_committed(self):
        for retention in ("workqueue", "interest"):
            origin, copy = retention.upper(), f"{retention.upper()}_COPY"
            self.create(origin, 1, subjects=[retention], retention=retention)
            self.create(copy, 2, sources=[{"name": origin}], max_msgs=2, discard="new")
            self.publish(retention, "abcd")
            copies.wait_for(self.client(), origin, first_seq=3, messages=2)
            self.cluster.kill(1)
            client = self.client()
            copies.wait_for(client, origin, first_seq=3, messages=2)
            trio.until(lambda c=client, name=copy: c.api(f"STREAM.PURGE.{name}").get("success"))
            copies.wait_for(client, origin, messages=0)
            self.assertEqual(copies.contents(client, copy), {3: "c", 4: "d"})
            self.cluster.restart(1)
            self.cluster.wait_in_sync()

    def test_an_origin_does_not_open_before_its_node_knows_the_mirrors(self):
        self.create("O", 1, subjects=["o"], retention="interest")
        self.create("M", 2, mirror={"name": "O"})
        self.create("PLAIN", 1)
        client = self.client()
        for name, config in (("O", {"subjects": ["o"], "retention": "interest"}), ("PLAIN", {}),
                             ("M", {"mirror": {"name": "O"}})):
            client.must(f"STREAM.UPDATE.{name}", {"name": name, "num_replicas": 1, **config})
            trio.until(lambda name=name: len(self.cluster.partition(name).replicas) == 1)
        self.cluster.lead(3, placed.REGISTRY)
        self.cluster.stop(2)
        self.publish("o", "abc")
        self.cluster.stop(1)
        self.cluster.freeze(3, fence=False)
        node = self.cluster.start_node(1)
        trio.until(lambda: placed.produce(node, "PLAIN", b"k", b"v") == 0)
        self.cluster.thaw(3)
        self.cluster.start()
        copies.wait_for(self.client(), "O", messages=0)
        self.assertEqual(copies.contents(self.client(), "M"), {1: "a", 2: "b", 3: "c"})

    def test_a_damaged_copy_that_is_not_committed_is_copied_again(self):
        self.create("O", 1, subjects=["o"])
        self.create("M", 1, mirror={"name": "O"})
        self.create("S", 1, sources=[{"name": "O"}], duplicate_window=0)
        self.client().must("STREAM.UPDATE.O", {"name": "O", "num_replicas": 1, "subjects": ["o"]})
        trio.until(lambda: len(self.cluster.partition("O").replicas) == 1)
        node, texts = self.cluster[1], ["committed", "damaged", "intact"]
        ids = [each["id"] for each in node.report("?topics=1")["topics"] if each["name"] in "MS"]
        client = self.enterContext(contextlib.closing(jetstream.Client(node.nats_port)))
        self.publish("o", texts[:1])
        for name in "MS":
            copies.wait_for(client, name, messages=1)
        for other in (2, 3):  # they stay in sync, so the leader appends but commits nothing
            self.cluster.kill(other, fence=False)
        for end, text in enumerate(texts[1:], 2):
            self.assertEqual(client.request("o", text).json()["seq"], end)
            trio.until(lambda end=end: [each["end"] for each in node.report("?topics=1")["copies"]
                                        if each["topic"] in ids] == [end, end])
        for other in (2, 3):
            self.cluster.controller.fence(other)
        self.cluster.stop(node)
        for topic in ids:
            (segment,) = pathlib.Path(node.data, "logs", f"{topic}-0").glob("*.log")
            self.assertIn(b"damaged", segment.read_bytes())
            segment.write_bytes(segment.read_bytes().replace(b"damaged", b"eamaged"))
        self.cluster.start_node(node)
        self.cluster.start()
        self.publish("o", ["later"])
        client = self.client()
        for name in "SM":
            copies.wait_for(client, name, last_seq=4)
            self.assertEqual(copies.contents(client, name), dict(enumerate([*texts, "later"], 1)))
        self.cluster.wait_in_sync()
        trio.until(lambda: not any(each.get("/healthz").get("warning") for each in self.cluster))

    def test_an_origin_may_come_late_and_again_but_not_in_a_cycle(self):
        self.create("S", 1, sources=[{"name": "O"}])
        client = self.client()
        trio.until(lambda: copies.info(client, "S").get("sources", [{}])[0].get("error"))
        self.assertIn("cycle", client.api("STREAM.CREATE.O", {
            "name": "O", "sources": [{"name": "S"}]})["error"]["description"])
        for count, text in enumerate(("first", "second"), 1):
            self.create("O", 2, subjects=["o"])
            self.publish("o", [text])
            copies.wait_for(client, "S", messages=count)
            client.must("STREAM.DELETE.O")
        self.assertEqual(copies.contents(client, "S"), {1: "first", 2: "second"})


if __name__ == "__main__":
    unittest.main()
