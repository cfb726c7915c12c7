"""Windows, intervals and LATEST in ad-hoc queries."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import batch
from lib import sql


class WindowsTest(sql.SqlCase):
    def topic(self, records):
        name = self.make_topic(1)
        records = [(key, value and json.dumps(value).encode(), ()) for key, value in records]
        with self.raw() as client:
            self.assertEqual(client.produce(name, 0, batch.build(records, 1000))[0], 0)
        return f'"{name}"'

    def tuples(self, query):
        return [tuple(row.values()) for row in self.rows(query)]

    def test_windows(self):
        t = self.topic([(None, {"k": "a", "ts": ts}) for ts in (-1, 1, 4, 9, 20, None)])
        for table, expected in (
                (f"TUMBLE({t}, ts, INTERVAL '10' MILLISECOND)",
                 [(-10, 0, 1), (0, 10, 3), (20, 30, 1)]),
                (f"TABLE(HOP(TABLE {t}, DESCRIPTOR(ts), 10, 20))",
                 [(-20, 0, 1), (-10, 10, 4), (0, 20, 3), (10, 30, 1), (20, 40, 1)]),
                (f"SESSION({t} PARTITION BY k, ts, 5) s", [(-1, 14, 4), (20, 25, 1)])):
            self.assertEqual(self.tuples(f"SELECT window_start, window_end, count(*) FROM {table} "
                                         "GROUP BY k, 1, 2 ORDER BY 1 EMIT FINAL;"), expected)

    def test_latest_omits_deleted_keys(self):
        t = self.topic([(b"a", {"v": 1}), (b"b", {"v": 2}), (b"a", {"v": 3}), (b"b", None)])
        self.assertEqual(self.tuples(f"SELECT {t}._key, v FROM LATEST({t})"), [("a", 3)])
        self.assertEqual(self.tuples(f"SELECT count(*) FROM LATEST({t})"), [(1,)])

    def test_errors_point_into_the_original_text(self):
        t = self.topic([(None, {"ts": 1})])
        query = f"SELECT INTERVAL '1' DAY FROM TUMBLE({t}, ts, 5) WHERE nothing"
        self.assertEqual(self.sql(query).error["offset"], query.index("nothing"))
        self.assertIn("multiple", self.sql(f"SELECT 1 FROM HOP({t}, ts, 3, 5)").error["message"])


if __name__ == "__main__":
    unittest.main()
