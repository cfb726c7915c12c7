"""Prints the suites of ctest as calls of leat_suite(), which test/CMakeLists.txt defines."""
# SPDX-License-Identifier: Apache-2.0
import sys
from collections.abc import Iterator

import ci
import suites

PYTHON = '"${Python3_EXECUTABLE}"'
# ./dev gives ctest twelve slots for each CPU. A suite takes ten for each CPU that it keeps busy.
SLOTS_PER_CPU = 10
# A script that mostly waits still has bursts of work, so at most three run on each CPU.
SLOTS_MIN = 4
TIMEOUT_MIN_S = 300
# The label of a test by the first word of its name; the others are unit tests.
KINDS = {"talk": "talk", "docs": "talk", "crash": "crash", "browser": "browser",
         "layout": "layout", "fuzz": "fuzz"}


def labels_of(suite: suites.Suite, text: str) -> list[str]:
    labels = [suite.tier] + ["asan"] * suite.is_sanitized
    if suite.script and suite.arguments:  # another row has the whole script
        return [*labels, "short"]
    is_encrypted = "LEAT_TEST_ENCRYPTED=1" in suite.variables
    return (labels + [KINDS.get(suite.name.partition("_")[0], "unit")]
            + ["seeded"] * ("SEED" in text) + ["encrypted"] * is_encrypted)


def calls_of(suite: suites.Suite, repeatable: dict[str, str]) -> Iterator[str]:
    text, command = "", [suite.program, *suite.arguments]
    if suite.program.endswith(".py"):
        path = suites.ROOT / ("test" if suite.script else "") / suite.program
        text = path.read_text(encoding="utf-8") if suite.script else ""
        # A test that CI may repeat stops at its first failure, so a timeout cannot conceal one.
        command = [PYTHON, "-B", f'"{path}"', *suite.arguments,
                   *["--failfast"] * (suite.name in repeatable)]
    wall_s = suite.wall_s or 1
    slots = max(SLOTS_MIN, round(SLOTS_PER_CPU * min(suite.cpu_s / wall_s, 2)))
    common = [f"COST {wall_s} SLOTS {slots} TIMEOUT {max(TIMEOUT_MIN_S, round(10 * wall_s))}",
              f"SERVER {suite.script.partition('/')[0]}" if suite.script else "",
              "COMMAND", *command, "NEEDS", *suite.needs]
    if suite.tier != "measure":
        yield " ".join(["leat_suite(", suite.name, *common, "ENV", *suite.variables,
                        "LABELS", *labels_of(suite, text), ")"])
    if suite.tier == "measure" or ("from lib import measure" in text and not suite.arguments):
        yield " ".join(["leat_suite(", f"{suite.name}_measured", *common, "alone",
                        "ENV LEAT_MEASURE=1", *suite.variables, "LABELS measure )"])


def main() -> int:
    repeatable = ci.reasons_of(ci.read(suites.ROOT / ".ci/repeat-on-timeout"))
    listed = [suite for suite in suites.read() if not suite.is_command]
    # A pattern takes the programs that have no row of their own, so it comes after those rows.
    for suite in sorted(listed, key=lambda suite: "*" in suite.program):
        print(*calls_of(suite, repeatable), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
