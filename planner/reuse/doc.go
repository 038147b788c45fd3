// Package reuse spares the planning of statements that differ only in their literals, as those of
// a dashboard do, or those of a driver that puts its parameters into the text.
//
// A query's shape is its text without those literals (literals.go, shape.go). When a shape comes for the third
// time, the planner plans it with placeholders, which it treats as parameters. The result is a
// template. A later query gets a copy of the template with its own constants in place of the
// placeholders (patch.go), so the executor sees an ordinary plan.
//
// # Why the results are the same
//
// The planner never sees the values of the placeholders, so a template is correct for all values,
// like the plan of a prepared statement. The values are removed from the syntax tree meanwhile, and a
// literal that has not become a placeholder is pinned (see below). If a literal is invalid, the query
// is planned as usual, and the planner reports the error.
//
// The caller clears the Cache when the catalog or a setting changes.
//
// # Why the plan is as good
//
// A template is used only after it has given exactly the plan that the planner made of a query with
// its literals. That comparison vouches only for similar queries:
//
//   - It is repeated for each new combination of row estimates, rounded to powers of two, because a
//     wider time range or a larger table can call for another order of joins.
//   - The shape records which literals are equal and how large the integers are. The integers 0, 1
//     and 2 stay in it, because rules look for conditions such as row_number = 1.
//   - A literal that might choose a partial index is pinned: its value becomes a part of the shape. If a
//     comparison fails, the arguments of functions and the elements of arrays and rows are pinned,
//     and then all literals.
//   - A template that prunes declarative partitions does so when it runs. It thus differs from the plan.
//
// A new rule that improves a plan for only some values of a compared constant needs a case here.
package reuse
