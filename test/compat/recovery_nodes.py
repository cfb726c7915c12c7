"""Recovers from the loss of nodes, of their disks, and of the controllers' metadata."""
# SPDX-License-Identifier: Apache-2.0
import shutil

import recovery


class DiskTest(recovery.Case):

    def test_replace_a_disk(self):
        self.found()
        node = self.archive.leader()
        node.crash()
        self.acknowledges()
        shutil.rmtree(node.data)
        node.run("systemctl start leat")
        self.finish()
