package embedded_test

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dejaq/fasti/server/embedded"
)

func Example() {
	ctx := context.Background()
	db, err := embedded.Open(ctx, "", embedded.Options{}) // no directory: in memory
	if err != nil {
		panic(err)
	}
	conn, err := pgx.ConnectConfig(ctx, db.ConnConfig())
	if err != nil {
		panic(err)
	}
	var greeting string
	if err := conn.QueryRow(ctx, "SELECT 'hello, ' || current_user").Scan(&greeting); err != nil {
		panic(err)
	}
	fmt.Println(greeting)
	if err := db.Close(); err != nil {
		panic(err)
	}
	// Output: hello, fasti
}
