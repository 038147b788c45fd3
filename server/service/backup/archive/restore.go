package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/meta/schema"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Name is the name of a table. Schema is "" if the user has given none.
type Name struct{ Schema, Table string }

// RestoreOptions configure a restore.
type RestoreOptions struct {
	// Table is the only table to restore, unless it is zero. As is its new name.
	Table, As Name
	// Database is the only database to restore, unless it is "". AsDatabase is its new name. With Table,
	// Database only says where the backup has that table.
	Database, AsDatabase string
	Overwrite            bool
	// Announce, unless nil, learns what the restore will replace before anything changes. DryRun stops after that.
	Announce func(replaced []string)
	DryRun   bool
	// SkipRows lists tables, as DATABASE.SCHEMA.TABLE, that are restored without their rows.
	SkipRows []string
	// Jobs is how many transactions of the server write a table concurrently. 0 means 1.
	Jobs     int
	Progress Progress
}

// Restored describes what a restore has committed. It is also valid after an error.
type Restored struct {
	Tables int
	Rows   int64
	Notes  []string
	// Changed says that the restore has committed something, and Unknown that it may have.
	Changed, Unknown bool
}

// Restore restores the backup m into the server of conn.
func Restore(ctx context.Context, conn *pgconn.PgConn, p place.Place, m *Manifest, o RestoreOptions) (done Restored, err error) {
	m = new(*m)
	m.Tables = slices.Clone(m.Tables)
	if err := skipRows(m.Tables, o.SkipRows); err != nil {
		return done, err
	}
	def := protocol.Definition{AsSchema: o.As.Schema, AsName: o.As.Table, Overwrite: o.Overwrite}
	if o.Database != "" {
		m.Tables = slices.DeleteFunc(m.Tables, func(t Table) bool { return t.Database != o.Database })
	}
	if o.Table == (Name{}) {
		def.Database, def.AsName = o.Database, o.AsDatabase
	} else {
		current := conn.ExecParams(ctx, "SELECT pg_catalog.current_database()", nil, nil, nil, nil).Read()
		if current.Err != nil {
			return done, current.Err
		}
		t, err := m.find(cmp.Or(o.Database, string(current.Rows[0][0])), o.Table)
		if err != nil {
			return done, err
		}
		def.Table, m = t.ID, &Manifest{Catalog: m.Catalog, Tables: []Table{*t}}
	}
	def.Oldest = m.oldest()
	d, err := newDownloader(p)
	if err != nil {
		return done, err
	}
	defer d.close()
	s := server{conn}
	// The server plans first, so that a taken name is reported before all files have been read.
	if err := planRestore(ctx, s, d, m, def); err != nil {
		return done, err
	}
	var planned protocol.Planned
	if err := cmp.Or(s.ask(ctx, protocol.Request{Step: protocol.StepDescribe}, &planned), s.exec(ctx, continueRestore)); err != nil {
		return done, err
	}
	if o.Announce != nil {
		o.Announce(planned.Replaced)
	}
	if o.DryRun {
		return done, s.exec(ctx, "ROLLBACK")
	}
	if err := d.check(ctx, m.files(), o.Progress("checking", m.Size())); err != nil {
		return done, err
	}
	advance := o.Progress("restoring", m.Size()-totalSize(m.Catalog))
	for more := true; more && err == nil; {
		more, err = restorePart(ctx, s, d, m, o.Jobs, &done, advance)
	}
	return done, err
}

// oldest returns protocol.Definition.Oldest.
func (m *Manifest) oldest() map[schema.TableID]int64 {
	starts := map[schema.TableID]int64{}
	for _, t := range m.Tables {
		if i := slices.IndexFunc(t.Chunks, func(c Chunk) bool { return c.Rows > 0 && !c.Untimed }); i >= 0 && !t.RowsSkipped {
			starts[t.ID] = t.Chunks[i].Start
		}
	}
	return starts
}

// find returns the table with a name. Without a schema, the name must be unique or be in public. It
// searches the given database, unless all tables of the backup are in a single other one.
func (m *Manifest) find(database string, name Name) (*Table, error) {
	if len(m.Tables) > 0 && !slices.ContainsFunc(m.Tables, func(t Table) bool { return t.Database != m.Tables[0].Database }) {
		database = m.Tables[0].Database
	}
	var found []*Table
	for i := range m.Tables {
		switch t := &m.Tables[i]; {
		case t.Name != name.Table, t.Database != database:
		case t.Schema == cmp.Or(name.Schema, "public"):
			return t, nil
		case name.Schema == "":
			found = append(found, t)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("backup %s has no table %q in database %q", m.ID, name.Table, database)
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("backup %s has both %s and %s; name the schema", m.ID, found[0], found[1])
}

const (
	beginRestore = "BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE" + localSettings
	// continueRestore begins the next transaction in the same request. The server keeps the plan in the session, which
	// must therefore never be idle: a pooler would hand it on, and idle_session_timeout would end it.
	continueRestore = "COMMIT; " + beginRestore
)

// limitedBuffer is a buffer for the catalog.
type limitedBuffer struct{ data []byte }

// Write implements io.Writer.
func (b *limitedBuffer) Write(data []byte) (int, error) {
	if int64(len(b.data)+len(data)) > protocol.MaxDefinitionBytes {
		return 0, fmt.Errorf("the catalog exceeds %d bytes", protocol.MaxDefinitionBytes)
	}
	b.data = append(b.data, data...)
	return len(data), nil
}

func planRestore(ctx context.Context, s server, d *downloader, m *Manifest, def protocol.Definition) error {
	var catalog limitedBuffer
	if err := d.copy(ctx, &catalog, m.Catalog, func(int64) {}); err != nil {
		return err
	}
	def.Catalog = catalog.data
	encoded, err := json.Marshal(def)
	if err != nil {
		return fmt.Errorf("the backup is damaged: catalog: %w", err)
	}
	if err := s.exec(ctx, beginRestore); err != nil {
		return err
	}
	if _, err := s.send(ctx, protocol.Request{Step: protocol.StepPlan}, bytes.NewReader(encoded)); err != nil {
		return err
	}
	return s.exec(ctx, continueRestore)
}

// restorePart completes the open transaction, and reports whether another must follow, which it then begins.
func restorePart(ctx context.Context, s server, d *downloader, m *Manifest, jobs int, done *Restored, advance func(int64)) (more bool, err error) {
	var part protocol.Defined
	if err := s.ask(ctx, protocol.Request{Step: protocol.StepDefine}, &part); err != nil {
		return false, err
	}
	var rows int64
	for _, id := range part.Tables {
		i := slices.IndexFunc(m.Tables, func(t Table) bool { return t.ID == id })
		if i < 0 {
			return false, errUnlisted(id)
		}
		t := &m.Tables[i]
		if t.RowsSkipped {
			part.Notes = append(part.Notes, t.skippedNote())
		}
		loaded, err := loadTable(ctx, s, d, protocol.Request{Step: protocol.StepLoad, Table: id, Jobs: jobs}, t.files(), advance)
		if err == nil {
			err = t.checkRows(loaded)
		}
		if err != nil {
			return false, t.describeFailure(err)
		}
		rows += loaded
	}
	commit := "COMMIT"
	if part.More {
		commit = continueRestore
	}
	if results, err := s.conn.Exec(ctx, commit).ReadAll(); err != nil {
		refusal, isRefused := errors.AsType[*pgconn.PgError](err)
		done.Changed = done.Changed || len(results) > 0 && results[0].Err == nil
		done.Unknown = !isRefused || refusal.Severity != "ERROR" || refusal.Code == sqlerr.TransactionResolutionUnknown
		return false, err
	}
	done.Tables, done.Rows, done.Notes, done.Changed = done.Tables+len(part.Tables), done.Rows+rows, append(done.Notes, part.Notes...), true
	return part.More, nil
}

func loadTable(ctx context.Context, s server, d *downloader, load protocol.Request, files []File, advance func(int64)) (int64, error) {
	if len(files) == 0 {
		return 0, nil
	}
	r, w := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		err := d.copy(ctx, w, files, advance)
		_ = w.CloseWithError(err)
		copied <- err
	}()
	rows, err := s.send(ctx, load, r)
	_ = r.Close()
	if copyErr := <-copied; copyErr != nil && !errors.Is(copyErr, io.ErrClosedPipe) {
		return 0, copyErr
	}
	return rows, err
}
