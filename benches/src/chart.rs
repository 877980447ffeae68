//! Draws the first ratio of each row as a bar on a logarithmic axis.

use crate::bench::Row;
use crate::report::number;

const WIDTH: f64 = 960.0;
const ROW_HEIGHT: f64 = 18.0;
/// The position of the ratio 1, and the distance between doublings.
const ORIGIN: f64 = 600.0;
const DOUBLING: f64 = 56.0;
/// The ratios at the ends of the axis, as powers of two. Longer bars are cut.
const POWERS: [i32; 2] = [-2, 5];

fn position(ratio: f64) -> f64 {
    ORIGIN + DOUBLING * ratio.log2().clamp(POWERS[0].into(), POWERS[1].into())
}

fn text(x: f64, y: f64, anchor: &str, content: &str) -> String {
    let content = content.replace('&', "&amp;").replace('<', "&lt;");
    format!("<text x=\"{x:.0}\" y=\"{y:.0}\" text-anchor=\"{anchor}\">{content}</text>\n")
}

/// Returns the chart as SVG.
pub(crate) fn svg(rows: &[Row]) -> String {
    let ratios: Vec<(String, f64)> = rows
        .iter()
        .filter_map(|row| {
            Some((format!("{}, {}", row.name, row.figures.first()?.metric.name), row.figures[0].advantage()?))
        })
        .collect();
    let height = ROW_HEIGHT * (ratios.len() + 2) as f64;
    let tick = |power: i32| {
        let ratio = 2_f64.powi(power);
        let colour = if power == 0 { "#555" } else { "#ddd" };
        let x = position(ratio);
        format!("<path d=\"M{x:.0} {ROW_HEIGHT}V{height}\" stroke=\"{colour}\"/>\n")
            + &text(x, 14.0, "middle", &format!("{ratio}x"))
    };
    let bar = |((label, ratio), line): (&(String, f64), u32)| {
        let x = position(*ratio);
        let y = ROW_HEIGHT * f64::from(line);
        let colour = if *ratio < 1.0 { "#c8553d" } else { "#2a7f9e" };
        let bar = format!(
            "<path d=\"M{ORIGIN} {:.0}H{x:.0}\" stroke=\"{colour}\" stroke-width=\"12\"/>\n",
            y - 4.0
        );
        bar + &text(position(0.0) - 8.0, y, "end", label)
            + &text(x.max(ORIGIN) + 6.0, y, "start", &format!("{}x", number(*ratio)))
    };
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" font-family=\"sans-serif\" font-size=\"11\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n{}{}</svg>\n",
        (POWERS[0]..=POWERS[1]).map(tick).collect::<String>(),
        ratios.iter().zip(2..).map(bar).collect::<String>(),
    )
}
