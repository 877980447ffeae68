"""Compares views of generated queries with Postgres, under generated inserts, updates and deletes.

A seed determines a round: its queries, its history, 1 or 4 partitions, and whether a server is killed. Each run of 4 seeds has all
combinations. Views alternate between the executions, unless EXECUTION names one. SEED is the first seed (0), and ROUNDS the number of
rounds (4). Part of the history precedes the views, so every view backfills.
"""

import os
import random
import time
import unittest

import psycopg

from system.support.files import discard_directory
from system.views.deployment import EXECUTIONS, Deployment, postgres
from system.views.generator import Generator
from system.views.oracle import Source, differences

QUERIES_PER_ROUND = 25
MAX_RESULT_ROWS = 500
COLUMNS = "a INT, b INT, s VARCHAR"


class Round:
    def __init__(self, seed, deployment, database):
        self.seed = seed
        self.random = random.Random(seed)
        self.deployment = deployment
        self.database = database
        partitions = 4 if seed % 2 else 1
        # One table has another partition count than the others.
        self.tables = [
            Source(deployment, database, f"t{seed}_{number}", f"id INT, {COLUMNS}", keys=1, partitions=count)
            for number, count in enumerate([partitions, max(partitions - 1, 1)])
        ]
        self.stream = Source(deployment, database, f"s{seed}", COLUMNS, partitions=partitions)
        self.queries = {}
        self.problems = []

    def row(self):
        return [self.random.choice(values) for values in ([None, 0, 1, 2, 3, 4], [None, 0, 1, 1, 2, 3], [None, "x", "y", "z"])]

    def change(self, count):
        for _ in range(count):
            table = self.random.choice(self.tables)
            key = self.random.randrange(12)
            choice = self.random.random()
            if choice < 0.1:
                self.stream.change(f"INSERT INTO {self.stream.name} VALUES (%s, %s, %s)", self.row())
            elif choice < 0.3:
                table.change(f"DELETE FROM {table.name} WHERE id = %s", [key])
            elif choice < 0.4:
                table.change(f"UPDATE {table.name} SET b = %s WHERE a = %s", self.row()[:2])
            else:
                update = "ON CONFLICT (id) DO UPDATE SET a = excluded.a, b = excluded.b, s = excluded.s"
                table.change(f"INSERT INTO {table.name} VALUES (%s, %s, %s, %s) {update}", [key, *self.row()])
        self.deployment.producer.flush()

    def create_views(self):
        generator = Generator(self.random, [source.name for source in [*self.tables, self.stream]])
        while len(self.queries) + len(self.problems) < QUERIES_PER_ROUND:
            name = f"v{self.seed}_{len(self.queries)}"
            query = generator.query(self.random.choice([1, 2, 2, 3]))
            try:
                rows = len(self.database.execute(query).fetchall())
            except psycopg.errors.FeatureNotSupported:
                continue
            if not 0 < rows <= MAX_RESULT_ROWS:
                continue
            execution = EXECUTIONS[len(self.queries) % len(EXECUTIONS)]
            try:
                self.deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} WITH (EXECUTION='{execution}') AS {query}")
            except psycopg.Error as error:
                self.problems.append(f"seed {self.seed}: rejected: {error}\n    {query}")
                continue
            self.queries[name] = query
            # Later views may read the first small one.
            if len(generator.sources) == 3 and rows < 15:
                self.database.execute(f"CREATE VIEW {name} AS {query}")
                generator.sources.append(name)

    def run(self):
        for table in self.tables:
            self.database.execute(f"ALTER TABLE {table.name} ADD PRIMARY KEY (id)")
        self.change(60)
        self.create_views()
        self.change(20)
        self.problems += differences(self.deployment, self.database, self.queries)
        for step in range(8):
            self.change(8)
            time.sleep(0.1)
            if step == 4 and self.seed % 4 >= 2:
                server = self.random.choice(self.deployment.servers)
                server.kill()
                server.start()
        self.problems += differences(self.deployment, self.database, self.queries)
        return self.problems


class Differential(unittest.TestCase):
    def test_views_equal_postgres(self):
        first = int(os.environ.get("SEED", "0"))
        problems = []
        seeds = range(first, first + int(os.environ.get("ROUNDS", "4")))
        with postgres() as database:
            for seed in seeds:
                started = time.monotonic()
                with Deployment(servers=2 if seed % 4 >= 2 else 1) as deployment:
                    found = Round(seed, deployment, database).run()
                if not found:
                    discard_directory(deployment.directory)
                print(f"seed {seed}: {len(found)} differences, {time.monotonic() - started:.0f} s", *found, sep="\n", flush=True)
                problems += found
        print(f"{len(seeds) * QUERIES_PER_ROUND} queries, {len(problems)} differences")
        self.assertEqual(problems, [])
