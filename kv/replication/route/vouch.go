package route

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// A reader needs a timestamp, and then a witness that the group's leader has not been deposed. Both
// cost a round trip. The node at the other end of the first one usually has a replica of the group, so
// its answer can bring the witness too. It only has to be taken after the timestamp was reserved.

const (
	methodStampWitnessed = "oracle.stamp-witnessed"
	methodWitnesses      = "oracle.witnesses"
	// witnessTimeout is how long a frozen follower can delay the manager's own timestamps.
	witnessTimeout = 150 * time.Millisecond
)

// ledGroups returns the groups of rows that this node leads, and whose leader needs a confirmation.
func (o *Oracle) ledGroups() []*replica.Group {
	return slices.DeleteFunc(o.group.router.opts.Host.Groups(), func(g *replica.Group) bool {
		return g.ID() == schema.SystemGroup || g.Serving() == 0 || g.Sole()
	})
}

// runVouched makes the call of a batch, and confirms the leaders of some groups with it.
func (o *Oracle) runVouched(ctx context.Context, b *stampBatch, seen int64, led []*replica.Group) {
	var witnesses []replica.Witness
	system := o.group.Local()
	if system != nil {
		oracle := o.On(system)
		oracle.AdvanceMeta(seen)
		b.first, b.rev, b.err = oracle.NowWith(ctx, b.count, func() replica.Witness {
			if witnesses = o.askFollower(ctx, system, append(led, system)); witnesses == nil {
				return replica.Witness{}
			}
			return witnesses[len(led)]
		})
	}
	if system == nil || o.group.Moved(b.err) {
		method := methodStampWitnessed
		if len(b.followers) > 0 {
			method = methodStampMarked
		}
		b.err = o.group.Call(ctx, Reading(method), func(w *wire.Writer) {
			if len(b.followers) > 0 {
				wire.WriteList(w, b.followers, func(g *replica.Group) {
					w.Uint(uint64(g.ID()))
					writeFollower(w, g)
				})
			}
			writeGroups(w, led)
			w.Len(b.count)
			w.Uint(uint64(seen))
		}, func(r *wire.Reader) {
			b.first, b.rev = ReadTimestamp(r), r.Int()
			witnesses = readWitnesses(r, len(led))
			for _, g := range b.followers {
				if mark := readMark(r); r.Err() == nil {
					g.Expect(mark, b.first+schema.Timestamp(b.count-1), b.placement)
				}
			}
		})
	}
	if b.err != nil || witnesses == nil {
		return
	}
	b.vouched = &replica.Vouched{UpTo: b.first + schema.Timestamp(b.count-1)}
	for i, g := range led {
		if term := g.ConfirmedBy(witnesses[i]); term != 0 {
			b.vouched.Terms = append(b.vouched.Terms, replica.GroupTerm{Group: g.ID(), Term: term})
		}
	}
}

// askFollower returns the witnesses of some groups from a node that follows the first of them and the system group, or nil.
func (o *Oracle) askFollower(ctx context.Context, system *replica.Group, groups []*replica.Group) []replica.Witness {
	// With more nodes than replicas, only some of the system group's voters can be witnesses of the other groups.
	voters := slices.DeleteFunc(slices.Clone(groups[0].Voters()), func(voter uint64) bool {
		isOnNode := func(other uint64) bool { return schema.ReplicaNode(other) == schema.ReplicaNode(voter) }
		return voter == groups[0].Replica() || !slices.ContainsFunc(system.Voters(), isOnNode)
	})
	if len(voters) == 0 {
		return nil
	}
	position := o.follower.Load() % uint32(len(voters))
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	var request wire.Writer
	writeGroups(&request, groups)
	response, err := o.group.router.network.Call(ctx, schema.ReplicaNode(voters[position]), methodWitnesses, request.B)
	r := wire.NewReader(response)
	witnesses := readWitnesses(r, len(groups))
	if err != nil || r.Done() != nil {
		o.follower.Store(position + 1) // that node may be down, so the next call asks another
		return nil
	}
	return witnesses
}

func (o *Oracle) serveWitnessed(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	groups := readGroups(in)
	err := o.serve(ctx, g, in, out)
	o.writeWitnesses(out, groups)
	return err
}

func (o *Oracle) serveWitnesses(_ context.Context, request []byte) ([]byte, error) {
	var out wire.Writer
	in := wire.NewReader(request)
	o.writeWitnesses(&out, readGroups(in))
	return out.B, in.Done()
}

func writeGroups(w *wire.Writer, groups []*replica.Group) {
	wire.WriteList(w, groups, func(g *replica.Group) { w.Uint(uint64(g.ID())) })
}

func readGroups(r *wire.Reader) []schema.GroupID {
	return wire.ReadList(r, func() schema.GroupID { return ReadGroupID(r) })
}

// writeWitnesses appends a witness for each group. It is the zero value if this node has no replica.
func (o *Oracle) writeWitnesses(w *wire.Writer, groups []schema.GroupID) {
	for _, id := range groups {
		var witness replica.Witness
		if g := o.group.router.opts.Host.Group(id); g != nil {
			witness = g.Witness()
		}
		w.Uint(witness.Replica)
		w.Uint(witness.Term)
	}
}

func readWitnesses(r *wire.Reader, n int) []replica.Witness {
	witnesses := make([]replica.Witness, n)
	for i := range witnesses {
		witnesses[i] = replica.Witness{Replica: r.Uint(), Term: r.Uint()}
	}
	return witnesses
}
