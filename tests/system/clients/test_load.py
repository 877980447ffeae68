"""`tidemill load`, and the CSV output of queries and records. Postgres's COPY reads the same files as the oracle."""

import csv
import gzip
import io
import json
import random
import unittest

from system.support.checks import eventually, require_equal
from system.support.commands import output_of, run
from system.support.files import TIDEMILL, new_directory
from system.views.deployment import Deployment, postgres

COLUMNS = {"id": "bigint", "zip": "text", "price": "numeric", "paid": "boolean", "day": "date", "at": "timestamptz", "note": "text"}
NOTES = ["plain", "a,b;c", 'say "hi"', "two\nlines", "back\\slash\\N", "\\.", "Zoë 掂", "tab\there", "=1+1"]


def generated(count):
    generator = random.Random(1)
    for number in range(count):
        price = generator.choice(["NA", f"{number}.50", "-0.000000000000000000001"])
        instant = f"2024-03-{number % 28 + 1:02}T10:00:00.{number:06}{generator.choice(['Z', '+05:30'])}"
        yield [number, f"{number % 1000:05}", price, generator.choice(["true", "FALSE"]), instant[:10], instant, generator.choice(NOTES)]


def as_csv(rows, **options):
    text = io.StringIO()
    csv.writer(text, **options).writerows(rows)
    return text.getvalue()


class Load(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.deployment = cls.enterClassContext(Deployment(dialect=None))
        cls.sql = cls.deployment.sql
        cls.server = ["--server", cls.sql.addresses["sql"]]
        cls.broker = ["--bootstrap-server", cls.deployment.broker.addresses["kafka"]]

    def load(self, name, content, *options):
        file = new_directory("load") / name
        file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return run(TIDEMILL, "load", file, *self.server, *options)

    def export(self, name):
        return output_of(TIDEMILL, "sql", *self.server, "--dialect=postgres", "-ocsv-exact", "-e", f"SELECT * FROM {name};")

    def rows(self, query):
        return self.sql.execute(query).fetchall()

    def test_a_file_of_several_requests_has_the_rows_that_postgres_reads(self):
        text = as_csv([list(COLUMNS), *generated(30_000)])
        loaded = self.load("Sales 2024.csv.gz", gzip.compress(text.encode()))
        self.assertEqual((loaded.returncode, loaded.stderr), (0, "loaded 30,000 rows into the new stream sales_2024\n"))
        exported = self.export("sales_2024")
        with postgres() as oracle:
            for table, content, null in [("given", text, "NA"), ("exported", exported, "")]:
                oracle.execute(f"CREATE TABLE {table} ({', '.join(map(' '.join, COLUMNS.items()))})")
                with oracle.cursor().copy(f"COPY {table} FROM STDIN (FORMAT csv, HEADER match, NULL '{null}')") as copy:
                    copy.write(content)
            expected = oracle.execute("SELECT * FROM given ORDER BY id").fetchall()
            self.assertEqual(oracle.execute("SELECT * FROM exported ORDER BY id").fetchall(), expected)
        self.assertEqual(self.rows("SELECT * FROM sales_2024 ORDER BY id"), expected)
        topic = output_of(TIDEMILL, "config", "get", "--topic", "sales_2024", *self.broker)
        self.assertRegex(topic, r"retention\.ms +-1")

    def test_a_key_makes_a_table_whose_rejected_rows_are_reported(self):
        loaded = self.load("people.tsv", "ID\tAge\n1\t30\n2\told\n1\t31\n\t5\n3\n4\t40\n", "--key=ID", "--type=age=int")
        self.assertEqual(loaded.returncode, 1)
        self.assertEqual(loaded.stderr.splitlines(), [
            'rejected line 3, column age, value "old": invalid input syntax for type integer: "old"',
            'rejected line 4, column id, value "1": duplicate key value violates unique constraint "people_pkey": key (id)=(1) already exists',
            'rejected line 5, column id: null value in column "id" of relation "people" violates not-null constraint',
            "rejected line 6: the number of fields is 1, not 2; --fill makes the missing ones NULL",
            "loaded 2 rows into the new table people",
            "error: rejected 4 rows; correct them, and load them with --append",
        ])
        self.sql.execute("CREATE MATERIALIZED VIEW ages AS SELECT sum(age) AS total FROM people")
        self.assertIn("add --append", self.load("people.csv", "id,age\n2,20\n").stderr)
        self.assertEqual(self.load("people.csv", "age,id\n20,2\n", "--append").returncode, 0)
        self.sql.execute("UPDATE people SET age = age + 1 WHERE id = 4")
        eventually(lambda: require_equal(self.rows("SELECT total FROM ages"), [(91,)]))

    def test_times_keep_their_microseconds_and_an_export_loads_again(self):
        text = "id,at,clock,note\n1,2024-01-01 10:00:00.999999,10:00:00.000001,\"NULL\"\n"
        for name, options in [("timed", []), ("timed_by_key", ["--key=id"]), ("timed_by_type", ["--type=at=timestamp", "--type=clock=time"])]:
            self.assertEqual(self.load(f"{name}.csv", text, *options).returncode, 0)
            self.assertEqual(self.export(name), text)
        self.sql.execute("CREATE TABLE varied (data bytea, tags text[], day date, doc jsonb, span interval)")
        self.sql.execute(r"""INSERT INTO varied VALUES ('\x00ff', '{a,"b c"}', '0044-03-15 BC', 'null', '1 mon 02:00')""")
        self.assertEqual(self.load("varied.csv", self.export("varied"), "--append").returncode, 0)
        self.assertEqual(self.rows("SELECT count(*) FROM varied GROUP BY data, tags, day, doc, span"), [(2,)])

    def test_json_lines_come_from_standard_input(self):
        lines = [{"id": 1, "user": {"name": "a"}, "rowtime": "x"}, {"id": 2, "select": [1.5]}]
        output_of(TIDEMILL, "load", "-", "--name=events", *self.server, stdin="\n".join(map(json.dumps, lines)))
        self.assertEqual(self.rows("SELECT * FROM events"), [(1, {"name": "a"}, "x", None), (2, None, None, [1.5])])

    def test_an_ambiguous_date_stops_the_load_before_anything_is_created(self):
        text = "id;day\n1;01/02/2024\n"
        self.assertRegex(self.load("days.csv", text).stderr, 'line 2, column day, value "01/02/2024".*--date-order')
        self.assertEqual(self.load("days.csv", text, "--date-order=dmy").returncode, 0)
        self.assertRegex(self.load("days.csv", text, "--append").stderr, "--date-order")
        self.assertEqual(self.rows("SELECT day::text FROM days"), [("2024-02-01",)])

    def test_the_topic_of_a_dropped_stream_is_not_reused(self):
        self.assertEqual(self.load("again.csv", "a\n1\n").returncode, 0)
        self.sql.execute("DROP STREAM again")
        self.assertIn("the topic again exists", self.load("again.csv", "a\n1\n").stderr)

    def test_a_row_above_the_size_of_a_record_is_rejected_alone(self):
        loaded = self.load("wide.csv", f"id,text\n1,a\n2,{'x' * 2_000_000}\n3,c\n")
        self.assertRegex(loaded.stderr, "rejected line 3: a record of .* bytes is larger")
        self.assertEqual(self.rows("SELECT id FROM wide"), [(1,), (3,)])

    def test_produce_takes_the_key_from_a_field_and_consume_writes_csv(self):
        values = '{"id":"a","n":1}\n\n{"id":"a","n":2}\n{"id":"=b","n":3}\n'
        output_of(TIDEMILL, "produce", "keyed", "--key-field=id", *self.broker, stdin=values)
        self.sql.execute("CREATE TABLE keyed (id STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='keyed', VALUE_FORMAT='JSON')")
        self.assertEqual(self.rows("SELECT * FROM keyed ORDER BY n"), [("a", 2), ("=b", 3)])
        consumed = run(TIDEMILL, "consume", "keyed", "-ocsv", *self.broker)
        records = [(row["key"], json.loads(row["value"])["n"]) for row in csv.DictReader(io.StringIO(consumed.stdout))]
        self.assertEqual(records, [("a", 1), ("a", 2), ("'=b", 3)])
        self.assertIn("-o csv-exact", consumed.stderr)
        self.assertIn('line 1: the member "id"', run(TIDEMILL, "produce", "keyed", "--key-field=id", *self.broker, stdin="{}").stderr)
