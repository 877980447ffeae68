"""Generates queries of the `postgres` dialect. A relation has the columns k and x, and the type of x is one of TYPES."""

import itertools
import re

# The text of these values sorts in another order than they do.
TYPES = {
    "int2": ["1", "-2", "30", "4"],
    "numeric": ["1", "2.5", "10", "-0.125", "0.333333333333333333333333", "123456789012345678901234567890123456789012"],
    "numeric(8,2)": ["1", "2.5", "10", "-0.13"],
    "float4": ["0.5", "-2", "10", "0.25"],
    "text": ["a", "B", "ab ", "é", "", "10"],
    "char(3)": ["a", "ab", "B", "a\t"],
    "varchar(3)": ["a", "a ", "B", "ab"],
    "mood": ["sad", "ok", "happy"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000001"],
    "date": ["2026-03-08", "2024-02-29", "9999-12-31", "1969-12-31"],
    "timestamp": ["2026-03-08 02:30:00.000001", "2026-03-08 02:30", "1969-12-31 23:59:59.5", "2026-01-31 12:00"],
    "timestamptz": ["2026-03-08 07:30:00.000001Z", "2026-03-08 04:30Z", "2026-11-01 05:30Z", "2026-11-01 06:30Z"],
    "interval": ["2 days", "10 days", "1 mon 1 day", "-00:00:01.5", "100 hours"],
    "jsonb": ['{"a": 1, "b": [1, 2]}', '{"a": "x"}', "[2, 10]", '"a"', "null", "10", "9", '{"b": {"a": true}}'],
    "text[]": ["{}", "{a}", "{a,b}", "{b,NULL}"],
}
NUMBERS = ["int2", "numeric", "numeric(8,2)"]
# The result type of each expression. A type in braces is an operand.
EXPRESSIONS = {
    "int2": ["-{int2}", "{int2} % 3::int2", "length({char(3)})::int2", "cardinality({text[]})::int2", "extract(dow FROM {date})::int2"],
    "numeric": ["trim_scale({numeric} * {numeric(8,2)})", "trim_scale(round({numeric} / 7, 5))", "trim_scale(extract(epoch FROM {interval}))"],
    "numeric(8,2)": ["({int2} / 3.0)::numeric(8,2)", "abs({numeric(8,2)})::numeric(8,2)", "{float4}::numeric(8,2)"],
    "float4": ["{float4} + {float4}", "{int2}::float4"],
    "text": [
        "upper({text})", "{jsonb} ->> 'a'", "to_char({timestamptz}, 'Dy HH24:MI')", "concat({mood}, {char(3)}, {int2})", "{uuid}::text",
        "regexp_replace({text}, '[a-b]', '_')", "({text[]})[1]", "{interval}::text", "jsonb_typeof({jsonb})", "({varchar(3)} <= {char(3)})::text",
    ],
    "char(3)": ["{text}::char(3)"],
    "varchar(3)": ["{text}::varchar(3)", "{char(3)}::varchar"],
    "mood": ["greatest({mood}, {mood})"],
    "uuid": ["md5({text})::uuid"],
    "date": ["{timestamptz}::date", "{date} - {int2}"],
    "timestamp": ["{timestamptz} AT TIME ZONE 'Asia/Kolkata'", "date_trunc('month', {timestamp})", "{timestamp} + {interval}"],
    "timestamptz": ["date_trunc('day', {timestamptz})", "{timestamptz} - {interval}", "{timestamp}::timestamptz"],
    "interval": ["justify_interval({timestamptz} - {timestamptz})", "justify_interval({interval} * 2)"],
    "jsonb": ["{jsonb} -> 'b'", "jsonb_build_object('t', {timestamptz}, 'm', {mood})", "to_jsonb({text[]})", "{jsonb} || {jsonb}"],
    "text[]": ["{text[]} || {text}", "string_to_array({text}, 'b')", "array_remove({text[]}, 'a')"],
}  # fmt: skip
COMPARISONS = ["=", "<>", "<", ">="]
DIRECTIONS = ["", " DESC", " NULLS FIRST"]
JOINS = ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]


def column_of(kind):
    return f"c{list(TYPES).index(kind)}"


class Generator:
    def __init__(self, random, tables):
        self._random = random
        self._pick = random.choice
        self._tables = tables
        self._aliases = (f"r{number}" for number in itertools.count())

    def query(self):
        """Returns a query whose columns have any types."""
        kind = self._pick(list(TYPES))
        rows = f"({self.relation(kind, self._pick([0, 1, 1, 2]))}) r"
        forms = [f"SELECT k, x FROM {rows}", f"SELECT k, {self._aggregate(kind)} AS y FROM {rows} GROUP BY {self._pick(['k', 'ROLLUP (k)'])}"]
        forms += [f"SELECT x, count(*), max(k) FROM {rows} GROUP BY x", f"SELECT k, x, {self._window(kind)} AS y FROM {rows}"]
        return self._pick(forms)

    def _aggregate(self, kind):
        calls = ["count(DISTINCT x)", "jsonb_agg(x ORDER BY x DESC)", "string_agg(x::text, ',' ORDER BY x)", "mode() WITHIN GROUP (ORDER BY x)"]
        calls += ["percentile_disc(0.4) WITHIN GROUP (ORDER BY x)", "jsonb_object_agg(coalesce(x::text, ''), k ORDER BY k)"]
        calls += ["array_agg(DISTINCT x)"] * (kind != "text[]") + ["min(x)", "max(x)"] * (kind not in ("uuid", "jsonb"))
        calls += ["sum(x)", "avg(x)", "sum(x) FILTER (WHERE k > 1)"] * 2 * (kind in [*NUMBERS, "interval", "float4"])
        calls += ["stddev(x)", "var_pop(x)", "percentile_cont(0.3) WITHIN GROUP (ORDER BY x)"] * (kind in NUMBERS)
        return self._pick(calls)

    def _window(self, kind):
        calls = ["rank()", "dense_rank()", "count(x)", "first_value(x)", "cume_dist()"] + ["sum(x)", "avg(x)"] * (kind in NUMBERS)
        return f"{self._pick(calls)} OVER ({self._pick(['', 'PARTITION BY k '])}ORDER BY x{self._pick(DIRECTIONS)})"

    def _literal(self, kind):
        return f"'{self._pick(TYPES[kind])}'"

    def _value(self, kind, depth):
        if depth <= 0 or self._random.random() < 0.4:
            return column_of(kind)
        template = self._pick([*EXPRESSIONS[kind], f"coalesce({{{kind}}}, {{{kind}}})"])
        return "(" + re.sub(r"\{(.+?)\}", lambda operand: self._value(operand[1], depth - 1), template) + ")"

    def _scan(self, kind):
        other = self._pick(list(TYPES))
        condition = self._pick(["true", f"{self._value(other, 1)} {self._pick(COMPARISONS)} {self._literal(other)}"])
        return f"SELECT id % 4 AS k, {self._value(kind, 2)} AS x FROM {self._pick(self._tables)} WHERE {condition}"

    def relation(self, kind, depth):
        if depth == 0:
            return self._scan(kind)
        one = next(self._aliases)
        other = next(self._aliases)
        left = f"({self.relation(kind, depth - 1)}) {one}"
        right = f"({self._scan(kind)}) {other}"
        order = f"x{self._pick(DIRECTIONS)}"
        members = self._pick(["x", "k, x"])
        comparison = f"{other}.x {self._pick(COMPARISONS)} {one}.x"
        return self._pick(
            [
                f"SELECT DISTINCT k, x FROM {left}",
                f"SELECT DISTINCT ON (k) k, x FROM {left} ORDER BY k, {order}",
                f"SELECT k, x FROM {left} ORDER BY {order}, k LIMIT 5",
                f"SELECT {other}.k, x FROM {left} {self._pick(JOINS)} {right} USING (x)",
                f"SELECT k, x FROM {left} NATURAL {self._pick(JOINS)} {right}",
                f"SELECT k, x FROM {left} {self._pick(['UNION', 'INTERSECT ALL', 'EXCEPT', 'EXCEPT ALL'])} SELECT k, x FROM {right}",
                f"SELECT k, x FROM {left} WHERE ({members}) {self._pick(['', 'NOT '])}IN (SELECT {members} FROM {right})",
                f"SELECT k, x FROM {left} WHERE {self._pick(['', 'NOT '])}EXISTS (SELECT 1 FROM {right} WHERE {comparison} AND k > {one}.k)",
                f"SELECT k, (SELECT x FROM {right} WHERE {comparison} ORDER BY {order} LIMIT 1) AS x FROM {left}",
                f"SELECT k, lag(x) OVER (PARTITION BY k ORDER BY {order}) AS x FROM {left}",
                f"SELECT k, x FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY {order}) AS n FROM {left}) {other} WHERE n <= 2",
            ]
        )
