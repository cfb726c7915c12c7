"""A test case for views that read other views."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import batch
from lib import case
from lib.sql_cases import continuous

QUICK = continuous.QUICK


class PipelineCase(continuous.ContinuousCase):
    memory = "64m"  # a step reads at most 512 KiB, so a short history needs several
    cores = 2

    def append(self, topic, partition, values, timestamp=1000):
        """Writes values, or pairs of a key and a value. None is a tombstone."""
        pairs = [value if isinstance(value, tuple) else ("", value) for value in values]
        records = [(key.encode(), None if value is None else json.dumps(value).encode(), ())
                   for key, value in pairs]
        with self.raw() as client:
            for at in range(0, len(records), 500):
                built = batch.build(records[at:at + 500], timestamp)
                case.eventually(lambda built=built: client.produce(topic, partition, built)[0] == 0,
                                continuous.TIMEOUT_S)

    def view(self, name, select, *options):
        self.rows(f"CREATE MATERIALIZED VIEW {name} WITH ({', '.join((QUICK, *options))}) "
                  f"AS {select}")

    def becomes(self, select, wanted):
        case.eventually_equal(lambda: sorted(tuple(row.values()) for row in self.rows(select)),
                              wanted, continuous.TIMEOUT_S, 0.05)

    def timed(self, name, partitions):
        self.make_topic(partitions, name=name)
        self.rows(f"CREATE SOURCE {name} (WATERMARK FOR ts AS ts - 0)")
