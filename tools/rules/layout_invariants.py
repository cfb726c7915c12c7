"""Finds the numbered invariants that are neither asserted nor checked by a named test."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
from collections.abc import Iterator

ROOMS = pathlib.Path("test/layout/invariants.txt")
UNTESTED = "No test is known."

SECTION = re.compile(r"^## Invariants\n.*?(?=^## |\Z)", re.DOTALL | re.MULTILINE)
SHARED = re.compile(r"^The numbers (?:are shared|run through)", re.MULTILINE)
ITEM = re.compile(r"^(\d+)\. ", re.MULTILINE)
ROW = re.compile(r"^\| (\d[\d, ]*) \|(.*)\|$", re.MULTILINE)
TEST = re.compile(r"`(\w+)`|`([\w/]+\.(?:c|py))`")

COMMENT = r"/\*(?:(?!\*/).)*\*/"
ASSERTION = re.compile(
    rf"(?:^ *({COMMENT})\n)?^ *D?CHECK\([^;]*\);(?: *({COMMENT}))?", re.DOTALL | re.MULTILINE)
CITATION = re.compile(
    r"(?:(\w+)(?:'s|,) )?[Ii]nvariants? (\d+(?:(?:, | and )\d+)*)(?: of ([\w/]+))?")


def cited(code: str) -> Iterator[tuple[str, int]]:
    """Yields each invariant that an assertion names, with its room if that is another one."""
    for assertion in ASSERTION.finditer(code):
        for before, numbers, after in CITATION.findall(" ".join(assertion.groups(""))):
            for number in re.findall(r"\d+", numbers):
                yield before or after, int(number)


def missing_tests(root: pathlib.Path, room: str, cell: str) -> Iterator[str]:
    """A cell has files, relative to the room, src/ or the root. Each may follow names of tests."""
    names: list[str] = []
    found = TEST.findall(cell)
    for name, file in found:
        if name:
            names.append(name)
            continue
        paths = [root / each / file for each in (f"src/{room}", "src", "")
                 if (root / each / file).exists()]
        if not paths:
            yield f"there is no file {file}"
        else:
            words = set(re.findall(r"\w+", paths[0].read_text(encoding="utf-8")))
            yield from (f"{file} has no test {name}" for name in names if name not in words)
        names = []
    if names or not (found or cell.strip() == UNTESTED):
        yield "the row does not end with the file of a test"


class Invariants:
    """The invariants of all rooms. The rooms of a family may share one numbering."""

    def __init__(self, readmes: dict[str, str], sources: list[tuple[str, str]]) -> None:
        self.sections = {room: match for room, text in readmes.items()
                         if (match := SECTION.search(text))}
        self.asserted = {(self.numbering(other), number) for room, code in sources
                         if "nvariant" in code for name, number in cited(code)
                         for other in self.rooms_named(name, room)}
        self.tested = {(self.numbering(room), int(number))
                       for room, section in self.sections.items()
                       for numbers, _ in ROW.findall(section[0]) for number in numbers.split(",")}

    def rooms_named(self, name: str, own: str) -> list[str]:
        return [room for room in self.sections if f"/{room}".endswith(f"/{name or own}")]

    def numbering(self, room: str) -> str:
        return room.partition("/")[0] + "/*" if self.is_shared(room) else room

    def is_shared(self, room: str) -> bool:
        top = self.sections.get(room.partition("/")[0])
        return any(SHARED.search(section[0]) for section in (self.sections[room], top) if section)

    def find(self, pattern: re.Pattern[str], room: str) -> Iterator[tuple[int, re.Match[str]]]:
        section = self.sections[room]
        for match in pattern.finditer(section.string, *section.span()):
            yield section.string.count("\n", 0, match.start()) + 1, match

    def problems(self, root: pathlib.Path, room: str) -> Iterator[tuple[int, str]]:
        if room not in self.sections:
            yield 1, "there is no section 'Invariants'"
            return
        for line, item in self.find(ITEM, room):
            if (self.numbering(room), int(item[1])) not in self.asserted | self.tested:
                yield line, f"no assertion names invariant {item[1]}, and no row names its test"
        for line, row in self.find(ROW, room):
            for problem in missing_tests(root, room, row[2]):
                yield line, problem


def rooms(root: pathlib.Path) -> list[str]:
    """Returns the rooms to which the rule applies."""
    file = root / ROOMS
    lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
    return [room for line in lines if not line.startswith("#") for room in line.split()]
