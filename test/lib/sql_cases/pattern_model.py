"""Random uses of MATCH_RECOGNIZE, and their rows according to a plain backtracking search."""
# SPDX-License-Identifier: Apache-2.0
import dataclasses

SETS = {"A": "A", "B": "B", "C": "C", "U": "AB", "": "ABC"}
STEPS_MAX = 20000


class UnfitError(Exception):
    """The query fails on these rows, or the search takes too long."""


@dataclasses.dataclass
class View:
    """The rows of a partition, and the variables of those from start on."""

    rows: list
    start: int
    labels: str

    def numbers(self, name):
        return [self.start + i for i, label in enumerate(self.labels) if label in SETS[name]]

    def values(self, name):
        return [v for at in self.numbers(name) if (v := self.rows[at]["v"]) is not None]

    def value(self, name, index, shift=0):
        found = self.numbers(name)
        if not -len(found) <= index < len(found) or not 0 <= found[index] + shift < len(self.rows):
            return None
        return self.rows[found[index] + shift]["v"]


def random_term(rng, is_ad_hoc, name=None):
    """Returns the SQL of a value, with {} for FINAL, and a function of a View."""
    name = rng.choice(list(SETS)) if name is None else name
    column, n = f"{name}.v" if name else "v", rng.randrange(3)
    return rng.choice([
        (column, lambda view: view.value(name, -1)),
        (f"{{}}FIRST({column}, {n})", lambda view: view.value(name, n)),
        (f"{{}}LAST({column}, {n})", lambda view: view.value(name, -1 - n)),
        (f"PREV({column}, {n})", lambda view: view.value(name, -1, -n)),
        (f"PREV({{}}FIRST({column}))", lambda view: view.value(name, 0, -1)),
        (f"{{}}count({name + '.' if name else ''}*)", lambda view: len(view.numbers(name))),
        (f"{{}}count({column})", lambda view: len(view.values(name))),
        (f"{{}}sum({column} * 2)", lambda view: 2 * sum(v) if (v := view.values(name)) else None),
        (f"{{}}avg({column})", lambda view: sum(v) / len(v) if (v := view.values(name)) else None),
        (f"{{}}min({column})", lambda view: min(view.values(name), default=None)),
        (f"{{}}max({column})", lambda view: max(view.values(name), default=None)),
        *[(f"NEXT({column}, {n})", lambda view: view.value(name, -1, n))] * is_ad_hoc])


def random_condition(rng, variable, is_ad_hoc, is_local):
    n = rng.randrange(4)
    if rng.random() < 0.5:
        return f"v <> {n}", lambda view: view.value("", -1) not in (n, None)
    if rng.random() < 0.2 and not is_local:
        return "PREV(CLASSIFIER()) IS NOT 'A'", lambda view: view.labels[-2:-1] != "A"
    sql, term = (("PREV(v)", lambda view: view.value("", -1, -1)) if is_local else
                 random_term(rng, is_ad_hoc))
    return (f"{variable}.v IS NOT NULL AND ifnull({sql.format('')}, {n}) <= {variable}.v + 1",
            lambda view: (own := view.value("", -1)) is not None and
            (n if (other := term(view)) is None else other) <= own + 1)


def random_pattern(rng, depth, is_ad_hoc):
    """Returns its text, and a tree of tuples."""
    kind = rng.choice(["row"] * 3 + ["all", "any", "repeat", "repeat"] * (depth > 0) * 2)
    if kind == "row":
        text = rng.choice([*"ABC" * 8, "()", *"^$" * is_ad_hoc])
        return text, ("all", []) if text == "()" else ("row", text)
    parts = [random_pattern(rng, depth - 1, is_ad_hoc) for _ in range(rng.randint(2, 3))]
    if kind != "repeat":
        text = (" " if kind == "all" else "|").join(text for text, _ in parts)
        return f"({text})", (kind, [tree for _, tree in parts])
    sign, least, most = rng.choice([("*", 0, None), ("+", 1, None), ("?", 0, 1), ("{2}", 2, 2),
                                    ("{1,3}", 1, 3), ("{2,}", 2, None), ("{,2}", 0, 2)])
    is_reluctant = rng.random() < 0.4
    return (f"({parts[0][0]}{sign}{'?' * is_reluctant})",
            ("repeat", parts[0][1], least, most, is_reluctant))


class Attempt:
    """Yields the matches from one row in the order of their preference."""

    def __init__(self, query, rows, start):
        self.query, self.rows, self.start = query, rows, start
        self.partial = None  # the first alternative that has needed a row past the end
        self.steps = 0
        deadline = rows[start]["ts"] + (query.within or float("inf"))
        self.end = next((i for i, row in enumerate(rows) if row["ts"] >= deadline), len(rows))

    def matches(self, tree, labels):
        self.steps += 1
        if self.steps > STEPS_MAX:
            raise UnfitError
        return getattr(self, tree[0])(labels, *tree[1:])

    def row(self, labels, variable):
        at = self.start + len(labels)
        if variable in "^$":
            if at == (0 if variable == "^" else len(self.rows)):
                yield labels
        elif at == self.end:
            self.partial = self.partial or labels
        elif variable not in self.query.conditions or self.query.conditions[variable][1](
                View(self.rows, self.start, labels + variable)):
            yield labels + variable

    def all(self, labels, parts):
        if not parts:
            yield labels
            return
        for found in self.matches(parts[0], labels):
            yield from self.all(found, parts[1:])

    def any(self, labels, parts):
        for part in parts:
            yield from self.matches(part, labels)

    def repeat(self, labels, body, least, most, is_reluctant):
        if least <= 0 and is_reluctant:
            yield labels
        for found in self.matches(body, labels) if most != 0 else ():
            if found == labels and least <= 0:
                yield found
            else:
                yield from self.repeat(found, body, least - 1, most and most - 1, is_reluctant)
        if least <= 0 and not is_reluctant:
            yield labels


class Query:
    """A clause over rows with the columns k, ts, id and v, whose ties are ordered by id."""

    def __init__(self, rng, is_ad_hoc):
        self.pattern = ""
        while not set("ABC") <= set(self.pattern):
            self.pattern, self.tree = random_pattern(rng, 3, is_ad_hoc)
        is_local = rng.random() < 0.4
        self.conditions = {name: random_condition(rng, name, is_ad_hoc, is_local)
                           for name in "ABC" if rng.random() < 0.9}
        self.within = rng.choice([3, 8, 20, *[None] * (3 if is_ad_hoc else 1)])
        self.rows = rng.choice([
            "ONE ROW PER MATCH", "ALL ROWS PER MATCH", "ALL ROWS PER MATCH OMIT EMPTY MATCHES",
            "ALL ROWS PER MATCH WITH UNMATCHED ROWS",
            *["ONE ROW PER MATCH SHOW TIMEOUT MATCHES"] * (3 if self.within else 0)])
        self.skip = rng.choice(["PAST LAST ROW"] * 4 + ["TO NEXT ROW"] * 3 + ["TO FIRST C", "TO U"])
        self.measures = [(*random_term(rng, is_ad_hoc), rng.random() < 0.4) for _ in range(3)]
        self.has_number = rng.random() < 0.5

    def sql(self, table):
        measures = "".join(f", {sql.format('FINAL ' * is_final)} AS m{i}"
                           for i, (sql, _, is_final) in enumerate(self.measures))
        conditions = ", ".join(f"{name} AS {sql}" for name, (sql, _) in self.conditions.items())
        within = f"WITHIN INTERVAL '{self.within} ms'" if self.within else ""
        own = "id" if self.rows.startswith("ALL") else "0 AS id"
        return (f"SELECT k, {own}, number, label, began, m0, m1, m2 FROM {table} MATCH_RECOGNIZE ("
                f"PARTITION BY k ORDER BY ts, id MEASURES FIRST(id) AS began, "
                f"{'MATCH_NUMBER()' if self.has_number else 'NULL'} AS number, "
                f"CLASSIFIER() AS label{measures} {self.rows} AFTER MATCH SKIP {self.skip} "
                f"PATTERN ({self.pattern}) {within} SUBSET U = (A, B) "
                f"{'DEFINE' if conditions else ''} {conditions})")

    def result(self, whole, count, number):
        running = View(whole.rows, whole.start, whole.labels[:count])
        row = whole.rows[whole.start + max(count - 1, 0)]
        return (row["k"], row["id"] if self.rows.startswith("ALL") else 0,
                number if self.has_number else None, running.labels[-1:] or None,
                whole.rows[whole.start]["id"] if count else None,
                *[term(whole if is_final and "{}" in sql else running)
                  for sql, term, is_final in self.measures])

    def resume(self, match):
        if self.skip == "TO NEXT ROW" or not match.labels:
            return match.start + 1
        if self.skip == "PAST LAST ROW":
            return match.start + len(match.labels)
        found = match.numbers("C")[:1] if self.skip == "TO FIRST C" else match.numbers("U")[-1:]
        if found in ([], [match.start]):
            raise UnfitError
        return found[0]

    def search(self, rows):
        start = number = matched_end = 0
        while start < len(rows):
            attempt = Attempt(self, rows, start)
            labels = next(attempt.matches(self.tree, ""), None)
            if labels is None:
                if "TIMEOUT" in self.rows and attempt.partial:
                    partial = View(rows, start, attempt.partial)
                    yield self.result(partial, len(partial.labels), None)
                if "UNMATCHED" in self.rows and start >= matched_end:
                    yield (rows[start]["k"], rows[start]["id"], *[None] * 6)
                start += 1
                continue
            match, number = View(rows, start, labels), number + 1
            is_whole = self.rows.startswith("ONE") or not (labels or "OMIT" in self.rows)
            for count in [len(labels)] if is_whole else range(1, len(labels) + 1):
                yield self.result(match, count, number)
            matched_end = max(matched_end, start + len(labels))
            start = self.resume(match)

    def expected(self, rows):
        ordered = sorted(rows, key=lambda row: (row["ts"], row["id"]))
        return [result for key in sorted({row["k"] for row in rows})
                for result in self.search([row for row in ordered if row["k"] == key])]


def random_rows(rng, count):
    times = sorted(rng.randrange(1, 2 * count) for _ in range(count))
    return [{"k": rng.choice("xyz"), "ts": ts, "id": i, "v": rng.choice([0, 1, 2, 3] * 4 + [None])}
            for i, ts in enumerate(times)]
