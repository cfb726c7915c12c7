#!/usr/bin/env python3
"""Tells .ci/run and ./dev which tests failed, are slow or may repeat, and what to check."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import dataclasses
import functools
import pathlib
import re
import subprocess
import sys
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
SLOWEST_COUNT = 20
RESULT = re.compile(r"^ *\d+/\d+ Test +#\d+: (\S+) \.* *(?:\*\*\*)?(.+?) +(\d+\.\d+) sec$")
SUMMARY = re.compile(r"^\d+% tests passed, (\d+) tests? failed")
# Only scripts can be listed: suites_cmake.py makes a listed one stop at its first failed
# assertion, so that a timeout cannot conceal one.
LISTED = re.compile(r"((?:talk|browser)_\w+): +(\S.*)")
FAULT = re.compile(r"check failed|Sanitizer|runtime error:|leatd crashed|AssertionError|^FAIL",
                   re.MULTILINE)
INCLUDE = re.compile(r'^#include "(?:.*/)?(.*)"\n', re.MULTILINE)
LITERAL_OR_COMMENT = re.compile(
    r""""(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|(//[^\n]*|/\*.*?\*/)""", re.DOTALL)


@dataclasses.dataclass
class Result:
    name: str
    outcome: str
    seconds: float
    output: str = ""


def results_of(log: str) -> list[Result]:
    """Parses ctest's output into results; those of failed tests include their output."""
    results: list[Result] = []
    for line in log.splitlines():
        if found := RESULT.match(line):
            results.append(Result(found[1], found[2], float(found[3])))
        elif SUMMARY.match(line):
            break
        elif results:
            results[-1].output += line + "\n"
    return results


def reasons_of(text: str) -> dict[str, str]:
    """The list of repeatable tests, as {test: reason}."""
    reasons = {}
    for line in text.splitlines():
        if line.strip() and not line.startswith("#"):
            found = LISTED.fullmatch(line)
            if not found:
                raise ValueError(f"expected 'talk_NAME: reason' or 'browser_NAME: reason': {line}")
            reasons[found[1]] = found[2]
    return reasons


def repeatable(log: str, reasons: dict[str, str]) -> list[str]:
    """The failed tests if all of them may be repeated, and otherwise no test."""
    failed = [result for result in results_of(log) if result.outcome != "Passed"]
    counts = [int(found[1]) for line in log.splitlines() if (found := SUMMARY.match(line))]
    if counts != [len(failed)]:
        return []  # The build failed, or ctest did not finish.
    for result in failed:
        if result.outcome != "Timeout" or result.name not in reasons or FAULT.search(result.output):
            return []
    return [result.name for result in failed]


def slowest(logs: dict[str, str]) -> list[str]:
    """One line for each of the slowest tests in the logs, which are given by stage."""
    rows = [(result.seconds, stage, result.name)
            for stage, log in logs.items() for result in results_of(log)]
    return [f"{seconds:6.0f} s  {stage:11} {name}"
            for seconds, stage, name in sorted(rows, reverse=True)[:SLOWEST_COUNT]]


def result_of(junit: str) -> str:
    """Sums up ctest's JUnit report in one line. A test that did not run has not passed."""
    report = ElementTree.fromstring(junit)
    tests = report.findall("testcase")
    failed = [test.attrib["name"] for test in tests if test.get("status") != "run"]
    minutes, seconds = divmod(int(report.attrib["time"]), 60)
    took = f"in {minutes} min {seconds} s"
    if not tests:
        return "dev: FAILED: no test was run"
    if failed:
        return f"dev: FAILED: {len(failed)} of {len(tests)} tests {took}: {' '.join(failed)}"
    return f"dev: passed: {len(tests)} of {len(tests)} tests {took}"


def inputs_of(dependencies: str, build: pathlib.Path) -> dict[str, list[pathlib.Path]]:
    """Maps each C file to itself and its headers; dependencies is from `ninja -t deps`."""
    path_of = functools.cache(lambda line: resolved(build / line.strip()))
    blocks = (block.strip().splitlines()[1:] for block in dependencies.split("\n\n"))
    return {str(path_of(lines[0])): list(map(path_of, lines)) for lines in blocks if lines}


def affected(dependencies: str, build: pathlib.Path, changed: set[pathlib.Path]) -> list[str]:
    """The C files that have changed, followed by the includers of a changed file."""
    found = (source for source, files in inputs_of(dependencies, build).items()
             if not changed.isdisjoint(files))
    return sorted(found, key=lambda source: (pathlib.Path(source) not in changed, source))


def code_of(text: str) -> tuple[list[str], str]:
    """The names of the headers, and the code without comments. A move changes neither."""
    text = LITERAL_OR_COMMENT.sub(
        lambda match: "" if match[1] and "NOLINT" not in match[1] else match[0], text)
    return sorted(INCLUDE.findall(text)), INCLUDE.sub("", text)


def changed_since(commit: str, root: pathlib.Path) -> set[pathlib.Path]:
    """The C files and tables that have changed. A move alone is no change, also for includers."""
    git = "git", "-C", str(root)
    words = iter(output_of(*git, "diff", "--name-status", "-z", "--find-renames", "-l0",
                           "--diff-filter=d", commit, "--", "*.c", "*.h", "*.def").split("\0")[:-1])
    changed = set()
    for status in words:
        old = next(words)
        path = root / (next(words) if status.startswith("R") else old)
        if status == "A" or code_of(read(path)) != code_of(
                output_of(*git, "show", f"{commit}:{old}")):
            changed.add(path)
    return changed


def resolved(path: pathlib.Path) -> pathlib.Path:
    return path.resolve() if ".." in path.parts else path


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


def read(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    command = commands.add_parser("repeatable", help="print the failed tests, if all may repeat")
    command.add_argument("list", type=pathlib.Path)
    command.add_argument("log", type=pathlib.Path)
    command = commands.add_parser("slowest", help="print the slowest tests of ctest's logs")
    command.add_argument("logs", type=pathlib.Path, nargs="*")
    command = commands.add_parser("result", help="print the result of a run of ctest")
    command.add_argument("junit", type=pathlib.Path)
    command = commands.add_parser("affected", help="print the C files that changes affect")
    command.add_argument("build", type=pathlib.Path)
    command.add_argument("commit", help="the changes are those since this commit")
    options = parser.parse_args()
    if options.command == "repeatable":
        reasons = reasons_of(read(options.list))
        lines = [f"{name}: {reasons[name]}" for name in repeatable(read(options.log), reasons)]
    elif options.command == "slowest":
        lines = slowest({log.stem: read(log) for log in options.logs if log.exists()})
    elif options.command == "result":
        lines = [result_of(read(options.junit))]
    else:
        lines = affected(output_of("ninja", "-C", str(options.build), "-t", "deps"),
                         options.build.resolve(), changed_since(options.commit, ROOT))
    for line in lines:
        print(line)
    return 0


if __name__ == "__main__":
    sys.exit(main())
