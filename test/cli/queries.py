"""leat query, and the confirmations of leat sql."""
# SPDX-License-Identifier: Apache-2.0
import http.server
import json
import threading
import unittest

from lib import case
from lib import command
from lib import sql

RUNNING = {"name": "v", "kind": "view", "state": "running", "sources": '["orders"]', "target": "v",
           "lag": 0, "out_rate": 0.0, "records_in": 10, "records_out": 0, "dead_letters": 0,
           "skipped": 0, "dead_letter_topic": "v.dead", "watermark": None}


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers every statement with the row that the test has set."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.statements.append(request["sql"])
        body = json.dumps(self.server.row).encode() + b"\n"
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class RawHandler(Handler):
    """Sends the bytes that the test has set, and closes the connection."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(self.server.response)
        self.close_connection = True


class ResponsesTest(unittest.TestCase):

    def test_responses_that_a_proxy_or_another_server_may_send(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), RawHandler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        for server.response, code, words in (
                (b"HTTP/1.0 200 OK\r\n\r\nn\n42\n", command.OK, "n\n42\n"),
                (chunked + b"2;x=y\r\nn\n\r\n3\r\n42\n\r\n0\r\n\r\n", command.OK, "n\n42\n"),
                (chunked + b"2\r\nn\n42\n\r\n0\r\n\r\n", command.UNREACHABLE, "is longer than"),
                (chunked + b"2\r\nn\n\r\n", command.UNREACHABLE, "connection was closed"),
                (b"INFO {}\r\n", command.UNREACHABLE, "the response is not HTTP")):
            done = command.run("127.0.0.1:1", "sql", "SELECT 42 n", "--format", "csv", "--http",
                               f"127.0.0.1:{server.server_port}")
            self.assertEqual(done.code, code, done)
            self.assertIn(words, done.out + done.err)


class StatesTest(unittest.TestCase):
    """A stand-in for the server holds a query in states that a real one passes through."""

    def setUp(self):
        self.server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        self.server.statements = []
        threading.Thread(target=self.server.serve_forever, args=(0.01,)).start()
        self.addCleanup(self.server.shutdown)

    def leat(self, row, *args):
        self.server.row = RUNNING | row
        return command.run("127.0.0.1:1", *args, "--http", f"127.0.0.1:{self.server.server_port}")

    def test_why(self):
        for row, reason, code, words in (
                ({"state": "paused", "reason": "No right."}, "paused", 1, "is paused. No right."),
                ({"state": "retrying", "reason": "Disk full."}, "retrying", 1, "Disk full."),
                ({"state": "starting"}, "starting", 0, "restored"),
                ({"out_rate": 2.5}, "producing", 0, "2.5 records per second"),
                ({"dead_letters": 9}, "rejected", 1, "leat consume v.dead"),
                ({"lag": 7}, "behind", 0, "not yet processed 7 records"),
                ({"records_in": 0}, "no-input", 0, "write records to orders"),
                ({"watermark": 1000, "held_by_topic": "orders", "held_by_partition": 2},
                 "watermark", 0, "00:00:01.000Z. Partition 2 of orders holds it back."),
                ({}, "no-match", 0, "No record has produced"),
                ({"records_out": 3}, "caught-up", 0, "waiting for new input")):
            done = self.leat(row, "query", "why", "v")
            self.assertEqual(done.code, code, done.err)
            self.assertIn(words, done.out)
            answer = json.loads(self.leat(row, "query", "why", "v", "--json").out)
            self.assertEqual(answer["reason"], reason)

    def test_list_and_describe(self):
        (row,) = json.loads(self.leat({}, "query", "list", "--json").out)
        self.assertEqual((row["name"], row["sources"], row["watermark"]), ("v", ["orders"], None))
        self.assertEqual(self.leat({}, "query", "describe", "other").code, command.NOT_FOUND)

    def test_changes(self):
        done = self.leat({"name": 'a"b', "kind": "sink", "message": "Paused."},
                         "query", "pause", 'a"b')
        self.assertEqual((self.server.statements[-1], done.err),
                         ('ALTER SINK "a""b" PAUSE', "Paused.\n"))
        done = self.leat({"message": "Done."}, "sql", "create x; /* y */ DROP z")
        self.assertEqual((done.out, done.err), ("", "Done.\nDone.\n"))


class ExampleTest(sql.SqlCase, command.CommandCase):
    """A windowed sum over the demo's orders, on a real server."""

    def over_http(self, *args, **more):
        return self.leat_both(*args, "--http", f"127.0.0.1:{self.http_port}", **more)

    def test_life_of_a_view(self):
        self.leat("demo", "-n", "50", "--rate", "10000")
        done = self.over_http("sql", stdin="""
            CREATE SOURCE orders (shop TEXT, total REAL, ts INTEGER,
              WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);
            CREATE MATERIALIZED VIEW revenue AS
              SELECT shop, window_start, sum(total) AS total
              FROM TUMBLE(orders, ts, INTERVAL '1' MINUTE)
              GROUP BY shop, window_start EMIT FINAL;""")
        self.assertIn("Created materialized view revenue.", done.err)

        def describe():
            return json.loads(self.over_http("query", "describe", "revenue", "--json").out)

        case.eventually(lambda: describe()["records_in"] == 50, command.TIMEOUT_S, 0.05)
        self.assertEqual((describe()["records_in"], describe()["dead_letters"]), (50, 0))
        self.assertIn("watermark", self.over_http("query", "why", "revenue").out)
        self.over_http("sql",
                       "CREATE MATERIALIZED VIEW free AS SELECT * FROM orders WHERE total < 0")
        self.assertTrue(case.eventually(
            lambda: "No record has produced" in self.over_http("query", "why", "free").out,
            command.TIMEOUT_S, 0.05))
        self.over_http("query", "pause", "revenue")
        self.assertIn("is paused", self.over_http("query", "why", "revenue", code=1).out)
        self.over_http("query", "resume", "revenue")
        self.assertRegex(self.over_http("query", "list").out, "revenue +view +(starting|running)")


if __name__ == "__main__":
    unittest.main()
