// Package values implements the operators that produce rows without scanning a stored table:
// VALUES, system tables, UNION ALL and WITH RECURSIVE.
package values
