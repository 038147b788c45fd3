// Package system has the kernels that ask or change the session instead of computing with their
// arguments: settings, sequences, random numbers and pg_sleep. It passes the functions over the
// system catalogs on to the session's op.System.
package system
