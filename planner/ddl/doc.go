// Package ddl binds the statements that create, alter and drop tables, indexes, views, sequences,
// types and schemas. It also binds COMMENT, TRUNCATE and SELECT INTO.
//
// A function such as create_hypertable can be called anywhere in a query, so its arguments are
// known only while that query runs. The session passes each call to BindCall at that point, and
// runs the result as a statement of the same transaction.
//
// The result is a plan that applies a catalog change; executor/operator/ddl runs it. Binding does no I/O and
// changes nothing. When an ALTER TABLE must check or rewrite stored rows, the plan says so, and the
// executor does the work in the same transaction.
//
// Defaults, checks, generated columns, index expressions and views are stored as SQL text.
// planner/bind checks that text when it is defined, and binds it again for each statement that uses
// it. Renaming a column, type or sequence therefore rewrites the texts that name it.
//
// DROP follows the dependencies between objects. Without CASCADE it fails with 2BP01
// (dependent_objects_still_exist) if another object needs the dropped one.
//
// # Why a rewritten table gets a new storage ID
//
// Changing a column's type or a table's layout changes every row, while readers continue and a
// crash may happen. The rows are copied under a new storage ID while writers wait, and one catalog
// change switches the table to it. TRUNCATE works the same way. Updating in place would double the
// versions and could be left half done, and converting old rows would slow every read. The price is
// that a rewrite needs the table's space twice, and older snapshots cannot read the table
// afterwards.
package ddl
