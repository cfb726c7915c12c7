"""leatd replicates a partition from its leader, and the two logs end up byte-identical."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import time
import unittest

from lib import case
from lib import controller
from lib import leader
from lib import leatd
from lib import measure
from lib.cluster.member import Member


class CopiesTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(lambda: self.controller.close())
        self.leader = leader.Leader()
        self.addCleanup(self.leader.close)
        self.controller.add_broker(self.leader.port)
        self.member = Member(f"127.0.0.1:{self.controller.port}")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.member.start()

    def copies(self):
        return self.member.report("?topics=1")["copies"]

    def wait_copied(self):
        def is_copied():
            return [(each["start"], each["end"]) for each in self.copies()] == [
                (self.leader.start, self.leader.end)]
        case.eventually(is_copied, 20 * leatd.SLOWER, what=lambda: (
            self.copies(), self.leader.start, self.leader.end, self.leader.asked[-5:]))

    def files(self):
        """Returns the bytes of all segments. Call it after the member has stopped."""
        folder = pathlib.Path(self.member.data) / "logs"
        return b"".join(path.read_bytes() for path in sorted(folder.glob("*/*.log")))

    def test_copies_and_follows_another_leader(self):
        for i in range(20):
            self.leader.write(b"%d" % i, b"more")
        self.controller.assign(1, 7)
        self.wait_copied()
        # Everything below a Fetch's offset is on disk: a killed node resumes from that offset.
        acknowledged = max(offset for offset, _ in self.leader.asked)
        self.member.kill()
        self.leader.elect(1, 15)
        self.leader.write(b"another way", skip=3)
        asked = len(self.leader.asked)
        self.controller.assign(1, 7, epoch=1)
        self.member.start()
        self.wait_copied()
        self.assertGreaterEqual(self.leader.asked[asked][0], acknowledged)
        self.leader.elect(2, 16)
        self.controller.assign(1, 7, epoch=2)
        for _ in range(3):
            self.leader.write(b"last")
        self.wait_copied()
        self.assertEqual(self.member.stop(), 0, self.member.tail())
        copy, wanted = self.files(), self.leader.data
        gap = self.leader.batches[15][3]
        self.assertEqual(copy[:wanted.index(gap)], wanted[:wanted.index(gap)])
        self.assertEqual(copy[copy.index(gap):], wanted[wanted.index(gap):])

    def test_begins_where_the_leaders_log_does(self):
        for _ in range(10):
            self.leader.write(b"a", b"b")
        self.leader.forget(4)
        self.controller.assign(1, 7)
        self.wait_copied()
        self.leader.forget(2)  # the follower deletes them too
        self.wait_copied()
        self.member.kill()
        self.leader.write(b"c")
        self.leader.forget(4)
        self.member.start()    # the leader has deleted the records after its log end
        self.wait_copied()
        self.assertEqual(self.member.stop(), 0, self.member.tail())
        self.assertEqual(self.files()[-len(self.leader.data):], self.leader.data)

    def test_what_a_fetch_tells_the_leader(self):
        """A leader treats a fetch offset at or above the high watermark as an acknowledgement, so
        the records below that offset must be on disk."""
        for _ in range(12):
            self.leader.write(bytes(100_000))
        self.leader.high, self.leader.batches_max = 8, 6
        counted = []

        def on_fetch(request):
            offset = request["topics"][0]["partitions"][0]["fetch_offset"]
            if offset > self.leader.high and not counted:
                self.member.kill()
                counted.append(offset)
            return leader.Leader.on_fetch(self.leader, request)
        self.leader.on_fetch = on_fetch
        self.controller.assign(1, 7)
        case.eventually(lambda: counted, 20 * leatd.SLOWER, what=lambda: self.leader.asked)
        asked = len(self.leader.asked)
        self.member.start()
        self.assertTrue(case.eventually(lambda: self.leader.asked[asked:], 20 * leatd.SLOWER))
        self.assertGreaterEqual(self.leader.asked[asked][0], counted[0])
        self.wait_copied()
        self.assertEqual(self.member.stop(), 0, self.member.tail())
        self.assertEqual(self.files()[:len(self.leader.data)], self.leader.data)

    def test_a_leader_that_does_not_know_it_yet(self):
        """The follower retries quickly, since producers wait for a new leader's replicas."""
        self.leader.write(b"a")
        self.leader.fetch_errors = [6] * 5  # NOT_LEADER_OR_FOLLOWER
        self.controller.assign(1, 7)
        self.assertTrue(case.eventually(lambda: self.leader.asked, 20 * leatd.SLOWER))
        begun_s = time.monotonic()
        self.wait_copied()
        measure.below(time.monotonic() - begun_s, 4, "seconds of five retries")

    def test_a_copy_that_moves_away(self):
        self.leader.write(b"a")
        self.controller.assign(1, 7)
        self.wait_copied()
        self.controller.assign(1, 2)
        self.assertTrue(case.eventually(lambda: not self.copies(), 20 * leatd.SLOWER))
        self.controller.assign(1, 7)
        self.wait_copied()


if __name__ == "__main__":
    unittest.main()
