"""The 23 queries of the Nexmark benchmark as views. Where Postgres lacks the syntax, a query has a second form for the comparison.

Query 12 groups by the time of the record, and query 13 joins the current side input: a view has no processing time.
"""

SECONDS_10 = "INTERVAL '10' SECOND"
DAY = "FORMAT_TIMESTAMP(ts, 'yyyy-MM-dd', 'UTC')"
MINUTE = "FORMAT_TIMESTAMP(ts, 'HH:mm', 'UTC')"
CHANNEL_ID = "REGEXP_EXTRACT('(&|^)channel_id=([^&]*)', url, 2)"
VALID_BIDS = "FROM auction a, bid b WHERE a.id = b.auction AND b.ts BETWEEN a.ts AND a.expires"
BID_SESSIONS = f"SESSION(bid PARTITION BY bidder, ts, {SECONDS_10})"
BID_HOPS = f"HOP(bid, ts, INTERVAL '2' SECOND, {SECONDS_10})"
PRICE_RANKS = ["price < 10000", "price >= 10000 AND price < 1000000", "price >= 1000000"]


def _tumble(source):
    return f"TUMBLE({source}, ts, {SECONDS_10})"


def _by_rank(*counted):
    filters = ["", *(f" FILTER (WHERE {condition})" for condition in PRICE_RANKS)]
    return ", ".join(f"COUNT({value}){only} AS count_{column}_{rank}" for column, value in enumerate(counted) for rank, only in enumerate(filters))


_HOT_ITEMS = f"SELECT auction, window_start, window_end, COUNT(*) AS num FROM {BID_HOPS} h GROUP BY auction, window_start, window_end"
_STATISTICS = _by_rank("*", "DISTINCT bidder", "DISTINCT auction")
QUERIES = [
    "SELECT auction, bidder, price, ts, extra FROM bid",
    "SELECT auction, bidder, price * 0.908 AS euros, ts, extra FROM bid",
    "SELECT auction, price FROM bid WHERE auction % 123 = 0",
    "SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON p.id = a.seller WHERE a.category = 10 AND p.state IN ('OR', 'ID', 'CA')",
    f"SELECT category, AVG(closing) AS average FROM (SELECT a.category, MAX(b.price) AS closing {VALID_BIDS} GROUP BY a.id, a.category) w GROUP BY category",
    f"""WITH counts AS ({_HOT_ITEMS})
        SELECT c.auction, c.num FROM counts c
        JOIN (SELECT window_start, window_end, MAX(num) AS most FROM counts GROUP BY window_start, window_end) m
        ON c.window_start = m.window_start AND c.window_end = m.window_end AND c.num >= m.most""",
    f"""SELECT seller, AVG(price) OVER (PARTITION BY seller ORDER BY ts ROWS BETWEEN 10 PRECEDING AND CURRENT ROW) AS average
        FROM (SELECT a.seller, b.price, b.ts, ROW_NUMBER() OVER (PARTITION BY a.id, a.seller ORDER BY b.price DESC) AS n {VALID_BIDS}) w WHERE n = 1""",
    f"""SELECT b.auction, b.price, b.bidder, b.ts, b.extra FROM bid b
        JOIN (SELECT window_end, MAX(price) AS highest FROM {_tumble("bid")} t GROUP BY window_start, window_end) m ON b.price = m.highest
        WHERE b.ts BETWEEN m.window_end - {SECONDS_10} AND m.window_end""",
    f"""SELECT p.id, p.name, p.window_start AS opened FROM (SELECT DISTINCT id, name, window_start, window_end FROM {_tumble("person")} t) p
        JOIN (SELECT DISTINCT seller, window_start, window_end FROM {_tumble("auction")} t) a
        ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end""",
    f"""SELECT id, item, description, initial_bid, reserve, ts, expires, seller, category, extra, auction, bidder, price, bid_ts, bid_extra
        FROM (SELECT a.*, b.auction, b.bidder, b.price, b.ts AS bid_ts, b.extra AS bid_extra,
            ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.ts) AS n {VALID_BIDS}) w WHERE n = 1""",
    f"SELECT auction, bidder, price, ts, extra, {DAY} AS bid_day, {MINUTE} AS bid_minute FROM bid",
    f"SELECT bidder, COUNT(*) AS bids, window_start, window_end FROM {BID_SESSIONS} s GROUP BY bidder, window_start, window_end",
    f"SELECT bidder, COUNT(*) AS bids, window_start, window_end FROM TUMBLE(bid, FROM_UNIXTIME(ROWTIME), {SECONDS_10}) t GROUP BY bidder, window_start, window_end",
    "SELECT b.auction, b.bidder, b.price, b.ts, s.label FROM bid b JOIN side_input s ON b.auction % 10000 = s.id",
    """SELECT auction, bidder, price * 0.908 AS euros,
            CASE WHEN EXTRACT(HOUR FROM ts) BETWEEN 8 AND 18 THEN 'dayTime' WHEN EXTRACT(HOUR FROM ts) NOT BETWEEN 7 AND 19 THEN 'nightTime' ELSE 'otherTime' END AS period,
            ts, extra, CHAR_LENGTH(extra) - CHAR_LENGTH(REPLACE(extra, 'c', '')) AS c_count
        FROM bid WHERE price * 0.908 > 1000000 AND price * 0.908 < 50000000""",
    f"SELECT {DAY} AS bid_day, {_STATISTICS} FROM bid GROUP BY {DAY}",
    f"SELECT channel, {DAY} AS bid_day, MAX({MINUTE}) AS last_minute, {_STATISTICS} FROM bid GROUP BY channel, {DAY}",
    f"""SELECT auction, {DAY} AS bid_day, {_by_rank("*")}, MIN(price) AS lowest, MAX(price) AS highest, AVG(price) AS average, SUM(price) AS total
        FROM bid GROUP BY auction, {DAY}""",
    """SELECT auction, bidder, price, channel, url, ts, extra
        FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY ts DESC) AS n FROM bid) b WHERE n = 1""",
    "SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC) AS n FROM bid) b WHERE n <= 10",
    """SELECT b.*, a.item, a.description, a.initial_bid, a.reserve, a.ts AS auction_ts, a.expires, a.seller, a.category, a.extra AS auction_extra
        FROM bid b JOIN auction a ON a.id = b.auction WHERE a.category = 10""",
    f"""SELECT auction, bidder, price, channel,
            CASE LOWER(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3' ELSE {CHANNEL_ID} END AS channel_id
        FROM bid WHERE {CHANNEL_ID} IS NOT NULL OR LOWER(channel) IN ('apple', 'google', 'facebook', 'baidu')""",
    "SELECT auction, bidder, price, channel, SPLIT_PART(url, '/', 4) AS dir1, SPLIT_PART(url, '/', 5) AS dir2, SPLIT_PART(url, '/', 6) AS dir3 FROM bid",
]


def _postgres_windows(source, slide, count):
    start = f"date_bin('{slide} s', ts, '1970-01-01') - k * INTERVAL '{slide} s'"
    return f"(SELECT {source}.*, {start} AS window_start, {start} + {SECONDS_10} AS window_end FROM {source}, generate_series(0, {count - 1}) k)"


_POSTGRES_SESSIONS = f"""(SELECT bidder, MIN(ts) OVER w AS window_start, MAX(ts) OVER w + {SECONDS_10} AS window_end
    FROM (SELECT bidder, ts, COUNT(*) FILTER (WHERE opens) OVER (PARTITION BY bidder ORDER BY ts) AS number
        FROM (SELECT bidder, ts, ts - LAG(ts) OVER (PARTITION BY bidder ORDER BY ts) >= {SECONDS_10} AS opens FROM bid) gaps) numbered
    WINDOW w AS (PARTITION BY bidder, number))"""
_IN_POSTGRES = {
    "FROM_UNIXTIME(ROWTIME)": "ts",
    **{_tumble(source): _postgres_windows(source, 10, 1) for source in ["bid", "person", "auction"]},
    BID_HOPS: _postgres_windows("bid", 2, 5),
    BID_SESSIONS: _POSTGRES_SESSIONS,
    DAY: "to_char(ts, 'YYYY-MM-DD')",
    MINUTE: "to_char(ts, 'HH24:MI')",
    CHANNEL_ID: "(regexp_match(url, '(&|^)channel_id=([^&]*)'))[2]",
}


def in_postgres(query):
    for ours, theirs in _IN_POSTGRES.items():
        query = query.replace(ours, theirs)
    return query
