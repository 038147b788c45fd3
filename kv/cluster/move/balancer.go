package move

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// BalanceEvery is how often the manager should call Balancer.Round.
	BalanceEvery = 3 * time.Second
	// planLife is how long moves of one plan are started. Its measurements are too old after that.
	planLife = time.Minute
	// A bundle rests for firstRest after a move or a failure, and four times as long after each further
	// one, up to maxRest. Loads that come and go therefore cannot keep it moving.
	firstRest, maxRest = 15 * time.Second, 6 * time.Hour
	// These bound the time between detailed surveys of a cluster that no move can improve. The surveys of a
	// small cluster are cheap, so it soon notices when its load changes.
	maxFutilePause, futilePausePerShard = 2 * time.Minute, time.Millisecond
	// shedMemory is how long the manager remembers the load at which it has shed tables. A neighbour on its machine may go away.
	shedMemory = 10 * time.Minute
	// The manager remembers up to maxJoint pairs of tables that commit together, each for jointLife after
	// their last such commit.
	maxJoint, jointLife = 1 << 16, 24 * time.Hour
	// batchBytes is up to which size the units of a table share a move, and so a pause of its writers.
	batchBytes = 256 << 20
	// concurrentBytes is up to which size a batch moves beside others.
	concurrentBytes = 16 << 20
)

// Balancer starts the moves that even out the nodes. A new manager's Balancer begins without a memory.
// One goroutine at a time may use it.
type Balancer struct {
	mover   *Mover
	surveys surveys
	// active is set from when the cluster is uneven until no move is left. Only then are surveys detailed.
	active bool
	futile rest
	// shedLoad is the manager's load when tables have last left the home group for it, at shedAt.
	shedLoad placement.NodeLoad
	shedAt   time.Time
	// rests is keyed by the first shard of a unit.
	rests map[schema.ShardID]rest
	// failures is keyed by storage. A table that cannot be locked would hold its writers up with each attempt.
	failures map[schema.TableID]rest
	joint    map[replica.TablePair]jointUse
	// jointCounts has the counts of the last survey, which was taken at countedAt.
	jointCounts map[replica.TablePair]int64
	countedAt   time.Time
	// stragglers are the families of small tables that have moved in part.
	stragglers []batch
	// largeStrays keeps a stray that is too large to move from causing a detailed survey in every round.
	largeStrays map[schema.TableID]rest
	// ungathered does the same, by storage, for the families that have to stay outside the home group.
	ungathered map[schema.TableID]rest
}

// jointUse is what the manager remembers of two tables that commit together.
type jointUse struct {
	at      time.Time
	group   schema.GroupID
	isLoose bool
	// rate is in commits per second, between the survey at that time and the one before it.
	rate float64
}

// rest is a pause that grows each time.
type rest struct {
	until  time.Time
	length time.Duration
}

func (r rest) next(longest time.Duration) rest {
	length := min(max(4*r.length, firstRest), longest)
	return rest{time.Now().Add(length), length}
}

// batch is one or more bundles with the same source and target.
type batch struct {
	bundle
	to     schema.GroupID
	reason cluster.MoveReason
	// isRemainder means that the tables with which the batch belongs are in the target already.
	isRemainder bool
	// isSmall means that it has at most concurrentBytes.
	isSmall bool
}

// NewBalancer returns a Balancer that uses a Mover.
func NewBalancer(m *Mover) *Balancer {
	return &Balancer{
		mover: m, rests: map[schema.ShardID]rest{}, failures: map[schema.TableID]rest{}, joint: map[replica.TablePair]jointUse{},
		largeStrays: map[schema.TableID]rest{}, ungathered: map[schema.TableID]rest{},
	}
}

// Round surveys the cluster, and moves shards if it has been uneven for some rounds with the same leaders.
func (b *Balancer) Round(ctx context.Context) error {
	view := b.mover.opts.Cluster.View()
	if !view.BalancesShards() || !view.Spread() {
		b.surveys = nil
		return nil
	}
	// A group that does not answer is no news here. The health checks report it.
	s, failure := b.mover.survey(ctx, view, b.active)
	if b.remember(s); failure != nil || !isCalm(view) {
		b.surveys, b.futile = nil, rest{}
		return nil
	}
	b.surveys = b.surveys.with(s)
	if stragglers := b.dueStragglers(view); len(stragglers) > 0 {
		return b.carryOut(ctx, stragglers)
	}
	if batches := b.dueGathering(ctx, view); len(batches) > 0 {
		return b.carryOut(ctx, batches)
	}
	if x := b.dueStray(ctx, view); x != nil {
		return b.carryOut(ctx, []batch{*x})
	}
	if !b.active {
		// The last interval is enough to have a closer look. A move needs a whole series.
		latest := b.surveys[max(0, len(b.surveys)-2):].weighGroups(view)
		if b.active = (placement.Uneven(latest) || placement.IsCrowded(latest)) && time.Now().After(b.futile.until); b.active {
			if s, failure = b.mover.survey(ctx, view, true); failure == nil {
				b.surveys = b.surveys[:len(b.surveys)-1].with(s)
			}
		}
		return nil
	}
	groups := b.surveys.weighGroups(view)
	if len(b.surveys) < keptSurveys || slices.ContainsFunc(b.surveys, func(s *survey) bool { return !s.detailed }) {
		return nil
	}
	batches := b.plan(view, groups)
	if len(batches) == 0 {
		b.active, b.futile = false, b.futile.next(min(maxFutilePause, firstRest+time.Duration(s.listedShards())*futilePausePerShard))
		return nil
	}
	if slices.ContainsFunc(batches, func(x batch) bool {
		return x.reason == cluster.MoveForLoad && x.Group == cluster.HomeGroup(view.Groups())
	}) {
		_, b.shedLoad = b.surveys.load(b.mover.opts.Cluster.Node())
		b.shedAt = s.at
	}
	b.futile = rest{}
	return b.carryOut(ctx, batches)
}

// isCalm reports whether all replicas are in place and every data node leads groups. Otherwise the
// shares of the nodes are about to change, and repairs need the disks more.
func isCalm(view *cluster.View) bool {
	leads := map[schema.NodeID]bool{}
	for _, g := range view.Groups()[1:] {
		if slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool { return !r.Voter() || !view.Up(r.Node) }) {
			return false
		}
		leads[view.Leader(g.ID)] = true
	}
	return !slices.ContainsFunc(view.Nodes(), func(n *cluster.Node) bool {
		return n.Data && n.Epoch > 0 && view.Up(n.ID) && (n.State != cluster.NodeActive || !leads[n.ID])
	})
}

// remember notes which tables commit together, and forgets what is too old.
func (b *Balancer) remember(s *survey) {
	maps.DeleteFunc(b.joint, func(_ replica.TablePair, use jointUse) bool { return s.at.Sub(use.at) > jointLife })
	maps.DeleteFunc(b.rests, func(_ schema.ShardID, r rest) bool { return s.at.Sub(r.until) > maxRest })
	for _, rests := range []map[schema.TableID]rest{b.failures, b.largeStrays, b.ungathered} {
		maps.DeleteFunc(rests, func(_ schema.TableID, r rest) bool { return s.at.Sub(r.until) > maxRest })
	}
	counts := map[replica.TablePair]int64{}
	counted := map[replica.TablePair]schema.GroupID{}
	for id, g := range s.groups {
		for pair, count := range g.joint {
			if count > counts[pair] {
				counts[pair], counted[pair] = count, id
			}
		}
	}
	for pair, count := range counts {
		_, isKnown := b.joint[pair]
		added := count - b.jointCounts[pair]
		if pair[0] != pair[1] && count >= minJointCommits && added != 0 && (isKnown || len(b.joint) < maxJoint) {
			// If the tables are in two groups, only a table's own group has counted all of its transactions.
			b.joint[pair] = jointUse{s.at, counted[pair], isLoose(pair, counts), float64(added) / s.at.Sub(b.countedAt).Seconds()}
		}
	}
	b.jointCounts, b.countedAt = counts, s.at
}

// ties returns the remembered pairs with their present rates.
func (b *Balancer) ties() (ties []tie) {
	for pair, use := range b.joint {
		t := tie{pair: pair, isLoose: use.isLoose, isBusy: use.at.Equal(b.countedAt) && use.rate >= minStrayRate, group: use.group}
		if b.surveys[0].groups[use.group] != nil {
			t.rate = b.surveys.weigh(use.group, func(g *groupReport) usage { return usage{writes: g.joint[pair]} })[placement.Writes]
		}
		ties = append(ties, t)
	}
	return ties
}

// mustWait reports whether a part of a bundle is moving or resting.
func (b *Balancer) mustWait(view *cluster.View, x bundle) bool {
	now := time.Now()
	return slices.ContainsFunc(x.units, func(u cluster.Unit) bool {
		return now.Before(b.rests[u.Shards[0]].until) || now.Before(b.failures[u.Shards[0].Table].until) || isMoving(view, u)
	})
}

// dueStragglers removes and returns the stragglers that have rested. It gives up those whose target has closed.
func (b *Balancer) dueStragglers(view *cluster.View) (due []batch) {
	b.stragglers = slices.DeleteFunc(b.stragglers, func(x batch) bool {
		if b.mustWait(view, x.bundle) {
			return false
		}
		if g := view.Group(x.to); g != nil && g.State == cluster.GroupOpen {
			due = append(due, x)
		}
		return true
	})
	return due
}

func (b *Balancer) plan(view *cluster.View, groups []placement.WeighedGroup) (batches []batch) {
	var tables []weighedTable
	for _, storage := range view.Tables() {
		t := b.mover.opts.Table(storage)
		if t == nil || t.Temporary != 0 {
			continue
		}
		weighed := weighedTable{Table: t, together: view.KeepsTogether(t)}
		isListed := func(g schema.GroupID) bool {
			return weighed.together || b.surveys[len(b.surveys)-1].groups[g].listed[storage]
		}
		if !slices.ContainsFunc(view.AllGroups(storage), isListed) {
			continue
		}
		for _, u := range slices.DeleteFunc(view.Units(storage), func(u cluster.Unit) bool { return !isListed(u.Group) }) {
			weighed.units = append(weighed.units, bundle{Bundle: placement.Bundle{Group: u.Group, Weight: b.surveys.weighUnit(u)}, units: []cluster.Unit{u}})
		}
		weighed.ignoreSizes(storesAllEverywhere(view), timeOf(t, schema.Timestamp(time.Now().UnixMilli())<<schema.LogicalBits))
		tables = append(tables, weighed)
	}
	// Moving whole families costs no transaction a second phase, so that is tried first.
	ties := b.ties()
	batches = b.planBundles(view, groups, bundlesOf(tables, ties, false))
	if len(batches) == 0 && slices.ContainsFunc(ties, func(t tie) bool { return t.isLoose }) {
		batches = b.planBundles(view, groups, bundlesOf(tables, ties, true))
	}
	return batches
}

// storesAllEverywhere reports whether each data node has a replica of every group.
func storesAllEverywhere(view *cluster.View) bool {
	nodes := 0
	for _, n := range view.Nodes() {
		if n.Data && n.State == cluster.NodeActive {
			nodes++
		}
	}
	return nodes <= view.Replicas()
}

// planBundles returns the moves of bundles that even out the nodes.
func (b *Balancer) planBundles(view *cluster.View, groups []placement.WeighedGroup, bundles []bundle) (batches []batch) {
	bundles = slices.DeleteFunc(bundles, func(x bundle) bool { return b.mustWait(view, x) })
	weights := make([]placement.Bundle, len(bundles))
	for i := range bundles {
		weights[i] = bundles[i].Bundle
		weights[i].Client = b.surveys.clientOf(bundles[i].units)
	}
	type path struct {
		storage  schema.TableID
		from, to schema.GroupID
	}
	positions := map[path]int{}
	for _, m := range placement.NextShardMoves(groups, weights) {
		x := batch{bundle: bundles[m.Bundle], to: m.To, reason: cluster.MoveForSize}
		if m.For == placement.Writes {
			x.reason = cluster.MoveForLoad
		}
		p := path{x.units[0].Shards[0].Table, x.Group, x.to}
		if i, ok := positions[p]; ok && batches[i].Weight.Plus(x.Weight)[placement.Bytes] <= batchBytes {
			batches[i].Weight, batches[i].units = batches[i].Weight.Plus(x.Weight), append(batches[i].units, x.units...)
		} else {
			positions[p], batches = len(batches), append(batches, x)
		}
	}
	for i := range batches {
		batches[i].isSmall = b.surveys.bytesOf(batches[i].units) <= concurrentBytes
	}
	return batches
}

// carryOut makes the moves of a plan. Those of small batches overlap, unless they share a table.
func (b *Balancer) carryOut(ctx context.Context, batches []batch) (errs error) {
	b.surveys = nil
	began := time.Now()
	// This goroutine alone uses the Balancer, so the others send it their outcomes.
	outcomes, moving, running := make(chan outcome, len(batches)), map[schema.TableID]bool{}, 0
	awaitOne := func() {
		o := <-outcomes
		for _, u := range o.units {
			delete(moving, u.Shards[0].Table)
		}
		running, errs = running-1, errors.Join(errs, o.err)
		b.noteOutcome(&o)
	}
	for _, x := range batches {
		x.isSmall = x.isSmall && b.mover.opts.Cluster.View().Level() >= cluster.LevelConcurrentMoves
		for running == maxConcurrent || running > 0 && !x.isSmall || slices.ContainsFunc(x.units, func(u cluster.Unit) bool { return moving[u.Shards[0].Table] }) {
			awaitOne()
		}
		view := b.awaitRoom(ctx, began.Add(planLife))
		isStraggler := x.isRemainder
		if !isStraggler && (time.Since(began) > planLife || !view.BalancesShards() || !isCalm(view) || len(view.Moves()) > cluster.MaxMoves/2) {
			break
		}
		if !isStraggler && b.mustWait(view, x.bundle) {
			continue // an earlier move of its table has failed
		}
		if x.isFamily {
			x.units = x.leftInSource(view)
		}
		for _, u := range x.units {
			moving[u.Shards[0].Table] = true
		}
		running++
		go func() { outcomes <- b.mover.moveBatch(ctx, view, x) }()
		if !x.isSmall {
			awaitOne()
		}
	}
	for running > 0 {
		awaitOne()
	}
	return errs
}

// outcome says how far the moves of a batch have come.
type outcome struct {
	batch
	hasMovedSome bool
	// failed is the storage whose move has returned err.
	failed schema.TableID
	err    error
}

func (m *Mover) moveBatch(ctx context.Context, view *cluster.View, x batch) outcome {
	move := m.Move
	if x.isSmall {
		// The copy is brief, so it need not give way to the statements of a node that is short of room. It is what relieves that node.
		ctx, move = admission.WithTask(ctx, m.opts.DB.Admission().NewJobTask(admission.Vital)), m.MoveSmall
	}
	o := outcome{batch: x}
	for _, u := range view.MergeUnits(x.units) {
		if o.err = move(ctx, u, x.to, x.reason); o.err != nil {
			o.failed = u.Shards[0].Table
			break
		}
		o.hasMovedSome = true
	}
	return o
}

func (b *Balancer) noteOutcome(o *outcome) {
	if o.err != nil {
		b.failures[o.failed] = b.failures[o.failed].next(maxRest)
	}
	for _, u := range o.units {
		b.rests[u.Shards[0]] = b.rests[u.Shards[0]].next(maxRest)
	}
	// A failure leaves tables behind, and the shards that are created during a copy stay behind too.
	if x := o.batch; x.isFamily && (x.isRemainder || o.hasMovedSome) && len(b.stragglers) < cluster.MaxMoves {
		if x.units, x.reason, x.isRemainder = x.leftInSource(b.mover.opts.Cluster.View()), cluster.MoveForAffinity, true; len(x.units) > 0 {
			b.stragglers = append(b.stragglers, x)
		}
	}
}

// awaitRoom returns the newest view once it has room for another move, or at the deadline. Small tables
// move faster than their old copies are removed, and a new plan would take several surveys.
func (b *Balancer) awaitRoom(ctx context.Context, deadline time.Time) *cluster.View {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	view := b.mover.opts.Cluster.View()
	for len(view.Moves()) > cluster.MaxMoves/2 {
		next, err := b.mover.opts.Cluster.WaitRev(ctx, view.Rev()+1)
		if err != nil {
			break
		}
		view = next
	}
	return view
}
