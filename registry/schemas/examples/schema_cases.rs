//! Checks pairs of schemas with known verdicts: `schema_cases FILE`.
//!
//! Each line of the file is `{id, type, old, new, backward_compatible}`.

use std::error::Error;

use tidemill_schemas::{CompatibilityLevel, ParsedSchema, SchemaType};

#[derive(serde::Deserialize)]
struct Case {
    id: String,
    r#type: SchemaType,
    old: String,
    new: String,
    backward_compatible: bool,
}

fn check(case: &Case) -> Result<(), Box<dyn Error>> {
    // The registry compares schemas in their stored, canonical form.
    let stored = |text: &str| {
        let canonical = ParsedSchema::parse(case.r#type, text, &[])?.canonical_text(false);
        ParsedSchema::parse(case.r#type, &canonical, &[])
    };
    let violations = CompatibilityLevel::Backward.violations(&stored(&case.new)?, &stored(&case.old)?);
    match violations.is_empty() == case.backward_compatible {
        true => Ok(()),
        false => {
            Err(format!("expected backward_compatible={}, found {violations:?}", case.backward_compatible)
                .into())
        }
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("usage: schema_cases FILE")?;
    let cases: Vec<Case> =
        std::fs::read_to_string(path)?.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let agrees = |case: &&Case| check(case).inspect_err(|error| println!("{}: {error}", case.id)).is_ok();
    let agreeing = cases.iter().filter(agrees).count();
    println!("schema compatibility: {agreeing} of {} pairs agree", cases.len());
    if agreeing == cases.len() && agreeing > 0 { Ok(()) } else { Err("some verdicts differ".into()) }
}
