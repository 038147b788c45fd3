// Package policy says which background jobs a table has, and what they are called.
//
// Jobs have no records of their own. They follow from a table's descriptor: from its retention, from
// its being a continuous aggregate, and from the policies that it stores (schema.Policy). A job
// therefore commits, rolls back and is dropped together with its table. Package planner/ddl changes
// the policies, server/service/jobs runs the jobs, and server/service/syscat shows them.
//
// # Why a job is part of its table
//
// A policy in its table's descriptor commits, rolls back and disappears with the table. As a
// catalog object it would need dependencies and cascades. The price is that a table has one job of
// each kind. The outcomes of runs are in etcd, because a table could not record that its own group
// is down.
package policy
