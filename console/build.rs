//! Lists the built pages in `web/dist` for embedding. Without them, the console serves a page that says how to build them.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dist = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("web/dist");
    println!("cargo::rerun-if-changed=web/dist");
    let mut files: Vec<PathBuf> =
        fs::read_dir(dist).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    files.sort();
    let mut table = String::from("&[");
    for path in &files {
        if let Some(name) = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".gz")) {
            write!(table, "({name:?}, include_bytes!({path:?})),")?;
        }
    }
    Ok(fs::write(PathBuf::from(env::var("OUT_DIR")?).join("pages.rs"), table + "]")?)
}
