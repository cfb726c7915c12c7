"""Backs up a cluster under load with leat cluster backup, and restores it."""
# SPDX-License-Identifier: Apache-2.0
from lib.compat import manual
from lib.compat import recovery
from lib.compat.procedures import RECOVERY
from lib.compat.recovery import START
from lib.compat.recovery import STOP

HEADING = "Back up and restore a whole cluster"


class BackupTest(recovery.Case):

    def check_records(self, is_atomic):
        """Unlike the backups of single nodes, this one has each transaction whole or not at all."""
        super().check_records(True)

    def back_up(self):
        """Returns the manual's lines for a restore, and what they must bring back."""
        (backup,), (move,), (restore,), *_ = manual.blocks(RECOVERY, HEADING)
        self.found()
        first, promised = self.nodes[0], self.work.snapshot()
        places = " ".join(str(node.data) for node in self.nodes)
        first.run(backup.replace("n1 n2 n3", places))
        self.acknowledges()
        first.run("leat topic create later -p 1")
        self.work.stop()
        return move, f"{first.localize(restore)} --yes", promised

    def resume(self, promised):
        """No election and no end of a transaction is needed."""
        for node in self.nodes:
            node.run(START)
        self.wait_whole()
        first = self.nodes[0]
        self.assertNotIn("later", first.run("leat topic list"))
        self.assertEqual(first.run("leat txn hanging --format json").strip(), "[]")
        first.attempt("leat bucket release --yes" + recovery.HTTP)
        self.finish(promised)

    def test_in_place(self):
        move, restore, promised = self.back_up()
        for node in self.nodes:
            node.run(STOP, move.split("&& ")[-1])
        self.nodes[0].run(restore)
        self.resume(promised)

    def test_at_another_site(self):
        _, restore, promised = self.back_up()
        for node in self.nodes:
            node.run(STOP)
        self.install(len(self.nodes))
        for node in self.nodes:
            node.controller_variables = dict  # The shared JVM cannot stop a waiting controller.
        self.nodes[0].run(" ".join([restore, *(f"{node.name}={node.data}" for node in self.nodes)]))
        self.resume(promised)
