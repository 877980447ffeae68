//! The libFuzzer executable, which `tests/fuzz/run` builds with coverage instrumentation.
//!
//! `TIDEMILL_FUZZ_TARGET` selects the target; without it, the program lists the targets. If `TIDEMILL_FUZZ_SEEDS`
//! names a directory, the target's seeds are written there first. The arguments are libFuzzer's.

#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs, process};

use tidemill_fuzz::{TARGETS, Target};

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
