"""Compares random expressions with PostgreSQL and with SQLite, ad hoc and in views."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_RECORD=1 writes PostgreSQL's answers to the fixed sample into test/sql/expressions.jsonl.
import glob
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib import leatd
from lib import seed

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "sql"))
import expressions

COUNT = int(os.environ.get("LEAT_EXPRESSIONS", "3000"))
# Returns null for an expression that PostgreSQL refuses whatever the data is.
ANSWERS = f"""
CREATE FUNCTION answers(term text) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
    result json[];
    one json;
BEGIN
    FOR number IN 0..{len(expressions.ROWS) - 1} LOOP
        BEGIN
            EXECUTE format('SELECT to_json(v) FROM (SELECT %s AS v FROM t WHERE id = %s) s',
                           term, number) INTO one;
        EXCEPTION
            WHEN data_exception THEN one := '{json.dumps(expressions.FAILS)}';
            WHEN syntax_error_or_access_rule_violation THEN RETURN 'null';
        END;
        result := result || one;
    END LOOP;
    RETURN to_json(result);
END $$;"""


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          timeout=600, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


class PostgresTest(expressions.ExpressionCase):
    dialect = "postgres"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        print(f"LEAT_SEED={seed.SEED}")
        programs = pathlib.Path(max(glob.glob("/usr/lib/postgresql/*/bin/initdb"))).parent
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        folder.chmod(0o777)
        cls.port = leatd.free_port()
        options = {"cwd": folder, "user": "nobody" if os.getuid() == 0 else None}
        run(programs / "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8",
            "--locale=C", "--no-sync", **options)
        run(programs / "pg_ctl", "-D", "data", "-l", "log", "-w", "start", "-o",
            f"-p {cls.port} -h 127.0.0.1 -c unix_socket_directories= -c timezone=UTC", **options)
        cls.addClassCleanup(run, programs / "pg_ctl", "-D", "data", "-m", "immediate", "stop",
                            **options)
        rows = json.dumps(expressions.ROWS, separators=(",", ":"))
        cls.psql(f"CREATE TABLE t (id BIGINT, {expressions.COLUMNS}); {ANSWERS} INSERT INTO t "
                 f"SELECT * FROM json_populate_recordset(NULL::t, $j${rows}$j$);")

    @classmethod
    def psql(cls, script):
        return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1",
                   f"host=127.0.0.1 port={cls.port} user=postgres", input=script)

    def answers(self, number, count):
        terms = expressions.sample(number, count, "postgres")
        lines = self.psql("".join(f"SELECT answers($t${term}$t$);\n" for term in terms))
        return {term: values for term, values in zip(terms, map(json.loads, lines), strict=True)
                if values}

    def test_the_recorded_sample_is_right(self):
        text = "".join(json.dumps(pair, separators=(",", ":")) + "\n"
                       for pair in self.answers(1, 300).items())
        if os.environ.get("LEAT_RECORD"):
            expressions.RECORDED.write_text(text)
        self.assertEqual(expressions.RECORDED.read_text(), text)

    def test_random_expressions(self):
        expected = self.answers(seed.SEED, COUNT)
        refused = sorted(self.compare(expected, COUNT // 100), key=len)
        print(f"{len(refused)} of {len(expected)} are refused, such as:", *refused[:20], sep="\n")


class SqliteTest(expressions.SqliteCase):
    def test_random_expressions(self):
        print(f"{len(self.compare_sample(seed.SEED, COUNT))} are refused")


if __name__ == "__main__":
    unittest.main()
