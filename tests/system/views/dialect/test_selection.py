"""The options that select a dialect."""

import unittest

from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.views.deployment import Deployment

# Postgres rounds, and ksqlDB truncates.
QUERY = "SELECT 5.55::INT AS n ORDER BY 1"


class Selection(unittest.TestCase):
    def in_shell(self, server, *options):
        return output_of(TIDEMILL, "sql", "--server", f"http://{server.addresses['sql']}", "-o", "jsonl", *options, "-e", f"{QUERY};").strip()

    def test_only_the_postgres_port_has_the_postgres_dialect_by_default(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        self.assertEqual(sql.execute(QUERY).fetchall(), [(6,)])
        self.assertEqual(self.in_shell(sql), '{"N":5}')
        self.assertEqual(self.in_shell(sql, "--dialect", "postgres"), '{"N":6}')
        sql.execute("SET tidemill.dialect = ksqldb")
        self.assertEqual(sql.execute(QUERY).fetchall(), [(5,)])

    def test_a_query_in_the_ksqldb_dialect_warns_of_the_columns_that_it_rounds(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, amount NUMERIC, moment TIMESTAMPTZ)")
        notices = []
        sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for dialect, columns, rounded in [("postgres", "*", None), ("ksqldb", "id", None), ("ksqldb", "*", "T.AMOUNT, T.MOMENT")]:
            sql.execute(f"SET tidemill.dialect = {dialect}")
            notices.clear()
            sql.execute(f"SELECT {columns} FROM t ORDER BY id")
            self.assertEqual(notices, [f"ksqlDB's types round {rounded}; set tidemill.dialect to postgres to keep all digits"] if rounded else [])

    def test_the_port_follows_the_dialect_that_is_set_for_its_server(self):
        sql = self.enterContext(Deployment(options=["--dialect", "ksqldb"], dialect=None)).sql
        self.assertEqual(sql.execute(QUERY).fetchall(), [(5,)])

    def test_the_port_can_have_its_own_dialect(self):
        sql = self.enterContext(Deployment(options=["--dialect", "postgres"], dialect="ksqldb")).sql
        self.assertEqual(self.in_shell(sql), '{"N":6}')
        self.assertEqual(sql.execute(QUERY).fetchall(), [(5,)])
