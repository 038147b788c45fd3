// Package backup implements fasti backup and fasti restore. Both are clients of the protocol that
// package server/backup describes, and store their files in a place (package place).
//
// # Format, version 1
//
//	data/HASH.zst         one zstd frame of at most 8 MiB of content; HASH is the file's SHA-256
//	backups/ID.manifest   a complete backup
//	partial/ID.manifest   the progress of a backup that has not finished
//
// An ID is the time of the snapshot and a random suffix, as in 20260102T030405.678Z-9f3a1c. IDs sort
// by time. A manifest is the line "fasti-backup VERSION SHA256", followed by the JSON of a [Manifest],
// to which the checksum applies. A reader ignores unknown fields and refuses a later version.
//
// A manifest lists the files with the catalog, which are the JSON of a server/backup.Catalog, and
// the chunks of each table. A chunk has the rows of consecutive slices in the text format of COPY,
// written with the parameters in sessionSettings. The content of a chunk or of the catalog is the
// concatenation of its files, which may end within a row. A value with a huge text has the form that
// server/copyio/compact.go describes.
//
// Every manifest lists all its files, so a backup never depends on another manifest. Files are named
// by their content and the manifest is written last, so neither an interrupted backup nor a
// concurrent one can damage another.
//
// # Incremental backups
//
// A chunk's fingerprint covers the cluster, the table's storage and columns, and the last commit of
// each slice in the chunk's range. A backup takes over a chunk from the cluster's latest manifest, or
// from a partial one, if the fingerprint is still the same. Resuming is therefore just an incremental
// backup with a new snapshot.
//
// # Memory
//
// A command holds a few files at a time. Beyond that it needs some hundred bytes for each file in
// the place, and for each slice of one table.
package backup
