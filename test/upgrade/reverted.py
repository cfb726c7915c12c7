"""The leatd in LEAT_RELEASED, of 0.4 or later, continues the state that this version wrote."""
# SPDX-License-Identifier: Apache-2.0
import functools
import itertools
import os
import pathlib
import sys
import unittest
import unittest.mock

from bucket import tables
from lib import bucket
from lib import case
from lib import command
from lib import leatd
from lib import raw
from upgrade import operators
from upgrade import resumed
from upgrade import views

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
import table_sinks

WITHOUT_TRASH = unittest.mock.patch.object(
    bucket.Bucket, "config", functools.partialmethod(bucket.Bucket.config, trash=None))


def released():
    return unittest.mock.patch.object(leatd, "BINARY", os.environ["LEAT_RELEASED"])


class ReleasedSink:
    """The release runs only the queries that it has created."""

    def create(self, select=tables.SELECT, options="", verb="CREATE"):
        if verb != "CREATE":
            super().create(select, options, verb)
            return
        with released():
            self.server.restart()
        super().create(select, options)
        self.server.restart()


def operators_sample():
    def populate():
        with released():
            operators.define(sample.server.start())
        sample.server.restart()
        operators.feed(sample.server, operators.ROUNDS[1])
    sample = resumed.OperatorsTest()
    sample.populate, sample.QUERY_COUNT = populate, len(operators.QUERIES)
    return sample


def table_sample():
    return type("TableTest", (ReleasedSink, resumed.TableTest), {})()


class RevertedTest(unittest.TestCase):
    def test_the_release_continues_each_kind_of_state(self):
        """survivor.py has the tiered topics, which the release refuses."""
        self.enterContext(WITHOUT_TRASH)
        kinds = operators_sample, resumed.SessionsTest, resumed.LeafTest, table_sample
        for kind, (form, end) in itertools.product(kinds, resumed.FORMS):
            sample = kind()
            name = f"{sample.kind}-{form}-{end}"
            with self.subTest(name):
                try:
                    sample.begin(name)
                    sample.populate()
                    sample.end(is_kill=end == "killed")
                    with released():
                        sample.resume()
                finally:
                    sample.doCleanups()

    def test_a_new_query_waits_under_the_release(self):
        def states():
            return server.sql("SELECT name, state FROM sys.queries ORDER BY 1")
        server = views.Server()
        self.addCleanup(server.close)
        names = sorted(operators.QUERIES)
        operators.define(server.start())
        with released():
            server.restart(kill=True)
        case.eventually_equal(states, [[name, "paused"] for name in names], tables.WAIT_S, 0.05)
        server.restart(kill=True)
        operators.feed(server, [*operators.ROUNDS[1], operators.CLOSING])
        for name in names:
            case.eventually_equal(
                lambda name=name: operators.rows_of(server, name),
                operators.expected(name, [*operators.ROUNDS[0], *operators.ROUNDS[1],
                                          operators.CLOSING]),
                tables.WAIT_S, 0.05)

    def test_the_release_keeps_an_acl_for_a_network(self):
        """The rule matches no client there, and its topic stays closed."""
        def describe():
            with raw.Client(server.port) as client:
                return client.metadata(["t"])["t"][0]
        server = leatd.Server(config="""kafka {
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            allow.everyone.if.no.acl.found: true }""")
        self.addCleanup(server.close)
        with raw.Client(server.start().port) as client:
            client.create_topic("t")
        self.assertEqual(command.run(server.address, "acl", "allow", "*", "all", "t",
                                     "--host", "127.0.0.0/8").code, command.OK)
        self.assertEqual(describe(), 0)
        with released():
            server.restart()
            self.assertEqual(describe(), 29)
        server.restart()
        self.assertEqual(describe(), 0)


class TablesTest(ReleasedSink, tables.TableCase):
    def setUp(self):
        super().setUp()
        self.configure(self.bucket.config(trash=None))
        self.make_topic()

    def start_release(self):
        with released():
            self.server.restart(kill=True)

    def assert_pauses(self, words):
        """The release changes no object, and this version then adds the waiting rows."""
        self.server.kill()
        before = self.table().objects
        self.start_release()
        self.send(2)
        self.until(words, state="paused")
        self.assertEqual(self.catalogue("namespaces/default/tables/t")[0], 503)
        self.assertEqual(self.table().objects, before)
        self.server.restart(kill=True)

    def test_the_release_continues_a_table_until_it_is_merged(self):
        self.create(options=", snapshots = 2")
        self.commit(1)
        self.start_release()
        for _ in range(69):
            self.commit(1)
        written = {file["file_path"] for file in self.files()}
        self.server.restart(kill=True)
        self.until_files(1 + 6)
        self.assertEqual(len(written & {file["file_path"] for file in self.files()}), 6)
        self.assert_pauses("was written by another program")
        self.assert_table()

    def test_the_release_does_not_continue_a_partitioned_table(self):
        select = tables.SELECT.replace("_offset", "_offset, _timestamp")
        self.create(select)
        self.commit()
        self.create(select, ", partition_by = 'day(_timestamp)'", "CREATE OR REPLACE")
        self.commit()
        self.assert_pauses("Later records of __queries are damaged")
        self.assert_table(select)


class RollingTest(unittest.TestCase):
    def test_a_table_is_merged_and_partitioned_only_after_the_last_upgrade(self):
        def files():
            return sinks.table().files(sinks.table().snapshots[-1])
        sinks = table_sinks.TablesTest()
        self.addCleanup(sinks.doCleanups)
        with released(), WITHOUT_TRASH:
            sinks.setUp()
        cluster = sinks.cluster
        *upgraded, old = cluster
        for node in upgraded:
            cluster.restart(node)
            cluster.wait_in_sync()
        (state,) = (name for name in cluster.topics() if name.startswith("__queries.state."))
        for node, count in ((upgraded[0], 18), (old, 2)):
            cluster.lead(node, state)
            for _ in range(count):
                sinks.send()
                self.assertIs(sinks.wait(), node)
        self.assertEqual(len(files()), sinks.count)
        self.assertIn("runs an earlier release", sinks.sql(table_sinks.CREATE.format(
            ", _timestamp").replace("commit", "partition_by = 'day(_timestamp)', commit")).text)
        cluster.restart(old)
        case.eventually(lambda: len(files()) == 1, tables.WAIT_S, 0.1, files)
        sinks.send()
        sinks.wait()


if __name__ == "__main__":
    unittest.main()
