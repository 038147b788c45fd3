// Package compare has the kernels of the comparison operators and of GREATEST and LEAST, and the
// orders of values that other families share. Floats compare as in PostgreSQL: NaN equals itself
// and is greater than any number. Text compares by bytes, as in the collation "C".
package compare
