"""Converts Postgres' output text to the JSON value that a search document or a SQL result must have."""

import base64
import json
import re
from collections.abc import Callable
from decimal import Decimal
from typing import Any

Form = Callable[[str], Any]

_MOMENT = re.compile(r"(\d+)(-\d\d-\d\d)(?: ([\d:.]+)(?:\+00)?)?( BC)?")


def parse_json(text: str | bytes) -> Any:
    """Parses JSON without rounding its numbers."""
    return json.loads(text, parse_float=Decimal, parse_int=Decimal)


def canonical(value: Any) -> str:
    """Returns JSON text that is equal only for equal values. Key order and the notation of a number do not count."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(name)}:{canonical(value[name])}" for name in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(canonical, value)) + "]"
    if isinstance(value, Decimal):
        digits = f"{value:f}"
        return digits.rstrip("0").rstrip(".") if "." in digits else digits
    return json.dumps(value, ensure_ascii=False)


def boolean(text: str) -> bool:
    return {"t": True, "f": False}[text]


def real(text: str) -> Decimal | str:
    """JSON has no number for NaN or an infinity, so these are strings."""
    return Decimal(text) if Decimal(text).is_finite() else text


def double(text: str) -> Decimal | str:
    return Decimal(repr(float(text))) if Decimal(text).is_finite() else text


def with_normal_doubles(value: Any) -> Any:
    """Writes JSON numbers as `double` does, because different digits can denote the same double."""
    if isinstance(value, list):
        return [with_normal_doubles(element) for element in value]
    return double(str(value)) if isinstance(value, Decimal) else value


def base64_bytes(text: str) -> str:
    return base64.b64encode(bytes.fromhex(text.removeprefix("\\x"))).decode()


def sql_struct(text: str) -> dict[str, Any]:
    return {name.upper(): value for name, value in parse_json(text).items()}


def _with_fraction(clock: str, digits: int | None) -> str:
    """Pads the fraction of a second to `digits`, or else to a multiple of three digits."""
    whole, _, fraction = clock.partition(".")
    fraction = fraction.ljust(-(-len(fraction) // 3) * 3 if digits is None else digits, "0")
    return f"{whole}.{fraction}" if fraction else whole


def iso_time(text: str) -> str:
    return _with_fraction(text, None)


def iso_moment(text: str, digits: int | None = None, zone: str = "Z") -> str:
    """Returns a date or a UTC timestamp in ISO 8601, where 1 BC is the year 0."""
    match = _MOMENT.fullmatch(text)
    if match is None:
        return {"infinity": text, "-infinity": text}[text]
    year = 1 - int(match[1]) if match[4] else int(match[1])
    date = (f"{year:04}" if 0 <= year <= 9999 else f"{year:+05}") + match[2]
    return f"{date}T{_with_fraction(match[3], digits)}{zone}" if match[3] else date


def zoned_timestamp(text: str) -> str:
    return iso_moment(text, digits=6)


def zoned_time(text: str) -> str:
    return text.removesuffix("+00") + "Z"


def sql_timestamp(text: str) -> str:
    return iso_moment(text, digits=3, zone="")


def sql_time(text: str) -> str:
    """Like ksqlDB, the REST API omits the fraction, and seconds that are zero."""
    return text[:8].removesuffix(":00")
