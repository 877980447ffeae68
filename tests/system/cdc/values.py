"""Random values in Postgres' input syntax, with a bias towards the extremes of each type."""

import json
import math
import struct
import uuid
from collections.abc import Callable
from random import Random

Generator = Callable[[Random], str]

FRAGMENTS = [*"abcXYZ019 ,;:'\"\\/{}[]()<>&%_=\t\n\r\x01", "é", "ß", "订单", "😀", "\u2028", "NULL", "null", "\\N", "\\."]
DISTANT_DATES = ["9999-12-31", "10000-01-01", "20245-06-07", "0001-01-01", "0001-12-31 BC", "0044-03-15 BC", "4713-01-02 BC"]


def one_of(*texts: str) -> Generator:
    return lambda random: random.choice(texts)


def with_extremes(usual: Generator, *extremes: str) -> Generator:
    return lambda random: random.choice(extremes) if random.random() < 0.3 else usual(random)


def sometimes_long(usual: Generator, long: Generator) -> Generator:
    """The long values are incompressible and exceed 2 KB, so Postgres stores them out of line (TOAST)."""
    return lambda random: long(random) if random.random() < 0.15 else usual(random)


def quoted(text: str) -> str:
    """Quotes an element of an array or an hstore."""
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def integer(bits: int) -> Generator:
    limit = 1 << (bits - 1)

    def usual(random: Random) -> str:
        return str(random.randrange(-limit, limit) >> random.randrange(bits))

    return with_extremes(usual, "0", str(-limit), str(limit - 1))


def decimal(whole_digits: int, scale: int) -> Generator:
    def usual(random: Random) -> str:
        whole = random.randrange(10 ** random.randint(0, whole_digits))
        fraction = "".join(random.choices("0123456789", k=random.randint(0, scale)))
        return f"{random.choice(['', '-'])}{whole}.{fraction}"

    largest = f"{'9' * whole_digits}.{'9' * scale}"
    return with_extremes(usual, "0", largest, f"-{largest}")


def _real(random: Random) -> str:
    # With more digits or above 2^24, a real may have two shortest decimal forms, which SQL reads as different doubles.
    return f"{random.uniform(-1, 1) * 10 ** random.randint(-20, 7):.5e}"


def _double(random: Random) -> str:
    (number,) = struct.unpack("d", random.randbytes(8))
    return repr(number if math.isfinite(number) and random.random() < 0.5 else random.uniform(-1e6, 1e6))


NON_FINITE = ("NaN", "Infinity", "-Infinity")
real = with_extremes(_real, *NON_FINITE, "0", "-0", "3.4028235e38", "1.1754944e-38")
double = with_extremes(_double, *NON_FINITE, "0", "-0", "1.7976931348623157e308", "5e-324")


def text(max_length: int) -> Generator:
    return lambda random: "".join(random.choices(FRAGMENTS, k=random.randint(0, 12)))[:max_length]


def long_text(random: Random) -> str:
    return random.randbytes(random.randint(1500, 3000)).hex()


def bytea(min_length: int, max_length: int) -> Generator:
    return lambda random: "\\x" + random.randbytes(random.randint(min_length, max_length)).hex()


def bits(min_length: int, max_length: int) -> Generator:
    return lambda random: "".join(random.choices("01", k=random.randint(min_length, max_length)))


def _day(random: Random) -> str:
    return f"{random.randint(1500, 2200)}-{random.randint(1, 12):02}-{random.randint(1, 28):02}"


def _clock(random: Random) -> str:
    fraction = random.choice([0, random.randrange(1000) * 1000, random.randrange(1_000_000)])
    return f"{random.randrange(24):02}:{random.randrange(60):02}:{random.randrange(60):02}.{fraction:06}"


def _offset(random: Random) -> str:
    return random.choice(["+00", "+05:30", "-08", "+14", "-03:30"])


def timestamp(random: Random) -> str:
    if random.random() < 0.1:
        return random.choice(["infinity", "-infinity", "9999-12-31 23:59:59.999999", "1969-12-31 23:59:59.999999"])
    day, _, era = (random.choice(DISTANT_DATES) if random.random() < 0.2 else _day(random)).partition(" ")
    return f"{day} {_clock(random)} {era}".strip()


def timestamptz(random: Random) -> str:
    local = timestamp(random)
    return local if local.endswith("infinity") else f"{local} {_offset(random)}"


def interval(random: Random) -> str:
    parts = [f"{random.randint(-40, 40)} {unit}" for unit in ("years", "months", "days") if random.random() < 0.4]
    return " ".join([*parts, random.choice("+-") + _clock(random)])


date = with_extremes(_day, *DISTANT_DATES, "1970-01-01", "5874897-12-31", "infinity", "-infinity")
time = with_extremes(_clock, "00:00:00", "23:59:59.999999", "24:00:00")
timetz = with_extremes(lambda random: _clock(random) + _offset(random), "00:00:00+14", "23:59:59.999999-12")


def random_uuid(random: Random) -> str:
    return str(uuid.UUID(bytes=random.randbytes(16)))


def json_text(random: Random, depth: int = 2) -> str:
    kind = random.randrange(6 if depth else 4)
    if kind == 0:
        return random.choice(["true", "false", "null", "1e3"])
    if kind == 1:
        return random.choice([integer(64)(random), "12345678901234567890.123456789", "0.10"])
    if kind < 4:
        return json.dumps(text(20)(random), ensure_ascii=kind == 2)
    members = [json_text(random, depth - 1) for _ in range(random.randint(0, 3))]
    if kind == 4:
        return "[" + ",\n ".join(members) + "]"
    names = random.sample(["a", "b", "a.b", "", "é", "schema", "payload"], len(members))
    return "{" + ", ".join(f'"{name}" : {member}' for name, member in zip(names, members, strict=True)) + "}"


def long_json(random: Random) -> str:
    return f'{{"text": "{long_text(random)}", "exact": 12345678901234567890.123456789, "more": {json_text(random)}}}'


def xml(content: Generator) -> Generator:
    return lambda random: f'<a b="{random.randrange(100)}">é &amp; {content(random)}</a>'


def hstore(value: Generator) -> Generator:
    def generate(random: Random) -> str:
        keys = [quoted(text(8)(random)) for _ in range(random.randint(0, 3))]
        return ",".join(f"{key}=>{'NULL' if random.random() < 0.2 else quoted(value(random))}" for key in keys)

    return generate


def point(random: Random) -> str:
    return f"({random.uniform(-180, 180)!r},{random.choice([0, 1e-7, random.uniform(-90, 90)])!r})"


def mac_address(length: int) -> Generator:
    return lambda random: random.randbytes(length).hex(":")


def range_of(*ascending_bounds: str) -> Generator:
    def generate(random: Random) -> str:
        lower, upper = sorted(random.sample(range(len(ascending_bounds) + 2), 2))
        bounds = ["", *map(quoted, ascending_bounds), ""]
        return f"{random.choice('[(')}{bounds[lower]},{bounds[upper]}{random.choice('])')}"

    return with_extremes(generate, "empty")


def array(element: Generator, min_length: int = 0, max_length: int = 4) -> Generator:
    def generate(random: Random) -> str:
        length = random.randint(min_length, max_length)
        return "{" + ",".join("NULL" if random.random() < 0.1 else quoted(element(random)) for _ in range(length)) + "}"

    return generate


def vector(dimensions: int) -> Generator:
    return lambda random: str([random.randint(-9999, 9999) / 100 for _ in range(dimensions)])
