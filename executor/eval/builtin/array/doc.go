// Package array has the kernels over arrays, records and enumerations, which accept many types and
// learn the actual type when a call is compiled. The format of arrays and records is defined in
// kv/column/nested.
//
// Two operations apply another function to each element: a cast of an array, and a comparison such
// as x = ANY (array). Each compiles that function into a small program and runs it on batches of
// elements.
package array
