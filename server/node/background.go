package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

// startJobs registers background jobs, which run until their owner ends.
func (n *Node) startJobs(owner *closers, jobs ...background.Job) {
	stop := n.jobs.Start(context.Background(), jobs...)
	owner.onClose(func(context.Context) error { stop(); return nil })
}

// periodic returns a job that calls f at intervals.
func periodic(name string, class admission.Class, every time.Duration, f func(context.Context) error) background.Job {
	return background.Job{Name: name, Class: class, Every: every, Run: background.Step(f)}
}

// vital is periodic for a vital job that deals with its failures itself.
func vital(name string, every time.Duration, f func(context.Context)) background.Job {
	return background.Job{Name: name, Class: admission.Vital, Every: every, Run: background.Do(f)}
}

// spawn runs f in a goroutine until the returned function is called, which waits for it.
func spawn(f func(context.Context)) (end func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	return func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}
}

// recheckEvery is how often a job that follows the metadata runs without a change, to repeat what has failed.
const recheckEvery = 500 * time.Millisecond

// onMetadataChange returns a vital job that calls f whenever the coordinators or the nodes may have changed.
func (n *Node) onMetadataChange(name string, f func(context.Context)) background.Job {
	reached := func() int64 { return min(n.registry.View().Rev(), n.cluster.View().Rev()) }
	job, seen := vital(name, recheckEvery, f), reached()
	job.Watch = func(ctx context.Context) error {
		_, err := n.registry.WaitRev(ctx, seen+1)
		if err == nil {
			_, err = n.cluster.WaitRev(ctx, seen+1)
		}
		seen = reached()
		return err
	}
	return job
}

// checkHeldWork refuses the names of --hold-work that hold nothing. The jobs are all known only once a
// coordinator has started.
func (n *Node) checkHeldWork() error {
	for _, name := range n.opts.Config.HoldWork {
		if err := n.jobs.CheckHold(name); err != nil {
			return fmt.Errorf("--hold-work cannot hold %q: %w; see fasti.background_work", name, err)
		}
	}
	return nil
}
