package statistics

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
)

// This file keeps the statistics of each table in a file, and encodes them for other nodes. A file that is
// lost or damaged only costs a new sample, so it is not synced, and an unknown format is ignored.

// header begins an encoded record. An 8-byte checksum of the rest follows, and then a gob.
const header = "fasti statistics 1\n"

// record is an entry as it is stored and sent.
type record struct {
	Storage     schema.TableID
	Statistics  estimate.Statistics
	Rows, Bytes int64
	At          time.Time
}

func (r *record) encode() ([]byte, error) {
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(r); err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint64([]byte(header), xxhash.Sum64(body.Bytes())), body.Bytes()...), nil
}

func (r *record) decode(data []byte) error {
	const sumBytes = 8
	data, ok := bytes.CutPrefix(data, []byte(header))
	if !ok || len(data) < sumBytes || binary.BigEndian.Uint64(data) != xxhash.Sum64(data[sumBytes:]) {
		return errors.New("the statistics are damaged or have an unknown format")
	}
	return gob.NewDecoder(bytes.NewReader(data[sumBytes:])).Decode(r)
}

// Receive keeps statistics that Publish has returned on another node.
func (s *Store) Receive(data []byte) error {
	var r record
	if err := r.decode(data); err != nil {
		return err
	}
	s.keep(&r)
	s.save(r.Storage, data)
	return nil
}

func (s *Store) keep(r *record) {
	s.entries.Store(r.Storage, &entry{stats: &r.Statistics, size: size{r.Rows, r.Bytes}, at: r.At})
	s.version.Add(1)
}

func (s *Store) path(id schema.TableID) string {
	return filepath.Join(s.dir, strconv.FormatUint(uint64(id), 10))
}

// save replaces the file of a table. If that fails, the statistics still serve until the node stops.
func (s *Store) save(id schema.TableID, data []byte) {
	if s.dir == "" {
		return
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	temporary := filepath.Join(s.dir, "new")
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), os.WriteFile(temporary, data, 0o600), os.Rename(temporary, s.path(id))); err != nil {
		s.log.Debug("failed to store the statistics of a table", slog.Any("error", err))
	}
}

// forget removes the statistics of a table that no longer exists.
func (s *Store) forget(id schema.TableID) {
	s.entries.Delete(id)
	if s.dir != "" {
		_ = os.Remove(s.path(id)) // the next start finds the file again
	}
}

// load reads the files of an earlier run.
func (s *Store) load() {
	files, _ := os.ReadDir(s.dir) // the directory is made with its first file
	for _, f := range files {
		var r record
		path := filepath.Join(s.dir, f.Name())
		data, err := os.ReadFile(path)
		if err == nil {
			err = r.decode(data)
		}
		if err == nil && path != s.path(r.Storage) {
			err = fmt.Errorf("the file has the statistics of table %d", r.Storage)
		}
		if err != nil {
			s.log.Debug("discarding stored statistics", slog.String("file", path), slog.Any("error", errors.Join(err, os.Remove(path))))
			continue
		}
		s.keep(&r)
	}
}
