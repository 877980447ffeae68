"""psycopg: text and binary values, a named cursor, savepoints, a pipeline and COPY."""

import itertools
import sys

import psycopg
from psycopg.types.json import Jsonb

COLUMNS = "SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns WHERE table_schema = %s ORDER BY 1, ordinal_position"

with psycopg.connect(sys.argv[1]) as connection:
    if sys.argv[2:]:
        connection.execute("SET 'auto.offset.reset' = 'earliest'")
        changes = connection.cursor().stream("SELECT id FROM items EMIT CHANGES")
        print(*(row[0] for row in itertools.islice(changes, 3)))
        changes.close()
        sys.exit()
    print(*connection.execute(COLUMNS, ["public"]), sep="\n")
    first = connection.execute("SELECT * FROM items WHERE id = %s", [1])
    for column, value in zip(first.description, first.fetchone(), strict=True):
        parameter = Jsonb(value) if column.name == "doc" else value
        for placeholder, binary in [("%t", False), ("%b", True)]:
            cast = f"::{column.type_display}" if isinstance(value, list) else ""
            query = f"SELECT id, {column.name}, {column.name}::text FROM items WHERE {column.name} = {placeholder}{cast}"
            print(column.type_code, [connection.execute(query, [parameter], prepare=True, binary=binary).fetchall() for _ in range(10)])
    print(connection.execute("SELECT quantity * %s FROM orders WHERE item = ANY(%s) ORDER BY 1 LIMIT %s", [5_000_000_000, [1, 2], 2]).fetchall())
    with connection.cursor("named") as cursor:
        cursor.execute("SELECT id FROM items WHERE id > %s ORDER BY id", [0])
        print(cursor.fetchone(), cursor.fetchmany(5), cursor.fetchall())
    try:
        with connection.transaction():
            connection.execute("SELECT 1 / 0")
    except psycopg.Error as error:
        print(error.sqlstate, connection.execute("SELECT count(*) FROM items").fetchone())
    connection.execute("CREATE TABLE copied (id integer PRIMARY KEY, note text, instant timestamptz)")
    connection.cursor().executemany("INSERT INTO copied VALUES (%s, %s)", [(-1, "a"), (-2, None)])
    with connection.cursor().copy("COPY (SELECT id, note, instant FROM items) TO STDOUT (FORMAT binary)") as source:
        blocks = [bytes(block) for block in source]
    with connection.cursor().copy("COPY copied FROM STDIN (FORMAT binary)") as target:
        target.write(b"".join(blocks))
    print(connection.execute("SELECT * FROM copied ORDER BY id").fetchall())
    connection.execute("DROP TABLE copied")
