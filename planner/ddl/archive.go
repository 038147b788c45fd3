package ddl

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxPlaceBytes bounds the option archive.
const maxPlaceBytes = 800

// CheckArchivable returns an error unless t can have an archive.
func CheckArchivable(t *schema.Table) error {
	switch {
	case t.RollupID() != 0 || t.Materialized != nil:
		return sqlerr.NotSupported("an archive of a materialized view")
	case t.Temporary != 0 || t.Partitioning != nil || t.PartitionOf != nil || HasTimeFunction(t):
		return sqlerr.NotSupported("an archive of a temporary table, of declarative partitions or with a time partitioning function")
	case !t.Sliced():
		return sqlerr.New(sqlerr.InvalidParameterValue, "an archive requires a time column, and \"%s\" has none", t.Name)
	}
	return nil
}

// archive applies the option that dumps write. Any owner may set it, because the option alone only keeps
// slices from being dropped: nothing opens the place until a superuser has called archive_slices.
func (b *binder) archive(t *schema.Table, v *option) error {
	if err := b.RequireLevel(cluster.LevelArchives, "an archive"); err != nil {
		return err
	}
	if v.text == "" || len(v.text) > maxPlaceBytes || strings.ContainsFunc(v.text, unicode.IsControl) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"archive\"").WithHint("Call fasti.archive_slices.").At(v.pos)
	}
	t.Archive = v.text
	return CheckArchivable(t)
}

// archiveSlices binds the part of archive_slices that changes the catalog. The session claims the place first.
func (b *binder) archiveSlices(c *Call) (*bound.Statement, error) {
	t, err := b.ownTable(c, "relation")
	if err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	t = change.Table(t)
	if err := b.archive(t, c.option("place")); err != nil {
		return nil, err
	}
	if b.keepsArchiveHistory(t) && !slices.Contains(t.ArchiveFolders, c.Folder) {
		t.ArchiveFolders = append(t.ArchiveFolders, c.Folder)
	}
	for i := range t.Columns {
		if col := &t.Columns[i]; col.ArchiveKey == "" && b.keepsArchiveHistory(t) {
			col.ArchiveKey = schema.FirstArchiveKey(c.Origin, col.ID)
		}
	}
	return c.answer(change, vector.NullDatum), nil
}

// keepsArchiveHistory reports whether t has or had an archive, and may record what its files need.
func (b *binder) keepsArchiveHistory(t *schema.Table) bool {
	return (t.Archive != "" || len(t.ArchiveFolders) > 0) && b.RequireLevel(cluster.LevelArchiveHistory, "") == nil
}

// archiveHistory is the option with which a dump tells a table how to find and read its archived files.
type archiveHistory struct {
	Folders []string                       `json:"folders,omitempty"`
	Columns map[string][]schema.Conversion `json:"columns,omitempty"`
	Keys    map[string]string              `json:"keys,omitempty"`
}

func archiveHistoryText(t *schema.Table) (string, bool) {
	h := archiveHistory{Folders: t.ArchiveFolders, Columns: map[string][]schema.Conversion{}, Keys: map[string]string{}}
	for _, c := range t.Columns {
		if c.ArchiveKey != "" {
			h.Keys[c.Name] = c.ArchiveKey
		}
		if len(c.Conversions) > 0 {
			h.Columns[c.Name] = c.Conversions
		}
	}
	if len(h.Folders)+len(h.Columns)+len(h.Keys) == 0 {
		return "", false
	}
	text, err := json.Marshal(h)
	return string(text), err == nil
}

func (b *binder) setArchiveHistory(t *schema.Table, v *option) error {
	var h archiveHistory
	if json.Unmarshal([]byte(v.text), &h) != nil {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"archive_history\"").At(v.pos)
	}
	// archive_slices claims one of these folders. An owner could otherwise steer it to another table's archive, and then read that.
	// Likewise, a key could give a column the values of a dropped one.
	if b.IsSuperuser() {
		t.ArchiveFolders = h.Folders
		for i := range t.Columns {
			t.Columns[i].ArchiveKey = h.Keys[t.Columns[i].Name]
		}
	}
	for i := range t.Columns {
		t.Columns[i].Conversions = h.Columns[t.Columns[i].Name]
	}
	return b.RequireLevel(cluster.LevelArchiveHistory, "the option archive_history")
}

// conversionOf describes how the values of a column get the type to. using is the bound USING, or else the column. The
// result is nil if they stay as they are.
func (b *binder) conversionOf(using expr.Expr, ordinal int, to types.Type) []schema.Conversion {
	to = to.Base()
	zone := b.Options.Values.Zone.String()
	// Look through the casts to the new type, or through AT TIME ZONE. An abbreviation may mean another zone in a session.
	for call, ok := using.(expr.Call); ok && using.Type().ID == to.ID && (call.T.Mod < 0 || call.T.Mod == to.Mod); call, ok = using.(expr.Call) {
		if sig := function.ByID(call.Func); sig != nil && sig.Kind == function.Cast {
			using = call.Args[0]
			continue
		}
		if call.Func == "timezone(text,timestamp)" || call.Func == "timezone(text,timestamptz)" {
			if name, ok := call.Args[0].(expr.Const); ok && (strings.Contains(name.Value.S, "/") || strings.EqualFold(name.Value.S, "UTC")) {
				zone, using = name.Value.S, call.Args[1]
			}
		}
		break
	}
	from := using.Type().Base()
	among := func(t types.Type, list ...types.ID) bool { return slices.Contains(list, t.Elem().ID) }
	times := []types.ID{types.Date, types.Timestamp, types.Timestamptz}
	numbers := []types.ID{types.Int2, types.Int4, types.Int8, types.Numeric, types.Float4, types.Float8}
	switch column, isColumn := using.(expr.Column); {
	case !isColumn || column.Index != ordinal:
	case from == to:
		return nil
	case from.ID == to.ID && from.Def == to.Def,
		among(from, numbers...) && among(to, numbers...),
		among(from, types.JSON, types.JSONB) && among(to, types.JSON, types.JSONB),
		among(from, types.Int2, types.Int4, types.Int8, types.Numeric, types.Bool, types.Enum, types.UUID) && to.IsString(),
		among(from, types.Text, types.Varchar) && !among(to, append(times, types.Timetz)...):
		integers := numbers[:3]
		isExact := from.ID == to.ID && (retyping{}).keepsValues(from, to) || from.ID == types.Varchar && to.ID == types.Text ||
			among(from, integers...) && (among(to, integers...) || to == types.Of(types.Numeric))
		return []schema.Conversion{{IsCast: true, IsExact: isExact}}
	case slices.Contains(times, from.ID) && slices.Contains(times, to.ID):
		return []schema.Conversion{{Zone: zone}}
	}
	return []schema.Conversion{{}}
}

// noteRenamedLabel records a new label of an enum in the columns whose archived files have the old one.
func (b *binder) noteRenamedLabel(c *bound.Change, enum schema.ObjectID, from, to string) {
	for _, t := range c.View.Tables() {
		for i, col := range t.Columns {
			if !containsType(col.Type, enum) || !b.keepsArchiveHistory(t) {
				continue
			}
			var renaming schema.Conversion // that of a label inside an array or a composite value cannot be repeated
			if col.Type.Base().ID == types.Enum {
				renaming = schema.Conversion{From: from, To: to}
			}
			changed := &c.Table(t).Columns[i]
			changed.Conversions = append(changed.Conversions, renaming)
		}
	}
}
