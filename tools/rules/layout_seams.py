"""Checks test/SEAMS.md: every cell is filled, and every test or section that it names exists."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
from collections.abc import Iterator

from rules import layout_links

LINK = re.compile(r"\[([^\]]+)\]")
DEFINITION = re.compile(r"\[([^\]]+)\]: (\S+?)#(\S+)$")
CELL = re.compile(r"n/a: \S.{9,}|(limit: )?\[[^\]]+\]([,;] (limit: )?\[[^\]]+\])*")


def exists(file: pathlib.Path, name: str) -> bool:
    """Returns whether the file has a test with this name or, for a manual page, a section."""
    if not file.is_file():
        return False
    text = file.read_text(encoding="utf-8")
    if file.suffix == ".md":
        return name in layout_links.anchors_of(text)
    word = re.escape(name)
    return bool(re.search(rf"def (?=test){word}\(|void {word}\(void \*\*", text))


def problems(page: pathlib.Path) -> Iterator[tuple[int, str]]:
    """Yields the line number and the description of each error."""
    lines = page.read_text(encoding="utf-8").splitlines()
    targets = {}
    for number, line in enumerate(lines, 1):
        if found := DEFINITION.match(line):
            targets[found[1]] = found[2]
            if not exists(page.parent / found[2], found[3]):
                yield number, f"{found[2]} has no test or section {found[3]}"
    contexts: list[str] = []
    for number, line in enumerate(lines, 1):
        first, *cells = [cell.strip() for cell in line.strip().strip("|").split("|")]
        if not line.startswith("|"):
            contexts = []
        elif first == "capability":
            contexts = cells
        elif contexts and not first.startswith("-"):
            cells += [""] * (len(contexts) - len(cells))
            for context, cell in zip(contexts, cells):
                if mistake := mistake_of(cell, targets):
                    yield number, f"{first}, {context}: {mistake}"


def mistake_of(cell: str, targets: dict[str, str]) -> str:
    if not CELL.fullmatch(cell):
        return "expected [test], 'limit: [section]' or 'n/a: reason'"
    for link in LINK.finditer(cell):
        if link[1] not in targets:
            return f"{link[0]} is not defined"
        if targets[link[1]].endswith(".md") != cell[:link.start()].endswith("limit: "):
            return f"{link[0]}: a limit names a section of the manual, and other links name tests"
    return ""
