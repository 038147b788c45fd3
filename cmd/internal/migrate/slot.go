package migrate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
)

// This file creates and drops the replication slots on the source.

// slotName matches the name that the slot and the publication of a migration share. Its random part
// keeps an abandoned target from using the slot of a later migration.
var slotName = regexp.MustCompile(`^fasti_migrate_[a-z2-7]{12}$`)

func newSlotName() string { return "fasti_migrate_" + strings.ToLower(rand.Text()[:12]) }

// controlSettings allow changes of the publication.
const controlSettings = sourceSettings + "; SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'"

// objectInUse is the SQLSTATE for a slot that another process has.
const objectInUse = "55006"

// connectForReplication opens a connection whose stream prints values as the copy does. It has no
// lock timeout, because creating a slot waits for open transactions and holds up nobody meanwhile.
func connectForReplication(ctx context.Context, source *pgconn.Config) (connection, error) {
	source = source.Copy()
	source.RuntimeParams["replication"] = "database"
	c, err := connect(ctx, source, controlSettings+"; SET lock_timeout = 0")
	// One byte that is no UTF-8 would end the whole stream. If the target rejects it, only its table becomes stale.
	if err == nil && c.ParameterStatus("server_encoding") == "SQL_ASCII" {
		err = c.exec(ctx, "SET client_encoding = 'SQL_ASCII'")
	}
	if err != nil {
		c.close(ctx)
		return connection{}, fmt.Errorf("failed to open a replication connection to the source: %w", err)
	}
	return c, nil
}

// A newSlot has the snapshot that ends where its stream begins. The snapshot lasts until the connection's next command.
type newSlot struct {
	conn           connection
	name, snapshot string
	lsn            pglogrepl.LSN
}

func (m *migration) createSlot(ctx context.Context, name string, isTemporary bool) (*newSlot, error) {
	conn, err := connectForReplication(ctx, m.source)
	if err != nil {
		return nil, err
	}
	defer m.announceWaiting().Stop()
	created, err := pglogrepl.CreateReplicationSlot(ctx, conn.PgConn, name, "pgoutput",
		pglogrepl.CreateReplicationSlotOptions{Temporary: isTemporary, Mode: pglogrepl.LogicalReplication, SnapshotAction: "EXPORT_SNAPSHOT"})
	slot := &newSlot{conn: conn, name: name, snapshot: created.SnapshotName}
	if err == nil {
		slot.lsn, err = pglogrepl.ParseLSN(created.ConsistentPoint)
	}
	if err != nil {
		conn.close(ctx)
		return nil, fmt.Errorf("failed to create a replication slot on the source: %w", err)
	}
	return slot, nil
}

// drop frees a temporary slot at once. If that fails, the end of its connection frees it.
func (s *newSlot) drop(ctx context.Context) {
	_ = s.conn.exec(ctx, "DROP_REPLICATION_SLOT "+s.name)
	s.conn.close(ctx)
}

// prepareSlot makes sure that the source has the publication, and a slot with all changes since the
// stored position. If it has to create them, all tables become stale.
func (r *round) prepareSlot(ctx context.Context) error {
	name := r.state.slot
	r.printOnce("note: this migration uses the replication slot and the publication %s on the source", name)
	if err := r.warnOfUnlimitedLog(ctx); err != nil {
		return err
	}
	// A source that was restored from an older backup may have the slot, but not our position.
	isIntact, err := r.control.value(ctx, fmt.Sprintf(`SELECT 1 FROM pg_replication_slots s, pg_publication
		WHERE slot_name = %s AND pubname = slot_name AND %s BETWEEN confirmed_flush_lsn AND pg_current_wal_flush_lsn()
			AND to_jsonb(s)->>'wal_status' IS DISTINCT FROM 'lost' AND to_jsonb(s)->>'invalidation_reason' IS NULL`,
		literal(name), literal(r.state.position.lsn.String())))
	if err != nil || isIntact != "" {
		return err
	}
	if r.state.position.lsn != 0 {
		r.printf("note: the source has lost the replication slot or the publication %s, so all tables are copied again", name)
	}
	// The journal comes first. Otherwise a kill could leave it with a slot that lacks some changes.
	if err := r.state.reset(ctx); err != nil {
		return err
	}
	if err := dropSlotAndPublication(ctx, r.control, name); err != nil {
		return err
	}
	// The stream fails at a change that is older than its publication.
	if err := r.control.exec(ctx, createPublication(r.control, name)); err != nil {
		return fmt.Errorf("failed to create the publication: %w", err)
	}
	slot, err := r.createSlot(ctx, name, false)
	if err == nil {
		slot.conn.close(ctx)
	}
	return err
}

func (r *round) warnOfUnlimitedLog(ctx context.Context) error {
	limit, err := r.control.value(ctx, "SELECT coalesce(current_setting('max_slot_wal_keep_size', true), '-1')")
	if limit == "-1" {
		r.printOnce("warning: the source's max_slot_wal_keep_size is unlimited, so its disk can fill up while this command is stopped or behind")
	}
	return err
}

// whileInUse repeats a command on a slot, because the process of a closed stream takes a moment to release it.
func whileInUse(ctx context.Context, command func() error) error {
	for began := time.Now(); ; {
		if err := command(); !hasState(err, objectInUse) || time.Since(began) > 15*time.Second {
			return err
		}
		if err := sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func dropSlotAndPublication(ctx context.Context, source connection, name string) error {
	err := whileInUse(ctx, func() error {
		return source.exec(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = "+literal(name))
	})
	if err == nil {
		err = source.exec(ctx, "DROP PUBLICATION IF EXISTS "+identifier(name))
	}
	if err != nil {
		return fmt.Errorf("failed to remove the replication slot and the publication %s: %w", name, err)
	}
	return nil
}

// listSlots returns the names of the slots and publications that migrations have in the source database.
func listSlots(ctx context.Context, source connection) (names []string, err error) {
	rows, err := source.query(ctx, "SELECT slot_name FROM pg_replication_slots WHERE database = current_database() UNION SELECT pubname FROM pg_publication")
	for _, row := range rows {
		if slotName.MatchString(row[0]) {
			names = append(names, row[0])
		}
	}
	return names, err
}

// findSlots names the slots of earlier runs for a command that cannot read its journal. It returns ""
// if the source cannot be reached either.
func findSlots(ctx context.Context, config *pgconn.Config) string {
	source, err := connect(ctx, config, sourceSettings)
	defer source.close(ctx)
	if err != nil {
		return ""
	}
	names, _ := listSlots(ctx, source) // the caller reports its own error
	return strings.Join(names, ", ")
}

// abort removes what --follow has created on the source. It does not need the target, which may be gone.
func abort(ctx context.Context, config *pgconn.Config, report io.Writer) error {
	source, err := connect(ctx, config, controlSettings)
	defer source.close(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	names, err := listSlots(ctx, source)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		fmt.Fprintln(report, "the source database has no replication slot or publication of fasti migrate")
		return nil
	}
	if err := awaitOtherCommands(ctx, source); err != nil {
		return fmt.Errorf("the replication slot %s stays: %w", strings.Join(names, ", "), err)
	}
	for _, name := range names {
		if err := dropSlotAndPublication(ctx, source, name); err != nil {
			return err
		}
		fmt.Fprintf(report, "removed the replication slot and the publication %s from the source\n", name)
	}
	return nil
}

// awaitOtherCommands fails if a migration stays connected, because that would create its slot again.
func awaitOtherCommands(ctx context.Context, source connection) error {
	for began := time.Now(); ; {
		processes, err := source.value(ctx, `SELECT string_agg(pid::text, ', ') FROM pg_stat_activity
			WHERE datname = current_database() AND pid <> pg_backend_pid() AND application_name ^@ `+literal(applicationName))
		if err != nil || processes == "" {
			return err
		}
		if time.Since(began) > 2*time.Second {
			return errors.New("stop the other fasti migrate first, which has the source's processes " + processes)
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
