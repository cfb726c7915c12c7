"""Finds imports of test code from outside test/lib (test/README.md, Shared code)."""
# SPDX-License-Identifier: Apache-2.0
import ast
import functools
import pathlib
import re
import sys
from collections.abc import Callable
from collections.abc import Iterator

TESTS = pathlib.Path("test")
LIB = TESTS / "lib"
# These names never mean a module of the tests. The client kafka hides test/kafka.
FOREIGN = {*sys.stdlib_module_names, "kafka"}
# The exceptions, each with its reason.
ALLOWED = {"test/upgrade/record.py": "It runs the test classes that write their own samples."}

IMPORT = re.compile(r"^ *(?:from ([\w.]+) )?import ([\w.]+)(?: as (\w+))?", re.MULTILINE)
LOAD = re.compile(r'\bimport_module\("([\w.]+)"\)')


class Modules:
    """The Python files of a tree. Ruff keeps each imported name on a line of its own."""

    def __init__(self, sources: dict[pathlib.Path, str]) -> None:
        self.sources = sources
        self.tree = functools.cache(lambda path: ast.parse(sources[path]))
        self.by_stem: dict[str, list[pathlib.Path]] = {}
        for path in sources:
            self.by_stem.setdefault(path.stem, []).append(path)

    def find(self, importer: pathlib.Path, name: str) -> pathlib.Path | None:
        """Returns the file of a module. A plain name is searched in the importer's directory, then
        in the rest of tools or bench, and then wherever sys.path could lead in test."""
        *folders, stem = name.split(".")
        if name.partition(".")[0] in FOREIGN:
            return None
        if folders:
            path = TESTS.joinpath(*folders, f"{stem}.py")
            return path if path in self.sources else None
        paths = [path for path in self.by_stem.get(stem, ()) if path != importer
                 and path.parts[0] in (importer.parts[0], "test") and not path.is_relative_to(LIB)]
        return min(paths, default=None, key=lambda path: (
            path.parent != importer.parent, path.is_relative_to(TESTS), path))

    def imports(self, path: pathlib.Path) -> Iterator[tuple[int, str, pathlib.Path]]:
        """Yields the position, the local name and the file of each import. The name is empty unless
        it stands for the whole module."""
        for match in IMPORT.finditer(self.sources[path]):
            package, name, alias = match.groups()
            if found := self.find(path, f"{package}.{name}" if package else name):
                yield match.start(), alias or name, found
            elif package and (found := self.find(path, package)):
                yield match.start(), "", found
        for match in LOAD.finditer(self.sources[path]):
            if found := self.find(path, match[1]):
                yield match.start(), "", found

    def has_tests(self, path: pathlib.Path, name: str) -> bool:
        """Whether the class defines or inherits a test."""
        module, _, name = name.rpartition(".")
        if module:
            return any(self.has_tests(found, name)
                       for _, local, found in self.imports(path) if local == module)
        return any(
            any(getattr(each, "name", "").startswith("test") for each in node.body)
            or any(self.has_tests(path, ast.unparse(base)) for base in node.bases)
            for node in self.tree(path).body
            if isinstance(node, ast.ClassDef) and node.name == name)

    def borrowed(self, path: pathlib.Path, local: str) -> Iterator[ast.Attribute]:
        """Yields each use of the imported script, except as the base class that supplies tests."""
        nodes = list(ast.walk(self.tree(path)))
        bases = [base for node in nodes if isinstance(node, ast.ClassDef) for base in node.bases]
        for node in nodes:
            if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") == local and not (
                    node in bases and self.has_tests(path, ast.unparse(node))):
                yield node


def problems(files: list[pathlib.Path],
             read: Callable[[pathlib.Path], str]) -> Iterator[tuple[str, int, str]]:
    """Yields the path, the line number and the description of each error."""
    modules = Modules({path: read(path) for path in files if path.suffix == ".py"})
    for path, text in modules.sources.items():
        for start, local, found in modules.imports(path):
            if not found.is_relative_to(TESTS) or found.is_relative_to(LIB) or str(path) in ALLOWED:
                continue
            if not local or path.is_relative_to(LIB) or not path.is_relative_to(TESTS):
                yield (str(path), text.count("\n", 0, start) + 1,
                       f"move the shared code of {found} to {LIB}")
                continue
            for node in modules.borrowed(path, local):
                yield str(path), node.lineno, f"move {node.attr} of {found} to {LIB}"
