"""The groups of generated regular expressions, most of which can match a text in several ways, equal Postgres's.

SEED selects the patterns, and PATTERNS is their number (600).
"""

import os
import random
import unittest

from system.views.deployment import Deployment, postgres

QUANTIFIERS = ["", "", "", "*", "+", "?", "*?", "+?", "??", "{2}", "{0,2}", "{1,2}?", "{1,1}", "{2,}"]
KNOWN = [("abcd", "(a|ab)(c|bcd)(d*)"), ("abb", "(a*(ab)?)(b*)"), ("äb-ç", r"^(\w|\w\w)(.*)\M"), ("ab", "((a)|b)+")]
ROWS_PER_QUERY = 100


def branch(generator, depth):
    def atom():
        if depth and generator.random() < 0.6:
            return f"({generator.choice(['', '', '?:'])}{expression(generator, depth - 1)})"
        return generator.choice(["a", "a", "b", "b", "c", ".", "[ab]"])

    return "".join(atom() + generator.choice(QUANTIFIERS) for _ in range(generator.randint(1, 3)))


def expression(generator, depth):
    return "|".join(branch(generator, depth) for _ in range(generator.choice([1, 1, 1, 2, 3])))


def cases(generator, count):
    for _ in range(count):
        pattern = expression(generator, generator.choice([1, 1, 2]))
        yield "".join(generator.choices("aaabbc", k=generator.randint(0, 7))), generator.choice(["{}", "{}", "^(?:{})$"]).format(pattern)


class RegexGroups(unittest.TestCase):
    def test_groups_equal_postgres(self):
        database = self.enterContext(postgres())
        server = self.enterContext(Deployment(dialect=None)).sql
        generator = random.Random(int(os.environ.get("SEED", "0")))
        all_cases = [*KNOWN, *cases(generator, int(os.environ.get("PATTERNS", "600")))]
        differences = []
        for start in range(0, len(all_cases), ROWS_PER_QUERY):
            rows = ", ".join(f"({number}, '{text}', '{pattern}')" for number, (text, pattern) in enumerate(all_cases[start:][:ROWS_PER_QUERY]))
            query = f"SELECT t, p, regexp_match(t, p)::text, regexp_substr(t, p) FROM (VALUES {rows}) v (n, t, p) ORDER BY n"
            pairs = zip(server.execute(query).fetchall(), database.execute(query).fetchall(), strict=True)
            differences += [(expected, own[2:]) for own, expected in pairs if own != expected]
        self.assertEqual(len(differences), 0, sorted(differences, key=lambda difference: len(difference[0][1]))[:12])
