// Package archive writes, prunes and restores backups, for fasti backup, fasti restore and the backup
// schedule. It is a client of the protocol that package server/service/backup describes, and stores its files
// in a place (package place).
//
// # Format, version 1
//
//	data/HASH.zst         one zstd frame of at most 8 MiB of content; HASH is the file's SHA-256
//	backups/ID.manifest   a complete backup
//	partial/ID.manifest   the progress of a backup that has not finished
//	claims/ID.manifest    the files of a backup that is about to finish
//	condemned/ID          the names of the data files that a prune may delete, one in each line
//
// An ID is the time of the snapshot and a random suffix, as in 20260102T030405.678Z-9f3a1c. IDs sort
// by time. A manifest is the line "fasti-backup VERSION SHA256", followed by the JSON of a [Manifest],
// to which the checksum applies. A reader ignores unknown fields and refuses a later version.
//
// A manifest lists the files with the catalog, which are the JSON of a server/service/backup.Catalog, and
// the chunks of each table. A chunk has the rows of consecutive slices, or of a range of a regular
// table's key, in the text format of COPY, written with the parameters in localSettings.
// The content of a chunk or of the catalog is the
// concatenation of its files, which may end within a row. A value with a huge text has the form that
// server/protocol/copyio/compact.go describes.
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
// # Pruning
//
// Backups and prunes take no locks and never wait for each other. Each announces its files and then
// reads the other's announcements, so at least one of the two sees a conflict and gives way:
//
//	A backup, once its files are stored     A prune, once the expired manifests are deleted
//	1. writes its claim;                    1. writes its list of condemned files;
//	2. reads the lists, then lists data;    2. reads the claims, then the manifests;
//	3. writes its manifest, if none of      3. deletes the condemned files that none
//	   its files is condemned or missing;      of them needs;
//	4. deletes its claim.                   4. deletes its list.
//
// A backup that gives way continues with a new snapshot, and copies only what it has lost. It never
// writes a condemned name, because a stalled prune may delete that at any time. It appends empty
// skippable frames to such a file instead, which every zstd decoder ignores.
//
// The claim of a killed or stalled backup expires as the backup itself would: when it is old and a
// later good one exists. A backup that finds its claim gone after step 3 deletes its manifest again.
// If it is killed just then, the damaged backup is not the latest, and the next prune removes it.
//
// The place must be strongly consistent, and must not carry out a request after it has answered the
// repetition. The only assumption about time is that no deletion arrives when its list is 30 days old.
//
// # Memory
//
// A command holds a few files at a time. Beyond that it needs some hundred bytes for each file in
// the place, and for each slice of one table.
//
// # Why backups and prunes do not lock
//
// A directory or a bucket cannot fence a process that has stalled. So a backup claims its files, a
// prune lists those that it will delete, and each then reads the other's announcement. The schedule
// is outside the catalog and S3 credentials are in each node's environment, so that neither can get
// into a backup.
//
// Rejected: a lock with a lease, whose former holder can still delete; a grace period alone,
// because a backup reuses old files; credentials in SQL, which every place that shows a statement
// would have to hide.
//
// Consequences: The place must be strongly consistent. Programs that embed a node link the S3
// client, because any node can become the manager.
package archive
