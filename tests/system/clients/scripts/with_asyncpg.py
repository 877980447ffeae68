"""asyncpg through its pool, which resets each connection that it takes back."""

import asyncio
import sys

import asyncpg

COLUMNS = "SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = $1 ORDER BY 1, ordinal_position"


async def follow(pool):
    async with pool.acquire() as connection, connection.transaction():
        await connection.execute("SET 'auto.offset.reset' = 'earliest'")
        cursor = await connection.cursor("SELECT id FROM items EMIT CHANGES")
        for _ in range(3):
            print((await cursor.fetchrow())[0])


async def compare(pool):
    print(*await pool.fetch(COLUMNS, "public"), sep="\n")
    first = await pool.fetchrow("SELECT * FROM items WHERE id = $1", 1)
    async with pool.acquire() as connection:
        for name, value in first.items():
            statement = await connection.prepare(f"SELECT id, {name}, {name}::text FROM items WHERE {name} = $1")
            print(statement.get_parameters(), [await statement.fetch(value) for _ in range(10)])
        await connection.execute("SET statement_timeout = '1h'")
    print(await pool.fetch("SELECT quantity * $1::bigint FROM orders WHERE item = ANY($2) ORDER BY 1 LIMIT $3", 5_000_000_000, [1, 2], 2))
    print(await pool.fetchval("SHOW statement_timeout"), await pool.fetchval("SHOW TimeZone"))
    print(await pool.execute("CREATE TABLE copied (id integer PRIMARY KEY, price numeric(8, 2), instant timestamptz)"))
    print(await pool.copy_records_to_table("copied", records=[(1, 1.5, first["instant"]), (2, None, None)]))
    await pool.executemany("UPDATE copied SET price = $1 WHERE id = $2", [(7, 2), (8, 3)])
    print(await pool.fetch("SELECT * FROM copied ORDER BY id"))
    print(await pool.execute("DROP TABLE copied"))


async def main():
    async with asyncpg.create_pool(sys.argv[1], min_size=1, max_size=1, server_settings={"timezone": "Europe/Berlin"}) as pool:
        await (follow(pool) if sys.argv[2:] else compare(pool))


asyncio.run(main())
