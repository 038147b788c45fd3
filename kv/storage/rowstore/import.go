package rowstore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/storage/store"
)

// minImportFile is the size from which imported keys are worth the syncs of a file.
const minImportFile = 256 << 10

// Pair is a store key with its value.
type Pair struct{ Key, Value []byte }

// ImportAll is Import for many keys of one table. Of two equal keys, the later one counts. It reorders the list.
//
// If many keys of one kind ascend, they are ingested as a file. That goes straight to the lowest level in which
// its range is free. In a memtable, they would cause flushes and compactions of all the node's busy tables.
func (g *Group) ImportAll(pairs []Pair) error {
	slices.SortStableFunc(pairs, func(a, b Pair) int { return cmp.Compare(a.Key[kindOffset], b.Key[kindOffset]) })
	for len(pairs) > 0 {
		n, size, ascends := 0, 0, true
		for ; n < len(pairs) && bytes.HasPrefix(pairs[n].Key, pairs[0].Key[:tablePrefixLen]); n++ {
			size += len(pairs[n].Key) + len(pairs[n].Value)
			ascends = ascends && (n == 0 || store.CompareKeys(pairs[n-1].Key, pairs[n].Key) < 0)
		}
		if err := g.importKind(pairs[:n], ascends && size >= min(minImportFile, g.s.data.MemTableBytes()/8)); err != nil {
			return err
		}
		pairs = pairs[n:]
	}
	return nil
}

func (g *Group) importKind(pairs []Pair, asFile bool) error {
	if asFile {
		if err := g.applyBatch(); err != nil { // its writes must not win
			return err
		}
		g.s.data.ClearWay(g.running, pairs[0].Key, pairs[len(pairs)-1].Key)
		file := g.s.data.NewImport()
		err := each(pairs, func(p Pair) error {
			g.noteImport(p.Key)
			return file.Set(p.Key, p.Value)
		})
		if err == nil && g.s.data.Ingest([]*store.Import{file}) == nil {
			return nil
		}
		// The batch takes over, as in bulkVersions.flush. The next start removes any file that is left.
		_ = file.Drop()
	}
	return each(pairs, func(p Pair) error { return g.Import(p.Key, p.Value) })
}
