package embedded_test

import (
	"context"
	"fmt"
	"log"

	"github.com/jackc/pgx/v5"

	"github.com/dejaq/fasti/server/embedded"
)

func Example() {
	ctx := context.Background()
	db, err := embedded.Open(ctx, "", embedded.Options{}) // no directory: in memory
	if err != nil {
		log.Fatal(err)
	}
	conn, err := pgx.ConnectConfig(ctx, db.ConnConfig())
	if err != nil {
		log.Fatal(err)
	}
	var greeting string
	if err := conn.QueryRow(ctx, "SELECT 'hello, ' || current_user").Scan(&greeting); err != nil {
		log.Fatal(err)
	}
	fmt.Println(greeting)
	if err := db.Close(); err != nil {
		log.Fatal(err)
	}
	// Output: hello, fasti
}
