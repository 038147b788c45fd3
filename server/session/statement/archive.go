package statement

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
)

// ArchivedTable implements resolve.Archives.
func (t tables) ArchivedTable(folder string) (*schema.Table, error) {
	if t.engine.Archives == nil {
		return nil, nil
	}
	// A folder keeps its name when its table is renamed, and only the archive's record knows that.
	ctx, cancel := context.WithTimeout(context.Background(), constantTimeout)
	defer cancel()
	id, err := t.engine.Archives.TableOf(ctx, folder)
	return t.view.TableByID(id), err
}
