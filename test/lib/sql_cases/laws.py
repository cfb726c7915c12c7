"""A test case that creates a view for each SELECT, and reads what it writes."""
# SPDX-License-Identifier: Apache-2.0
import itertools

from lib.sql_cases import typed


class LawCase(typed.TypedCase):
    numbers = itertools.count()

    def start(self, select, options=""):
        name = f"v{next(self.numbers)}"
        self.rows(f"CREATE MATERIALIZED VIEW {name} WITH (commit = '5ms', idle = 'off', "
                  f"on_error = 'pause'{options}) AS {select}")
        return name

    def written(self, name, count):
        """Returns the values of the view's records, when it has written that many."""
        self.until(name, records_out=count, lag=0, state="running")
        return [typed.exact(row["v"]) for row in
                self.rows(f"SELECT CAST(_raw_value AS TEXT) AS v FROM {name}")]

    def note(self, query):
        answer = self.sql(query, stats=True)
        self.assertEqual((answer.status, answer.error), (200, None), answer.text)
        return answer.end.get("note", "")

    def message(self, select):
        name = f"v{next(self.numbers)}"
        return self.rows(f"CREATE MATERIALIZED VIEW {name} AS {select}")[0]["message"]
