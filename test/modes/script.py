"""Runs one test script for run.py: script.py SCRIPT OUTCOMES [NAME...]."""
# SPDX-License-Identifier: Apache-2.0
#
# It leaves out the exceptions, expects the known differences to fail, and writes a line of JSON
# with the outcome of each test to the file OUTCOMES.
import functools
import json
import pathlib
import runpy
import sys
import time
import unittest

from lib.modes import lists
from lib.modes import nodes
from lib.modes import routing

SCRIPT, OUTCOMES, *NAMES = sys.argv[1:]
LINES_SHOWN, COLUMNS_SHOWN = 40, 400  # of a failure; the script's log has all of it


def name_of(test):
    return f"{SCRIPT}:{type(test).__name__}.{test._testMethodName}"  # pylint: disable=W0212


def record(outcome, name, details="", took_s=0.0):
    with open(OUTCOMES, "a", encoding="utf-8") as file:
        print(json.dumps([outcome, name, shortened(details)]), file=file)
    print(f"{details}{outcome}: {name} ({took_s:.1f} s)", flush=True)


def shortened(text):
    lines = [line[:COLUMNS_SHOWN] for line in text.splitlines()]
    if len(lines) > LINES_SHOWN:
        lines[LINES_SHOWN // 2:-LINES_SHOWN // 2] = ["..."]
    return "\n".join(lines)


def started_count():
    return pathlib.Path(nodes.STARTS).read_bytes().count(b"\n")


def keep_logs(test):
    if logs := "".join(cluster.logs() for cluster in nodes.clusters.values()):
        name = type(test).id(test)  # a test may have an attribute of that name
        pathlib.Path(f"failed-{name}-other-nodes.log").write_text(logs, encoding="utf-8")


def flatten(suite):
    for each in suite:
        yield from flatten(each) if isinstance(each, unittest.TestSuite) else [each]


class Result(unittest.TestResult):
    test = None

    def startTest(self, test):
        super().startTest(test)
        test.addCleanup(nodes.check_arrangements)
        self.test, self.began_s = test, time.monotonic()
        self.before = len(self.failures), len(self.errors), len(self.skipped)
        self.started_before = started_count() - len(nodes.clusters)

    def addFailure(self, test, err):
        super().addFailure(test, err)
        keep_logs(test)

    def addError(self, test, err):
        super().addError(test, err)
        keep_logs(test)
        if not self.test:  # in setUpClass or tearDownClass
            record("FAILED", f"{SCRIPT}: {test}", self.errors[-1][1])

    def stopTest(self, test):
        super().stopTest(test)
        self.test = None
        if sys.exc_info()[0] is KeyboardInterrupt:  # run.py's timeout
            record("FAILED", name_of(test), "The test was interrupted.\n")
            return
        failures, errors, skipped = self.before
        problems = self.failures[failures:] + self.errors[errors:]
        differences = lists.read("differences.txt")
        entry = lists.find(differences, name_of(test))
        if entry and (problems or not differences[entry].startswith("Sometimes")):
            outcome = "difference" if problems else "PASSED, so remove it from differences.txt"
        elif problems:
            outcome = "FAILED"
        elif self.skipped[skipped:]:
            outcome = "skipped"
        else:
            outcome = "passed" if started_count() > self.started_before else "no cluster"
        details = "".join(text if part is test else f"{part}\n{text}" for part, text in problems)
        record(outcome, name_of(test), details, time.monotonic() - self.began_s)


class Runner:
    def run(self, suite):
        chosen = unittest.TestSuite()
        for test in flatten(suite):
            if NAMES and not lists.find(NAMES, name_of(test)):
                continue
            if lists.find(lists.read("exceptions.txt"), name_of(test)):
                record("exception", name_of(test))
            else:
                chosen.addTest(test)
        return chosen.run(Result())


def main():
    path = lists.TESTS / SCRIPT
    routing.wrap_admin_clients()
    unittest.main = functools.partial(unittest.main, testRunner=Runner(), exit=False)
    sys.argv, sys.path[0] = [str(path)], str(pathlib.Path(path).parent)
    runpy.run_path(str(path), run_name="__main__")


if __name__ == "__main__":
    main()
