"""A strict parser of the Prometheus text format; an invalid page raises ValueError."""
# SPDX-License-Identifier: Apache-2.0
import re
from typing import NoReturn

NAME = r"[a-zA-Z_:][a-zA-Z0-9_:]*"
COMMENT = re.compile(rf"# (HELP|TYPE) ({NAME}) (\S.*)")
SAMPLE = re.compile(rf"({NAME})(?:\{{(.*)\}})? (NaN|[+-]Inf|-?[0-9]+(?:\.[0-9]+)?(?:e[+-][0-9]+)?)")
LABEL = re.compile(r'(?!__)([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\]|\\[\\"n])*)"(?:,(?=.)|$)')
SUFFIXES = {"histogram": ("_bucket", "_sum", "_count"), "summary": ("", "_sum", "_count")}
TYPES = ("counter", "gauge", "histogram", "summary", "untyped")

Labels = tuple[tuple[str, str], ...]
Series = dict[tuple[str, Labels], float]


class Family:
    def __init__(self, name: str):
        self.name = name
        self.type = ""
        self.series: Series = {}


def refuse(line: str, why: str) -> NoReturn:
    raise ValueError(f"{why}: {line!r}")


def labels_of(text: str, line: str) -> Labels:
    """Returns the labels sorted by name, so that their order does not distinguish series."""
    labels: dict[str, str] = {}
    at = 0
    while at < len(text):
        match = LABEL.match(text, at)
        if not match or match[1] in labels:
            refuse(line, "labels")
        labels[match[1]] = re.sub(r"\\(.)", lambda m: {"n": "\n"}.get(m[1], m[1]), match[2])
        at = match.end()
    return tuple(sorted(labels.items()))


def add_sample(family: Family, line: str) -> None:
    match = SAMPLE.fullmatch(line)
    if not match:
        refuse(line, "neither a comment nor a sample")
    if not family.type:
        refuse(line, "a sample before its type")
    if match[1] not in [family.name + end for end in SUFFIXES.get(family.type, ("",))]:
        refuse(line, f"among the samples of {family.name}")
    key = match[1], labels_of(match[2] or "", line)
    if key in family.series:
        refuse(line, "a series twice")
    family.series[key] = float(match[3])
    if family.type == "counter" and not family.series[key] >= 0:
        refuse(line, "a counter below 0")


def check_histogram(family: Family) -> None:
    """Checks that buckets are cumulative and that the last one holds the total count."""
    buckets: dict[Labels, list[tuple[float, float]]] = {}
    for (name, labels), value in family.series.items():
        if name.endswith("_bucket"):
            rest = tuple(label for label in labels if label[0] != "le")
            buckets.setdefault(rest, []).append((float(dict(labels)["le"]), value))
    for rest, found in buckets.items():
        counts = [value for _, value in found]
        if (found != sorted(found) or counts != sorted(counts) or found[-1][0] != float("inf")
                or family.series[family.name + "_count", rest] != counts[-1]
                or (family.name + "_sum", rest) not in family.series):
            refuse(family.name, "buckets")


def read(page: str) -> dict[str, Family]:
    """Returns the metric families by name. Each must be contiguous: HELP, TYPE, then samples."""
    if not page.endswith("\n"):
        refuse(page[-80:], "no end of the last line")
    families: dict[str, Family] = {}
    family = Family("")
    for line in page[:-1].split("\n"):
        comment = COMMENT.fullmatch(line)
        if not comment:
            add_sample(family, line)
        elif comment[1] == "HELP":
            family = Family(comment[2])
            if family.name in families:
                refuse(line, "a family twice")
            families[family.name] = family
        elif comment[2] != family.name or family.type or comment[3] not in TYPES:
            refuse(line, "no type that this family may have here")
        else:
            family.type = comment[3]
    for each in families.values():
        if not each.type:
            refuse(each.name, "no type")
        if each.type == "histogram":
            check_histogram(each)
    return families
