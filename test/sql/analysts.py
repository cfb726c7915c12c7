"""PostgreSQL's forms for reports: DISTINCT ON, grouping sets, percentiles, series and JSON."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib.sql_cases import corrected

SALES = [{"shop": shop, "item": item, "n": n, "doc": {"tags": tags, "at": {"n": n}}}
         for shop, item, n, tags in (("a", "x", 1, ["p"]), ("a", "y", 2, ["p", "q"]),
                                     ("b", "x", 4, []), ("b", "x", 8, ["q"]), (None, "y", 16, []))]


class AnalystsTest(corrected.CorrectedCase):
    is_filled = False

    def setUp(self):
        super().setUp()
        if not AnalystsTest.is_filled:
            self.fill("sales", "shop TEXT, item TEXT, n INT, doc JSON", SALES)
        AnalystsTest.is_filled = True

    def gives(self, query, wanted):
        for dialect in corrected.DIALECTS:
            self.assertEqual(self.values(query, dialect=dialect), wanted, (dialect, query))

    def refuses(self, query, words):
        self.assertIn(words, self.sql(query).error["message"], query)

    def test_distinct_on_keeps_the_first_row_of_each_key(self):
        self.gives("SELECT DISTINCT ON (item) n FROM sales ORDER BY item, n DESC", [(8,), (16,)])
        self.gives("SELECT DISTINCT ON (1) item AS i, sum(n) AS s FROM sales GROUP BY i, shop "
                   "ORDER BY i DESC, s LIMIT 1", [("y", 2)])
        self.gives("SELECT n FROM (SELECT DISTINCT ON (shop, item) * FROM sales "
                   "ORDER BY shop, item, _offset DESC) s ORDER BY n", [(1,), (2,), (8,), (16,)])
        self.refuses("CREATE MATERIALIZED VIEW no AS SELECT DISTINCT ON (item) n FROM sales",
                     "row_number()")

    def test_grouping_sets(self):
        self.gives("SELECT shop, s.item, sum(n), grouping(shop, item) AS g FROM sales s "
                   "WHERE n < 16 GROUP BY ROLLUP (shop, item) ORDER BY g, 1, 2",
                   [("a", "x", 1, 0), ("a", "y", 2, 0), ("b", "x", 12, 0), ("a", None, 3, 1),
                    ("b", None, 12, 1), (None, None, 15, 3)])
        self.gives("SELECT count(*) FROM (SELECT 1 FROM sales GROUP BY CUBE (shop, item)) c",
                   [(4 + 3 + 2 + 1,)])
        self.gives("SELECT coalesce(upper(item), 'all') AS i, count(item) AS c FROM sales "
                   "GROUP BY GROUPING SETS ((item), ()) HAVING item IS NULL OR item = 'x' "
                   "EXCEPT SELECT 'no', 0 ORDER BY c", [("X", 3), ("all", 5)])
        self.refuses("SELECT rank() OVER (ORDER BY sum(n)) FROM sales GROUP BY ROLLUP (shop)",
                     "around the grouped one")
        self.refuses("SELECT 1 FROM sales GROUP BY CUBE (n, n, n, n, n, n, n)", "at most 64")
        self.refuses("CREATE MATERIALIZED VIEW no AS SELECT sum(n) FROM sales "
                     "GROUP BY ROLLUP (shop)", "UNION ALL")

    def test_within_group(self):
        self.gives("SELECT percentile_cont(0.125) WITHIN GROUP (ORDER BY n) AS a, "
                   "percentile_cont(0.125) WITHIN GROUP (ORDER BY n DESC) AS b, "
                   "percentile_disc(0.21) WITHIN GROUP (ORDER BY n) AS c, "
                   "listagg(item, '') WITHIN GROUP (ORDER BY n DESC) AS d FROM sales",
                   [(1.5, 12, 2, "yxxyx")])
        self.refuses("SELECT mode() WITHIN GROUP (ORDER BY n) FROM sales", "count(*)")

    def test_a_series_of_times_fills_gaps(self):
        self.gives("SELECT hour, count(n) FROM generate_series(TIMESTAMP '1970-01-01', "
                   "'1970-01-01 01:30', INTERVAL '1' HOUR) AS hour LEFT JOIN db.public.sales s "
                   "ON date_trunc('hour', s._timestamp) = hour GROUP BY 1 ORDER BY 1",
                   [("1970-01-01T00:00:00.000Z", 5), ("1970-01-01T01:00:00.000Z", 0)])
        self.gives("SELECT count(value) FROM generate_series(now() - INTERVAL '1' DAY, now(), "
                   "'30 minutes')", [(49,)])
        self.refuses("SELECT * FROM generate_series(now(), now(), '1 month')", "date_add")

    def test_json_operators_and_functions(self):
        self.check("n", """sales WHERE doc @> '{"tags": ["q"], "at": {}}'""", [2, 8], 5)
        self.check("n", """sales WHERE '"p"' <@ (doc -> 'tags') AND doc ? 'at'""", [1, 2], 5)
        self.check("doc #>> '{tags, -1}'", "sales", ["p", "q", None, "q", None], 5)
        self.gives("SELECT jsonb_typeof(doc #> ARRAY['at', 'n']), json_extract_path(doc, 'no'), "
                   "jsonb_build_object('k', json_build_array(n, to_jsonb(item))) FROM sales "
                   "WHERE n = 1", [("number", None, '{"k":[1,"x"]}')])
        self.gives("SELECT json_agg(n ORDER BY n DESC) FILTER (WHERE n < 3) AS a, "
                   "jsonb_agg(n) FILTER (WHERE n < 0) AS b, "
                   "json_object_agg(item, n) FILTER (WHERE n < 3) AS c FROM sales",
                   [("[2,1]", None, '{"x":1,"y":2}')])

    def test_documents_are_equal_by_their_value(self):
        docs = [{"a": 1, "b": [2.0]}, {"b": [2], "a": 1}, {"a": "1", "b": [2]}]
        self.fill("docs", "n INT, j JSON", [{"n": n, "j": j} for n, j in enumerate(docs)])
        for expression, rest, wanted in (
                ("n", """docs WHERE j = '{"b":[2e0],"a":1}'""", [0, 1]),
                ("n", """docs WHERE j -> 'b' IN ('[2.00]', '3') AND j['a'] <> '"1"' """, [0, 1]),
                ("n", "docs WHERE j IN (SELECT j FROM docs WHERE n = 1)", [0, 1]),
                ("count(*)", "docs a JOIN docs b ON a.j = b.j", [5]),
                ("count(DISTINCT j)", "docs", [2]),
                ("count(*)", "(SELECT DISTINCT * FROM (SELECT j FROM docs) a) b", [2]),
                ("count(*)", "(SELECT j FROM docs UNION SELECT j FROM docs) a", [2]),
                ("max(c)", "(SELECT j -> 'b' AS b, count(*) AS c FROM docs GROUP BY 1) a", [3]),
                ("max(c)", "(SELECT j ->> 'a' AS a, count(*) AS c FROM docs GROUP BY j) a", [2]),
                ("max(c)", "(SELECT count(*) OVER (PARTITION BY j) AS c FROM docs) a", [2])):
            self.check(expression, rest, wanted, 3, ["postgres"])
        self.assertEqual(self.values("SELECT j -> 'b' AS b, count(*) FROM docs GROUP BY ROLLUP (1) "
                                     "ORDER BY 1", dialect="postgres"), [("[2]", 3), (None, 3)])
        self.refuses("SELECT json_object_agg(shop, n) FROM sales", "must not be NULL")

    def test_a_field_may_hold_a_scalar(self):
        self.fill("scalars", "j JSON", [{"j": j} for j in ("12", 12, True, "x")])
        self.check("jsonb_typeof(j)", "scalars", ["string", "number", "boolean", "string"], 4)
        self.check("jsonb_build_array(j)::text", "scalars", ['["12"]', "[12]", "[true]", '["x"]'],
                   4, ["postgres"])
        self.check("_offset", """scalars WHERE j IN ('"12"', 'true')""", [0, 2], 4, ["postgres"])

    def test_a_scalar_keeps_its_kind_in_sorts_and_views(self):
        values = [None, "1", "true", '{"b":1}', 1, 9, 10, False, True, {"b": 1}]  # as jsonb sorts
        self.fill("wrapped", "doc JSON", [{"doc": {"a": value}} for value in values] + [{}])
        first = self.view("SELECT doc -> 'a' AS j FROM wrapped", 11, "postgres")
        copy = self.view(f"SELECT * FROM {first}", 11, "postgres")
        groups = self.view(f"SELECT j, count(*) AS n FROM {copy} GROUP BY j", 11, "postgres")
        avro = self.view(f"SELECT j FROM {first}", 11, "postgres", ", format = 'avro'")
        for table in (first, copy, groups, avro, f"(SELECT j FROM {first} UNION SELECT NULL) u",
                      f"{first} FULL JOIN {groups} USING (j)"):
            rows = self.values(f"SELECT DISTINCT ON (j) j::text AS t FROM {table} ORDER BY j",
                               dialect="postgres")
            self.assertEqual([text and repr(json.loads(text)) for text, in rows],
                             [*map(repr, values), None], table)
        self.check("j + 1", f"{first} WHERE j > 5 AND j < 99", [10, 11], 11, ["postgres"])
        self.gives(f"SELECT j FROM {first} WHERE _offset IN (1, 4, 8)", [("1",), (1,), (1,)])

    def test_a_source_converts_null_and_spelled_documents(self):
        self.fill("sent", "j JSON, twice AS j * 2",
                  [{"j": j} for j in (None, '{"b":1}', "7", True)])
        self.assertEqual(self.values(
            "SELECT jsonb_typeof(j), max(twice) FROM (SELECT * FROM sent LIMIT 9) s GROUP BY j "
            "ORDER BY min(_offset)", dialect="postgres"),
            [(None, None), ("object", 0), ("string", 14), ("boolean", 2)])

    def test_a_plain_view_of_json_keeps_its_dialect(self):
        self.fill("either", "n INT, j JSON",
                  [{"n": n, "j": j} for n, j in enumerate((True, 1, "x"))])
        for dialect in corrected.DIALECTS:
            self.values(f"CREATE VIEW as_{dialect} AS SELECT n, j, j::text AS t FROM either",
                        dialect=dialect)
        for dialect, kinds in ("sqlite", ["1", "1", "x"]), ("postgres", ["true", "1", '"x"']):
            rows = self.values("SELECT a.t, b.t AS u, a.j::text AS v, b.j = 'x' AS w "
                               "FROM as_sqlite a JOIN as_postgres b USING (n) ORDER BY n",
                               dialect=dialect)
            self.assertEqual(list(zip(*rows, strict=True)),
                             [("1", "1", "x"), ("true", "1", '"x"'), tuple(kinds), (0, 0, 1)])

    def test_a_computed_column_takes_json(self):
        self.fill("derived", "j JSON, k AS j, kind AS jsonb_typeof(k), e AS to_jsonb(j)",
                  [{"j": j} for j in (True, 1, "true", "x")], dialect="postgres")
        self.check("kind", "derived", ["boolean", "number", "string", "string"], 4)
        self.check("upper(k)", "derived", ["1", "1", "TRUE", "X"], 4)
        for name in "k", "e", "greatest(j, 'null')", "nullif(j, '2.0')":
            self.check("_offset", f"derived WHERE {name} = 'true'", [0], 4, ["postgres"])
        self.check("j #>> '{}'", "derived", ["true", "1", "true", "x"], 4, ["postgres"])
        self.check("least(j, '10', '9')::text", "derived", ["9", "1", '"true"', '"x"'], 4,
                   ["postgres"])
        self.check("_offset", "derived WHERE j = 'tr' || 'ue'", [2], 4, ["postgres"])

    def test_null_and_json_keep_their_form(self):
        self.gives("SELECT to_jsonb(shop) IS NULL AS a, to_jsonb(n)::text FROM sales WHERE n = 16",
                   [(1, "16")])
        self.check("'p' <> ALL(doc -> 'none')", "sales WHERE n = 1", [None], 5, ["postgres"])
        for dialect in corrected.DIALECTS:
            view = self.view("SELECT * FROM (SELECT doc -> 'tags' -> 0 AS t, doc -> 'at' AS a "
                             "FROM sales WHERE n = 1) s", 5, dialect)
            (value,), = self.values(f"SELECT _value FROM {view}")
            self.assertEqual(json.loads(value), {"t": "p", "a": {"n": 1}})
            self.assertEqual(self.values(f"""SELECT count(*) FROM {view} WHERE t = '"p"'""",
                                         dialect="postgres"), [(1,)])

    def test_json_stays_json_when_it_is_passed_on(self):
        values = [1, "x", "1", True, None, {"b": 1}, [1], '{"b":1}']
        self.fill("kinds", "n INT, j JSON",
                  [{"n": n, "j": {"a": value}} for n, value in enumerate(values)])
        wanted = [json.dumps([value], separators=(",", ":")) for value in values]
        parts = "(SELECT n, j -> 'a' AS a FROM kinds) k"
        for value in "a", "coalesce(a, a)", "CASE WHEN n >= 0 THEN a END", "to_jsonb(a)":
            self.check(f"json(json_build_array({value}))::text", parts, wanted, len(values))
        for value in ("first_value(j #> '{a}') OVER (PARTITION BY n)",
                      "(SELECT j -> 'a' FROM kinds WHERE n = k.n)"):
            self.gives(f"SELECT json(json_build_array({value})) FROM kinds k ORDER BY n",
                       [(each,) for each in wanted])
        self.gives(f"SELECT json(json_agg(a)) FROM {parts} GROUP BY n ORDER BY n",
                   [(each,) for each in wanted])
        self.gives("SELECT * FROM kinds MATCH_RECOGNIZE (ORDER BY n MEASURES "
                   "json(json_array(A.j, A.j -> 'a')) AS m PATTERN (A B) DEFINE A AS n = 1)",
                   [('[{"a":"x"},"x"]',)])

    def test_a_view_stores_json_that_was_passed_on(self):
        view = self.view("SELECT coalesce(a, a) AS c, CASE WHEN n > 0 THEN a END AS w, "
                         "lag(a, 1, a) OVER (ORDER BY n) AS l, j "
                         "FROM (SELECT n, doc -> 'tags' -> 0 AS a, to_jsonb(item) AS j "
                         "FROM sales WHERE n = 1) s", 5, "postgres")
        (value,), = self.values(f"SELECT _value FROM {view}")
        self.assertEqual(json.loads(value), {"c": "p", "w": "p", "l": "p", "j": "x"})

    def test_a_literal_beside_json_is_json(self):
        self.assertEqual(self.values(
            "SELECT jsonb_build_array(coalesce(jsonb_agg(n), '[]'), coalesce(max(doc), '7'), "
            "coalesce(jsonb_agg(n), 'none')) FROM sales WHERE n < 0", dialect="postgres"),
            [('[[],7,"none"]',)])

    def test_only_an_array_has_a_length(self):
        self.check("jsonb_array_length(doc -> 'tags')", "sales", [1, 2, 0, 1, 0], 5)
        query = "SELECT json_array_length(doc) FROM sales WHERE n = 1"
        self.assertEqual(self.values(query, dialect="sqlite"), [(0,)])
        self.assertIn("array", self.sql(query, dialect="postgres").error["message"])

    def test_aliases_name_keys_and_series(self):
        self.gives("SELECT 1 AS x, count(*) FROM sales GROUP BY ROLLUP (x) ORDER BY 1 NULLS LAST",
                   [(1, 5), (None, 5)])
        self.gives("SELECT item AS x, item AS y FROM sales WHERE n = 1 GROUP BY x, ROLLUP (y) "
                   "ORDER BY 2 NULLS LAST", [("x", "x"), ("x", None)])
        self.gives("SELECT db.public.sales.n FROM db.public.sales WHERE n = 1", [(1,)])
        self.refuses("SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY _timestamp::timestamp) "
                     "FROM sales", "epoch")
        self.gives("SELECT g, g + g.value AS h FROM generate_series(1, 3) g WHERE g > 2", [(3, 6)])

    def test_table_functions_over_json(self):
        mixed = """'["a\\"", true, null, {"k": 1.50}]'"""
        self.gives(f"SELECT value::text, ordinality FROM jsonb_array_elements({mixed}) "
                   "WITH ORDINALITY",
                   [('"a\\""', 1), ("true", 2), ("null", 3), ('{"k": 1.50}', 4)])
        self.gives(f"SELECT * FROM json_array_elements_text({mixed}) e",
                   [('a"',), ("true",), (None,), ('{"k": 1.50}',)])
        self.gives(f"SELECT json_typeof(e), e ->> 'k' IS NULL AS x "
                   f"FROM json_array_elements({mixed}) e WHERE json_typeof(e.value) <> 'string'",
                   [("boolean", 1), ("null", 1), ("object", 0)])
        self.check("t", "sales, jsonb_array_elements_text(doc -> 'tags') t", list("ppqq"), 5)
        self.check("k", "sales, jsonb_object_keys(doc) AS k WHERE n = 1", ["tags", "at"], 5)
        self.check("k || v::text", "sales, jsonb_each(doc -> 'at') e(k, v) WHERE n < 3",
                   ["n1", "n2"], 5)
        self.check("value", "sales LEFT JOIN jsonb_each_text(doc -> 'none') ON true WHERE n = 1",
                   [None], 5)
        self.refuses("SELECT * FROM sales, jsonb_array_elements(doc)", "a JSON array")
        self.refuses("SELECT jsonb_each(doc) FROM sales", "Call it in FROM")


if __name__ == "__main__":
    unittest.main()
