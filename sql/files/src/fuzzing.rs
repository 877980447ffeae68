//! The entry points of the `copy` and `load` targets of `make fuzz`.

use crate::copy::{BINARY_SIGNATURE, CopyFormat, CopyOptions, Fields, RowReader, write_row};
use crate::load::{LoadOptions, Survey};

type Rows = Vec<Vec<Option<Vec<u8>>>>;

/// Returns the rows before the first error.
fn rows_of(input: &[u8], format: CopyFormat) -> Rows {
    let mut reader = RowReader::new(input, CopyOptions::of(format));
    let mut fields = Fields::default();
    let mut rows = Vec::new();
    let has_header = reader.skip_header(&[]).is_ok();
    while has_header && reader.read(&mut fields).unwrap_or(false) {
        rows.push((0..fields.len()).map(|index| fields.get(index).map(<[u8]>::to_vec)).collect());
    }
    rows
}

/// Reads the input in each format of `COPY`.
///
/// # Panics
/// If its rows change when they are written and read again.
pub fn check_copy(input: &[u8]) {
    for format in [CopyFormat::Text, CopyFormat::Csv, CopyFormat::Binary] {
        let rows = rows_of(input, format);
        let mut written =
            if format == CopyFormat::Binary { [BINARY_SIGNATURE, &[0; 8]].concat() } else { Vec::new() };
        for row in &rows {
            write_row(&mut written, &CopyOptions::of(format), row.iter().map(Option::as_deref));
        }
        assert_eq!(rows_of(&written, format), rows, "{format:?}");
    }
}

/// Surveys the input as a file, and converts its rows.
///
/// # Panics
/// If the two passes see different rows, or a converted row has another number of fields than the columns.
pub fn check_load(input: &[u8]) {
    let open = || Ok(Box::new(input) as _);
    let options = LoadOptions::default();
    let Ok(survey) = Survey::of(&open, &options) else { return };
    let Ok(plan) = survey.plan(&options, None) else { return };
    let mut converter = plan.converter(&open).expect("the survey has read the same input");
    let mut part = Vec::new();
    let mut rejected = Vec::new();
    while converter.fill(&mut part, &mut rejected).expect("the survey has read the same input") {}
    let rows = rows_of(&part, CopyFormat::Text);
    assert_eq!((rows.len() + rejected.len()) as u64, plan.row_count);
    assert!(rows.iter().all(|row| row.len() == plan.columns.len() + 1));
}
