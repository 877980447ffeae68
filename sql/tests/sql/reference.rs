//! Checks that the generated SQL reference pages match the code.

#[test]
fn the_pages_about_sql_are_up_to_date() {
    let pages = [
        (include_str!("../../../docs/sql-reference.md"), tidemill_sql::sql_reference()),
        (include_str!("../../../docs/sql-functions.md"), tidemill_sql::function_reference()),
    ];
    for (page, expected) in pages {
        assert_eq!(page, expected, "regenerate the page with the command that it names");
    }
}
