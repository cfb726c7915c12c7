"""A test case that runs continuous queries on the members of a cluster."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import time
import unittest

from lib import case
from lib import sql

WAIT_S = 60 * case.SLOWER
START_MS = int(time.time()) // 3 * 3000 - 3_600_000
TRANSACTIONS, STATE = "__transaction_state", "__queries.state."
COPY = "SELECT id, shop FROM orders WHERE id % 3 > 0"
SUMS = "SELECT shop, count(*) AS n, sum(id) AS total FROM orders GROUP BY shop"


def order(number):
    return json.dumps({"id": number, "shop": f"s{number % 7}", "ts": START_MS + number * 100})


def in_order(rows):
    return sorted(rows, key=lambda row: json.dumps(row, sort_keys=True))


class QueryCase(unittest.TestCase):
    """Sends statements to members, and waits for their results."""

    def ask(self, member, statement):
        client = http.client.HTTPConnection("127.0.0.1", member.http_port, timeout=WAIT_S)
        try:
            client.request("POST", "/api/v1/sql", json.dumps({"sql": statement}))
            return sql.Answer(client.getresponse())
        finally:
            client.close()

    def rows(self, member, statement):
        answer = self.ask(member, statement)
        self.assertEqual((answer.status, answer.error), (200, None), statement)
        return answer.rows

    def until(self, ask, wanted):
        last = []

        def is_so():
            last[:] = [ask()]
            return wanted(last[0])
        case.eventually(is_so, WAIT_S, 0.1, what=last)
        return last[0]

    def status(self, member, name, **wanted):
        """Waits until the query's row in sys.queries has these values, and returns the row."""
        return self.until(
            lambda: self.ask(member, f"SELECT * FROM sys.queries WHERE name = '{name}'").rows,
            lambda rows: rows and wanted.items() <= rows[0].items())[0]

    def assert_equal_to(self, member, view, select):
        """Waits until the view has as many rows as the ad-hoc query, and the same ones."""
        wanted = self.until(lambda: self.ask(member, select), lambda answer: not answer.error).rows
        self.assertTrue(wanted)
        found = []

        def is_same():
            found[:] = self.ask(member, f"SELECT {', '.join(wanted[0])} FROM {view}").rows
            return in_order(found) == in_order(wanted)
        if not case.within(is_same, WAIT_S, 0.1):
            self.assertEqual(len(found), len(wanted))
            self.assertEqual(in_order(found), in_order(wanted))
