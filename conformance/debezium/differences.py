"""Compares records, and groups what differs."""

import collections
import difflib
import json
import re
from pathlib import Path

DOCUMENTATION = Path(__file__).resolve().parents[2] / "docs" / "compatibility.md"
ROW = r"value\.(schema\.fields|payload)\.(before|after)"
# What may differ: the words of docs/compatibility.md that say why, and where, as a pattern of `TOPIC OPERATION PATH`.
EXPLAINED = {
    "`source.version` is ours": r"\S+ \S+ value\.payload\.source\.version",
    "`txId` is null in rows of a snapshot": r"\S+ r value\.payload\.source\.txId",
    "`ts_ms`, `ts_us` and `ts_ns` of a record say when it was made": r"\S+ [rcudtmM] value\.payload\.ts_[mun]s",
    "rows of a snapshot have the time and the place of their own": r"\S+ r value\.payload\.source\.(ts_[mun]s|lsn|sequence)",
    "A logical message outside a transaction has the time at which it was read": r"\S+ M value\.payload\.source\.ts_[mun]s",
    "Arrays of `money`, `name`, `interval`, `varbit`, `xml`, `point` and of domains are there":
        rf"\S+lists \S+ {ROW}(\.fields)?\.(spans|names|moneys|xmls|points|domains)(\..+)?",
    "Arrays of `bit` are arrays": rf"\S+lists \S+ {ROW}(\.fields)?\.(flags|bits)(\..+)?",
    "`varbit(1)` is a boolean": rf"\S+public.bytes \S+ {ROW}(\.fields)?\.up_to_one(\..+)?",
    "Elements of arrays of enums may be null": rf"\S+lists \S+ {ROW}\.fields\.moods\.items\.optional",
    "`numeric` with a negative scale has that scale": rf"\S+numbers \S+ {ROW}(\.fields)?\.thousands(\.parameters\.scale)?",
    "Columns of type `name` have their values in changes too": r"\S+public.texts [cu] value\.payload\.after\.identifier",
    "`24:00:00` is hour 24 of a struct": r"structs\S+far_times \S+ value\.payload\.after\.clock",
    "A long value that did not change has the placeholder, whatever its type":
        r"(\S+public.long_values [cu] value\.payload\.after\.(ratios|smalls)"
        r"|(texts|doubles|structs)\.public\.long_values [cu] value\.payload\.after\.days"
        r"|(doubles|micros)\.public\.long_values [cu] value\.payload\.after\.bytes)",
    "A column of the key that `column.include.list` leaves out has its default there":
        r"included\.public\.evolving \S+ key\.schema\.fields\.renamed\.(default|optional)",
    "The server sends also what `skipped.operations` leaves out, and `source.sequence` counts it":
        r"nanos\.\S+ \S+ value\.payload\.source\.sequence",
}
# The words for `hstore`, whose texts have to have the same pairs.
PAIRS = "`hstore` as JSON has its keys in alphabetical order"
# The words for the end of a transaction, which has to have the same counts.
COUNTS = "The end of a transaction names its tables in alphabetical order"
SHOWN = 3


def explanation():
    """The pattern of what may differ. Ends the run if the documentation does not have the words for it."""
    documentation = " ".join(DOCUMENTATION.read_text(encoding="utf-8").split())
    missing = [words for words in [*EXPLAINED, PAIRS, COUNTS] if words not in documentation]
    if missing:
        raise SystemExit(f"{DOCUMENTATION} does not say: {'; '.join(missing)}")
    return re.compile("|".join(f"(?:{pattern})" for pattern in EXPLAINED.values()))


def fields(schema):
    """A schema with its fields by their names, so that a difference has one."""
    if isinstance(schema, dict) and "fields" in schema:
        return schema | {"fields": {field["field"]: fields(field) for field in schema["fields"]}}
    return schema


def differing(theirs, ours, path):
    """The places at which two values differ, with what is there."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in theirs.keys() | ours.keys():
            yield from differing(theirs.get(key, "(missing)"), ours.get(key, "(missing)"), f"{path}.{key}")
        their_order, our_order = [key for key in theirs if key in ours], [key for key in ours if key in theirs]
        if path.endswith(".fields") and their_order != our_order:
            yield f"{path} (order)", their_order, our_order
    elif theirs != ours or type(theirs) is not type(ours):
        yield path, theirs, ours


def have_same_pairs(path, theirs, ours):
    """Says whether both are texts of `hstore` with the same pairs."""
    if not re.fullmatch(r"value\.payload\.(before|after)\.pairs", path):
        return False
    try:
        return json.loads(theirs) == json.loads(ours)
    except (TypeError, ValueError):
        return False


def counts(tables):
    """The changes of each table of a transaction. Debezium's name for logical messages ends with a number that is never the same."""
    sums = collections.Counter()
    for table in tables:
        name = re.sub(r".+\$LogicalDecodingMessageId@.+", "LOGICAL_DECODING_MESSAGE", table["data_collection"])
        sums[name] += table["event_count"]
    return sums


def have_same_counts(path, theirs, ours):
    """Says whether both are the tables of a transaction with the same changes."""
    are_tables = path == "value.payload.data_collections" and isinstance(theirs, list) and isinstance(ours, list)
    return are_tables and counts(theirs) == counts(ours)


def readable(record):
    """A record whose schemas have their fields by name."""
    parts = {}
    for part in ("key", "value"):
        datum = record[part]
        parts[part] = datum and {"schema": fields(datum["schema"]), "payload": datum["payload"]}
    return parts | {"headers": dict(record["headers"])}


def operation(record):
    """The letter of what happened: `M` for a message outside a transaction, `-` for records that have none."""
    payload = (record["value"] or {}).get("payload") or {}
    letter = payload.get("op", "-")
    return "M" if letter == "m" and payload["source"]["txId"] is None else letter


def identity(record):
    """What tells a record from the others of its topic."""
    payload = (record["value"] or {}).get("payload") or {}
    return str(((record["key"] or {}).get("payload"), payload.get("op"), payload.get("status")))


class Differences:
    """What was compared and what differs, by topic and place."""

    def __init__(self):
        self.explained = explanation()
        self.records = 0
        self.found = collections.defaultdict(list)

    def compare(self, topic, theirs, ours):
        """Compares the records of a topic in order."""
        self.records += len(theirs)
        pairs = difflib.SequenceMatcher(None, list(map(identity, theirs)), list(map(identity, ours)), autojunk=False)
        for kind, start, end, our_start, our_end in pairs.get_opcodes():
            if kind == "equal":
                for their, our in zip(theirs[start:end], ours[our_start:our_end]):
                    self.compare_records(topic, readable(their), readable(our))
                continue
            for record in theirs[start:end]:
                self.found[topic, "record", "only Debezium has it"].append((identity(record), ""))
            for record in ours[our_start:our_end]:
                self.found[topic, "record", "only Tidemill has it"].append(("", identity(record)))

    def compare_records(self, topic, theirs, ours):
        """Compares two records but for what is explained."""
        place = f"{topic} {operation(theirs)}"
        for path, their, our in differing(theirs, ours, ""):
            path = path.removeprefix(".")
            if self.explained.fullmatch(f"{place} {path}"):
                continue
            if have_same_pairs(path, their, our) or have_same_counts(path, their, our):
                continue
            self.found[topic, path, ""].append((their, our))

    def __str__(self):
        lines = []
        for (topic, path, what), values in self.found.items():
            lines.append(f"{topic}: {path} {what} ({len(values)} times)")
            for their, our in values[:SHOWN]:
                lines.append(f"    Debezium {str(their)[:300]}")
                lines.append(f"    Tidemill {str(our)[:300]}")
        count = sum(map(len, self.found.values()))
        return "\n".join([*lines, f"{self.records} events, {count} unexplained differences"])
