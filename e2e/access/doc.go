// Package access tests the audit trail and the rules for who may connect, on the SQL port and on the
// HTTP port of the real binary. It exports nothing.
//
// To stand for several machines, its clients connect from different addresses of 127.0.0.0/8.
package access
