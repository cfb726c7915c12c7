"""Checks the table's rules, its use by CMake and the rotation, in small projects of their own."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
import suites

# `./dev fail` fails, `./dev edit` changes a source file, and any other command passes.
DEV = """#!/bin/sh
echo "$1$WORD" >>build/calls
[ "$1" != edit ] || echo more >>source
[ "$1" != fail ]
"""
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
find_package(Python3 REQUIRED)
include(cmake/rooms.cmake)
foreach(name leatd confine a_test b_test)
  add_executable(${name} IMPORTED GLOBAL)
  set_target_properties(${name} PROPERTIES IMPORTED_LOCATION /bin/true)
endforeach()
leat_test_program(a_test unit @a_test)
leat_test_program(b_test seeded @b_test argument)
add_subdirectory(test)
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory("-leat-suites")))
        self.copy("tools/suites/ci.py", "tools/suites/suites.py", "tools/suites/suites_run.py")

    def put(self, name, text=""):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def copy(self, *names):
        for name in names:
            self.put(name)
            shutil.copy(suites.ROOT / name, self.root / name)

    def table(self, *rows):
        self.put(suites.TABLE, "".join(f"{row}\n" for row in ("# A comment.", "", *rows)))

    def call(self, *command):
        done = subprocess.run(command, cwd=self.root, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout


class RulesTest(Case):
    GOOD = ("talk_a ci 9 9 - - kafka/a.py", "talk_a_short quick 1 1 - - kafka/a.py A.test_b",
            "soak long - - java never ./dev soak")

    def mistakes(self, *rows):
        self.put("dev")
        self.put("test/kafka/a.py", "    unittest.main()")
        self.put("tools/dev/suites.sh", "    soak) run_soak ;;\n")
        self.table(*rows)
        return "\n".join(suites.mistakes(self.root))

    def test_the_table_of_the_project_is_correct(self):
        self.assertEqual(suites.mistakes(suites.ROOT), [])

    def test_a_wrong_row_is_reported(self):
        self.assertEqual(self.mistakes(*self.GOOD), "")
        for row, words in (
                ("talk_b ci 1 1 - - kafka/b.py", "there is no file kafka/b.py"),
                ("talk_a ci 1 1 - - kafka/a.py", "talk_a has two rows"),
                ("talk_b long 1 1 - never kafka/a.py", "the tier is not one of"),
                ("talk_b ci - - - - kafka/a.py", "the cost is missing"),
                ("talk_b ci 1 1 - 1ba827e1 kafka/a.py", "as its last pass"),
                ("talk_b ci 1 1 java - kafka/a.py", "does not know the need java"),
                ("talk_b quick 999 1 - - kafka/a.py", "the quick suites cost 1000 CPU seconds")):
            with self.subTest(row):
                self.assertIn(words, self.mistakes(*self.GOOD, row))

    def test_every_script_and_command_has_a_row(self):
        self.assertIn("no suite runs all of test/kafka/a.py", self.mistakes(*self.GOOD[1:]))
        self.assertIn("no suite runs ./dev soak", self.mistakes(*self.GOOD[:2]))

    def test_a_malformed_row_is_quoted(self):
        for row in ("talk_a ci 1 1 - -", "talk_a ci one 1 - - a.py", "talk_a ci 1 1 - - A=b"):
            with self.subTest(row), self.assertRaisesRegex(SystemExit, row):
                suites.parse(row)


class CMakeTest(Case):
    def configure(self, sanitizer, *rows):
        """Returns the exit code and the output of CMake, or the names of the tests."""
        self.copy("tools/suites/suites_cmake.py", "cmake/rooms.cmake", "test/CMakeLists.txt",
                  ".ci/repeat-on-timeout")
        for folder in suites.ROOT.glob("test/*/CMakeLists.txt"):
            self.put(folder.relative_to(suites.ROOT))
        self.put("test/kafka/a.py")
        self.put("CMakeLists.txt", PROJECT)
        self.table(*rows)
        code, printed = self.call("cmake", "-G", "Ninja", "-B", "build",
                                  f"-DLEAT_SANITIZE={sanitizer}")
        if code:
            return code, " ".join(printed.split())
        lines = self.call("ctest", "--test-dir", "build", "-N", "-L", "quick")[1].splitlines()
        return code, [line.split()[-1] for line in lines if "Test #" in line]

    def test_a_pattern_takes_the_programs_without_a_row(self):
        self.assertEqual(self.configure("", "units quick 1 1 - - @*_test",
                                        "a_test ci 1 1 - - @a_test"), (0, ["b_test"]))
        printed = self.call("ctest", "--test-dir", "build", "-N", "-V", "-L", "seeded")[1]
        self.assertIn('Test command: /bin/true "argument"', printed)

    def test_a_missing_program_is_an_error(self):
        for row, words in (("c_test quick 1 1 - - @c_test", "c_test needs c_test"),
                           ("talk_a quick 1 1 - - kafka/a.py", "talk_a needs leat,"),
                           ("fuzz quick 1 1 - - @*_fuzz", "has no program for fuzz")):
            with self.subTest(row):
                code, printed = self.configure("", row)
                self.assertEqual(code, 1)
                self.assertIn(words, printed)

    def test_only_its_needs_keep_a_suite_from_threadsanitizer(self):
        self.assertEqual(
            self.configure("thread", "talk_a quick 1 1 - - kafka/a.py",
                           "talk_b quick 1 1 no-sanitizer - A=@absent kafka/a.py",
                           "c_test quick 1 1 no-tsan - @c_test"), (0, ["talk_a"]))


class RotationTest(Case):
    def setUp(self):
        super().setUp()
        self.put("dev", DEV)
        (self.root / "dev").chmod(0o755)
        self.put(".gitignore", "build\n")
        self.put("source")
        self.put("build/calls")
        self.table()
        self.git("init", "--quiet", "--initial-branch=main")
        self.git("add", ".")
        self.first, self.second, self.head = (self.commit() for _ in range(3))

    def git(self, *arguments):
        code, printed = self.call("git", "-c", "user.name=a", "-c", "user.email=a@example.org",
                                  "-c", "commit.gpgsign=false", *arguments)
        self.assertEqual(code, 0, printed)
        return printed.strip()

    def commit(self):
        self.git("commit", "--quiet", "--allow-empty", "--no-verify", "--message", "a change")
        return self.git("rev-parse", "--short=8", "HEAD")

    def tool(self, *arguments):
        return self.call("tools/suites/suites_run.py", *arguments)

    def calls(self):
        return (self.root / "build/calls").read_text().split()

    def passes(self):
        return [suite.passed for suite in suites.read(self.root)]

    def test_the_oldest_run_first_and_only_passes_are_recorded(self):
        self.table(f"a long 1 1 - {self.second} ./dev a", f"b long 1 1 - {self.first} ./dev fail",
                   "c long - - - never WORD=x ./dev c", "d ci 1 1 - - ./dev d",
                   "e long - - no-such-program never ./dev e")
        code, printed = self.tool("rotate", "60")
        self.assertEqual((code, self.calls()), (1, ["cx", "fail", "a"]))
        self.assertEqual(self.passes(), [self.head, self.first, self.head, "-", "never"])
        self.assertIn("e: not run, because it needs no-such-program", printed)
        self.assertIn(f"2 of 3 suites passed at {self.head}; failed: b", printed)
        self.assertTrue((self.root / suites.TABLE).read_text().startswith("# A comment.\n\n"))

    def test_a_suite_that_does_not_fit_runs_only_if_it_is_the_oldest(self):
        self.table("a long 1 9000 - never ./dev a", f"b long 1 9000 - {self.first} ./dev b",
                   f"c long 1 1 - {self.second} ./dev c")
        self.assertEqual((self.tool("rotate", "60")[0], self.calls()), (0, ["a", "c"]))

    def test_changed_sources_are_not_recorded(self):
        self.table("a long - - - never ./dev edit")
        for words in ("the sources changed while a ran", "without uncommitted changes"):
            code, printed = self.tool("rotate", "60")
            self.assertIn(words, printed)
            self.assertEqual((code, self.calls(), self.passes()), (1, ["edit"], ["never"]))

    def test_a_measurement_records_no_pass(self):
        self.table("a long - - - never ./dev a", "b ci 9000 9000 - - ./dev b")
        self.assertEqual([self.tool("cost", name)[0] for name in "ab"], [1, 0])
        self.assertEqual((self.calls(), self.passes()), (["b"], ["never", "-"]))
        self.assertNotIn("9000", (self.root / suites.TABLE).read_text())

    def test_the_list_has_the_age_of_each_pass(self):
        self.table(f"a long 1 1 - {self.second} ./dev a", f"b long 1 1 - {self.first} ./dev b",
                   "c long 1 1 - 12345678 ./dev c")
        lines = [" ".join(line.split()) for line in self.tool("suites")[1].splitlines()[-3:]]
        self.assertEqual(lines, ["c 1 min passed at 12345678, which is not in this history",
                                 "b 1 min passed 2 commits ago", "a 1 min passed 1 commits ago"])


if __name__ == "__main__":
    unittest.main()
