// Package maintenance runs the statements that look after tables and databases and have no plan, or
// work beyond their plan: VACUUM, ANALYZE, LOCK TABLE, building indexes beside the writers, emptying a
// database of sessions before it is dropped or renamed, and the statements about extensions.
package maintenance
