// Package system has the kernels that read or change the state of the session: settings, sequences,
// random numbers and pg_sleep. Functions that read the system catalogs are forwarded to the
// session's op.System.
package system
