"""Finds the assertions of tests that compare real durations or CPU times."""
# SPDX-License-Identifier: Apache-2.0
#
# An upper bound fails on a slow machine. A lower bound cannot, but its test waits for a real timer.
# The timeout of a wait is no assertion, and neither is a call of test/lib/measure.py.
import ast
import dataclasses
import enum
import pathlib
import re
import sys
from collections.abc import Callable
from collections.abc import Iterable
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "suites"))
import suites

# Code without these words is not analysed, which saves most of the time.
SIGNS = ("monotonic", "perf_counter", "process_time", "thread_time", "clock", "rusage", "cpu_",
         "start_s", "times(", "time.time", "now(", "mono_ns", "now_ns", "wall_ms", "tv_")
TIMESTAMP = re.compile(r"batch\.build\(.*")

# --- C ------------------------------------------------------------------------------------------

C_REAL = re.compile(r"\b(os_posix|clock_gettime|gettimeofday)\(")
C_SIMULATED = re.compile(r"  os_fake_clock_start\(")
C_FAKE = re.compile(r"os_fake_new\(|->fake\.")
C_CPU = re.compile(r"(?<![\w.>])(clock|times|getrusage)\(|\bCLOCK_\w*CPUTIME_ID\b")
C_READING = (r"\b(?:mono_ns|core_now_ns|thread_cpu_ns)\(|\btv_[nu]?sec\b"
             r"|wall_ms\((?:[^()]|\(\))*\) - [a-z]")
C_FUNCTION = re.compile(r"^[a-z][^;{}]*?(\w+)\([^;{}]*\)\n\{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
C_ASSERTION = re.compile(r"\b(?:assert_\w+|D?CHECK|ENSURE)\([^;]*")


def in_c(code: str, fixtures: str) -> Iterator[int]:
    """Yields the line of each comparison in a C test without comments. `fixtures` is the code of
    the test headers that it includes."""
    def line(position: int) -> int:
        return code.count("\n", 0, position) + 1

    for match in C_CPU.finditer(code):
        yield line(match.start())
    if not C_REAL.search(code + fixtures) or C_SIMULATED.search(code + fixtures):
        return
    readings = C_READING
    for function in C_FUNCTION.finditer(code):
        name, body = function.groups()
        if C_FAKE.search(body):
            continue
        own = readings
        for variable, value in re.findall(r"(\w+) [+-]?= ([^;]*)", body):
            own += rf"|\b{variable}\b" if re.search(own, value) else ""
        if re.search(rf"\breturn [^;]*(?:{own})", body):
            readings += rf"|\b{name}\("
        for assertion in C_ASSERTION.finditer(body):
            if re.search(own, assertion[0]):
                yield line(function.start(2) + assertion.start())


# --- Python -------------------------------------------------------------------------------------

ELAPSED_CALL = re.compile(r"(monotonic|perf_counter|process_time|thread_time|clock_gettime)(_ns)?"
                          r"|getrusage|cpu_[mn]?s")
DATE_CALL = re.compile(r"\b(time\.time(_ns)?|datetime\.(utc)?now)$")
# Calls whose result is as much a time as their arguments are.
ARITHMETIC = {"abs", "float", "fmean", "int", "list", "max", "mean", "median", "min", "next",
              "quantiles", "round", "sorted", "sum", "tuple"}
COLLECTORS = {"add", "append", "extend", "put"}
ORDERS: dict[str, type[ast.cmpop]] = {
    "assertLess": ast.Lt, "assertLessEqual": ast.Lt, "assertGreater": ast.Gt,
    "assertGreaterEqual": ast.Gt, "assertEqual": ast.Eq, "assertAlmostEqual": ast.Eq}
FLOWS = (ast.Assign, ast.AugAssign, ast.NamedExpr, ast.For, ast.comprehension, ast.Call, ast.Assert,
         ast.FunctionDef)


class Time(enum.IntEnum):
    """The relation of a value to the clocks. A combination of values has the highest kind."""
    NONE = 0
    DATE = 1     # an earlier reading of the wall clock, such as the timestamp of a record
    NOW = 2      # a reading of the wall clock in this expression
    ELAPSED = 3  # grows on a slower machine
    RATE = 4     # shrinks on a slower machine


@dataclasses.dataclass(frozen=True)
class Comparison:
    line: int
    function: str  # the outermost one; "" at the top level
    owner: str     # the class of that function, or ""
    is_upper: bool


def name_of(node: ast.AST) -> str:
    return str(getattr(node, "id", "") or getattr(node, "attr", ""))


def scopes(tree: ast.Module) -> Iterator[tuple[str, str, ast.stmt]]:
    """Yields the class, the name and the code of each function and of each other statement."""
    for top in tree.body:
        owner, body = (top.name, top.body) if isinstance(top, ast.ClassDef) else ("", [top])
        for node in body:
            yield owner, node.name if isinstance(node, ast.FunctionDef) else "", node


class Flows:
    """Follows clock readings through the variables, attributes and functions of one file. It
    ignores the order of statements, and identifies attributes and functions by their names."""

    def __init__(self, text: str) -> None:
        tree = ast.parse(text)
        self.kinds: dict[tuple[str, str], Time] = {("", ".start_s"): Time.ELAPSED}
        self.functions = {name: (name, code) for _, name, code in scopes(tree)
                          if isinstance(code, ast.FunctionDef)}
        self.nodes: list[tuple[str, str, ast.AST]] = []
        lines = text.split("\n")
        unread = {each: "\n".join(lines[each[2].lineno - 1:each[2].end_lineno])
                  for each in scopes(tree)}
        known = None
        while known != self.kinds:
            known = dict(self.kinds)
            # Most functions have nothing to do with time, and are never visited.
            shared = [re.sub(r"\W.*", "", name.lstrip(".")) for scope, name in known if not scope]
            entered = {scope for scope, _ in known}
            for each, source in list(unread.items()):
                if each[1] in entered or any(name in source for name in (*shared, *SIGNS)):
                    self.read(*each)
                    del unread[each]
            for _, scope, node in self.nodes:
                self.follow(scope, node)

    def read(self, owner: str, scope: str, code: ast.stmt) -> None:
        for node in ast.walk(code):
            if isinstance(node, FLOWS):
                self.nodes.append((owner, scope, node))
            if isinstance(node, ast.FunctionDef):
                self.functions[node.name] = scope, node

    def get(self, scope: str, name: str) -> Time:
        return self.kinds.get((scope, name)) or self.kinds.get(("", name), Time.NONE)

    def put(self, scope: str, name: str, kind: Time) -> None:
        if kind > self.kinds.get((scope, name), Time.NONE):
            self.kinds[scope, name] = kind

    def store(self, scope: str, target: ast.AST, kind: Time) -> None:
        kind = Time.DATE if kind == Time.NOW else kind
        if isinstance(target, ast.Name):
            self.put(scope, target.id, kind)
        elif isinstance(target, ast.Attribute):
            self.put("", f".{target.attr}", kind)
        elif isinstance(target, ast.Subscript):
            self.store(scope, target.value, kind)
        elif isinstance(target, ast.Tuple):
            for each in target.elts:
                self.store(scope, each, kind)

    def assign(self, scope: str, target: ast.expr, value: ast.expr) -> None:
        if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
            for each, part in zip(target.elts, value.elts):
                self.assign(scope, each, part)
        elif isinstance(target, ast.Tuple) and isinstance(value, ast.Call) and (
                name_of(value.func) in self.functions):
            for index, each in enumerate(target.elts):
                self.store(scope, each, self.get("", f"{name_of(value.func)}()[{index}]"))
        else:
            self.store(scope, target, self.kind(scope, value))

    def follow(self, scope: str, node: ast.AST) -> None:
        if isinstance(node, ast.Assign):
            for target in node.targets:
                self.assign(scope, target, node.value)
        elif isinstance(node, ast.AugAssign | ast.NamedExpr):
            self.assign(scope, node.target, node.value)
        elif isinstance(node, ast.For | ast.comprehension):
            self.assign(scope, node.target, node.iter)
        elif isinstance(node, ast.FunctionDef):
            for value in results(node):
                self.put("", f"{node.name}()", self.kind(scope, value))
                for index, part in enumerate(value.elts if isinstance(value, ast.Tuple) else ()):
                    self.put("", f"{node.name}()[{index}]", self.kind(scope, part))
        elif isinstance(node, ast.Call) and name_of(node.func) in self.functions:
            inner, function = self.functions[name_of(node.func)]
            names = [each.arg for each in function.args.args if each.arg not in ("self", "cls")]
            for name, value in (*zip(names, node.args),
                                *((each.arg or "", each.value) for each in node.keywords)):
                self.store(inner, ast.Name(name), self.kind(scope, value))
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and (
                node.func.attr in COLLECTORS):
            self.store(scope, node.func.value, self.highest(scope, node.args))

    def highest(self, scope: str, nodes: Iterable[ast.AST]) -> Time:
        return max((self.kind(scope, node) for node in nodes), default=Time.NONE)

    def kind(self, scope: str, node: ast.AST) -> Time:
        if isinstance(node, ast.Name):
            return self.get(scope, node.id)
        if isinstance(node, ast.Attribute):
            return self.get("", f".{node.attr}") or self.kind(scope, node.value)
        if isinstance(node, ast.Subscript):
            return self.kind(scope, node.value)
        if isinstance(node, ast.Call):
            return self.result(scope, node)
        if isinstance(node, ast.BinOp):
            left, right = self.kind(scope, node.left), self.kind(scope, node.right)
            if isinstance(node.op, ast.Sub) and (
                    right == Time.NOW or (left == Time.NOW and is_variable(node.right))):
                return Time.ELAPSED
            if isinstance(node.op, ast.Div | ast.FloorDiv) and not left and right == Time.ELAPSED:
                return Time.RATE
            return max(left, right)
        if isinstance(node, ast.ListComp | ast.GeneratorExp):
            return self.kind(scope, node.elt)
        if isinstance(node, ast.DictComp):
            return self.kind(scope, node.value)
        if isinstance(node, ast.IfExp):
            return self.highest(scope, (node.body, node.orelse))
        if isinstance(node, ast.Tuple | ast.List | ast.UnaryOp | ast.Starred | ast.BoolOp):
            return self.highest(scope, ast.iter_child_nodes(node))
        return Time.NONE

    def result(self, scope: str, call: ast.Call) -> Time:
        name = name_of(call.func)
        holder = getattr(call.func, "value", call)
        if ELAPSED_CALL.fullmatch(name) or (name_of(holder), name) == ("os", "times"):
            return Time.ELAPSED
        if DATE_CALL.search(f"{name_of(holder)}.{name}"):
            return Time.NOW
        if name in ARITHMETIC:
            return self.highest(scope, call.args)
        return self.get("", f"{name}()") or (Time.NONE if holder is call
                                             else self.kind(scope, holder))

    def bounds(self, scope: str, left: ast.expr, order: type[ast.cmpop],
               right: ast.expr) -> Iterator[bool]:
        """Yields whether the comparison is an upper bound, if it compares times."""
        small, large = self.kind(scope, left), self.kind(scope, right)
        if order in (ast.Gt, ast.GtE):
            small, large = large, small
        if max(small, large) > Time.DATE:
            yield (order not in (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
                   or small in (Time.NOW, Time.ELAPSED) or large == Time.RATE)

    def asserted(self, scope: str, node: ast.AST) -> Iterator[bool]:
        """Yields the bounds of an assertion."""
        name = name_of(node.func) if isinstance(node, ast.Call) else ""
        if isinstance(node, ast.Assert):
            yield from self.tested(scope, node.test)
        elif isinstance(node, ast.Call) and name in ORDERS and len(node.args) > 1:
            yield from self.bounds(scope, node.args[0], ORDERS[name], node.args[1])
        elif isinstance(node, ast.Call) and name in ("assertTrue", "assertFalse") and node.args:
            for is_upper in self.tested(scope, node.args[0]):
                yield is_upper or name == "assertFalse"

    def tested(self, scope: str, node: ast.AST) -> Iterator[bool]:
        """Yields the bounds in a condition. A lambda is the condition of a wait."""
        if isinstance(node, ast.Compare):
            for left, order, right in zip([node.left, *node.comparators], node.ops,
                                          node.comparators):
                if isinstance(order, ast.Lt | ast.LtE | ast.Gt | ast.GtE):
                    yield from self.bounds(scope, left, type(order), right)
        elif not isinstance(node, ast.Lambda):
            is_negated = isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not)
            for child in ast.iter_child_nodes(node):
                yield from (is_upper or is_negated for is_upper in self.tested(scope, child))


def is_variable(node: ast.expr) -> bool:
    return any(name_of(each).islower() for each in ast.walk(node))


def results(node: ast.AST) -> Iterator[ast.expr]:
    """Yields what a function returns or yields, without its inner functions."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Return | ast.Yield) and child.value:
            yield child.value
        elif not isinstance(child, ast.expr | ast.FunctionDef):
            yield from results(child)


def in_python(text: str) -> list[Comparison]:
    flows = Flows(text)
    return [Comparison(getattr(node, "lineno", 1), scope, owner, any(bounds))
            for owner, scope, node in flows.nodes if (bounds := list(flows.asserted(scope, node)))]


def is_selected(text: str, comparison: Comparison, arguments: list[str]) -> bool:
    """Whether the script reaches the comparison when unittest gets these classes and tests."""
    names = [each for each in arguments if not each.startswith("-")]
    if not names or "-k" in arguments:
        return True
    tree = ast.parse(text)
    bases = {node.name: [name_of(base) for base in node.bases] for node in tree.body
             if isinstance(node, ast.ClassDef)}
    for name in names:
        first, _, test = name.partition(".")
        owners = ["", first]
        for owner in owners:
            owners += [base for base in bases.get(owner, ()) if base not in owners]
        parts = [(scope, code) for owner, scope, code in scopes(tree)
                 if owner in owners or not scope.startswith("test")]
        reached = ["", "setUp", "setUpClass", "tearDown", "tearDownClass", *(
            [test] if test else [scope for scope, _ in parts if scope.startswith("test")])]
        for function in reached:
            reached += {name_of(node) for scope, code in parts if scope == function
                        for node in ast.walk(code)} - set(reached)
        if comparison.function in reached and (
                comparison.owner in owners or not comparison.function.startswith("test")):
            return True
    return False


# --- the rule -----------------------------------------------------------------------------------

# The exceptions, each with its reason.
C_ALLOWED = {"src/lib/os/posix_test.c": "The real clock is its subject; it has only lower bounds."}
UNCHECKED = ("test/compat/", "test/lib/compat/", "bench/")  # Their measurements run alone.
UPPER = "an upper bound on a real time: assert a condition or a count, or use lib/measure.py"
IN_C = "a test compares a real time: count work, or use lib/os/fake_clock.h"
LOWER = "a quick test compares a real time: leave this test to the tier ci"


def included(path: str, tests: dict[str, str]) -> list[str]:
    """Returns the file, and the test headers that it includes directly or indirectly."""
    found = [path]
    for each in found:
        found += [header for name in re.findall(r'#include "(.*)"', tests[each])
                  if (header := f"src/{name}") in tests and header not in found]
    return found


def problems(root: pathlib.Path, tests: dict[str, str],
             strip: Callable[[str], str]) -> Iterator[tuple[str, int, str]]:
    """`tests` has the text of each test file by path. strip() removes the comments of C code."""
    rows = suites.read(root) if (root / suites.TABLE).exists() else []
    for path, text in tests.items():
        rest = TIMESTAMP.sub("", text)
        if path.startswith(UNCHECKED) or path in C_ALLOWED or not any(
                sign in rest for sign in SIGNS):
            continue
        if path.endswith((".c", ".h")):
            code, *fixtures = (strip(tests[each]) for each in included(path, tests))
            yield from ((path, line, IN_C) for line in in_c(code, "".join(fixtures)))
        for found in in_python(text) if path.endswith(".py") else ():
            if found.is_upper:
                yield path, found.line, UPPER
            elif path.startswith(("test/lib/", "tools/")) or any(
                    is_selected(text, found, row.arguments) for row in rows
                    if row.tier == "quick" and path == f"test/{row.script}"):
                yield path, found.line, LOWER
