"""Runs the 22 queries of TPC-H as views, and compares them with Postgres after the load and after updates and deletes.

The data and the query templates come from the tpchgen crate, through the example `tpch` of the benchmarks.
"""

import json
import re
import unittest

from system.support.commands import output_of
from system.support.files import EXAMPLES
from system.views.deployment import EXECUTIONS, Deployment, postgres
from system.views.oracle import Source, differences

SCALE = "0.002"
MONEY = "DECIMAL(15,2)"
# The number of key columns, and the columns. `lineitem` has its line number second, because a key comes first.
TABLES = {
    "region": (1, "r_regionkey INT, r_name VARCHAR, r_comment VARCHAR"),
    "nation": (1, "n_nationkey INT, n_name VARCHAR, n_regionkey INT, n_comment VARCHAR"),
    "supplier": (1, f"s_suppkey INT, s_name VARCHAR, s_address VARCHAR, s_nationkey INT, s_phone VARCHAR, s_acctbal {MONEY}, s_comment VARCHAR"),
    "part": (
        1,
        ("p_partkey INT, p_name VARCHAR, p_mfgr VARCHAR, p_brand VARCHAR, p_type VARCHAR, p_size INT, p_container VARCHAR, "
        f"p_retailprice {MONEY}, p_comment VARCHAR"),
    ),
    "partsupp": (2, f"ps_partkey INT, ps_suppkey INT, ps_availqty INT, ps_supplycost {MONEY}, ps_comment VARCHAR"),
    "customer": (
        1,
        (f"c_custkey INT, c_name VARCHAR, c_address VARCHAR, c_nationkey INT, c_phone VARCHAR, c_acctbal {MONEY}, "
        "c_mktsegment VARCHAR, c_comment VARCHAR"),
    ),
    "orders": (
        1,
        (f"o_orderkey INT, o_custkey INT, o_orderstatus VARCHAR, o_totalprice {MONEY}, o_orderdate DATE, o_orderpriority VARCHAR, "
        "o_clerk VARCHAR, o_shippriority INT, o_comment VARCHAR"),
    ),
    "lineitem": (
        2,
        (f"l_orderkey INT, l_linenumber INT, l_partkey INT, l_suppkey INT, l_quantity {MONEY}, l_extendedprice {MONEY}, "
        f"l_discount {MONEY}, l_tax {MONEY}, l_returnflag VARCHAR, l_linestatus VARCHAR, l_shipdate DATE, l_commitdate DATE, "
        "l_receiptdate DATE, l_shipinstruct VARCHAR, l_shipmode VARCHAR, l_comment VARCHAR"),
    ),
}
# Substitution parameters. `?` marks a query for a value with which the result is not empty at this scale.
NATION = "?SELECT n_name FROM nation JOIN supplier ON s_nationkey = n_nationkey GROUP BY 1 ORDER BY count(*) DESC, 1 LIMIT 1 OFFSET {}"
POPULAR_PART = "?SELECT {} FROM part WHERE p_partkey = 7"
PARAMETERS = [
    ["90"],
    [POPULAR_PART.format("p_size"), "", "AMERICA"],
    ["BUILDING", "1995-03-15"],
    ["1993-07-01"],
    ["AMERICA", "1994-01-01"],
    ["1994-01-01", "0.06", "24"],
    [NATION.format(0), NATION.format(1)],
    [NATION.format(0), "AMERICA", POPULAR_PART.format("p_type")],
    ["green"],
    ["1993-10-01"],
    [NATION.format(0), "0.005"],
    ["MAIL", "SHIP", "1994-01-01"],
    ["special", "requests"],
    ["1995-09-01"],
    ["1996-01-01"],
    ["Brand#45", "MEDIUM POLISHED", "49", "14", "23", "45", "19", "3", "36", "9"],
    [POPULAR_PART.format("p_brand"), POPULAR_PART.format("p_container")],
    ["250"],
    ["Brand#12", "Brand#23", "Brand#34", "1", "10", "20"],
    ["f", "1994-01-01", NATION.format(0)],
    [NATION.format(0)],
    ["13", "31", "23", "29", "30", "18", "17"],
]
CHANGES = [
    ("lineitem", "UPDATE lineitem SET l_quantity = l_quantity + 3, l_discount = 0.06, l_shipdate = l_shipdate + 40 WHERE l_partkey % 11 = 7"),
    ("lineitem", "DELETE FROM lineitem WHERE l_orderkey % 13 = 0 OR l_linenumber = 7"),
    ("orders", "DELETE FROM orders WHERE o_orderkey % 13 = 0 OR o_custkey % 29 = 1"),
    ("orders", "UPDATE orders SET o_orderdate = o_orderdate - 100, o_custkey = o_custkey % 200 + 1 WHERE o_orderkey % 17 = 1"),
    ("customer", "UPDATE customer SET c_acctbal = c_acctbal + 999.99, c_nationkey = (c_nationkey + 1) % 25 WHERE c_custkey % 9 = 0"),
    ("customer", "DELETE FROM customer WHERE c_custkey % 31 = 0"),
    ("partsupp", "UPDATE partsupp SET ps_supplycost = ps_supplycost / 2, ps_availqty = ps_availqty / 50 WHERE ps_suppkey % 3 = 0"),
    ("part", "UPDATE part SET p_brand = 'Brand#34', p_container = 'LG BOX', p_size = 9 WHERE p_partkey % 20 = 1"),
    ("part", "DELETE FROM part WHERE p_partkey % 37 = 0"),
    ("supplier", "UPDATE supplier SET s_nationkey = 2, s_comment = 'Customer Complaints' WHERE s_suppkey = 3"),
    ("supplier", "DELETE FROM supplier WHERE s_suppkey = 12"),
    ("nation", "UPDATE nation SET n_regionkey = 1 WHERE n_nationkey = 5"),
]


def instantiate(template, parameters, database):
    values = [str(database.execute(value[1:]).fetchone()[0]) if value.startswith("?") else value for value in parameters]
    query = re.sub(r":(\d+)", lambda found: values[int(found[1]) - 1], " ".join(template.split()))
    # Postgres has no precision of days. Query 15 is a view and a query, which becomes the specification's variant with WITH.
    query = query.replace("day (3)", "day").replace("revenue:s", "revenue0").rstrip(";")
    return re.sub(r"create view (.*?) as (.*?); (.*); drop view .*", r"with \1 as (\2) \3", query)


def unique_rows(table, text):
    """At a small scale, the generator repeats some keys of `partsupp`."""
    rows = [line.split("|")[:-1] for line in text]
    if table == "lineitem":
        rows = [[row[0], row[3], row[1], row[2], *row[4:]] for row in rows]
    return {tuple(row[: TABLES[table][0]]): row for row in rows}.values()


class TpcH(unittest.TestCase):
    def test_all_queries_equal_postgres(self):
        for execution in EXECUTIONS:
            with self.subTest(execution):
                self.check(execution)

    def check(self, execution):
        generated = json.loads(output_of(EXAMPLES / "tpch", SCALE))
        with postgres() as database, Deployment() as deployment:
            tables = {}
            for name, (keys, columns) in TABLES.items():
                tables[name] = Source(deployment, database, name, columns, keys=keys, partitions=2)
                tables[name].load(unique_rows(name, generated[name]))
            database.execute("CREATE INDEX ON lineitem (l_partkey); CREATE INDEX ON lineitem (l_orderkey); ANALYZE")
            templates = zip(generated["queries"], PARAMETERS, strict=True)
            queries = {f"q{number}": instantiate(*template, database) for number, template in enumerate(templates, 1)}
            self.assertEqual(len(queries), 22)
            for name, query in queries.items():
                deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} WITH (EXECUTION='{execution}') AS {query}")
            self.assertEqual(differences(deployment, database, queries, 1800), [])
            before = {name: database.execute(query).fetchall() for name, query in queries.items()}
            for table, change in CHANGES:
                tables[table].change(change)
            self.assertEqual(differences(deployment, database, queries, 1800), [])
            after = {name: database.execute(query).fetchall() for name, query in queries.items()}
            print("rows:", {name: len(rows) for name, rows in after.items()})
            print("unaffected by the changes:", [name for name in queries if before[name] == after[name]])
            self.assertEqual([name for name in queries if not before[name] and not after[name]], [])
