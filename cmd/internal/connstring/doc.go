// Package connstring parses the connection strings of the commands. It adds the options of libpq that
// pgx does not know. pgx would send those to the server as settings, and the server would refuse them.
package connstring
