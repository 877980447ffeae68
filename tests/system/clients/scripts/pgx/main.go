// pgx, which describes each statement and then sends binary parameters.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
)

const columns = "SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = $1 ORDER BY 1, ordinal_position"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func rowsOf(ctx context.Context, connection *pgx.Conn, query string, parameters ...any) [][]any {
	return must(pgx.CollectRows(must(connection.Query(ctx, query, parameters...)), pgx.CollectableRow.Values))
}

func main() {
	ctx := context.Background()
	connection := must(pgx.Connect(ctx, os.Args[1]))
	if len(os.Args) > 2 {
		must(connection.Exec(ctx, "SET 'auto.offset.reset' = 'earliest'"))
		changes := must(connection.Query(ctx, "SELECT id FROM items EMIT CHANGES"))
		for count := 0; count < 3 && changes.Next(); count++ {
			fmt.Println(must(changes.Values())[0])
		}
		return
	}
	for _, row := range rowsOf(ctx, connection, columns, "public") {
		fmt.Println(row)
	}
	const item = "SELECT * FROM items WHERE id = $1"
	values := rowsOf(ctx, connection, item, 1)[0]
	for position, field := range must(connection.Prepare(ctx, "item", item)).Fields {
		query := fmt.Sprintf("SELECT id, %[1]s, %[1]s::text FROM items WHERE %[1]s = $1", field.Name)
		for range 10 {
			fmt.Println(rowsOf(ctx, connection, query, values[position]))
		}
	}
	fmt.Println(rowsOf(ctx, connection, "SELECT quantity FROM orders WHERE item = ANY($1) ORDER BY 1 LIMIT $2", []int{1, 2}, 2))
	must(connection.Exec(ctx, "CREATE TABLE copied (id integer, note text)"))
	fmt.Println(must(connection.CopyFrom(ctx, pgx.Identifier{"copied"}, []string{"id", "note"}, pgx.CopyFromRows([][]any{{1, "a"}, {2, nil}}))))
	batch := &pgx.Batch{}
	batch.Queue("INSERT INTO copied VALUES ($1, $2)", 3, "c")
	batch.Queue("DELETE FROM copied WHERE id = $1", 1)
	fmt.Println(connection.SendBatch(ctx, batch).Close(), rowsOf(ctx, connection, "SELECT * FROM copied ORDER BY id"))
	must(connection.Exec(ctx, "DROP TABLE copied"))
}
