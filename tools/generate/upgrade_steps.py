#!/usr/bin/env python3
"""Generates the table of `leat upgrade check` from the newest upgrade steps in CHANGELOG.md."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import json
import pathlib
import re

HEAD = """// The upgrade steps of CHANGELOG.md, made by tools/generate/upgrade_steps.py.
// SPDX-License-Identifier: Apache-2.0
#include "cli/upgrade_check.h"

"""


def plain(cell: str) -> str:
    """Removes the emphasis, and writes each link's target after its text."""
    linked = re.sub(r"\[([^][]+)]\(([^)]+)\)", r"\1 (\2)", cell.replace("](#", "](CHANGELOG.md#"))
    return linked.replace("**", "").strip()


def steps(changelog: str) -> tuple[str, list[list[str]]]:
    """Returns the previous release, and the condition and the action of each step from it."""
    release, text = re.findall(r"(?ms)^### Upgrade from (\S+)\n(.*?)(?=^#{2,3} )", changelog)[0]
    tables = re.findall(r"(?m)^\| if you have \| do this \|\n.*\n((?:\|.*\n)+)", text)
    rows = [[plain(cell) for cell in row.strip("|").split(" | ")]
            for row in "".join(tables).splitlines()]
    return release, rows + [
        ["SQL queries", f'Compare them with the table "{title}" in CHANGELOG.md.']
        for title in re.findall(r"(?m)^#### (SQL .*)", text)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("changelog", type=pathlib.Path)
    parser.add_argument("output", type=pathlib.Path)
    arguments = parser.parse_args()
    release, found = steps(arguments.changelog.read_text(encoding="utf-8"))
    rows = "".join(f"    {{{', '.join(json.dumps(cell, ensure_ascii=False) for cell in step)}}},\n"
                   for step in found)
    arguments.output.parent.mkdir(parents=True, exist_ok=True)
    arguments.output.write_text(
        f'{HEAD}const char cli_upgrade_release[] = "{release}";\n'
        f"const struct cli_upgrade_step cli_upgrade_steps[] = {{\n{rows}    {{0}},\n}};\n",
        encoding="utf-8")


if __name__ == "__main__":
    main()
