"""SQLAlchemy's reflection and expressions, and pandas on top of them."""

import sys

import pandas
import sqlalchemy

engine = sqlalchemy.create_engine(sys.argv[1].replace("postgresql:", "postgresql+psycopg:"))
if sys.argv[2:]:
    with engine.connect() as connection:
        connection.exec_driver_sql("SET 'auto.offset.reset' = 'earliest'")
        changes = connection.execution_options(yield_per=1).exec_driver_sql("SELECT id FROM items EMIT CHANGES")
        print(*(changes.fetchone()[0] for _ in range(3)))
    sys.exit()
inspector = sqlalchemy.inspect(engine)
print(inspector.get_schema_names(), inspector.default_schema_name, inspector.has_table("items"), inspector.has_table("none"))
for names in [inspector.get_table_names(), inspector.get_view_names(), inspector.get_materialized_view_names()]:
    for name in sorted(names):
        print(name, inspector.get_pk_constraint(name), inspector.get_indexes(name), inspector.get_foreign_keys(name))
        print(*inspector.get_columns(name), sep="\n")
items = sqlalchemy.Table("items", sqlalchemy.MetaData(), autoload_with=engine)
with engine.connect() as connection:
    for name, value in connection.execute(items.select().where(items.c.id == 1)).one()._mapping.items():
        query = sqlalchemy.select(items.c.id, items.c[name]).where(items.c[name] == value)
        print([connection.execute(query).all() for _ in range(10)])
frame = pandas.read_sql_table("items", engine, columns=["id", "flag", "weight", "note", "moment", "instant"]).sort_values("id")
frame.to_sql("frame", engine, index=False)
frame.to_sql("frame", engine, index=False, if_exists="replace")
frame.to_sql("frame", engine, index=False, if_exists="append")
written = pandas.read_sql("SELECT * FROM frame ORDER BY id", engine)
print(written.dtypes, written.to_csv())
sqlalchemy.Table("frame", sqlalchemy.MetaData()).drop(engine)
