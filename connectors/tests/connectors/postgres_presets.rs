//! `tidemill.PostgresSource` and `tidemill.PostgresSink` copy a whole database exactly.

use serde_json::json;
use tidemill_testkit::eventually;

use crate::postgres_copy::LONG_TEXT;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;

#[test]
fn every_type_arrives_exactly() {
    let columns = [
        ("numeric", "1.500", "NaN"),
        ("numeric(10,2)", "NaN", "1.20"),
        ("int[]", "{{1,2},{3,4}}", "[0:1]={1,NULL}"),
        ("varbit(9)", "00101", ""),
        ("bit(3)", "001", "100"),
        ("interval", "1 year -2 days 03:04:05.678901", "-1 mon"),
        ("timetz", "13:51:30.5+02", "24:00+00"),
        ("timestamptz", "2026-01-02 03:04:05.678901+05", "infinity"),
        ("timestamp(3)", "0044-03-15 12:00 BC", "2026-01-02 03:04:05.678"),
        ("money", "12.34", "-1"),
        ("char(4)", "ab", ""),
        ("\"char\"", "x", "y"),
        ("json", "{\"b\": 1,  \"a\": 2}", "null"),
        ("box[]", "{(1,2),(0,0);(3,3),(1,1)}", "{}"),
        ("polygon", "((0,0),(1,0),(1,1))", "((0,0))"),
        ("point", "(1.5,2)", "(0,0)"),
        ("int4multirange", "{[1,3),[5,7)}", "{}"),
        ("tsquery", "a & b", "c"),
        ("hstore", "a=>1", ""),
        ("real", "1.1", "NaN"),
    ];
    let definitions: Vec<String> =
        columns.iter().zip(0..).map(|((name, ..), number)| format!("c{number} {name}")).collect();
    let insert = |id: i32| {
        let first = columns.map(|(_, value, _)| value).join("', '");
        let second = columns.map(|(.., value)| value).join("', '");
        format!(
            "INSERT INTO t VALUES ({id}, '{first}'), ({id} + 1, '{second}'); INSERT INTO t VALUES ({id} + 2)"
        )
    };
    let sql = format!(
        "CREATE EXTENSION hstore; CREATE TABLE t (id int PRIMARY KEY, {}); {}",
        definitions.join(", "),
        insert(1)
    );
    let copy = DatabaseCopy::start(&sql, "CREATE EXTENSION hstore", &json!({}));
    copy.wait_until_equal(&["t"]);
    copy.0.server.query(&format!("{}; UPDATE t SET c0 = 'Infinity', c2 = '{{1}}' WHERE id = 1", insert(10)));
    copy.wait_until_equal(&["t"]);
    let types = "SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 't'::regclass ORDER BY attnum";
    assert_eq!(copy.0.server.psql_in("copy", types), copy.0.server.psql(types));
    copy.assert_verified();
}

#[test]
fn awkward_tables_are_copied() {
    let sql = format!(
        r#"CREATE TABLE "Item" (id int PRIMARY KEY, v text DEFAULT 'G'); INSERT INTO "Item" VALUES (1, NULL);
        CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (2);
        CREATE SCHEMA sales; CREATE TABLE sales.eu_orders (id int PRIMARY KEY); INSERT INTO sales.eu_orders VALUES (3);
        CREATE SCHEMA sales_eu; CREATE TABLE sales_eu.orders (id int PRIMARY KEY); INSERT INTO sales_eu.orders VALUES (4);
        CREATE TABLE links (a int, b json); INSERT INTO links VALUES (1, '1'), (1, '1'), (NULL, '2');
        CREATE TABLE nullable (code int UNIQUE, v int); INSERT INTO nullable VALUES (NULL, 1), (NULL, 2);
        CREATE TABLE large (id int PRIMARY KEY, n int, body text); INSERT INTO large VALUES (1, 0, repeat({LONG_TEXT}, 110));
        CREATE TABLE computed (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (a * 2) STORED, a int); INSERT INTO computed (id, a) VALUES (1, 1);
        CREATE TABLE empty (id uuid PRIMARY KEY); CREATE TABLE empty_log (line text);
        CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (v int) INHERITS (parent); INSERT INTO child VALUES (1, 1)"#
    );
    let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
    let tables = [
        r#""Item""#,
        "item",
        "sales.eu_orders",
        "sales_eu.orders",
        "links",
        "nullable",
        "large",
        "computed",
        "empty",
        "empty_log",
        "ONLY parent",
        "child",
    ];
    copy.wait_until_equal(&tables);
    copy.0.server.query(
        "UPDATE large SET n = 1; UPDATE computed SET a = 5; INSERT INTO computed (id, a) VALUES (2, 2); UPDATE child SET v = 2;
         DELETE FROM links WHERE ctid = '(0,1)'; UPDATE links SET b = '3' WHERE a IS NULL; TRUNCATE nullable; INSERT INTO nullable VALUES (1, 1)",
    );
    copy.wait_until_equal(&tables);
    copy.0.server.query("ALTER TABLE links ADD c int DEFAULT 7; ALTER TABLE nullable ADD PRIMARY KEY (code); ALTER TABLE item DROP CONSTRAINT item_pkey");
    copy.wait_until_equal(&tables);
    copy.assert_verified();
}

#[test]
fn a_target_with_the_constraints_and_triggers_of_the_source_is_filled() {
    let schema = "CREATE TYPE mood AS ENUM ('ok', 'sad');
        CREATE TABLE parents (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email text UNIQUE DEFERRABLE, mood mood, touched int DEFAULT 0);
        CREATE TABLE children (id int PRIMARY KEY, parent int NOT NULL REFERENCES parents ON DELETE CASCADE);
        CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.touched = OLD.touched + 7; RETURN NEW; END';
        CREATE TRIGGER touch BEFORE UPDATE ON parents FOR EACH ROW EXECUTE FUNCTION touch()";
    let rows = "INSERT INTO parents (email, mood) VALUES ('a', 'ok'), ('b', NULL); INSERT INTO children VALUES (1, 1), (2, 2)";
    let copy = DatabaseCopy::start(&format!("{schema}; {rows}"), schema, &json!({}));
    copy.wait_until_equal(&["parents", "children"]);
    copy.0.server.query("UPDATE parents SET email = CASE email WHEN 'a' THEN 'b' ELSE 'a' END");
    copy.wait_until_equal(&["parents", "children"]);
    copy.0.server.query("TRUNCATE parents CASCADE; INSERT INTO parents (email) VALUES ('a')");
    copy.wait_until_equal(&["parents", "children"]);
}

#[test]
fn a_duplicate_that_the_source_allowed_deletes_no_row_of_the_target() {
    let table =
        |name: &str, unique: &str| format!("CREATE TABLE {name} (id int PRIMARY KEY, email text {unique});");
    let rows = "INSERT INTO deferred VALUES (1, 'a'), (2, 'b'); INSERT INTO later TABLE deferred; INSERT INTO same TABLE deferred";
    let tables = ["deferred", "later", "same"];
    let source = table("deferred", "UNIQUE DEFERRABLE INITIALLY DEFERRED")
        + &table("later", "")
        + &table("same", "")
        + rows;
    let target = tables.map(|name| table(name, "UNIQUE")).concat();
    let copy = DatabaseCopy::start(&source, &target, &json!({}));
    copy.wait_until_equal(&tables);
    let Source { server, connect } = &copy.0;
    // A batch would skip the superseded changes.
    connect.update("copy", &json!({ "consumer.override.max.poll.records": "1" }));
    connect.while_stopped("db", || {
        server.query(
            "UPDATE deferred SET email = 'b' WHERE id = 1; UPDATE deferred SET email = 'c' WHERE id = 1",
        );
        server.query("UPDATE later SET email = 'b' WHERE id = 1");
        server.query("UPDATE later SET email = 'c' WHERE id = 1");
        server.query("CREATE UNIQUE INDEX ON later (email)");
        server.query("UPDATE same SET email = 'b' WHERE id = 1; UPDATE same SET email = 'c' WHERE id = 1; CREATE UNIQUE INDEX ON same (email)");
    });
    for table in tables {
        connect.wait_for_status("copy", "RUNNING", &format!("stopped reading topic db.public.{table}"));
        let email = server.psql_in("copy", &format!("SELECT email FROM {table} WHERE id = 2")).unwrap();
        assert_eq!(email.trim(), "b");
    }
}

#[test]
fn a_unique_index_counts_after_the_transaction_that_created_it() {
    let table = |unique: &str| format!("CREATE TABLE t (id int PRIMARY KEY, email text {unique});");
    let copy =
        DatabaseCopy::start(&(table("") + "INSERT INTO t VALUES (1, 'a')"), &table("UNIQUE"), &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("CREATE UNIQUE INDEX ON t (email); INSERT INTO t VALUES (2, 'b')");
    copy.wait_until_equal(&["t"]);
    // The sink may delete this row only if it knows of the source's index.
    server.psql_in("copy", "INSERT INTO t VALUES (9, 'c')").unwrap();
    server.query("UPDATE t SET email = 'c' WHERE id = 1");
    copy.wait_until_equal(&["t"]);
    assert_eq!(connect.warnings("copy"), [""; 0]);
}

#[test]
fn a_row_that_a_later_unique_index_has_displaced_is_sent_again() {
    let table = |unique: &str| format!("CREATE TABLE t (id int PRIMARY KEY, email text {unique});");
    let rows = "INSERT INTO t VALUES (1, 'a'), (2, 'b')";
    let copy = DatabaseCopy::start(&(table("") + rows), &table("UNIQUE"), &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    connect.update("copy", &json!({ "consumer.override.max.poll.records": "1" }));
    // The migration has the older transaction id, and commits last.
    let write = |email: &str| {
        let other_session = format!("host=127.0.0.1 port={} user=postgres", server.port());
        format!("SELECT dblink_exec('{other_session}', $$UPDATE t SET email = '{email}' WHERE id = 1$$);")
    };
    let migration =
        format!("CREATE EXTENSION dblink; {} {} CREATE UNIQUE INDEX ON t (email)", write("b"), write("c"));
    connect.while_stopped("db", || drop(server.query(&migration)));
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_keyless_table_cannot_empty_a_shared_target() {
    let sql =
        "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1); CREATE TABLE b (id int PRIMARY KEY)";
    let copy = DatabaseCopy::start(sql, "SELECT", &json!({ "table.name.format": "a" }));
    copy.wait_until_equal(&["a"]);
    let Source { server, connect } = &copy.0;
    server.query("CREATE TABLE keyless (id int); INSERT INTO keyless VALUES (2)");
    connect.wait_for_status("copy", "RUNNING", "has the same target");
    server.query("INSERT INTO a VALUES (3)");
    eventually(|| match server.psql_in("copy", "SELECT array_agg(id ORDER BY id) FROM a").unwrap().trim() {
        "{1,3}" => Ok(()),
        other => Err(other.to_owned()),
    });
}

#[test]
fn a_keyless_table_cannot_empty_a_target_that_is_named_by_its_records() {
    let sql = "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)";
    let copy = DatabaseCopy::start(sql, "SELECT", &json!({ "table.name.format": "${source.table}" }));
    copy.wait_until_equal(&["a"]);
    let Source { server, connect } = &copy.0;
    server.query("CREATE SCHEMA other; CREATE TABLE other.a (id int); INSERT INTO other.a VALUES (2)");
    connect.wait_for_status("copy", "RUNNING", "also has rows of topic db.public.a");
    assert_eq!(server.psql_in("copy", "SELECT array_agg(id) FROM a").unwrap().trim(), "{1}");
}

#[test]
fn a_failing_table_stops_only_its_own_topic() {
    let sql = "CREATE TABLE bad (id int PRIMARY KEY); INSERT INTO bad VALUES (1); CREATE TABLE good (id int PRIMARY KEY); INSERT INTO good VALUES (1)";
    let copy = DatabaseCopy::start(
        sql,
        "CREATE TABLE bad (id int PRIMARY KEY CONSTRAINT large CHECK (id > 5))",
        &json!({}),
    );
    let Source { server, connect } = &copy.0;
    connect.wait_for_status("copy", "RUNNING", "stopped reading topic db.public.bad");
    server.query("INSERT INTO good VALUES (2)");
    eventually(|| copy.differences(&["good"]));

    connect.update("copy", &json!({ "tidemill.lost.records.action": "fail" }));
    connect.wait_for_status("copy", "FAILED", "violates check constraint");
    server.query("INSERT INTO good VALUES (3)");
    eventually(|| copy.differences(&["good"]));

    connect.update("copy", &json!({ "tidemill.lost.records.action": "repair" }));
    connect.wait_for_status("copy", "RUNNING", "The sink keeps trying it");
    server.psql_in("copy", "ALTER TABLE bad DROP CONSTRAINT large").unwrap();
    copy.wait_until_equal(&["bad", "good"]);
}

#[test]
fn only_the_selected_tables_are_published() {
    let sql = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)";
    let copy = DatabaseCopy::start(sql, "SELECT", &json!({ "table.include.list": "public.t" }));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.query("CREATE TABLE scratch (a int); INSERT INTO scratch VALUES (1); DELETE FROM scratch");
    connect.update("db", &json!({ "table.include.list": "public.t,public.u" }));
    copy.wait_until_equal(&["t", "u"]);
}

#[test]
fn the_source_skips_a_host_that_is_down_and_the_sink_refuses_its_source_table() {
    let source = Source::start("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let url = format!(
        "postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres",
        tidemill_testkit::free_port(),
        source.server.port()
    );
    source.connect.create("db", &json!({ "connector.class": "tidemill.PostgresSource", "url": url }));
    source.connect.create(
        "loop",
        &json!({ "connector.class": "tidemill.PostgresSink", "url": url, "topics": "db.public.t" }),
    );
    source.connect.wait_for_status("loop", "RUNNING", "the table that the record was captured from");
}

#[test]
fn a_sink_without_topics_and_two_sources_with_one_prefix_are_reported() {
    let table = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)";
    let copy = DatabaseCopy::start(table, "SELECT", &json!({}));
    let Source { server, connect } = &copy.0;
    let url = |database: &str| format!("postgres://postgres@127.0.0.1:{}/{database}", server.port());
    connect.create(
        "listed",
        &json!({ "connector.class": "tidemill.PostgresSink", "url": url("copy"), "topics": "db.*" }),
    );
    connect.create(
        "pattern",
        &json!({ "connector.class": "tidemill.PostgresSink", "url": url("copy"), "topics.regex": "db" }),
    );
    server.query("CREATE DATABASE other");
    server.psql_in("other", table).unwrap();
    connect.create(
        "other",
        &json!({ "connector.class": "tidemill.PostgresSource", "url": url("other"), "topic.prefix": "db" }),
    );

    connect.wait_for_status("db", "RUNNING", "connector other also writes to topic db.public.t");
    connect.wait_for_status("listed", "RUNNING", "topic db.* does not exist");
    connect.wait_for_status("pattern", "RUNNING", "no topic matches topics.regex=db");
    let report = connect.verification_report("pattern", false);
    assert!(report["error"].as_str().unwrap().contains("none of its topics exists"), "{report}");
}

#[test]
fn a_revoked_select_privilege_fails_the_task_until_it_is_granted_again() {
    let source = Source::start(
        "CREATE TABLE t (id int PRIMARY KEY, secret int GENERATED ALWAYS AS (-id) STORED,
           g int GENERATED ALWAYS AS (id) STORED); INSERT INTO t VALUES (1);
         CREATE SCHEMA private; CREATE TABLE private.u (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t, private.u;
         CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT (id, g) ON t TO reader",
    );
    let Source { server, connect } = &source;
    let config = json!({
        "connector.class": "tidemill.PostgresSource", "url": format!("postgres://reader@127.0.0.1:{}/postgres", server.port()),
        "publication.autocreate.mode": "disabled", "publication.name": "p", "table.include.list": "public.t",
        "slot.name": "debezium", "column.exclude.list": "public.t.secret",
    });
    connect.create("db", &config);
    source.wait_for_changes();
    server.query("REVOKE SELECT ON t FROM reader; INSERT INTO t VALUES (2)");
    connect.wait_for_status("db", "FAILED", "cannot read the generated columns of public.t");

    server.query("GRANT SELECT (id, g) ON t TO reader");
    assert_eq!(connect.ask("POST", "/connectors/db/tasks/0/restart", None).0, 204);
    let records = source.topic("db.public.t").next(2);
    assert_eq!(records[1].value["payload"]["after"], json!({ "id": 2, "g": 2 }));
}

#[test]
fn generated_columns_are_copied_although_the_key_is_added_or_retyped_before_a_change_is_read() {
    let tables = "CREATE TABLE added (a int, g int GENERATED ALWAYS AS (a * 2) STORED);
        CREATE TABLE retyped (id text PRIMARY KEY, a int, g int GENERATED ALWAYS AS (a * 2) STORED);
        INSERT INTO added VALUES (1); INSERT INTO retyped VALUES ('1', 1)";
    let copy = DatabaseCopy::start(tables, "SELECT", &json!({}));
    copy.wait_for_rows("TABLE retyped", "1|1|2\n");
    copy.0.server.query(
        "INSERT INTO added VALUES (2); ALTER TABLE added ADD id serial PRIMARY KEY;
         INSERT INTO retyped VALUES ('two', 2); ALTER TABLE retyped ALTER id TYPE int USING length(id)",
    );
    copy.wait_until_equal(&["added", "retyped"]);
}

#[test]
fn a_partition_in_a_schema_that_the_user_may_not_use_is_read_through_its_root() {
    let source = Source::start(
        "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE SCHEMA private;
         CREATE TABLE private.part PARTITION OF t DEFAULT; INSERT INTO t VALUES (1);
         CREATE PUBLICATION p FOR TABLE t WITH (publish_via_partition_root);
         CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON t, private.part TO reader",
    );
    let config = json!({
        "connector.class": "tidemill.PostgresSource", "publication.autocreate.mode": "disabled", "publication.name": "p",
        "url": format!("postgres://reader@127.0.0.1:{}/postgres", source.server.port()),
    });
    source.connect.create("db", &config);
    assert_eq!(source.topic("db.public.t").next(1)[0].value["payload"]["after"], json!({ "id": 1 }));
}
