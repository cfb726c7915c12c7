#!/usr/bin/env python3
"""Checks the rules of the house: walls between rooms, names, sizes, banned words and calls."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from rules import layout_clocks
from rules import layout_imports
from rules import layout_invariants
from rules import layout_links
from rules import layout_modes
from rules import layout_seams
from rules import layout_wording

LINES_MAX = 720
COLUMNS_MAX = 100
FUNCTION_LINES_MAX = 70
PARAMETERS_MAX = 5
NESTING_MAX = 4
INDENT = 4

SEAMS = pathlib.Path("test/SEAMS.md")
SPDX = "SPDX-License-Identifier: Apache-2.0"
MARKERS = ("TO" + "DO", "FIX" + "ME", "XX" + "X")
SKIPPED_FOLDERS = {"build", ".git", "node_modules", "__pycache__", "leat-data", "corpus"}
C_SUFFIXES = {".c", ".h"}
CODE_SUFFIXES = {".c", ".h", ".def", ".py", ".sh", ".js", ".mjs", ".cmake"}
TEXT_SUFFIXES = CODE_SUFFIXES | {".ts", ".tsx", ".md", ".txt", ".msg", ".conf", ".service", ".json"}

# Rooms whose public names need no room in front.
SHORT_NAME_ROOMS = {
    "base": "the language of all others",
    "record": "the language of all others",
    "reactor": "cores and connections are words of every room above",
    "store": "the parts of the log are seen by no other room",
}

# Rooms inside another room's directory whose public names begin with their own name.
OWN_PREFIX_ROOMS = {"store/import", "broker/statelog"}

# Calls that no file may make.
BANNED_CALLS = set("""
    strcpy strcat sprintf vsprintf gets strtok atoi atol atoll alloca rand srand random time
    localtime gmtime ctime asctime sleep usleep nanosleep
""".split())

# Calls that only the room os may make; tests may.
SYSTEM_CALLS = set("""
    socket bind listen accept accept4 connect shutdown send sendto sendmsg sendmmsg recv recvfrom
    recvmsg read write pread pwrite preadv preadv2 pwritev pwritev2 readv writev open openat creat
    close lseek fsync fdatasync syncfs fallocate posix_fallocate ftruncate truncate stat fstat lstat
    statvfs fstatvfs unlink unlinkat rename renameat mkdir mkdirat rmdir opendir readdir closedir
    mmap munmap mremap madvise sendfile splice poll ppoll select pselect eventfd signalfd
    clock_gettime gettimeofday clock_nanosleep getrandom getentropy fork vfork execv execve
    posix_spawn system popen kill raise signal sigaction fopen freopen fdopen fclose fread fwrite
    fgets fputs fprintf vfprintf printf vprintf puts putchar getenv setenv exit _exit getaddrinfo
    gethostbyname thrd_create mtx_lock dup dup2 fcntl flock ioctl setsockopt getsockopt getpid
    sched_setaffinity sched_yield syscall
""".split())
SYSTEM_CALL_FAMILIES = ("pthread_", "epoll_", "io_uring_", "timerfd_", "inotify_", "sem_")

# The exceptions, each with its reason.
CALLS_ALLOWED = {
    ("src/lib/base/check.c", "fprintf"): "the last words before abort, in every build",
    ("src/lib/base/check.c", "vfprintf"): "the last words before abort, in every build",
    ("src/lib/base/buf.c", "mmap"): "pools give memory back, which malloc does not promise",
    ("src/lib/base/buf.c", "munmap"): "as mmap",
    ("src/lib/base/buf.c", "madvise"): "as mmap",
    ("src/server/main.c", "getenv"): "main hands the environment down as a callback",
    ("src/lib/database/link.c", "getenv"): "libpq needs the file that OpenSSL would read",
    ("src/server/main.c", "fprintf"): "main alone speaks to the terminal",
    ("src/server/main.c", "printf"): "main alone speaks to the terminal",
    ("src/server/main.c", "fputs"): "main alone speaks to the terminal",
    ("src/server/main.c", "puts"): "main alone speaks to the terminal",
    ("src/server/main.c", "fwrite"): "main alone speaks to the terminal",
    ("src/server/main.c", "getpid"): "main hands the process id down",
}
NAMES_ALLOWED = {
    "main": "the language demands it",
    "LLVMFuzzerTestOneInput": "libFuzzer demands it",
    "LLVMFuzzerInitialize": "libFuzzer demands it",
}
PREFIXES_ALLOWED = {
    ("src/lib/base/metrics", "metric"): "the file is about all of them, a call about one",
    ("src/lib/base/metrics", "histogram"): "a histogram is a row of counters",
    ("src/lib/base/err", "diag"): "the words that go with an error",
    ("src/lib/base/torture_test", "__wrap"): "the linker's --wrap demands it",
    ("src/lib/record/torture_test", "__wrap"): "the linker's --wrap demands it",
    ("src/lib/os/fake_torture", "__wrap"): "the linker's --wrap demands it",
    ("src/cluster/control/client_test", "__wrap"): "the linker's --wrap demands it",
    ("src/cluster/rpc_test", "__wrap"): "the linker's --wrap demands it",
    ("src/server/in_sync_test", "__wrap"): "the linker's --wrap demands it",
    ("src/sql/continuous/power_test", "os"): "replaces the queues of threads",
    ("src/lib/record/batch", "record"): "a batch's file walks its records too",
    ("src/broker/store_fixture", "store"): "stands in for the room below",
    ("src/broker/replica_fixture", "store"): "is a part of the fake store",
    ("src/ops/monitor/history_fixture", "store"): "stands in for the room below",
    ("src/ops/monitor/pages_fixture", "store"): "stands in for the room below",
    ("src/ops/monitor/pages_fixture", "admin"): "stands in for the room below",
    ("src/ops/monitor/pages_fixture", "nats"): "replaces the room below",
    ("src/ops/monitor/pages_fixture", "repair"): "replaces the room below",
    ("src/ops/monitor/pages_fixture", "mqtt"): "replaces the room below",
    ("src/ops/monitor/pages_fixture", "postgres"): "replaces the room below",
    ("src/ops/monitor/pages_fixture", "jetstream"): "stands in for the room below",
    ("src/ops/monitor/pages_fixture", "bucket"): "replaces the room below",
    ("src/jetstream/checkpoint/removals_fixture", "jetstream"): "replaces the stream's state",
    ("src/store/tier/tier_test", "s3"): "replaces the room below",
    ("src/store/tier/state", "tier_state"): "the structures that the room's files share",
    ("src/kafka/state", "kafka_core"): "the room's own state on a core",
    ("src/broker/state", "broker_core"): "the room's own state on a core",
    ("src/lib/interest/state", "interest"): "the structures that the room's files share",
    ("src/state/group/coordinator", "group_partition"): "the state of a partition, as its struct",
}
PARAMETERS_ALLOWED = {
    "src/lib/os/": "the table follows the kernel's own calls, plus the os",
    "src/sql/query/": "SQLite says what its callbacks are given",
    "src/sql/function/series.c": "SQLite says what its callbacks are given",
    "src/sql/operator/": "SQLite says what its callbacks are given",
}
GLOBALS_ALLOWED: dict[str, str] = {
    "query_allocator": "SQLite's allocator is global and has no context argument.",
    "query_current": "That allocator needs the query of the calling thread.",
}

TOKEN = re.compile(r"[A-Za-z_]\w*|->|\.\.\.|\d[\w.]*|\n|[^\s\w]")
CONTROL = {"if", "for", "while", "switch"}


class Finding:
    """One broken rule: where, which, and what about it."""

    def __init__(self, path: pathlib.Path | str, line: int, rule: str, text: str) -> None:
        self.path, self.line, self.rule, self.text = path, line, rule, text

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.rule}: {self.text}"


class Tree:
    """The files below root that the rules apply to; paths are relative to root."""

    def __init__(self, root: pathlib.Path | str) -> None:
        self.root = pathlib.Path(root).resolve()
        self.files = sorted(self._walk())
        self.rooms = self._read_rooms()
        self._texts: dict[pathlib.Path, str] = {}
        self.test_headers = self._find_test_headers()

    def _walk(self) -> Iterator[pathlib.Path]:
        for folder, folders, names in os.walk(self.root):
            folders[:] = [name for name in folders if name not in SKIPPED_FOLDERS]
            for name in names:
                path = pathlib.Path(folder, name).relative_to(self.root)
                if path.suffix in TEXT_SUFFIXES or (self.root / path).stat().st_mode & 0o111:
                    yield path

    def _read_rooms(self) -> dict[str, set[str]]:
        rooms = {}
        path = self.root / "src/ROOMS"
        for line in re.sub(r"\n +", " ", path.read_text()).splitlines() if path.exists() else []:
            if match := re.fullmatch(r"([a-z0-9/]+):\s*(.*)", line):  # rooms, and single headers
                rooms[match[1]] = set(match[2].split()) | {match[1]}
        return rooms

    def text(self, path: pathlib.Path) -> str:
        if path not in self._texts:
            self._texts[path] = (self.root / path).read_text(encoding="utf-8", errors="replace")
        return self._texts[path]

    def c_files(self) -> list[pathlib.Path]:
        return [path for path in self.files if path.suffix in C_SUFFIXES]

    def _find_test_headers(self) -> set[pathlib.Path]:
        """Headers that only tests include are tests themselves."""
        includers: dict[pathlib.Path, list[pathlib.Path]] = {}
        for path in self.c_files():
            for target in re.findall(r'#\s*include\s+"([^"]+)"', self.text(path)):
                includers.setdefault(pathlib.Path("src", target), []).append(path)
        found: set[pathlib.Path] = set()
        count = -1
        while count != len(found):
            count = len(found)
            found |= {header for header, users in includers.items()
                      if all(is_test(user) or user in found for user in users)
                      and header.suffix == ".h"}
        return found

    def is_test(self, path: pathlib.Path) -> bool:
        return is_test(path) or path in self.test_headers

    def room_of(self, path: pathlib.Path) -> str:
        """The directory of a file below src/, such as "store" or "lib/base"; "" for other files."""
        return "/".join(path.parts[1:-1]) if path.parts[0] == "src" else ""

    def prefix_of(self, room: str) -> str:
        """The first word of a room's public names. The rooms of a family share that of its top."""
        top, _, name = room.partition("/")
        return top if not name or (top in self.rooms and room not in OWN_PREFIX_ROOMS) else name


def is_test(path: pathlib.Path) -> bool:
    return path.stem.endswith(("_test", "_fuzz")) or path.parts[0] in ("test", "bench")


def blank(match: re.Match[str]) -> str:
    """Keeps the shape of a comment or literal, so that lines and columns stay."""
    text = match[0]
    if text[0] in "\"'":
        return text[0] + re.sub(r"[^\n]", "_", text[1:-1]) + text[-1]
    return re.sub(r"[^\n]", " ", text)


@functools.cache
def strip(text: str) -> str:
    """C without comments and without what is inside literals; every line keeps its number."""
    pattern = r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\''
    return re.sub(pattern, blank, text, flags=re.DOTALL)


lines_of = functools.cache(str.splitlines)


# --- rules on lines and files -----------------------------------------------------------------


def check_sizes(tree: Tree) -> Iterator[Finding]:
    for path in tree.files:
        if path.suffix not in CODE_SUFFIXES and path.suffix:
            continue
        lines = tree.text(path).splitlines()
        if len(lines) > LINES_MAX:
            yield Finding(path, len(lines), "file-lines", f"{len(lines)} of {LINES_MAX} lines")
        for number, line in enumerate(lines, 1):
            if len(line) > COLUMNS_MAX:
                yield Finding(path, number, "columns", f"{len(line)} columns")


def check_heads(tree: Tree) -> Iterator[Finding]:
    for path in tree.files:
        if path.suffix in {".c", ".h", ".def", ".js", ".mjs"}:
            sentence = r"// \S.*\.$"
        elif path.suffix in {".py", ".sh"} or not path.suffix:
            sentence = r'(# |""")\S.*\.("""(?!.)|$)'
        else:
            continue
        lines = tree.text(path).splitlines()
        if not path.suffix and (not lines or not lines[0].startswith("#!")):
            continue
        if lines and lines[0].startswith("#!"):
            lines = lines[1:]
        if not lines or not re.match(sentence, lines[0]):
            yield Finding(path, 1, "head", "the first line is no comment that is a sentence")
        if len(lines) < 2 or lines[1] not in (f"// {SPDX}", f"# {SPDX}"):
            yield Finding(path, 2, "spdx", f"the second line is not '{SPDX}' as a comment")


def check_markers(tree: Tree) -> Iterator[Finding]:
    pattern = re.compile(r"\b(" + "|".join(MARKERS) + r")\b")
    for path in tree.files:
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            if match := pattern.search(line):
                yield Finding(path, number, "marker", f"'{match[1]}': do it or leave it")


def check_rooms(tree: Tree) -> Iterator[Finding]:
    folders = {tree.room_of(path) for path in tree.c_files()} - {""}
    above: set[str] = set()
    for room, uses in tree.rooms.items():
        above.add(room)
        for used in sorted({re.sub(r"/\w+\.h$", "", use) for use in uses} - above):
            yield Finding("src/ROOMS", 1, "room-order", f"{room} uses {used}, which comes later")
    for room in sorted(folders):
        if room not in tree.rooms:
            yield Finding(f"src/{room}", 1, "room-unknown", "not in src/ROOMS")
        if not (tree.root / "src" / room / "README.md").exists():
            yield Finding(f"src/{room}", 1, "room-readme", "the room has no README.md")
    for path in tree.files:
        if path.parts[0] == "src" and len(path.parts) > 4:
            yield Finding(path, 1, "room-depth", "a room is at most two directories below src/")


# --- rules on includes ------------------------------------------------------------------------


def check_includes(tree: Tree) -> Iterator[Finding]:
    for path in tree.c_files():
        room = tree.room_of(path)
        text = tree.text(path)
        for number, line in enumerate(text.splitlines(), 1):
            match = re.match(r'\s*#\s*include\s+["<]([^">]+)[">]', line)
            if not match:
                continue
            target = match[1]
            if "../" in target:
                yield Finding(path, number, "include-up", f"'{target}': include by path from src/")
            elif room and '"' in line:
                yield from check_wall(tree, path, number, target)
        if path.suffix == ".h" and "#pragma once" not in text:
            yield Finding(path, 1, "pragma-once", "a header says #pragma once")


def check_wall(tree: Tree, path: pathlib.Path, number: int, target: str) -> Iterator[Finding]:
    room = tree.room_of(path)
    used = target.rpartition("/")[0]
    if used not in tree.rooms:
        yield Finding(path, number, "include-path", f"'{target}': include by path from src/")
    elif not {used, target} & tree.rooms.get(room, {room}) and not (
            tree.is_test(path) and "/os/fake" in f"/{target}"):
        yield Finding(path, number, "wall", f"{room} may not use {used} (src/ROOMS)")
    elif tree.prefix_of(used) != tree.prefix_of(room) and target.endswith("/state.h") and (
            not tree.is_test(path)):
        yield Finding(path, number, "wall", f"{target} is for the files of {used}")


def check_headers_alone(tree: Tree, build: pathlib.Path | None) -> Iterator[Finding]:
    command = ["gcc", "-fsyntax-only", "-std=gnu23", "-D_GNU_SOURCE", "-Wall", "-Werror",
               "-iquote", str(tree.root / "src")]
    compiled: set[str] = set()
    if build:
        command += ["-iquote", str(build / "gen")]
        # The build has already compiled each header that a source file begins with.
        top = re.compile(r'(?://.*\n|\n)*#include "(.+)"')
        compiled = {f"src/{match[1]}" for path in tree.c_files()
                    if path.suffix == ".c" and (match := top.match(tree.text(path)))}
    for path in tree.c_files():
        if path.suffix != ".h" or path.parts[0] != "src" or str(path) in compiled:
            continue
        done = subprocess.run(
            command + ["-include", str(tree.root / path), "-x", "c", "/dev/null"],
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            first = next((line for line in done.stderr.splitlines() if "error" in line), "")
            yield Finding(path, 1, "header-alone", f"does not compile alone: {first}")


# --- rules on calls and words -----------------------------------------------------------------


@functools.cache
def called_names(text: str) -> set[str]:
    return set(re.findall(r"\b(\w++)\s*\(", text))


def calls_of(text: str) -> Iterator[tuple[int, str]]:
    """(line, name) of everything that looks like a direct call."""
    for number, line in enumerate(strip(text).splitlines(), 1):
        if line.lstrip().startswith("#define") or not line:
            line = re.sub(r"#\s*define\s+\w+(\([^)]*\))?", "", line)
        for match in re.finditer(r"\b([A-Za-z_]\w*)\s*\(", line):
            before = line[: match.start()].rstrip()
            if not before.endswith(("->", ".")):
                yield number, match[1]


def check_calls(tree: Tree) -> Iterator[Finding]:
    for path in tree.c_files():
        room = tree.prefix_of(tree.room_of(path))
        if not any(name in BANNED_CALLS or name in SYSTEM_CALLS or name.startswith(
                SYSTEM_CALL_FAMILIES) for name in called_names(strip(tree.text(path)))):
            continue
        for number, name in calls_of(tree.text(path)):
            if (str(path), name) in CALLS_ALLOWED:
                continue
            if name in BANNED_CALLS:
                yield Finding(path, number, "banned-call", f"{name}()")
            elif room and room not in ("os", "cli") and not tree.is_test(path) and (
                    name in SYSTEM_CALLS or name.startswith(SYSTEM_CALL_FAMILIES)):
                yield Finding(path, number, "system-call", f"{name}(): only os/ may")


def check_typedefs(tree: Tree) -> Iterator[Finding]:
    for path in tree.c_files():
        for number, line in enumerate(strip(tree.text(path)).splitlines(), 1):
            if re.match(r"\s*typedef\s+(struct|enum|union)\b(?!.*\()", line):
                yield Finding(path, number, "typedef", "structs and enums keep their keyword")


# --- rules on functions -----------------------------------------------------------------------


class Function:
    """One definition as ctags sees it."""

    def __init__(self, tag: dict[str, Any]) -> None:
        self.path = pathlib.Path(tag["path"])
        self.name = tag["name"]
        self.line = tag["line"]
        self.end = tag.get("end", tag["line"])
        self.is_static = bool(tag.get("file")) or tag.get("is_static", False)
        self.signature = tag.get("signature", "()")


def functions_of(tree: Tree) -> list[Function]:
    paths = [str(path) for path in tree.c_files()]
    if not paths:
        return []
    done = subprocess.run(
        ["ctags", "--output-format=json", "--language-force=C", "--kinds-C=f",
         "--fields=+neSf", "-L", "-", "-f", "-"],
        cwd=tree.root, input="\n".join(paths), capture_output=True, text=True, check=True)
    functions = [Function(json.loads(line)) for line in done.stdout.splitlines()]
    for function in functions:
        lines = lines_of(tree.text(function.path))
        start = lines[max(function.line - 2, 0): function.line]
        head = lines[function.line - 1]
        if re.match(r"(static|inline)\b", head) or (
                not re.match(r"\w+.*\w+\s*\(.*", head) and start and start[0].startswith("static")):
            function.is_static = True
    return functions


def parameter_count(signature: str) -> int:
    inside = signature.strip()[1:-1].strip()
    if inside in ("", "void"):
        return 0
    depth = 0
    commas = 0
    for char in inside:
        depth += char in "([{"
        depth -= char in ")]}"
        commas += char == "," and depth == 0
    return commas + 1


def check_functions(tree: Tree, functions: list[Function]) -> Iterator[Finding]:
    for function in functions:
        where = (function.path, function.line)
        lines = function.end - function.line + 1
        if lines > FUNCTION_LINES_MAX:
            yield Finding(*where, "function-lines", f"{function.name}() has {lines} lines")
        count = parameter_count(function.signature)
        kernel_like = str(function.path).startswith(tuple(PARAMETERS_ALLOWED))
        if count > PARAMETERS_MAX and not kernel_like and not tree.is_test(function.path):
            yield Finding(*where, "parameters", f"{function.name}() takes {count} parameters")
        depth, line = nesting(tree, function)
        if depth > NESTING_MAX:
            yield Finding(function.path, line, "nesting", f"{function.name}() nests {depth} deep")


def nesting(tree: Tree, function: Function) -> tuple[int, int]:
    """The deepest statement, by the indentation that clang-format enforces, and its line."""
    body = lines_of(strip(tree.text(function.path)))[function.line - 1: function.end]
    if not any(line.startswith(" " * INDENT * (NESTING_MAX + 2)) for line in body):
        return 0, function.line  # The exact depth matters only above the limit.
    stack: list[str] = []  # of "block", "value" (braces) and "(" with the token before it
    opened = ""
    before = ""
    deepest = (0, function.line)
    for number, line in enumerate(body):
        tokens = [] if line.lstrip().startswith("#") else TOKEN.findall(line)
        for position, token in enumerate(tokens):
            starts = position == 0 and stack and stack[-1] == "block"
            if starts and (before in (";", "{", "}", ":", "else", "do") or opened == "control"):
                indent = len(line) - len(line.lstrip())
                if token not in ("}", "{"):
                    deepest = max(deepest, (indent // INDENT - 1, function.line + number))
            before, opened = step(stack, token, before, opened)
    return deepest


def step(stack: list[str], token: str, before: str, opened: str) -> tuple[str, str]:
    """Follows brackets; opened says what the bracket that just closed belonged to."""
    after = ""
    if token == "(":
        control = before in CONTROL or "for_each" in before
        stack.append("(control" if control else "(call" if re.match(r"\w", before) else "(")
    elif token == ")" and stack and stack[-1].startswith("("):
        after = stack.pop()[1:]
    elif token == "{":
        inside = stack[-1] if stack else "block"
        is_block = inside == "block" and before not in ("=", ",", "return", "(") and (
            before != ")" or opened in ("control", "call"))
        stack.append("block" if is_block else "value")
    elif token == "}" and stack:
        stack.pop()
    return token, after


def name_prefixes(tree: Tree, path: pathlib.Path) -> Iterator[str]:
    """What a public function of this file may start with."""
    room = tree.prefix_of(tree.room_of(path))
    parts = path.stem.split("_")
    for count in range(len(parts), 0, -1):
        stem = "_".join(parts[:count])
        split_of = any((tree.root / path.parent / (stem + end)).exists() for end in (".h", ".c"))
        if count < len(parts) and not split_of:
            continue
        yield stem if f"{stem}_".startswith(f"{room}_") else f"{room}_{stem}"
        if room in SHORT_NAME_ROOMS:
            yield stem
    for file, prefix in PREFIXES_ALLOWED:
        if file == str(path.with_suffix("")):
            yield prefix


def is_of_face(tree: Tree, function: Function) -> bool:
    """What src/room/room.h declares lies in any file of the room and begins with its name."""
    room = tree.prefix_of(tree.room_of(function.path))
    face = function.path.with_name(room + ".h")
    return function.name.startswith(room + "_") and (tree.root / face).exists() and (
        function.name in called_names(tree.text(face)))


def handlers_of(tree: Tree) -> dict[str, str]:
    """The API, in small letters, of each handler that src/kafka/apis.def names."""
    path = pathlib.Path("src/kafka/apis.def")
    text = tree.text(path) if (tree.root / path).exists() else ""
    return {handler: api.lower()
            for api, handler in re.findall(r"^KAFKA_HANDLER\((\w+), (\w+),", text, re.MULTILINE)}


def check_handlers(tree: Tree, functions: list[Function]) -> Iterator[Finding]:
    """A Kafka handler has the name of its API, and so has its file. The file of several handlers is
    named by words that stand side by side in the names of all their APIs."""
    handlers = handlers_of(tree)
    for handler, api in handlers.items():
        if handler != f"kafka_{api}_handle":
            yield Finding("src/kafka/apis.def", 1, "handler-name",
                          f"{handler}() is not kafka_{api}_handle()")
    found = [function for function in functions if function.name in handlers]
    for function in found:
        api, stem = handlers[function.name], function.path.stem
        is_alone = sum(other.path == function.path for other in found) == 1
        if stem != api if is_alone else f"_{stem}_" not in f"_{api}_":
            yield Finding(function.path, function.line, "handler-file",
                          f"{function.name}() belongs to {api}.c or to a file of several handlers")


def check_names(tree: Tree, functions: list[Function]) -> Iterator[Finding]:
    handlers = handlers_of(tree)
    prefixes_of = functools.cache(lambda path: list(name_prefixes(tree, path)))
    for function in functions:
        path = function.path
        public = not function.is_static or path.suffix == ".h"
        own = tree.is_test(path) and function.is_static
        if own or not public or not tree.room_of(path) or function.name in NAMES_ALLOWED:
            continue
        if function.name in handlers or is_of_face(tree, function):  # check_handlers
            continue
        prefixes = prefixes_of(path)
        if not any(function.name == prefix or function.name.startswith(prefix + "_")
                   for prefix in prefixes):
            yield Finding(path, function.line, "name",
                          f"{function.name}() does not start with {prefixes[0]}_")


def check_documents(tree: Tree, functions: list[Function]) -> Iterator[Finding]:
    """Markdown files have no broken links, and ARCHITECTURE.md matches the sources."""
    for path in tree.files:
        if path.suffix == ".md" and path != SEAMS:  # check_seams() covers its links.
            for number, problem in layout_links.problems(tree.root / path):
                yield Finding(path, number, "link", problem)
    yield from check_architecture(tree, functions)


def check_architecture(tree: Tree, functions: list[Function]) -> Iterator[Finding]:
    """The functions and files that ARCHITECTURE.md names exist, and it links to every room."""
    path = pathlib.Path("ARCHITECTURE.md")
    if not (tree.root / path).exists():
        return
    places: dict[str, set[str]] = {}
    for function in functions:
        if not tree.is_test(function.path):
            places.setdefault(function.name, set()).add(str(function.path))
    text = tree.text(path)
    for match in re.finditer(r"`(\w+)\(\)`(?:\s+in\s+`([\w/]+\.c)`)?", text):
        name, file = match.groups()
        found = places.get(name, set())
        number = text.count("\n", 0, match.start()) + 1
        if not found or (file and f"src/{file}" not in found):
            yield Finding(path, number, "document", f"{file or 'src'} has no function {name}()")
        elif not file and len(found) > 1:
            yield Finding(path, number, "document", f"{name}() is ambiguous: add 'in `FILE`'")
    for number, line in enumerate(text.splitlines(), 1):
        for name in re.findall(r"`((?:[a-z0-9]+/)+\w+\.(?:c|h|def))`", line):
            if not (tree.root / "src" / name).exists():
                yield Finding(path, number, "document", f"there is no file src/{name}")
    for room in tree.rooms:
        if f"(src/{room}/README.md)" not in text:
            yield Finding(path, 1, "document", f"there is no link to the room {room}")


def check_seams(tree: Tree) -> Iterator[Finding]:
    if (tree.root / SEAMS).exists():
        for number, problem in layout_seams.problems(tree.root / SEAMS):
            yield Finding(SEAMS, number, "seams", problem)


def check_wording(tree: Tree) -> Iterator[Finding]:
    """A file has no more unclear phrases than its allowance, and no retired name."""
    allowances = layout_wording.allowances(tree.root)
    for path in tree.files:
        found = layout_wording.phrases(path, tree.text(path))
        allowed = allowances.pop(str(path), 0)
        if len(found) > allowed:
            for number, advice in found:
                yield Finding(path, number, "wording", advice + (
                    f" (the file may have {allowed} such phrases)" if allowed else ""))
        elif len(found) < allowed:
            yield Finding(layout_wording.ALLOWANCES, 1, "wording", f"lower {path} to {len(found)}")
        if path.suffix in C_SUFFIXES:
            for number, advice in layout_wording.retired_names(path, tree.text(path)):
                yield Finding(path, number, "retired-name", advice)
        for number, size in layout_wording.long_releases(path, tree.text(path)):
            yield Finding(path, number, "release-words", size)
    for name in allowances:
        yield Finding(layout_wording.ALLOWANCES, 1, "wording", f"there is no file {name}")


def mode_questions(tree: Tree, directory: str) -> list[str]:
    return [f"{path}:{number}" for path in tree.c_files()
            if path.is_relative_to(directory) and not tree.is_test(path)
            for number in layout_modes.questions(strip(tree.text(path)), directory)]


def check_modes(tree: Tree) -> Iterator[Finding]:
    """The number of places that distinguish a cluster from a standalone server may only fall."""
    for directory, limit in layout_modes.limits(tree.root).items():
        if (count := len(mode_questions(tree, directory))) > limit:
            yield Finding(directory, 1, "modes",
                          f"{count} places ask whether this is a cluster, and {limit} may: let "
                          "broker route the call (layout.py --modes lists the places)")
        elif count < limit:
            yield Finding(layout_modes.LIMITS, 1, "modes", f"lower {directory} to {count}")


def check_tests(tree: Tree) -> Iterator[Finding]:
    tests = {str(path): tree.text(path) for path in tree.files if tree.is_test(path)}
    for path, number, problem in layout_clocks.problems(tree.root, tests, strip):
        yield Finding(path, number, "clock", problem)
    for path, number, problem in layout_imports.problems(tree.files, tree.text):
        yield Finding(path, number, "test-import", problem)


def check_invariants(tree: Tree) -> Iterator[Finding]:
    invariants = layout_invariants.Invariants(
        {tree.room_of(path): tree.text(path) for path in tree.files if path.name == "README.md"},
        [(tree.room_of(path), tree.text(path))
         for path in tree.c_files() if not tree.is_test(path)])
    for room in layout_invariants.rooms(tree.root):
        for number, problem in invariants.problems(tree.root, room):
            yield Finding(f"src/{room}/README.md", number, "invariant", problem)


# --- rules on object files --------------------------------------------------------------------


def is_plain(build: pathlib.Path) -> bool:
    """Sanitizers and coverage add globals of their own: only plain builds are looked at."""
    cache = build / "CMakeCache.txt"
    text = cache.read_text() if cache.exists() else ""
    return not re.search(
        r"^LEAT_(SANITIZE:\w+=\w|FUZZ:\w+=(ON|1)|COVERAGE:\w+=(ON|1))", text, re.MULTILINE)


def check_globals(build: pathlib.Path) -> Iterator[Finding]:
    for library in sorted(build.glob("src/**/libleat_*.a")):
        done = subprocess.run(
            ["objdump", "-t", str(library)], capture_output=True, text=True, check=True)
        for line in done.stdout.splitlines():
            match = re.match(r"[0-9a-f]+ .{5}[^d]. (\S+)\s+([0-9a-f]+)\s+(.*)$", line)
            if not match or int(match[2], 16) == 0:
                continue
            section, name = match[1], match[3].split()[-1]
            writable = re.match(r"\.(data|bss|tdata|tbss)|\*COM\*", section)
            if writable and not section.startswith(".data.rel.ro") and name not in GLOBALS_ALLOWED:
                yield Finding(library.name, 1, "global", f"{name} in {section} can be written")


# --- all together -----------------------------------------------------------------------------


def check_all(root: pathlib.Path | str, build: pathlib.Path | None = None) -> list[Finding]:
    """Every finding in the tree below root; build adds what needs a build folder."""
    tree = Tree(root)
    build = pathlib.Path(build).resolve() if build else None
    functions = functions_of(tree)
    findings: list[Finding] = []
    for found in (check_sizes(tree), check_heads(tree), check_markers(tree), check_rooms(tree),
                  check_includes(tree), check_headers_alone(tree, build), check_calls(tree),
                  check_typedefs(tree), check_functions(tree, functions),
                  check_names(tree, functions), check_handlers(tree, functions),
                  check_documents(tree, functions), check_seams(tree), check_wording(tree),
                  check_modes(tree), check_tests(tree), check_invariants(tree)):
        findings.extend(found)
    if build and is_plain(build):
        findings.extend(check_globals(build))
    return findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--root", default=pathlib.Path(__file__).resolve().parent.parent)
    parser.add_argument("--build", help="a build folder: generated headers, object files")
    parser.add_argument("--modes", action="store_true",
                        help="only list the places that ask whether this is a cluster")
    arguments = parser.parse_args()
    if arguments.modes:
        tree = Tree(arguments.root)
        for directory in layout_modes.DIRECTORIES:
            places = mode_questions(tree, directory)
            print(*places, f"{directory} {len(places)}", sep="\n")
        return 0
    findings = check_all(arguments.root, arguments.build)
    for finding in findings:
        print(finding)
    print(f"layout: {len(findings)} findings" if findings else "layout: the house is in order")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
