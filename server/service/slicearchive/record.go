package slicearchive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	recordPrefix  = "/archive/"
	recordVersion = 1
)

// Store is the part of the metadata store that a Service uses.
type Store interface {
	List(ctx context.Context, prefixes ...string) ([]etcd.KV, int64, error)
	Txn(ctx context.Context, t etcd.Txn) (etcd.TxnResult, error)
	Retry(ctx context.Context, f func(context.Context) error) error
}

// record is the state of one folder. It outlives its table, so that a successor can go on there.
type record struct {
	// Token and Pass are those of the folder's label, whose Pass may lag behind.
	Token string `json:"token"`
	Pass  int64  `json:"pass"`
	// Cluster is the ID of the cluster that may use the record, or "" in the copy of a node.
	Cluster string         `json:"cluster"`
	Table   schema.TableID `json:"table"`
	Place   string         `json:"place"`
	Folder  string         `json:"folder"`
	// Writer identifies the latest Prepare, which alone may add pieces.
	Writer string `json:"writer,omitempty"`
	// Pending has at most maxPending pieces, in no order.
	Pending   []piece     `json:"pending,omitempty"`
	Abandoned []abandoned `json:"abandoned,omitempty"`
	// FinalFiles is how many files of dropped rows the folder has at least, unless a user has removed some.
	// Claim counts them, and each final piece adds its own. Earlier releases leave the field out.
	FinalFiles int `json:"final_files,omitempty"`
	// Failure is the error of the last Prepare, or "".
	Failure string `json:"failure,omitempty"`
	// Waiting is nil unless a Prepare has begun with a slice that is still there.
	Waiting *waiting `json:"waiting,omitempty"`

	modRev int64
}

// stallAfter is how long a slice may wait for its archive until that counts as failing. It allows for
// several runs of the retention job.
const stallAfter = time.Hour

// waiting names the slice by which the progress of an archive is judged.
type waiting struct {
	Start int64     `json:"start"`
	Since time.Time `json:"since"`
}

// watch chooses one of the sorted starts as Waiting, unless there is one.
func (r *record) watch(now time.Time, starts []int64) {
	if r.Waiting != nil {
		return
	}
	r.Waiting = &waiting{Start: starts[0], Since: now}
	// A slice that an earlier attempt has left is more likely to be stuck than the oldest.
	for _, p := range r.Pending {
		if left := p.within(starts); len(left) > 0 {
			r.Waiting.Start = left[0]
			return
		}
	}
}

// trouble returns why slices stay, or "".
func (r *record) trouble(now time.Time) string {
	if r.Failure == "" && r.Waiting != nil && now.Sub(r.Waiting.Since) > stallAfter {
		return "a slice has waited for its archive since " + r.Waiting.Since.UTC().Format(time.RFC3339) +
			"; stop writing to expired slices, or run VACUUM if the retention job runs out of time"
	}
	return r.Failure
}

// piece describes files whose rows may still be in the table.
type piece struct {
	ID      string         `json:"id"`
	Storage schema.TableID `json:"storage"`
	Begun   time.Time      `json:"begun"`
	// Snapshot is 0 until all files are verified. The following fields are set together with it.
	Snapshot schema.Timestamp `json:"snapshot,omitempty"`
	// The slices lie in [From, Before), and Digest identifies their starts.
	From   int64  `json:"from,omitempty"`
	Before int64  `json:"before,omitempty"`
	Digest uint64 `json:"digest,omitempty"`
	Files  int    `json:"files,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
	// Rewrites counts the earlier pieces with some of these slices that have become outdated.
	Rewrites int `json:"rewrites,omitempty"`
	// IsDropping is the flag that Confirm sets.
	IsDropping bool `json:"dropping,omitempty"`
}

func (p *piece) overlaps(from, before int64) bool { return p.From < before && from < p.Before }

// abandoned names a piece whose files have to be deleted.
type abandoned struct {
	ID    string    `json:"id"`
	Since time.Time `json:"since"`
	// IsDeleted says that they have been deleted once.
	IsDeleted bool `json:"deleted,omitempty"`
}

// abandon gives up the pending pieces that fit and are not flagged.
func (r *record) abandon(now time.Time, fits func(piece) bool) {
	r.Pending = slices.DeleteFunc(r.Pending, func(p piece) bool {
		isAbandoned := !p.IsDropping && fits(p)
		if isAbandoned {
			r.Abandoned = append(r.Abandoned, abandoned{ID: p.ID, Since: now})
		}
		return isAbandoned
	})
}

// position returns the index of a piece in Pending, or -1.
func (r *record) position(id string) int {
	return slices.IndexFunc(r.Pending, func(p piece) bool { return p.ID == id })
}

func (r *record) isAbandoned(id string) bool {
	return slices.ContainsFunc(r.Abandoned, func(a abandoned) bool { return a.ID == id })
}

// isFinal reports whether the rows of a piece in the folder have left their table.
func (r *record) isFinal(id string) bool {
	return !r.isAbandoned(id) && r.position(id) < 0
}

// path returns the folder as a user writes it.
func (r *record) path() string { return strings.TrimRight(r.Place, "/") + "/" + r.Folder }

// origin returns the shelf.Description.Origin of the files that t writes.
func (r *record) origin(t *schema.Table) string { return fmt.Sprint(r.Token, "-", t.ID) }

// load returns the records whose tokens begin with a prefix.
func (s *Service) load(ctx context.Context, prefix string) ([]*record, error) {
	kvs, _, err := s.Store.List(ctx, recordPrefix+prefix)
	if err != nil {
		return nil, err
	}
	records := make([]*record, len(kvs))
	for i, kv := range kvs {
		records[i] = &record{modRev: kv.ModRev}
		_, body, err := schema.OpenRecord(kv.Value, recordVersion)
		if err == nil {
			err = json.Unmarshal(body, records[i])
		}
		if err != nil {
			return nil, fmt.Errorf("decode %s: %w", kv.Key, err)
		}
	}
	return records, nil
}

// loadOwn returns the records that this cluster may use.
func (s *Service) loadOwn(ctx context.Context) ([]*record, error) {
	records, err := s.load(ctx, "")
	cluster := s.Cluster.View().ClusterID()
	return slices.DeleteFunc(records, func(r *record) bool { return r.Cluster != cluster }), err
}

// recordOf returns the record that lets a table write to a place, or nil.
func recordOf(records []*record, table schema.TableID, location string) *record {
	if i := slices.IndexFunc(records, func(r *record) bool { return r.Table == table && r.Place == location }); i >= 0 {
		return records[i]
	}
	return nil
}

func (r *record) encode() ([]byte, error) {
	body, err := json.Marshal(r)
	return schema.AppendRecord(nil, recordVersion, func(b []byte) []byte { return append(b, body...) }), err
}

var errReplaced = errors.New("another table or node has taken over the archive meanwhile")

// update changes a record atomically, and leaves the result in r. It fails if the record has passed to
// another table, or this node is fenced. change may be called again, and then sees its own change after a
// write of unknown outcome.
func (s *Service) update(ctx context.Context, r *record, change func(*record) error) error {
	return s.Store.Retry(ctx, func(ctx context.Context) error {
		stored, err := s.load(ctx, r.Token)
		if err != nil {
			return err
		}
		if len(stored) != 1 || stored[0].Table != r.Table {
			return errReplaced
		}
		next := stored[0]
		before, err := next.encode()
		if err := errors.Join(err, change(next)); err != nil {
			return err
		}
		after, err := next.encode()
		if err == nil && !slices.Equal(before, after) {
			err = s.replace(ctx, next, after)
		}
		if err == nil {
			*r = *next
		}
		return err
	})
}

// reload brings r up to date. It fails if the record has passed to another table.
func (s *Service) reload(ctx context.Context, r *record) error {
	return s.update(ctx, r, func(*record) error { return nil })
}

// replace stores data as the record r. It returns etcd.ErrConflict if that has changed since it was loaded.
func (s *Service) replace(ctx context.Context, r *record, data []byte) error {
	key := recordPrefix + r.Token
	result, err := s.Store.Txn(ctx, etcd.Txn{If: []etcd.Cond{s.Alive, {Key: key, ModRev: r.modRev}}, Then: []etcd.Op{etcd.Put(key, data)}})
	if err != nil || result.OK {
		return err
	}
	// The store does not say which condition has failed.
	switch result, err = s.Store.Txn(ctx, etcd.Txn{If: []etcd.Cond{s.Alive}}); {
	case err != nil:
		return err
	case result.OK:
		return etcd.ErrConflict
	}
	return errReplaced
}
