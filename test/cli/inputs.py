"""leat: CSV and JSON input, the spellings of other tools, quotas, SQL scripts and the demo."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import command
from lib import sql

TABLE = ('zip,card,name,total,paid\n'
         '01234,4111111111111111111,"Zoë ""€""\nx",1.50,TRUE\n99,1,,-2,false\n')
ROWS = ('01234 {"zip":"01234","card":"4111111111111111111","name":"Zoë \\"€\\"\\nx","total":1.50,'
        '"paid":true}\n99 {"zip":"99","card":"1","name":null,"total":-2,"paid":false}\n')


class InputsTest(sql.SqlCase, command.CommandCase):

    def over_http(self, *args, **more):
        return self.leat_both(*args, "--http", f"127.0.0.1:{self.http_port}", **more)

    def test_csv_as_spreadsheets_save_it(self):
        files = [TABLE, TABLE.encode("utf-8-sig"), TABLE.replace(",", "\t"),
                 TABLE.replace(",", ";").replace(".", ",").replace("\n", "\r\n"),
                 "sep=:\r" + TABLE.replace(",", ":").replace("\n", "\r"), f"\n{TABLE},,,,\n \n"]
        for file in files:
            self.leat("produce", "table", "-f", "csv", "--key-column", "zip", stdin=file)
        self.assertEqual(self.leat("consume", "table", "-e", "-f", "%k %v\\n"), ROWS * len(files))

    def test_lines_that_end_with_cr_are_pointed_out(self):
        def produce(text, *args):
            return self.leat_both("produce", "ends", "--report", "%v|", *args, stdin=text)
        done = produce("1\r2\r")
        self.assertRegex(done.err, r"so it is one record.* -f '%v\\r'")
        self.assertEqual(produce("1\r2\r", "-f", r"%v\r").out, "1|2|")
        for text in "1\r\n2\r\n", "1\r2\n", "1\r":
            self.assertNotIn("carriage", produce(text).err)

    def test_a_no_break_space_in_sql_is_named(self):
        for query in "SELECT\xa01", "SELECT name FROM\xa0sys.topics", "SELECT 1\xa0+ 2":
            done = self.over_http("sql", query, code=command.FAILED)
            self.assertEqual(done.err.count("a no-break space (U+00A0)"), 1, done.err)
        done = self.over_http("sql", "SELECT '\xa0', nothing", code=command.FAILED)
        self.assertNotIn("no-break", done.err)

    def test_sql_repeats_why_a_stranger_is_refused(self):
        # The server trusts a local client only if that asks for localhost or a loopback address.
        done = self.leat_both("sql", "SELECT 1", "--http", f"127.1:{self.http_port}",
                              code=command.DENIED)
        self.assertIn("trusted_networks", done.err)

    def test_a_column_of_doubtful_numbers_is_named(self):
        done = self.leat_both("produce", "doubt", "-f", "csv", "--report", "%v",
                              stdin='a, b, c\n1, x, "1,500"\nn/a, y, 2\n')
        self.assertEqual(done.out, '{"a":"1","b":"x","c":"1,500"}{"a":"n/a","b":"y","c":"2"}')
        self.assertRegex(done.err, "Column a .* line 3.\nColumn c .* line 2.\n")

    def csv(self, file, *args, **more):
        return self.leat_both("produce", "csv", "-f", "csv", "--report", "%v", *args, stdin=file,
                              **more)

    def test_a_point_may_separate_thousands(self):
        for file, args, row in (("a;b\n1.500;2\n", (), '{"a":"1.500","b":2}'),
                                ('a,b\n1.500,"2,5"\n', (), '{"a":"1.500","b":"2,5"}'),
                                ("a,b\n1.500,2\n", (), '{"a":1.500,"b":2}'),
                                ("a;b\n1.500;0.125\n", (), '{"a":1.500,"b":0.125}'),
                                ("a;b\n1.500;2\n", ("--decimal-mark=point",), '{"a":1.500,"b":2}'),
                                ('a,b\n1.500,"2,500"\n', ("--decimal-mark=comma",),
                                 '{"a":"1.500","b":2.500}')):
            done = self.csv(file, *args)
            self.assertEqual(done.out, row)
            self.assertEqual("Column a is written as text" in done.err, '"1.500"' in row)

    def test_formatted_amounts(self):
        for mark, cells, numbers in (
                ("point", "$2,313.45;-$1;($0.50);1'000;.097", "2313.45 -1 -0.50 1000 0.097"),
                ("comma", "2.313,45 €;\u22121\u00a0000;7", "2313.45 -1000 7")):
            file = "a;b\n" + "".join(f"{cell};01.11.2026\n" for cell in cells.split(";"))
            self.assertIn(f"add --amounts --decimal-mark {mark}.", self.csv(file).err)
            done = self.csv(file, "--amounts", f"--decimal-mark={mark}")
            self.assertEqual(done.out, "".join(f'{{"a":{number},"b":"01.11.2026"}}'
                                               for number in numbers.split()))
        for cell in "1,23", "0,123", "007", "$", "(1", "1.", "--1", "$1$", "1" * 16:
            done = self.csv(f"a;b\n{cell};1\n$2;1\n", "--amounts", "--decimal-mark=point")
            self.assertIn(f'"a":"{cell}"', done.out)
        self.csv("a\n1\n", "--amounts", code=command.USAGE)

    def test_names_that_contain_a_separator(self):
        self.assertEqual(self.csv("a, b, c;d\nx;1\n").out, '{"a, b, c":"x","d":1}')
        done = self.csv("a, b;c, d\nx, y;1,5\n", code=command.FAILED)
        self.assertIn("may be separated by ',' or by ';'", done.err)

    def test_other_code_pages(self):
        for name, encoding, cause in (("Zoë €", "cp1252", "line 2 is not UTF-8"),
                                      ("Иван", "cp1251", "line 2 is not UTF-8"),
                                      ("山田", "cp932", "line 2 is not UTF-8"),
                                      ("Łoś", "utf-16", "UTF-16"), ("Łoś", "utf-16be", "UTF-16")):
            file = f"a\n{name}\n".encode(encoding)
            self.assertRegex(self.csv(file, code=command.FAILED).err, f"(?s){cause}.*--encoding")
            self.assertEqual(self.csv(file, "--encoding", encoding).out, f'{{"a":"{name}"}}')
            script = f"\nSELECT '{name}'".encode(encoding)
            done = self.over_http("sql", stdin=script, code=command.FAILED)
            self.assertRegex(done.err, f"(?s){cause}.*--encoding")
            self.assertIn(name, self.over_http("sql", "--encoding", encoding, stdin=script).out)
        done = self.csv(b"a\n\xff\n", "--encoding", "utf-8", code=command.FAILED)
        self.assertIn("line 2 is not valid utf-8", done.err)
        done = self.csv("a\në\n".encode("utf-8-sig"), "--encoding", "cp1252", code=command.FAILED)
        self.assertIn("byte-order mark of UTF-8", done.err)
        self.csv("a\n", "--encoding", "none", code=command.USAGE)

    def test_lines_in_other_code_pages(self):
        for encoding in "cp1252", "utf-16":
            for form, file in ("%v\\n", "Zoë\r\n€\r\n"), ("json", '{"value":"Zoë"}\n{"value":"€"}'):
                done = self.leat_both("produce", "lines", "-f", form, "--report", "%v,",
                                      "--encoding", encoding, stdin=file.encode(encoding))
                self.assertEqual(done.out, "Zoë,€,")
        self.leat_both("produce", "lines", "--encoding", "cp1252", stdin=b"")
        self.leat_both("produce", "lines", "value", "--encoding", "cp1252", code=command.USAGE)

    def test_a_setting_that_names_another_server(self):
        self.leat("topic", "create", "kept")
        delete = ("topic", "delete", "kept", "--yes", "-X")
        self.leat(*delete, "bootstrap.servers=127.0.0.1:1", code=command.UNREACHABLE)
        self.leat(*delete, "brokers=127.0.0.1:1", code=command.USAGE)
        self.leat(*delete, "metadata.broker.list=127.0.0.1:1", "-b", self.server.address,
                  code=command.USAGE)
        done = command.run("127.0.0.1:1", *delete, f"bootstrap.servers={self.server.address}")
        self.assertEqual(done.code, command.OK, done.err)

    def test_an_unknown_setting_does_not_stop_administration(self):
        for setting in ("no.such=1", "word", f"brokers={self.server.address}"):
            self.assertIn("is not one", self.leat_both("topic", "list", "-X", setting).err)
            self.leat("produce", "unknown", "x", "-X", setting, code=command.USAGE)

    def test_an_aborted_transaction_is_no_partial_success(self):
        self.leat("produce", "aborted", "--txn", "t", "-X", "batch.num.messages=1",
                  stdin=f"a\n{'x' * 2_000_000}\n", code=command.FAILED)

    def test_a_wrong_table_writes_nothing(self):
        for file, words in (('a,b\n"1\n",2\n3\n', "line 4 has 1 field, but the header on line 1"),
                            ('a,b\n1,"2\n', "line 2, field 2: the quote is never closed"),
                            ("a,a\n", "two columns are named a"), ("a;b,c\n", "add --separator"),
                            ("Title\na;b\n", "remove titles"), (b"PK\3\4\0\0", "binary file"),
                            ("ä\n".encode() + b"\xe4\n", "line 2 is not UTF-8")):
            done = self.leat_both("produce", "none", "-f", "csv", stdin=file, code=command.FAILED)
            self.assertIn(words, done.err)
        self.leat("topic", "describe", "none", code=command.NOT_FOUND)

    def test_lines(self):
        self.leat("produce", "lines", "-f", "json",
                  stdin='\n{"key":7,"value":{"a": 1},"headers":{"h":"1"}}\r\n \n')
        self.leat("produce", "lines", "-f", "%k,%v\\n", stdin="a,1\r\rb,2\r")
        self.assertEqual(self.leat("consume", "lines", "-e", "-f", "%k|%v|%h\\n"),
                         '7|{"a": 1}|h=1\na|1|\nb|2|\n')
        for line, words in (('{"id":1}', "field id: -f json takes only"),
                            ('{"vlaue":1}', "did you mean value?"), ("[]", "one object on each"),
                            ('{"partition":"0"}', "field partition: "), ('{"key"', "invalid JSON")):
            done = self.leat_both("produce", "lines", "-f", "json", stdin=f"{{}}\n\n{line}\n",
                                  code=command.FAILED)
            for part in ("line 3, record 2: ", words, "1 record before that was written"):
                self.assertIn(part, done.err)

    def test_spellings_of_other_tools(self):
        address = self.server.address
        for args in (("--brokers", address, "topic", "create", "alias", "--replication-factor=1"),
                     ("topic", "produce", "--topic", "alias", "x", "--bootstrap-server", address)):
            self.assertEqual(command.run("127.0.0.1:1", *args).code, command.OK)
        read = self.leat("topic", "consume", "alias", "--from-beginning", "--max-messages", "1")
        self.assertEqual(read, "x\n")
        self.leat("topic", "add-partitions", "alias", "--num", "2")
        self.leat("topic", "alter-config", "alias", "--set", "retention.ms=1h")
        self.assertIn("3600000", self.leat("topic", "config", "alias", "retention.ms", "--json"))
        rows = json.loads(self.leat("--json", "topic", "list", "ali*"))
        self.assertEqual([(row["topic"], row["partitions"]) for row in rows], [("alias", 3)])
        self.assertIn("nats tool", self.leat_both("stream", "ls", code=command.USAGE).err)

    def test_quotas(self):
        self.leat("quota", "set", "user:CN=a", "client:*", "producer_byte_rate=1mib")
        self.assertEqual(self.leat_json("quota", "list"), [{
            "user": "CN=a", "client": "*", "ip": None, "quota": "producer_byte_rate",
            "value": "1048576"}])
        self.leat("quota", "set", "a", "producer_byte_rate=1", code=command.USAGE)
        self.leat("quota", "unset", "user:CN=a", "client:*", "producer_byte_rate")
        self.assertEqual(self.leat_json("quota", "list"), [])

    def test_sql_scripts(self):
        script = "-- one;\rSELECT ';' AS a; /* ; */;\rSELECT 2 AS b;\r-- end"
        self.assertEqual(self.over_http("sql", "--format", "jsonl", stdin=script).out,
                         '{"a":";"}\n{"b":2}\n')
        done = self.over_http("query", "SELECT 1 AS a;\nSELECT x; SELECT 3", code=command.FAILED)
        self.assertEqual(done.out, "a\n1\n")
        self.assertIn("Statement 2, on line 2, failed", done.err)

    def test_demo(self):
        self.leat("topic", "create", "mine")
        done = self.leat_both("demo", "other", "mine", "-n", "1", code=command.USAGE)
        self.assertIn("leat demo did not create it", done.err)
        self.leat("topic", "describe", "other", code=command.NOT_FOUND)
        for _ in range(2):
            self.leat("demo", "-n", "200", "--rate", "10000")
        orders, payments = ([json.loads(line) for line in self.leat("consume", name, "-e").split()]
                            for name in ("orders", "payments"))
        by_id = {order["id"]: order for order in orders}
        self.assertEqual(sorted(by_id), list(range(1, 401)))
        self.assertEqual(list(orders[0]), ["id", "shop", "customer", "total", "ts"])
        self.assertTrue(any(by_id[i]["ts"] > by_id[i + 1]["ts"] for i in range(1, 200)))
        self.assertTrue(340 < len(payments) < 400)
        for payment in payments:
            order = by_id.pop(payment["order_id"])
            self.assertEqual(payment["amount"], order["total"])
            self.assertGreaterEqual(payment["ts"], order["ts"])


if __name__ == "__main__":
    unittest.main()
