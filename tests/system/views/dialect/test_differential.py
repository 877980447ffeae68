"""Compares generated queries over captured tables of all types with Postgres, as views on two servers and as batch queries.

A seed determines the queries and changes of a round, and its time zone. SEED is the first (0), and ROUNDS their number (2).
"""

import os
import random
import unittest

import psycopg

from system.support.checks import require
from system.views.deployment import postgres
from system.views.dialect.comparison import captured
from system.views.dialect.generator import TYPES, Generator, column_of

QUERIES_PER_ROUND = 40
TABLES = ["one", "other"]


def change(database, generator, count):
    for _ in range(count):
        table = generator.choice(TABLES)
        key = generator.randrange(14)
        database.execute(f"DELETE FROM {table} WHERE id = {key}")
        if generator.random() < 0.8:
            values = [generator.choice([None, *values]) for values in TYPES.values()]
            database.execute(f"INSERT INTO {table} VALUES ({key}{', %s' * len(values)})", values)


def valid_queries(database, generator):
    while True:
        query = generator.query()
        try:
            if database.execute(query).rowcount > 0:
                yield query
        except (psycopg.ProgrammingError, psycopg.NotSupportedError):
            continue


def run_round(seed):
    generator = random.Random(seed)
    with postgres() as database:
        database.execute("CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy')")
        for table in TABLES:
            database.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, {', '.join(f'{column_of(kind)} {kind}' for kind in TYPES)})")
        change(database, generator, 40)
        with captured(database, servers=2) as pipeline:
            for connection in [database, *pipeline.deployment.servers]:
                connection.execute(f"SET TIME ZONE '{'America/New_York' if seed % 2 else 'UTC'}'")
            queries = valid_queries(database, Generator(generator, TABLES))
            queries = [next(queries) for _ in range(QUERIES_PER_ROUND)]
            for query in queries:
                pipeline.create_view(query)
            pipeline.compare_views()
            change(database, generator, 30)
            pipeline.compare_views()
            for query in queries:
                pipeline.compare_batch(query)
            return pipeline.verdicts.report()


class Differential(unittest.TestCase):
    def test_results_equal_postgres(self):
        first = int(os.environ.get("SEED", "0"))
        seeds = range(first, first + int(os.environ.get("ROUNDS", "2")))
        failed = []
        for seed in seeds:
            report = run_round(seed)
            print(f"seed {seed}", report, sep="\n", flush=True)
            failed += [seed] if report else []
        print(f"{len(seeds) * QUERIES_PER_ROUND} queries")
        require(not failed, f"the seeds {failed} have differences or rejections")
