"""Compares random expressions and functions with PostgreSQL and SQLite, ad hoc and in views."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_RECORD=1 writes PostgreSQL's answers to the fixed sample into test/sql/expressions.jsonl.
import glob
import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import unittest

from lib import leatd
from lib import seed
from lib.sql_cases import expressions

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
END $$;
CREATE FUNCTION defines(statement text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE statement;
    RETURN TRUE;
EXCEPTION
    WHEN data_exception OR syntax_error_or_access_rule_violation THEN RETURN FALSE;
END $$;"""
# PostgreSQL ignores a precision in the signature of a function, so these have none.
TYPES = {"int": "BIGINT", "real": "DOUBLE PRECISION", "text": "TEXT", "bool": "BOOLEAN",
         "exact": "NUMERIC", "date": "DATE", "time": "TIMESTAMP", "doc": "JSON"}
KINDS = {"i": "int", "j": "int", "r": "real", "s": "text", "u": "text", "b": "bool", "d": "exact",
         "born": "date", "at": "time", "doc": "doc"}
COLUMN = re.compile(rf"(?<![\w'.%])({'|'.join(KINDS)})(?![\w'])")


class Function:
    """A random function, whose parameters have the names and the types of columns."""

    def __init__(self, rng, name, earlier):
        self.name, self.kind = name, rng.choice([kind for kind in TYPES if kind != "doc"])
        self.is_lazy = False

        def nest(match):
            others = [each for each in earlier if each.kind == KINDS[match[0]]]
            if not others or rng.random() > 0.15:
                return match[0]
            other = rng.choice(others)
            self.is_lazy |= other.is_lazy
            return other.call(rng, 0)
        body = expressions.generate(rng, self.kind, rng.randint(1, 2), "postgres")[0]
        # An argument may be a quotient, whose scale depends on its value in PostgreSQL.
        body = COLUMN.sub(nest, body.replace("d::text", "d::numeric(38, 2)::text"))
        used = set(COLUMN.findall(body))
        self.parameters = sorted(used | set(rng.sample(list(KINDS), rng.randint(0, 1))))
        rng.shuffle(self.parameters)
        is_strict = rng.random() < 0.25
        self.is_lazy |= (is_strict or len(used) < len(self.parameters)
                         or bool(expressions.LAZY.search(body)))
        is_named = rng.random() < 0.7
        if not is_named:
            body = COLUMN.sub(lambda match: f"${self.parameters.index(match[0]) + 1}", body)
        signature = ", ".join(f"{each * is_named} {TYPES[KINDS[each]]}" for each in self.parameters)
        self.statement = (
            f"CREATE FUNCTION {name}({signature}) RETURNS {TYPES[self.kind]} "
            f"{rng.choice(['', 'IMMUTABLE'])} {'STRICT' * is_strict} "
            + rng.choice([f"RETURN {body}", f"AS $$ SELECT {body} $$ LANGUAGE sql"]))

    def call(self, rng, depth):
        arguments = ["doc" if each == "doc" else
                     expressions.generate(rng, KINDS[each], rng.randint(0, depth), "postgres")[0]
                     for each in self.parameters]
        return f"{self.name}({', '.join(arguments)})"

    def term(self, rng):
        """The comment tells compare() that either system need not evaluate every argument."""
        form = "to_char({}, 'YYYY-MM-DD HH24:MI:SS.US')" if self.kind == "time" else "{}"
        return form.format(self.call(rng, 1)) + " /* CASE */" * self.is_lazy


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

    def answers(self, terms):
        lines = self.psql("".join(f"SELECT answers($t${term}$t$);\n" for term in terms))
        return {term: values for term, values in zip(terms, map(json.loads, lines), strict=True)
                if values}

    def test_the_recorded_sample_is_right(self):
        text = "".join(json.dumps(pair, separators=(",", ":")) + "\n"
                       for pair in self.answers(expressions.sample(1, 300, "postgres")).items())
        if os.environ.get("LEAT_RECORD"):
            expressions.RECORDED.write_text(text)
        self.assertEqual(expressions.RECORDED.read_text(), text)

    def test_random_expressions(self):
        expected = self.answers(expressions.sample(seed.SEED, COUNT, "postgres"))
        refused = sorted(self.compare(expected, COUNT // 100), key=len)
        print(f"{len(refused)} of {len(expected)} are refused, such as:", *refused[:20], sep="\n")

    def test_random_functions(self):
        rng, functions = random.Random(seed.SEED), []
        for _ in range(6):  # a body calls only functions that PostgreSQL has accepted
            batch = [Function(rng, f"f{len(functions)}_{n}", functions) for n in range(150)]
            lines = self.psql("".join(f"SELECT defines($t${each.statement}$t$);\n"
                                      for each in batch))
            functions += [each for each, line in zip(batch, lines, strict=True) if line == "t"]
        undefined = [each for each in functions
                     if self.sql(each.statement, dialect="postgres").error]
        terms = {each.term(rng): each for each in functions for _ in range(3)}
        expected = self.answers(terms)
        try:
            refused = self.compare(expected, COUNT // 100)
        finally:
            names = set(re.findall(r"f\d+_\d+", " ".join(self.differences)))
            print(*(each.statement for each in functions if each.name in names), sep="\n")
        print(f"{len(undefined)} of {len(functions)} functions and {len(refused)} of "
              f"{len(expected)} calls are refused, such as:",
              *(f"{term}: {terms[term].statement}" for term in refused[:20]), sep="\n")


class SqliteTest(expressions.SqliteCase):
    def test_random_expressions(self):
        print(f"{len(self.compare_sample(seed.SEED, COUNT))} are refused")


if __name__ == "__main__":
    unittest.main()
