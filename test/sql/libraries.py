"""Under another SQLite, a stored query either continues with right results or waits."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_NEWER_SQLITE may name a directory with a newer libsqlite3.so.0. Otherwise the installed
# library only reports another version.
import os
import unittest
from unittest import mock

from lib import case
from lib import command
from lib import tiered
from lib.sql_cases import changing
from lib.sql_cases import continuous

OTHER = ({"LD_LIBRARY_PATH": os.environ["LEAT_NEWER_SQLITE"]} if "LEAT_NEWER_SQLITE" in os.environ
         else {"LD_PRELOAD": os.environ["LEAT_VERSION_LIBRARY"]})
COLUMNS = "id INT PRIMARY KEY, shop TEXT, price REAL, paid BOOLEAN, doc JSON"
ROUNDED = "round(price * 1.5, 2)"
# Each view with its only value when the first row is left.
CONTINUING = {
    "total": (f"SELECT shop, sum({ROUNDED}) AS v FROM items WHERE paid GROUP BY shop", 1.5),
    "dearest": (f"SELECT shop, max({ROUNDED}) AS v FROM items GROUP BY shop", 1.5),
    "prices": (f"SELECT {ROUNDED} AS v, count(*) AS n FROM items GROUP BY 1", 1.5),
    "top": (f"SELECT id, {ROUNDED} AS v FROM items ORDER BY v DESC LIMIT 3", 1.5),
    "nested": ("SELECT sum(doc ->> 'user.id') AS v FROM items", 7),
    "names": ("SELECT shop || '-' || id AS v, count(*) AS n FROM Items "
              "WHERE length(shop) < 1.609344 GROUP BY 1", "a-0"),
}
# These also have the operation that the reason must name.
WAITING = {
    "printed": ("SELECT printf('%.1f', price) AS v, count(*) AS n FROM items GROUP BY 1",
                "1.0", "the function printf"),
    "joined": ("SELECT v, count(*) AS n FROM (SELECT shop || price AS v FROM items) GROUP BY v",
               "a1.0", "REAL and TEXT in ||"),
    "texts": ("SELECT max(CAST(price AS TEXT)) AS v FROM items", "1.0", "REAL and TEXT in CAST"),
    "lengths": ("SELECT sum(length(price)) AS v FROM items", 3, "REAL and TEXT in length"),
    "elements": ("SELECT count(*) AS v FROM items, json_each(doc)", 1, "the function json_each"),
    "parsed": ("SELECT sum(shop * 1.0 + 1) AS v FROM items", 1, "REAL and TEXT in *"),
    "cut": ("SELECT max(substr(shop, id + 1)) AS v FROM items", "a", "position in substr"),
    "huge": ("SELECT count(*) AS v FROM items WHERE price < 1e200", 1, "the number 1e200"),
}


class LibraryCase(changing.ChangingCase):
    def fill(self, views):
        self.table("items", COLUMNS)
        self.append("items", 0, [(str(n), {"id": n, "shop": "a", "price": (100 + n) / 100,
                                           "paid": True, "doc": {"user": {"id": 7}}})
                                 for n in range(200)])
        for name, (select, *_) in views.items():
            self.view(name, select)
        for name in views:
            self.until(name, records_in=200, backfilling=0)

    def delete_all_but_one(self):
        self.append("items", 0, [(str(n), None) for n in range(1, 200)])

    def restart_with_other_library(self):
        with mock.patch.dict(os.environ, OTHER):
            self.server.restart()

    def has_only(self, name, value):
        self.becomes(f"SELECT v FROM {name}", [(value,)])

    def waits(self, name, operation):
        case.eventually(lambda: operation in (self.until(name, state="paused")["reason"]),
                        continuous.TIMEOUT_S, what=lambda: self.status(name))


class UpgradeTest(LibraryCase):
    def test_a_query_continues_or_waits(self):
        self.fill(CONTINUING | WAITING)
        self.make_topic(name="events")
        self.view("stateless", "SELECT printf('%d', n) AS v FROM events")
        self.restart_with_other_library()
        self.delete_all_but_one()
        self.append("events", 0, [{"n": 5}])
        self.has_only("stateless", "5")
        for name, (_, value) in CONTINUING.items():
            self.has_only(name, value)
        for name, (_, _, operation) in WAITING.items():
            self.waits(name, operation)

        # Neither of these statements may make the state count as new.
        self.rows("ALTER MATERIALIZED VIEW texts RESUME")
        replace = "CREATE OR REPLACE MATERIALIZED VIEW {} WITH ({}) AS {}"
        self.rows(replace.format("lengths", "commit = '20ms'", WAITING["lengths"][0]))
        self.rows(replace.format("printed", "rebuild = true", WAITING["printed"][0]))
        self.has_only("printed", "1.0")
        for name in "texts", "lengths":
            self.waits(name, WAITING[name][2])

        self.server.restart()
        self.waits("printed", "printf")
        for name in WAITING.keys() - {"printed"}:
            self.has_only(name, WAITING[name][1])

    def test_answers_are_the_same(self):
        select = ("SELECT round(1.005, 2) AS r, '{\"a\":{\"b\":7}}' ->> 'a.b' AS j, "
                  "sum(column1) AS s FROM (VALUES (1e16), (1.0), (1.0), (-1e16))")
        self.addCleanup(self.server.restart)
        self.assertEqual(self.rows(select), [{"r": 1.01, "j": 7, "s": 0}])
        self.restart_with_other_library()
        self.assertEqual(self.rows(select), [{"r": 1.01, "j": 7, "s": 0}])


class ReportTest(LibraryCase):
    def test_healthz_and_doctor_report_a_waiting_query(self):
        self.fill({name: WAITING[name] for name in ("printed", "texts")})
        self.rows("ALTER MATERIALIZED VIEW texts PAUSE")
        self.assertEqual(tiered.warning(self.http_port), "")
        self.restart_with_other_library()
        self.waits("printed", "printf")
        self.assertIn("paused themselves: 1;", tiered.warning(self.http_port))
        said = command.run(self.server.address, "doctor", "--http",
                           f"127.0.0.1:{self.http_port}").out
        self.assertRegex(said, "warning +query printed: .*the function printf")
        self.assertNotIn("query texts", said)


class UnrecordedTest(LibraryCase):
    def test_a_setting_names_the_library_of_earlier_releases(self):
        counted = "SELECT count(*) AS v FROM items"
        self.fill({"total": CONTINUING["total"], "printed": WAITING["printed"],
                   "counted": (counted,)})
        version = self.rows("SELECT sqlite_version() AS v")[0]["v"]
        config = self.server.config
        self.server.config = config + '\nearlier_sqlite: "3.39.4"'
        self.rewrite((b'"library"', b'"unknown"'))
        self.delete_all_but_one()
        self.waits("total", "SQLite 3.39.4")
        self.waits("printed", "printf")
        self.has_only("counted", 1)
        self.server.config = config + f'\nearlier_sqlite: "{version}"'
        self.server.restart()
        self.has_only("printed", "1.0")
        # An earlier release has called the library's round(). Only in 3.40 is that the function
        # with which this server has computed the state.
        self.until("total", state="running", lag=0)
        if version.startswith("3.40."):
            self.has_only("total", 1.5)


if __name__ == "__main__":
    unittest.main()
