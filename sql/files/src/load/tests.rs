//! Checks the inferred columns, the converted rows and the messages for small files.

use std::io::Write;

use super::*;

/// Returns the columns, then a line for each row, rejection and warning.
fn loaded_with(file: &[u8], options: &LoadOptions) -> Result<String, String> {
    let open = || Ok(Box::new(file) as _);
    let plan = Survey::of(&open, options)
        .and_then(|survey| survey.plan(options, None))
        .map_err(|error| error.to_string())?;
    let mut rows = Vec::new();
    let mut rejected = Vec::new();
    assert!(!plan.converter(&open).unwrap().fill(&mut rows, &mut rejected).unwrap());
    let columns: Vec<String> =
        plan.columns.iter().map(|column| format!("{} {}", column.name, column.type_name)).collect();
    let mut lines = vec![columns.join(", ")];
    lines.extend(
        String::from_utf8_lossy(&rows).lines().map(|row| row.split_once('\t').unwrap().1.replace('\t', "|")),
    );
    lines.extend(rejected.iter().map(|row| format!("rejected {}: {}", row.place, row.reason)));
    lines.extend(plan.warnings.iter().map(|warning| format!("warning: {warning}")));
    Ok(lines.join("\n"))
}

fn loaded(file: impl AsRef<[u8]>) -> String {
    loaded_with(file.as_ref(), &LoadOptions::default()).unwrap_or_else(|error| format!("error: {error}"))
}

#[test]
fn the_ways_to_save_a_table_give_the_same_rows() {
    let plain = "name,seats\nZoë,55\nB,NA\n";
    let expected = "name TEXT, seats BIGINT\nZoë|55\nB|\\N";
    for file in [
        plain,
        "\u{feff}Name,SEATS \r\nZoë,55\r\n\r\n   \r\nB,NA\r\n",
        "name,seats\rZoë,55\rB,",
        "name;seats;\nZoë;55;\nB;n/a;\n",
        "sep=|\nname|seats\nZoë|55\nB|NULL\n",
        "name\tseats\nZoë\t 55 \nB\t\\N\n",
        "name, seats\nZoë, \"55\"\nB, NA\n",
        "\"name\",\"seats\"\n\"Zoë\",\"55\"\n\"B\",\"\"\n",
        "{\"name\": \"Zo\\u00eb\", \"seats\": 55}\n\n{\"name\": \"B\"}",
    ] {
        assert_eq!(loaded(file), expected, "{file:?}");
    }
    let utf16: Vec<u8> = format!("\u{feff}{plain}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(loaded(&utf16), expected);
    assert_eq!(loaded(&utf16[2..]), expected);
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(plain.as_bytes()).unwrap();
    assert_eq!(loaded(gzip.finish().unwrap()), expected);
}

#[test]
fn a_line_end_is_no_declared_delimiter() {
    for line_end in ["\r\n", "\n\n"] {
        let rows = loaded(format!("sep={line_end}name,seats\nA,55\nB,2\nC,3\n"));
        assert!(rows.starts_with("name TEXT, seats BIGINT\nA|55\n"), "{rows}");
    }
}

#[test]
fn a_type_is_inferred_only_if_it_loses_nothing() {
    for (values, expected) in [
        ("1\n-9223372036854775808", "BIGINT"),
        ("1\n9223372036854775808", "NUMERIC"),
        ("1.10\n2e3", "NUMERIC"),
        ("1.5\nNaN\n1e300", "DOUBLE PRECISION"),
        ("02134\n01002", "TEXT"),
        ("+4930123456\n+14155550100", "TEXT"),
        ("true\nFALSE", "BOOLEAN"),
        ("2024-02-29\n2024/3/1\n5 Mar 2024", "DATE"),
        ("2023-02-29\n2023-02-30", "TEXT"),
        ("2024-02-29\n2024-02-29T23:00:00.5", "TIMESTAMP WITHOUT TIME ZONE"),
        ("2024-02-29 10:00Z\n2024-02-29T23:00:00+0530", "TIMESTAMPTZ"),
        ("2024-02-29 10:00Z\n2024-02-29 10:00", "TEXT"),
        ("9:30\n11:45:10 PM", "TIME WITHOUT TIME ZONE"),
        ("1.2.3\n10.0.0.1", "TEXT"),
    ] {
        assert_eq!(
            loaded(format!("v\n{values}\n")).lines().next().unwrap(),
            format!("v {expected}"),
            "{values:?}"
        );
    }
}

#[test]
fn an_ambiguous_date_needs_an_option_or_another_date_of_its_column() {
    let file = "id,day\n1,01/02/2024\n";
    assert_eq!(
        loaded(file),
        "error: line 2, column day, value \"01/02/2024\": the day cannot be told from the month; add --date-order dmy or --date-order mdy"
    );
    let stated = LoadOptions { date_order: Some(DateOrder::MonthFirst), ..LoadOptions::default() };
    assert_eq!(loaded_with(file.as_bytes(), &stated).unwrap(), "id BIGINT, day DATE\n1|2024-01-02");
    assert_eq!(
        loaded(format!("{file}2,13/02/2024 8:00\n")),
        "id BIGINT, day TIMESTAMP WITHOUT TIME ZONE\n1|2024-02-01\n2|2024-02-13 8:00"
    );
    assert!(
        loaded("id,day\n1,13/02/2024\n2,02/13/2024\n")
            .contains("dates with the day first and with the month first")
    );
    assert!(
        loaded("id,day\n1,01/02/24\n").contains("a date needs a year of four digits, so the column is text")
    );
}

#[test]
fn a_declared_date_is_not_guessed_either() {
    let options =
        LoadOptions { types: vec![("day".to_owned(), "date".to_owned())], ..LoadOptions::default() };
    assert!(loaded_with(b"id,day\n1,soon\n2,01/02/2024\n", &options).unwrap_err().contains("--date-order"));
    assert!(
        loaded_with(b"id,day\n1,01/02/24\n", &options)
            .unwrap()
            .contains("rejected line 2, column day, value \"01/02/24\"")
    );
}

#[test]
fn a_decimal_comma_needs_evidence() {
    assert_eq!(loaded("a;b;c\n1,5;1.234;1,234\n"), "a NUMERIC, b NUMERIC, c NUMERIC\n1.5|1234|1.234");
    assert_eq!(loaded("a,b\n\"1,234.5\",\"1,234\"\n"), "a NUMERIC, b NUMERIC\n1234.5|1234");
    assert!(loaded("a;b\nx;1,234\n").contains("--decimal-mark"));
    assert_eq!(loaded("a;b\nx;1.234\n"), "a TEXT, b NUMERIC\nx|1.234");
}

#[test]
fn a_marker_among_text_is_null_only_if_a_typed_column_has_it() {
    assert_eq!(loaded("a,b\nNA,NA\n\"NA\",1\n\"\",2\nx,3\n"), "a TEXT, b BIGINT\n\\N|\\N\nNA|1\n|2\nx|3");
    assert_eq!(
        loaded("a,b\nNA,1\nDE,2\n"),
        "a TEXT, b BIGINT\nNA|1\nDE|2\nwarning: column a keeps \"NA\" as text; --null 'NA' makes it NULL"
    );
}

#[test]
fn the_header_is_found_and_its_titles_become_names() {
    assert_eq!(
        loaded(",Wind Dir (°),a,A\n0,1,2,3\n"),
        "column1 BIGINT, wind_dir BIGINT, a BIGINT, a_2 BIGINT\n0|1|2|3"
    );
    assert_eq!(loaded("code,name\n9E,Endeavor\n"), "code TEXT, name TEXT\n9E|Endeavor");
    assert!(
        loaded("x,1\ny,2\n")
            .starts_with("column1 TEXT, column2 BIGINT\nx|1\ny|2\nwarning: line 1 looks like data")
    );
    assert!(
        loaded("Report,,\n\na,b,c\n1,2,3\n")
            .starts_with("a BIGINT, b BIGINT, c BIGINT\n1|2|3\nwarning: the text above the header in line 3")
    );
    assert!(
        loaded("a,b\n1,2\na,b\n3,4\n")
            .starts_with("a BIGINT, b BIGINT\n1|2\n3|4\nwarning: line 3 repeats the header")
    );
    assert!(loaded("a,b\nx,1,2\ny,3,4\n").starts_with("error: line 1 has 2 fields, but most lines have 3"));
}

#[test]
fn a_malformed_row_is_rejected_with_its_line() {
    assert_eq!(
        loaded("a,b\n\"x\ny\",1\n5\" nail,2\nz\nz,3,4\nw,5\n"),
        "a TEXT, b BIGINT\nx\\ny|1\n5\" nail|2\nw|5\nrejected line 5: the number of fields is 1, not 2; --fill makes the missing ones NULL\nrejected line 6: the number of fields is 3, not 2"
    );
    assert!(loaded("a,b\nx,1\n\"y,2\n").starts_with("error: line 3:"));
    assert!(loaded("{\"a\":1}\n{\"a\":\n").contains("rejected line 2: invalid JSON"));
    assert!(loaded("{\"a\":1,\"a\":2}\n").contains("rejected line 1: the object has the member \"a\" twice"));
    assert!(loaded("[\n{\"a\":1}\n]").contains("jq -c"));
    assert_eq!(loaded(""), "error: it is empty");
}

#[test]
fn json_keeps_its_types() {
    assert_eq!(
        loaded(
            "{\"id\":\"7\",\"n\":1.10,\"at\":\"2024-01-01T00:00:00Z\",\"x\":\"s\"}\n{\"x\":[1],\"id\":\"NULL\",\"ok\":true}\n"
        ),
        "id TEXT, n NUMERIC, at TIMESTAMPTZ, x JSONB, ok BOOLEAN\n7|1.10|2024-01-01T00:00:00Z|\"s\"|\\N\nNULL|\\N|\\N|[1]|true"
    );
}

#[test]
fn another_encoding_is_detected_and_named() {
    let (file, ..) =
        encoding_rs::WINDOWS_1252.encode("name,city\nJosé Müller,São Paulo\nFrançois,Besançon\n");
    assert!(loaded(&file).starts_with(
        "name TEXT, city TEXT\nJosé Müller|São Paulo\nFrançois|Besançon\nwarning: the file is not UTF-8"
    ));
    assert!(loaded(b"name\nJos\xc3\xa9\nM\xc3\xbcller\nx\xff\n").contains("José\nMüller"));
}

#[test]
fn no_row_is_skipped_or_merged_without_a_warning() {
    assert_eq!(
        loaded("a,b\n1,2\n,\n3,4\n"),
        "a BIGINT, b BIGINT\n1|2\n3|4\nwarning: lines without any value are skipped: 1"
    );
    assert!(loaded("a\n1\n\n3\n\n").ends_with("skipped: 1"));
    assert!(
        loaded("id\tname\n1\t\"5 inch\n2\tb\n3\t6 inch\"\n")
            .contains("line 2 has quotes that may be part of its text")
    );
    assert!(
        loaded("id\tname\n1\t\"Al\" Smith\n")
            .starts_with("id BIGINT, name TEXT\n1|\"Al\" Smith\nwarning: fields continue")
    );
    assert!(
        loaded("id\tname\n1\t\"a\"\n2\t\"b\"\n3\t\"c\"d\n").starts_with("id BIGINT, name TEXT\n1|a\n2|b\n")
    );
    assert!(loaded("ann,,\nbob,,\ncarl,rome,x\ndan,oslo,y\n").contains("carl|rome|x"));
    assert!(loaded("1,a|b\n2,c|d\n").starts_with("column1 BIGINT, column2 TEXT\n1|a|b\n2|c|d\n"));
    assert!(loaded("a b\n1 2\n").contains("--delimiter ' '"));
}

#[test]
fn comments_years_and_repetitions_do_not_hide_the_header() {
    assert!(
        loaded("# one\n# two\na,b\n1,2\n# three\n3,4\n")
            .starts_with("a BIGINT, b BIGINT\n1|2\n3|4\nrejected line 5")
    );
    assert!(
        loaded("country,2019,2020\nChad,6.1,6.0\n")
            .starts_with("country TEXT, 2019 NUMERIC, 2020 NUMERIC\nChad|6.1|6.0\nwarning: line 1 has years")
    );
    let rows: String = (0..12).map(|row| format!("n{row},c{row}\n")).collect();
    assert!(
        loaded(format!("name,city\n{rows}name,city\n"))
            .ends_with("line 14 repeats the header; such lines are skipped")
    );
}

#[test]
fn a_first_row_of_data_is_neither_a_header_nor_a_preamble() {
    for (file, first_row) in [
        ("GET,ok\nGET,ok\nPUT,fail\nGET,ok\n", "\nGET|ok\nGET|ok\nPUT|fail\nGET|ok\n"),
        ("Ada,1815,1852\nPlato,-428,-348\n", "\nAda|1815|1852\n"),
        ("1001,1500\n1002,900\n", "\n1001|1500\n"),
        ("name,city\nAl,Rome,\nBo,Oslo,\nCy,Bern,\n", "name TEXT, city TEXT\nAl|Rome\n"),
    ] {
        assert!(loaded(file).contains(first_row), "{file:?}: {}", loaded(file));
    }
    assert!(loaded("#rust\n#go\nkafka\nflink\n").contains("\n#go\nkafka\nflink"));
    assert!(loaded("name\nSmith, Al\nJones, Bo\nLee, Cy\n").starts_with("error: line 1 has 1 field"));
}

#[test]
fn a_declared_text_column_keeps_its_markers() {
    let options =
        LoadOptions { types: vec![("code".to_owned(), "text".to_owned())], ..LoadOptions::default() };
    assert_eq!(
        loaded_with(b"id,code\n1,NA\n", &options).unwrap(),
        "id BIGINT, code text\n1|NA\nwarning: column code keeps \"NA\" as text; --null 'NA' makes it NULL"
    );
}

#[test]
fn rows_that_omit_their_last_fields_are_filled_if_many_do() {
    assert!(
        loaded("a,b,c\n1,2,3\n4,5\n6,7\n")
            .starts_with("a BIGINT, b BIGINT, c BIGINT\n1|2|3\n4|5|\\N\n6|7|\\N\nwarning: many rows")
    );
    for file in
        ["a,b,c\nx,2,3\ny,5,6\nSource: a survey\nAll rights reserved\n", "a,b,c\n1,x,3\n2,broken\nline,6\n"]
    {
        assert_eq!(loaded(file).matches("rejected line").count(), 2, "{file:?}");
    }
}

#[test]
fn spaces_between_thousands_comments_in_json_and_columns_of_markers_are_understood() {
    assert_eq!(
        loaded("a;b;c\n1\u{a0}234,5;1'000;NA\n7;2;NA\n"),
        "a NUMERIC, b NUMERIC, c TEXT\n1234.5|1000|\\N\n7|2|\\N"
    );
    assert!(loaded("phone\n555 123 456\n").starts_with("phone TEXT\n555 123 456"));
    assert!(loaded("// export\n{\"a\":1}\n").starts_with("a BIGINT\n1\nrejected line 1: invalid JSON"));
}
