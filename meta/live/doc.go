// Package live records in etcd which coordinators are alive. It also stores two kinds of records
// that every coordinator must see: table locks stronger than ROW EXCLUSIVE, and decisions. A
// decision says that a transaction with both DDL and rows has passed its commit point.
//
// # Keys
//
//	/live/<node>                      "alone" or "renewing"; exists while the node's coordinator lives
//	/lease/<node>                     empty; attached to the lease of a shared coordinator
//	/lock/<node>/<epoch>/<number>     "<storage> <mode> <session> <transaction in hexadecimal>"
//	/banned/<node>                    empty; the node is lost for good, and gets no coordinator
//	/decision/<transaction>           text that kv/txn writes and reads
//	/decision                         the same, as format 1 stored its newest decision
//
// # Epochs
//
// A coordinator's epoch is 2^47 plus the revision that created its key, so it is unique in the
// cluster and above the epochs of format 1. A node knows that a coordinator is dead when the node's
// copy of the metadata has reached that revision but does not contain the key. Death is final: a
// node whose coordinator has died starts a new one with a new epoch.
//
// The manager deletes the key when the node refuses connections, has been silent for LeaseTTL, or
// has let its etcd lease lapse. The manager may be wrong about a node that is merely slow. That is
// safe, because the commits and catalog changes of a dead coordinator are refused
// (docs/commit-protocol.md).
//
// The lease is attached to a separate key, so that losing the lease does not by itself kill the
// coordinator. etcd sometimes revokes leases that were renewed in time: an etcd leader that wakes
// from a pause finds all leases expired, and its successor carries out those revocations. A healthy
// coordinator then takes a new lease before the manager declares it dead. A release of level 2 stores
// "shared" instead of "renewing", and attaches its lease to the coordinator's key.
//
// # A node that is alone
//
// The only node of a cluster registers as "alone". It needs no lease, so a suspended laptop keeps
// its sessions, and it keeps table locks in memory only. When a second node joins, the first waits
// until it holds no strong table lock, and then calls Session.Share to register as "renewing". Other
// coordinators wait for that before they serve.
package live
