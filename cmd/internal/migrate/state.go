package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pglogrepl"
)

// This file holds the part of the journal that only a following migration has.

// A position covers all transactions that commit before lsn, and the first changes of the one that commits at lsn.
type position struct {
	lsn     pglogrepl.LSN
	changes int64
}

// A followedTable equals the source's table at the journal's position. The exported fields come
// from its definition, which definitionQuery builds.
type followedTable struct {
	oid        uint32
	definition string
	// compared is where its checksum was last found equal, or 0.
	compared pglogrepl.LSN

	// Schema and Table are the names in the stream, and Name is quoted for SQL.
	Schema, Table, Name string
	// IsFull means that the stream has the whole old row of each update and delete.
	IsFull bool
	// Columns lists all but the generated ones, and Generated the names of those.
	Columns   []column
	Generated []string
	// Signature is set for a chunk, whose Name is that of its hypertable. IgnoresStream means that the
	// chunk's rows stay as they were copied, and that its signature changes if the source's rows do.
	Signature     string `json:",omitempty"`
	IgnoresStream bool   `json:",omitempty"`

	// key has the indexes of the columns that identify a row. Without a unique key, those are all columns.
	key      []int
	isUnique bool
}

func (t *followedTable) isChunk() bool { return t.Signature != "" }

type column struct {
	Name, TypeName string
	Type           uint32
	Modifier       int32
	IsKey          bool
}

func newFollowedTable(oid uint32, definition string) (*followedTable, error) {
	t := &followedTable{oid: oid, definition: definition}
	if err := json.Unmarshal([]byte(definition), t); err != nil {
		return nil, fmt.Errorf("failed to read the definition of a followed table: %w", err)
	}
	for _, c := range t.Columns {
		t.isUnique = t.isUnique || c.IsKey
	}
	for i, c := range t.Columns {
		if c.IsKey || !t.isUnique {
			t.key = append(t.key, i)
		}
	}
	return t, nil
}

// followState mirrors the journal's tables stream and followed.
type followState struct {
	journal *journal
	// slot also names the publication.
	slot     string
	position position
	// mu protects tables from the watcher and between workers. Otherwise only the round's goroutine changes it.
	mu     sync.Mutex
	tables map[uint32]*followedTable
}

func createFollowState(slot string) string {
	return `CREATE TABLE fasti_migration.stream (slot text PRIMARY KEY, lsn int8, changes int8);
		CREATE TABLE fasti_migration.followed (relation int8 PRIMARY KEY, definition text, compared int8);
		INSERT INTO fasti_migration.stream VALUES (` + literal(slot) + ", 0, 0);" + recordOf(following())
}

func readFollowState(ctx context.Context, j *journal) (*followState, error) {
	s := &followState{journal: j, tables: map[uint32]*followedTable{}}
	stream, err := j.target.value(ctx, "SELECT pg_catalog.concat_ws(' ', slot, lsn, changes) FROM fasti_migration.stream")
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Sscan(stream, &s.slot, (*uint64)(&s.position.lsn), &s.position.changes); err != nil || !slotName.MatchString(s.slot) {
		return nil, fmt.Errorf("fasti_migration.stream has the invalid row %q", stream)
	}
	rows, err := j.target.query(ctx, "SELECT relation, definition, compared FROM fasti_migration.followed")
	for _, row := range rows {
		oid, oidErr := strconv.ParseUint(row[0], 10, 32)
		compared, comparedErr := strconv.ParseUint(row[2], 10, 64)
		t, err := newFollowedTable(uint32(oid), row[1])
		if err := cmp.Or(err, oidErr, comparedErr); err != nil {
			return nil, err
		}
		t.compared, s.tables[t.oid] = pglogrepl.LSN(compared), t
	}
	return s, err
}

// commit stores a new position, and commits the target's open transaction.
func (s *followState) commit(ctx context.Context, to position) error {
	slot, err := s.journal.target.value(ctx, fmt.Sprintf("UPDATE fasti_migration.stream SET lsn = %d, changes = %d WHERE lsn = %d AND changes = %d RETURNING slot",
		to.lsn, to.changes, s.position.lsn, s.position.changes))
	if err == nil && slot == "" {
		err = errors.New("another command has changed the position in fasti_migration.stream")
	}
	if err == nil {
		err = s.journal.target.exec(ctx, "COMMIT")
	}
	if err == nil {
		s.position = to
	}
	return err
}

// markOutdated returns the statements that replace the records of a table's copy by one that no
// snapshot matches. A round that copies the table then empties it first.
func markOutdated(name string) string {
	return fmt.Sprintf("DELETE FROM fasti_migration.batches WHERE relation = %[1]s; INSERT INTO fasti_migration.batches VALUES (%[1]s, 0, 0, 0, -1, 0);", literal(name))
}

// follow records that a table, or all chunks of a time range, have been copied at the stored position.
func (s *followState) follow(ctx context.Context, target connection, tables ...*followedTable) error {
	var sql strings.Builder
	for _, t := range tables {
		if !t.isChunk() { // a stale range is emptied in any case
			sql.WriteString(markOutdated(t.Name))
		}
		fmt.Fprintf(&sql, "INSERT INTO fasti_migration.followed VALUES (%d, %s, 0);", t.oid, literal(t.definition))
	}
	if err := retryConflicts(func() error { return target.exec(ctx, sql.String()) }); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range tables {
		s.tables[t.oid] = t
	}
	return nil
}

func (s *followState) unfollow(ctx context.Context, oids ...uint32) error {
	if len(oids) == 0 {
		return nil
	}
	s.mu.Lock()
	for _, oid := range oids {
		delete(s.tables, oid)
	}
	s.mu.Unlock()
	return s.journal.target.exec(ctx, "DELETE FROM fasti_migration.followed"+whereRelationIn(oids))
}

// unfollowTable makes a table of the target stale, with all its chunks.
func (s *followState) unfollowTable(ctx context.Context, name string) error {
	var oids []uint32
	for oid, t := range s.tables {
		if t.Name == name {
			oids = append(oids, oid)
		}
	}
	return s.unfollow(ctx, oids...)
}

func whereRelationIn(oids []uint32) string {
	var texts []string
	for _, oid := range oids {
		texts = append(texts, fmt.Sprint(oid))
	}
	return " WHERE relation = ANY ('{" + strings.Join(texts, ",") + "}'::int8[])"
}

// reset makes all tables stale, and forgets the position.
func (s *followState) reset(ctx context.Context) error {
	s.mu.Lock()
	clear(s.tables)
	s.mu.Unlock()
	s.position = position{}
	return s.journal.target.exec(ctx, "DELETE FROM fasti_migration.followed; UPDATE fasti_migration.stream SET lsn = 0, changes = 0;"+
		s.journal.forget(firstCopy().key())+s.journal.forget(streamComparison().key()))
}

func (s *followState) isFollowed(oid uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tables[oid] != nil
}

// recordComparison stores which tables are equal at the stored position. The others become stale, so
// that no later command can finish the migration with them.
func (s *followState) recordComparison(ctx context.Context, tables []*table) error {
	var equal []uint32
	for _, t := range tables {
		oids := t.followedOIDs()
		if !t.isEqual {
			if err := cmp.Or(s.journal.target.exec(ctx, markOutdated(t.name)), s.unfollow(ctx, oids...)); err != nil {
				return err
			}
			continue
		}
		for _, oid := range oids {
			if f := s.tables[oid]; f != nil {
				f.compared, equal = s.position.lsn, append(equal, oid)
			}
		}
	}
	return s.journal.target.exec(ctx, fmt.Sprintf("UPDATE fasti_migration.followed SET compared = %d", s.position.lsn)+whereRelationIn(equal))
}

// describe says how far the followed tables have come, and how far all of them have been compared.
// isUnchanged means that the caller knows of no change since that comparison.
func (s *followState) describe(isUnchanged bool) string {
	compared := s.position.lsn
	for _, t := range s.tables {
		compared = min(compared, t.compared)
	}
	switch {
	case compared == 0 || len(s.tables) == 0:
		return fmt.Sprintf("the target is at position %s", s.position.lsn)
	case isUnchanged:
		return fmt.Sprintf("the checksums of all tables were compared at position %s, and no change came later", compared)
	}
	return fmt.Sprintf("changes were applied up to position %s, and checksums compared up to %s", s.position.lsn, compared)
}
