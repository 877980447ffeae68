//! Tests that expressions parse and print as in ksqlDB.

use super::{MAX_DEPTH, MAX_NESTING};
use crate::ast::{Expression, ExpressionKind};
use crate::parser::cursor::Parser;
use crate::parser::error::ParseError;

fn expression(text: &str) -> Result<Expression, ParseError> {
    let mut parser = Parser::new(text, &|_| None);
    let expression = parser.expression()?;
    if parser.is_after(0, "") || parser.span_from(0).end == text.len() {
        return Ok(expression);
    }
    Err(parser.unexpected(&[]))
}

fn printed(text: &str) -> String {
    expression(text).unwrap_or_else(|error| panic!("{error}")).to_string()
}

#[test]
fn operator_precedence_matches_ksqldb() {
    let texts = [
        ("a or b and not c = 1", "(A OR (B AND (NOT (C = 1))))"),
        ("a and b or c and d", "((A AND B) OR (C AND D))"),
        ("a - b - c * d % e", "((A - B) - ((C * D) % E))"),
        ("-a * +b", "(-A * +B)"),
        ("a || b + 1", "CONCAT(A, (B + 1))"),
        ("(a + b) * c", "((A + B) * C)"),
        ("a -5", "(A - 5)"),
        ("- -5 + -x", "(- -5 + -X)"),
        ("a + 1 between b and c * 2 and d", "(((A + 1) BETWEEN B AND (C * 2)) AND D)"),
        ("not a is null and b is not null", "((NOT (A IS NULL)) AND (B IS NOT NULL))"),
        ("a not in (1, 'b''c') or a in (2)", "((NOT (A IN (1, 'b''c'))) OR (A IN (2)))"),
        ("a not like 'x!%' escape '!'", "(NOT (A LIKE 'x!%' ESCAPE '!'))"),
        ("a is distinct from b + 1", "(A IS DISTINCT FROM (B + 1))"),
        ("a != 1 and b <> c", "((A <> 1) AND (B <> C))"),
    ];
    for (text, expected) in texts {
        assert_eq!(printed(text), expected, "{text}");
        assert_eq!(printed(&expression(text).unwrap().sql()), expected, "printed SQL must round-trip");
    }
}

#[test]
fn all_expression_forms_parse() {
    let texts = [
        ("s.a->b->`c`[1]['x']", "S.A->B->c[1]['x']"),
        ("count(*) + count()", "(COUNT(*) + COUNT(*))"),
        ("ARRAY[1, a[2]]", "ARRAY[1, A[2]]"),
        ("MAP('k' := 1, 'l' := ARRAY[])", "MAP('k':=1, 'l':=ARRAY[])"),
        ("STRUCT(f := 1, \"g\" := null)", "STRUCT(F:=1, g:=null)"),
        (
            "cast(a as struct<x decimal(4, 2), y int array>)",
            "CAST(A AS STRUCT<X DECIMAL(4, 2), Y ARRAY<INTEGER>>)",
        ),
        ("case when a then 1 else 2 end", "(CASE WHEN A THEN 1 ELSE 2 END)"),
        ("case a when 1 then 'x' when 2 then 'y' end", "(CASE A WHEN 1 THEN 'x' WHEN 2 THEN 'y' END)"),
        ("reduce(a, 0, (s, x) => s + x + b)", "REDUCE(A, 0, (S, X) => ((S + X) + B))"),
        ("timestampadd(DAYS, 1, day)", "TIMESTAMPADD(DAYS, 1, DAY)"),
        ("array + map + 1.50 + 1e3 + 0.25E0", "((((ARRAY + MAP) + 1.50) + 1E3) + 2.5E-1)"),
        ("3000000000 + -2147483648", "(3000000000 + -2147483648)"),
    ];
    for (text, expected) in texts {
        assert_eq!(printed(text), expected, "{text}");
    }
    let names = expression("`a b` + `FROM` + x->`y`").unwrap();
    assert_eq!(
        (names.to_string(), names.sql()),
        ("((a b + FROM) + X->y)".into(), "((`a b` + `FROM`) + X->`y`)".into())
    );
}

#[test]
fn lambda_parameters_are_not_columns() {
    let call = expression("transform(a, x => x + y)").unwrap();
    let ExpressionKind::Call { arguments, .. } = call.kind else { panic!("it is a call") };
    let ExpressionKind::Lambda { body, .. } = &arguments[1].kind else { panic!("it is a lambda") };
    let ExpressionKind::Arithmetic { left, right, .. } = &body.kind else { panic!("it is a sum") };
    assert_eq!(left.kind, ExpressionKind::LambdaParameter("X".into()));
    assert_eq!(right.kind, ExpressionKind::Column { source: None, name: "Y".into() });
}

#[test]
fn invalid_expressions_are_rejected() {
    for text in [
        "",
        "a = b = c",
        "a is null = b",
        "a in ()",
        "(a",
        "a +",
        "case end",
        "cast(a as null)",
        "a b",
        "from",
        "99999999999999999999",
    ] {
        assert!(expression(text).is_err(), "{text}");
    }
}

#[test]
fn no_nesting_is_deep_enough_to_overflow_the_stack() {
    let server_thread = std::thread::Builder::new().stack_size(tidemill_streams::THREAD_STACK_BYTES);
    server_thread.spawn(parse_deep_expressions).unwrap().join().unwrap();
}

fn parse_deep_expressions() {
    let deep = [
        format!("{}1{}", "(".repeat(100_000), ")".repeat(100_000)),
        format!("a{}", " + a".repeat(100_000)),
        format!("a{}", "[1]".repeat(100_000)),
        "NOT ".repeat(100_000),
        "- ".repeat(100_000),
        format!("{}1{}", "ARRAY[".repeat(150), " + 1".repeat(300) + &"]".repeat(150)),
        format!("CAST(a AS {}INT", "ARRAY<".repeat(100_000)),
        format!("CAST(a AS INT{}", " ARRAY".repeat(100_000)),
        "f(x => ".repeat(100_000),
        "CASE WHEN ".repeat(100_000),
    ];
    for text in deep {
        let error = expression(&text).unwrap_err();
        assert!(error.message.contains("Statement is too large to parse"), "{}", error.message);
    }
    let longest = MAX_DEPTH as usize - 2;
    let most = MAX_NESTING as usize - 2;
    assert!(expression(&format!("a{}", " + a".repeat(longest))).unwrap().to_string().len() > longest);
    assert!(expression(&format!("{}1{}", "(".repeat(most), ")".repeat(most))).is_ok());
}

#[test]
fn printed_sql_parses_to_the_same_expression() {
    let texts = [
        "-f('a--b')",
        "-(5)",
        "(-a)[1]",
        "(+a)->b",
        "1.",
        "a like b escape ''''",
        "f(a, `x y` => `x y`)",
        "`MAP`(a)",
        "`STRUCT`(a)",
        "(array)[1]",
        "(s.array)[1]",
    ];
    let differs = |text: &&str| {
        let parsed = expression(text).unwrap();
        expression(&parsed.sql()) != Ok(parsed)
    };
    assert_eq!(texts.into_iter().filter(differs).collect::<Vec<_>>(), [""; 0]);
}
