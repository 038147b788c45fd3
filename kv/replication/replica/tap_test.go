package replica

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// versionsByKey has the value of each version of some keys. That of a tombstone is empty.
type versionsByKey map[string]map[schema.Timestamp]string

func (v versionsByKey) put(key []byte, ts schema.Timestamp, value []byte) {
	if v[string(key)] == nil {
		v[string(key)] = map[schema.Timestamp]string{}
	}
	v[string(key)][ts] = string(value)
}

func (v versionsByKey) get(key string, at schema.Timestamp) string {
	for ; at > 0; at-- {
		if value, ok := v[key][at]; ok {
			return value
		}
	}
	return ""
}

// A snapshot and the pages of a tap answer all reads from the horizon on as the source does. Commits write a
// key several times and arrive out of order, and the snapshot and the pages are taken at random moments.
func TestTapKeepsWhatIsRead(t *testing.T) {
	type commit struct {
		ts, arrival schema.Timestamp
		writes      []mvcc.Write
	}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		source, target, commits := versionsByKey{}, versionsByKey{}, make([]commit, 12)
		for i := range commits {
			c := &commits[i]
			c.ts = schema.Timestamp(i + 1)
			c.arrival = c.ts + schema.Timestamp(random.IntN(2)*random.IntN(6))
			for j := range 1 + random.IntN(3) {
				key := strconv.Itoa(random.IntN(3))
				w := mvcc.Write{Shard: sh(1, 0), Kind: mvcc.Replace, Key: []byte(key), Value: []byte(strconv.Itoa(10*i + j))}
				if source.get(key, c.ts) == "" {
					w.Kind = mvcc.Insert
				} else if random.IntN(2) == 0 {
					w.Kind, w.Value = mvcc.Delete, nil
				}
				source.put(w.Key, c.ts, w.Value)
				c.writes = append(c.writes, w)
			}
		}
		slices.SortStableFunc(commits, func(a, b commit) int { return cmp.Compare(a.arrival, b.arrival) })

		x, inSnapshot := &tap{move: &Move{Shards: []schema.ShardID{sh(1, 0)}}, newest: []schema.Timestamp{0}}, random.IntN(8)
		var horizon schema.Timestamp
		take := func(unapplied []commit) {
			limit := schema.Timestamp(len(commits))
			for _, c := range unapplied {
				limit = min(limit, c.ts-1)
			}
			horizon = max(horizon, limit-min(limit, schema.Timestamp(random.IntN(3))))
			pages, err := x.take(horizon, 64)
			require.NoError(t, err)
			var previous []byte
			for r := (reader{b: slices.Concat(pages...)}); len(r.b) > 0; {
				key := append(make([]byte, groupLen), r.blob()...)
				require.True(t, previous == nil || store.CompareKeys(previous, key) < 0)
				k, err := keys.Decode(key)
				require.NoError(t, err)
				target.put(k.Row, k.TS, r.blob())
				previous = key
			}
		}
		for i, c := range commits {
			for _, w := range c.writes {
				if i < inSnapshot {
					target.put(w.Key, c.ts, w.Value)
					x.newest[0] = max(x.newest[0], c.ts)
					continue
				}
				if x.add(&w, c.ts); random.IntN(8) == 0 {
					take(commits[i:])
				}
			}
		}
		take(nil)
		for key := range source {
			for at := horizon; int(at) <= len(commits); at++ {
				require.Equal(t, source.get(key, at), target.get(key, at), "seed %d: key %s at %d", seed, key, at)
			}
		}
	}
}
