package localscan

import (
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

var _ read.Narrower = (*colscan.Source)(nil)

// newColumnSource returns a source that reads segments and parts, and leaves all other rows to a
// versionSource.
func newColumnSource(s *Scan, origin *read.Origin) (read.Source, error) {
	versions := &versionSource{scan: s, origin: origin}
	return colscan.New(colscan.Scan{
		Env: &s.env.Columns, Spec: &s.spec, Codec: s.codec, At: s.at, Snap: s.snap, Progress: &s.segments, IsSeries: s.isSeries,
	}, versions, origin), nil
}

// Begin implements colscan.Versions.
func (v *versionSource) Begin(u *read.Unit) (*mvcc.Overlay, error) {
	v.pending, v.inRange, v.group, v.isInOrigin = u.Ranges, false, u.Group, u.Ranges == nil
	if u.Ranges != nil {
		return nil, v.open()
	}
	return v.ownWrites(u)
}

// SeekRange implements colscan.Versions.
func (v *versionSource) SeekRange(from, to []byte, own *mvcc.Overlay, withParts bool) error {
	if err := v.open(); err != nil {
		return err
	}
	if v.inRange = true; withParts {
		v.scanner.Seek(from, to, own)
	} else {
		v.scanner.SeekVersionsUnder(from, to, own)
	}
	return nil
}
