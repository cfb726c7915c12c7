"""Ad-hoc joins and subqueries on equalities take linear time, and return what plain loops do."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import random
import unittest

from lib import case
from lib import measure
from lib.sql_cases.joins import JoinCase

ROUNDS = int(os.environ.get("LEAT_JOIN_ROUNDS", "150"))
SEED = int(os.environ.get("LEAT_JOIN_SEED", "1"))
VALUES = (None, 0, 1, 1.0, "1", "01", 2, 2.5, "2.5", True, "a", "A", "", [1], {"x": 1}, 2**53 + 1)
SIDES = ("{}.x", "{}.y", "{}._key", "{}.n.z", "lower({}.x)", "{}.y + 1", "CAST({}.x AS TEXT)",
         "CAST({}.y AS INTEGER)", "coalesce({}.x, 1)", "{}._timestamp", "{}._partition")
FILTERS = ("b.x = 1", "b.y = 'a'", "b._key = '1'", "b.x = :p", "b._partition = 1", "b._offset > 5",
           "b._offset < a._offset", "b._timestamp >= a._timestamp", "b._timestamp > 1002",
           "b._offset BETWEEN a._offset - 1 AND a._offset + 1",
           "(b.x = a.y AND b.y = 1 OR a.x = 2 AND b.x = a.y)", "(b.x = a.y OR b.y = a.y)")
GROUPS = "SELECT user_id AS id FROM clicks GROUP BY 1"
BUYERS = "SELECT user_id FROM clicks GROUP BY 1"
TABLES = ("two", "one", "LATEST(two)", "(SELECT * FROM two WHERE y IS NOT 2)")
FORMS = ("SELECT a._partition, a._offset, b._offset, b.x FROM one a CROSS JOIN {table} b ON {on}",
         "SELECT a._partition, a._offset, b._offset, b.n FROM one a LEFT JOIN {table} b ON {on}",
         "SELECT a._partition, a._offset, b._offset, b.y FROM one a FULL JOIN {table} b ON {on}",
         "SELECT a.x, (SELECT group_concat(b._offset) FROM {table} b WHERE {on}) AS s FROM one a",
         "SELECT a.x FROM one a WHERE NOT EXISTS (SELECT 1 FROM {table} b WHERE {on})",
         "SELECT a.x, (SELECT b._offset FROM {table} b WHERE {on} ORDER BY b._offset DESC LIMIT 1) "
         "AS s FROM one a")
STORED = ("{}", "(SELECT id FROM {} GROUP BY id)", "(SELECT DISTINCT id FROM {})",
          "(SELECT * FROM {} LIMIT 9000)", "(SELECT id FROM {0} UNION SELECT id FROM {0})")
BESIDE_KEY = (
    "SELECT b.id FROM names a JOIN {} b ON b.id = a._key",
    "SELECT * FROM {} b, LATEST(names) a WHERE a._key = b.id",
    "SELECT b.id FROM names a LEFT JOIN {} b ON b.id = a._key",
    "SELECT b.id FROM {} b RIGHT JOIN LATEST(names) a ON a._key IS b.id",
    "SELECT * FROM (SELECT _key FROM names GROUP BY 1) a CROSS JOIN {} b ON b.id = a._key",
    "WITH b AS MATERIALIZED (SELECT id FROM {}) SELECT id FROM b "
    "WHERE id IN (SELECT _key FROM names)",
    "WITH b AS MATERIALIZED (SELECT id FROM {}) SELECT id FROM b "
    "WHERE EXISTS (SELECT 1 FROM names a WHERE a._key = b.id)",
    "SELECT id FROM {} WHERE id IN (SELECT _key FROM names)",
    "SELECT id FROM {} b WHERE id = (SELECT _key FROM names WHERE _key = b.id)",
    "SELECT id FROM {} b WHERE (SELECT _key FROM names WHERE _key = b.id || '') = id",
    "SELECT n AS id FROM names JOIN (SELECT id AS n FROM {}) b ON n IS NOT DISTINCT FROM _key",
    "WITH RECURSIVE r(id, n) AS (SELECT id, 0 FROM {} UNION ALL SELECT r.id, 1 FROM r "
    "JOIN (SELECT DISTINCT _key FROM names) a ON a._key = r.id WHERE n = 0) "
    "SELECT id FROM r WHERE n",
    "WITH j AS MATERIALIZED (SELECT b.id FROM {} b JOIN names a ON b.id = a._key) SELECT id FROM j")


class SameRowsTest(JoinCase):
    def test_random_joins_equal_the_same_conditions_in_a_loop(self):
        chance = random.Random(SEED)
        for topic in "one", "two":
            self.make_topic(2, name=topic)
            for step in range(12):
                self.append(topic, [(chance.choice((None, b"1", b"01", b"a", b"2", b"\0")),
                                     {"x": chance.choice(VALUES), "y": chance.choice(VALUES),
                                      "n": {"z": chance.choice(VALUES)}}) for _ in range(4)],
                            step % 2, 1000 + chance.randrange(5))
        row_count = 0
        for _ in range(ROUNDS):
            terms = [f"{chance.choice(SIDES).format('b')} {chance.choice(('=', '=', '=', 'IS'))} "
                     f"{chance.choice(SIDES).format('a')}" for _ in range(chance.choice((1, 1, 2)))]
            terms += chance.sample(FILTERS, chance.choice((0, 0, 1, 2)))
            chance.shuffle(terms)
            form, table = chance.choice(FORMS), chance.choice(TABLES)
            params = {"p": 1} if "b.x = :p" in terms else {}
            # No topic sees the conditions inside a CASE.
            fast, plain = (self.sql(form.format(table=table, on=on), params=params) for on in (
                " AND ".join(terms), f"CASE WHEN {' AND '.join(terms)} THEN 1 END"))
            self.assertIsNone(plain.error, terms)
            # SQLite stores a subquery of an outer join, and its own index has another order.
            order = sorted if table not in ("one", "two") and "CROSS" not in form else list
            self.assertEqual(order(fast.text.split()), order(plain.text.split()),
                             (form, table, terms))
            row_count += len(fast.rows)
        self.assertGreater(row_count, 20 * ROUNDS)

    def test_a_stored_side_keeps_its_conversions(self):
        self.make_topic(1, name="keyed")
        self.append("keyed", [(b"01", {"id": value}) for value in (1, "1", 1.5, "x")])
        for on, count in ("CAST(b.id AS INTEGER) = a._key", 3), ("b.id = a._key", 2):
            for join in "LEFT", "FULL":
                self.assertEqual(self.rows(
                    f"SELECT count(b._offset) AS n FROM keyed a {join} JOIN (SELECT * FROM keyed "
                    f"WHERE id IS NOT 2) b ON {on} WHERE a._offset + 0 = 0"), [{"n": count}], on)

    def test_a_field_beside_a_key_keeps_its_strings(self):
        ids = (1, "1", 1.5, "1.5", "2", "x")
        self.make_topic(1, name="names")
        self.append("names", [(key, {"tag": 0}) for key in (b"1", b"1.5", b"x")])
        # The sample of the second topic has only numbers.
        for topic, later in ("mixed", 0), ("older", 5000):
            self.make_topic(1, name=topic)
            self.append(topic, [(None, {"id": value}) for value in (*ids, *[7] * later)])
            for side, query in itertools.product(STORED, BESIDE_KEY):
                with self.subTest(topic=topic, side=side, query=query):
                    rows = self.rows(query.format(side.format(topic)))
                    self.assertCountEqual([repr(row["id"]) for row in rows],
                                          [repr(value) for value in ids if value != "2"])
        for keys in "names", "(SELECT _key FROM names GROUP BY _key)":
            self.assertCountEqual(
                self.rows(f"SELECT _key AS k FROM {keys} WHERE _key IN (SELECT id FROM mixed)"),
                [{"k": key} for key in ("1", "1.5", "x")])

    def test_an_expression_may_fail_for_records_that_the_query_leaves_out(self):
        self.make_topic(1, name="codes")
        self.append("codes", [(None, {"n": n, "doc": "{" if n == 3 else str(n)}) for n in range(6)])
        self.assertEqual(self.rows(
            "SELECT count(*) AS n FROM codes a CROSS JOIN codes b "
            "WHERE b.n <> 3 AND json_extract(b.doc, '$') = a.n + 0"), [{"n": 5}])


class LinearTest(JoinCase):
    """A loop over all pairs would take minutes."""

    users = 20_000

    def test_each_form_reads_its_topics_a_few_times(self):
        count = self.users
        for name in "users", "orders", "clicks":
            self.make_topic(1, name=name)
        self.append("users", [(str(n).encode(), {"id": n, "tenant": 1, "email": f"u{n}@x.test",
                                                 "country": ("DE", "SE")[n % 2], "pad": "x" * 200})
                              for n in range(count)])
        for name in "orders", "clicks":
            self.append(name, [(None, {"tenant": 1, "user_id": n, "buyer": {"id": n},
                                       "email": f"U{n}@x.test"}) for n in [*range(count)] * 2])
        for rest, share in (
                ("orders o JOIN users u ON u.id = o.user_id WHERE u.country = 'DE'", 1),
                ("orders o JOIN users u ON u.tenant = o.tenant AND u.id = o.user_id", 2),
                ("orders o JOIN users u ON u.id IS o.user_id AND u._timestamp > 5", 2),
                ("orders o JOIN LATEST(users) u ON u.id = o.user_id AND u.tenant = :one", 2),
                ("users u LEFT JOIN orders o ON u.id = o.buyer.id", 2),
                ("orders o JOIN users u ON lower(u.email) = lower(o.email)", 2),
                ("orders o JOIN users u ON u.id = o.user_id AND u.pad <> o.email", 2),
                ("(SELECT user_id, lower(email) AS e FROM orders) o JOIN "
                 "(SELECT id, lower(email) AS e FROM users) u ON u.e = o.e", 2),
                ("(SELECT lower(email) AS e FROM orders) o JOIN "
                 "(SELECT lower(email) AS e FROM users) u USING (e)", 2),
                ("orders o, clicks c, users u WHERE u.id = o.user_id AND u.id = c.user_id + 0 "
                 "AND o.tenant = :one AND c.tenant = :one", 4),
                ("orders o, users u WHERE u.id = o.user_id AND u.country = 'DE' "
                 "OR u.id = o.user_id AND o.user_id < 0", 1),
                ("orders o, clicks c, users u WHERE c.tenant = o.tenant AND u.id = o.user_id "
                 "AND c.user_id = u.id", 4),
                ("orders o RIGHT JOIN LATEST(users) u ON u.id = o.user_id", 2),
                (f"LATEST(users) a FULL JOIN ({GROUPS}) c USING (id)", 1),
                (f"users u LEFT JOIN (SELECT id, rank() OVER (ORDER BY id) FROM ({GROUPS})) c "
                 "ON c.id = u.id WHERE c.id IS NULL OR c.id >= 0", 1),
                ("orders o LEFT JOIN LATEST(users) u ON lower(u.email) = lower(o.email)", 2),
                (f"orders o RIGHT JOIN generate_series(1, {count}) g ON g = o.user_id + 1", 2),
                ("clicks c JOIN (SELECT u.id FROM orders o LEFT JOIN LATEST(users) u "
                 "ON u.id = o.user_id) j ON j.id = c.user_id", 4),
                (f"LATEST(users) u JOIN ({BUYERS}) c ON c.user_id = u._key", 1),
                (f"users u LEFT JOIN ({BUYERS}) c ON c.user_id = u._key", 1),
                ("users u WHERE (SELECT n FROM (SELECT user_id, count(*) AS n FROM clicks "
                 "GROUP BY 1) c WHERE c.user_id = u._key) = 2", 1),
                (f"(SELECT _key FROM users GROUP BY 1) u, ({BUYERS}) c WHERE user_id = u._key", 1),
                ("users u WHERE NOT EXISTS (SELECT * FROM orders o WHERE o.tenant = u.tenant "
                 "AND o.buyer.id = u.id + 0.5)", 1),
                ("orders o WHERE (SELECT p._offset FROM orders p WHERE p.user_id = o.user_id AND "
                 "p._offset < o._offset ORDER BY p._offset DESC LIMIT 1) >= 0", 1)):
            with self.subTest(rest):
                answer = self.sql("SELECT count(*) AS n FROM " + rest, stats=True,
                                  params={"one": 1} if ":one" in rest else {})
                self.assertEqual((answer.rows, answer.error), ([{"n": share * count}], None))
                self.assertLess(answer.end["records"], 15 * count)
                self.assertLess(answer.end["milliseconds"], 15000 * case.SLOWER)
                measure.below(answer.end["milliseconds"], 3000, "milliseconds")


class SpilledTest(LinearTest):
    """The largest hash tables do not fit in their eighth of the memory."""

    memory = "32mib"


if __name__ == "__main__":
    unittest.main()
