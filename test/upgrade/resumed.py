"""Queries, MQTT sessions, copies across a leaf, tiered topics and tables resume from samples."""
# SPDX-License-Identifier: Apache-2.0
#
# Each kind of sample exists plain and encrypted, and stopped and killed. record.py writes them.
import itertools
import os
import shutil
import types
import unittest
import unittest.mock

from lib import bucket
from lib import case
from lib import copies
from lib import leatd
from lib import sites
from lib import tiered
from lib.bucket_cases import sinks
from lib.mqtt import device
from lib.mqtt import sessions
from lib.nats_cases import remote
from lib.upgrade import make
from lib.upgrade import objects
from lib.upgrade import operators
from lib.upgrade import views
from lib.upgrade.make import FORMS
from lib.upgrade.make import PLAIN_FORMS


class Sample:
    """A part of a test case. prepare() creates the servers without starting them, populate()
    starts them and writes the state, and resume() starts them and checks that it continues."""

    kind = ""
    forms = FORMS
    store = None  # the bucket

    def setUp(self):
        """Each sample has its own servers."""

    def begin(self, name):
        """Ends the servers of the previous sample, and prepares new ones."""
        self.doCleanups()
        self.is_encrypted = "-encrypted-" in name
        self.enterContext(unittest.mock.patch.dict(
            os.environ, LEAT_TEST_ENCRYPTED="1" * self.is_encrypted))
        self.prepare()

    def end(self, is_kill):
        if is_kill:
            self.server.kill()
        else:
            self.assertEqual(self.server.stop(), 0)

    def pack(self, path):
        if self.is_encrypted:
            make.shrink(self.server)
        if self.store:
            self.server.packed = ("data", "bucket")
            make.save_objects(self.store, self.server)
        make.pack(self.server, path)

    def unpack(self, name):
        make.unpack(self.server, name)
        self.assertEqual((self.server.data / "data.key").exists(), self.is_encrypted)
        if self.store:
            make.load_objects(self.store, self.server)

    def write_samples(self, commit):
        try:
            for form, end in self.forms:
                name = f"{commit}-{self.kind}-{form}-{end}"
                self.begin(name)
                self.populate()
                self.end(is_kill=end == "killed")
                self.pack(make.FOLDER / f"{name}.tar.xz")
        finally:
            self.doCleanups()

    def for_each(self, pattern, check):
        for name in make.samples(pattern):
            with self.subTest(name):
                self.begin(name)
                self.unpack(name)
                check()

    def test_each_sample_resumes(self):
        self.for_each(self.kind, self.resume)


class OperatorsTest(Sample, unittest.TestCase):
    kind = "operators"
    QUERY_COUNT = 25  # in the samples
    maxDiff = None

    def prepare(self):
        self.server = views.Server()
        self.addCleanup(self.server.close)
        if self.is_encrypted:
            self.server.encryption, self.server.cores = leatd.ENCRYPTION, 1

    def populate(self):
        operators.populate(self.server.start())

    def statements(self):
        return dict(self.server.sql("SELECT name, statement FROM sys.queries"))

    def drop_waiting(self):
        """One query calls printf(), so it must wait under another SQLite than the samples'."""
        if ("wide_join" not in self.statements()
                or self.server.sql("SELECT sqlite_version()")[0][0].startswith("3.40.")):
            return 0
        case.eventually(lambda: self.server.sql(
            "SELECT 1 FROM sys.queries WHERE name = 'wide_join' AND state = 'paused' "
            "AND reason LIKE '%the function printf%'"), tiered.WAIT_S)
        self.server.sql("DROP MATERIALIZED VIEW wide_join")
        return 1

    def resume(self):
        server = self.server.start()
        dropped_count = self.drop_waiting()
        operators.settle(server)
        written = {name: operators.rows_of(server, name) for name in self.statements()}
        self.assertEqual(len(written), self.QUERY_COUNT - dropped_count)
        later = [*operators.ROUNDS[2], operators.CLOSING]
        operators.feed(server, later)
        for name, rows in written.items():
            wanted = operators.expected(name, [*operators.ROUNDS[0], *operators.ROUNDS[1], *later])
            case.eventually_equal(lambda name=name: (name, operators.rows_of(server, name)),
                                  (name, wanted), tiered.WAIT_S, 0.05)
            if name != "pass_lookup":  # the others would be wrong if they had lost their state
                self.assertNotEqual(operators.ordered(rows + operators.expected(name, later)),
                                    wanted, name)
                self.assertNotEqual(operators.expected(name, later), wanted, name)
        self.assertEqual(server.sql("SELECT sum(dead_letters) FROM sys.queries"), [[0]])

    def test_the_changelogs_alone_have_the_state(self):
        def check():
            shutil.rmtree(self.server.data / "continuous")
            self.resume()
        self.for_each("operators-encrypted", check)

    def test_each_kind_of_state_has_a_query(self):
        """The queries that are newer than a sample go into that of the next release."""
        def check():
            operators.settle(self.server.start())
            with unittest.mock.patch.dict(operators.QUERIES, operators.QUERIES_0_6):
                statements = {name: operators.statement(name) for name in operators.QUERIES}
            self.assertLessEqual(self.statements().items(), statements.items())
            self.assertEqual(operators.unused_kinds(self.server, statements.values()), [])
        self.for_each("operators-plain", check)


class PlansTest(Sample, unittest.TestCase):
    """The same queries and further ones, with the plans that new queries get."""

    kind = "plans"
    forms = PLAIN_FORMS
    QUERY_COUNT = 28  # in the samples
    maxDiff = None
    prepare_server = OperatorsTest.prepare
    populate = OperatorsTest.populate
    statements = OperatorsTest.statements
    drop_waiting = OperatorsTest.drop_waiting
    resume = OperatorsTest.resume

    def prepare(self):
        self.prepare_server()
        self.enterContext(unittest.mock.patch.dict(operators.QUERIES, operators.QUERIES_V4))

    def test_the_changelogs_alone_have_the_state(self):
        def check():
            shutil.rmtree(self.server.data / "continuous")
            self.resume()
        self.for_each(self.kind, check)


class SessionsTest(Sample, sessions.StateCase):
    kind = "mqtt"

    def prepare(self):
        self.serve(start=False)

    def populate(self):
        """Leaves a message in each step of QoS 1 and 2, and connections with wills."""
        self.server.start()
        self.connect("watcher").subscribe("wills/+", 1).leave()
        self.connect("old", version=4).subscribe("steps/#", 1).leave()
        self.connect("slow").subscribe("steps/#", 2).leave()
        self.connect("keeper").publish("steps/kept", b"deleted", retain=True)
        self.server.restart()  # the rest is not in a checkpoint
        self.write()
        sender = self.connect("keeper", will=("wills/due", b"gone", 0))
        self.connect("patient", will=("wills/delayed", b"not yet", 10**9))
        for number, (payload, qos) in enumerate(((b"sent 1", 1), (b"released", 2), (b"sent 2", 2),
                                                 (b"queued 2", 2), (b"", 1)), 1):
            sender.publish("steps/kept", payload, qos, number, retain=not payload)
        slow = self.connect("slow", window=3)
        self.assertEqual(slow.take(1)[0].payload, b"deleted")
        released = [slow.expect(device.PUBLISH) for _ in range(3)][1]
        slow.acknowledge(device.PUBREC, released.id)
        slow.expect(device.PUBREL)
        slow.sync()

    def resume(self):
        self.server.start()
        self.check()
        fresh = self.connect("fresh").subscribe("steps/#", 1)
        self.connect("keeper").publish("steps/kept", b"queued 2", 2, 4)  # a repetition
        self.connect("other").publish("steps/new", b"new", 2)
        self.assertEqual(fresh.take(1)[0].payload, b"new")  # not the deleted retained message
        slow = self.connect("slow")
        packets = [slow.receive() for _ in range(6)]
        self.assertEqual([each.kind for each in packets].count(device.PUBREL), 1)
        self.assertEqual([(each.payload, each.qos) for each in packets if each.topic], [
            (b"sent 1", 1), (b"sent 2", 2), (b"queued 2", 2), (b"", 1), (b"new", 2)])
        self.assertEqual([each.payload for each in packets if each.is_duplicate and each.qos == 2],
                         [b"sent 2"])
        slow.sync()
        self.assertEqual([each.payload for each in self.connect("old", version=4).take(7)], [
            b"deleted", b"sent 1", b"released", b"sent 2", b"queued 2", b"", b"new"])
        watcher = self.connect("watcher")
        self.assertEqual(watcher.take(1)[0].payload, b"gone")
        watcher.sync()
        self.connect("patient", clean=True)  # ends the session, which makes its will due
        self.assertEqual(watcher.take(1)[0].payload, b"not yet")


class LeafTest(Sample, remote.Case):
    """Each side has a stream and a work queue, and copies those of the other side."""

    kind = "leaf"

    def prepare(self):
        config = f"encryption {{ {leatd.ENCRYPTION} }}" * self.is_encrypted
        self.hub = sites.Single("hub", None, True, config)
        self.addCleanup(self.hub.close)
        self.proxy = sites.Proxy(self.hub.leaf_ports)
        self.addCleanup(self.proxy.close)
        self.edge = sites.Single("edge", f"127.0.0.1:{self.proxy.port}", True, config)
        self.addCleanup(self.edge.close)
        self.sites = self.hub, self.edge

    def end(self, is_kill):
        for site in self.sites:
            site.end(None, is_kill)

    def pack(self, path):
        folder = self.hub.node.folder
        for site in self.sites:
            data = (site.node.folder / "data").rename(folder / site.domain)
            if self.is_encrypted:
                make.shrink(types.SimpleNamespace(folder=folder, data=data))
        make.pack(types.SimpleNamespace(folder=folder, packed=("hub", "edge")), path)

    def unpack(self, name):
        make.unpack(self.hub.node, name)
        for site in self.sites:
            data = (self.hub.node.folder / site.domain).rename(site.node.folder / "data")
            self.assertEqual((data / "data.key").exists(), self.is_encrypted)

    def send(self, letters):
        for site, name in itertools.product(self.sites, ("LOG", "QUEUE")):
            self.publish(self.client(site), f"{site.domain}.{name}", letters)

    def wait_copied(self, letters):
        for site in self.sites:
            client = self.client(site)
            for name in "MIRROR", "SOURCE", "DRAIN":
                self.wait_texts(client, name, letters)
            copies.wait_for(client, "QUEUE", messages=0, consumer_count=1)

    def populate(self):
        for site in self.sites:
            site.start()
            self.create(site, "LOG", subjects=[f"{site.domain}.LOG"])
            self.create(site, "QUEUE", subjects=[f"{site.domain}.QUEUE"], retention="workqueue")
        for site, other in self.sites, reversed(self.sites):
            self.create(site, "MIRROR", mirror=sites.origin(other, "LOG"))
            self.create(site, "SOURCE", sources=[sites.origin(other, "LOG")])
            self.create(site, "DRAIN", sources=[sites.origin(other, "QUEUE")])
        self.send("ab")
        self.wait_copied("ab")
        self.proxy.cut()
        self.send("cd")

    def resume(self):
        self.proxy.cut()
        for site in self.sites:
            site.start()
            # A kill may undo the queue's last acknowledgements; the copy must then skip "ab".
            for name, letters in (("MIRROR", "ab"), ("SOURCE", "ab"), ("DRAIN", "ab"),
                                  ("LOG", "abcd"), ("QUEUE", "(a?b)?cd")):
                self.assertRegex("".join(copies.contents(self.client(site), name).values()),
                                 f"^{letters}$", (site.domain, name))
        self.proxy.heal()
        self.send("e")
        self.wait_copied("abcde")


class TieredSample(Sample):
    def prepare(self):
        self.store = self.enterContext(bucket.Bucket())
        self.server = objects.Server("encrypted" if self.is_encrypted else "plain", self.store)
        self.addCleanup(self.server.close)


class TieredTest(TieredSample, unittest.TestCase):
    kind = "tiered"

    def populate(self):
        objects.populate(self.store, self.server)

    def resume(self):
        self.store.fault, self.server.args = lambda *_: None, []
        log = tiered.Log("orders", self.server.start().port)
        self.assertGreaterEqual(log.offset(tiered.EARLIEST_LOCAL), objects.COPIED)
        objects.check(log, objects.END)
        objects.copy(log, [objects.END])
        log.check(objects.START)

    def test_the_bucket_alone_is_restored(self):
        def check():
            shutil.rmtree(self.server.data)
            self.server.args = ["--recover", "bucket"]
            objects.check(tiered.Log("orders", self.server.start().port), objects.COPIED)
        self.for_each(self.kind, check)


class TableTest(Sample, sinks.SampleCase):
    kind = "iceberg"
    config = make.CONFIG

    def prepare(self):
        sinks.SampleCase.setUp(self)
        self.store = self.bucket
        self.server.kill()
        shutil.rmtree(self.server.data)
        self.store.objects = {}

    def populate(self):
        self.server.start()
        self.leave_a_file_pending()

    def resume(self):
        self.store.fault, self.numbers = lambda *_: None, itertools.count(4)
        self.assert_rows([(0, 0, 0), (1, 0, 1)])
        self.server.start()
        self.commit()
        self.assert_rows((number % 2, number // 2, number) for number in range(6))
        status, table = self.catalogue("namespaces/default/tables/t")
        self.assertEqual((status, table["metadata"]), (200, self.table().metadata))


KINDS = OperatorsTest, SessionsTest, LeafTest, TieredTest, TableTest

if __name__ == "__main__":
    unittest.main()
