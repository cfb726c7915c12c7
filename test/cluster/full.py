"""A member with a full disk hands over its partitions, and rejoins when it has space."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import sys
import tempfile
import time
import unittest

from lib import api
from lib import case
from lib import controller
from lib import disk
from lib import jetstream
from lib import leader
from lib import leatd
from lib.cluster import placed
from lib.cluster import trio
from lib.cluster.member import Member

LOST = bytes(15) + b"\2"  # the id of a lost log directory (KIP-858)
SIZE_BYTES = 256 << 20
BELOW_RECORDS_BYTES = 22 << 20  # With this free space, a replica of a topic copies nothing.


class FullTest(unittest.TestCase):
    def member(self):
        """Creates a member with a small disk, and its controller."""
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-full-"))
        self.addCleanup(folder.rmdir)
        disk.mount(folder, SIZE_BYTES)
        self.addCleanup(disk.unmount, folder)
        control = controller.Controller()
        self.addCleanup(control.close)
        control.add(controller.record(4, "config", 0, resource_type=4, resource_name="",
                                      name="min.insync.replicas", value="1"))
        member = Member(f"127.0.0.1:{control.port}", member="broker", folder=folder)
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        member.start()
        case.eventually(lambda: member.report()["state"] == "running", 20 * leatd.SLOWER,
                        what=member.report)
        return folder, control, member

    def test_a_leader_that_has_less_takes_nothing_away(self):
        folder, control, member = self.member()
        broker = leader.Leader()
        self.addCleanup(broker.close)
        control.add_broker(broker.port)
        for i in range(20):
            broker.write(b"%d" % i)
        control.assign(1, 7)

        def ends():
            return [each["end"] for each in member.report("?topics=1")["copies"]]
        case.eventually(lambda: ends() == [20], 20 * leatd.SLOWER, what=ends)
        disk.fill(folder)
        self.assertTrue(case.eventually(lambda: member.report()["disk_full"], 20 * leatd.SLOWER))
        broker.elect(1, 15)
        control.assign(1, 7, epoch=1)
        asked = len(broker.asked)
        case.eventually(lambda: broker.asked[asked:].count((19, -1)) > 1, 20 * leatd.SLOWER,
                        what=lambda: broker.asked[asked:])
        self.assertEqual(ends(), [20])  # not truncated: it may have to become leader
        disk.free(folder)
        case.eventually(lambda: ends() == [15], 20 * leatd.SLOWER, what=ends)

    def test_stray_replicas_make_room(self):
        folder, _, member = self.member()
        stray = member.data / "stray" / f"AQEBAQEBAQEBAQEBAQEBAQ-0.{int(time.time() * 1000)}"
        stray.mkdir(parents=True)
        (stray / "0.log").write_bytes(b"records")
        disk.fill(folder)
        self.assertTrue(case.eventually(lambda: not stray.exists(), 20 * leatd.SLOWER))

    def test_others_go_on_meanwhile(self):
        folder, control, member = self.member()
        control.assign(7, 1, isr=[7])
        disk.fill(folder)
        self.assertTrue(case.eventually(lambda: member.report()["disk_full"], 20 * leatd.SLOWER))
        control.assign(7, 1, isr=[7, 1], epoch=1)
        control.add_broker(leatd.free_port())
        with api.Client(member.port) as follower:  # It must show that its own disk has space.
            case.eventually(lambda: follower.ask(
                "Fetch", 15, replica_state={"replica_id": 1}, max_wait_ms=50, min_bytes=1, topics=[{
                    "topic_id": controller.ASSIGNED,
                    "partitions": [{"current_leader_epoch": 1, "log_start_offset": 0}]}])
                and control.folder == LOST, 20 * leatd.SLOWER)
        disk.free(folder)
        control.wait(lambda c: c.folder == control.registrations[0]["log_dirs"][0])
        self.assertFalse(member.report()["disk_full"])


class StreamTest(placed.Case):
    def test_requests_do_not_wait_for_the_last_follower_to_leave_the_isr(self):
        self.cluster = trio.Trio(count=2, settings="replica.lag.time.max.ms=600000")
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        folder = self.cluster[2].folder
        disk.mount(folder, SIZE_BYTES)
        self.addCleanup(disk.unmount, folder)
        self.addCleanup(self.cluster[2].kill)
        self.cluster.start()
        self.await_registry()
        client = self.client()
        self.assertNotIn("error", client.create("S", num_replicas=2))
        self.cluster.wait_in_sync()
        self.cluster.lead(1, "S")
        stored = client.store("S")

        def appended():
            return sum(each["end"] for each in self.cluster[1].report("?topics=1")["copies"])
        # The first message answers the waiting Fetch, so the second finds the disk full.
        self.cluster.freeze(2, fence=False)
        before = appended()
        client.publish("S", b"x")
        trio.until(lambda: appended() > before)
        self.assertIn(b'"seq":0', client.request("S", bytes(500_000)).data)
        self.assert_error(jetstream.Client.api(client, "STREAM.INFO.S"), placed.UNAVAILABLE)

        def shrink():
            """It is repeated, because the journal may still be preparing a file."""
            return disk.resize(folder, shutil.disk_usage(folder).used + BELOW_RECORDS_BYTES)
        self.assertTrue(shrink())
        self.cluster.thaw(2)
        trio.until(lambda: self.cluster[2].report()["disk_full"])
        trio.until(lambda: shrink() and "state" in jetstream.Client.api(client, "STREAM.INFO.S"))
        trio.until(lambda: b'"seq":0' in client.request("S", b"x").data)
        client.must("STREAM.MSG.GET.S", {"seq": stored})
        client.must("STREAM.PURGE.S")
        self.assertEqual(client.must("STREAM.INFO.S")["state"]["messages"], 0)
        self.assertTrue(disk.resize(folder, SIZE_BYTES))
        client.store("S")


if __name__ == "__main__":
    if not disk.is_inside():
        found = disk.enter()
        sys.exit(f"FAILED: this test {found}" if isinstance(found, str) else found)
    unittest.main()
