"""A view builds a nested document for each film of pagila, and Elasticsearch holds what Postgres computes.

PAGILA is a checkout of github.com/devrimgunduz/pagila; otherwise it is fetched.
"""

import json
import unittest
from decimal import Decimal

from system.cdc.deployment import delete_indexes, request, search_address
from system.support.checkouts import checkout
from system.support.checks import eventually, require, require_none
from system.support.commands import output_of
from system.views.deployment import postgres
from system.views.dialect.comparison import captured

TABLES = ["film", "actor", "film_actor", "category", "film_category"]
QUERY = """SELECT f.film_id, jsonb_build_object(
    'title', f.title, 'rating', f.rating, 'rate', f.rental_rate, 'features', f.special_features, 'updated', f.last_update,
    'actors', jsonb_agg(jsonb_build_object('id', a.actor_id, 'name', initcap(a.first_name || ' ' || a.last_name)) ORDER BY a.actor_id),
    'categories', (SELECT jsonb_agg(c.name ORDER BY c.name) FROM film_category JOIN category c USING (category_id) WHERE film_id = f.film_id)
) AS document FROM film f JOIN film_actor USING (film_id) JOIN actor a USING (actor_id) GROUP BY f.film_id"""
CHANGES = """UPDATE actor SET last_name = 'O''Neil "Jr"' WHERE actor_id % 9 = 0; DELETE FROM film_actor WHERE film_id % 7 = 0 OR actor_id = 1;
    UPDATE film SET rental_rate = rental_rate + 0.01, rating = 'R' WHERE film_id % 5 = 0; DELETE FROM film_category WHERE category_id = 3"""


class Pagila(unittest.TestCase):
    def check(self, database):
        expected = {key: json.loads(text, parse_float=Decimal) for key, text in database.execute(f"SELECT film_id, document::text FROM ({QUERY}) q")}
        hits = request(search_address(), "GET", "/pagila_films/_search?size=2000")["hits"]["hits"]
        found = {int(hit["_source"]["film_id"]): hit["_source"]["document"] for hit in hits}
        require(len(expected) > 800, "the sample has too few films")
        require_none([(found.get(key), expected.get(key)) for key in found | expected if found.get(key) != expected.get(key)], "documents differ")

    def test_documents_equal_postgres(self):
        with postgres() as database:
            folder = checkout("PAGILA", "devrimgunduz/pagila", "e25101aa4f91744aefa30b5fee59fa4302e26b84")
            files = [f"--file={folder / name}" for name in ["pagila-schema.sql", "pagila-data.sql"]]
            output_of("psql", "--quiet", "--set=ON_ERROR_STOP=1", f"postgres://postgres@127.0.0.1:{database.info.port}/{database.info.dbname}", *files)
            for (table,) in database.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND tablename <> ALL(%s)", [TABLES]).fetchall():
                database.execute(f"DROP TABLE IF EXISTS {table} CASCADE")
            delete_indexes(search_address(), "pagila_")
            with captured(database, servers=2) as pipeline:
                pipeline.deployment.sql.execute(f"CREATE MATERIALIZED VIEW pagila_films AS {QUERY}")
                sink = {"connector.class": "tidemill.ElasticsearchSink", "url": f"http://{search_address()}", "topics": "PAGILA_FILMS"}
                pipeline.connect.call("PUT", "/connectors/search/config", sink)
                eventually(lambda: self.check(database))
                database.execute(CHANGES)
                eventually(lambda: self.check(database))
