"""A test case with a topic of sales, for plain views and functions."""
# SPDX-License-Identifier: Apache-2.0
from lib import case
from lib.sql_cases import continuous
from lib.sql_cases import corrected

SALES = [{"shop": shop, "n": n, "at": at}
         for shop, n, at in (("a", 1, 1000), ("a", 2, 2500), ("b", 4, 2600), (None, 8, 9000))]


class ViewsCase(corrected.CorrectedCase):
    filled = None

    def setUp(self):
        super().setUp()
        if ViewsCase.filled is not type(self):
            self.fill("sales", "shop TEXT, n INT, at INT", SALES)
        ViewsCase.filled = type(self)

    def run_all(self, *statements, **options):
        for statement in statements:
            self.values(statement, **options)

    def becomes(self, query, wanted):
        """Another node applies a change within a moment."""
        def has_rows():
            answer = self.sql(query)
            return not answer.error and [tuple(row.values()) for row in answer.rows] == wanted
        case.eventually(has_rows, continuous.TIMEOUT_S, what=lambda: self.sql(query).text)
