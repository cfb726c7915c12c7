"""Finds the places that ask whether this server, or a topic or stream, is part of a cluster."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
from collections.abc import Iterator

LIMITS = pathlib.Path("test/layout/modes.txt")
DIRECTORIES = tuple(f"src/{wing}" for wing in (
    "state", "kafka", "nats", "mqtt", "jetstream", "schema", "sql", "http", "ops", "server"))

# Functions and flags with the answer. Every use counts.
ANSWERS = (r"broker_cluster_is_on|broker_topic_is_in_cluster|statelog_is_shared"
           r"|is_standalone|is_clustered|is_cluster|is_in_cluster|has_homes"
           r"|jetstream_state_is_single")
# Flags that count only as fields, because variables of these names mean other things.
FIELDS = r"is_member|has_cluster|is_shared"
# Pointers that are NULL on a standalone server. They count where they are tested.
POINTERS = (r"(?:cluster|replica|(?<=continuous->)shared"
            r"|(?:(?<=js->)|(?<=home->)|(?<=main->))(?:node|meta|directory|address|front|home))")

PATH = rf"(?:\w++(?:\([\w>.-]*\))?(?:->|\.))+{POINTERS}\b(?!->|\.|\[)"
QUESTION = re.compile("|".join((
    rf"(?<!bool )(?<![\s{{]\.)\b(?:{ANSWERS})\b(?!\s*=[^=])",
    rf"(?<=[\w)])(?:->|\.)(?:{FIELDS})\b(?!\s*=[^=])",
    r"[=!]=\s*JETSTREAM_ROLE_",
    rf"(?:!|&&\s*|\|\|\s*|\b(?:if|while) \(){PATH}(?!\s*[=!]=)",
    rf"\b{PATH}\s*(?:&&|\|\||\?|[=!]= NULL)",
)))
# Names that mean something else in one wing. In kafka, `replica` is the follower that sends a
# Fetch, and `cluster` in a call is the kind of its resource. In nats and the settings, `is_shared`
# describes an import or a host name.
OTHER_MEANINGS = {
    "src/kafka": re.compile(r"\breplica\b|\b(?:alter|data)\.cluster\b"),
    "src/nats": re.compile(r"\bis_shared\b"),
    "src/server": re.compile(r"\bis_shared\b"),
}
ASSERTION = re.compile(r"\bD?CHECK\(.*?\);", re.DOTALL)


def questions(code: str, directory: str = "") -> Iterator[int]:
    """Yields the line of each question in C code without comments. Assertions ask nothing."""
    code = ASSERTION.sub(lambda match: "\n" * match[0].count("\n"), code)
    other = OTHER_MEANINGS.get(directory)
    for match in QUESTION.finditer(code):
        if not (other and other.search(match[0])):
            yield code.count("\n", 0, match.end()) + 1


def limits(root: pathlib.Path) -> dict[str, int]:
    """Returns the number of questions that each directory may have."""
    file = root / LIMITS
    lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
    return dict.fromkeys(DIRECTORIES, 0) | {
        name: int(count) for name, count in
        (line.split() for line in lines if line and not line.startswith("#"))}
