//! The documentation of SQL is what the code says of itself.

#[test]
fn the_pages_about_sql_are_up_to_date() {
    let pages = [
        (include_str!("../../../docs/sql-reference.md"), tidemill_sql::sql_reference()),
        (include_str!("../../../docs/sql-functions.md"), tidemill_sql::function_reference()),
    ];
    for (page, expected) in pages {
        assert_eq!(page, expected, "the page says how it is made");
    }
}
