// Package etcd runs the embedded metadata store, which records what exists (tables, nodes) and
// where it is placed (shards, groups). Only it and the packages below it import etcd. It gives
// the rest of meta these operations:
//
//   - reads, and listings at one revision;
//   - compare-and-set transactions;
//   - a fence, which rejects the writes of a former cluster manager;
//   - mirrors, which watch a key range and keep an immutable copy of it in memory.
//
// Ordinary reads, commits and the elections of data groups never wait for etcd.
//
// # Members and clients
//
// On a single node, etcd has one voter and no listener, and is reached by function calls. Share
// makes that member reachable through a Handler, which the node serves on its RPC port. Every other
// node opens its Store as a client of the members. A client becomes a member with Join, and a
// member that is removed becomes a client again. Across both changes the Store's mirrors keep
// running, and a node that is the cluster manager stays so.
//
// A shared Store sends all requests and watches to one member at a time, its route. It prefers its
// own member. Twice a second, and after each failed request, it probes the route with a linearizable
// read. If the member is slow to answer and another is not, the route moves there: open requests end
// with an unknown outcome, and watches resume at their revision. So a node whose own member is cut
// off from the leader keeps working as long as it reaches any member that is not.
//
// # Keys
//
//	/mgr                      the cluster manager: "node/epoch"   (this package)
//	/cluster                  cluster ID and format               (meta/cluster)
//	/n/<node>                 node                                (meta/cluster)
//	/g/<gid>                  group: replicas, state              (meta/cluster)
//	/gs/<gid>[/<page>]        group status and shard statistics   (meta/cluster)
//	/s/<table>/<run>[.<n>]    the shards of one slice group       (meta/cluster)
//	/shards-created           guards the creation of shards       (meta/cluster)
//	/t/<table>                table descriptor                    (meta/catalog)
//	/tn/<namespace>/<name>    table ID                            (meta/catalog)
//	/id/table                 the last ID assigned                (meta/catalog)
//	/o/<id>, /on/…            other objects and their names       (meta/catalog)
//	/td/<id>                  uncommitted descriptors             (meta/catalog)
//	/ddl, /decision           the last DDL commit                 (meta/catalog)
//	/turn/…                   nodes that wait to change the catalog (meta/catalog)
//	/slot/<name>              a replication slot                  (kv/cluster/feed)
//	/seq/<id>                 a sequence's counter                (meta/catalog)
//
// All keys begin with "/". Names inside keys are path-escaped, so they contain no "/". The values of
// /mgr and of IDs are text. All other values are records in the encoding of meta/schema: version,
// fields, checksum.
//
// # Rules
//
//   - R1: every request has its own deadline, 2 s by default. A read is retried until it succeeds
//     or Options.RetryFor has passed.
//   - R2: a transaction whose outcome is unknown returns ErrUncertain. The caller runs inside
//     Store.Retry, so it reads the keys again and builds a new transaction. The conditions of that
//     transaction must fail if the first one was applied. A transaction that hits the quota is one
//     of these, because etcd may apply it and still answer "no space".
//   - R3: each successful transaction increases the store's revision by one. A caller that has
//     waited for a mirror to reach the revision of a write sees that write.
//   - R4: every write that makes a decision for the cluster is Fenced.
//   - R5: a mirror applies each transaction atomically.
//
// # Simulation
//
// Memory stands in for the servers in kv/cluster/sim. A Store that is connected to it runs its usual code
// for transactions, retries and mirrors, over a Link that the simulation controls.
//
// # Concurrency
//
// Store and Mirror are safe for concurrent use, and their Close methods wait for their goroutines.
// Close the mirrors before their store. A mirror whose store has closed stops by itself, and its
// Wait returns ErrClosed.
package etcd
