"""The drivers that need a compiler, and dbt, give the results that they give with Postgres."""

import shutil

import psycopg

from system.clients.comparison import HERE, SCRIPTS, ZONE, Comparison
from system.support.checks import eventually, require_equal
from system.support.files import new_directory
from system.support.java import java
from system.support.tools import dbt, jdbc_classpath, pgx_script, sqlx_script


class Tools(Comparison):
    def test_jdbc(self):
        self.check_driver(*java(jdbc_classpath(), f"-Duser.timezone={ZONE}", SCRIPTS / "WithJdbc.java"))

    def test_pgx(self):
        self.check_driver(pgx_script())

    def test_sqlx(self):
        self.check_driver(sqlx_script())

    def test_dbt_creates_and_changes_views_and_materialized_views(self):
        project = shutil.copytree(HERE / "dbt", new_directory("dbt") / "shop")

        def rows(connection):
            return [connection.execute(f"SELECT * FROM {model} ORDER BY 1, 2").fetchall() for model in ["large_orders", "line_counts", "item_totals"]]

        for options in [[], [], ["--vars", "least: 5"], ["--vars", "least: 50", "--full-refresh"]]:
            for url in self.urls:
                address = psycopg.conninfo.conninfo_to_dict(url)
                self.output(dbt(), "run", *options, directory=project, environment={"PORT": address["port"], "DATABASE": address["dbname"]})
            eventually(lambda: require_equal(*map(rows, self.connections)))
