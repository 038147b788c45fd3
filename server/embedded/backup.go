package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
)

// Backup describes a complete backup.
type Backup struct {
	// ID selects the backup for a restore. IDs sort by time.
	ID string
	// Cluster is the DB.ClusterID of its source, and Time is when its snapshot was taken.
	Cluster string
	Time    time.Time
	Tables  int
	Rows    int64
	// Bytes is the size of its files, and AddedBytes the part that no earlier backup had.
	Bytes, AddedBytes int64
	// Notes are the warnings of DB.Backup and DB.Restore.
	Notes []string
}

func describe(m *archive.Manifest, notes []string) Backup {
	return Backup{ID: m.ID, Cluster: m.Cluster, Time: m.Time, Tables: len(m.Tables), Rows: m.Rows(), Bytes: m.Size(), AddedBytes: m.Added, Notes: notes}
}

// BackupOptions configures DB.Backup. The zero value takes an incremental backup of everything.
type BackupOptions struct {
	// Full reads and writes all rows, even those that an earlier backup has.
	Full bool
	// SkipRows lists tables, as DATABASE.SCHEMA.TABLE, that are backed up without their rows.
	SkipRows []string
	// Conn logs in as a superuser. Default: DB.ConnConfig.
	Conn *pgx.ConnConfig
}

// TableName is a table's name without SQL's quotes. Schema may be empty.
type TableName struct{ Schema, Table string }

// RestoreOptions configures DB.Restore. The zero value restores the latest backup and replaces nothing.
type RestoreOptions struct {
	// Backup and Cluster are the beginnings of the IDs of the backup and of its cluster. One of them is
	// needed if the location has backups of several clusters.
	Backup, Cluster string
	// Table, unless it is zero, is the only table to restore, into the database of Conn. As is its new name.
	Table, As TableName
	// Overwrite replaces the tables, roles and other objects that exist.
	Overwrite bool
	// SkipRows and Conn are as in BackupOptions.
	SkipRows []string
	Conn     *pgx.ConnConfig
	// Database, unless it is empty, is the only database to restore, and AsDatabase its new name. With Table,
	// Database only says where the backup has that table.
	Database, AsDatabase string
}

// Backup writes a consistent backup of the whole cluster while it is in use, as fasti backup does. The
// location is a directory, or s3://BUCKET/PREFIX with the AWS_* variables. Calling it again resumes an
// interrupted backup.
func (db *DB) Backup(ctx context.Context, location string, o BackupOptions) (written Backup, err error) {
	var notes []string
	if warning := datadir.WarnAboutBackups(location); warning != "" {
		notes = append(notes, warning)
	}
	err = db.withPlace(ctx, location, o.Conn, func(conn *pgconn.PgConn, p place.Place) error {
		r, err := archive.Write(ctx, conn, p, archive.Options{
			Full: o.Full, SkipRows: o.SkipRows, Progress: ignoreProgress, Note: func(text string) { notes = append(notes, nameOptions(text)) },
		})
		if err == nil {
			written = describe(r.Manifest, notes)
		}
		return err
	})
	return written, reword(err)
}

// Restore restores a backup into the running cluster, as fasti restore does, and returns that backup. The
// backup is checked first. The error says so if a failure has left a part of the backup restored.
func (db *DB) Restore(ctx context.Context, location string, o RestoreOptions) (restored Backup, err error) {
	if o.As != (TableName{}) && o.Table == (TableName{}) {
		return restored, errors.New("fasti: RestoreOptions.As needs RestoreOptions.Table")
	}
	if o.AsDatabase != "" && (o.Database == "" || o.Table != (TableName{})) {
		return restored, errors.New("fasti: RestoreOptions.AsDatabase needs RestoreOptions.Database without RestoreOptions.Table")
	}
	err = db.withPlace(ctx, location, o.Conn, func(conn *pgconn.PgConn, p place.Place) error {
		chosen, err := archive.Choose(ctx, p, archive.Selection{ID: o.Backup, Cluster: o.Cluster})
		if err = cmp.Or(err, chosen.Ambiguity()); err != nil {
			return err
		}
		done, err := archive.Restore(ctx, conn, p, chosen.Manifest, archive.RestoreOptions{
			Database: o.Database, AsDatabase: o.AsDatabase,
			Table: archive.Name(o.Table), As: archive.Name(o.As), Overwrite: o.Overwrite, SkipRows: o.SkipRows, Progress: ignoreProgress,
		})
		if err != nil {
			return explainRestore(err, done)
		}
		for i, note := range done.Notes {
			done.Notes[i] = nameOptions(note)
		}
		restored = describe(chosen.Manifest, done.Notes)
		restored.Tables, restored.Rows = done.Tables, done.Rows
		return nil
	})
	return restored, reword(err)
}

// explainRestore adds to the error of a restore what it has left behind.
func explainRestore(err error, done archive.Restored) error {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Hint != "" {
		err = fmt.Errorf("%w (%s)", err, refused.Hint)
	}
	switch {
	case done.Unknown:
		return fmt.Errorf("%w; the commit was not confirmed, so check whether the tables exist", err)
	case done.Changed:
		return fmt.Errorf("%w; only %d tables were restored, which the schema %s marks, so restore again with RestoreOptions.Overwrite",
			err, done.Tables, backup.IncompleteSchema)
	}
	return fmt.Errorf("%w; nothing was restored", err)
}

// ListBackups returns the complete backups in a location. If some of them cannot be read, it returns
// the others together with an error.
func ListBackups(ctx context.Context, location string) (list []Backup, err error) {
	p, err := place.Open(ctx, location, place.S3Options{})
	if err != nil {
		return nil, reword(err)
	}
	defer p.Close()
	var unreadable error
	err = archive.List(ctx, p, func(_ string, m *archive.Manifest, err error) {
		if unreadable = errors.Join(unreadable, err); err == nil && m.Complete {
			list = append(list, describe(m, nil))
		}
	})
	return list, reword(errors.Join(err, unreadable))
}

func ignoreProgress(string, int64) func(int64) { return func(int64) {} }

// withPlace opens a location and a connection for the duration of work.
func (db *DB) withPlace(ctx context.Context, location string, login *pgx.ConnConfig, work func(*pgconn.PgConn, place.Place) error) error {
	if location == "" {
		return errors.New("the location of the backups is empty")
	}
	p, err := place.Open(ctx, location, place.S3Options{})
	if err != nil {
		return err
	}
	defer p.Close()
	conn, err := pgconn.ConnectConfig(ctx, &cmp.Or(login, db.connConfig).Copy().Config)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }() // work has committed what it wanted to
	return work(conn, p)
}
