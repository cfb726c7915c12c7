"""Materialized views that compare changing rows with now()."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import case
from lib.sql_cases import continuous

HOUR = 3600000


def now_ms():
    return int(time.time() * 1000)


class ClockTest(continuous.ContinuousCase):
    def table(self, name, kind="TIMESTAMP"):
        self.make_topic(2, {"cleanup.policy": "compact"}, name)
        self.rows(f"CREATE SOURCE {name} (id INT PRIMARY KEY, ts {kind})")

    def put(self, name, times):
        self.write(name, [{"id": key, "ts": ts} for key, ts in times.items()],
                   key=lambda row: str(row["id"]))

    def has(self, view, ids):
        def found():
            return [row["id"] for row in self.rows(f"SELECT id FROM {view} ORDER BY id")]
        case.eventually(lambda: found() == ids, continuous.TIMEOUT_S, what=lambda: (view, found()))

    def test_each_form_equals_its_ad_hoc_query(self):
        now = now_ms()
        today = now - now % (24 * HOUR)
        times = {1: now - 900 * HOUR, 2: now - 30 * HOUR, 3: now - HOUR // 2, 4: now + 50 * HOUR,
                 5: None, 6: today, 7: today - 1, 8: today + 1}
        for index, kind in enumerate(("TIMESTAMP", "TIMESTAMP(6)")):
            self.table(f"t{index}", kind)
            self.put(f"t{index}", times)
        signs = "<", "<=", "=", ">=", ">"
        conditions = [
            "ts > now() - INTERVAL '1' HOUR", "now() - INTERVAL '1' MONTH > ts",
            "now() BETWEEN ts AND ts + INTERVAL '2' DAY", "CAST(ts AS DATE) = current_date",
            "ts BETWEEN now() - INTERVAL '2' DAY AND now() AND id > 1", "ts < now() + NULL",
            *(f"ts {sign} date_trunc('day', now())" for sign in signs)]
        selects = [f"SELECT id FROM t{number % 2} WHERE {condition}"
                   for number, condition in enumerate(conditions)]
        selects += ["SELECT a.id FROM t0 a JOIN t1 b ON a.id = b.id AND b.ts > now()",
                    "SELECT id % 2 AS id FROM t0 GROUP BY 1 HAVING max(ts) < now()"]
        for number, select in enumerate(selects):
            self.assertIsNone(self.sql(f"CREATE MATERIALIZED VIEW f{number} AS {select}",
                                       dialect=("sqlite", "postgres")[number % 3 == 0]).error)
        for _ in range(2):
            for number, select in enumerate(selects):
                self.rows(f"REFRESH MATERIALIZED VIEW f{number}")
                case.eventually(lambda number=number, select=select: self.rows(
                    f"SELECT id FROM f{number} ORDER BY id") == self.rows(select + " ORDER BY 1"),
                    continuous.TIMEOUT_S, what=select)
            for name in "t0", "t1":
                self.put(name, {key: times[9 - key] for key in times})

    def test_rows_come_and_go_without_records_also_across_a_kill(self):
        self.table("alarms")
        self.make_topic(1, name="pings")
        self.rows("CREATE SOURCE pings (id INT, ts TIMESTAMP)")
        self.rows("CREATE MATERIALIZED VIEW ahead AS SELECT id FROM alarms WHERE ts > now()")
        self.rows("CREATE MATERIALIZED VIEW due AS SELECT count(*) AS id FROM alarms "
                  "WHERE ts <= now()")
        self.rows("CREATE MATERIALIZED VIEW silent AS SELECT id FROM pings GROUP BY id "
                  "HAVING max(ts) < now()")
        soon = now_ms() + 2000
        self.put("alarms", {0: soon + HOUR, **{key: soon + key // 10 for key in range(1, 20000)}})
        self.put("pings", {1: soon, 2: soon + HOUR})
        self.until("due", records_in=20000)
        self.server.kill()
        self.server.start()
        self.has("ahead", [0])
        self.has("due", [19999])
        self.has("silent", [1])

    def test_a_bound_may_move_back(self):
        self.table("steps", "INT")
        self.put("steps", {key: key for key in range(3)})
        self.rows("CREATE MATERIALIZED VIEW swinging AS SELECT id FROM steps "
                  "WHERE ts >= epoch_ms(now()) / 1500 % 2 * 2")
        for ids in [2], [0, 1, 2], [2]:
            self.has("swinging", ids)

    def test_other_uses_of_the_clock_are_refused(self):
        self.table("others")
        for rest in ("id, now() AS t FROM others", "id FROM others WHERE ts > now() OR id = 1",
                     "id FROM others WHERE id > random()",
                     "id FROM others WHERE now() - ts < INTERVAL '1' HOUR"):
            self.refused(f"CREATE MATERIALIZED VIEW no AS SELECT {rest}", 400, "ts > now() - ")


if __name__ == "__main__":
    unittest.main()
