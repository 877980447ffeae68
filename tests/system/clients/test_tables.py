"""The tables that SQL owns, on two servers. Postgres is the oracle of their statements."""

import os
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg

from system.clients.comparison import Comparison
from system.support.checks import eventually, require_equal

ROUNDS = int(os.environ.get("ROUNDS", "150"))
SEED = int(os.environ.get("SEED", "1"))
TABLES = """
    CREATE TABLE stock (id int PRIMARY KEY, name varchar(4) NOT NULL DEFAULT 'new', amount numeric(5, 1), tags text[]);
    CREATE TABLE moves (id int, change smallint);
    CREATE TABLE marks (a int, b text, PRIMARY KEY (b, a));
"""
VIEW = "SELECT name, count(*) AS n, sum(amount) AS amount, sum(change) AS change FROM stock LEFT JOIN moves USING (id) GROUP BY name"
# Each {} becomes a small number.
STATEMENTS = [
    "INSERT INTO stock VALUES ({}, 'a', {} / 3.0, ARRAY['x']), ({}, DEFAULT, NULL, '{{}}')",
    "INSERT INTO stock (id, amount) VALUES ({}, {}) ON CONFLICT DO NOTHING RETURNING *",
    "INSERT INTO stock (id, amount) VALUES ({}, 1), ({}, 2) ON CONFLICT (id) DO UPDATE SET amount = stock.amount + excluded.amount RETURNING id, amount",
    "INSERT INTO stock (id, name) SELECT id + 10, name || 'x' FROM stock WHERE id < {}",
    "INSERT INTO moves SELECT id, {} FROM generate_series(1, {}) id",
    "INSERT INTO moves VALUES ({}, 40000), (NULL, NULL)",
    "INSERT INTO moves DEFAULT VALUES",
    "INSERT INTO marks VALUES ({}, '{}')",
    "UPDATE stock SET amount = amount * {} * 9, tags = tags || name::text WHERE id >= {}",
    "UPDATE stock SET name = nullif('{}', '3'), amount = DEFAULT WHERE id = {} RETURNING name",
    "UPDATE stock SET id = {} WHERE id = {}",
    "UPDATE stock s SET amount = m.total FROM (SELECT id, sum(change) AS total FROM moves GROUP BY id) m WHERE m.id = s.id",
    "UPDATE moves SET change = 10 / (id - {})",
    "UPDATE marks SET b = b || '+' WHERE a = {}",
    "DELETE FROM stock WHERE id > {} + 5 RETURNING id",
    "DELETE FROM moves WHERE id NOT IN (SELECT id FROM stock) OR change = {}",
    "DELETE FROM moves USING stock WHERE stock.id = moves.id AND stock.id < {}",
    "DELETE FROM marks WHERE a < {}",
    "TRUNCATE moves RESTART IDENTITY CASCADE",
    "DELETE FROM stock WHERE false) OR (true",
    "UPDATE stock SET amount = 1), ({} WHERE id = 1",
    "INSERT INTO marks VALUES (1, '1') ON CONFLICT ON CONSTRAINT marks_pkey DO NOTHING",
    "INSERT INTO nowhere DEFAULT VALUES",
]


def outcome(connection, statement):
    try:
        result = connection.execute(statement)
    except psycopg.Error as error:
        return error.sqlstate
    return result.statusmessage, sorted(map(repr, result.fetchall())) if result.description else None


class Tables(Comparison):
    servers = 2

    def everywhere(self, statements):
        for connection in self.connections:
            connection.execute(statements)

    def test_generated_statements_have_the_effects_of_postgres(self):
        oracle = self.connections[1]
        servers = self.deployment.servers
        self.everywhere(TABLES)
        servers[0].execute(f"CREATE MATERIALIZED VIEW summary AS {VIEW}")
        eventually(lambda: require_equal(outcome(servers[1].connection, "SELECT * FROM marks"), ("SELECT 0", [])))
        generator = random.Random(SEED)
        for number in range(ROUNDS):
            if number == ROUNDS // 2:
                servers[1].kill()
                servers[1].start()
            statement = generator.choice(STATEMENTS).format(*(generator.randrange(8) for _ in range(3)))
            self.assertEqual(outcome(generator.choice(servers).connection, statement), outcome(oracle, statement), statement)
            for query in ["SELECT * FROM stock", "SELECT * FROM moves", "SELECT * FROM marks", f"SELECT * FROM stock WHERE id = {number % 8}"]:
                self.assertEqual(outcome(generator.choice(servers).connection, query), outcome(oracle, query), f"{query} after {statement}")
        eventually(lambda: require_equal(outcome(servers[0].connection, "SELECT * FROM summary"), outcome(oracle, VIEW)))

    def test_concurrent_statements_on_two_servers_lose_no_update(self):
        first, second = self.deployment.servers
        first.execute("CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)")
        eventually(lambda: require_equal(outcome(second.connection, "SELECT n FROM counter"), ("SELECT 1", ["(0,)"])))

        def increment(server):
            with server.connect(autocommit=True) as connection:
                return [connection.execute("UPDATE counter SET n = n + 1 RETURNING n").fetchone()[0] for _ in range(10)]

        with ThreadPoolExecutor(4) as pool:
            seen = [count for counts in pool.map(increment, [first, second, first, second]) for count in counts]
        self.assertEqual(sorted(seen), list(range(1, 41)))

    def test_a_failed_copy_leaves_nothing_for_queries_and_views(self):
        sql = self.deployment.sql
        sql.execute("CREATE TABLE big (id int PRIMARY KEY, note text); CREATE MATERIALIZED VIEW big_count AS SELECT count(*) AS n FROM big")
        rows = "".join(f"{number},{'x' * 100}\n" for number in range(20_000))
        failure = self.assertRaisesRegex(psycopg.errors.InvalidTextRepresentation, 'line 20001, column id, value "oops"')
        with failure, sql.connection.cursor().copy("COPY big FROM STDIN CSV") as copy:
            copy.write(rows + "oops,\n")
        sql.execute("INSERT INTO big VALUES (7, 'kept')")
        self.assertEqual(sql.execute("SELECT * FROM big").fetchall(), [(7, "kept")])
        eventually(lambda: require_equal(sql.execute("SELECT n FROM big_count").fetchall(), [(1,)]))

    def test_a_rollback_of_written_rows_is_an_error(self):
        with self.deployment.sql.connect() as connection:
            connection.execute("CREATE TABLE written (a int); INSERT INTO written VALUES (1)")
            self.assertRaisesRegex(psycopg.NotSupportedError, "already taken effect", connection.rollback)
            connection.execute("INSERT INTO written VALUES (2)")
            self.assertRaisesRegex(psycopg.errors.DivisionByZero, "already taken effect", connection.execute, "SELECT 1 / 0")
            self.assertRaises(psycopg.NotSupportedError, connection.commit)
            self.assertEqual(connection.execute("SELECT a FROM written").fetchall(), [(1,), (2,)])

    def test_a_dropped_table_leaves_no_rows_for_the_next(self):
        for kind, value in [("int", 1), ("text", "a")]:
            self.deployment.sql.execute(f"CREATE TABLE reused (a {kind} PRIMARY KEY)")
            self.deployment.sql.execute("INSERT INTO reused VALUES (%s)", [value])
            self.assertEqual(self.deployment.sql.execute("SELECT * FROM reused").fetchall(), [(value,)])
            self.deployment.sql.execute("DROP TABLE reused")

    def test_a_rollback_after_half_of_an_insert_into_a_stream_is_an_error(self):
        self.deployment.sql.execute("CREATE STREAM halves (a text) WITH (KAFKA_TOPIC='halves', FORMAT='JSON', PARTITIONS=1)")
        with self.deployment.sql.connect() as connection:
            self.assertRaises(psycopg.Error, connection.execute, "INSERT INTO halves VALUES ('a'), (lpad('x', 2000000, 'y'))")
            self.assertRaisesRegex(psycopg.NotSupportedError, "already taken effect.*max.request.size", connection.rollback)

    def test_a_statement_fails_if_its_table_is_altered_before_its_commit(self):
        first, second = self.deployment.servers
        first.execute("CREATE TABLE altered (a int)")
        with self.assertRaises(psycopg.errors.SerializationFailure), first.connection.cursor().copy("COPY altered FROM STDIN") as copy:
            copy.write("1\n")
            eventually(lambda: require_equal(outcome(second.connection, "ALTER TABLE altered ADD COLUMN b varchar(2)"), ("ALTER TABLE", None)))
        self.assertEqual(outcome(first.connection, "INSERT INTO altered VALUES (2, 'abc')"), "22001")
        self.assertEqual(first.execute("SELECT * FROM altered").fetchall(), [])

    def test_a_prepared_change_with_a_stale_result_writes_nothing(self):
        sql = self.deployment.sql
        sql.execute("CREATE TABLE stale (n int); INSERT INTO stale VALUES (0)")
        with sql.connect(autocommit=True) as connection:
            connection.execute("UPDATE stale SET n = n + 1 RETURNING *", prepare=True)
            sql.execute("ALTER TABLE stale ADD COLUMN m int")
            self.assertRaises(psycopg.NotSupportedError, connection.execute, "UPDATE stale SET n = n + 1 RETURNING *", prepare=True)
        self.assertEqual(sql.execute("SELECT n FROM stale").fetchall(), [(1,)])

    def test_a_volatile_default_has_a_value_for_each_row(self):
        sql = self.deployment.sql
        sql.execute("CREATE TABLE generated (id uuid DEFAULT gen_random_uuid() PRIMARY KEY, r float8 DEFAULT random(), at timestamptz(6) DEFAULT now(), n int)")
        sql.execute("INSERT INTO generated (n) SELECT generate_series(1, 3000)")
        self.assertEqual(sql.execute("SELECT count(id), count(DISTINCT r), count(DISTINCT at) FROM generated").fetchall(), [(3000, 3000, 1)])
        sql.execute("CREATE TABLE other (a int); DROP TABLE generated, public.other")

    def test_a_small_parameter_cannot_expand_without_a_limit(self):
        numbers = "{" + ",".join(["1e131000"] * 3000) + "}"
        self.assertRaises(psycopg.errors.ProgramLimitExceeded, self.deployment.sql.execute, "SELECT %s::numeric[]", [numbers])

    def test_a_prepared_statement_fails_once_its_result_has_other_types(self):
        with self.deployment.sql.connect(autocommit=True) as connection:
            self.deployment.sql.execute("CREATE TABLE retyped (a int)")
            connection.execute("SELECT * FROM retyped", prepare=True, binary=True)
            self.deployment.sql.execute("DROP TABLE retyped; CREATE TABLE retyped (a text)")
            self.assertRaisesRegex(psycopg.NotSupportedError, "result type", connection.execute, "SELECT * FROM retyped", prepare=True, binary=True)

    def test_what_is_not_enforced_is_rejected(self):
        sql = self.deployment.sql
        sql.execute("CREATE TABLE shared (id int PRIMARY KEY, a int) WITH (KAFKA_TOPIC='shared', FORMAT='JSON', PARTITIONS=2)")
        columns = ["a int UNIQUE", "a int CHECK (a > 0)", "a int REFERENCES items", "a serial", "a float8 PRIMARY KEY", "a timestamp(3)"]
        columns += ["a int DEFAULT (SELECT max(id) FROM items)"]
        for statement in [*(f"CREATE TABLE rejected ({column})" for column in columns), "UPDATE shared SET a = 1", "DELETE FROM shared"]:
            with self.subTest(statement):
                self.assertRaises(psycopg.NotSupportedError, sql.execute, statement)
        self.assertRaisesRegex(psycopg.Error, "reserved", sql.execute, "CREATE TABLE rejected (_row_id int)")
        self.assertRaisesRegex(psycopg.Error, "one value", sql.execute, "CREATE TABLE rejected (a int DEFAULT generate_series(1, 2))")
        sql.execute("CREATE STREAM raw (quantity int) WITH (KAFKA_TOPIC='orders', FORMAT='JSON')")
        self.assertRaisesRegex(psycopg.Error, "which table ORDERS owns", sql.execute, "INSERT INTO raw VALUES (1)")
