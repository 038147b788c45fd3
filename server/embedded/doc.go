// Package embedded runs Fasti inside a Go program. The program talks to it through pgx or
// database/sql, over connections that need no network port:
//
//	db, err := embedded.Open(ctx, "data", embedded.Options{})
//	…
//	defer db.Close()
//	conn, err := pgx.ConnectConfig(ctx, db.ConnConfig())
//
// A full disk or a failed write does not end the program. The database stops, Done is closed, and
// Err returns the reason. Every acknowledged commit is there at the next Open.
//
// The API of this package stays compatible in all later releases. docs/embedding.md is its manual.
package embedded
