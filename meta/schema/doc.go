// Package schema defines the descriptors of tables, columns, shards and other objects, and the IDs
// by which the rest of Fasti refers to them. A descriptor is immutable once it is published. The
// stored encoding is in encode.go, and its decoder accepts every older version.
package schema
