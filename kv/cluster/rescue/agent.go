package rescue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// RestartEvery is how often a node should call Service.Restart.
const RestartEvery = 250 * time.Millisecond

// Options configures a Service. All fields are required.
type Options struct {
	Cluster  *cluster.Cluster
	Registry *live.Registry
	Host     *replica.Host
	Router   *route.Router
	Oracle   *route.Oracle
	// Table returns the descriptor for a storage ID, or nil.
	Table func(storage schema.TableID) *schema.Table
}

// Service is a node's part in rescues. It is safe for concurrent use.
type Service struct {
	opts   Options
	remove func()
}

// New returns a Service that answers surveys until Close.
func New(o Options) *Service {
	s := &Service{opts: o}
	s.remove = o.Router.Mux().Handle(methodSurvey, s.serveSurvey)
	return s
}

// Close waits for the running answers.
func (s *Service) Close() { s.remove() }

// The messages of a survey are JSON, because it is rare.
const methodSurvey = "rescue.survey"

// pageShards keeps an answer within a few megabytes.
const pageShards = 16 << 10

type question struct {
	Group schema.GroupID
	// Rev is a revision of the metadata store that has the bans.
	Rev int64
	// Storage asks for up to pageShards shards of one table, after its first Skip, unless it is 0.
	Storage schema.TableID
	Skip    int
}

type answer struct {
	// Standing is zero if the node has no replica.
	replica.Standing
	// IsDamaged says that the replica has stopped because of a damaged file. Standing is zero then.
	IsDamaged bool
	Shards    []replica.ShardStat
}

func (s *Service) serveSurvey(ctx context.Context, request []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	_, err := s.opts.Registry.WaitRev(ctx, q.Rev)
	var a answer
	switch g := s.opts.Host.Group(q.Group); {
	case err != nil:
	case g == nil && s.opts.Host.Damaged()[q.Group] != 0:
		a.IsDamaged = true
	case g != nil:
		if a.Standing, err = g.Standing(ctx); q.Storage != 0 {
			a.Shards = pageOf(g.Shards(q.Storage), q.Skip)
		}
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

func pageOf(shards []replica.ShardStat, skip int) []replica.ShardStat {
	shards = shards[min(max(skip, 0), len(shards)):]
	return shards[:min(pageShards, len(shards))]
}

// Restart carries out the recorded rescues that have chosen a replica of this node.
func (s *Service) Restart(ctx context.Context) (errs error) {
	for _, r := range s.opts.Cluster.View().Rescues() {
		if g := s.opts.Host.Group(r.Group); g == nil || g.Replica() != r.Replica || g.Witness().Term >= r.Term() {
			continue
		}
		// No shard can leave or enter the group while it has no leader, so this view stays right.
		view, err := s.opts.Cluster.Newest(ctx)
		if err == nil {
			err = s.opts.Oracle.Announce(ctx, view.Rev()) // G8
		}
		if err == nil {
			err = s.opts.Host.Rescue(r.Group, r.Term(), func(survivor replica.Contents) replica.Corrections {
				return s.corrections(view, r.Group, survivor)
			})
		}
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("group %d: %w", r.Group, err))
		}
	}
	return errs
}

// corrections returns what makes the shards and moves of a survivor agree with the metadata (G6).
func (s *Service) corrections(view *cluster.View, group schema.GroupID, survivor replica.Contents) replica.Corrections {
	c, storages, moves := replica.Corrections{Rev: view.Rev()}, view.Tables(), survivor.Moves()
	for _, m := range moves {
		if view.Move(m.ID) == nil && view.Merge(m.ID) == nil {
			c.EndMoves = append(c.EndMoves, m.ID)
		}
	}
	// The mover deletes the spare copy of a recorded move, but only where the group knows that move.
	isMoving := func(id schema.ShardID) bool {
		m := moves.Of(id)
		return m != nil && !slices.Contains(c.EndMoves, m.ID)
	}
	for _, t := range survivor.Tables(0) {
		if _, exists := slices.BinarySearch(storages, t.ID.Table); !exists {
			c.DropTables = append(c.DropTables, t.ID.Table)
			continue
		}
		for _, have := range survivor.Shards(t.ID.Table) {
			if known, _ := view.Shard(have.ID); known.Group != group && !isMoving(have.ID) {
				c.Drop = append(c.Drop, have.ID)
			}
		}
	}
	for _, storage := range storagesIn(view, group) {
		t := s.opts.Table(storage)
		for _, want := range view.AllShards(storage) {
			if want.Group != group || !want.State.Live() {
				continue
			}
			open := replica.ShardOpen{ID: want.ID}
			if t != nil && !want.ID.Index() {
				open.MaxRows = t.MaxRows
			}
			if _, has := survivor.Shard(want.ID); !has {
				c.Open = append(c.Open, open)
			}
		}
	}
	return c
}

// storagesIn returns the storages that have shards in a group.
func storagesIn(view *cluster.View, group schema.GroupID) []schema.TableID {
	return slices.DeleteFunc(view.Tables(), func(id schema.TableID) bool { return !slices.Contains(view.AllGroups(id), group) })
}
