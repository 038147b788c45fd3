package syscat

import "github.com/dejaq/fasti/internal/optimization"

const optimizationColumns = "name text, kind text, description text, uses int8"

// optimizationRows are the rows of fasti.optimizations. Only the server of the tests counts uses.
func (r *Reader) optimizationRows(e *emitter) error {
	for id, entry := range optimization.All() {
		e.add(text(entry.Name), text(string(entry.Kind)), text(entry.Description), orNull(!optimization.IsCounting(), number(id.Uses())))
	}
	return nil
}
