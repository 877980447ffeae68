"""Generates queries that mean the same in Postgres and Tidemill. Every relation has the columns a, b (integers) and s (text)."""

import itertools

COMPARISONS = ["=", "=", "<>", "<", "<=", ">", ">="]
JOINS = ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]
SET_OPERATIONS = ["UNION", "UNION ALL", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL"]
DIRECTIONS = ["", " DESC", " NULLS FIRST", " DESC NULLS LAST"]
FRAMES = ["ROWS BETWEEN 1 PRECEDING AND CURRENT ROW", "ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING", "ROWS UNBOUNDED PRECEDING", ""]


class Generator:
    def __init__(self, random, sources):
        self._random = random
        self._pick = random.choice
        self.sources = list(sources)
        self._aliases = (f"r{number}" for number in itertools.count())

    def query(self, depth):
        forms = [self._select, self._select, self._join, self._join, self._join, self._group, self._group, self._set_operation]
        forms += [self._subquery, self._subquery, self._subquery, self._top_n, self._limit, self._over, self._cte, self._unnest]
        forms += [self._distinct_on]
        return self._pick(forms)(depth - 1)

    def _maybe(self, text, probability=0.5):
        return text if self._random.random() < probability else ""

    def _from(self, depth):
        """Returns a relation and its alias."""
        alias = next(self._aliases)
        relation = f"({self.query(depth)})" if depth > 0 and self._random.random() < 0.6 else self._pick(self.sources)
        return f"{relation} {alias}", alias

    def _column(self, *aliases):
        return f"{self._pick(aliases)}.{self._pick('ab')}"

    def _number(self, *aliases):
        one = self._column(*aliases)
        other = self._column(*aliases)
        forms = [f"{one} + {other}", f"{one} - 1", f"{one} % 2", f"COALESCE({one}, {other}, 0)", f"NULLIF({one}, 1)"]
        return self._pick([one] * 8 + [*forms, f"CASE WHEN {one} > 1 THEN {other} ELSE 2 END"])

    def _text(self, *aliases):
        column = f"{self._pick(aliases)}.s"
        return self._pick([column] * 4 + [f"COALESCE({column}, 'x')", f"({column} || 'x')"])

    def _condition(self, *aliases):
        one = self._number(*aliases)
        text = self._text(*aliases)
        forms = [f"{one} {self._pick(COMPARISONS)} {self._pick([self._number(*aliases), 1, 2])}"] * 3
        forms += [f"{one} IS NOT NULL", f"{one} IN (0, 1, 3)", f"{one} BETWEEN 1 AND 3", f"{text} <> 'y'", f"{text} IS NULL"]
        condition = self._pick(forms)
        return self._pick([condition] * 5 + [f"NOT ({condition})", f"({condition} OR {self._column(*aliases)} IS NULL)"])

    def _columns(self, *aliases):
        return f"{self._number(*aliases)} AS a, {self._number(*aliases)} AS b, {self._text(*aliases)} AS s"

    def _where(self, *aliases):
        return self._maybe(f" WHERE {self._condition(*aliases)}", 0.3)

    def _aggregate(self, alias):
        value = self._number(alias)
        call = self._pick(["COUNT(*)", *(f"{name}({value})" for name in ["COUNT", "SUM", "MIN", "MAX"])])
        call = self._pick([call] * 4 + [f"COUNT(DISTINCT {value})", f"SUM(DISTINCT {value})"])
        return call + self._maybe(f" FILTER (WHERE {self._condition(alias)})", 0.2)

    def _total_order(self, alias):
        return ", ".join(f"{alias}.{name}{self._pick(DIRECTIONS)}" for name in self._random.sample("abs", 3))

    def _partition(self, alias):
        return self._maybe(f"PARTITION BY {alias}.{self._pick('abs')} ", 0.8)

    def _select(self, depth):
        relation, alias = self._from(depth)
        return f"SELECT {self._maybe('DISTINCT ')}{self._columns(alias)} FROM {relation}{self._where(alias)}"

    def _join(self, depth):
        left, one = self._from(depth)
        right, other = self._from(depth - 1)
        kind = self._pick(JOINS)
        # Postgres needs an equality for a full join.
        operator = "=" if kind == "FULL JOIN" else self._pick(["="] * 6 + ["IS NOT DISTINCT FROM", "<"])
        on = f"({self._number(one)}) {operator} ({self._number(other)})"
        on = f"({on})" + self._maybe(f" AND {one}.s = {other}.s", 0.25) + self._maybe(f" AND {self._condition(one, other)}", 0.3)
        return f"SELECT {self._columns(one, other)} FROM {left} {kind} {right} ON {on}{self._where(one, other)}"

    def _group(self, depth):
        relation, alias = self._from(depth)
        keys = self._random.sample([f"{alias}.a", f"{alias}.s"], self._pick([0, 1, 1, 2]))
        a = f"{alias}.a" if f"{alias}.a" in keys else self._aggregate(alias)
        s = f"{alias}.s" if f"{alias}.s" in keys else f"{self._pick(['MIN', 'MAX'])}({alias}.s)"
        group_by = f" GROUP BY {', '.join(keys)}" if keys else ""
        having = self._maybe(f" HAVING {self._aggregate(alias)} {self._pick(['>', '<>', '<'])} {self._pick([1, 2, 3])}", 0.3)
        return f"SELECT {a} AS a, {self._aggregate(alias)} AS b, {s} AS s FROM {relation}{self._where(alias)}{group_by}{having}"

    def _set_operation(self, depth):
        return f"({self._select(depth)}) {self._pick(SET_OPERATIONS)} ({self._select(depth - 1)})"

    def _subquery(self, depth):
        relation, outer = self._from(depth)
        rows, inner = self._from(depth - 1)
        correlation = f"{self._column(inner)} {self._pick(['=', '=', '=', '<', '<>'])} {self._column(outer)}"
        conditions = [self._maybe(correlation, 0.7), self._maybe(self._condition(inner, inner, outer), 0.4)]
        source = f"FROM {rows} WHERE {' AND '.join(filter(None, conditions)) or 'TRUE'}"
        operand = self._number(outer)
        values = f"(SELECT {self._number(inner)} {source})"
        negation = self._maybe("NOT ")
        scalar = f"(SELECT {self._aggregate(inner)} {source})"
        test = self._pick(
            [f"{negation}EXISTS (SELECT 1 {source})", f"({operand}) {negation}IN {values}"] * 2
            + [f"{operand} {self._pick(COMPARISONS)} {scalar}", f"{operand} {self._pick(COMPARISONS)} {self._pick(['ANY', 'ALL'])} {values}"]
        )
        selected = self._pick([None, None, None, scalar, f"CASE WHEN {test} THEN 1 ELSE 0 END"])
        if selected:
            return f"SELECT {outer}.a, {selected} AS b, {outer}.s FROM {relation}"
        return f"SELECT {self._columns(outer)} FROM {relation} WHERE {test}{self._maybe(f' OR {self._condition(outer)}', 0.2)}"

    def _top_n(self, depth):
        relation, alias = self._from(depth)
        ranked = next(self._aliases)
        function = self._pick(["ROW_NUMBER", "ROW_NUMBER", "RANK", "DENSE_RANK"])
        order = self._total_order(alias) if function == "ROW_NUMBER" else f"{self._column(alias)}{self._pick(DIRECTIONS)}"
        rows = f"SELECT {alias}.a, {alias}.b, {alias}.s, {function}() OVER ({self._partition(alias)}ORDER BY {order}) AS n FROM {relation}"
        limit = self._pick(["= 1", "= 1", "<= 2", "< 4", "= 2"])
        return f"SELECT a, {self._pick(['b', 'n AS b'])}, s FROM ({rows}) {ranked} WHERE n {limit}"

    def _distinct_on(self, depth):
        relation, alias = self._from(depth)
        order = self._total_order(alias)
        return f"SELECT DISTINCT ON ({order[: len(alias) + 2]}) {self._columns(alias)} FROM {relation} ORDER BY {order}"

    def _limit(self, depth):
        relation, alias = self._from(depth)
        limit = f"LIMIT {self._pick([1, 3, 5])}{self._maybe(' OFFSET 2', 0.3)}"
        return f"SELECT {alias}.a, {alias}.b, {alias}.s FROM {relation}{self._where(alias)} ORDER BY {self._total_order(alias)} {limit}"

    def _over(self, depth):
        relation, alias = self._from(depth)
        value = self._column(alias)
        partition = self._partition(alias)
        ordered = f"{partition}ORDER BY {self._total_order(alias)}"
        aggregate = f"{self._pick(['SUM', 'COUNT', 'MIN', 'MAX'])}({value})"
        calls = [f"{self._pick(['LAG', 'LEAD'])}({value}{self._pick(['', ', 2', ', 1, 9'])}) OVER ({ordered})"] * 2
        calls += [f"{aggregate} OVER ({ordered} {self._pick(FRAMES)})", f"{aggregate} OVER ({partition})"]
        calls += [f"{self._pick(['ROW_NUMBER()', 'RANK()', f'FIRST_VALUE({value})'])} OVER ({ordered})"]
        return f"SELECT {alias}.a, {self._pick(calls)} AS b, {alias}.s FROM {relation}"

    def _cte(self, depth):
        name = next(self._aliases)
        definition = self.query(depth)
        sources = self.sources
        self.sources = [name]
        body = self._pick([self._join, self._subquery, self._set_operation])(0)
        self.sources = sources
        return f"WITH {name} AS ({definition}) {body}"

    def _unnest(self, depth):
        relation, alias = self._from(depth)
        return f"SELECT UNNEST(ARRAY[{alias}.a, {self._number(alias)}]) AS a, {alias}.b, {alias}.s FROM {relation}"
