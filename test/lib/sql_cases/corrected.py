"""A test case that checks a result both in an ad-hoc query and in a view."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import batch
from lib import case
from lib.sql_cases import continuous

DIALECTS = "sqlite", "postgres"


class CorrectedCase(continuous.ContinuousCase):
    view_count = 0

    def fill(self, name, columns, values, **options):
        self.make_topic(1, name=name)
        if columns:
            self.assertIsNone(self.sql(f"CREATE SOURCE {name} ({columns})", **options).error)
        records = [(None, json.dumps(value).encode(), ()) for value in values]
        with self.raw() as client:
            case.eventually(lambda: client.produce(name, 0, batch.build(records, 1000))[0] == 0,
                            continuous.TIMEOUT_S)

    def values(self, query, **options):
        answer = self.sql(query, **options)
        self.assertIsNone(answer.error, query)
        return [tuple(row.values()) for row in answer.rows]

    def view(self, select, count, dialect="sqlite", options=""):
        CorrectedCase.view_count += 1
        name = f"v{self.view_count}"
        self.values(f"CREATE MATERIALIZED VIEW {name} WITH ({continuous.QUICK}{options}) "
                    f"AS {select}", dialect=dialect)
        self.until(name, records_in=count, lag=0, dead_letters=0, meaning="0.6")
        return name

    def check(self, expression, rest, wanted, count, dialects=DIALECTS):
        for dialect in dialects:
            select = f"SELECT {expression} AS x FROM {rest}"
            with self.subTest(select, dialect=dialect):
                self.assertEqual(self.values(select, dialect=dialect), [(x,) for x in wanted])
                view = self.view(select, count, dialect)
                self.assertCountEqual(self.values(f"SELECT x FROM {view}"), [(x,) for x in wanted])
