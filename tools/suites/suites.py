"""Reads, checks and rewrites test/SUITES, the table of all test suites."""
# SPDX-License-Identifier: Apache-2.0
#
# The head of the table describes its columns.
import dataclasses
import pathlib
import re
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = "test/SUITES"
SANITIZED = "+asan"
NEVER = "never"
# The needs of ctest's suites. Those of a command are programs, and root.
CTEST_NEEDS = {"alone", "no-sanitizer", "no-tsan"}
# On two cores, this leaves a third of five minutes for waits and for a slower machine.
QUICK_CPU_MAX_S = 400
MAIN = re.compile(r"(?m)^    (\w+ = )?unittest\.main\(")
VARIABLE = re.compile(r"[A-Z_]+=")


@dataclasses.dataclass
class Suite:
    name: str
    tier: str
    is_sanitized: bool
    cpu_s: float
    wall_s: float
    needs: list[str]
    passed: str
    variables: list[str]
    program: str
    arguments: list[str]

    @property
    def is_command(self) -> bool:
        """Whether ./dev runs the suite. Otherwise ctest does."""
        return self.program == "./dev"

    @property
    def script(self) -> str:
        """The path of a script below test/ that uses a server, or "" for any other suite."""
        is_script = self.program.endswith(".py") and not self.program.startswith("./")
        return self.program if is_script else ""

    def line(self) -> str:
        cpu, wall = (seconds(self.cpu_s), seconds(self.wall_s)) if self.wall_s else "--"
        return (f"{self.name:36} {self.tier + SANITIZED * self.is_sanitized:10} {cpu:>4} {wall:>4}"
                f"  {','.join(self.needs) or '-':13} {self.passed:8} {self.command()}")

    def command(self) -> str:
        return " ".join([*self.variables, self.program, *self.arguments])


def seconds(value: float) -> str:
    return f"{max(value, 0.1):.1f}" if value < 9.95 else f"{value:.0f}"


def is_row(line: str) -> bool:
    return bool(line.strip()) and not line.startswith("#")


def parse(line: str) -> Suite:
    try:
        name, tier, cpu, wall, needs, passed, *words = line.split()
        count = next(index for index, word in enumerate(words) if not VARIABLE.match(word))
        cpu_s, wall_s = (0.0 if each == "-" else float(each) for each in (cpu, wall))
        return Suite(name, tier.removesuffix(SANITIZED), tier.endswith(SANITIZED), cpu_s, wall_s,
                     [] if needs == "-" else needs.split(","), passed,
                     words[:count], words[count], words[count + 1:])
    except (ValueError, StopIteration):
        raise SystemExit(
            f"{TABLE}: expected a name, tier, two numbers, needs, pass and command: {line}"
        ) from None


def read(root: pathlib.Path = ROOT) -> list[Suite]:
    lines = (root / TABLE).read_text(encoding="utf-8").splitlines()
    return [parse(line) for line in lines if is_row(line)]


def write(root: pathlib.Path, suite: Suite) -> None:
    """Replaces the row of the suite, and leaves all other lines as they are."""
    lines = [suite.line() if is_row(line) and line.split()[0] == suite.name else line
             for line in (root / TABLE).read_text(encoding="utf-8").splitlines()]
    (root / TABLE).write_text("\n".join(lines) + "\n", encoding="utf-8")


def row_mistakes(root: pathlib.Path, suite: Suite) -> Iterator[str]:
    tiers = ("ci", "long") if suite.is_command else ("quick", "ci", "measure")
    if suite.tier not in tiers:
        yield f"the tier is not one of {', '.join(tiers)}"
    if not re.fullmatch(rf"[0-9a-f]{{8,}}|{NEVER}" if suite.tier == "long" else "-", suite.passed):
        yield f"a long suite has a commit or '{NEVER}' as its last pass, and any other has '-'"
    if not suite.wall_s and not suite.is_command:
        yield f"the cost is missing; ./dev cost {suite.name} measures it"
    if not suite.is_command and (unknown := set(suite.needs) - CTEST_NEEDS):
        yield f"ctest does not know the need {min(unknown)}"
    if not suite.program.startswith("@") and not (
            root / ("test" if suite.script else "") / suite.program).is_file():
        yield f"there is no file {suite.program}"


def unlisted(root: pathlib.Path, suites: list[Suite]) -> Iterator[str]:
    """Names the scripts and the commands of ./dev that no suite runs whole."""
    runners = "".join(path.read_text(encoding="utf-8")
                      for path in (*root.glob("tools/dev/*.sh"), *root.glob("tools/compat")))
    commands = [suite.arguments for suite in suites if suite.is_command]
    whole = {suite.script for suite in suites if not suite.arguments}
    # A command can name a module, which is how test/compat is run.
    named = set(re.findall(r"\w+", runners)) | {word for each in commands for word in each}
    for path in sorted(root.glob("test/*/*.py")):
        script = str(path.relative_to(root / "test"))
        is_named = script in runners or (script.startswith("compat/") and (
            path.stem in named or path.stem.startswith(("sql_", "recovery_"))))
        if MAIN.search(path.read_text(encoding="utf-8")) and not (script in whole or is_named):
            yield f"no suite runs all of test/{script}"
    for command in re.findall(r"(?m)^    ([a-z-]+)\) run_", runners):
        if not any(each[:1] == [command] for each in commands):
            yield f"no suite runs ./dev {command}"


def mistakes(root: pathlib.Path) -> list[str]:
    suites = read(root)
    found = [f"{suite.name}: {text}" for suite in suites for text in row_mistakes(root, suite)]
    names = [suite.name for suite in suites]
    found += [f"{name} has two rows" for name in sorted(set(names)) if names.count(name) > 1]
    found += unlisted(root, suites)
    quick_s = sum(suite.cpu_s for suite in suites if suite.tier == "quick")
    if quick_s > QUICK_CPU_MAX_S:
        found.append(f"the quick suites cost {quick_s:.0f} CPU seconds, and may cost "
                     f"{QUICK_CPU_MAX_S}: move a script to the tier ci")
    return [f"{TABLE}: {text}" for text in found]
