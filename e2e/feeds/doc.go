// Package feeds tests logical replication from the outside, with jackc/pglogrepl, pg_recvlogical and
// subscribers of PostgreSQL 15 and 18. PostgreSQL 18 is also the oracle for the changes that a stream sends.
//
// To compare more generated transactions than make test-all does:
//
//	go test ./e2e/feeds -run TestSameChanges -transactions 10000 -seed 7
package feeds
