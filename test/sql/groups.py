"""Groups from a hash table, and LATEST from the key index, equal the results of SQLite's sorts."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import unittest

from lib.sql_cases import joins

ROUNDS = int(os.environ.get("LEAT_GROUP_ROUNDS", "200"))
SEED = int(os.environ.get("LEAT_GROUP_SEED", "1"))
VALUES = (None, 0, 1, "1", 2, 0.1, 2.5, 1e17, "2.5", True, "a", "A", "", "a" * 40, [1], 2**62)
KEYS = ("x", "t.y", "_key", "n.z", "lower(x)", "_offset % 3", "_partition", "CAST(y AS TEXT)")
CALLS = ("count(*)", "count(x)", "sum(r)", "sum(y)", "avg(r)", "total(x)", "min(x)", "max(n.z)",
         "count(DISTINCT y)", "sum(r) FILTER (WHERE y = 1)", "count(*) FILTER (WHERE r > 1)",
         "round(sum(r) / count(*), 2)", "max(x) || min(y)", "count(DISTINCT x) FILTER (WHERE y)")
FORMS = ("SELECT {keys}, {calls} FROM {table} t WHERE {on} GROUP BY {keys}",
         "SELECT {key} AS k, {call} AS c FROM {table} t WHERE {on} AND k IS NOT 2 GROUP BY k "
         "HAVING c IS NOT 1 ORDER BY c DESC, 1 LIMIT 7",
         "SELECT {calls}, count(DISTINCT x) FROM {table} t WHERE {on}",
         "SELECT {key}, rank() OVER (ORDER BY {call}) FROM {table} t WHERE {on} GROUP BY 1",
         "SELECT count(*), max(c) FROM (SELECT {key} AS k, {call} AS c FROM {table} t WHERE {on} "
         "GROUP BY {keys}, 1) WHERE k = '1' OR c > 2 GROUP BY k IS NULL",
         "WITH g AS (SELECT {key} AS k, {call} AS c FROM {table} t WHERE {on} GROUP BY 1) "
         "SELECT * FROM g UNION ALL SELECT count(*), k FROM g GROUP BY k ORDER BY 1, 2")
TABLES = ("mixed", "LATEST(mixed)", "TUMBLE(mixed, _timestamp, 2)",
          "(SELECT m.* FROM mixed m JOIN mixed o ON o.y = m.x AND o._offset < 9)")


class GroupTest(joins.JoinCase):
    memory = "32mib"

    def check(self, query):
        """A collation anywhere in a statement leaves its groups to SQLite."""
        hashed, plain = (self.sql(query.replace("$on", on), stats=True)
                         for on in ("1", "1 COLLATE BINARY"))
        self.assertEqual((hashed.columns, hashed.text.splitlines()[:-1], hashed.error),
                         (plain.columns, plain.text.splitlines()[:-1], plain.error), query)
        return hashed

    def test_random_groupings_give_the_same_bytes(self):
        chance = random.Random(SEED)
        self.make_topic(2, name="mixed")
        for step in range(10):
            self.append("mixed", [(b"%d" % (chance.randrange(20) * 2 + step % 2),
                                   {"x": chance.choice(VALUES), "y": chance.choice(VALUES),
                                    "r": chance.random() * 3, "n": {"z": chance.choice(VALUES)}})
                                  for _ in range(20)], step % 2, 1000 + step)
        row_count = 0
        for _ in range(ROUNDS):
            row_count += len(self.check(chance.choice(FORMS).format(
                keys=", ".join(chance.sample(KEYS, chance.choice((1, 2)))), key=chance.choice(KEYS),
                calls=", ".join(chance.sample(CALLS, 3)), call=chance.choice(CALLS),
                table=chance.choice(TABLES), on="$on")).rows)
        self.assertGreater(row_count, 5 * ROUNDS)
        plan = self.sql("EXPLAIN SELECT x, count(*) FROM mixed GROUP BY x", dialect="postgres").text
        self.assertIn("CO-ROUTINE", plan)

    def test_groups_and_values_beyond_the_memory(self):
        rows = ("(SELECT value % 60000 AS k, value * 0.1 AS r, printf('%30d', value) AS s "
                "FROM generate_series(1, 150000))")
        for key in "k", "k % 3":
            answer = self.check(
                "SELECT count(*), sum(n), total(r), sum(d), sum(length(m)), max(m) FROM (SELECT "
                f"count(*) AS n, sum(r) AS r, count(DISTINCT s) AS d, max(s) AS m FROM {rows} "
                f"WHERE $on GROUP BY {key})")
            self.assertEqual(answer.rows[0]["sum(d)"], 150000)


class LatestTest(joins.JoinCase):
    def test_a_repeated_scan_reads_only_from_the_first_newest_record(self):
        chance, rows = random.Random(SEED), {}
        self.make_topic(2, name="state")
        for step in range(12):
            pairs = [(b"%d" % (chance.randrange(50) * 2 + step % 2), {"v": chance.random()})
                     for _ in range(1000)]
            self.append("state", pairs, step % 2, 1000 + step)
            rows.update((key.decode(), value["v"]) for key, value in pairs)
            self.assertEqual(self.scan()[0], rows)
        self.assertLessEqual(self.scan()[1], 2000)
        # Only the timestamps decide between the partitions of a key.
        self.append("state", [(b"0", {"v": -1})], 1, 5)
        self.append("state", [(b"2", {"v": -2})], 1, 5000)
        self.assertEqual(self.scan()[0], {**rows, "2": -2})

    def scan(self):
        answer = self.sql("SELECT _key, v FROM LATEST(state)", stats=True)
        found = {row["_key"]: row["v"] for row in answer.rows}
        self.assertEqual(len(found), len(answer.rows))
        return found, answer.end["records"]


if __name__ == "__main__":
    unittest.main()
