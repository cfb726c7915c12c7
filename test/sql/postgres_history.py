"""A sink writes the commits again that PostgreSQL has lost, or pauses if it cannot."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import unittest
import unittest.mock

from lib import case
from lib import postgres_sinks
from lib.cluster import trio

WAIT_S = postgres_sinks.WAIT_S
ABSENT = "history does not continue there"


class HistoryCase(postgres_sinks.PostgresCase):
    def grow(self, count, first=0):
        """Writes the numbers below count in a batch each, and returns the ids of the batches."""
        batches = []
        for n in range(first, count):
            self.put([n])
            self.await_table((n,) for n in range(n + 1))
            batches += self.admin.execute(
                f"SELECT batch FROM leat_progress WHERE sink LIKE '{self.name}/%'").fetchone()
        return batches

    def holders(self, text, files):
        return [path for path in self.server.data.glob(files)
                if path.is_file() and text in path.read_bytes()]

    def rewind(self, batch, count):
        self.admin.execute(f"DELETE FROM {self.topic} WHERE n >= {count}; UPDATE leat_progress "
                           f"SET batch = {batch}, refused = '[]' WHERE sink LIKE '{self.name}/%'")


class LossTest(HistoryCase):
    def test_lost_commits_are_written_again(self):
        """The sink is idle, so it must notice the loss by itself."""
        self.create("n int", "SELECT n FROM INPUT")
        batches = [0, *self.grow(12)]
        for count in 11, 3, 0:
            self.rewind(batches[count], count)
            if count < 11:
                self.server.kill()
                self.server.start()
            self.await_table((n,) for n in range(12))
            self.await_status(state="running", lag=0, records_out=12)

    def test_a_database_beyond_the_history_pauses_the_sink(self):
        self.create("n int", "SELECT n FROM INPUT")
        batches = self.grow(2)
        self.rewind(5, 2)
        self.put([2])
        self.await_reason("paused", f"set that batch to {batches[1]} "
                          "and refused to '[]', and resume it. Start them when its lag is 0.")
        self.admin.execute(f"DELETE FROM leat_progress WHERE sink LIKE '{self.name}/%'")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_reason("paused", "has no row for the sink")
        self.assertEqual(self.table(), [(0,), (1,)])
        self.admin.execute(f"TRUNCATE {self.topic}")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_table([(0,), (1,), (2,)])


class FilesTest(HistoryCase):
    """These tests change the files of a single server."""

    def test_a_server_from_an_older_backup_repeats_no_row(self):
        self.create("n int", "SELECT n FROM INPUT")
        self.grow(1)
        self.await_status(lag=0)
        backup = self.server.folder / "backup"
        self.server.stop()
        shutil.copytree(self.server.data, backup)
        self.server.start()
        self.grow(3, first=1)
        self.server.stop()
        shutil.rmtree(self.server.data)
        backup.rename(self.server.data)
        self.server.start()
        self.put([7])
        self.await_reason("paused", ABSENT)
        self.assertEqual(self.table(), [(0,), (1,), (2,)])

    def test_a_damaged_batch_of_the_history_is_not_skipped(self):
        self.create("n int", "SELECT n FROM INPUT")
        batches = self.grow(4)
        self.await_status(lag=0)
        self.server.stop()
        mark = batches[1].to_bytes(8) + batches[2].to_bytes(8)
        self.assertTrue(paths := self.holders(mark, "logs/*/*.log"))
        for path in paths:
            path.write_bytes(path.read_bytes().replace(mark, bytes(16)))
        self.rewind(batches[0], 1)
        self.server.start()
        self.await_reason("paused", ABSENT)
        self.assertEqual(self.table(), [(0,), (1,)])
        self.rewind(batches[2], 2)
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_table([(0,), (1,), (3,)])


class EncryptedTest(HistoryCase):
    @classmethod
    def serve(cls, **options):
        cls.enterClassContext(unittest.mock.patch.dict("os.environ", LEAT_TEST_ENCRYPTED="1"))
        super().serve(**options)

    def test_the_history_is_encrypted(self):
        self.create("n int, t text", "SELECT n, 'confi' || 'dential' AS t FROM INPUT")
        self.put([0])
        self.await_table([(0, "confidential")])
        self.rewind(0, 0)
        self.await_table([(0, "confidential")])
        self.assertEqual(self.holders(b"confidential", "**/*"), [])


class RetentionTest(HistoryCase):
    kafka = "log.retention.ms: 1, log.retention.check.interval.ms: 50"

    def test_the_history_lasts_as_long_as_an_input_with_a_retention_time(self):
        """The witness has the default retention, and is written after the history."""
        for retention, is_kept in ("86400000", True), ("-1", False):
            self.topic = self.make_topic(1, {"retention.ms": retention}, f"kept_{is_kept}".lower())
            self.name = f"to_{self.topic}"
            self.create("n int", "SELECT n FROM INPUT")
            batches = self.grow(2)
            for number in range(2):
                witness = self.make_topic(1, name=f"{self.topic}_{number}")
                self.send(witness, [(0, {})])
                case.eventually_equal(lambda name=witness: self.rows(f"SELECT _offset FROM {name}"),
                                      [], WAIT_S, 0.05)
            self.rewind(batches[0], 1)
            if is_kept:
                self.await_table([(0,), (1,)])
            else:
                self.await_reason("paused", ABSENT)


class ClusterTest(HistoryCase):
    """Statements and records go through a node that does not run the task."""

    def use(self, node):
        self.server, self.http_port = node, node.http_port

    def test_another_node_writes_the_lost_and_the_waiting_rows(self):
        cluster = trio.start(self, cores=1, config=self.settings,
                             settings="transaction.state.log.num.partitions=1")
        self.topic = "orders"
        cluster.create_topic(self.topic, [[1, 2, 3]])
        self.use(cluster[1])
        self.admin.execute("CREATE TABLE known (n int PRIMARY KEY); "
                           "INSERT INTO known SELECT generate_series(0, 3)")
        self.create("n int REFERENCES known", "SELECT n FROM INPUT")
        owner = cluster[self.await_status(state="running")["node"]]
        self.use(cluster.others(owner)[0])
        batches = self.grow(4)
        self.put([4])
        self.await_reason("retrying", "1 row waits")
        cluster.kill(owner)
        self.rewind(batches[0], 1)
        self.await_table((n,) for n in range(4))
        self.admin.execute("INSERT INTO known VALUES (4)")
        self.await_table((n,) for n in range(5))
        self.assertNotEqual(cluster[self.await_status(state="running", lag=0)["node"]], owner)


if __name__ == "__main__":
    unittest.main()
