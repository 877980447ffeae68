"""Runs the Nexmark queries as views over generated events, and compares them with Postgres."""

import datetime
import random
import unittest

from system.views.deployment import EXECUTIONS, Deployment, postgres
from system.views.nexmark import QUERIES, in_postgres
from system.views.oracle import Source, differences

STREAMS = {
    "person": "id BIGINT, name VARCHAR, city VARCHAR, state VARCHAR, ts TIMESTAMP",
    "auction": "id BIGINT, item VARCHAR, description VARCHAR, initial_bid BIGINT, reserve BIGINT, ts TIMESTAMP, expires TIMESTAMP, "
    "seller BIGINT, category BIGINT, extra VARCHAR",
    "bid": "auction BIGINT, bidder BIGINT, price BIGINT, channel VARCHAR, url VARCHAR, ts TIMESTAMP, extra VARCHAR",
}
EVENTS = 2_500


def events():
    """Returns the rows of each stream, in Nexmark's proportions. Prices and times are unique, so that no ranking has ties."""
    rng = random.Random(1)
    rows = {name: [] for name in STREAMS}
    prices = list({int(10 ** rng.uniform(2, 8)) for _ in range(EVENTS * 2)})
    rng.shuffle(prices)
    # The events cross midnight.
    start = datetime.datetime.fromisoformat("2026-01-01T23:58:00")
    for number in range(EVENTS):
        time = start + datetime.timedelta(milliseconds=97 * number)
        people = len(rows["person"])
        auctions = len(rows["auction"])
        if number % 50 == 0:
            rows["person"].append([people, f"person {people}", f"city {people % 7}", rng.choice(["OR", "ID", "CA", "WA"]), time])
        elif number % 50 < 4:
            expires = time + datetime.timedelta(seconds=rng.randrange(1, 20))
            seller = max(people - rng.randrange(1, 5), 0)
            rows["auction"].append([auctions, f"item {auctions}", "used", 10, 500, time, expires, seller, rng.randrange(10, 13), "x"])
        else:
            url = f"https://example.com/a{number % 3}/b{number % 5}/c/item.htm?query=1" + rng.choice(["", f"&channel_id={number % 9}"])
            channel = rng.choice(["Apple", "Google", "channel-1", "channel-2"])
            extra = "".join(rng.choices("abc", k=6))
            rows["bid"].append([max(auctions - rng.randrange(1, 9), 0), rng.randrange(people), prices[number], channel, url, time, extra])
    return rows


class Nexmark(unittest.TestCase):
    def test_all_queries_equal_postgres(self):
        for execution in EXECUTIONS:
            with self.subTest(execution):
                self.check(execution)

    def check(self, execution):
        with postgres() as database, Deployment() as deployment:
            for name, rows in events().items():
                Source(deployment, database, name, STREAMS[name], partitions=2, properties=", TIMESTAMP='ts'").load(rows)
            Source(deployment, database, "side_input", "id BIGINT, label VARCHAR", keys=1).load([key, f"label {key}"] for key in range(100))
            for number, query in enumerate(QUERIES):
                with self.subTest(number):
                    deployment.sql.execute(f"CREATE MATERIALIZED VIEW q{number} WITH (EXECUTION='{execution}') AS {query}")
            queries = {f"q{number}": in_postgres(query) for number, query in enumerate(QUERIES)}
            self.assertEqual(len(queries), 23)
            self.assertEqual([name for name, query in queries.items() if not database.execute(query).fetchone()], [])
            self.assertEqual(differences(deployment, database, queries, 900), [])
