// Package migrate tests fasti migrate with real servers as its source and its target.
//
// Its TimescaleDB tests run only if TEST_TIMESCALEDB is the connection string, in the keyword form,
// of a scratch server that has the extension and its background workers, and trusts all roles.
// The tests of --follow also need wal_level = logical there.
// TEST_PG_DUMP names the pg_dump for a newer server.
package migrate
