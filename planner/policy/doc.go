// Package policy says which background jobs a table has, and what they are called.
//
// Jobs have no records of their own. They follow from a table's descriptor: from its retention, from
// its being a continuous aggregate, and from the policies that it stores (schema.Policy). A job
// therefore commits, rolls back and is dropped together with its table. Package planner/ddl changes
// the policies, server/jobs runs the jobs, and server/syscat shows them.
package policy
