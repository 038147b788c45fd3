package node

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/tick"
)

// sleep waits for d, and reports whether ctx is still live.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// every calls f at once and then in intervals, in a goroutine of its own, until the function
// that it returns: that waits for f, whose context has ended.
func every(interval time.Duration, f func(ctx context.Context)) (end func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			next := tick.After(interval)
			f(ctx)
			select {
			case <-ctx.Done():
			case <-next:
			}
		}
	}()
	return func(context.Context) error {
		cancel()
		<-done
		return nil
	}
}

// recheckEvery is how often a job that follows the metadata runs without a change, to repeat what has failed.
const recheckEvery = 500 * time.Millisecond

// onMetadataChange is like every, but calls f whenever the coordinators or the nodes may have changed.
func (n *Node) onMetadataChange(f func(ctx context.Context)) (end func(context.Context) error) {
	return background(func(ctx context.Context) {
		for ctx.Err() == nil {
			seen := min(n.registry.View().Rev(), n.cluster.View().Rev())
			f(ctx)
			n.awaitRevision(ctx, seen+1)
		}
	})
}

// awaitRevision waits until this node's copies of the coordinators and of the nodes have reached a
// revision, or for about recheckEvery.
func (n *Node) awaitRevision(ctx context.Context, rev int64) {
	ctx, cancel := context.WithTimeout(ctx, tick.Until(recheckEvery))
	defer cancel()
	_, err := n.registry.WaitRev(ctx, rev)
	if err == nil {
		_, err = n.cluster.WaitRev(ctx, rev)
	}
	if err != nil {
		<-ctx.Done() // a copy that has been closed fails at once
	}
}
