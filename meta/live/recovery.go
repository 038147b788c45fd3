package live

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
)

// WithoutCoordinators returns the keys of a salvaged store without those of its coordinators and
// their table locks. The decisions stay, because they belong to transactions that have committed.
func WithoutCoordinators(kvs []etcd.KV) []etcd.KV {
	return slices.DeleteFunc(slices.Clone(kvs), func(kv etcd.KV) bool {
		return strings.HasPrefix(kv.Key, Prefix) || strings.HasPrefix(kv.Key, leasePrefix) || strings.HasPrefix(kv.Key, lockPrefix)
	})
}

// HasDecision reports whether the keys of a salvaged store include the decision to commit a
// transaction, which is given in hexadecimal.
func HasDecision(kvs []etcd.KV, txn string) bool {
	return slices.ContainsFunc(kvs, func(kv etcd.KV) bool {
		return strings.HasPrefix(kv.Key, decisionPrefix) && DecisionKey(string(kv.Value)) == DecisionKey(txn)
	})
}
