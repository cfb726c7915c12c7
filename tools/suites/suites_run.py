#!/usr/bin/env python3
"""Runs the suites of test/SUITES in rotation, measures their cost, and reports their state."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import ctypes
import math
import os
import pathlib
import shutil
import subprocess
import sys
import time

sys.dont_write_bytecode = True
import suites

ROOT = suites.ROOT
# A suite that hangs ends after five times its usual duration, but not before this.
TIMEOUT_MIN_S = 7200
PR_SET_CHILD_SUBREAPER = 36


def git(*arguments: str) -> str | None:
    done = subprocess.run(["git", "-C", ROOT, *arguments], capture_output=True, text=True,
                          check=False)
    return done.stdout.strip() if done.returncode == 0 else None


def age_of(suite: suites.Suite) -> float:
    """The commits since the last pass. A pass outside this branch's history proves nothing."""
    if git("merge-base", "--is-ancestor", suite.passed, "HEAD") is None:
        return math.inf
    return int(git("rev-list", "--count", f"{suite.passed}..HEAD") or 0)


def oldest_first() -> list[tuple[float, suites.Suite]]:
    aged = [(age_of(suite), suite) for suite in suites.read() if suite.tier == "long"]
    return sorted(aged, key=lambda each: -each[0])


def state_of(age: float, suite: suites.Suite) -> str:
    if suite.passed == suites.NEVER:
        return "has never passed"
    if age == math.inf:
        return f"passed at {suite.passed}, which is not in this history"
    return f"passed {age:.0f} commits ago"


def lacking(suite: suites.Suite) -> list[str]:
    return [need for need in suite.needs if suite.is_command
            and not (os.geteuid() == 0 if need == "root" else shutil.which(need))]


def clean_commit() -> str | None:
    """HEAD, if the working tree differs from it in nothing but the table."""
    changes = git("status", "--porcelain", "--", ".", f":!{suites.TABLE}")
    return git("rev-parse", "--short=8", "HEAD") if changes == "" else None


def command_of(suite: suites.Suite) -> list[str]:
    if suite.is_command:
        return ["env", *suite.variables, suite.program, *suite.arguments]
    choice = ["-L", f"^{suite.name}$"] if "*" in suite.program else ["-R", f"^{suite.name}$"]
    if suite.tier == "measure":
        choice = ["-C", "measure", "-R", f"^{suite.name}_measured$"]
    return ["ctest", "--test-dir", "build/dev", "--output-on-failure", "--no-tests=error", *choice]


def children_cpu_s() -> float:
    """The CPU time of all ended descendants. Chromium does not wait for its own processes, so this
    process adopts the orphans."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    times = os.times()
    return times.children_user + times.children_system


def passes(suite: suites.Suite) -> bool:
    """Runs the suite, prints the result, and sets the suite's cost to that of this run."""
    log = pathlib.Path("build/suites", f"{suite.name}.log")
    (ROOT / log).parent.mkdir(parents=True, exist_ok=True)
    limit = f"{max(TIMEOUT_MIN_S, 5 * suite.wall_s):.0f}"
    print(f"{suite.name}: {suite.command()}", flush=True)
    began_s, cpu_s = time.monotonic(), children_cpu_s()
    with open(ROOT / log, "wb") as output, subprocess.Popen(
            ["timeout", "--verbose", "--kill-after=60", limit, *command_of(suite)], cwd=ROOT,
            stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
        try:
            status = process.wait()
        except KeyboardInterrupt:
            process.terminate()  # timeout has a process group of its own, and passes this on
            raise
    suite.cpu_s, suite.wall_s = children_cpu_s() - cpu_s, time.monotonic() - began_s
    print(f"{suite.name}: {'FAILED' if status else 'passed'} in {suite.wall_s:.0f} s, "
          f"with {suite.cpu_s:.0f} s of CPU time" + (f"; see {log}" if status else ""), flush=True)
    return status == 0


def chosen(listed: list[suites.Suite], names: list[str]) -> list[suites.Suite]:
    if unknown := set(names) - {suite.name for suite in listed}:
        sys.exit(f"dev: {suites.TABLE} has no suite {min(unknown)} for this command; "
                 "./dev suites lists the long ones")
    return [suite for suite in listed if suite.name in names or not names]


def rotate(minutes: float, names: list[str]) -> int:
    commit = clean_commit()
    if not commit:
        sys.exit("dev: rotate records commits, so it needs a git clone without uncommitted changes")
    end_s = time.monotonic() + 60 * minutes
    results: dict[str, bool] = {}
    for suite in chosen([suite for _, suite in oldest_first()], names):
        if absent := lacking(suite):
            print(f"{suite.name}: not run, because it needs {', '.join(absent)}")
            continue
        # The oldest suite always runs, or one that is longer than the usual rotation never would.
        if results and time.monotonic() + suite.wall_s > end_s:
            continue
        results[suite.name] = passes(suite)
        if clean_commit() != commit:
            sys.exit(f"dev: the sources changed while {suite.name} ran, so it is not recorded")
        if results[suite.name]:
            suite.passed = commit
            suites.write(ROOT, suite)
    failed = [name for name, has_passed in results.items() if not has_passed]
    print(f"dev: {len(results) - len(failed)} of {len(results)} suites passed at {commit}"
          + (f"; failed: {' '.join(failed)}" if failed else ""))
    return 1 if failed or not results else 0


def cost(names: list[str]) -> int:
    code = 0
    for suite in chosen([suite for suite in suites.read() if suite.tier != "long"], names):
        if passes(suite):
            suites.write(ROOT, suite)
        else:
            code = 1
    return code


def show() -> None:
    listed = suites.read()
    for tier in ("quick", "ci", "measure", "long"):
        some = [suite for suite in listed if suite.tier == tier]
        print(f"{tier:8}{len(some):4} suites, {sum(suite.cpu_s for suite in some):.0f} CPU seconds")
    print()
    for age, suite in oldest_first():
        minutes = f"{math.ceil(suite.wall_s / 60)} min" if suite.wall_s else ""
        print(f"{suite.name:26}{minutes:>7}  {state_of(age, suite)}")


def stages() -> None:
    for suite in suites.read():
        if suite.is_command and suite.tier == "ci":
            print(suite.name, ",".join(lacking(suite)) or "-", *suite.arguments)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    command = commands.add_parser("rotate", help="run the long suites whose last pass is oldest")
    command.add_argument("minutes", type=float)
    command.add_argument("names", nargs="*", default=[], help="only these suites")
    command = commands.add_parser("cost", help="run suites one at a time, and record their cost")
    command.add_argument("names", nargs="+")
    reports = {"suites": show, "stages": stages}
    commands.add_parser("suites", help="print the tiers, and the last pass of each long suite")
    commands.add_parser("stages", help="print CI's commands: name, missing needs, arguments")
    options = parser.parse_args()
    if options.command == "rotate":
        if not options.minutes > 0:
            parser.error("the number of minutes must be above zero")
        return rotate(options.minutes, options.names)
    if options.command == "cost":
        return cost(options.names)
    reports[options.command]()
    return 0


if __name__ == "__main__":
    sys.exit(main())
