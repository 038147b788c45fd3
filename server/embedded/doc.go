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
//
// # Why a storage failure needs a restart
//
// Pebble and etcd exit or panic after a failed write, and are unsafe if that call returns. The
// panics cannot be recovered, because they happen on the libraries' own goroutines with their locks
// held. Such a goroutine therefore reports the error and blocks for ever, which leaves the files as
// a crash would. The node may then be unable to close, so the program must restart before it opens
// the directory again. A disk that fills up normally stops the node earlier, and cleanly.
package embedded
