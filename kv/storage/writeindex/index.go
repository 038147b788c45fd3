package writeindex

import (
	"context"
	"slices"
	"weak"

	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	// batchBytes bounds the writes that wait in memory to be sorted into a run.
	batchBytes = 4 << 20
	// maxUnmerged is how many runs a large addition creates before it merges them. Merging many
	// runs at once copies each write less often than merging them in pairs.
	maxUnmerged = 64
	// smallRunBytes is the size up to which a run stays in memory even if the Space is full, because
	// a file for every few writes would be slow.
	smallRunBytes = 32 << 10
)

// Position orders the writes of a transaction. Later writes of a key have higher positions, and no
// write has position 0.
type Position uint64

// Space is the memory and the disk that the indexes of a node share.
type Space struct {
	// Memory has the runs. New ones go to files when it is full.
	Memory *store.Share
	// NewFile creates a file whose space is freed when it is closed or garbage-collected.
	NewFile func() (store.File, error)
	// CheckDisk returns an error while files must not grow.
	CheckDisk func() error
}

// Used returns the memory that runs take.
func (s *Space) Used() int64 { return s.Memory.Bytes() }

// Index is the searchable form of a sequence of writes. Truncate(0) releases it.
type Index struct {
	space *Space
	// spans are ordered from old to new. Views share the slice, so it is replaced when it changes.
	spans []span
	// unmerged counts the newest spans, which merge has not considered yet.
	unmerged int
	// retired has the files that were merged away. An open scan may still read them, so they are closed
	// by the garbage collector, or at the latest when the index is emptied.
	retired []weak.Pointer[run]

	batch     []entry
	batchSize int
	arena     []byte // holds the keys and values of batch
}

// span is a run whose writes are valid from position first to position last.
type span struct {
	*run
	first, last Position
}

// New returns an empty index.
func New(space *Space) *Index { return &Index{space: space} }

// Add copies a write, whose position must not be below that of the previous write. Views see it after
// Flush. After an error, the caller truncates the index to the position of its last successful Flush.
func (x *Index) Add(ctx context.Context, key, value []byte, at Position) error {
	if size := len(key) + len(value); size > cap(x.arena)-len(x.arena) {
		x.arena = make([]byte, 0, max(size, min(2*cap(x.arena), 64<<10), 1<<10))
	}
	start := len(x.arena)
	x.arena = append(append(x.arena, key...), value...)
	e := entry{key: x.arena[start : start+len(key)], value: x.arena[start+len(key):], at: at}
	x.batch = append(x.batch, e)
	if x.batchSize += e.size(); x.batchSize < batchBytes {
		return nil
	}
	if err := x.sortBatch(ctx); err != nil || x.unmerged < maxUnmerged {
		return err
	}
	return x.merge(ctx)
}

// Flush makes the added writes visible to new Views.
func (x *Index) Flush(ctx context.Context) error {
	if err := x.sortBatch(ctx); err != nil {
		return err
	}
	x.batch, x.arena = nil, nil
	return x.merge(ctx)
}

// sortBatch turns the waiting writes into the newest run.
func (x *Index) sortBatch(ctx context.Context) error {
	if len(x.batch) == 0 {
		return nil
	}
	first, last := x.batch[0].at, x.batch[len(x.batch)-1].at
	slices.SortFunc(x.batch, compareEntries)
	w := newRunWriter(x.space, int64(x.batchSize))
	for _, e := range x.batch {
		w.add(ctx, e)
	}
	r, err := w.finish(ctx)
	if err != nil {
		return err
	}
	x.batch, x.batchSize = x.batch[:0], 0
	x.spans = append(slices.Clip(x.spans), span{r, first, last})
	x.unmerged++
	return nil
}

// merge combines the unmerged runs with every older run that is not much larger than they are.
func (x *Index) merge(ctx context.Context) error {
	from, size := len(x.spans), int64(0)
	for from > 0 && (len(x.spans)-from < x.unmerged || x.spans[from-1].size <= 2*size) {
		from--
		size += x.spans[from].size
	}
	x.unmerged = 0
	inputs := x.spans[from:]
	if len(inputs) < 2 {
		return nil
	}
	r, err := mergeRuns(ctx, newRunWriter(x.space, size), inputs)
	if err != nil {
		return err
	}
	x.retired = slices.DeleteFunc(x.retired, func(p weak.Pointer[run]) bool { return p.Value() == nil })
	for _, s := range inputs {
		if s.file != nil {
			x.retired = append(x.retired, weak.Make(s.run))
		}
		x.space.Memory.Add(-s.memory)
	}
	x.spans = append(slices.Clip(x.spans[:from]), span{r, inputs[0].first, inputs[len(inputs)-1].last})
	return nil
}

// mergeRuns writes the valid entries of the inputs to w.
func mergeRuns(ctx context.Context, w *runWriter, inputs []span) (*run, error) {
	// The queue has the cursors that are not exhausted, sorted by their current entries.
	var queue []*cursor
	enqueue := func(c *cursor) {
		if c.err != nil {
			w.err = c.err
		} else if c.valid {
			i, _ := slices.BinarySearchFunc(queue, c, func(a, b *cursor) int { return compareEntries(a.entry, b.entry) })
			queue = slices.Insert(queue, i, c)
		}
	}
	for _, s := range inputs {
		c := &cursor{run: s.run, limit: s.last}
		c.moveTo(0, 0)
		enqueue(c)
	}
	for len(queue) > 0 && w.err == nil {
		c := queue[0]
		if c.at <= c.limit {
			w.add(ctx, c.entry)
		}
		if c.next(); !c.valid || len(queue) > 1 && compareEntries(c.entry, queue[1].entry) > 0 {
			queue = slices.Delete(queue, 0, 1)
			enqueue(c)
		}
	}
	return w.finish(ctx)
}

// Truncate drops the writes after a position, and all writes that were not sorted yet.
func (x *Index) Truncate(at Position) {
	x.batch, x.batchSize, x.arena, x.unmerged = nil, 0, nil, 0
	n := len(x.spans)
	if n == 0 || x.spans[n-1].last <= at {
		return
	}
	for ; n > 0 && x.spans[n-1].first > at; n-- {
		x.space.Memory.Add(-x.spans[n-1].memory)
		x.spans[n-1].closeFile()
	}
	if x.spans = slices.Clone(x.spans[:n]); n > 0 {
		x.spans[n-1].last = min(x.spans[n-1].last, at)
		return
	}
	for _, p := range x.retired {
		if r := p.Value(); r != nil {
			r.closeFile()
		}
	}
	x.retired = nil
}

// View returns the writes up to and including a position.
func (x *Index) View(at Position) View {
	n := len(x.spans)
	for n > 0 && x.spans[n-1].first > at {
		n--
	}
	return View{spans: x.spans[:n], at: at}
}
