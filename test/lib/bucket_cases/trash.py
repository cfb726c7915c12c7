"""A test case that deletes tiered records, and ages them in the bucket's trash."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import case
from lib import command
from lib import tiered
from lib.bucket_cases import faults

HOUR_S = 3600
LONG_AGO = "2020-01-01T00:00:00Z"


class Case(faults.Case):
    trash = '"1h"'

    def leat(self, server, *args):
        return command.run(server.address, *args, "--http", f"127.0.0.1:{server.http_port}")

    def check(self, server):
        done = self.leat(server, "bucket", "check", "--format", "json")
        (row,) = json.loads(done.out)
        return done.code, row

    def keys(self, text):
        return [key for key in list(self.bucket.objects) if text in key]

    def age(self, text):
        """Waits for a marker, and lets the time of the trash pass for it."""
        for key in case.eventually(lambda: self.keys(text), tiered.WAIT_S):
            self.bucket.modified[key] -= HOUR_S + 2

    def trim(self, log, offset):
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, offset), (offset, 0))
        case.eventually(lambda: self.keys(f"start-{offset:020}"), tiered.WAIT_S)

    def delete(self, log):
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        case.eventually(lambda: not self.keys("/topics/"), tiered.WAIT_S)

    def tiered_log(self, segments=3):
        server = self.node()
        log = self.begin(server)
        log.fill(segments)
        end = log.wait_tiered()
        case.eventually(lambda: self.keys("/topics/"), tiered.WAIT_S)
        return server, log, end

    def first_offsets(self):
        return [int(key.split("/")[-1].split("-")[1]) for key in self.objects()]
