// Package compare has the kernels of the comparison operators and of GREATEST and LEAST. It also
// defines how values are ordered, for use by the other packages of built-in functions. Floats
// compare as in PostgreSQL: NaN equals itself and is greater than any number. Text compares by
// bytes, as in the collation "C".
package compare
