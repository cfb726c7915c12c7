"""The load and the final check of the manual's recovery procedures."""
# SPDX-License-Identifier: Apache-2.0
#
# A test calls found(), causes a failure, runs the manual's commands, and calls finish(). The nodes
# have Kafka's real controllers and the mock bucket.
import json

from lib import bucket
from lib import case
from lib.compat import founded
from lib.compat import procedures
from lib.compat import roaming
from lib.compat import workload

HTTP = " --http 127.0.0.1:8222"
KAFKA = f"{procedures.KAFKA}transaction.state.log.num.partitions: 3\n{case.PROMPT_GROUPS}\n"
STOP, START = "systemctl stop leat leat-controller", "systemctl start leat"
SECOND_NS = 10**9


class Case(procedures.ProcedureCase):
    """self.work runs in the background. self.archive is a tiered topic in self.bucket, which is
    written before and after the procedure."""

    def found(self, kafka=roaming.KAFKA, more="", count=3):
        """Starts the cluster and the load. The last machine of self.all is a spare."""
        self.bucket = self.enterContext(bucket.Bucket())
        self.settings = KAFKA + kafka, self.bucket.config(trash=None) + more
        self.install(count)
        for node in self.nodes:
            node.run(START)
        self.wait_whole()
        self.nodes[0].run(f"leat topic create {workload.TOPIC} -p {workload.PARTITIONS}")
        self.api(f"STREAM.CREATE.{workload.STREAM}",
                 {**founded.STREAM, "duplicate_window": 3600 * SECOND_NS})
        self.api(f"CONSUMER.CREATE.{workload.STREAM}.{workload.CONSUMER}", {
            "stream_name": workload.STREAM,
            "config": {"durable_name": workload.CONSUMER, "ack_policy": "explicit",
                       "ack_wait": 2 * SECOND_NS}})
        self.work = workload.Workload()
        self.addCleanup(self.work.stop)
        self.work.connect(self.nodes)
        self.work.start()
        self.archive = roaming.Log("archive", self.nodes)
        self.archive.create()
        self.archive.tier()
        self.acknowledges()
        self.wait_whole()

    def install(self, count):
        """Replaces self.all and self.nodes by new machines, which have other addresses."""
        self.machines(count + 1)
        self.nodes = self.all[:count]
        for node in self.all:
            node.install(*self.settings)

    def api(self, name, body=None):
        """Repeats a request to JetStream at the first running node until it succeeds."""
        node = next(each for each in self.nodes if each.is_alive())
        return self.until(lambda: founded.attempt(node, lambda client: client.must(name, body)),
                          lambda: founded.attempt(node, lambda client: client.api(name, body)))

    def doctor(self, node):
        return node.attempt("leat doctor" + HTTP).out

    def wait_doctor(self, node, text):
        """Returns the output of leat doctor, without line breaks, once it has the text."""
        return case.eventually(lambda: text in (out := " ".join(self.doctor(node).split())) and out,
                               self.timeout_s, 1, lambda: self.doctor(node))

    def wait_content(self, node):
        self.wait_doctor(node, "No problems found.")

    def wait_logged(self, node, text):
        self.until(lambda: text in "".join(node.lines), node.tail)

    def acknowledges(self):
        """Requires that a new transaction and a new message are written, read and acknowledged."""
        def progress():
            now = work.snapshot()
            return {"transaction": max(now.transactions, default=0) > transaction,
                    "group": {partition for partition, number in set(work.consumed)
                              if number > transaction} == set(range(workload.PARTITIONS)),
                    "commit": now.offsets != before.offsets,
                    "publish": max(now.messages, default=0) > message,
                    "delivery": max(set(work.delivered), default=0) > message,
                    "ack": now.sequence > before.sequence}
        work = self.work
        before, transaction, message = work.snapshot(), work.transaction, work.message
        self.until(lambda: all(progress().values()), lambda: (progress(), work.failures))

    def check_positions(self):
        """The consumers must not have moved back. This precedes their restart, which hides it."""
        offsets = self.until(self.work.read_offsets)
        for partition, offset in self.work.acknowledged.offsets.items():
            self.assertGreaterEqual(offsets[partition], offset, "the group's offset")
        self.assertGreaterEqual(self.until(self.work.read_stream)[1],
                                self.work.acknowledged.sequence, "the stream's consumer")

    def check_numbers(self, found, wanted, what):
        self.assertEqual(wanted - set(found), set(), f"{what} has lost records")
        self.assertEqual(found, sorted(set(found)), f"{what} has duplicates or another order")

    def check_records(self, is_atomic):
        work = self.work
        wanted = work.snapshot()
        self.acknowledges()  # The transactions in `wanted` now have their markers.
        work.stop()
        partitions = work.read_topic()
        for index, found in enumerate(partitions):
            self.check_numbers(found, wanted.transactions, f"partition {index}")
            self.assertEqual(list(filter(workload.is_aborted, found)), [], "aborted records")
        self.assertEqual([each for each in work.consumed if workload.is_aborted(each[1])], [])
        if is_atomic:
            last = max(wanted.transactions)
            (numbers, *others) = [{each for each in found if each <= last} for found in partitions]
            self.assertEqual(others, [numbers] * len(others), "a part of a transaction")
            self.assertEqual({(index, each) for index in range(workload.PARTITIONS)
                              for each in numbers} - work.consumed, set(), "the group has skipped")
        self.check_numbers(self.until(work.read_stream)[0], wanted.messages, "the stream")

    def finish(self, promised=None):
        """Everything acknowledged must be readable, new records must be written, consumed and
        tiered, and the tools must find no problem. After a return to a backup, only `promised` must
        have survived, which is self.work.snapshot() from before that backup."""
        self.wait_whole()
        self.work.stop()
        self.work.acknowledged = promised or self.work.acknowledged
        self.work.connect(self.nodes)
        self.check_positions()
        self.work.start()
        self.archive.nodes = self.nodes
        self.archive.tier()
        self.archive.check(min(self.archive.sent))
        self.acknowledges()
        self.check_records(is_atomic=not promised)
        self.nodes[0].run("leat topic create afterwards -p 1")
        self.wait_whole()
        for node in self.nodes:
            self.wait_content(node)
        rows = json.loads(self.nodes[0].run("leat bucket check --format json" + HTTP))
        self.assertEqual({row["problems"] for row in rows}, {0})
