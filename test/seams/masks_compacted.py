"""A masked user reads a topic that compaction has rewritten."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import batch
from lib import case
from lib import raw
from lib.seams import masks


class CompactedTest(masks.MaskCase):
    def write(self, *pairs):
        records = batch.build([(key, value, ()) for key, value in pairs], int(time.time() * 1000))
        self.assertEqual(self.admin.produce(self.name, 0, records)[0], 0)

    def test_the_records_that_remain_are_masked(self):
        self.assertEqual(
            self.admin.alter_setting(raw.BROKER, "1", "log.cleaner.backoff.ms", "50")[0], 0)
        self.topic(cleanup_policy="compact", segment_ms="1", min_cleanable_dirty_ratio="0")
        self.mask()
        self.write((b"a", masks.value(0)), (b"b", masks.value(1)), (b"c", masks.value(2)))
        self.write((b"b", masks.value(3)), (b"c", None))

        def is_compacted():
            self.write((b"next", masks.value(9)))
            return not {1, 2} & self.fetch(self.admin).keys()
        case.eventually(is_compacted, masks.TIMEOUT_S, 0.05)
        for offset, wanted in (0, {0: b"0000", 3: b"0003"}), (1, {3: b"0003"}):
            records = self.fetch(offset=offset)
            self.hidden(repr(records).encode())
            self.assertEqual(records[4][:2], (b"c", None))
            self.assertEqual([at for at in records if at < 4], list(wanted))
            for at, digits in wanted.items():
                self.assertIn(digits + b'"', records[at][1])


if __name__ == "__main__":
    unittest.main()
