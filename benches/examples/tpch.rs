//! Prints the tables and the query templates of TPC-H as JSON, for `tests/system/views/slow_tpch.py`: `tpch SCALE_FACTOR`.

use std::fmt::Display;

use anyhow::Context;
use serde_json::json;
use tpchgen::distribution::Distributions;
use tpchgen::generators::{
    CustomerGenerator, LineItemGenerator, NationGenerator, OrderGenerator, PartGenerator, PartSuppGenerator,
    RegionGenerator, SupplierGenerator,
};
use tpchgen::q_and_a::queries::query;
use tpchgen::text::TextPool;

/// Comments are cut from this much text. The default of 300 MiB takes too long in an unoptimised build.
const TEXT_BYTES: i32 = 1 << 20;

fn lines(rows: impl Iterator<Item = impl Display>) -> Vec<String> {
    rows.map(|row| row.to_string()).collect()
}

fn main() -> anyhow::Result<()> {
    let scale: f64 = std::env::args().nth(1).context("usage: tpch SCALE_FACTOR")?.parse()?;
    let words = Distributions::static_default();
    let text = &TextPool::new(TEXT_BYTES, words);
    let all = json!({
        "region": lines(RegionGenerator::new_with_distributions_and_text_pool(words, text).iter()),
        "nation": lines(NationGenerator::new_with_distributions_and_text_pool(words, text).iter()),
        "supplier": lines(SupplierGenerator::new_with_distributions_and_text_pool(scale, 1, 1, words, text).iter()),
        "part": lines(PartGenerator::new_with_distributions_and_text_pool(scale, 1, 1, words, text).iter()),
        "partsupp": lines(PartSuppGenerator::new_with_text_pool(scale, 1, 1, text).iter()),
        "customer": lines(CustomerGenerator::new_with_distributions_and_text_pool(scale, 1, 1, words, text).iter()),
        "orders": lines(OrderGenerator::new_with_distributions_and_text_pool(scale, 1, 1, words, text).iter()),
        "lineitem": lines(LineItemGenerator::new_with_distributions_and_text_pool(scale, 1, 1, words, text).iter()),
        "queries": (1..=22).filter_map(query).collect::<Vec<_>>(),
    });
    println!("{all}");
    Ok(())
}
