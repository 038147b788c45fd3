package localscan

import (
	"github.com/dejaq/fasti/kv/internal/colscan"
	"github.com/dejaq/fasti/kv/read"
)

var _ read.Narrower = (*colscan.Source)(nil)

// newColumnSource returns a source that reads segments and parts, and leaves all other rows to a
// versionSource.
func newColumnSource(s *Scan, origin *read.Origin) (read.Source, error) {
	versions, err := newVersionSource(s, origin)
	if err != nil {
		return nil, err
	}
	return colscan.New(colscan.Scan{
		Env: &s.env.Columns, Spec: &s.spec, Codec: s.codec, At: s.at, Snap: s.snap, Kept: s.kept, Progress: &s.segments,
	}, versions, origin)
}

// TakeOver implements colscan.Versions.
func (v *versionSource) TakeOver(u *read.Unit) (bool, error) {
	v.pending, v.inRange, v.morsel.inOrigin = u.Ranges, false, u.Ranges == nil
	if u.Ranges != nil {
		return true, nil
	}
	own, err := v.ownWrites(u)
	if own == nil || err != nil {
		return false, err
	}
	v.seekRange(u, own)
	return true, nil
}

// SeekVersions implements colscan.Versions.
func (v *versionSource) SeekVersions(from, to []byte) {
	v.scanner.SeekVersions(from, to)
	v.inRange = true
}
