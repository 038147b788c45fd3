// Package undo computes fasti.undrop, which turns a kept table into the dropped table again, and
// fasti.keep_table, which copies the past of a table into a kept one. Package server/service/kept describes kept
// tables. Both functions run within the calling transaction, as the functions of package timescale do.
//
// # Bringing a table back
//
// The table keeps the ID and the storage of its kept table, so for the layers below, fasti.undrop is an
// ALTER TABLE that adds indexes. It takes these steps:
//
//  1. It finds and locks the kept table, with those of its partitions (find.go).
//  2. It translates the IDs in the saved definitions (plan.go, references.go). An ID stands for the object
//     that still has it, or else for one that has been created again under the same name. Missing schemas,
//     types, sequences and self-contained functions are created. Any other part that needs a missing object is left out.
//  3. It chooses free names, and rewrites the stored SQL for whatever has been renamed (names.go).
//  4. It builds the indexes, applies the change and sets the sequences (undrop.go).
//  5. It adds foreign keys and attaches a lone partition (links.go). These concern other tables, whose
//     rows may have changed, so they are ordinary statements with the caller's privileges.
//
// # Privileges
//
// Only the former owner or a superuser brings a table back, and the table gets its former grants and
// policies. Nothing comes back if a policy cannot. An object of the same name stands for a dropped one only if
// it belongs to that object's owner, the table's owner or a superuser. Otherwise any role could put its
// own function into the table's triggers.
package undo
