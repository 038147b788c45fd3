package admission

import (
	"context"
	"sync"
)

// Mutex is a lock under which a task may call Pace. While a client waits for it, the holder counts as
// awaited work. Otherwise a statement such as VACUUM would be as slow as the least urgent job.
// Waiters get it in the order of their arrival.
type Mutex struct {
	token chan struct{}

	mu     sync.Mutex
	holder *Task
	// clients counts the awaited tasks that are waiting. The holder has one promotion for each.
	clients int32
}

// NewMutex returns an unlocked Mutex.
func NewMutex() *Mutex { return &Mutex{token: make(chan struct{}, 1)} }

// Lock takes the lock for the task of ctx, even if ctx has ended.
func (m *Mutex) Lock(ctx context.Context) { m.LockUnless(context.WithoutCancel(ctx), nil) }

// LockUnless is Lock, but gives up and returns false when ctx ends or stop is closed.
func (m *Mutex) LockUnless(ctx context.Context, stop <-chan struct{}) bool {
	task := TaskOf(ctx)
	if task.IsAwaited() {
		m.addClients(1)
		defer m.addClients(-1)
	}
	select {
	case m.token <- struct{}{}:
		m.setHolder(task)
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}

// Unlock releases the lock.
func (m *Mutex) Unlock() {
	m.setHolder(nil)
	<-m.token
}

func (m *Mutex) addClients(n int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients += n
	m.holder.addPromotions(n)
}

func (m *Mutex) setHolder(t *Task) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holder.addPromotions(-m.clients)
	m.holder = t
	m.holder.addPromotions(m.clients)
}
