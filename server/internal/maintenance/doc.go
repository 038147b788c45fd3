// Package maintenance runs the statements that look after tables and databases and have no plan, or
// work beyond their plan: VACUUM, ANALYZE, LOCK TABLE, the build of CREATE INDEX CONCURRENTLY, emptying a
// database of sessions before it is dropped or renamed, and the statements about extensions.
package maintenance
