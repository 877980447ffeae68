// node-postgres, which sends all parameters as text without types, and pg-cursor.

const { Client } = require("pg");
const Cursor = require("pg-cursor");

const COLUMNS = "SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = $1 ORDER BY 1, ordinal_position";

async function follow(client) {
  await client.query("SET 'auto.offset.reset' = 'earliest'");
  const cursor = client.query(new Cursor("SELECT id FROM items EMIT CHANGES"));
  for (let count = 0; count < 3; count += 1) {
    console.log((await cursor.read(1))[0].id);
  }
  await cursor.close();
}

async function compare(client) {
  const print = async (...query) => console.log(JSON.stringify((await client.query(...query)).rows));
  await client.query("SET TIME ZONE 'Europe/Berlin'");
  await print(COLUMNS, ["public"]);
  const first = await client.query("SELECT * FROM items WHERE id = $1", [1]);
  for (const [name, value] of Object.entries(first.rows[0])) {
    for (let run = 0; run < 10; run += 1) {
      await print({ name, text: `SELECT id, ${name}, ${name}::text AS shown FROM items WHERE ${name} = $1`, values: [value] });
    }
  }
  await print("SELECT count(*), max(CASE WHEN line = 1 THEN quantity ELSE $1 END) FROM orders", [5]);
  await print("SELECT quantity FROM orders WHERE item = ANY($1) ORDER BY 1 LIMIT $2", [[1, 2], 2]);
  await client.query("SELECT * FROM nowhere").catch((error) => console.log(error.code, error.position));
}

async function main() {
  const client = new Client({ connectionString: process.argv[2] });
  await client.connect();
  await (process.argv[3] ? follow(client) : compare(client));
  await client.end();
}

main();
