"""Runs the behavioural tests against a founded cluster: run.py [sample | NAME...]."""
# SPDX-License-Identifier: Apache-2.0
#
# A name is a directory, a script, or SCRIPT:Class[.test], as in the lists beside this file.
import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from lib import controllers
from lib import leatd
from lib.modes import lists
from lib.modes import templates

SCRIPT_TIMEOUT_S = 1800 * leatd.SLOWER
TEXT_MAX = 3000  # characters that are shown of a script's output
GOOD = ("passed", "no cluster", "skipped", "exception", "difference")


def environment_of(script):
    """Returns the variables with which ctest names the script's clients in the build directory."""
    build = pathlib.Path(leatd.BINARY).parent / "test" / script.partition("/")[0]
    return {name: str(build / target) for name, target in lists.scripts()[script].items()}


def run_script(script, names, templates_home):
    """Returns the outcome and the name of each test, and the number of started clusters. The output
    goes to a file, and only the failures are shown, so that those of two scripts do not mix."""
    log = pathlib.Path(script.replace("/", "-")).with_suffix(".log").resolve()
    with (tempfile.NamedTemporaryFile("r", prefix="leat-outcomes-") as outcomes,
          tempfile.NamedTemporaryFile(prefix="leat-starts-") as starts,
          open(log, "w", encoding="utf-8") as output):
        variables = {"LEAT_TEST_CLUSTER": "founded", "LEAT_STARTS": starts.name,
                     "LEAT_TEMPLATES": templates_home}
        # After SIGINT, the script still ends its nodes.
        code = subprocess.run(
            ["timeout", "--foreground", "--signal=INT", "--kill-after=60", str(SCRIPT_TIMEOUT_S),
             sys.executable, lists.FOLDER / "script.py", script, outcomes.name, *names],
            env=os.environ | environment_of(script) | variables, stdin=subprocess.DEVNULL,
            stdout=output, stderr=output, check=False).returncode
        results = [json.loads(line) for line in outcomes]
        started = starts.read().count(b"\n")
    text = log.read_text(encoding="utf-8", errors="replace")
    if code != 0 or not results:
        results.append(("FAILED", script, f"The script ended with {code} after {len(results)} "
                                          f"tests:\n{text[-TEXT_MAX:]}"))
    if (at := text.find("leatd crashed")) >= 0:
        results.append(("FAILED", script, text[at:at + TEXT_MAX]))
    shown = "".join(f"--- {outcome}: {name} (see {log})\n{details}\n"
                    for outcome, name, details in results if outcome not in GOOD)
    print(shown, end="", flush=True)
    return [(outcome, name) for outcome, name, _ in results], started


def summary(results):
    counts = collections.Counter(outcome for outcome, _ in results)
    return ", ".join(f"{outcome} {count}" for outcome, count in sorted(counts.items()))


def run_chosen(script, names, templates_home):
    """Runs the tests of the script that the names select; without names, it runs all."""
    if lists.find(lists.read("exceptions.txt"), script):
        print(f"== {script}: the whole script is an exception", flush=True)
        return [], 0
    began_s = time.monotonic()
    results, started = run_script(script, names, templates_home)
    print(f"== {script}: {summary(results)} ({time.monotonic() - began_s:.0f} s)", flush=True)
    return results, started


def choose(names):
    """Returns the scripts that the names select, the longest first."""
    return [script for script in lists.scripts() if not names
            or any(lists.covers(name.partition(":")[0], script) for name in names)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--jobs", type=int, default=2 * len(os.sched_getaffinity(0)),
                        help="scripts at a time; they mostly wait")
    arguments = parser.parse_args()
    names = arguments.names
    if mistakes := lists.mistakes():
        sys.exit("\n".join(mistakes))
    names = list(lists.read("sample.txt")) if names == ["sample"] else names
    if unknown := [name for name in names if not lists.exists(name)]:
        sys.exit(f"no such test: {' '.join(unknown)}")
    began_s = time.monotonic()
    controllers.variables()
    with (tempfile.TemporaryDirectory(prefix="leat-templates-") as home,
          concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool):
        runs = list(pool.map(lambda script: run_chosen(script, names, home), choose(names)))
        founded = templates.count(home)
    results = [result for results, _ in runs for result in results]
    failed = sorted(result for result in results if result[0] not in GOOD)
    for outcome, name in failed:
        print(f"{outcome}: {name}")
    print(f"== clusters: founded {founded}, started from copies {sum(count for _, count in runs)}")
    print(f"== all: {summary(results)} ({time.monotonic() - began_s:.0f} s)", flush=True)
    if failed or not results:
        sys.exit("some tests fail in a cluster; see test/modes/README.md")


if __name__ == "__main__":
    main()
