"""Finds phrases and names that avoid the standard terms of the field (STYLE.md, Language)."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
from collections.abc import Iterator

# Each line has a path and the number of phrases that the file may still contain.
ALLOWANCES = pathlib.Path("test/layout/wording.txt")

# The changelog describes a release in at most this many words, besides its upgrade steps.
CHANGELOG = pathlib.Path("CHANGELOG.md")
RELEASE_WORDS_MAX = 800

# Each kind of phrase, with the advice that a finding prints.
PHRASES = {advice: re.compile(pattern, re.IGNORECASE) for advice, pattern in {
    "name the subject": r"(?:^|[.:;] )(?:who|whoever|what) (?![^.]*\?)\w+"
                        r"|\b(?:for|of|to|by|with) who(?:ever)?\b|\b(?:those|ones) (?:who|that)\b"
                        r"|\b(?:no|some|any|every)body\b",
    "write notify, report or receive": r"\b(?:is|are|be|was|were) told\b|\bhears?\b|\bheard\b",
    "write create": r"\b(?:is|are|was|were) made\b(?! (?:of|from|up|by))",
    "write again or continue": r"\banew\b|\b(?:goes|went) on\b",
    "write in flight or in effect": r"\bunder way\b|\bin force\b",
    "write is stored or is defined": r"\b(?:lies|stands?) (?:in|at|there)\b",
    "write message or string": r"\b(?:with|in) words\b|\btexts\b",
    "write validate, honor or repair": r"\b(?:judge[sd]?|heed(?:s|ed)?|mend(?:s|ed)?)\b",
    "write for lack of": r"\bwant of\b",
}.items()}
# One search rejects most paragraphs. Every phrase begins at a word or at a punctuation mark.
ANY_PHRASE = re.compile(
    r"(?=\b[a-z]|[.:;])(?:%s)" % "|".join(each.pattern for each in PHRASES.values()))

# Words that no identifier or file name may contain, with the term to use.
RETIRED = {
    "outlet": "dispatcher", "inlet": "source", "haul": "batch", "bookmark": "position",
    "memo": "state store", "shelf": "shadow file",
    "edition": "copy-on-write", "hungry": "waiting", "mandate": "run-as", "lasting": "background",
    "crossing": "import", "tally": "statistics", "errands": "requests", "mails": "requests",
    "inquiries": "requests", "vetter": "verifier", "desk": "queue", "farewell": "close frame",
    "packer": "deflate", "heed": "honor", "mend": "repair",
}

C_TEXT = re.compile(
    r"""(?=[/"'])(?:(?P<comment>/\*.*?\*/|//.*?$)|(?P<string>"(?:\\.|[^"\\\n])*")"""
    r"""|'(?:\\.|[^'\\\n])*')""", re.DOTALL | re.MULTILINE)
C_TOKEN = re.compile(rf"{C_TEXT.pattern}|(?P<name>[A-Za-z_]\w*)", C_TEXT.flags)
PYTHON_PROSE = re.compile(r'^ *""".*?"""|(?:^| )# .*?$', re.DOTALL | re.MULTILINE)
CODE = re.compile(r"`[^`]*`|\w+(?:\(\)|->)")
C_LIKE = {".c", ".h", ".def", ".ts", ".tsx", ".js", ".mjs"}


def prose_of(path: pathlib.Path, text: str) -> Iterator[tuple[int, str]]:
    """Yields the position and content of each paragraph, comment and message of a file."""
    has_messages = path.parts[0] in ("src", "web") and not path.stem.endswith(("_test", "_fuzz"))
    if path.suffix == ".md":
        found = re.finditer(r"(?:.+\n?)+", text)
    elif path.suffix == ".py":
        found = PYTHON_PROSE.finditer(text)
    elif path.suffix in C_LIKE:
        found = (token for token in C_TEXT.finditer(text)
                 if token["comment"] or (has_messages and " " in (token["string"] or "")))
    else:
        return
    for match in found:
        content = match[0].replace("\n *", " ").lstrip('/*"# ')
        content = CODE.sub("x", content)
        may_continue_sentence = match[0].startswith(("//", "# ")) and content[:1].islower()
        yield match.start(), " " * may_continue_sentence + " ".join(content.split())


def phrases(path: pathlib.Path, text: str) -> list[tuple[int, str]]:
    """Returns the line and the advice for each phrase to rewrite."""
    return [(text.count("\n", 0, start) + 1, f"'{match[0].strip(' .:;')}': {advice}")
            for start, content in prose_of(path, text) if ANY_PHRASE.search(content.lower())
            for advice, pattern in PHRASES.items()
            for match in pattern.finditer(content)]


def retired_names(path: pathlib.Path, text: str) -> Iterator[tuple[int, str]]:
    """Yields the first use of each name in a C file that contains a retired word."""
    if RETIRED.keys().isdisjoint(re.findall("[a-z]+", f"{path.stem} {text}".lower())):
        return
    names = {path.stem: 0}
    for token in C_TOKEN.finditer(text):
        if token["name"]:
            names.setdefault(token["name"], token.start())
    for name, start in names.items():
        for word in RETIRED.keys() & name.lower().split("_"):
            yield text.count("\n", 0, start) + 1, f"{name}: write {RETIRED[word]}, not {word}"


def long_releases(path: pathlib.Path, text: str) -> Iterator[tuple[int, str]]:
    """Yields the line of each release in the changelog that has too many words."""
    for release in re.finditer(r"(?ms)^## .*?(?=^## |\Z)", text if path == CHANGELOG else ""):
        description = re.sub(r"(?ms)^### Upgrade from .*?(?=^### |\Z)", "", release[0])
        if (count := len(description.split())) > RELEASE_WORDS_MAX:
            yield text.count("\n", 0, release.start()) + 1, f"{count} of {RELEASE_WORDS_MAX} words"


def allowances(root: pathlib.Path) -> dict[str, int]:
    file = root / ALLOWANCES
    lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
    return {path: int(count) for path, count in
            (line.split() for line in lines if line and not line.startswith("#"))}
