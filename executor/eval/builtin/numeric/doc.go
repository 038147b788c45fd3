// Package numeric has the kernels of arithmetic, mathematical functions and casts over integers,
// floats and numerics, and the kernels that estimate percentiles from a sketch (sql/value/sketch).
//
// Numerics are stored as bytes, each with its own scale. Where all values of a vector have one
// scale, arithmetic, comparisons, rounding and casts first try a bulk kernel over 64-bit
// coefficients (scaled.go). If a result does not fit, the general kernel computes the batch, so
// results and errors are the same either way.
//
// exp, ln, power and the trigonometric functions of float8 may differ from PostgreSQL in the last
// digit, as they do between C libraries.
package numeric
