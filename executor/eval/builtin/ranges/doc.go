// Package ranges has the kernels of the range types: their constructors, accessors and operators.
// Package sql/value/ranges does the arithmetic.
package ranges
