// Package schema defines the descriptors of tables, columns, shards and other objects, and the IDs
// by which the rest of Fasti refers to them. A descriptor is immutable once it is published. The
// stored encoding is in encode.go, and its decoder accepts every older version.
//
// # Why the codec is not generated
//
// The records use protobuf's wire format, but code from protoc-gen-go would not write the same
// bytes. It writes fields in the order of their numbers, and the released encoder does not. A table
// has its fields 75 and 76 before 12, and 60 before 56; a column has 105 before 20. The checksums
// would differ too. The decoders accept any order, so only the bytes are at stake, not
// compatibility.
//
// Generated structs also could not replace the descriptors, which have typed IDs and fields that
// are stored in another form, such as Time, OrderedKeys and UnitUnknown. Each field would still be
// copied and range-checked by hand.
package schema
