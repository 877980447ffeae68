"""pgcli's connection, the queries with which it fills its completion, and its backslash commands."""

import sys

import psycopg
from pgcli.pgexecute import PGExecute
from pgspecial.main import PGSpecial

address = psycopg.conninfo.conninfo_to_dict(sys.argv[1])
executor = PGExecute(address["dbname"], address["user"], None, address["host"], address["port"])
print(executor.search_path(), "public" in executor.schemata(), address["dbname"] in executor.databases())
for listing in [executor.tables, executor.views, executor.table_columns, executor.view_columns, executor.foreignkeys, executor.datatypes]:
    print(*sorted(str(row) for row in listing() if row[0] == "public"), sep="\n")
print([function for function in executor.functions() if function.schema_name == "public"], executor.get_timezone())
for statement in [r"\dt", r"\dv", r"\dm", r"\d orders", "SELECT * FROM items ORDER BY id"]:
    for title, rows, headers, status, *_ in executor.run(statement, PGSpecial()):
        print(title, headers, *rows, status, sep="\n")
