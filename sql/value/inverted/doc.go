// Package inverted computes the terms of gin indexes: those that a stored value is indexed under,
// and those that a search has to look up.
//
// A term is a 64-bit hash, so that index entries are short whatever the values are. A lookup can
// therefore return rows that do not match, and the scan tests its conditions on every row again.
// Terms are stored, so the way in which they are computed must never change.
//
// # Terms of a value
//
//	key              terms
//	array            each element that is not NULL
//	tsvector         each lexeme, and its first three bytes for searches by prefix
//	jsonb_path_ops   each scalar, together with the object keys that lead to it
//	jsonb_ops        the same, and each key of the outermost object
//
// Array positions are not part of a path, because containment ignores them. A key of the outermost
// object has the term of a string with the empty path. The operator ? finds such keys, the strings of
// an outermost array and a lone string, so it needs only one term.
//
// Values that compare as equal, such as 1.0 and 1, have the same terms. Each term also depends on the
// position of its key in the index, which keeps the keys of a multicolumn index apart.
//
// # Invariant
//
// If an operator is true for a stored value, then the value has all terms of at least one
// alternative of the operator's Search.
package inverted
