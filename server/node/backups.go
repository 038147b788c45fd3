package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// backupApplication is the application_name of a scheduled backup's session.
const backupApplication = "fasti scheduled backup"

// startBackups follows the backup schedule. It needs the coordinator's sessions.
func (n *Node) startBackups(c *coordinator) {
	log := n.log.With(slog.String("component", "backup"))
	s := schedule.New(schedule.Options{
		Store: n.meta, Worker: backupWorker{n, c, log}, Cluster: n.cluster.View().ClusterID(), Node: n.self.Node,
		Term: n.managerTerm.Load, Clock: n.clock.Now, ConfirmedClock: n.clock.Confirmed, WarnAboutPlace: datadir.WarnAboutBackups, Logger: log,
	})
	c.engine.System.Backups = s
	remove := n.mux.Handle(markedMethod, func(ctx context.Context, path []byte) ([]byte, error) { return nil, n.checkMarked(ctx, string(path)) })
	removeCopied := n.mux.Handle(copiedMethod, n.answerCopied)
	c.onClose(func(context.Context) error { remove(); removeCopied(); s.Close(); return nil })
	n.startJobs(&c.closers, periodic("backups", admission.Awaited, jobs.TickEvery, func(ctx context.Context) error {
		if err := n.disownPlaces(ctx, c); err != nil {
			return err
		}
		// The run lasts as long as its backup. Meanwhile it follows the schedule, which may cancel that backup.
		for {
			stored, err := s.Tick(ctx)
			if err == nil {
				n.backupSchedule.Store(stored)
			}
			if s.Done() == nil {
				return err
			}
			select {
			case <-s.Done():
				return nil
			case <-tick.After(jobs.TickEvery):
			}
		}
	}))
}

func (n *Node) backupHealth() schedule.Health { return n.backupSchedule.Load().Health(n.clock.Now()) }

// backupWorker is a schedule.Worker that runs the code of fasti backup over an in-process connection.
// It opens the place for each call, so that a changed credentials file needs no restart.
type backupWorker struct {
	n   *Node
	c   *coordinator
	log *slog.Logger
}

func (w backupWorker) Check(ctx context.Context, location string) error {
	if err := place.CheckStorable(location); err != nil {
		return sqlerr.New(sqlerr.InvalidParameterValue, "%v", err)
	}
	p, err := place.Open(ctx, location, place.S3Options{})
	if err == nil {
		defer p.Close()
		err = archive.CheckAccess(ctx, p)
	}
	if err == nil && filepath.IsAbs(location) {
		err = w.mark(ctx, p, location)
	}
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return sqlerr.New(sqlerr.IOError, "could not use the place: %v", err).
		WithHint("The server writes there, with its own user and environment.")
}

// markedMethod asks a node whether it sees a directory that mark has prepared. The request is the path.
const markedMethod = "backup.marked"

// mark makes a directory recognizable, and checks that it is the same on all nodes that run.
func (w backupWorker) mark(ctx context.Context, p place.Place, location string) error {
	view := w.n.cluster.View()
	if err := archive.Mark(ctx, p, view.ClusterID()); err != nil || view.Level() < cluster.LevelBackupMarkers {
		return err
	}
	for _, id := range w.n.clockPeers() {
		if !view.Up(id) || !view.Node(id).Data { // only a data node can be the manager
			continue
		}
		if _, err := w.n.peers.Call(ctx, id, markedMethod, []byte(location)); err != nil {
			return fmt.Errorf("node %d does not see the same directory; mount shared storage on all nodes: %w", id, err)
		}
	}
	return nil
}

// openMarked opens a place. It fails if that is a directory, and not the one that mark has prepared.
func (n *Node) openMarked(ctx context.Context, location string) (place.Place, error) {
	p, err := place.Open(ctx, location, place.S3Options{})
	if err != nil || !filepath.IsAbs(location) {
		return p, err
	}
	if err := archive.CheckMarked(ctx, p, n.cluster.View().ClusterID()); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// checkMarked returns the error of openMarked.
func (n *Node) checkMarked(ctx context.Context, location string) error {
	p, err := n.openMarked(ctx, location)
	if err == nil {
		p.Close()
	}
	return err
}

func (w backupWorker) LastToken(ctx context.Context, location string) (string, error) {
	p, err := w.n.openMarked(ctx, location)
	if err != nil {
		return "", err
	}
	defer p.Close()
	return archive.LastToken(ctx, p, w.n.cluster.View().ClusterID())
}

func (w backupWorker) LeaveToken(ctx context.Context, location, token string) error {
	p, err := w.n.openMarked(ctx, location)
	if err != nil {
		return err
	}
	defer p.Close()
	return archive.LeaveToken(ctx, p, w.n.cluster.View().ClusterID(), token)
}

func (w backupWorker) BackUp(ctx context.Context, location string) (schedule.Backup, error) {
	p, err := w.n.openMarked(ctx, location)
	if err != nil {
		return schedule.Backup{}, err
	}
	defer p.Close()
	if warning := datadir.WarnAboutBackups(location); warning != "" {
		w.log.Warn("a scheduled backup is not safe", slog.String("reason", warning))
	}
	conn, err := w.connect(ctx)
	if err != nil {
		return schedule.Backup{}, err
	}
	defer func() {
		_ = conn.Close(ctx) // the session has only read
		<-conn.CleanupDone()
	}()
	r, err := archive.Write(ctx, conn, p, archive.Options{
		Progress: func(string, int64) func(int64) { return func(int64) {} },
		Note:     func(text string) { w.log.Info("a scheduled backup has a note", slog.String("note", text)) },
	})
	if err != nil {
		return schedule.Backup{}, err
	}
	return schedule.Backup{ID: r.ID, Time: r.Time.UnixMicro(), Tables: len(r.Tables), Rows: r.Rows(), Bytes: r.Size(), Added: r.Added}, r.Unrestorable
}

func (w backupWorker) Prune(ctx context.Context, location string, e schedule.Expiry) (int, error) {
	p, err := w.n.openMarked(ctx, location)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	pruned, err := archive.Prune(ctx, p, archive.PruneOptions{
		Before: e.Before, ThinBefore: e.ThinBefore, Cluster: w.n.cluster.View().ClusterID(), Clock: w.n.clock.Trusted,
	})
	if pruned.KeepsVersions {
		w.log.Warn("a scheduled prune has freed no space", slog.String("reason", archive.VersionsWarning))
	}
	return len(pruned.Removed), err
}

// oldest returns the name of the first object of a kind that fits, or "".
func oldest(view *catalog.View, kind schema.ObjectKind, fits func(*schema.Object) bool) (name string) {
	var id schema.ObjectID
	for _, o := range view.Objects(kind) {
		if fits(o) && (name == "" || o.ID < id) {
			name, id = o.Name, o.ID
		}
	}
	return name
}

// connect opens a session for a backup. It relies on no particular role or database, because any of
// them can be renamed or dropped.
func (w backupWorker) connect(ctx context.Context) (*pgconn.PgConn, error) {
	view := w.c.catalog.View()
	user := oldest(view, schema.RoleObject, func(o *schema.Object) bool { return o.Role.Superuser })
	database := oldest(view, schema.DatabaseObject, func(o *schema.Object) bool { return !o.Options.IsTemplate })
	if user == "" || database == "" {
		return nil, errors.New("a backup needs a superuser, and a database that is not a template")
	}
	// The string and the assignments override the PG* variables, which are meant for some other server.
	config, err := pgconn.ParseConfig("host=local port=5433 user=fasti sslmode=disable sslnegotiation=postgres " +
		"sslrootcert='' channel_binding=disable require_auth='' target_session_attrs=any connect_timeout=0")
	if err != nil {
		return nil, err
	}
	config.User, config.Password, config.Database = user, "", database
	// The owner of one database must not be able to stop the backups of all with ALTER DATABASE SET.
	config.RuntimeParams = map[string]string{
		"application_name": backupApplication, "lock_timeout": "0", "statement_timeout": "0", "idle_session_timeout": "0",
		"transaction_timeout": "0", "max_query_memory": "1GB", "work_mem": "256MB", "temp_file_limit": "-1",
	}
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return dialBackground(w.c.wire, user), nil }
	return pgconn.ConnectConfig(ctx, config)
}
