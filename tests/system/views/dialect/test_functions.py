"""Compares every signature of the function reference, and every cast and comparison, with Postgres.

An expression must have Postgres's type and text, or fail where Postgres fails, or be rejected as unsupported.
SEED (0) chooses the combinations of values, and ROUNDS (12, at least 4) is their number for each signature.
"""

import itertools
import os
import random
import re
import unittest

import psycopg

from system.support.checks import CheckFailed
from system.support.files import ROOT
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import Result, require_same, result_of
from system.views.dialect.values import VALUES, text_values

# With fewer rounds, some signatures would be called only with NULL.
ROUNDS = max(int(os.environ.get("ROUNDS", "12")), 4)
SIGNATURE = re.compile(r"^(\S+?)\(([^()]*)\) (setof )?.+$", re.MULTILINE)
COLUMNS_PER_QUERY = 40
# An integer of these functions is the size of the result.
SIZED = {"repeat", "lpad", "rpad", "factorial", "generate_series", "round", "trunc", "power", "pow", "^", "exp"}
# Postgres's grammar has another syntax for these names.
QUOTED = {"extract": '"extract"'}
# The errors that may replace a result of Postgres. Postgres 15 returns garbage for those of the second line.
LIMITS = ["support", "too large", "a decimal cannot be", "not recognized", "for the template", "syntax for type interval"]
LIMITS += ["subtract infinite", "interval out of range", r"width_bucket\('1e15.*out of range"]
STATED_LIMIT = re.compile("|".join(LIMITS))
# The expression has no result in Postgres: it exceeds the time limit, or no operator has these types.
NO_VERDICT = (psycopg.OperationalError, psycopg.errors.UndefinedFunction, psycopg.errors.DatatypeMismatch)


def literal(text, kind):
    return f"NULL::{kind}" if text is None else "'" + text.replace("'", "''") + f"'::{kind}"


def argument(generator, name, position, kinds):
    values = text_values(name, position, kinds) if kinds[position] == "text" else VALUES[kinds[position]]
    if name in SIZED and (position or name in ("factorial", "generate_series")) and kinds[position] != "text":
        values = [value for value in values if len(value) < 6 or value == "1 day"] or ["2026-03-07", "2026-03-09 12:00"]
    return literal(None if generator.random() < 0.06 else generator.choice(values), kinds[position])


def calls(generator, name, parameters):
    for _ in range(ROUNDS):
        element = generator.choice(["text", "int4", "numeric"])
        scalars = [kind for kind in VALUES if "[" not in kind]
        kinds = parameters + parameters[-1:] * generator.randrange(4) if parameters and parameters[-1].endswith("...") else parameters
        chosen = {"anyelement": [element], "anyarray": [f"{element}[]"], "any": list(VALUES), "anynonarray": scalars}
        kinds = [generator.choice(chosen.get(kind.rstrip("."), [kind.rstrip(".")])) for kind in kinds]
        arguments = [argument(generator, name, position, kinds) for position in range(len(kinds))]
        if name[0].isalpha():
            yield f"{QUOTED.get(name, name)}({', '.join(arguments)})"
        else:
            yield f"({arguments[0]}) {name} ({arguments[1]})" if len(arguments) == 2 else f"{name} ({arguments[0]})"


def casts_and_comparisons(generator):
    targets = [*VALUES, "numeric(6,2)", "numeric(50,1)", "char(3)", "varchar(2)", "timestamp(0)", "time(3)"]
    for source, target in itertools.product(VALUES, targets):
        for value in generator.sample(VALUES[source], min(len(VALUES[source]), ROUNDS // 4)):
            yield f"({literal(value, source)})::{target}"
        for _ in range(ROUNDS // 4 if target in VALUES else 0):
            one, other = (literal(generator.choice(VALUES[kind]), kind) for kind in (source, target))
            yield generator.choice([f"{one} < {other}", f"{one} = {other}", f"greatest({one}, {other})"])


def column(result, position):
    return Result(["x"], [result.types[position]], [(row[position],) for row in result.rows])


class Functions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.database = cls.enterClassContext(postgres())
        cls.server = cls.enterClassContext(Deployment(dialect=None)).sql.connection
        cls.database.execute("SET statement_timeout = '2s'")

    def outcome(self, connection, expressions):
        try:
            return result_of(connection, f"SELECT {', '.join(f'{expression} AS x' for expression in expressions)}")
        except psycopg.Error as error:
            return error

    def problem(self, expression, expected):
        actual = self.outcome(self.server, [expression])
        if isinstance(actual, psycopg.Error):
            is_expected = isinstance(expected, psycopg.Error) or STATED_LIMIT.search(f"{expression} {actual}")
            return None if is_expected else f"{actual}, in place of {expected.rows[:2]}"
        if isinstance(expected, psycopg.Error):
            return f"{actual.rows[:2]}, in place of the error {str(expected).splitlines()[0]}"
        try:
            return require_same(actual, expected, is_ordered=True)
        except CheckFailed as failure:
            return str(failure)

    def problems(self, expressions, returns_set=False):
        """Evaluates the valid expressions many at a time, and alone those of a group that differs."""
        expected = {expression: self.outcome(self.database, [expression]) for expression in expressions}
        expected = {text: outcome for text, outcome in expected.items() if not isinstance(outcome, NO_VERDICT)}
        valid = [] if returns_set else [expression for expression, outcome in expected.items() if isinstance(outcome, Result)]
        for start in range(0, len(valid), COLUMNS_PER_QUERY):
            group = valid[start : start + COLUMNS_PER_QUERY]
            actual = self.outcome(self.server, group)
            for position, expression in enumerate(group if isinstance(actual, Result) else []):
                if column(actual, position) == expected[expression]:
                    del expected[expression]
        found = {expression: self.problem(expression, outcome) for expression, outcome in expected.items()}
        return [f"{expression}: {problem}" for expression, problem in found.items() if problem]

    def set_zone(self, zone):
        for connection in (self.database, self.server):
            connection.execute(f"SET TIME ZONE '{zone}'")

    def test_signatures(self):
        generator = random.Random(int(os.environ.get("SEED", "0")))
        signatures = SIGNATURE.findall((ROOT / "docs/postgres-functions.md").read_text().split("```", 1)[1])
        self.assertGreater(len(signatures), 400)
        problems = []
        for name, parameters, returns_set in signatures:
            for zone in ["UTC", "America/New_York"] if re.search("time|date", name + parameters) else ["UTC"]:
                self.set_zone(zone)
                expressions = calls(generator, name, parameters.split(", ") if parameters else [])
                problems += [f"{zone}: {problem}" for problem in self.problems(expressions, bool(returns_set))]
        self.assertFalse(len(problems), "\n".join(problems))

    def test_casts_and_comparisons(self):
        self.set_zone("Europe/Berlin")
        problems = self.problems(casts_and_comparisons(random.Random(int(os.environ.get("SEED", "0")))))
        self.assertFalse(len(problems), "\n".join(problems))
