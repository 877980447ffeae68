"""Ordinary, NULL and extreme values of each type, as text."""

TEXTS = ["", "a", "Hello, wörld ß", " a b  ", "abcabc", "50%_\\", "b", "12", "a,b,,c"]
PATTERNS = ["", "a", "%b%", "_bc%", "(a|b)+", "^(.)(b)?", "[a-c]{2}", "\\s+", "\\d", "(l+)o, (w)", "a*", "\\mb", "[[:upper:]]", "(", "c$"]
DOCUMENTS = [
    '{"a": 1, "b": {"c": [1, 2.50, null]}, "aa": null, "a": 2}', '["a", "b", 1e2, [3], {"a": null}]', "{}", "[]", '"a"', "null", "1.0", "true",
    '{"é": "x\\n\\"", "b": 1}',
]  # fmt: skip
MOMENTS = [
    "2026-03-08 02:30:00", "2024-02-29 23:59:59.999999", "1969-12-31 12:00:00.5", "2021-01-03 00:00", "2026-11-01 05:30:00", "0001-01-01",
    "0044-03-15 BC", "9999-12-31 23:59:59", "infinity", "-infinity",
]  # fmt: skip
VALUES = {
    "bool": ["true", "false"],
    "int2": ["0", "1", "-3", "7", "32767", "-32768"],
    "int4": ["0", "1", "2", "3", "-1", "-2", "12", "100", "2147483647", "-2147483648"],
    "int8": ["0", "1", "-3", "20", "4294967296", "9223372036854775807", "-9223372036854775808"],
    "float4": ["0", "1.5", "-2.5", "0.1", "1234567.9", "3e38", "1e-38", "NaN", "Infinity"],
    "float8": ["0", "1", "0.5", "-2.5", "0.1", "12.75", "1e15", "1e308", "1e-308", "NaN", "Infinity", "-Infinity"],
    "numeric": ["0", "1", "2.50", "-2.5", "0.001", "10", "1234567.891", "123456789012345678901234567890123456789012.5", "NaN", "Infinity"],
    "text": TEXTS,
    "bpchar": ["", "ab  ", "a", "12 "],
    "varchar": ["", "ab  ", "12 "],
    "bytea": ["", "abc", "\\x00ff10", "\\xc3a9"],
    "uuid": ["00000000-0000-0000-0000-000000000000", "A0EEBC999C0B4EF8BB6D6BB9BD380A11"],
    "json": DOCUMENTS,
    "jsonb": DOCUMENTS,
    "date": ["2026-01-31", "2024-02-29", "1969-12-31", "2021-01-03", "0044-03-15 BC", "9999-12-31", "infinity", "-infinity"],
    "time": ["00:00", "12:34:56.789012", "23:59:59.999999", "24:00"],
    "timestamp": MOMENTS,
    "timestamptz": [*MOMENTS, "2026-06-01 10:00+05:30"],
    "interval": ["0", "1 day", "-1 mon 3 days", "1 year 2 mons 35 days 27:05:06.789", "15 minutes", "-00:00:00.000001", "36 hours", "170000 years"],
    "text[]": ["{}", "{a}", "{b,c,0}", "{b,c,-1}", "{a,NULL}", "{0}", '{"a b","",x,"\\""}', "{a,1,b,2}"],
    "int4[]": ["{}", "{1}", "{3,1,NULL,1}", "{1,2}"],
    "numeric[]": ["{1.0,2.50}", "{1}"],
}
FIELDS = [
    "microseconds", "milliseconds", "second", "minute", "hour", "day", "week", "month", "quarter", "year", "decade", "century", "millennium",
    "dow", "isodow", "doy", "isoyear", "epoch", "julian", "timezone", "timezone_hour",
]  # fmt: skip
ZONES = ["UTC", "America/New_York", "asia/kolkata", "+03", "PST", "CET", "Nowhere"]
NUMBER_FORMATS = ["999", "FM999G990D00", "0000.99", "S9,999,999.9", "999MI", "999PR", "FM9.99", "L99", "9.99EEEE", "RN", "999th", "99V9"]
TIME_FORMATS = [
    "YYYY-MM-DD HH24:MI:SS.US", "FMDay, FMDDth FMMonth YYYY BC", "Dy Mon YY HH12 am MS", 'IYYY-"W"IW-ID Q DDD WW W D', "J CC TZ OF SSSS", "MONTH DAY RM",
]  # fmt: skip
INPUT_FORMATS = ["YYYY-MM-DD", "DD Mon YYYY", "YYYYMMDD HH24:MI:SS.MS", "MM/DD/YY HH12:MI AM", "YYYY-MM-DD HH24:MI TZH"]
INPUTS = ["2026-03-08", "05 Dec 2000", "20260308 13:14:15.2", "2/29/24 12:05 am", "2026-02-30", "2026-03-08 10:00 -03"]
FLAGS = ["", "g", "i", "gi", "n"]


def text_values(name, position, parameters):
    """Returns the values for a `text` parameter, which depend on what the function expects there."""
    if name in ("extract", "date_part", "date_trunc", "timezone", "make_timestamptz"):
        return FIELDS if position == 0 and name != "timezone" else ZONES
    if name == "to_char":
        return TIME_FORMATS if parameters[0] in ("timestamp", "timestamptz", "interval") else NUMBER_FORMATS
    if name in ("to_date", "to_timestamp"):
        return INPUT_FORMATS if position else INPUTS
    if name in ("encode", "decode") and position:
        return ["hex", "base64", "escape"]
    if name.startswith("convert_") and position:
        return ["UTF8"]
    if name == "format" and not position:
        return ["%s and %s", "%L, %I", "%2$s %1$5s|%%", "%-4s|", "plain"]
    if name.startswith("regexp_") and position > 1:
        return ["", "X", "<\\1\\&>"] if name == "regexp_replace" and position == 2 else FLAGS
    is_pattern = position == 1 and (name.startswith("regexp_") or name == "substring" or "~" in name)
    return PATTERNS if is_pattern or (name.endswith("_escape") and not position) else TEXTS
