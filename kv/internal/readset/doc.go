// Package readset records what a serializable transaction reads, and validates at commit that no
// other transaction has changed it. docs/commit-protocol.md explains why that is correct.
//
// A Set holds spans of keys with time bounds (set.go). A Validator sends them to the leaders of the
// groups (validator.go), which look for versions that are newer than the snapshot (leader.go).
package readset
