"""Random expressions equal their oracle or are refused, and their values have inferred types."""
# SPDX-License-Identifier: Apache-2.0
#
# The oracle of the dialect sqlite is SQLite. That of the dialect postgres is PostgreSQL, whose
# answers to a sample are in expressions.jsonl. compat/sql_expressions.py records them, and compares
# many more.
import json
import unittest

from lib.sql_cases.expressions import RECORDED
from lib.sql_cases.expressions import ExpressionCase
from lib.sql_cases.expressions import SqliteCase


class SqliteTest(SqliteCase):
    def test_a_sample(self):
        self.compare_sample(1, 300)


class PostgresTest(ExpressionCase):
    dialect = "postgres"

    def test_the_recorded_sample(self):
        self.compare(dict(map(json.loads, RECORDED.read_text().splitlines())), 3)


if __name__ == "__main__":
    unittest.main()
