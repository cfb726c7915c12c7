"""A test case that fills the topics of large ad-hoc queries."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import batch
from lib import case
from lib import sql


class JoinCase(sql.SqlCase):
    kafka = "log.retention.ms: -1"

    def append(self, topic, pairs, partition=0, time_ms=1000):
        records = [(key, json.dumps(value).encode(), ()) for key, value in pairs]
        with self.raw() as client:
            for at in range(0, len(records), 2000):
                built = batch.build(records[at:at + 2000], time_ms)
                self.assertTrue(case.eventually(
                    lambda built=built: client.produce(topic, partition, built)[0] == 0,
                    60 * case.SLOWER))
