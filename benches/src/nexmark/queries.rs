//! The Nexmark queries that ksqlDB's dialect can express. Each creates a stream or table named `RESULT`.
//!
//! Two of them omit Nexmark's distinct counts of bidders and auctions, which are approximate in ksqlDB.
//! Nexmark's unbounded joins use a one-hour window, longer than the events span. Event time is the record
//! timestamp.

use super::batch;
use super::events::Events;
use super::outcome::Outcome;

/// The stream that all queries read.
pub(crate) const EVENTS: &str = "
    CREATE STREAM events (
        person STRUCT<id BIGINT, name STRING, city STRING, state STRING, extra STRING>,
        auction STRUCT<id BIGINT, item STRING, reserve BIGINT, seller BIGINT, category BIGINT, extra STRING>,
        bid STRUCT<auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, extra STRING>
    ) WITH (kafka_topic='events', value_format='JSON');";

/// The sources of the stream-table joins: bids keyed by bidder, and people.
pub(crate) const BIDS_AND_PEOPLE: &str = "
    CREATE STREAM bids (bidder BIGINT KEY, auction BIGINT, price BIGINT, channel STRING, url STRING, extra STRING)
        WITH (kafka_topic='bids', value_format='JSON');
    CREATE TABLE people (id BIGINT PRIMARY KEY, name STRING, city STRING, state STRING, extra STRING)
        WITH (kafka_topic='people', value_format='JSON');";

/// A query's category, which determines its performance target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// A stateless row-by-row query.
    Rows,
    /// An aggregation into a table.
    Groups,
    Joins,
}

/// A Nexmark query, or another query over its events.
pub(crate) struct Query {
    /// The Nexmark name, if it has one.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) work: Work,
    text: &'static str,
    /// Computes the expected result.
    pub(crate) batch: fn(Events) -> Outcome,
}

/// Substitutions for `{day}` and `{prices}`.
const DAY: &str = "FORMAT_TIMESTAMP(FROM_UNIXTIME(ROWTIME), 'yyyy-MM-dd')";
const PRICES: &str = "SUM(CASE WHEN bid->price < 10000 THEN 1 ELSE 0 END) AS low,
    SUM(CASE WHEN bid->price >= 10000 AND bid->price < 1000000 THEN 1 ELSE 0 END) AS middle,
    SUM(CASE WHEN bid->price >= 1000000 THEN 1 ELSE 0 END) AS high";

impl Query {
    /// Returns the statements that create `RESULT`.
    pub(crate) fn statements(&self) -> String {
        self.text.replace("{day}", DAY).replace("{prices}", PRICES)
    }
}

pub(crate) static QUERIES: [Query; 13] = [
    Query {
        name: "q0",
        title: "pass through",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price AS price, bid->extra AS extra
            FROM events WHERE bid IS NOT NULL;",
        batch: batch::pass_through,
    },
    Query {
        name: "q1",
        title: "other currency",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price * 0.908 AS price
            FROM events WHERE bid IS NOT NULL;",
        batch: batch::other_currency,
    },
    Query {
        name: "q2",
        title: "few auctions",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->price AS price FROM events
            WHERE bid->auction % 123 = 0;",
        batch: batch::few_auctions,
    },
    Query {
        name: "q3",
        title: "sellers of three states",
        work: Work::Joins,
        text: "CREATE STREAM sellers AS SELECT auction->seller AS seller, auction->id AS auction FROM events
                WHERE auction->category = 10 PARTITION BY auction->seller;
            CREATE STREAM people AS SELECT person->id AS id, person->name AS name, person->city AS city, person->state AS state
                FROM events WHERE person->state IN ('OR', 'ID', 'CA') PARTITION BY person->id;
            CREATE STREAM result AS SELECT s.seller AS seller, p.name AS name, p.city AS city, p.state AS state, s.auction AS auction
                FROM sellers s JOIN people p WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON s.seller = p.id;",
        batch: batch::sellers,
    },
    Query {
        name: "q11",
        title: "sessions of bidders",
        work: Work::Groups,
        text: "CREATE TABLE result AS SELECT bid->bidder AS bidder, COUNT(*) AS bids FROM events WINDOW SESSION (10 SECONDS)
            WHERE bid IS NOT NULL GROUP BY bid->bidder;",
        batch: batch::sessions,
    },
    Query {
        name: "q14",
        title: "calculation",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price * 0.908 AS price,
                CASE WHEN (ROWTIME / 3600000) % 24 BETWEEN 8 AND 18 THEN 'day'
                    WHEN (ROWTIME / 3600000) % 24 BETWEEN 7 AND 19 THEN 'other' ELSE 'night' END AS part,
                LEN(bid->extra) - LEN(REPLACE(bid->extra, 'c', '')) AS letters
            FROM events WHERE bid->price * 0.908 > 1000000 AND bid->price * 0.908 < 50000000;",
        batch: batch::calculation,
    },
    Query {
        name: "q15",
        title: "statistics of days",
        work: Work::Groups,
        text: "CREATE TABLE result AS SELECT {day} AS day, COUNT(*) AS bids, {prices}
            FROM events WHERE bid IS NOT NULL GROUP BY {day};",
        batch: batch::days,
    },
    Query {
        name: "q16",
        title: "statistics of channels",
        work: Work::Groups,
        text: "CREATE TABLE result WITH (key_format='JSON') AS SELECT bid->channel AS channel, {day} AS day, COUNT(*) AS bids,
            {prices} FROM events WHERE bid IS NOT NULL GROUP BY bid->channel, {day};",
        batch: batch::channels,
    },
    Query {
        name: "q17",
        title: "statistics of auctions",
        work: Work::Groups,
        text: "CREATE TABLE result WITH (key_format='JSON') AS SELECT bid->auction AS auction, {day} AS day, COUNT(*) AS bids,
            {prices}, MIN(bid->price) AS least, MAX(bid->price) AS most, AVG(bid->price) AS mean, SUM(bid->price) AS total
            FROM events WHERE bid IS NOT NULL GROUP BY bid->auction, {day};",
        batch: batch::auctions,
    },
    Query {
        name: "q18",
        title: "last bids",
        work: Work::Groups,
        text: "CREATE TABLE result WITH (key_format='JSON') AS SELECT bid->bidder AS bidder, bid->auction AS auction,
                LATEST_BY_OFFSET(bid->price) AS price, LATEST_BY_OFFSET(bid->channel) AS channel
            FROM events WHERE bid IS NOT NULL GROUP BY bid->bidder, bid->auction;",
        batch: batch::last_bids,
    },
    Query {
        name: "q20",
        title: "bids with their auctions",
        work: Work::Joins,
        text: "CREATE STREAM auctions AS SELECT auction->id AS id, auction->item AS item, auction->seller AS seller FROM events
                WHERE auction->category = 10 PARTITION BY auction->id;
            CREATE STREAM bids AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price AS price FROM events
                WHERE bid IS NOT NULL PARTITION BY bid->auction;
            CREATE STREAM result AS SELECT b.auction AS auction, b.bidder AS bidder, b.price AS price, a.item AS item, a.seller AS seller
                FROM bids b JOIN auctions a WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON b.auction = a.id;",
        batch: batch::bids_with_auctions,
    },
    Query {
        name: "q21",
        title: "numbers of channels",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price AS price,
                CASE WHEN LCASE(bid->channel) = 'apple' THEN '0' WHEN LCASE(bid->channel) = 'google' THEN '1'
                    WHEN LCASE(bid->channel) = 'facebook' THEN '2' WHEN LCASE(bid->channel) = 'baidu' THEN '3'
                    ELSE REGEXP_EXTRACT('(&|^)channel_id=([^&]*)', bid->url, 2) END AS channel
            FROM events WHERE REGEXP_EXTRACT('(&|^)channel_id=([^&]*)', bid->url, 2) IS NOT NULL
                OR LCASE(bid->channel) IN ('apple', 'google', 'facebook', 'baidu');",
        batch: batch::numbers_of_channels,
    },
    Query {
        name: "q22",
        title: "folders of addresses",
        work: Work::Rows,
        text: "CREATE STREAM result AS SELECT bid->auction AS auction, bid->bidder AS bidder, bid->price AS price,
                SPLIT(bid->url, '/')[4] AS dir1, SPLIT(bid->url, '/')[5] AS dir2, SPLIT(bid->url, '/')[6] AS dir3
            FROM events WHERE bid IS NOT NULL;",
        batch: batch::folders,
    },
];

/// Query shapes that ksqlDB's documentation gives throughput for, but Nexmark lacks: a stream-table join, and
/// a pipeline of its three examples whose filter passes nine of ten rows.
pub(crate) static SHAPES: [Query; 2] = [
    Query {
        name: "table join",
        title: "bids with the cities of their bidders",
        work: Work::Joins,
        text: "CREATE STREAM result AS SELECT b.bidder AS bidder, b.auction AS auction, b.price AS price, b.channel AS channel,
                b.url AS url, b.extra AS extra, p.city AS city, p.state AS state
            FROM bids b JOIN people p ON b.bidder = p.id;",
        batch: batch::bids_with_bidders,
    },
    Query {
        name: "pipeline",
        title: "bids filtered, joined with their bidders, and counted",
        work: Work::Groups,
        text: "CREATE STREAM large AS SELECT * FROM bids WHERE price >= 400;
            CREATE STREAM placed AS SELECT l.bidder AS bidder, l.auction AS auction, l.price AS price, l.channel AS channel,
                l.url AS url, l.extra AS extra, p.city AS city, p.state AS state
            FROM large l JOIN people p ON l.bidder = p.id;
            CREATE TABLE result WITH (key_format='JSON') AS SELECT state, city, COUNT(*) AS bids FROM placed GROUP BY state, city;",
        batch: batch::cities,
    },
];
