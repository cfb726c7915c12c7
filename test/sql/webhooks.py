"""Sinks into HTTP endpoints, with receivers on loopback, and the alert for a silent device."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hmac
import json
import pathlib
import re
import subprocess
import tempfile
import time
import unittest

from lib import browser
from lib import case
from lib import leatd
from lib import sinks
from lib.sql_cases.webhooks import CLOSE
from lib.sql_cases.webhooks import HANG
from lib.sql_cases.webhooks import KEYS
from lib.sql_cases.webhooks import OPTIONS
from lib.sql_cases.webhooks import Receiver
from lib.sql_cases.webhooks import endpoint_files
from lib.sql_cases.webhooks import numbers_of

WAIT_S = sinks.WAIT_S


class WebhookCase(sinks.SinkCase):
    more = ""

    @classmethod
    def serve(cls, **options):
        cls.receiver = Receiver()
        cls.addClassCleanup(cls.receiver.shutdown)
        files = endpoint_files(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        url = f'url: "http://127.0.0.1:{cls.receiver.server_port}/s3cret?a=1", {files}'
        cls.settings = f"""endpoints {{ hook {{ {url}, users: ["*"] }}
            hasty {{ {url}, users: "*", timeout: "300ms" }}
            pager {{ {url}, users: [ops] }}
            shop {{ {url}, users: [ops], account: SHOP }} }}\n{cls.more}"""
        super().serve(**options)

    def setUp(self):
        super().setUp()
        self.receiver.reset()

    def create(self, more="", select="n", endpoint="hook", verb="CREATE"):
        self.rows(f"{verb} SINK {self.name} INTO {endpoint} WITH ({OPTIONS}{more}) AS "
                  f"SELECT {select} FROM {self.topic}")
        self.addCleanup(self.sql, f"DROP SINK {self.name}")

    def await_numbers(self, numbers):
        case.eventually_equal(self.receiver.numbers, list(numbers), WAIT_S)


class DeliveryTest(WebhookCase):
    def test_requests_are_signed_and_ordered(self):
        self.put(range(100))
        self.create(select="n, n = 1 AS one, 'a\r\nX: y' AS _key")
        self.await_numbers(range(100))
        self.await_status(state="running", lag=0, records_out=100, target_kind="http")
        headers, body, _, path = self.receiver.requests[1]
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        signatures = [base64.b64encode(hmac.digest(key, signed, "sha256")).decode() for key in KEYS]
        self.assertEqual((body, path), (b'{"n":1,"one":true}', "/s3cret?a=1"))
        self.assertEqual(headers["webhook-signature"].split(),
                         [f"v1,{each}" for each in signatures])
        self.assertEqual((headers["authorization"], headers["content-type"], headers["x"]),
                         ("Bearer t0ken", "application/json", None))

    def test_an_outage_is_lag_and_repeats_only_its_request(self):
        self.receiver.fields = {"Location": "/elsewhere"}
        for status, remedy in (503, ""), (404, " Check its url."), (307, " Check its url."):
            self.receiver.decide = lambda body, status=status: 200 if body < b'{"n":3' else status
            if status == 503:
                self.put(range(5))
                self.create()
            self.await_status(state="retrying", reason=(
                f"The endpoint hook has responded with status {status}.{remedy}"))
        self.put(range(5, 9))
        case.eventually(lambda: (self.status()["lag"] or 0) >= 6, WAIT_S, what=self.status)
        self.assertIn("has responded with status 307", self.why())
        self.receiver.decide = lambda _: 200
        self.await_numbers(range(9))
        self.await_status(state="running", lag=0, reason=None)
        self.assertEqual(sum(each[2] == 200 for each in self.receiver.requests), 9)
        self.assertEqual({each[3] for each in self.receiver.requests}, {"/s3cret?a=1"})
        self.assertEqual(len({each[0]["webhook-id"] for each in self.receiver.requests}), 9)
        self.assertNotIn("s3cret", self.server.log.read_text())

    def test_a_hanging_receiver_times_out_and_delays_no_pause(self):
        self.receiver.decide = lambda _: HANG
        self.put([1])
        self.create(endpoint="hasty")
        self.await_status(reason="The endpoint hasty has not responded in time.")
        self.rows(f"ALTER SINK {self.name} PAUSE")
        self.await_status(state="paused")
        self.receiver.decide = lambda _: 200
        self.server.restart()
        self.await_status(state="paused")
        self.assertEqual(self.receiver.numbers(), [])
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_numbers([1])

    def test_refused_rows_follow_on_error(self):
        self.receiver.decide = lambda body: 422 if json.loads(body)["n"] % 10 == 3 else 200
        self.put(range(50))
        self.create(", on_error = 'pause'")
        self.assertIn("status 422: no such no such", self.await_status(state="paused")["reason"])
        self.assertEqual(self.receiver.numbers(), [0, 1, 2])
        # Otherwise RESUME could restart the replaced sink, whose counts are not stored yet.
        self.rows(f"ALTER SINK {self.name} PAUSE")
        self.create(", batch = 7", verb="CREATE OR REPLACE")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_numbers(n for n in range(50) if n % 10 != 3)
        letters = f"""SELECT n, _headers ->> 'Leat-Reason' AS why FROM "{self.name}.dead" """
        case.eventually_equal(lambda: self.sql(letters).rows,
                              [{"n": n, "why": "refused"} for n in range(3, 50, 10)], WAIT_S)
        self.await_status(state="running", dead_letters=5, lag=0)

    def test_a_refused_batch_is_split_and_its_parts_keep_their_ids(self):
        def decide(body):
            numbers = numbers_of(body)
            return (413 if len(numbers) > 5 else 400 if 7 in numbers else
                    503 if 12 in numbers else 200)

        self.receiver.decide = decide
        self.put(range(700))
        self.create(", batch = 20")
        self.await_reason("retrying", "status 503")
        self.server.kill()
        self.receiver.decide = lambda _: 200  # a whole batch would now repeat the accepted parts
        self.server.start()
        self.await_numbers(n for n in range(700) if n != 7)
        self.await_letters("n", [(7,)])
        self.assertEqual(len({headers["webhook-id"] for headers, body, *_ in self.receiver.requests
                              if numbers_of(body) == [10, 11, 12, 13, 14]}), 1)

    def test_a_restart_beside_a_hanging_receiver_shows_no_false_lag(self):
        self.receiver.decide = lambda _: HANG
        self.put([0])
        self.create()
        case.eventually(lambda: self.receiver.requests, WAIT_S)
        self.put(range(1, 10))
        self.server.restart()
        case.eventually(lambda: len(self.receiver.requests) > 1, WAIT_S)
        sent = len(self.receiver.requests)
        # Another node shows the status from before the restart until it has read the new one.
        case.eventually(lambda: self.status()["lag"] in (None, 10), WAIT_S)
        self.assertEqual(len(self.receiver.requests), sent, "the request no longer hangs")

    def test_a_conflict_confirms_only_a_repeated_request(self):
        answers = {1: [500, 409], 2: [409, 200], 3: [409] * 4, 4: [HANG, 409]}
        self.receiver.decide = lambda body: answers.get(numbers_of(body)[0], [200]).pop(0)
        self.put(range(4))
        self.create()
        self.await_letters("n", [(3,)])
        self.await_status(state="running", lag=0)
        self.put([4, 5])
        case.eventually(lambda: answers[4] == [409], WAIT_S)
        self.server.restart()
        self.await_numbers([0, 2, 5])
        self.await_status(state="running", lag=0)
        self.await_letters("n", [(3,)])
        self.assertFalse(any(answers.values()), answers)

    def test_a_conflict_confirms_a_request_whose_kept_connection_was_closed(self):
        """libcurl itself repeats such a request on a new connection."""
        answers = {1: [CLOSE, 409]}
        self.receiver.decide = lambda body: (answers.get(numbers_of(body)[0]) or [200]).pop(0)
        self.put(range(3))
        self.create()
        self.await_status(state="running", lag=0, records_out=3)
        self.assertEqual([status for _, _, status, _ in self.receiver.requests],
                         [200, CLOSE, 409, 200])

    def test_a_receiver_that_is_gone_or_refuses_everything_pauses_the_sink(self):
        self.receiver.decide = lambda _: 410
        self.put(range(30))
        self.create(", batch = 8")
        self.await_reason("paused", "status 410. It wants no further requests.")
        self.assertEqual(len(self.receiver.requests), 1)
        self.receiver.decide = lambda _: 400
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_reason("paused", "has refused 20 consecutive rows")
        self.await_letters("_offset", [])
        self.receiver.decide = lambda body: 200 if {0, 1, 2, 28, 29} >= {*numbers_of(body)} else 400
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_numbers([0, 1, 2, 28, 29])
        self.await_letters("n", [(n,) for n in range(3, 28)])

    def test_retry_after_may_have_a_fraction(self):
        times, statuses = [], [429, 200]
        self.receiver.fields = {"Retry-After": "1.5"}
        self.receiver.decide = lambda _: times.append(time.monotonic()) or statuses.pop(0)
        self.put([1])
        self.create()
        self.await_numbers([1])
        self.assertGreater(times[1] - times[0], 1.4)

    def test_batches_and_raw_values(self):
        self.put(range(25))
        self.create(", batch = 10",
                    "CASE n WHEN 7 THEN 'x' WHEN 8 THEN NULL ELSE _value END AS _value")
        self.await_numbers(n for n in range(25) if n not in (7, 8))
        self.assertEqual([len(json.loads(body)) for body in self.receiver.bodies()], [10, 10, 3])
        self.await_status(dead_letters=2)

    def test_kills_lose_no_row_and_double_no_dead_letter(self):
        self.receiver.decide = lambda body: 400 if json.loads(body)["n"] % 50 == 0 else 200
        self.put(range(600))
        self.create()
        for count in 40, 200, 400:
            case.eventually(lambda n=count: len(self.receiver.requests) > n, WAIT_S, 0.001)
            self.server.kill()
            self.server.start()
        self.await_numbers(n for n in range(600) if n % 50)
        case.eventually_equal(lambda: self.sql(f'SELECT n FROM "{self.name}.dead"').rows,
                              [{"n": n} for n in range(0, 600, 50)], WAIT_S)
        # In a cluster, the sink also restarts when the leader returns to the restarted node.
        restarts = 6 if leatd.IS_FOUNDED else 3
        self.assertLessEqual(len(self.receiver.requests), 600 + restarts * 32)

    def test_changing_rows_need_an_envelope(self):
        self.put([5])
        select = f"AS SELECT n, count(*) AS c FROM {self.topic} GROUP BY n"
        for options, words in ((OPTIONS, "envelope = 'debezium'"),
                               ("connector = 'http'", "needs the option start"),
                               (f"{OPTIONS}, parallelism = 2", "cannot have"),
                               ("batch = 2", "needs connector = 'http'")):
            answer = self.sql(f"CREATE SINK {self.name} INTO hook WITH ({options}) {select}")
            self.assertIn(words, answer.error["message"])
        self.rows(f"CREATE SINK {self.name} INTO hook "
                  f"WITH ({OPTIONS}, envelope = 'debezium') {select}")
        self.addCleanup(self.sql, f"DROP SINK {self.name}")
        case.eventually(self.receiver.bodies, WAIT_S)
        self.put([5])
        case.eventually_equal(lambda: json.loads(self.receiver.bodies()[-1])["after"],
                              {"n": 5, "c": 2}, WAIT_S)

    def test_a_silent_device_causes_one_alert(self):
        self.rows(f"CREATE SOURCE {self.topic} (device TEXT, n INT, ts TIMESTAMP(3), "
                  "WATERMARK FOR ts AS ts - INTERVAL '0' SECOND)")
        text = (f"SINK {self.name} INTO hook WITH ({OPTIONS}{{}}) AS SELECT r.device, r.n "
                f"FROM {self.topic} r WHERE NOT EXISTS (SELECT 1 FROM {self.topic} l WHERE "
                "l.device = r.device AND l.ts > r.ts AND l.ts <= r.ts + INTERVAL '1' SECOND)")
        now = int(time.time() * 1000)
        self.send(self.topic, [(0, {"device": device, "ts": now - 5000 + n * 500, "n": n})
                               for n in range(10) for device in "ab" if n < 3 or device == "b"])
        self.addCleanup(self.sql, f"DROP SINK {self.name}")
        self.assertIn("needs the option on_idle",
                      self.sql("CREATE " + text.format("")).error["message"])
        self.rows("CREATE " + text.format(", on_idle = 'wait'"))
        self.await_numbers([2])
        answer = self.rows("CREATE OR REPLACE " + text.format(", on_idle = 'advance', idle = '1s'"))
        self.assertNotIn("on_idle", answer[0]["message"])
        self.await_numbers([2, 9])


class NeighbourTest(WebhookCase):
    """Each of the four endpoints has 16 threads."""
    more = "memory: 64MiB"

    def crowd(self, count, select):
        names = [f"{self.name}_{i}" for i in range(count)]
        for name in names:
            self.rows(f"CREATE SINK {name} INTO hook WITH ({OPTIONS}) AS "
                      f"SELECT {select} FROM {self.topic}")
            self.addCleanup(self.sql, f"DROP SINK {name}")
        return names

    def statuses(self, names):
        return [each for each in self.rows("SELECT name, state, reason FROM sys.queries")
                if each["name"] in names]

    def test_failing_receivers_hold_up_no_other_query(self):
        self.receiver.decide = lambda body: 503 if b"pad" in body else 200
        self.put(range(2000))
        names = self.crowd(12, "n, hex(zeroblob(500)) AS pad")
        case.eventually_equal(lambda: ["503" in (each["reason"] or "")
                                       for each in self.statuses(names)], [True] * 12, WAIT_S, 0.1)
        self.rows(f"CREATE MATERIALIZED VIEW {self.name}_view AS SELECT n FROM {self.topic}")
        self.addCleanup(self.sql, f"DROP MATERIALIZED VIEW {self.name}_view")
        self.create(", batch = 500")
        self.await_numbers(range(2000))
        case.eventually_equal(lambda: self.rows(f"SELECT count(*) AS c FROM {self.name}_view"),
                              [{"c": 2000}], WAIT_S)

    def test_a_hanging_receiver_delays_no_other_endpoint(self):
        self.receiver.decide = lambda body: HANG if b"pad" in body else 200
        self.put([1])
        names, own = self.crowd(65, "n, 1 AS pad"), self.name

        def waiting():
            return [each for each in self.statuses(names) if "its endpoint's share of the requests "
                    f"in flight. These queries use it: {own}_" in (each["reason"] or "")]

        self.create(endpoint="hasty")
        self.await_numbers([1])

        def is_explained():  # A timeout of the requests in flight gives other sinks their turn.
            self.name = case.eventually(waiting, WAIT_S, 0.1)[0]["name"]
            return re.search(rf"These queries use it: {own}_\d+, .* and 13 more", self.why())

        case.eventually(is_explained, WAIT_S)
        self.rows(f"ALTER SINK {self.name} PAUSE")


class RightsTest(WebhookCase):
    kafka = "anonymous: true"
    more = """authorization { users: [{ user: ops, password: o }, { user: eve, password: e }] }
              accounts { SHOP { users: [{ user: sue, password: s }] } }"""

    def test_only_the_users_of_an_endpoint_may_use_it(self):
        def create(user, endpoint):
            client = browser.Client(self.http_port, user, user[0])
            client.post(f"topics/create?topic={self.topic}&partitions=1")
            client.post(f"publish?topic={self.topic}", b'{"n":1}')
            return client.post("sql", json.dumps({"sql": (
                f"CREATE SINK {user}_{endpoint} INTO {endpoint} WITH ({OPTIONS}) AS "
                f"SELECT 1 AS n FROM {self.topic}")}))[0]
        for user, endpoint in (("eve", "pager"), ("eve", "missing"), ("ops", "shop"),
                               ("sue", "hook"), ("sue", "shop")):
            self.assertEqual(create(user, endpoint), 403, (user, endpoint))
        self.assertEqual((self.receiver.requests, create("ops", "pager")), ([], 200))
        case.eventually(self.receiver.numbers, WAIT_S)
        self.server.config = self.server.config.replace("users: [ops] }", "users: [eve] }", 1)
        self.server.restart()
        self.name = "ops_pager"
        self.await_status(state="paused", reason=(
            "The configuration of this server has no endpoint pager that ops may use."))


class SettingsTest(unittest.TestCase):
    def test_a_wrong_endpoint_is_named_without_its_secrets(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        files, url = endpoint_files(folder), 'url: "http://127.0.0.1:1/s3cret"'
        for block, words in (
                (f"a {{ {url}, {files}, users: x }}", None),
                (f"a {{ {url}, {files} }}", "needs users"),
                (f"a {{ {url}, users: x }}", "needs a secret_file"),
                (f'a {{ url: "file:///s3cret", {files}, users: x }}', "needs a url"),
                (f'a {{ {url}, secret_file: "{folder}/token", users: x }}', "24 to 64 bytes"),
                (f'a {{ {url}, secret_file: "{folder}/none", users: x }}', "none"),
                (f"a {{ {url}, {files}, users: x, user: y }}", "no setting 'user'")):
            (folder / "leat.conf").write_text(f"endpoints {{ {block} }}", encoding="ascii")
            done = subprocess.run([leatd.BINARY, "--check", "--config", folder / "leat.conf"],
                                  capture_output=True, text=True, check=False, cwd=folder)
            self.assertEqual(done.returncode != 0, words is not None, done)
            self.assertIn(words or "", done.stderr + done.stdout)
            self.assertNotRegex(done.stdout + done.stderr, "s3cret|t0ken")


if __name__ == "__main__":
    unittest.main()
