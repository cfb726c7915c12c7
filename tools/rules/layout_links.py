"""Checks that the relative links of Markdown files lead to existing files and sections."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import urllib.parse
from collections.abc import Iterator

FENCED = re.compile(r"^ *```.*?^ *```", re.DOTALL | re.MULTILINE)
# Code spans are matched too, so that the links in them are skipped.
LINK = re.compile(r"`[^`\n]*`|\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: (\S+)$", re.MULTILINE)


def without_code_blocks(text: str) -> str:
    """Empties the lines of fenced blocks, whose comments would look like headings."""
    return FENCED.sub(lambda block: "\n" * block[0].count("\n"), text)


def anchors_of(text: str) -> set[str]:
    """Returns the anchors of a page's headings. Repeated ones are numbered, as on GitHub."""
    anchors: set[str] = set()
    for title in re.findall(r"^#+ (.*)", without_code_blocks(text), re.MULTILINE):
        anchor = name = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        count = 0
        while anchor in anchors:
            count += 1
            anchor = f"{name}-{count}"
        anchors.add(anchor)
    return anchors


def problems(page: pathlib.Path) -> Iterator[tuple[int, str]]:
    """Yields the line number and the description of each broken link."""
    text = without_code_blocks(page.read_text(encoding="utf-8"))
    for match in LINK.finditer(text):
        link = urllib.parse.urlsplit(match[1] or match[2] or "")
        if link.scheme or link.netloc:
            continue
        number = text.count("\n", 0, match.start()) + 1
        target = page.parent / urllib.parse.unquote(link.path) if link.path else page
        if not target.exists():
            yield number, f"there is no file {link.path}"
        elif link.fragment and target.suffix == ".md" and link.fragment not in anchors_of(
                target.read_text(encoding="utf-8")):
            yield number, f"{target.name} has no section #{link.fragment}"
