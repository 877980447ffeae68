//! The Postgres sink reads some partitions of a topic after the others, across migrations and truncate events.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tidemill_testkit::{end_offsets, eventually, wait_until};

use crate::configs::{three_partitions, with};
use crate::postgres_source::Source;
use crate::topics::{Read, consume};
use crate::whole_database::DatabaseCopy;

const TOPIC: &str = "db.public.t";
const KEYED: &str = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)";
const KEYLESS: &str = "CREATE TABLE t (id int, v int); INSERT INTO t VALUES (1, 1)";
const DROP_KEY: &str = "ALTER TABLE t DROP CONSTRAINT t_pkey";
const ADD_KEY: &str = "ALTER TABLE t ADD PRIMARY KEY (id)";
const MORE_ROWS: &str = "INSERT INTO t SELECT n, n FROM generate_series(2, 20) AS n";

fn copy(table: &str, skipped_operations: &str) -> DatabaseCopy {
    let keys = with(three_partitions(), json!({ "skipped.operations": skipped_operations }));
    let copy = DatabaseCopy::start(table, "SELECT", &keys);
    copy.wait_until_equal(&["t"]);
    copy
}

/// Runs statements in the source, and waits after each until the topic equals the table.
fn capture(source: &Source, statements: &[&str]) {
    for sql in statements {
        source.server.query(sql);
        source.connect.verify("db", true);
    }
}

fn first_partition(copy: &DatabaseCopy) -> Vec<Read> {
    let connect = &copy.0.connect;
    let ends = end_offsets(&connect.broker.admin(), TOPIC).unwrap();
    consume(connect, TOPIC, (*ends.values().next().unwrap()).try_into().unwrap())
}

/// Runs `earlier` and `later` while the sink is stopped. It reads the partitions that `earlier` wrote to after the others.
fn assert_equal_after_late_partitions(copy: &DatabaseCopy, earlier: &[&str], later: &[&str]) {
    let connect = &copy.0.connect;
    let ends = || end_offsets(&connect.broker.admin(), TOPIC).unwrap();
    let mut late = ends();
    connect.while_stopped("copy", || {
        capture(&copy.0, earlier);
        // A verification ignores a dropped column, so it can end before the source has sent the rows again.
        let after_earlier = eventually(|| match ends() {
            ends if ends == late => Err("the source has written nothing".to_owned()),
            ends => Ok(ends),
        });
        late.retain(|partition, offset| *offset < after_earlier[partition]);
        assert!((1..3).contains(&late.len()), "{late:?}");
        capture(&copy.0, later);
        for partition in late.keys() {
            connect.alter_sink_offset("copy", TOPIC, partition.partition, ends()[partition]);
        }
    });
    // A verification waits until the sink has read the topic.
    connect.verify("copy", false);
    connect.while_stopped("copy", || {
        for (partition, offset) in &late {
            connect.alter_sink_offset("copy", TOPIC, partition.partition, *offset);
        }
    });
    assert_eq!(connect.verify("copy", false)[r#""public"."t""#]["differing"], 0);
    copy.differences(&["t"]).unwrap();
}

#[test]
fn a_late_truncate_event_keeps_the_rows_of_a_table_that_gained_a_key() {
    assert_equal_after_late_partitions(&copy(KEYLESS, "t"), &["TRUNCATE t"], &[ADD_KEY, MORE_ROWS]);
}

#[test]
fn late_keyless_rows_keep_the_rows_of_a_table_that_regained_its_key() {
    assert_equal_after_late_partitions(&copy(KEYED, "t"), &[DROP_KEY], &[ADD_KEY, MORE_ROWS]);
}

#[test]
fn late_rows_without_a_column_keep_the_values_of_a_table_that_regained_it() {
    let later = ["ALTER TABLE t ADD v int", MORE_ROWS];
    assert_equal_after_late_partitions(&copy(KEYED, "t"), &["ALTER TABLE t DROP v"], &later);
}

#[test]
fn a_late_value_that_exceeds_a_narrowed_type_does_not_stop_the_topic() {
    let copy = copy("CREATE TABLE t (id int PRIMARY KEY, v text, n numeric); INSERT INTO t VALUES (1)", "t");
    let narrow =
        "ALTER TABLE t ALTER v TYPE varchar(2) USING left(v, 2), ALTER n TYPE numeric(2) USING n % 100";
    let long_values = "UPDATE t SET v = 'long', n = 1234";
    assert_equal_after_late_partitions(&copy, &[long_values], &[narrow, MORE_ROWS]);
}

#[test]
fn a_table_that_is_emptied_directly_after_it_gains_a_key_loses_its_keyless_rows() {
    let copy = copy(KEYLESS, "t");
    for removal in ["TRUNCATE t", "DELETE FROM t"] {
        copy.0.server.query(&format!("{ADD_KEY}; {removal}"));
        copy.wait_until_equal(&["t"]);
        capture(&copy.0, &[DROP_KEY, MORE_ROWS]);
        copy.wait_until_equal(&["t"]);
    }
}

#[test]
fn a_task_does_not_delete_by_a_key_that_another_task_has_replaced() {
    let copy = copy(KEYED, "t");
    let Source { server, connect } = &copy.0;
    connect.update("copy", &json!({ "tasks.max": "3" }));
    connect.verify("copy", false);
    capture(&copy.0, &[MORE_ROWS]);
    let first_partition = first_partition(&copy);
    let id_of = |record: &Read| serde_json::from_str::<Json>(&record.key).unwrap()["payload"]["id"].clone();
    let id = id_of(&first_partition[0]);
    // The new key of the only row is in another partition, so the task of partition 0 does not see it.
    let v = (1..=20).find(|v| first_partition.iter().all(|record| id_of(record) != *v)).unwrap();
    server.query(&format!("DELETE FROM t; INSERT INTO t VALUES ({id}, {v})"));
    copy.wait_until_equal(&["t"]);
    capture(&copy.0, &[&format!("{DROP_KEY}, ADD PRIMARY KEY (v)")]);
    connect.verify("copy", false);

    connect.send(TOPIC, &[(&first_partition[0].key, "")]);
    connect.verify("copy", false);
    copy.differences(&["t"]).unwrap();
}

#[test]
fn a_reordered_key_keeps_its_encoding_and_all_rows() {
    let table = "CREATE TABLE t (a int, b int, PRIMARY KEY (a, b));
        INSERT INTO t SELECT n, n + 1000 FROM generate_series(1, 50) AS n";
    let copy = copy(table, "t");
    let connect = &copy.0.connect;
    let reorder = format!("{DROP_KEY}, ADD PRIMARY KEY (b, a)");
    for change in [&reorder, "DELETE FROM t WHERE a < 10", "ALTER TABLE t ALTER b TYPE bigint"] {
        connect.while_stopped("copy", || capture(&copy.0, &[change]));
        copy.assert_verified();
        copy.wait_until_equal(&["t"]);
    }
    // A source with another name has no checkpoints, and finds the order in the topic.
    replace_source(&copy, "db", "UPDATE t SET b = b + 1", "successor");
    eventually(|| copy.differences(&["t"]));
    assert!(first_partition(&copy).iter().all(|record| record.key.contains(r#""payload":{"a":"#)));
}

/// Deletes the source `old`, runs a statement, and creates the source `new` for the same topics.
fn replace_source(copy: &DatabaseCopy, old: &str, meanwhile: &str, new: &str) {
    let Source { server, connect } = &copy.0;
    let config =
        with(connect.get(&format!("/connectors/{old}/config")), json!({ "name": new, "topic.prefix": "db" }));
    assert_eq!(connect.ask("DELETE", &format!("/connectors/{old}"), None).0, 204);
    server.query(meanwhile);
    connect.create(new, &config);
}

/// Asserts that each new source reports the keys that the first of them has moved, until their topic is deleted.
fn assert_moved_keys_are_reported(copy: &DatabaseCopy) {
    let connect = &copy.0.connect;
    for [old, new] in [["db", "second"], ["second", "third"]] {
        replace_source(copy, old, "SELECT", new);
        connect.wait_for_status(new, "RUNNING", "keys have moved to other partitions");
        wait_for_warnings(copy, new, 1);
    }
    connect.verify("third", true);
    connect.broker.delete_topic(TOPIC);
    wait_for_warnings(copy, "third", 0);
    eventually(|| copy.differences(&["t"]));
}

fn wait_for_warnings(copy: &DatabaseCopy, connector: &str, count: usize) {
    eventually(|| match copy.0.connect.warnings(connector) {
        warnings if warnings.len() == count => Ok(()),
        warnings => Err(format!("{warnings:?}")),
    });
}

#[test]
fn a_new_source_reports_the_keys_that_move_after_a_widened_type() {
    let copy = copy(KEYED, "t");
    capture(&copy.0, &[MORE_ROWS, "ALTER TABLE t ALTER id TYPE bigint"]);
    copy.wait_until_equal(&["t"]);
    assert_moved_keys_are_reported(&copy);
}

#[test]
fn a_new_source_reports_the_keys_that_move_after_added_partitions() {
    let copy = copy(KEYED, "t");
    capture(&copy.0, &[MORE_ROWS]);
    copy.0.connect.broker.add_partitions(TOPIC, 5);
    assert_moved_keys_are_reported(&copy);
}

fn schemaless_keys() -> Json {
    json!({ "key.converter": "JsonConverter", "key.converter.schemas.enable": "false" })
}

#[test]
fn a_new_source_reports_moved_keys_whose_values_it_cannot_convert() {
    let table = "CREATE TABLE t (id int, v bytea DEFAULT 'x', PRIMARY KEY (id, v));
        INSERT INTO t SELECT generate_series(1, 20)";
    let source = Source::start(table);
    let keys = with(three_partitions(), schemaless_keys());
    let copy = DatabaseCopy::start_with_keys(source, "SELECT", keys, json!({ "topics.regex": "none" }));
    wait_until("the rows are captured", || {
        copy.0.connect.verify("db", false).values().any(|table| table["differing"] == 0)
    });
    replace_source(&copy, "db", "DELETE FROM t WHERE id < 5", "second");
    wait_until("the deleted keys are swept", || {
        copy.0.connect.verify("second", false).values().any(|table| table["differing"] == 0)
    });
    wait_for_warnings(&copy, "second", 0);
    replace_source(&copy, "second", &format!("{DROP_KEY}, ADD PRIMARY KEY (v, id)"), "third");
    copy.0.connect.wait_for_status("third", "RUNNING", "keys have moved to other partitions");
}

#[test]
fn a_new_source_reports_the_schemaless_keys_that_move_after_a_reordered_key() {
    let keys = with(with(three_partitions(), schemaless_keys()), json!({ "primary.key.fields": "id,v" }));
    let table = "CREATE TABLE t (id int, v int, PRIMARY KEY (id, v))";
    let copy = DatabaseCopy::start(&format!("{table}; {MORE_ROWS}"), table, &keys);
    copy.wait_until_equal(&["t"]);
    capture(&copy.0, &[&format!("{DROP_KEY}, ADD PRIMARY KEY (v, id)"), "DELETE FROM t WHERE id < 5"]);
    copy.wait_until_equal(&["t"]);
    assert_moved_keys_are_reported(&copy);
}

#[test]
fn the_preset_rejects_a_key_without_a_schema_until_its_fields_are_named() {
    let copy = DatabaseCopy::start(KEYED, "CREATE TABLE t (id int PRIMARY KEY, v int)", &schemaless_keys());
    copy.0.connect.wait_for_status("copy", "RUNNING", "the value has a schema and the key has none");
    copy.0.connect.update("copy", &json!({ "primary.key.fields": "id" }));
    copy.0.server.query("INSERT INTO t VALUES (2, 2); DELETE FROM t WHERE id = 1");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn an_integer_key_that_becomes_a_decimal_stays_in_its_partition() {
    let copy = copy(KEYED, "t");
    capture(&copy.0, &[MORE_ROWS]);
    let ids = || {
        let id = |record: &Read| {
            serde_json::from_str::<Json>(&record.value).ok()?["payload"]["after"]["v"].as_i64()
        };
        first_partition(&copy).iter().filter_map(id).collect::<BTreeSet<_>>()
    };
    let before = ids();
    capture(&copy.0, &["ALTER TABLE t ALTER id TYPE numeric(12, 2)"]);
    copy.wait_until_equal(&["t"]);
    assert_eq!(ids(), before);
}

#[test]
fn a_new_source_does_not_report_the_keys_of_deleted_rows() {
    let copy = copy(KEYED, "t");
    capture(&copy.0, &[MORE_ROWS, "DELETE FROM t WHERE id > 10"]);
    replace_source(&copy, "db", "DELETE FROM t WHERE id > 2", "successor");
    eventually(|| copy.differences(&["t"]));
    copy.0.connect.verify("successor", true);
    wait_for_warnings(&copy, "successor", 0);
}

#[test]
fn a_column_that_exists_only_between_two_checks_is_removed_from_the_copy() {
    let copy = copy(KEYED, "t");
    copy.0
        .server
        .query("ALTER TABLE t ADD extra int; INSERT INTO t VALUES (2, 2, 2); ALTER TABLE t DROP extra");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_table_that_gains_a_key_and_is_emptied_while_the_slot_is_lost_loses_its_keyless_rows() {
    let copy = copy(KEYLESS, "t");
    let Source { server, connect } = &copy.0;
    connect.while_stopped("db", || {
        eventually(|| server.psql("SELECT pg_drop_replication_slot('tidemill_db')"));
        server.query(&format!("{ADD_KEY}; DELETE FROM t"));
    });
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_lagging_sink_renames_a_column_whose_name_is_used_again() {
    let copy = copy(KEYED, "t");
    copy.0.server.psql_in("copy", "ALTER TABLE t ALTER v SET NOT NULL").unwrap();
    let migrations = ["ALTER TABLE t RENAME v TO old_v", "ALTER TABLE t ADD v int"];
    copy.0.connect.while_stopped("copy", || capture(&copy.0, &migrations));
    copy.wait_until_equal(&["t"]);
    let not_null =
        "SELECT attname FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 1 AND attnotnull";
    copy.wait_for_rows(not_null, "old_v\n");
}

#[test]
fn a_sink_with_its_own_key_skips_a_late_truncate_event_that_deletes_follow() {
    let copy = copy(KEYED, "none");
    copy.0.connect.update("copy", &json!({ "primary.key.fields": "id" }));
    assert_equal_after_late_partitions(&copy, &["TRUNCATE t"], &[MORE_ROWS]);
}

const KEY_WARNING: &str = "has had no key";

fn own_key() -> Json {
    json!({ "primary.key.mode": "record_value", "primary.key.fields": "id", "delete.enabled": "false" })
}

fn keyless_copy(sink_keys: Json) -> DatabaseCopy {
    let copy = DatabaseCopy::start(KEYLESS, "SELECT", &with(three_partitions(), sink_keys));
    copy.wait_until_equal(&["t"]);
    copy
}

#[test]
fn a_sink_with_its_own_key_keeps_the_rows_of_a_table_that_gained_one() {
    let earlier = ["INSERT INTO t VALUES (0, 0)"];
    assert_equal_after_late_partitions(&keyless_copy(own_key()), &earlier, &[ADD_KEY, MORE_ROWS]);
}

#[test]
fn several_tasks_with_their_own_key_report_a_lost_key_until_the_topic_is_deleted() {
    let copy = copy(&format!("{KEYED}; {MORE_ROWS}"), "t");
    let connect = &copy.0.connect;
    connect.update("copy", &with(own_key(), json!({ "tasks.max": "3" })));
    connect.verify("copy", false);
    let wait_for_warning = || {
        eventually(|| {
            let status = connect.get("/connectors/copy/status").to_string();
            if status.contains(KEY_WARNING) { Ok(()) } else { Err(status) }
        });
    };
    capture(&copy.0, &[DROP_KEY]);
    wait_for_warning();
    connect.update("copy", &json!({ "tasks.max": "1" }));
    connect.verify("copy", false);
    wait_for_warning();

    connect.broker.delete_topic(TOPIC);
    copy.wait_until_equal(&["t"]);
}

#[test]
fn an_appending_sink_reports_a_table_that_gained_a_key() {
    let copy = keyless_copy(
        json!({ "insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false" }),
    );
    capture(&copy.0, &[ADD_KEY]);
    copy.0.connect.wait_for_status("copy", "RUNNING", KEY_WARNING);
}

#[test]
fn a_keyless_table_without_schemas_is_copied_and_truncated_in_several_partitions() {
    let keys = with(
        three_partitions(),
        json!({ "value.converter": "JsonConverter", "value.converter.schemas.enable": "false" }),
    );
    let copy = DatabaseCopy::start(KEYLESS, "CREATE TABLE t (id int, v int)", &keys);
    copy.wait_until_equal(&["t"]);
    copy.0.server.query("TRUNCATE t; INSERT INTO t VALUES (2, 2)");
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_late_truncate_event_of_a_table_with_a_key_keeps_the_later_rows() {
    assert_equal_after_late_partitions(&copy(KEYED, "none"), &["TRUNCATE t"], &[MORE_ROWS]);
}

#[test]
fn a_truncate_event_without_deletes_is_reported_if_its_topic_has_several_partitions() {
    let copy = copy(KEYED, "d");
    let Source { server, connect } = &copy.0;
    copy.create_java_sink("java", &json!({ "truncate.enabled": "true" }));
    server.query("TRUNCATE t");
    connect.wait_for_status("copy", "RUNNING", "a truncate event cannot be ordered");
    copy.wait_for_rows("SELECT id FROM t", "1\n");
    connect.wait_for_status("java", "RUNNING", "a truncate event may have deleted later rows");
}

#[test]
fn a_table_that_gains_a_key_and_is_emptied_while_the_slot_is_lost_is_emptied() {
    let copy = copy(KEYLESS, "t");
    let Source { server, connect } = &copy.0;
    connect.while_stopped("db", || {
        eventually(|| server.psql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"));
        server.query("ALTER TABLE t ADD PRIMARY KEY (id); DELETE FROM t");
    });
    copy.wait_until_equal(&["t"]);
}

#[test]
fn short_lived_columns_do_not_change_a_replaced_column() {
    let copy = copy(KEYED, "t");
    let earlier = ["ALTER TABLE t DROP v", "ALTER TABLE t ADD v int DEFAULT 7"];
    let later = [
        "ALTER TABLE t ADD w int; INSERT INTO t SELECT n, n, n FROM generate_series(2, 20) AS n; COMMIT; ALTER TABLE t DROP w",
        "UPDATE t SET v = 8 WHERE id = 20",
    ];
    assert_equal_after_late_partitions(&copy, &earlier, &later);
}
