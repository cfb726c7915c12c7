"""Long and large queries take turns, and delay no short query or subscription."""
# SPDX-License-Identifier: Apache-2.0
import base64
import concurrent.futures
import http.client
import json
import select
import socket
import statistics
import time
import unittest

from lib import batch
from lib import case
from lib import measure
from lib import postgres
from lib import sql

NUMBERS = "generate_series(1, 100000000)"
COMPUTES = f"SELECT sum(a.value % 7 + b.value) FROM {NUMBERS} a, {NUMBERS} b"
# It repeats a sort that is large enough to need a grant, and so never fills the disk.
SORTS = ("SELECT sum((SELECT count(*) FROM (SELECT printf('%200d', b.value + a.value) "
         f"FROM generate_series(1, 50000) b GROUP BY 1))) FROM {NUMBERS} a")
ENDLESS = f"SELECT printf('%2000d', value) FROM {NUMBERS}"
# Its sort is in memory until the last row has been read.
SORTED = "SELECT printf('%2000d', value) AS v FROM generate_series(1, 3000) ORDER BY 1 DESC"
QUERIES_MAX = 64
WAITING_MAX = 1000
TIMEOUT_S = 60 * case.SLOWER


class FairnessTest(sql.SqlCase):
    kafka = "log.retention.ms: -1"
    memory = "512m"

    def stream(self, text):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/sql", json.dumps({"sql": text}))
        response = client.getresponse()
        self.addCleanup(response.close)
        self.assertEqual(response.status, 200)
        return map(json.loads, response)

    def occupy(self, text):
        """Starts an endless query, whose first row shows that it is running."""
        self.assertEqual(next(self.stream("SELECT 0 AS n UNION ALL " + text)), {"n": 0})

    def put(self, client, topic, number):
        record = (b"k", json.dumps({"id": number}).encode(), ())
        self.assertEqual(client.produce(topic, 0, batch.build([record], 1000 + number))[0], 0)

    def test_lookups_and_subscriptions_answer_beside_eight_long_queries(self):
        self.make_topic(1, name="live")
        client = self.raw()
        self.put(client, "live", 0)
        subscribers = [self.stream("SUBSCRIBE live") for _ in range(6)]
        self.assertEqual([next(rows)["id"] for rows in subscribers], [0] * 6)
        for text in [COMPUTES, SORTS] * 4:
            self.occupy(text)
        changes, lookups = [], []
        for number in range(1, 21):
            self.put(client, "live", number)
            start = time.monotonic()
            self.assertEqual([next(rows)["id"] for rows in subscribers], [number] * 6)
            changes.append(time.monotonic() - start)
            start = time.monotonic()
            self.assertEqual(self.rows("SELECT id FROM LATEST(live) WHERE _key = 'k'"),
                             [{"id": number}])
            lookups.append(time.monotonic() - start)
        self.assertIn("id", next(self.stream("SUBSCRIBE live")))
        measure.below(statistics.median(changes), 0.1, f"changes: {sorted(changes)}")
        measure.below(statistics.median(lookups), 0.1, f"lookups: {sorted(lookups)}")

    def test_a_finite_query_ends_beside_endless_ones(self):
        for _ in range(4):
            self.occupy(COMPUTES)
        self.assertEqual(self.rows("SELECT sum(value) AS n FROM generate_series(1, 2000000)"),
                         [{"n": 2000001000000}])


class SortsTest(sql.SqlCase):
    memory = "512m"

    def test_the_largest_number_of_sorts_does_not_run_out_of_memory(self):
        text = ("SELECT count(*) AS n FROM "
                "(SELECT printf('%2000d', value) FROM generate_series(1, 10000) GROUP BY 1)")
        with concurrent.futures.ThreadPoolExecutor(QUERIES_MAX) as pool:
            for answer in pool.map(self.sql, [text] * QUERIES_MAX):
                self.assertEqual((answer.rows, answer.error), ([{"n": 10000}], None))


class PanelsCase(sql.SqlCase):
    memory = "512MiB"
    user = None

    def login(self, user):
        return {"Authorization": "Basic " + base64.b64encode(f"{user}:p".encode()).decode()
                } if user else {}

    def post(self, body, headers=None):
        return super().post(body, self.login(self.user))

    def send(self, path, body, user=None):
        """Returns a connection whose response has not been read."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        client.request("POST", "/api/v1/" + path, json.dumps(body), self.login(user))
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        return client

    def panels(self, texts, user=None):
        return self.send("panels", {"queries": [{"sql": text} for text in texts]}, user)

    def statuses(self, client):
        with client.getresponse() as response:
            return [json.loads(line)[1]["status"] for line in response if b',{"status"' in line]


class QueueTest(PanelsCase, postgres.PostgresCase):
    def test_ten_times_as_many_queries_as_places_wait_on_every_port(self):
        cursors = [self.client() for _ in range(QUERIES_MAX)]
        for client in cursors:
            self.assertIn("C:FETCH 1", client.ask(postgres.query(
                f"BEGIN; DECLARE c CURSOR FOR {ENDLESS}; FETCH c")))
        sessions = [self.client() for _ in range(141)]
        for client in sessions:
            client.send(postgres.query("SELECT 7"))
        requests = [self.send("sql", {"sql": "SELECT 7 AS n"}) for _ in range(300)]
        boards = [self.panels(["SELECT 7"] * 100) for _ in range(2)]
        cancelled = sessions.pop()
        case.eventually(  # the request has no effect before the server has read the query
            lambda: cancelled.cancel() or select.select([cancelled.socket], [], [], 0)[0],
            TIMEOUT_S, 0.05)
        self.assertIn("57014", cancelled.ask()[0])
        for client in cursors:
            client.close()
        for client in sessions:
            self.assertIn("D:7", client.ask())
        self.assertEqual({client.getresponse().read() for client in requests}, {b'{"n":7}\n'})
        self.assertEqual([self.statuses(client) for client in boards], [[200] * 100] * 2)

    def test_idle_cursors_without_a_login_leave_room_for_other_clients(self):
        for client in [self.client() for _ in range(QUERIES_MAX)]:
            self.assertIn("C:FETCH 1", client.ask(postgres.query(
                f"BEGIN; DECLARE c CURSOR FOR {ENDLESS}; FETCH c")))
        busy = self.rows(f"SELECT client FROM sys.workload WHERE running = {QUERIES_MAX}")
        self.assertEqual(busy, [{"client": "127.0.0.1 postgres"}])

    def test_sorts_wait_for_the_memory_of_unread_results(self):
        boards = [self.panels([SORTED] * 15) for _ in range(4)]
        with concurrent.futures.ThreadPoolExecutor(len(boards)) as pool:
            self.assertEqual(list(pool.map(self.statuses, boards)), [[200] * 15] * 4)


class UsersTest(PanelsCase):
    user = "admin"
    kafka = """super.users: "User:admin", anonymous: true"""
    settings = "authorization { users: [%s] }" % ", ".join(
        f"{{ user: {name}, password: p }}" for name in ("admin", "slow"))

    def until(self, condition):
        text = "SELECT * FROM sys.workload WHERE user = 'slow'"
        case.eventually(lambda: self.rows(f"{text} AND {condition}"), TIMEOUT_S, 0.05,
                        what=lambda: self.rows(text))

    def tearDown(self):
        self.doCleanups()
        case.eventually_equal(lambda: self.rows("SELECT user FROM sys.workload"),
                              [{"user": "admin"}], TIMEOUT_S, 0.05)
        super().tearDown()

    def assert_served(self):
        self.assertEqual(self.rows(f"SELECT count(v) AS n FROM ({SORTED} LIMIT 9999)"),
                         [{"n": 3000}])

    def test_slow_queries_and_a_full_queue_hold_up_only_their_user(self):
        self.panels([COMPUTES, SORTS] * (QUERIES_MAX // 2), "slow")
        self.until(f"running = {QUERIES_MAX}")
        for _ in range(WAITING_MAX // 100):
            self.panels(["SELECT 1"] * 100, "slow")
        self.until(f"queued = {WAITING_MAX}")
        for _ in range(10 * WAITING_MAX // 100):
            self.assertEqual(self.statuses(self.panels(["SELECT 1"] * 100, "slow")), [503] * 100)
        self.assert_served()

    def test_unread_results_hold_up_only_their_user(self):
        self.panels([SORTED] * 100, "slow")
        self.until("unread_size > 20000000 AND waiting > 0 AND queued > 0")
        self.assert_served()

    def test_live_panels_leave_room_for_queries_and_for_other_users(self):
        live = f'SELECT _value FROM "{self.make_topic()}" EMIT CHANGES'
        for _ in range(128):
            self.panels([live] * 4, "slow")
        self.until("subscriptions = 512 AND threads = 0")
        self.assertEqual(self.panels([live], "slow").getresponse().status, 503)
        self.assertEqual(self.statuses(self.panels(["SELECT 1"], "slow")), [200])
        self.panels([live], "admin")
        case.eventually(lambda: self.rows("SELECT 1 FROM sys.workload WHERE subscriptions = 1"),
                        TIMEOUT_S)
        self.assert_served()


if __name__ == "__main__":
    unittest.main()
