"""Continuous queries in a real cluster, whose nodes are killed and frozen under load."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import signal
import tempfile
import threading
import unittest

import confluent_kafka

from lib import case
from lib.cluster import failover
from lib.compat import load
from lib.compat import nodes
from lib.compat.cluster import START_S

JAVA = 4  # brokers 1 to 3 are leatd
ALL = [1, 2, 3, JAVA]
VIEWS = {"copy": failover.COPY, "sums": failover.SUMS}
# A partition that becomes idle causes one more step.
OPTIONS = "commit = '10ms', idle = '1s', on_idle = 'advance'"
IDLE_S = 5


class Cluster(nodes.Cluster):
    def java_broker(self, node, controller):
        broker = super().java_broker(node, controller)
        with open(self.folder / f"{node}.properties", "a", encoding="ascii") as settings:
            settings.write(self.leat_settings)
        return broker


class FailoverTest(failover.QueryCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="leat-continuous-")
        self.addCleanup(folder.cleanup)
        self.cluster = Cluster(folder.name, broker_count=len(ALL),
                               leat_settings="transaction.state.log.num.partitions=1\n")
        self.addCleanup(self.cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and [
            print(f"broker {node}:\n{broker.tail()}") for node, broker in self.brokers.items()])
        self.brokers = self.cluster.brokers
        self.cluster.controller.start()
        for broker in self.brokers.values():
            broker.start()
        self.assertTrue(case.eventually(lambda: len(self.live()) == len(ALL), START_S, 0.2))
        self.cluster.create_topic("orders", [[node, *sorted({1, 2, JAVA} - {node})][:3]
                                             for node in ALL], 2)
        self.cluster.create_topic("out", [[JAVA, 1, 2], [3, JAVA, 1]], 2)
        self.is_over, self.count, self.errors = threading.Event(), 0, []
        self.producer = threading.Thread(target=self.produce, daemon=True)
        self.addCleanup(self.is_over.set)

    def live(self):
        return [each for each in self.cluster.report().get("brokers", ()) if not each["fenced"]]

    def produce(self):
        producer = confluent_kafka.Producer({
            **load.CLIENT, "bootstrap.servers": self.cluster.servers, "enable.idempotence": True,
            "request.timeout.ms": 3000, "socket.timeout.ms": 4000})
        for number in itertools.count():
            if self.is_over.wait(0.005):
                break
            producer.produce("orders", failover.order(number), partition=number % len(ALL),
                             on_delivery=lambda error, _: error and self.errors.append(error))
            producer.poll(0)
            self.count = number + 1
        self.errors += ["unsent"] * producer.flush(START_S)

    def places(self, prefix):
        report = self.cluster.report()
        ids = [each["id"] for each in report["topics"] if each["name"].startswith(prefix)]
        return [each for each in report["partitions"] if each["topic"] in ids]

    def wait_for_progress(self, member, absent=None):
        """Waits until all queries have processed as many records as have been produced by now."""
        count = self.count
        self.until(lambda: self.ask(member, "SELECT * FROM sys.queries").rows, lambda rows: [
            row["state"] == "running" and row["node"] != absent and row["records_in"] > count
            for row in rows] == [True] * (len(VIEWS) + 1))

    def strike(self, name, is_kill):
        """Kills or freezes the node that runs the query, until another has taken over."""
        self.until(self.cluster.out_of_sync, lambda found: not found)
        node = self.status(self.brokers[1], name, state="running")["node"]
        victim, witness = self.brokers[node], self.brokers[node % 3 + 1]
        if is_kill:
            victim.kill()
        else:
            victim.process.send_signal(signal.SIGSTOP)
        self.wait_for_progress(witness, absent=node)
        if is_kill:
            victim.start()
        else:
            victim.process.send_signal(signal.SIGCONT)
        self.wait_for_progress(victim)

    def run_faults(self, coordinators):
        self.cluster.create_topic(failover.TRANSACTIONS, [coordinators], 2,
                                  {"cleanup.policy": "compact"})
        self.producer.start()
        for node, (name, select) in enumerate(VIEWS.items(), 1):
            self.rows(self.brokers[node],
                      f"CREATE MATERIALIZED VIEW {name} "
                      f"WITH ({OPTIONS}, parallelism = {node}) AS {select}")
        self.rows(self.brokers[3], f"CREATE SINK sink INTO out WITH ({OPTIONS}) AS {failover.COPY}")
        self.wait_for_progress(self.brokers[1])
        self.assertEqual({frozenset(each["replicas"]) for each in self.places("__queries")},
                         {frozenset((1, 2, 3))})
        for name, is_kill in (("copy", True), ("sums", False), ("sink", False), ("sums", True)):
            self.strike(name, is_kill)
        leader = self.places(failover.TRANSACTIONS)[0]["leader"]
        self.assertEqual(leader == JAVA, coordinators[0] == JAVA)
        self.is_over.set()
        self.producer.join()
        self.assertEqual(self.errors, [])
        for name in (*VIEWS, "sink"):
            self.status(self.brokers[2], name, records_in=self.count, dead_letters=0)
        for name, select in (*VIEWS.items(), ("out", failover.COPY)):
            self.assert_equal_to(self.brokers[3], name, select)
        self.assert_quiet()
        self.rows(self.brokers[1], "DROP SINK sink")
        for name in VIEWS:
            self.rows(self.brokers[2], f"DROP MATERIALIZED VIEW {name}")
        self.until(lambda: self.places("__queries.state."), lambda found: not found)
        self.assertEqual([self.brokers[node].stop() for node in (1, 2, 3)], [0] * 3)

    def assert_quiet(self):
        """Idle queries write nothing, and the nodes use next to no CPU time."""
        def usage():
            # Compaction may lower the number of records meanwhile, but keeps the last one.
            return (self.rows(self.brokers[1], "SELECT max(_offset) FROM __transaction_state"),
                    sum(self.brokers[node].cpu_s() for node in (1, 2, 3)))
        threading.Event().wait(IDLE_S)  # polls become rarer
        records, before_s = usage()
        threading.Event().wait(IDLE_S)
        after_s = sum(self.brokers[node].cpu_s() for node in (1, 2, 3))
        print(f"{self.count} records; idle: {(after_s - before_s) / IDLE_S / 3:.2%} of a core")
        self.assertEqual(usage()[0], records)
        self.assertLess((after_s - before_s) / IDLE_S / 3, 0.03)

    def test_with_a_java_coordinator(self):
        self.run_faults([JAVA, 1, 2])

    def test_with_a_leat_coordinator(self):
        self.run_faults([1, 2, 3])


if __name__ == "__main__":
    unittest.main()
