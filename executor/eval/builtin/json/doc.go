// Package json has the kernels over json, jsonb and jsonpath. Parsing, the stored format and the
// evaluation of paths are in sql/value/json; this package applies them to batches.
package json
