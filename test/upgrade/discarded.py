"""The trash of a bucket, the inputs of merged tables and dead letters continue from samples."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import time
import unittest

from lib import api
from lib import case
from lib import dead_letters
from lib import tiered
from lib.bucket_cases import schemas
from lib.bucket_cases import sinks
from lib.upgrade import make
from lib.upgrade import objects
from upgrade import resumed


class TrashTest(resumed.TieredSample, unittest.TestCase):
    """A tiered topic has been trimmed and then deleted."""

    kind = "trash"

    def keys(self, text):
        return [key for key in list(self.store.objects) if text in key]

    def populate(self):
        log = tiered.Log("orders", self.server.start().port)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, objects.SETTINGS)[0], 0)
            objects.copy(log, (0, 1))
            objects.copy(log, (2, 3))
            self.assertEqual(client.delete_records(log.name, 0, 2), (2, 0))
            case.eventually(lambda: self.keys("start-") and self.keys("/topics/"), tiered.WAIT_S)
            self.assertEqual(client.delete_topic(log.name), 0)
        case.eventually(lambda: self.keys("/trash/") and not self.keys("/topics/"), tiered.WAIT_S)

    def resume(self):
        self.store.modified = dict.fromkeys(self.store.objects, time.time())
        self.server.args = ["--recover", "bucket", "--before", "2020-01-01T00:00:00Z"]
        log = tiered.Log("orders", self.server.start().port)
        log.sent = {number: objects.record(number) for number in range(4)}
        objects.copy(log, [4])
        log.check(0)

    def test_the_trash_is_emptied_when_it_has_aged(self):
        def left():
            """A killed server repeats the deletion. After the purge, that adds an empty marker."""
            markers = [key for key in self.keys("/trash/") if self.store.objects.get(key)]
            return self.keys(".v2") + markers

        def check():
            self.assertTrue(self.keys(".v2"))
            self.assertEqual(len(left()), len(self.keys(".v2")) + 1)
            self.server.start()  # the objects of a sample date from 1970
            case.eventually_equal(left, [], tiered.WAIT_S)
        self.for_each(self.kind, check)


class MergedTest(resumed.Sample, schemas.MergedCase):
    kind = "merged"
    forms = make.PLAIN_FORMS

    def prepare(self):
        schemas.MergedCase.setUp(self)
        self.store = self.bucket

    def unpack(self, name):
        self.load(make.FOLDER / f"{name}.tar.xz")


class LettersTest(resumed.Sample, sinks.TableCase):
    """A view and a share group have each given up the record at offset 1."""

    kind = "letters"
    forms = make.PLAIN_FORMS
    config = make.CONFIG

    def prepare(self):
        sinks.TableCase.setUp(self)
        self.server.kill()
        shutil.rmtree(self.server.data)
        self.configure("")

    def connect(self):
        return self.enterContext(api.Client(self.server.start().port, dead_letters.TIMEOUT_S))

    def give_up(self, group, offset):
        """Produces a good record, and a bad one at this offset."""
        dead_letters.produce(group.client, "orders", [b'{"n": 1}', b"bad %d" % offset])
        self.assertEqual(group.take(), [(offset - 1, offset, 1)])
        group.acknowledge((offset - 1, offset - 1, dead_letters.ACCEPT),
                          (offset, offset, dead_letters.REJECT))
        group.wait_start(offset + 1)
        case.eventually_equal(
            lambda: self.rows("SELECT dead_letters, lag FROM sys.queries"),
            [{"dead_letters": (offset + 1) // 2, "lag": 0}], dead_letters.TIMEOUT_S)

    def populate(self):
        client = self.connect()
        dead_letters.create(client, "orders")
        dead_letters.create(client, "dlq.orders", dead_letters.ENABLED)
        settings = {dead_letters.TOPIC: "dlq.orders", dead_letters.COPY: "true"}
        self.assertEqual(dead_letters.configure(client, "workers", settings)[0], 0)
        self.rows("CREATE SOURCE orders (n INTEGER)")
        self.rows("CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM orders")
        self.give_up(dead_letters.Group(client, "workers", "orders"), 1)

    def resume(self):
        client = self.connect()
        group = dead_letters.Group(client, "workers", "orders", is_new=False)
        group.wait_start(2)
        self.give_up(group, 3)
        self.assertEqual(dead_letters.read(client, "dlq.orders"),
                         [group.letter(1, b"bad 1"), group.letter(3, b"bad 3")])
        letters = ("SELECT _value AS value, _headers ->> 'Leat-Reason' AS reason, "
                   "_headers ->> 'Leat-Offset' AS origin FROM \"total.dead\" ORDER BY _offset")
        case.eventually_equal(lambda: self.rows(letters), [
            {"value": f"bad {offset}", "reason": "not_json", "origin": offset} for offset in "13"],
            dead_letters.TIMEOUT_S)
        case.eventually_equal(lambda: self.rows("SELECT n FROM total"), [{"n": 2}],
                              dead_letters.TIMEOUT_S)


KINDS = TrashTest, MergedTest, LettersTest

if __name__ == "__main__":
    unittest.main()
