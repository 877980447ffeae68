//! The preset sink deletes a row that collides in a unique index only if the source cannot have both rows.

use serde_json::json;
use tidemill_testkit::wait_until;

use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

const TYPES: &str =
    "CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext; CREATE DOMAIN name_text AS varchar(9);
    CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);";

/// Returns the statements that create the table `t` with a unique index on its column `email`.
fn table(kind: &str, index_options: &str) -> String {
    format!(
        "{TYPES} CREATE TABLE t (id int PRIMARY KEY, email {kind}); CREATE UNIQUE INDEX ON t (email {index_options});"
    )
}

fn start(source_table: &str, target_table: &str) -> DatabaseCopy {
    let source_sql = format!("{source_table} INSERT INTO t VALUES (1, 'ada')");
    let copy = DatabaseCopy::start(&source_sql, target_table, &json!({}));
    copy.wait_until_equal(&["t"]);
    copy
}

/// Inserts the row 2. Returns the IDs of the copy once the sink has written or reported it.
fn ids_after_an_insert(copy: &DatabaseCopy, email: &str) -> String {
    let Source { server, connect } = &copy.0;
    server.query(&format!("INSERT INTO t VALUES (2, '{email}')"));
    let ids = || server.psql_in("copy", "SELECT id FROM t ORDER BY id").unwrap();
    wait_until("the row is written or reported", || {
        ids().contains('2') || connect.warnings("copy").concat().contains("violates unique constraint")
    });
    ids()
}

#[test]
fn rows_that_the_operator_class_of_an_index_tells_apart_are_both_kept() {
    let table = table("ext.citext", "text_ops");
    assert_eq!(ids_after_an_insert(&start(&table, &table), "ADA"), "1\n2\n");
}

#[test]
fn rows_that_the_collation_of_an_index_tells_apart_are_both_kept() {
    let table = table("text COLLATE caseless", "COLLATE \"C\"");
    assert_eq!(ids_after_an_insert(&start(&table, &table), "ADA"), "1\n2\n");
}

#[test]
fn a_target_that_alone_ignores_case_reports_the_collision() {
    for (source_table, target_table) in [
        (table("text", ""), table("ext.citext", "")),
        (table("name_text", ""), table("varchar(9) COLLATE caseless", "")),
        (table("ext.citext", "text_ops"), table("ext.citext", "")),
    ] {
        let copy = start(&source_table, &target_table);
        assert_eq!(ids_after_an_insert(&copy, "ADA"), "1\n", "{source_table}");
    }
}

#[test]
fn a_stale_row_is_deleted_if_the_source_cannot_have_its_value_twice() {
    for (table, stale_value) in [
        (table("ext.citext", ""), "BOB"),
        (table("text COLLATE caseless", ""), "bob"),
        (table("name_text", "varchar_pattern_ops"), "bob"),
        (table("char(5)", ""), "bob"),
    ] {
        let copy = start(&table, &table);
        let server = &copy.0.server;
        server.psql_in("copy", &format!("INSERT INTO t VALUES (9, '{stale_value}')")).unwrap();
        server.query("INSERT INTO t VALUES (2, 'bob')");
        copy.wait_until_equal(&["t"]);
    }
}

#[test]
fn a_target_whose_type_merges_different_strings_reports_the_collision() {
    for (kind, first, second) in [("char(5)", "ab   ", "ab"), ("int", "7", "007")] {
        let source_sql = format!("{} INSERT INTO t VALUES (1, '{first}')", table("text", ""));
        let copy = DatabaseCopy::start(&source_sql, &table(kind, ""), &json!({}));
        copy.wait_for_rows("SELECT id FROM t", "1\n");
        assert_eq!(ids_after_an_insert(&copy, second), "1\n", "{kind}");
    }
}

#[test]
fn a_key_whose_index_tells_equal_values_apart_is_reported() {
    let source_sql = format!(
        "{TYPES} CREATE TABLE by_class (e ext.citext NOT NULL); CREATE UNIQUE INDEX ON by_class (e text_ops);
         CREATE TABLE by_collation (e text COLLATE caseless NOT NULL); CREATE UNIQUE INDEX ON by_collation (e COLLATE \"C\");
         CREATE TABLE healthy (e name_text NOT NULL); CREATE UNIQUE INDEX ON healthy (e COLLATE \"C\" text_pattern_ops);
         CREATE TABLE caseless_key (e text COLLATE caseless PRIMARY KEY)"
    );
    let copy = DatabaseCopy::start(&source_sql, TYPES, &json!({}));
    let warnings = || copy.0.connect.warnings("db").concat();
    wait_until("both tables are reported", || {
        ["by_class", "by_collation"].iter().all(|table| warnings().contains(table))
    });
    assert!(warnings().contains("Give the table a primary key"), "{}", warnings());
    assert!(!warnings().contains("healthy") && !warnings().contains("caseless_key"), "{}", warnings());
    copy.0
        .server
        .query("ALTER TABLE by_class ADD PRIMARY KEY (e); ALTER TABLE by_collation ADD PRIMARY KEY (e)");
    copy.wait_until_equal(&[]);
}

/// Each table with the type of its column `email`, and the definition of its unique index.
const SPECIAL_INDEXES: [(&str, &str, &str); 8] = [
    ("lowered", "varchar(9)", "(lower(email))"),
    ("partial", "text", "(email) WHERE email <> 'spare'"),
    ("both_kinds", "text", "(length(email), ext.fold(email)) INCLUDE (n) WHERE id > 0 AND n IS NOT NULL"),
    ("collated", "text COLLATE caseless", "(email)"),
    ("recollated", "text", "(email COLLATE caseless)"),
    ("by_class", "ext.citext", "(email text_ops)"),
    ("partial_citext", "ext.citext", "(email) WHERE n >= 0"),
    ("parted", "text", "(part, lower(email))"),
];

#[test]
fn a_topic_is_read_again_through_partial_and_expression_indexes() {
    let mut schema =
        format!("{TYPES} CREATE FUNCTION ext.fold(text) RETURNS text IMMUTABLE RETURN lower($1);");
    for (table, kind, index) in SPECIAL_INDEXES {
        let columns =
            format!("id int, email {kind}, n int DEFAULT 0, part int DEFAULT 0, PRIMARY KEY (id, part)");
        schema += &match table {
            "parted" => format!(
                "CREATE TABLE parted ({columns}) PARTITION BY LIST (part); CREATE TABLE part PARTITION OF parted DEFAULT;"
            ),
            _ => format!("CREATE TABLE {table} ({columns});"),
        };
        schema += &format!("CREATE UNIQUE INDEX ON {table} {index};");
    }
    let tables = SPECIAL_INDEXES.map(|(table, ..)| table);
    let for_each_table = |sql: &str| tables.map(|table| sql.replace("$T", table)).join(";");
    let rows = for_each_table("INSERT INTO $T VALUES (1, 'ada'), (2, 'bob'), (3, 'eve')");
    let copy = DatabaseCopy::start(&format!("{schema} {rows}"), &schema, &json!({}));
    copy.wait_until_equal(&tables);
    let Source { server, connect } = &copy.0;
    for change in [
        "DELETE FROM $T WHERE id = 1; INSERT INTO $T VALUES (4, 'Ada')",
        "ALTER TABLE $T RENAME email TO mail",
        "UPDATE $T SET mail = 'spare' WHERE id = 2; UPDATE $T SET mail = 'bob' WHERE id = 3;
         UPDATE $T SET mail = 'eve' WHERE id = 2",
    ] {
        server.query(&for_each_table(change));
        copy.wait_until_equal(&tables);
    }
    server.psql_in("copy", &for_each_table("UPDATE $T SET n = 9 WHERE id = 4")).unwrap();
    connect.verify("copy", true);
    copy.wait_until_equal(&tables);
}

#[test]
fn rows_that_a_partial_or_expression_index_allows_are_both_kept() {
    for (kind, index, first, second) in [
        ("text", "(email) WHERE id = 1", "ada", "ada"),
        ("text", "(email) WHERE id = 2", "ada", "ada"),
        ("text COLLATE \"tr-x-icu\"", "(lower(email))", "i", "I"),
    ] {
        let table =
            format!("CREATE TABLE t (id int PRIMARY KEY, email {kind}); CREATE UNIQUE INDEX ON t {index};");
        let copy =
            DatabaseCopy::start(&format!("{table} INSERT INTO t VALUES (1, '{first}')"), &table, &json!({}));
        copy.wait_until_equal(&["t"]);
        assert_eq!(ids_after_an_insert(&copy, second), "1\n2\n", "{index}");
    }
}

#[test]
fn an_index_that_the_source_defines_differently_reports_the_collision() {
    let table = |index: &str| {
        format!("CREATE TABLE t (id int PRIMARY KEY, email text); CREATE UNIQUE INDEX ON t {index};")
    };
    for source_index in ["(btrim(email))", "(lower(email)) WHERE id = 1"] {
        let copy = start(&table(source_index), &table("(lower(email))"));
        assert_eq!(ids_after_an_insert(&copy, "ADA"), "1\n", "{source_index}");
        assert!(copy.0.connect.warnings("copy").concat().contains("drop this index in the target"));
    }
}

#[test]
fn an_expression_index_on_a_column_of_another_type_reports_the_collision() {
    let table = |kind: &str| {
        format!("CREATE TABLE t (id int PRIMARY KEY, email {kind}); CREATE UNIQUE INDEX ON t (lower(email));")
    };
    let source_sql = table("varchar(4)") + "INSERT INTO t VALUES (1, 'ada ')";
    let copy = DatabaseCopy::start(&source_sql, &table("char(4)"), &json!({}));
    copy.wait_for_rows("SELECT id FROM t", "1\n");
    assert_eq!(ids_after_an_insert(&copy, "ada"), "1\n");
}

#[test]
fn an_expression_index_in_a_database_with_another_locale_reports_the_collision() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, email text); CREATE UNIQUE INDEX ON t (lower(email));";
    let source = Source::start(&format!("{table} INSERT INTO t VALUES (1, 'é'), (2, 'É')"));
    source.server.query("ALTER DATABASE template1 IS_TEMPLATE false");
    source.server.query("DROP DATABASE template1");
    source.server.query("CREATE DATABASE template1 TEMPLATE template0 LOCALE 'C.UTF-8'");
    let copy = DatabaseCopy::start_on(source, table, &json!({}));
    copy.0.connect.wait_for_status("copy", "RUNNING", "violates unique constraint");
}

#[test]
fn masked_values_that_collide_in_an_expression_index_are_reported() {
    let table =
        "CREATE TABLE t (id int PRIMARY KEY, n int, email text); CREATE UNIQUE INDEX ON t (n, lower(email));";
    let source = Source::start(&format!("{table} INSERT INTO t VALUES (1, 0, 'ada'), (2, 0, 'bob')"));
    let mask = json!({ "column.mask.with.3.chars": "public.t.email" });
    let copy = DatabaseCopy::start_with_keys(source, table, mask, json!({}));
    copy.0.connect.wait_for_status("copy", "RUNNING", "violates unique constraint");
}

#[test]
fn an_index_condition_whose_first_term_guards_the_second_causes_no_error() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, email text, n text);
        CREATE UNIQUE INDEX ON t (email) WHERE id IN (2, 3, 4, 5, 6, 7, 8, 9) AND n::int > 0;";
    let rows = "INSERT INTO t VALUES (1, 'ada', 'none'), (2, 'ada', '1')";
    DatabaseCopy::start(&format!("{table} {rows}"), table, &json!({})).wait_until_equal(&["t"]);
}

#[test]
fn a_rebuilt_expression_index_is_not_a_new_index() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, email text); CREATE UNIQUE INDEX ON t (lower(email)) WHERE id > 0;";
    let copy = start(table, table);
    let server = &copy.0.server;
    let version = || server.psql_in("copy", "SELECT xmin FROM t").unwrap();
    let first_version = version();
    server.query("REINDEX TABLE CONCURRENTLY t");
    // The check that finds the rows of this table has seen the rebuilt index.
    server.query(
        "CREATE UNLOGGED TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ALTER TABLE u SET LOGGED",
    );
    copy.wait_until_equal(&["t", "u"]);
    assert_eq!(version(), first_version, "the row was sent again");
}

#[test]
fn an_index_whose_function_or_collation_differs_reports_the_collision() {
    let function = |body: &str| {
        format!(
            "CREATE FUNCTION fold(text) RETURNS text IMMUTABLE RETURN {body}($1);
             CREATE TABLE t (id int PRIMARY KEY, email text); CREATE UNIQUE INDEX ON t (fold(email));"
        )
    };
    assert_eq!(ids_after_an_insert(&start(&function("btrim"), &function("lower")), "ADA"), "1\n");
    let collated = table("text", "COLLATE caseless");
    assert_eq!(ids_after_an_insert(&start(&collated, &collated.replace("level2", "level1")), "adá"), "1\n");
}

#[test]
fn a_shorter_column_that_drops_trailing_spaces_reports_the_collision() {
    for index in ["email", "lower(email)"] {
        let table = |length: u32| {
            format!(
                "CREATE TABLE t (id int PRIMARY KEY, email varchar({length})); CREATE UNIQUE INDEX ON t ({index});"
            )
        };
        let copy =
            DatabaseCopy::start(&(table(9) + "INSERT INTO t VALUES (1, 'ada ')"), &table(3), &json!({}));
        copy.wait_for_rows("SELECT id FROM t", "1\n");
        assert_eq!(ids_after_an_insert(&copy, "ada"), "1\n", "{index}");
    }
}

#[test]
fn an_index_that_depends_on_the_order_of_enum_labels_deletes_no_row() {
    let table = "CREATE TYPE state AS ENUM ('active', 'closed');
        CREATE TABLE t (id int PRIMARY KEY, email text, s state DEFAULT 'active');
        CREATE UNIQUE INDEX ON t (email) WHERE s >= 'active';";
    let copy = start(table, table);
    copy.0.server.query("ALTER TYPE state ADD VALUE 'draft' BEFORE 'active'");
    copy.0.server.query("ALTER TABLE t ALTER s SET DEFAULT 'draft'");
    assert!(ids_after_an_insert(&copy, "ada").starts_with("1\n"));
}

#[test]
fn a_list_in_a_condition_matches_its_form_in_a_dump() {
    let table = |condition: &str| {
        format!(
            "CREATE TABLE t (id int PRIMARY KEY, email varchar(9)); CREATE UNIQUE INDEX ON t (email) WHERE {condition};"
        )
    };
    let dumped = "(email)::text = ANY ((ARRAY['bob'::character varying, 'o''b'::character varying])::text[])";
    let copy = start(&table("email IN ('bob', 'o''b')"), &table(dumped));
    copy.0.server.psql_in("copy", "INSERT INTO t VALUES (9, 'bob')").unwrap();
    assert_eq!(ids_after_an_insert(&copy, "bob"), "1\n2\n");
}
