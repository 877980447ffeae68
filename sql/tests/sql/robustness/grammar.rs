//! Generates random queries with nested DOUBLE, STRING and BOOLEAN expressions.

use tidemill_environment::{Random, SeededRandom};

use super::mutation::one_of;

/// The maximum nesting depth of an expression.
const MAX_DEPTH: u64 = 6;

const WINDOWS: [&str; 4] = [
    "",
    "WINDOW TUMBLING (SIZE 1 HOUR)",
    "WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 5 MINUTES, GRACE PERIOD 1 DAY)",
    "WINDOW SESSION (30 SECONDS)",
];
const JOINS: [&str; 4] = [
    "LEFT JOIN depots d ON p.id = d.id",
    "JOIN depots d ON p.note = d.id",
    "JOIN scans s WITHIN 1 HOUR ON p.id = s.parcel",
    "FULL OUTER JOIN scans s WITHIN (1 HOUR, 2 HOURS) GRACE PERIOD 1 DAY ON p.id = s.parcel",
];

/// Returns a random statement.
pub(super) fn statement(random: &mut SeededRandom) -> String {
    let [number, other] = [number(0, random), number(0, random)];
    let text = text(0, random);
    let condition = condition(0, random);
    match random.below(6) {
        0 | 1 => format!(
            "CREATE STREAM o AS SELECT id, {number} AS n, {text} AS t, {condition} AS b FROM parcels WHERE {condition};"
        ),
        2 => format!(
            "CREATE STREAM o AS SELECT {text} AS k, {number} AS n FROM parcels WHERE {condition} PARTITION BY {text};"
        ),
        3 => {
            let window = one_of(&WINDOWS, random);
            format!(
                "CREATE TABLE o AS SELECT {text} AS k, COUNT(*) AS n, SUM({number}) AS total, MAX({other}) AS most FROM parcels {window} \
                 WHERE {condition} GROUP BY {text} HAVING SUM({number}) > 3;"
            )
        }
        4 => {
            let join = one_of(&JOINS, random);
            format!(
                "CREATE STREAM o AS SELECT *, {number} AS n, {text} AS t FROM parcels p {join} WHERE {condition};"
            )
        }
        _ => format!(
            "CREATE TABLE o AS SELECT id, LEN(city) + capacity AS n FROM depots WHERE capacity > {};",
            random.below(99)
        ),
    }
}

/// Returns an expression of type DOUBLE.
fn number(depth: u64, random: &mut SeededRandom) -> String {
    if random.below(MAX_DEPTH) < depth {
        return one_of(&["weight", "1.5E0", "CAST(pieces AS DOUBLE)", "CAST(price AS DOUBLE)"], random)
            .to_owned();
    }
    let deeper = depth + 1;
    match random.below(7) {
        0 => {
            let operator = one_of(&["+", "-", "*", "/", "%"], random);
            format!("({} {operator} {})", number(deeper, random), number(deeper, random))
        }
        1 => format!("ABS({})", number(deeper, random)),
        2 => format!("-{}", number(deeper, random)).replace("--", "- -"),
        3 => format!("CAST(LEN({}) AS DOUBLE)", text(deeper, random)),
        4 => {
            let then = number(deeper, random);
            let otherwise = number(deeper, random);
            format!("(CASE WHEN {} THEN {then} ELSE {otherwise} END)", condition(deeper, random))
        }
        5 => format!("COALESCE({}, {})", number(deeper, random), number(deeper, random)),
        _ => format!("ARRAY[{}, {}][1]", number(deeper, random), number(deeper, random)),
    }
}

/// Returns an expression of type STRING.
fn text(depth: u64, random: &mut SeededRandom) -> String {
    if random.below(MAX_DEPTH) < depth {
        return one_of(&["note", "'it''s'", "sender->city", "stops[1]"], random).to_owned();
    }
    let deeper = depth + 1;
    match random.below(6) {
        0 => format!("({} || {})", text(deeper, random), text(deeper, random)),
        1 => format!("UCASE({})", text(deeper, random)),
        2 => format!("SUBSTRING({}, 1, 3)", text(deeper, random)),
        3 => format!("CAST({} AS STRING)", number(deeper, random)),
        4 => format!("STRUCT(a := {}, b := {})->a", text(deeper, random), number(deeper, random)),
        _ => format!("MAP('a' := {})['a']", text(deeper, random)),
    }
}

/// Returns an expression of type BOOLEAN.
fn condition(depth: u64, random: &mut SeededRandom) -> String {
    if random.below(MAX_DEPTH) < depth {
        return one_of(&["fragile", "(note IS NULL)", "(pieces > 3)"], random).to_owned();
    }
    let deeper = depth + 1;
    match random.below(6) {
        0 => {
            let operator = one_of(&["AND", "OR"], random);
            format!("({} {operator} {})", condition(deeper, random), condition(deeper, random))
        }
        1 => format!("(NOT {})", condition(deeper, random)),
        2 => {
            let operator = one_of(&["=", "<>", "<", ">=", "IS DISTINCT FROM"], random);
            format!("({} {operator} {})", number(deeper, random), number(deeper, random))
        }
        3 => format!("({} LIKE {})", text(deeper, random), text(deeper, random)),
        4 => format!("({} IN ('a', {}))", text(deeper, random), text(deeper, random)),
        _ => format!("({} BETWEEN {} AND 9E9)", number(deeper, random), number(deeper, random)),
    }
}
