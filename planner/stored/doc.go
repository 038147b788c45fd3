// Package stored keeps the meaning of the SQL that the catalog stores: views, continuous aggregates,
// policies, RETURN and BEGIN ATOMIC bodies, trigger conditions, defaults, checks, index expressions
// and generated columns. [OfTable] and [OfObject] list those texts. A new kind of text must be added
// there, and also to StoredSQL of schema.Table or schema.Object. It then gets everything below.
//
// # The stored form
//
// A text names every user-defined object with its schema, so an unqualified name is a built-in one.
// Its literals have types and read the same under all settings, and * is expanded. Its dependencies
// list what it names, and a call chooses only among the functions in that list. The query of a view
// or policy identifies its relations, functions and types by schema.ViewRef instead of by name.
//
// # Life cycle
//
// Package bind analyzes a text: it binds the text and records in [Uses] what each name stands for.
// [Uses.Rewrite] then prints the text with the names that those objects have after a [Change].
//
//   - A new definition is analyzed under its author's search path and rewritten for no change.
//   - Every DDL statement analyzes the texts that its change may affect, and stores the rewritten
//     ones in the same transaction.
//   - A reader binds a text under [Text.Scope], which hides the session from the lookup of names.
//
// Earlier releases left some names unqualified and some dependencies unrecorded. The scope resolves
// such a name by a fixed rule, and DDL completes a text before it changes anything that the text
// names. Old data directories and backups therefore need no migration.
//
// # Why SQL is stored as text
//
// Bound trees, as PostgreSQL stores them, are a format that we would have to support for ever.
// Giving every kind of text references like those of views would need a migration of old catalogs
// and backups.
package stored
