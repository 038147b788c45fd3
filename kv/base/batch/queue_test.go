package batch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// fullAt is the number of requests that fill a batch of these tests.
const fullAt = 5

// link is a queue whose calls last until the test ends them.
type link struct {
	Queue[[]int]
	// answer ends the oldest call.
	answer chan struct{}

	mu       sync.Mutex
	sent     [][]int
	returned map[int]error
}

func newLink() *link {
	return &link{answer: make(chan struct{}), returned: map[int]error{}}
}

// ask starts one caller after the other.
func (l *link) ask(ctx context.Context, requests ...int) {
	for _, request := range requests {
		go func() {
			_, err := l.Do(ctx, func(b *[]int) bool {
				*b = append(*b, request)
				return len(*b) == fullAt
			}, func(b *[]int) {
				l.mu.Lock()
				l.sent = append(l.sent, slices.Clone(*b))
				l.mu.Unlock()
				<-l.answer
			})
			l.mu.Lock()
			defer l.mu.Unlock()
			l.returned[request] = err
		}()
		synctest.Wait()
	}
}

func (l *link) endCalls(n int) {
	for range n {
		l.answer <- struct{}{}
		synctest.Wait()
	}
}

// Callers that arrive during a call do not get its answer, and share the next call.
func TestLaterCallersShareTheNextCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink()
		l.ask(t.Context(), 1, 2, 3, 4)
		require.Equal(t, [][]int{{1}}, l.sent)
		l.endCalls(1)
		require.Equal(t, [][]int{{1}, {2, 3, 4}}, l.sent)
		require.Equal(t, map[int]error{1: nil}, l.returned)
		l.endCalls(1)
		require.Len(t, l.returned, 4)
	})
}

// A batch leaves while another is on its way only when it is full.
func TestFullBatchOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink()
		l.ask(t.Context(), 1, 2, 3, 4, 5)
		require.Equal(t, [][]int{{1}}, l.sent)
		l.ask(t.Context(), 6, 7, 8)
		require.Equal(t, [][]int{{1}, {2, 3, 4, 5, 6}}, l.sent)
		l.endCalls(1)
		require.Len(t, l.sent, 2)
		l.endCalls(1)
		require.Equal(t, []int{7, 8}, l.sent[2])
		l.endCalls(1)
		require.Len(t, l.returned, 8)
	})
}

// A batch whose only caller has given up does not block the queue.
func TestCallerGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink()
		impatient, cancel := context.WithCancel(t.Context())
		l.ask(t.Context(), 1)
		l.ask(impatient, 2)
		cancel()
		synctest.Wait()
		require.Equal(t, map[int]error{2: context.Canceled}, l.returned)
		l.endCalls(1)
		l.ask(t.Context(), 3, 4)
		l.endCalls(2)
		require.Equal(t, [][]int{{1}, {2, 3}, {4}}, l.sent)
		require.Len(t, l.returned, 4)
	})
}

// Under real concurrency, each caller gets a batch that was sent once and had its request by then.
func TestEveryRequestIsSent(t *testing.T) {
	type call struct{ added, sent []int }
	var q Queue[call]
	var callers sync.WaitGroup
	for caller := range 16 {
		callers.Go(func() {
			for request := caller; request < 8000; request += 16 {
				b, err := q.Do(t.Context(), func(b *call) bool {
					b.added = append(b.added, request)
					return len(b.added) == fullAt
				}, func(b *call) { b.sent = append(b.sent, b.added...) })
				if err != nil || !slices.Contains(b.sent, request) || !slices.Equal(b.sent, b.added) || len(b.sent) > fullAt {
					t.Errorf("request %d: got %v and error %v", request, b, err)
					return
				}
			}
		})
	}
	callers.Wait()
}
