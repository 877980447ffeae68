//! The libFuzzer executable, which `tests/fuzz/run` builds with `--cfg fuzzing`.
//!
//! `TIDEMILL_FUZZ_TARGET` selects the target; without it, the program lists the targets. If `TIDEMILL_FUZZ_SEEDS`
//! names a directory, the target's seeds are written there first. The arguments are libFuzzer's.

#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs, process};

use tidemill_fuzz::{batch, jaas, json_rows, messages, pgoutput, properties, sasl, schemas, sql};

struct Target {
    name: &'static str,
    /// Panics if the parser mishandles the input.
    check: fn(&[u8]),
    seeds: fn() -> Vec<Vec<u8>>,
}

const TARGETS: [Target; 10] = [
    Target { name: "request", check: messages::check_request, seeds: messages::request_seeds },
    Target { name: "response", check: messages::check_response, seeds: messages::response_seeds },
    Target { name: "batch", check: batch::check, seeds: batch::seeds },
    Target { name: "sasl", check: sasl::check, seeds: sasl::seeds },
    Target { name: "jaas", check: jaas::check, seeds: jaas::seeds },
    Target { name: "properties", check: properties::check, seeds: properties::seeds },
    Target { name: "pgoutput", check: tidemill_connectors::fuzzing::check_pgoutput, seeds: pgoutput::seeds },
    Target { name: "sql", check: tidemill_sql::fuzzing::check_sql, seeds: sql::seeds },
    Target { name: "json-rows", check: tidemill_sql::fuzzing::check_json_row, seeds: json_rows::seeds },
    Target { name: "schemas", check: schemas::check, seeds: schemas::seeds },
];

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let Ok(name) = env::var("TIDEMILL_FUZZ_TARGET") else {
        TARGETS.iter().for_each(|target| println!("{}", target.name));
        process::exit(0);
    };
    TARGETS.iter().find(|target| target.name == name).expect("TIDEMILL_FUZZ_TARGET names a target")
});

fn write_seeds(target: &Target) {
    let Some(directory) = env::var_os("TIDEMILL_FUZZ_SEEDS") else { return };
    for (index, seed) in (target.seeds)().iter().enumerate() {
        fs::write(Path::new(&directory).join(format!("seed-{index}")), seed)
            .expect("the directory is writable");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(&TARGET), |input: &[u8]| (TARGET.check)(input));
