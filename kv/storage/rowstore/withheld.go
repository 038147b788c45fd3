package rowstore

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A scheduled commit stores its versions before the oracle has reached their timestamp. Reads at a
// timestamp skip them like any newer version. This file also hides them from lookups of a key's newest
// version, so that the transaction still looks prepared to those, and its locks do the waiting.

// Withhold hides the versions of a commit from lookups at mvcc.MaxTimestamp. The writer calls it
// before it applies the first of them.
func (g *Group) Withhold(ts schema.Timestamp) {
	if !g.isWithheld(ts) {
		g.withheld.Store(new(append(slices.Clone(*g.withheld.Load()), ts)))
	}
}

// Reveal ends Withhold. The writer calls it before the commit's locks are released.
func (g *Group) Reveal(ts schema.Timestamp) {
	if g.isWithheld(ts) {
		g.withheld.Store(new(slices.DeleteFunc(slices.Clone(*g.withheld.Load()), func(x schema.Timestamp) bool { return x == ts })))
	}
}

func (g *Group) isWithheld(ts schema.Timestamp) bool {
	return slices.Contains(*g.withheld.Load(), ts)
}

// newestPublished is Get at mvcc.MaxTimestamp.
func (l *Lookup) newestPublished(key []byte, q mvcc.Query) (mvcc.Version, error) {
	g := l.g
	if id := schema.GroupID(binary.BigEndian.Uint32(key)); g == nil || g.id != id {
		if g = l.s.group(id); g == nil {
			return l.find(key, q)
		}
	}
	for {
		commits := g.withheld.Load()
		for _, ts := range *commits {
			q.Since = min(q.Since, ts-1) // otherwise a withheld tombstone could pass for no version at all
		}
		v, err := l.find(key, q)
		if err == nil && v.Found && slices.Contains(*commits, v.TS) {
			v, err = l.find(key, mvcc.Query{At: v.TS - 1, Since: q.Since, Need: q.Need})
		}
		// Meanwhile a commit may have begun to write, or have been published and had its garbage collected.
		if err != nil || g.withheld.Load() == commits {
			return v, err
		}
	}
}
