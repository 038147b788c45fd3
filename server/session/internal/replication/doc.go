// Package replication serves PostgreSQL's logical replication to a session: the commands of a connection
// with replication=database, and the SQL functions on slots. Package kv/cluster/feed stores the slots and reads the
// changes, and server/protocol/pgoutput turns them into messages.
//
// A stream ignores grants and row security. So it needs a role with REPLICATION and a slot of the session's
// database, and checks the role again every second.
//
// A stream has three goroutines. The session's own sends, and blocks while the client does not read. The second
// receives the client's positions. The third stores those, and ends the stream if the client has fallen silent.
package replication
