// Package portable has the transcendental functions of floats, with the same result on every
// processor.
//
// Package math does not promise that. It has assembly for some functions, and on arm64 the compiler
// fuses the products and sums of the others. An index, a generated column or a CHECK on sin(x) needs
// the same bits on every node, and after its data has moved to another machine.
//
// The functions here use only operations that IEEE 754 defines exactly. Each product that feeds a
// sum is either rounded by a conversion to float64, or fused on purpose with math.FMA.
//
// The results are a stored format, so even a more accurate one would make indexes miss rows. They
// equal those of package math in Go 1.26 on an amd64 processor with FMA, with which the first indexes
// were built. The exceptions are that package's gross errors: Exp, Sinh and Cosh overflow too early
// there, Log misreads subnormal numbers, and Atan2 has the wrong sign if the quotient underflows.
// Special arguments give what package math documents.
// The sign and payload of a NaN are not defined.
//
// The methods and coefficients are the published ones of Shibata (exp), Sun's fdlibm (logarithms,
// inverse hyperbolic functions, cbrt, erf, lgamma), Moshier's Cephes (trigonometry, tanh, gamma),
// Hart and Cheney (sinh), and Payne and Hanek (large angles).
package portable
