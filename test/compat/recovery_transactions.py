"""Restores the backups of running nodes, between which a transaction has ended."""
# SPDX-License-Identifier: Apache-2.0
import confluent_kafka
from confluent_kafka import admin

from lib.compat import manual
from lib.compat import recovery
from lib.compat.procedures import METADATA
from lib.compat.procedures import RECOVERY
from lib.compat.procedures import WHOLE

TIMEOUT_S = 60
UNKNOWN_OUTCOME = 1  # the exit code of leat txn resolve


class HangingTest(recovery.Case):

    def begin(self, node):
        """Returns a producer with an open transaction in a topic that only this node has."""
        client = admin.AdminClient(self.work.settings())
        client.create_topics([admin.NewTopic("jobs", 1, replica_assignment=[[node.id]])]
                             )["jobs"].result(TIMEOUT_S)
        producer = confluent_kafka.Producer({**self.work.settings(), "transactional.id": "job",
                                             "transaction.timeout.ms": 900_000})
        producer.init_transactions(TIMEOUT_S)
        producer.begin_transaction()
        producer.produce("jobs", "during")
        self.assertEqual(producer.flush(TIMEOUT_S), 0)
        return producer

    def test_the_operator_ends_a_transaction_that_the_backups_disagree_on(self):
        self.found()
        (first, *others), promised = self.nodes, self.work.snapshot()
        backup, restore, (elect,), *_ = manual.blocks(RECOVERY, WHOLE)
        hanging, resolve = manual.blocks(RECOVERY, "End hanging transactions")[0]
        self.work.stop()
        producer = self.begin(first)
        first.run(*backup)
        producer.commit_transaction(TIMEOUT_S)
        self.until(lambda: "CompleteCommit" in first.run("leat txn describe job"))
        for node in others:
            node.run(*backup)
        self.until(lambda: all(self.verdicts(others[0])))
        others[0].run(*manual.blocks(RECOVERY, METADATA)[0])
        self.copy_metadata(others[0], self.nodes)
        for node in self.nodes:
            node.run(recovery.STOP)
        for node in self.nodes:
            node.run(*restore, *manual.blocks(RECOVERY, METADATA)[1])

        # A new leader may give way to a replica with more records, which then needs an election.
        self.until(lambda: self.elect(elect) or "jobs" in first.attempt(hanging).out)
        self.wait_whole()
        self.wait_doctor(first, "leat txn abort jobs 0 0")
        self.assertEqual(first.attempt(resolve).code, UNKNOWN_OUTCOME)
        first.run("leat txn commit jobs 0 0", "leat produce jobs after")
        self.assertEqual(first.run("leat consume jobs -o start -n 2").split(), ["during", "after"])
        first.run("leat bucket release --yes" + recovery.HTTP)
        self.finish(promised)
