"""Streams are copied both ways across a leaf connection while the link and the servers fail."""
# SPDX-License-Identifier: Apache-2.0
#
# A checker verifies that each copy has every sequence of its origin once and in order, with the
# payload that the origin has acknowledged, and that interest and work-queue origins become empty.
# LEAT_REMOTE_FAULTS sets the number of faults of each test, and LEAT_SEED their choice.
import collections
import contextlib
import json
import os
import random
import threading
import unittest

from lib import case
from lib import copies
from lib import jetstream
from lib import sites

FAULTS = int(os.environ.get("LEAT_REMOTE_FAULTS", "0"))
SEED = int(os.environ.get("LEAT_SEED", "1"))
KINDS = ("cut", "kill hub", "lose up", "kill edge", "reload", "lose down", "stop hub", "stop edge")
SILENCE_S = 2  # after which a publisher tries another node
BURST = 4
STEP = 2  # bursts that each publisher completes while a fault lasts
SOURCING_LEVEL = 4  # an older nats-server copies safely only under limits retention


class Publisher(threading.Thread):
    """Never repeats a message, so that the origins need not detect duplicates."""

    def __init__(self, site, names):
        super().__init__(daemon=True)
        self.site, self.names = site, names
        self.random = random.Random(f"{SEED}{site.domain}")
        self.acknowledged = {name: {} for name in names}
        self.count = self.bursts = 0
        self.is_over = threading.Event()
        self.error = None

    def burst(self, client):
        sent = [(name, b"%d " % (self.count + i) + b"." * self.random.choice((0, 100, 4000)), ())
                for name in self.names for i in range(BURST)]
        self.count += BURST
        for (name, payload, _), answer in zip(sent, client.burst(sent), strict=True):
            if (seq := json.loads(answer or "{}").get("seq")) and self.acknowledged[
                    name].setdefault(seq, payload) != payload:
                self.error = f"{name} has acknowledged sequence {seq} twice"
        self.bursts += 1

    def run(self):
        while not self.is_over.wait(0.02):
            with (contextlib.suppress(OSError, AssertionError, TypeError),
                  contextlib.closing(jetstream.Client(self.random.choice(self.site.ports()),
                                                      timeout_s=SILENCE_S)) as client):
                while not self.is_over.wait(0.04):
                    self.burst(client)


class FaultsTest(sites.Case):
    def create_streams(self, site, other, is_modern):
        """Returns the names of the site's origins. The other site has a copy of each."""
        names = []
        for retention in ("limits", "interest", "workqueue") if is_modern else ("limits",):
            for kind in ("mirror", "source", "named") if is_modern else ("mirror", "source"):
                names.append(name := f"{site.domain}_{retention}_{kind}")
                self.create(site, name, retention=retention)
                source = sites.origin(site, name)
                if kind == "named":
                    source |= copies.flow_consumer(self.client(site), name, flow_control=True,
                                                   idle_heartbeat=10**9)
                self.create(other, f"copy_{name}",
                            **{"mirror": source} if kind == "mirror" else {"sources": [source]})
        return names

    def wait_attached(self, site, names):
        """An interest stream discards messages until its copy has a consumer."""
        client = self.client(site)
        for name in (name for name in names if "interest" in name):
            case.eventually(lambda name=name: sites.ask(client, f"STREAM.INFO.{name}")["state"][
                "consumer_count"], sites.WAIT_S, what=name)

    def advance(self, *sites_that_run):
        for publisher in self.publishers:
            if publisher.site in sites_that_run:
                goal = publisher.bursts + STEP
                case.eventually(lambda p=publisher, goal=goal: p.bursts >= goal, sites.WAIT_S)

    def copied(self, site):
        with contextlib.closing(jetstream.Client(site.ports()[0])) as client:
            return sum(
                each["state"]["last_seq"] for each in sites.ask(client, "STREAM.LIST")["streams"]
                if each["config"]["name"].startswith("copy_"))

    def wait_copying(self):
        """A fault is worth more while messages are on their way. A nats-server takes many seconds
        to resume, so the test waits only for Leat."""
        for site in (site for site in (self.hub, self.edge) if site.is_leat):
            before = self.copied(site)
            case.eventually(lambda site=site, before=before: self.copied(site) > before,
                            sites.WAIT_S, what=f"{site.domain} does not resume")

    def strike(self, kind, chooser):
        verb, _, target = kind.partition(" ")
        if verb in ("kill", "stop"):
            site, other = (self.hub, self.edge) if target == "hub" else (self.edge, self.hub)
            site.end(chooser, is_kill=verb == "kill")
            self.advance(other)
            site.start()
        elif verb == "reload":
            self.hub.reload(chooser)
            self.edge.reload(chooser)
        else:
            if verb == "lose":
                self.proxy.lose(target)
                self.advance(self.hub, self.edge)
            self.proxy.cut()
            self.advance(self.hub, self.edge)
            self.proxy.heal()

    def check(self, publisher, other):
        """Returns the number of messages that it has checked."""
        near, far = self.client(publisher.site), self.client(other)
        total = 0
        self.assertIsNone(publisher.error)
        for name, acknowledged in publisher.acknowledged.items():
            def state(client, stream):
                return sites.ask(client, f"STREAM.INFO.{stream}")["state"]

            def is_done(name=name):
                origin = state(near, name)
                return (state(far, f"copy_{name}")["last_seq"] >= origin["last_seq"]
                        and ("limits" in name or origin["messages"] == 0))
            case.eventually(is_done, 3 * sites.WAIT_S, what=lambda name=name: (
                copies.info(near, name), copies.info(far, f"copy_{name}")))
            found = sites.messages(far, f"copy_{name}")
            seqs = [int(each.reply.split(".")[-4] if "mirror" in name
                        else each.header("Nats-Stream-Source").split()[1]) for each in found]
            wrong = [pair for pair in enumerate(seqs, 1) if pair[0] != pair[1]]
            self.assertEqual((wrong[:3], len(seqs)), ([], state(near, name)["last_seq"]), name)
            self.assertTrue(acknowledged, name)
            self.assertEqual([seq for seq, payload in acknowledged.items()
                              if seq > len(found) or found[seq - 1].data != payload], [], name)
            total += len(found)
        return total

    def run_faults(self, kinds, sample, hub_config=""):
        self.join(kinds, hub_config)
        chooser = random.Random(f"{SEED}{kinds}")
        pairs = (self.hub, self.edge), (self.edge, self.hub)
        is_modern = all(sites.ask(self.client(site), "INFO")["api"].get("level", 0)
                        >= SOURCING_LEVEL for site, _ in pairs)
        self.publishers = [Publisher(site, self.create_streams(site, other, is_modern))
                           for site, other in pairs]
        for publisher in self.publishers:
            self.wait_attached(publisher.site, publisher.names)
        for publisher in self.publishers:
            self.addCleanup(publisher.is_over.set)
            publisher.start()
        faults = [KINDS[i % len(KINDS)] for i in range(FAULTS)] or list(sample)
        chooser.shuffle(faults)
        for kind in faults:
            self.wait_copying()
            self.strike(kind, chooser)
        self.advance(self.hub, self.edge)
        for publisher in self.publishers:
            publisher.is_over.set()
            publisher.join()
        total = sum(self.check(publisher, other)
                    for publisher, (_, other) in zip(self.publishers, pairs, strict=True))
        print(f"{kinds}: {total} messages in {sum(len(p.names) for p in self.publishers)} copies, "
              f"{len(faults)} faults: {dict(collections.Counter(faults))}", flush=True)

    def test_two_servers(self):
        """The hub keeps moving its streams and connections between cores."""
        self.run_faults("LL", KINDS[:6], "core_placement: rotate")

    def test_a_cluster_as_the_hub(self):
        self.run_faults("CL", ("kill hub", "lose down"))

    @unittest.skipUnless(FAULTS, "only in the long run")
    def test_a_cluster_at_the_edge(self):
        self.run_faults("LC", ())

    @unittest.skipUnless(FAULTS, "only in the long run: a nats-server resumes slowly")
    def test_nats_server_as_the_hub(self):
        self.run_faults("NL", ())

    @unittest.skipUnless(FAULTS, "only in the long run: a nats-server resumes slowly")
    def test_nats_server_at_the_edge(self):
        self.run_faults("LN", ())


if __name__ == "__main__":
    unittest.main()
