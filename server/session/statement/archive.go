package statement

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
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
	all := t.view.Tables()
	i := slices.IndexFunc(all, func(table *schema.Table) bool { return table.ID == id })
	if i < 0 {
		// A restored table has no record yet, but the dump's views on its archive have to be created.
		place, _ := path.Split(folder)
		i = slices.IndexFunc(all, func(table *schema.Table) bool {
			return table.Archive != "" && strings.TrimRight(table.Archive, "/")+"/" == place &&
				strings.HasSuffix(folder, shelf.FolderOf("", table.Namespace, table.Name))
		})
	}
	if i < 0 || !all[i].Sliced() {
		return nil, err
	}
	return all[i], err
}
