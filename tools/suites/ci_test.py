"""Runs .ci/run beside a stand-in for ./dev whose tests fail once, and checks the verdict."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
import ci
import suites

ROOT = pathlib.Path(__file__).resolve().parents[2]
# A stage fails the first time if there is a file STAGE.out, which is then its output.
DEV = """#!/bin/sh
cd "$(dirname "$0")"
echo "$1" >>calls
[ -e "$1.out" ] || exit 0
cat "$1.out"
rm "$1.out"
exit 8
"""
TABLE = """compare ci 1 1 - - ./dev compare
cluster-sample ci 1 1 - - ./dev cluster-sample
asan-sample ci 1 1 - - ./dev asan sample
tsan ci 1 1 - - ./dev tsan
soak long 1 1 - never ./dev soak
"""


def ctest_log(name, outcome, output=""):
    return ("1/2 Test   #7: talk_quick .......................   Passed    1.50 sec\n"
            f"2/2 Test  #12: {name} ......................***{outcome} 240.02 sec\n{output}\n"
            "\n50% tests passed, 1 tests failed out of 2\n")


class RunTest(unittest.TestCase):
    def run_ci(self, **outputs):
        root = pathlib.Path(tempfile.mkdtemp(prefix="leat-ci-"))
        self.addCleanup(shutil.rmtree, root)
        shutil.copytree(ROOT / ".ci", root / ".ci")
        (root / "tools/suites").mkdir(parents=True)
        for name in ("ci.py", "suites.py", "suites_run.py"):
            shutil.copy(ROOT / "tools/suites" / name, root / "tools/suites")
        (root / "test").mkdir()
        (root / "test/SUITES").write_text(TABLE)
        (root / ".ci/repeat-on-timeout").write_text("talk_slow: it starts a browser\n")
        (root / "dev").write_text(DEV)
        (root / "dev").chmod(0o755)
        for stage, output in outputs.items():
            (root / f"{stage.replace('_', '-')}.out").write_text(output)
        done = subprocess.run([root / ".ci/run"], text=True, capture_output=True, check=False,
                              env={"PATH": os.environ["PATH"], "CI": "true"})
        calls = (root / "calls").read_text().split()
        return done.returncode, done.stdout, calls

    def test_a_listed_timeout_is_repeated_and_reported(self):
        code, printed, calls = self.run_ci(test=ctest_log("talk_slow", "Timeout"))
        self.assertEqual(code, 0, printed)
        self.assertEqual(calls.count("test"), 3)  # two tiers and the repetition
        self.assertIn("repeated after a timeout in ./dev test: talk_slow: it starts a browser",
                      printed)
        self.assertRegex(printed, r"\d+ s  asan-sample\n")
        self.assertRegex(printed, r"240 s  test +talk_slow\n +2 s  test +talk_quick\n")

    def test_a_long_suite_is_not_run(self):
        code, printed, calls = self.run_ci()
        self.assertEqual(code, 0, printed)
        self.assertNotIn("soak", calls)

    def test_no_other_failure_is_repeated(self):
        for stage, output in (
                ("test", ctest_log("crash_kill", "Failed", "lost: 1, such as 17")),
                ("test", ctest_log("talk_slow", "Failed")),
                ("test", ctest_log("talk_other", "Timeout")),
                ("test", ctest_log("talk_slow", "Timeout", "leatd crashed: signal 11")),
                ("test", ctest_log("talk_slow", "Timeout", "src/a.c:1: check failed: x")),
                ("test", "ninja: build stopped\n"),
                ("asan", ctest_log("store_log_test", "Exception: SegFault")),
                ("tsan", ctest_log("talk_slow", "Timeout", "WARNING: ThreadSanitizer: data race")),
                ("compare", "FAIL\n"), ("cluster_sample", "soak: no progress\n"), ("check", "")):
            with self.subTest(stage=stage, output=output):
                code, printed, calls = self.run_ci(**{stage: output})
                self.assertEqual(code, 1, printed)
                self.assertEqual(calls.count(stage.replace("_", "-")), 2 if stage == "test" else 1)


class ListTest(unittest.TestCase):
    def test_the_checked_in_list_is_valid(self):
        names = {suite.name for suite in suites.read()}
        listed = ci.reasons_of((ROOT / ".ci/repeat-on-timeout").read_text())
        self.assertEqual([name for name in listed if name not in names], [])

    def test_only_scripts_with_a_reason_can_be_listed(self):
        for line in ("talk_sql", "talk_sql: ", "crash_kill: slow", "store_log_test: slow"):
            with self.assertRaises(ValueError):
                ci.reasons_of(line)

    def test_a_changed_header_affects_its_includers(self):
        dependencies = ("a.o: #deps 2\n    /r/src/a.c\n    /r/src/x.h\n\n"
                        "b.o: #deps 1\n    /r/src/b.c\n\n"
                        "c.o: #deps 2\n    ../../src/c.c\n    ../../src/x.h\n\n")
        self.assertEqual(ci.affected(dependencies, pathlib.Path("/r/build/dev"),
                                     {pathlib.Path("/r/src/x.h")}), ["/r/src/a.c", "/r/src/c.c"])

    def test_a_file_that_only_moved_has_not_changed(self):
        def source(name, *headers):
            return "".join([*(f'#include "{header}"\n' for header in headers),
                            *(f"int {name}_{number};\n" for number in range(20))])

        def commit(files):
            git("rm", "-rq", "--ignore-unmatch", ".")
            for name, text in files.items():
                (root / name).parent.mkdir(exist_ok=True)
                (root / name).write_text(text)
            git("add", ".")
            git("-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-qm", "a")

        def git(*arguments):
            ci.output_of("git", "-C", str(root), *arguments)

        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        git("init", "-q")
        commit({"a/moved.c": source("a", "a/x.h", "lib/y.h") + "/* see a */",
                "a/edited.c": source("b"),
                "a/user.c": source("c", "a/x.h"), "a/more.c": source("d"), "a/gone.c": source("e")})
        commit({"z/moved.c": source("a", "lib/y.h", "z/x.h") + "/* see z */",
                "z/edited.c": source("b") + "int z;",
                "a/user.c": source("c", "z/x.h"), "a/more.c": source("d", "z/x.h"), "a/new.h": "f"})
        self.assertEqual(ci.changed_since("HEAD~", root),
                         {root / "z/edited.c", root / "a/more.c", root / "a/new.h"})


class ResultTest(unittest.TestCase):
    def result(self, **statuses):
        tests = (f'<testcase name="{name}" status="{word}"/>' for name, word in statuses.items())
        return ci.result_of(f'<testsuite time="75">{"".join(tests)}</testsuite>')

    def test_only_tests_that_ran_have_passed(self):
        self.assertEqual(self.result(a="run"), "dev: passed: 1 of 1 tests in 1 min 15 s")
        self.assertEqual(self.result(a="run", b="fail", c="notrun"),
                         "dev: FAILED: 2 of 3 tests in 1 min 15 s: b c")
        self.assertEqual(self.result(), "dev: FAILED: no test was run")


class TidyTest(unittest.TestCase):
    def test_only_a_pass_of_the_same_inputs_is_remembered(self):
        build = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-tidy-")))
        source, header = build / "a.c", build / "a.h"
        shutil.copy(ROOT / ".clang-tidy", build)
        source.write_text('#include "a.h"\nint f(int x) { return x / DIVISOR; }\n')
        (build / "build.ninja").write_text(
            "rule cc\n  command = cc -w -MD -MF $out.d -c $in -o $out\n  depfile = $out.d\n"
            f"  deps = gcc\nbuild a.o: cc {source}\n")
        (build / "compile_commands.json").write_text(json.dumps(
            [{"directory": str(build), "command": f"cc -c {source}", "file": str(source)}]))
        for divisor, code, passes in (1, 0, 1), (1, 0, 1), (0, 1, 1), (0, 1, 1), (2, 0, 2):
            header.write_text(f"#define DIVISOR {divisor}\n")
            subprocess.run(["ninja", "-C", build], check=True, capture_output=True)
            done = subprocess.run([sys.executable, "-B", ROOT / "tools/suites/tidy.py", build],
                                  text=True, input=str(source), capture_output=True, check=False,
                                  env={**os.environ, "XDG_CACHE_HOME": str(build)})
            self.assertEqual(done.returncode, code, done.stdout + done.stderr)
            self.assertEqual(len(list(build.glob("leat/tidy/*"))), passes)
        # The limit counts only files that have not passed, so the missing one is left out.
        done = subprocess.run([*done.args, "--limit", "0"], text=True, capture_output=True,
                              input=f"{source}\n{build}/b.c", check=True,
                              env={**os.environ, "XDG_CACHE_HOME": str(build)})
        self.assertIn("has not read 1 more files", done.stdout)


if __name__ == "__main__":
    unittest.main()
