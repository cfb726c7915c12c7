"""Exchanges of messages, with the responses of PostgreSQL 15."""
# SPDX-License-Identifier: Apache-2.0
#
# compat/sql_postgres.py checks them against that server, and sql/postgres.py against Leat.
from lib.postgres import SYNC
from lib.postgres import bind
from lib.postgres import close
from lib.postgres import describe
from lib.postgres import execute
from lib.postgres import parse
from lib.postgres import query

ONE = "SELECT CAST(1 AS BIGINT) AS n"
THREE = "SELECT CAST(column1 AS BIGINT) AS n FROM (VALUES (1), (2), (3)) AS v"

# Each list runs on a new connection. The responses are separated by " | ".
EXCHANGES = {
    "simple": [
        (query(""), "I | Z:I"),
        (query("-- ping"), "I | Z:I"),
        (query(f"{ONE};; SELECT 'a;b' AS t, NULL AS u;"),
         "T:n/20 | D:1 | C:SELECT 1 | T:t/25,u/25 | D:a;b,NULL | C:SELECT 1 | Z:I"),
        (query(f"{ONE}; SELECT * FROM absent; {ONE}"), "T:n/20 | D:1 | C:SELECT 1 | E:42P01 | Z:I"),
        (query("SELECT 1 +"), "E:42601 | Z:I"),
        (query(b"SELECT '\xff'"), "E:22021 | Z:I"),
    ],
    "extended": [
        (parse(THREE, "s") + describe("S", "s") + SYNC, "1 | t: | T:n/20 | Z:I"),
        (bind(statement="s", results=[1]) + describe("P") + execute() + SYNC,
         "2 | T:n/20b | D:0000000000000001 | D:0000000000000002 | D:0000000000000003 | "
         "C:SELECT 3 | Z:I"),
        (parse(ONE, "s") + SYNC, "E:42P05 | Z:I"),
        (close("S", "s") + close("S", "s") + bind(statement="s") + execute() + SYNC,
         "3 | 3 | E:26000 | Z:I"),
        (parse("") + bind() + describe("P") + execute() + SYNC, "1 | 2 | n | I | Z:I"),
        (parse(f"{ONE}; {ONE}") + SYNC, "E:42601 | Z:I"),
        (parse("SELECT * FROM absent") + bind() + execute() + SYNC, "E:42P01 | Z:I"),
        (parse(ONE) + bind(results=[0, 0]) + SYNC, "1 | E:08P01 | Z:I"),
        (execute("absent") + SYNC, "E:34000 | Z:I"),
    ],
    "parameters": [
        (parse("SELECT $1 AS a, $2 AS b", types=[20, 25]) + describe("S") + SYNC,
         "1 | t:20,25 | T:a/20,b/25 | Z:I"),
        (bind(b"-7", None) + execute() + SYNC, "2 | D:-7,NULL | C:SELECT 1 | Z:I"),
        (bind(bytes(7) + b"*", b"x", formats=[1]) + execute() + SYNC,
         "2 | D:42,x | C:SELECT 1 | Z:I"),
        (bind(b"1") + SYNC, "E:08P01 | Z:I"),
        (query("SELECT $1"), "E:42P02 | Z:I"),
    ],
    "row limits": [
        (parse(THREE) + bind() + execute(limit=2) + execute(limit=2) + execute() + SYNC,
         "1 | 2 | D:1 | D:2 | s | D:3 | C:SELECT 1 | C:SELECT 0 | Z:I"),
        (bind(portal="p") + execute("p", 3) + SYNC, "2 | D:1 | D:2 | D:3 | s | Z:I"),
        (execute("p") + SYNC, "E:34000 | Z:I"),
        (query("BEGIN"), "C:BEGIN | Z:T"),
        (parse(THREE) + bind(portal="p") + execute("p", 1) + SYNC, "1 | 2 | D:1 | s | Z:T"),
        (execute("p", 1) + close("P", "p") + execute("p") + SYNC, "D:2 | s | 3 | E:34000 | Z:E"),
    ],
    "transactions": [
        (query("COMMIT"), "N:25P01 | C:COMMIT | Z:I"),
        (query("BEGIN; BEGIN; SAVEPOINT a"), "C:BEGIN | N:25001 | C:BEGIN | C:SAVEPOINT | Z:T"),
        (query("SELECT * FROM absent"), "E:42P01 | Z:E"),
        (query(ONE), "E:25P02 | Z:E"),
        (parse(ONE) + SYNC, "E:25P02 | Z:E"),
        (query("ROLLBACK TO a; RELEASE a"), "C:ROLLBACK | C:RELEASE | Z:T"),
        (query("RELEASE a"), "E:3B001 | Z:E"),
        (query("COMMIT"), "C:ROLLBACK | Z:I"),
        (query("SAVEPOINT a"), "E:25P01 | Z:I"),
    ],
    "settings": [
        (query("SET application_name = 'one'; SHOW application_name"),
         "C:SET | T:application_name/25 | D:one | C:SHOW | S:application_name=one | Z:I"),
        (query("BEGIN; SET application_name TO two"),
         "C:BEGIN | C:SET | S:application_name=two | Z:T"),
        (query("ROLLBACK"), "C:ROLLBACK | S:application_name=one | Z:I"),
        (query("BEGIN; SET LOCAL TIME ZONE 'Asia/Tokyo'"),
         "C:BEGIN | C:SET | S:TimeZone=Asia/Tokyo | Z:T"),
        (query("COMMIT"), "C:COMMIT | S:TimeZone=UTC | Z:I"),
        (query("SET TimeZone = 'Nowhere'"), "E:22023 | Z:I"),
        (query("SHOW absent"), "E:42704 | Z:I"),
        (parse("SHOW DateStyle") + describe("S") + bind() + execute() + SYNC,
         "1 | t: | T:DateStyle/25 | 2 | D:ISO, MDY | C:SHOW | Z:I"),
        (query("DISCARD ALL"), "C:DISCARD ALL | S:application_name | Z:I"),
        (query("DEALLOCATE ALL; DEALLOCATE absent"), "C:DEALLOCATE ALL | E:26000 | Z:I"),
    ],
    "cursors": [
        (query(f"DECLARE c CURSOR FOR {THREE}"), "E:25P01 | Z:I"),
        (query(f"BEGIN; DECLARE c CURSOR FOR {THREE}; FETCH c"),
         "C:BEGIN | C:DECLARE CURSOR | T:n/20 | D:1 | C:FETCH 1 | Z:T"),
        (parse("FETCH 1 FROM c") + bind(results=[1]) + describe("P") + execute() + SYNC,
         "1 | 2 | T:n/20b | D:0000000000000002 | C:FETCH 1 | Z:T"),
        (query("MOVE 5 c; FETCH ALL c; CLOSE c"),
         "C:MOVE 1 | T:n/20 | C:FETCH 0 | C:CLOSE CURSOR | Z:T"),
        (query(f"DECLARE h CURSOR WITH HOLD FOR {THREE}; COMMIT"),
         "C:DECLARE CURSOR | C:COMMIT | Z:I"),
        (query("FETCH 2 h; CLOSE ALL; FETCH h"),
         "T:n/20 | D:1 | D:2 | C:FETCH 2 | C:CLOSE CURSOR ALL | E:34000 | Z:I"),
    ],
    "copy": [
        (query(f"COPY ({THREE}) TO STDOUT"), "H | d:1 | d:2 | d:3 | c | C:COPY 3 | Z:I"),
        (query("COPY (SELECT E'a\\tb' AS t, NULL AS u) TO STDOUT"),
         "H | d:a\\tb\t\\N | c | C:COPY 1 | Z:I"),
        (query("COPY (SELECT 'a,b' AS t, '' AS e, NULL AS u) TO STDOUT (FORMAT csv, HEADER)"),
         "H | d:t,e,u | d:\"a,b\",\"\", | c | C:COPY 1 | Z:I"),
        (parse(f"COPY ({ONE}) TO STDOUT") + bind() + describe("P") + execute() + SYNC,
         "1 | 2 | n | H | d:1 | c | C:COPY 1 | Z:I"),
    ],
}
