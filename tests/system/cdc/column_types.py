"""The Postgres types under test, and the type and value that each must have in every target.

An expression is Postgres SQL in which `{}` stands for a value. The functions that it calls are in schema.sql.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from decimal import Decimal

from system.cdc import forms, values
from system.cdc.forms import Form
from system.cdc.values import Generator


@dataclass(frozen=True)
class View:
    """A column as one target must have it."""

    type: str | None
    """The target's name for the type, of the elements if the column is an array; None if it is not checked."""
    expression: str = "{}"
    form: Form = str


@dataclass(frozen=True)
class SqlView:
    """A column in a SQL table, and in the table that the Postgres sink creates from that SQL table."""

    type: str
    created_type: str
    expression: str = "{}"
    form: Form = str


@dataclass(frozen=True)
class ColumnType:
    name: str
    declaration: str
    generate: Generator
    created: View
    """The column that the Postgres sink creates."""
    document: View
    sql: SqlView
    carried: str = "{}"
    """The part of a value that Debezium's format carries. The expressions of the views apply to its result."""
    is_array: bool = False


STRING = SqlView("STRING", "text")
JSON = SqlView("STRING", "jsonb")
INTEGER = SqlView("INTEGER", "integer", form=Decimal)
BIGINT = SqlView("BIGINT", "bigint", form=Decimal)
DOUBLE = SqlView("DOUBLE", "double precision", "output({})::float8", forms.double)
BOOLEAN = SqlView("BOOLEAN", "boolean", form=forms.boolean)
BYTES = SqlView("BYTES", "bytea", form=forms.base64_bytes)
DATE = SqlView("DATE", "date", form=forms.iso_moment)
TIME = SqlView("TIME", "time without time zone", "in_milliseconds({}::time)", forms.sql_time)
TIMESTAMP = SqlView("TIMESTAMP", "timestamp without time zone", "in_milliseconds({}::timestamp)", forms.sql_timestamp)


def sql_decimal(precision: int, scale: int) -> SqlView:
    return SqlView(f"DECIMAL({precision}, {scale})", "numeric", f"{{}}::numeric({precision}, {scale})", Decimal)


def string(declaration: str, generate: Generator, created: str = "text") -> ColumnType:
    return ColumnType(declaration, declaration, generate, View(created), View("text"), STRING)


def native(declaration: str, generate: Generator, document: View, sql: SqlView) -> ColumnType:
    """A type that the Postgres sink creates under the same name."""
    created = View(declaration.replace("(3)", ""))
    return ColumnType(declaration, declaration, generate, created, document, sql)


def numeric(declaration: str, generate: Generator, sql: SqlView, carried: str = "nullif({}, 'NaN')") -> ColumnType:
    created = View("numeric", "{}::numeric")
    document = View("double", "{}::numeric", Decimal)
    return ColumnType(declaration, declaration, generate, created, document, sql, carried)


def json_type(declaration: str, generate: Generator, as_jsonb: str, sql: SqlView) -> ColumnType:
    document = View("object", as_jsonb, forms.parse_json)
    return ColumnType(declaration, declaration, generate, View("jsonb", as_jsonb), document, sql)


def bit_string(declaration: str, generate: Generator, carried: str = "{}") -> ColumnType:
    document = View("binary", "little_endian({})", forms.base64_bytes)
    sql = replace(BYTES, expression="little_endian({})")
    return ColumnType(declaration, declaration, generate, View("bit varying"), document, sql, carried)


_text = values.sometimes_long(values.text(40), values.long_text)
_json = values.sometimes_long(values.json_text, values.long_json)
_bytea = values.sometimes_long(values.bytea(0, 12), values.bytea(2500, 4000))
_flag = View("boolean", form=forms.boolean)
_timestamp = View("date", form=forms.iso_moment)
_time = View("keyword", form=forms.iso_time)
_bit_as_boolean = "({} = B'1')"
_moments = ("0044-03-15 12:00 BC", "2024-02-29 01:02:03.456789", "9999-12-31 00:00", "infinity")

SCALARS = [
    native("smallint", values.integer(16), View("long", form=Decimal), INTEGER),
    native("integer", values.integer(32), View("long", form=Decimal), INTEGER),
    native("bigint", values.integer(64), View("long", form=Decimal), BIGINT),
    replace(native("oid", values.one_of("0", "17", "4294967295"), View("long", form=Decimal), BIGINT), created=View("bigint")),
    native("real", values.real, View("double", form=forms.real), DOUBLE),
    native("double precision", values.double, View("double", form=forms.double), DOUBLE),
    native("boolean", values.one_of("t", "f"), _flag, BOOLEAN),
    numeric("numeric(10,2)", values.decimal(8, 2), sql_decimal(10, 2)),
    numeric("numeric(20,6)", values.with_extremes(values.decimal(14, 6), "NaN", "0.000001"), sql_decimal(20, 6)),
    numeric("numeric(38,0)", values.decimal(38, 0), sql_decimal(38, 0)),
    numeric("numeric(60,20)", values.decimal(40, 20), STRING),
    numeric("numeric", values.decimal(27, 20), sql_decimal(38, 10), "trim_scale({})"),
    numeric("money", values.decimal(16, 2), sql_decimal(38, 2), "{}"),
    numeric("price", values.decimal(6, 2), sql_decimal(8, 2), "{}"),
    string("text", _text),
    string("varchar(10)", values.text(10)),
    string("char(6)", values.text(6)),
    string("citext", values.text(20)),
    string("name", values.text(12)),
    string("label", values.text(30)),
    string("mood", values.one_of("sad", "so, so", 'Très "bien"')),
    replace(string("uuid", values.random_uuid, created="uuid"), sql=SqlView("STRING", "uuid")),
    string("xml", values.xml(values.sometimes_long(values.integer(32), values.long_text)), created="xml"),
    string("ltree", values.one_of("", "top", "top.science.astronomy")),
    string("tsvector", values.one_of("", "a fat cat", "'it''s':1A b:2,3"), created="tsvector"),
    string("inet", values.one_of("192.0.2.1", "192.0.2.1/24", "2001:db8::1", "::ffff:192.0.2.3/120")),
    string("cidr", values.one_of("192.0.2.0/24", "0.0.0.0/0", "2001:db8::/32")),
    string("macaddr", values.mac_address(6)),
    string("macaddr8", values.mac_address(8)),
    string("int4range", values.range_of("-2147483648", "0", "7", "2147483646")),
    string("int8range", values.range_of("-9223372036854775808", "5", "9223372036854775806")),
    string("numrange", values.range_of("-1.50", "0", "12345678901234567890.123")),
    string("daterange", values.range_of("0044-03-15 BC", "2024-02-29", "9999-12-31", "infinity")),
    string("tsrange", values.range_of(*_moments)),
    string("tstzrange", values.range_of(*_moments)),
    ColumnType("bytea", "bytea", _bytea, View("bytea"), View("binary", form=forms.base64_bytes), BYTES),
    ColumnType(
        "bit(1)",
        "bit(1)",
        values.bits(1, 1),
        View("boolean", _bit_as_boolean),
        replace(_flag, expression=_bit_as_boolean),
        replace(BOOLEAN, expression=_bit_as_boolean),
    ),
    bit_string("bit(10)", values.bits(10, 10)),
    bit_string("varbit", values.bits(0, 70), "without_leading_zeros({})"),
    native("date", values.date, _timestamp, DATE),
    native("time without time zone", values.time, _time, TIME),
    native("time(3) without time zone", values.time, _time, TIME),
    replace(
        native("time with time zone", values.timetz, View("text", form=forms.zoned_time), TIME),
        carried="({} AT TIME ZONE 'UTC')",
    ),
    native("timestamp without time zone", values.timestamp, _timestamp, TIMESTAMP),
    native("timestamp(3) without time zone", values.timestamp, _timestamp, TIMESTAMP),
    native(
        "timestamp with time zone",
        values.timestamptz,
        View("date", form=forms.zoned_timestamp),
        replace(TIMESTAMP, created_type="timestamp with time zone"),
    ),
    replace(
        native(
            "interval",
            values.interval,
            View("long", "microseconds({})", Decimal),
            replace(BIGINT, expression="microseconds({})"),
        ),
        carried="(microseconds({}) || ' microseconds')::interval",
    ),
    json_type("json", _json, "{}::jsonb", JSON),
    json_type("jsonb", _json, "{}", JSON),
    json_type("hstore", values.hstore(_text), "hstore_to_jsonb({})", replace(JSON, expression="compact_json({})")),
    native(
        "point",
        values.point,
        View("object", "point_struct({})", forms.parse_json),
        SqlView("STRUCT<`X` DOUBLE, `Y` DOUBLE, `WKB` BYTES, `SRID` INTEGER>", "jsonb", "point_struct({})", forms.sql_struct),
    ),
]
BY_NAME = {scalar.name: scalar for scalar in SCALARS}


def array_of(name: str, long: Generator | None = None) -> ColumnType:
    """A one-dimensional array; `long` generates the elements of arrays that are long enough to be TOASTed."""
    element = BY_NAME[name]
    generate = values.array(element.generate)
    if long is not None:
        generate = values.sometimes_long(generate, values.array(long, 700, 800))
    # SQL passes on the logical type of a column, but not that of an array's elements.
    plain = {view.type: view.created_type for view in (STRING, TIMESTAMP)}
    sql = replace(element.sql, created_type=plain.get(element.sql.type, element.sql.created_type))
    return replace(element, name=f"{name}[]", declaration=f"{name}[]", generate=generate, sql=sql, is_array=True)


ARRAYS = [
    array_of("integer", long=lambda random: str(random.getrandbits(31))),
    array_of("double precision", long=lambda random: repr(random.random())),
    *map(array_of, ["bigint", "boolean", "numeric(10,2)", "numeric", "text", "char(6)", "mood", "uuid", "bytea", "inet"]),
    *map(array_of, ["date", "time without time zone", "timestamp without time zone", "timestamp with time zone"]),
    *map(array_of, ["jsonb", "int4range", "interval", "money", "label"]),
]

_floats = View("double", "{}::real[]", lambda text: [forms.real(number) for number in text.strip("{}").split(",")])
PGVECTOR = [
    ColumnType(
        f"vector({dimensions})",
        f"vector({dimensions})",
        values.vector(dimensions),
        View("double precision[]", "{}::real[]"),
        _floats,
        SqlView("ARRAY<DOUBLE>", "double precision[]", _floats.expression, _floats.form),
    )
    for dimensions in (3, 768)
]


@dataclass(frozen=True)
class Widening:
    to: ColumnType
    changes_values: bool = False
    """Postgres sends no change events for ALTER TABLE, so the workload then updates every row."""


WIDENINGS = {
    "smallint": Widening(BY_NAME["integer"]),
    "integer": Widening(BY_NAME["bigint"]),
    "varchar(10)": Widening(BY_NAME["text"]),
    "real": Widening(BY_NAME["double precision"], changes_values=True),
    "numeric(10,2)": Widening(BY_NAME["numeric(20,6)"], changes_values=True),
    "timestamp(3) without time zone": Widening(BY_NAME["timestamp without time zone"]),
}

KEYS: dict[str, Callable[[int], str]] = {
    "integer": lambda number: str((number - 20) * 1_000_003),
    "bigint": lambda number: str(2**63 - 1 - number),
    "text": lambda number: f"{values.FRAGMENTS[number % len(values.FRAGMENTS)]}{number}",
    "char(6)": str,
    "uuid": lambda number: f"{number * 0x9E3779B97F4A7C15F39CC0605CEDC835 % 2**128:032x}",
    "numeric(10,2)": lambda number: str((number - 20) / 4),
    "bytea": lambda number: f"\\xfb{number:04x}",
    "date": lambda number: f"{1950 + number}-02-28",
    "timestamp without time zone": lambda number: f"1969-12-31 23:59:59.{number:03}",
    "timestamp with time zone": lambda number: f"2024-03-31 01:00:00.{number:03}+02",
}
"""For each type of key column, a function that returns distinct values for the numbers below 1000."""
