"""Temporal joins of a stream with the current rows of a table."""

import json
import unittest

import psycopg

from system.support.checks import eventually, require
from system.views.deployment import Deployment
from system.views.oracle import compare, read

RATES = "rates FOR SYSTEM_TIME AS OF PROCTIME() AS r ON r.currency = o.currency"
REJECTED = [
    (f"orders o FULL JOIN {RATES}", "Col: 81: .*FOR SYSTEM_TIME in a RIGHT or FULL JOIN"),
    (f"rates o JOIN {RATES}", "FOR SYSTEM_TIME after rows that can be updated or deleted"),
    ("orders o JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() r ON r.rate > o.id", "without an equality"),
    ("orders o JOIN rates FOR SYSTEM_TIME AS OF o.rowtime r ON r.rate = o.id", "supports only the current time"),
    ("orders o JOIN orders FOR SYSTEM_TIME AS OF PROCTIME() r ON r.id = o.id", "needs a table or a materialized view"),
    ("rates FOR SYSTEM_TIME AS OF PROCTIME() o", "must follow the name of a joined table"),
]


class TemporalJoins(unittest.TestCase):
    def start(self, partitions, servers=1):
        self.deployment = self.enterContext(Deployment(servers=servers, dialect=None))
        self.sql = self.deployment.sql
        self.sql.execute(f"CREATE TABLE rates (currency STRING PRIMARY KEY, rate INT) WITH (KAFKA_TOPIC='rates', FORMAT='JSON', PARTITIONS={partitions})")
        self.sql.execute(f"CREATE STREAM orders (id INT, currency STRING) WITH (KAFKA_TOPIC='orders', FORMAT='JSON', PARTITIONS={partitions})")

    def set_rate(self, currency, rate):
        value = None if rate is None else json.dumps({"rate": rate})
        self.deployment.producer.produce("rates", key=json.dumps(currency), value=value)

    def order(self, number, currency, **options):
        self.deployment.producer.flush()
        self.deployment.producer.produce("orders", value=json.dumps({"id": number, "currency": currency}), **options)
        self.deployment.producer.flush()

    def expect(self, view, rows):
        eventually(lambda: compare(read(self.sql, f"SELECT * FROM {view}"), rows))

    def check_current_rows(self):
        # The stream is read long before the table is.
        for number in range(20_000):
            self.set_rate(f"c{number}", number)
        self.order(1, "c19999")
        self.order(2, None)
        self.sql.execute(f"CREATE MATERIALIZED VIEW outer_join AS SELECT o.id, r.rate FROM orders o LEFT JOIN {RATES}")
        self.sql.execute(f"CREATE MATERIALIZED VIEW inner_join AS SELECT o.id, r.rate FROM orders o JOIN {RATES} AND r.rate > o.id")
        self.expect("outer_join", [(1, 19_999), (2, None)])
        self.expect("inner_join", [(1, 19_999)])
        self.set_rate("c19999", 7)
        self.set_rate("c9", None)
        self.order(3, "c19999")
        self.order(4, "c9")
        self.order(5, "c1")
        self.sql.kill()
        self.sql.start()
        self.expect("outer_join", [(1, 19_999), (2, None), (3, 7), (4, None), (5, 1)])
        self.expect("inner_join", [(1, 19_999), (3, 7)])

    def test_a_record_keeps_the_row_of_its_time_with_one_partition(self):
        self.start(partitions=1)
        self.check_current_rows()

    def test_a_record_keeps_the_row_of_its_time_on_two_servers(self):
        self.start(partitions=3, servers=2)
        self.check_current_rows()

    def test_the_watermark_waits_for_the_records(self):
        self.start(partitions=1)
        self.set_rate("eur", 2)
        self.sql.execute("CREATE STREAM timed (id INT, currency STRING, sold TIMESTAMP) WITH (KAFKA_TOPIC='timed', FORMAT='JSON', PARTITIONS=1, TIMESTAMP='sold')")
        self.deployment.producer.flush()
        self.sql.execute(
            "CREATE MATERIALIZED VIEW totals WITH (WATERMARK_DELAY='1 SECOND', EMIT='FINAL', IDLE_TIMEOUT='1 HOUR') AS SELECT window_start, sum(r.rate)"
            f" FROM TUMBLE(timed, sold, INTERVAL '10' SECOND) o JOIN {RATES} GROUP BY window_start"
        )
        for second in [1, 2, 3, 12, 25]:
            self.sql.execute(f"INSERT INTO timed VALUES ({second}, 'eur', '2020-01-01T00:00:{second:02}')")
        self.expect("(SELECT sum FROM totals) t", [(6,), (2,)])

    def test_rejections_and_recomputations(self):
        self.start(partitions=2)
        for source, message in REJECTED:
            with self.subTest(source), self.assertRaisesRegex(psycopg.Error, message):
                self.sql.execute(f"CREATE MATERIALIZED VIEW bad AS SELECT 1 AS n FROM {source}")
        self.set_rate("eur", 2)
        self.order(1, "eur")
        query = f"SELECT o.id, r.rate FROM recent o JOIN {RATES}"
        self.sql.execute("CREATE VIEW recent AS SELECT * FROM orders")
        self.sql.execute(f"CREATE MATERIALIZED VIEW priced AS {query}")
        self.expect("priced", [(1, 2)])
        self.sql.execute(f"CREATE MATERIALIZED VIEW tested AS {query} WHERE r.rate IN (SELECT rate FROM rates)")
        self.expect("tested", [(1, 2)])
        self.set_rate("eur", 3)
        self.deployment.producer.flush()
        self.expect(f"({query}) batch", [(1, 3)])
        self.sql.execute("CREATE OR REPLACE VIEW recent AS SELECT * FROM orders WHERE id > 0")
        eventually(lambda: require("not refreshed automatically, because the temporal join" in self.sql.view_warnings(), "no warning"))
        self.expect("priced", [(1, 2)])
        notices = []
        self.sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        self.sql.execute("REFRESH MATERIALIZED VIEW priced")
        self.assertIn("pairs all earlier records", "".join(notices))
        self.expect("priced", [(1, 3)])
