//! The Nexmark queries, with one text for both systems. q6 is missing, because Flink cannot run `OVER` on an updating input.
//!
//! They differ from Nexmark's in four ways, on both sides: q10 writes to a topic; q12 uses event time, so that its result can
//! be verified; rankings break ties by time; and windowed results include their window.

use crate::peers::Side;

/// A query and the form of its result.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Query {
    pub(crate) name: &'static str,
    /// The primary key of an updating result. Flink's sink needs it.
    pub(crate) key: Option<&'static str>,
    /// Whether rows are emitted when the watermark has passed them.
    pub(crate) is_final: bool,
    text: &'static str,
}

const fn appending(name: &'static str, text: &'static str) -> Query {
    Query { name, key: None, is_final: false, text }
}

const fn updating(name: &'static str, key: &'static str, text: &'static str) -> Query {
    Query { key: Some(key), ..appending(name, text) }
}

const fn windowed(name: &'static str, text: &'static str) -> Query {
    Query { is_final: true, ..appending(name, text) }
}

/// Fetches and parses the bids, and has no result.
pub(crate) const LIMIT: Query =
    appending("fetch and parse only", "SELECT auction, bidder, price, ts, extra FROM bid WHERE price < 0");

pub(crate) const QUERIES: [Query; 22] = [
    appending("q0 pass through", "SELECT auction, bidder, price, ts, extra FROM bid"),
    appending("q1 currency conversion", "SELECT auction, bidder, price * 0.908 AS euros, ts, extra FROM bid"),
    appending("q2 selection", "SELECT auction, price FROM bid WHERE auction % 123 = 0"),
    appending(
        "q3 local item suggestion",
        "SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON p.id = a.seller
         WHERE a.category = 10 AND p.state IN ('OR', 'ID', 'CA')",
    ),
    updating(
        "q4 average price for a category",
        "category",
        "SELECT category, AVG(CAST(closing AS DOUBLE)) AS average
         FROM (SELECT a.category, MAX(b.price) AS closing $VALID_BIDS GROUP BY a.id, a.category) w GROUP BY category",
    ),
    windowed(
        "q5 hot items",
        "WITH counts AS (
             SELECT auction, window_start, window_end, COUNT(*) AS num
             FROM TABLE(HOP(TABLE bid, DESCRIPTOR($TIME), INTERVAL '2' SECOND, $WINDOW)) GROUP BY auction, window_start, window_end)
         SELECT c.auction, c.num, c.window_start FROM counts c
         JOIN (SELECT window_start, window_end, MAX(num) AS most FROM counts GROUP BY window_start, window_end) m
         ON c.window_start = m.window_start AND c.window_end = m.window_end AND c.num >= m.most",
    ),
    windowed(
        "q7 highest bid",
        "SELECT b.auction, b.price, b.bidder, b.ts, b.extra FROM bid b
         JOIN (SELECT window_end, MAX(price) AS highest FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR($TIME), $WINDOW))
             GROUP BY window_start, window_end) m ON b.price = m.highest
         WHERE b.$TIME BETWEEN m.window_end - $WINDOW AND m.window_end",
    ),
    windowed(
        "q8 monitor new users",
        "SELECT p.id, p.name, p.window_start
         FROM (SELECT id, name, window_start, window_end FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR($TIME), $WINDOW))
             GROUP BY id, name, window_start, window_end) p
         JOIN (SELECT seller, window_start, window_end FROM TABLE(TUMBLE(TABLE auction, DESCRIPTOR($TIME), $WINDOW))
             GROUP BY seller, window_start, window_end) a
         ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end",
    ),
    updating(
        "q9 winning bids",
        "id",
        "SELECT id, item, description, initial_bid, reserve, ts, expires, seller, category, extra, auction, bidder, price, bid_ts, bid_extra
         FROM (SELECT a.*, b.auction, b.bidder, b.price, b.ts AS bid_ts, b.extra AS bid_extra,
             ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.ts) AS n $VALID_BIDS) w WHERE n <= 1",
    ),
    appending("q10 log by minute", "SELECT auction, bidder, price, ts, extra, $DAY AS bid_day, $MINUTE AS bid_minute FROM bid"),
    windowed(
        "q11 user sessions",
        "SELECT bidder, COUNT(*) AS bids, window_start, window_end
         FROM TABLE(SESSION(TABLE bid PARTITION BY bidder, DESCRIPTOR($TIME), $WINDOW)) GROUP BY bidder, window_start, window_end",
    ),
    windowed(
        "q12 bids per window",
        "SELECT bidder, COUNT(*) AS bids, window_start, window_end
         FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR($TIME), $WINDOW)) GROUP BY bidder, window_start, window_end",
    ),
    appending(
        "q13 side input join",
        "SELECT b.auction, b.bidder, b.price, b.ts, s.label FROM bid b JOIN side_input $AS_OF AS s ON b.auction % 10000 = s.id",
    ),
    appending(
        "q14 calculation",
        "SELECT auction, bidder, price * 0.908 AS euros,
             CASE WHEN EXTRACT(HOUR FROM $TIME) BETWEEN 8 AND 18 THEN 'dayTime'
                 WHEN EXTRACT(HOUR FROM $TIME) NOT BETWEEN 7 AND 19 THEN 'nightTime' ELSE 'otherTime' END AS time_of_day,
             ts, extra, CHAR_LENGTH(extra) - CHAR_LENGTH(REPLACE(extra, 'c', '')) AS c_count
         FROM bid WHERE price * 0.908 > 1000000 AND price * 0.908 < 50000000",
    ),
    updating("q15 bidding statistics", "bid_day", "SELECT $DAY AS bid_day, $COUNTS, $DISTINCT_COUNTS FROM bid GROUP BY $DAY"),
    updating(
        "q16 channel statistics",
        "channel, bid_day",
        "SELECT channel, $DAY AS bid_day, MAX($MINUTE) AS last_minute, $COUNTS, $DISTINCT_COUNTS FROM bid GROUP BY channel, $DAY",
    ),
    updating(
        "q17 auction statistics",
        "auction, bid_day",
        "SELECT auction, $DAY AS bid_day, $COUNTS, MIN(price) AS lowest, MAX(price) AS highest,
             AVG(CAST(price AS DOUBLE)) AS average, SUM(price) AS total
         FROM bid GROUP BY auction, $DAY",
    ),
    updating(
        "q18 last bid",
        "bidder, auction",
        "SELECT auction, bidder, price, channel, url, ts, extra
         FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY $TIME DESC) AS n FROM bid) b WHERE n <= 1",
    ),
    updating(
        "q19 top 10 prices",
        "auction, n",
        "SELECT auction, bidder, price, channel, url, ts, extra, n
         FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC, ts) AS n FROM bid) b WHERE n <= 10",
    ),
    appending(
        "q20 bids with their auction",
        "SELECT b.auction, b.bidder, b.price, b.channel, b.url, b.ts, b.extra, a.item, a.description, a.initial_bid, a.reserve,
             a.ts AS auction_ts, a.expires, a.seller, a.category, a.extra AS auction_extra
         FROM bid b JOIN auction a ON a.id = b.auction WHERE a.category = 10",
    ),
    appending(
        "q21 channel id",
        "SELECT auction, bidder, price, channel,
             CASE LOWER(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
                 ELSE $CHANNEL_ID END AS channel_id
         FROM bid WHERE $CHANNEL_ID IS NOT NULL OR LOWER(channel) IN ('apple', 'google', 'facebook', 'baidu')",
    ),
    appending("q22 URL directories", "SELECT auction, bidder, price, channel, $DIRECTORIES FROM bid"),
];

/// The placeholders that the systems spell differently: Tidemill's text, then Flink's.
const DIALECTS: [(&str, [&str; 2]); 6] = [
    ("$TIME", ["ts", "moment"]),
    ("$DAY", ["FORMAT_TIMESTAMP(ts, 'yyyy-MM-dd', 'UTC')", "DATE_FORMAT(moment, 'yyyy-MM-dd')"]),
    ("$MINUTE", ["FORMAT_TIMESTAMP(ts, 'HH:mm', 'UTC')", "DATE_FORMAT(moment, 'HH:mm')"]),
    (
        "$CHANNEL_ID",
        [
            "REGEXP_EXTRACT('(&|^)channel_id=([^&]*)', url, 2)",
            "REGEXP_EXTRACT(url, '(&|^)channel_id=([^&]*)', 2)",
        ],
    ),
    // A view has no temporal join, and so stores the bids.
    ("$AS_OF", ["", "FOR SYSTEM_TIME AS OF b.moment"]),
    (
        "$DIRECTORIES",
        [
            "SPLIT_PART(url, '/', 4) AS dir1, SPLIT_PART(url, '/', 5) AS dir2, SPLIT_PART(url, '/', 6) AS dir3",
            "SPLIT_INDEX(url, '/', 3) AS dir1, SPLIT_INDEX(url, '/', 4) AS dir2, SPLIT_INDEX(url, '/', 5) AS dir3",
        ],
    ),
];

/// Returns the counts of a value over all bids and over three ranges of prices.
fn counts(value: &str, name: &str) -> String {
    let ranges =
        ["price < 10000", "price >= 10000 AND price < 1000000", "price >= 1000000"].into_iter().zip(1..);
    let filtered: String = ranges
        .map(|(range, rank)| format!(", COUNT({value}) FILTER (WHERE {range}) AS {name}_{rank}"))
        .collect();
    format!("COUNT({value}) AS {name}{filtered}")
}

impl Query {
    pub(crate) fn text(&self, side: Side) -> String {
        let distinct =
            [counts("DISTINCT bidder", "bidders"), counts("DISTINCT auction", "auctions")].join(", ");
        let text = self
            .text
            .replace(
                "$VALID_BIDS",
                "FROM auction a, bid b WHERE a.id = b.auction AND b.ts BETWEEN a.ts AND a.expires",
            )
            .replace("$WINDOW", "INTERVAL '10' SECOND")
            .replace("$COUNTS", &counts("*", "bids"))
            .replace("$DISTINCT_COUNTS", &distinct);
        DIALECTS.iter().fold(text, |text, (name, spellings)| {
            text.replace(name, spellings[usize::from(side == Side::Peer)])
        })
    }

    /// Returns whether the query reads a topic.
    pub(crate) fn reads(&self, topic: &str) -> bool {
        let text = self.text(Side::Tidemill);
        ["FROM", "JOIN", "TABLE", "a,"].iter().any(|before| text.contains(&format!("{before} {topic}")))
    }

    /// Returns the statement that creates the view `result`.
    pub(crate) fn view(&self, is_partitioned: bool) -> String {
        let mut properties = Vec::new();
        if self.is_final {
            properties.push("WATERMARK_DELAY='4 SECONDS', EMIT='FINAL'");
        }
        if is_partitioned {
            properties.push("EXECUTION='PARTITIONED'");
        }
        let with =
            if properties.is_empty() { String::new() } else { format!("WITH ({})", properties.join(", ")) };
        format!("CREATE MATERIALIZED VIEW result {with} AS {};", self.text(Side::Tidemill))
    }
}
