// Package joingraph finds out which rows of a query's other tables a changed row can affect. Continuous
// aggregates use it to follow a change of a joined table to the buckets and groups that become stale.
//
// Each scan of the query is a [Relation]. A [Link] from A to B says that a row of A matters only
// together with the rows of B that have equal values in some columns. An inner join links both ways. A
// left, semi, anti or ASOF join and a correlated subquery link only from their right side, because a left
// row matters even without a partner.
//
// A column that has passed the optional side of a join begins no further links. A new row there also
// removes a result row in which it has no part: the one with NULLs, or with the previous ASOF partner.
//
// A missing link is always safe, since the caller must then assume that any row is affected.
package joingraph
