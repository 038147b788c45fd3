package settings

import (
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
)

// Export appends the values that outlast a transaction. Equal values give equal bytes.
func (v *Variables) Export(w *wire.Writer) {
	for _, scope := range []map[string]string{v.startup, v.session} {
		wire.WriteList(w, slices.Sorted(maps.Keys(scope)), func(name string) {
			w.String(name)
			w.String(scope[name])
		})
	}
}

// Import gives new Variables the values that Export has written on another node, which has checked them.
func (v *Variables) Import(r *wire.Reader) {
	v.readLasting(r)
	v.recount()
}

func (v *Variables) readLasting(r *wire.Reader) {
	for _, scope := range []map[string]string{v.startup, v.session} {
		for range r.Len() {
			name := r.String()
			scope[name] = r.String()
		}
	}
}

// CopyWithoutLabels copies a result of Export, but leaves out its labels. Those are the parameters on which
// neither Values nor a reusable plan depends: application_name, and the parameters that an application defines.
func (r *Registry) CopyWithoutLabels(w *wire.Writer, in *wire.Reader) {
	for range 2 { // the startup values, and those of the session
		for range in.Len() {
			name, text := in.String(), in.String()
			// The name pg_dump is the exception; see Values.IsDumpSearch.
			if isLabel := r.byName[name] == nil || name == "application_name" && text != "pg_dump"; !isLabel {
				w.String(name)
				w.String(text)
			}
		}
		w.String("")
	}
}

// Relabel is Import for Variables whose values differ from the exported ones only in labels. Values keeps its
// pointer, so that what was cached for it stays valid. No transaction may be open.
func (v *Variables) Relabel(r *wire.Reader) {
	v.startup, v.session = map[string]string{}, map[string]string{}
	v.readLasting(r)
	v.Values().ApplicationName = v.text("application_name")
}

// HasLastingChanges reports whether a value that was set since a saved state would outlast the transaction.
func (v *Variables) HasLastingChanges(since Snapshot) bool {
	return v.Values() != since.values && !maps.Equal(v.session, since.session)
}

// ExportLocal appends the values that end with the transaction.
func (v *Variables) ExportLocal(w *wire.Writer) {
	w.Len(len(v.local))
	for name, text := range v.local {
		w.String(name)
		w.String(text)
	}
}

// ImportLocal is Import for the result of ExportLocal.
func (v *Variables) ImportLocal(r *wire.Reader) {
	n := r.Len()
	if n == 0 {
		return
	}
	v.unshare()
	for range n {
		name := r.String()
		v.local[name] = r.String()
	}
	v.recount()
}

// HasLocalChanges reports whether a value that ends with the transaction was set since a saved state.
func (v *Variables) HasLocalChanges(since Snapshot) bool {
	return v.Values() != since.values && !maps.Equal(v.local, since.local)
}
