// Package databases tests clusters with several databases: their isolation from each other, the
// statements that manage them, and the tools that work on all of them.
package databases
