package etcd

import (
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// proberInterval is how often a member sends an HTTP request to each other member, 4 s by default. Each
// request opens a new TLS connection, and the answers only feed etcd's warnings and metrics. A node
// watches the connections and the clocks of the others itself.
//
// etcd has no option for the interval. If a later release renames the variable, this one stands alone
// and the probes return, which TestProberIsSlowed notices.
//
//go:linkname proberInterval go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp.proberInterval
var proberInterval time.Duration

// slowProber must be called before a member starts. It returns etcd's own interval.
var slowProber = sync.OnceValue(func() (original time.Duration) {
	original, proberInterval = proberInterval, 24*time.Hour
	return original
})

// isProberWarning reports whether a message comes from the prober. That takes a member for unhealthy
// until it has probed it, and keeps the result of a probe until the next.
func isProberWarning(message string) bool {
	return message == "prober detected unhealthy status" || message == "prober found high clock drift"
}
