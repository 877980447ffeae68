"""`SHOW` statements over the Postgres port."""

import unittest

from system.views.deployment import Deployment

LISTINGS = ["STREAMS", "STREAMS EXTENDED", "TABLES", "VIEWS", "MATERIALIZED VIEWS", "QUERIES", "QUERIES EXTENDED", "TOPICS", "TOPICS EXTENDED"]


class Listings(unittest.TestCase):
    def test_a_listing_that_was_prepared_without_rows_keeps_its_columns(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        connection = self.enterContext(sql.connect(autocommit=True))

        def show(listing):
            return connection.execute(f"SHOW {listing}", prepare=True)

        def names(result):
            return [column.name for column in result.description]

        columns = {listing: names(show(listing)) for listing in LISTINGS}
        sql.execute("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE s (n int)")
        sql.execute("CREATE VIEW plain AS SELECT id FROM t; CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM t")
        for listing in LISTINGS:
            with self.subTest(listing):
                result = show(listing)
                self.assertEqual(names(result), columns[listing])
                self.assertGreater(result.rowcount, 0)
