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
func (c tables) ArchivedTable(folder string) (*schema.Table, error) {
	if c.engine.Archives == nil {
		return nil, nil
	}
	// A folder keeps its name when its table is renamed, and only the archive's record knows that.
	ctx, cancel := context.WithTimeout(context.Background(), constantTimeout)
	defer cancel()
	id, err := c.engine.Archives.TableOf(ctx, folder)
	all := c.view.Tables()
	i := slices.IndexFunc(all, func(t *schema.Table) bool { return t.ID == id })
	if i < 0 {
		// A restored table has no record yet, but the dump's views on its archive have to be created.
		place, _ := path.Split(folder)
		i = slices.IndexFunc(all, func(t *schema.Table) bool {
			return t.Archive != "" && strings.TrimRight(t.Archive, "/")+"/" == place &&
				strings.HasSuffix(folder, shelf.FolderOf("", t.Namespace, t.Name))
		})
	}
	if i < 0 || !all[i].Sliced() {
		return nil, err
	}
	return all[i], err
}
