package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	statusPrefix  = "/job/"
	statusVersion = 1
	// maxHistory is how many successful runs, and how many failed ones, a status keeps.
	maxHistory = 5
	// maxMessage bounds the stored error message of a run, in bytes.
	maxMessage = 500
	// maxStepBack is how far the clock of a new manager may be behind that of the last one.
	maxStepBack = 10 * time.Second
)

// Run describes a finished run. Instants are µs since the Unix epoch.
type Run struct {
	// Number counts the job's runs from 1.
	Number int64 `json:"number"`
	Start  int64 `json:"start"`
	Finish int64 `json:"finish"`
	// Code is the SQLSTATE of a run that failed, and "" otherwise.
	Code    string `json:"code,omitempty"`
	Message string `json:"message,omitempty"`
}

// Status is what the scheduler remembers of a job. Instants are µs since the Unix epoch.
type Status struct {
	// First is when the job is due if it has never run and has no initial start.
	First int64 `json:"first"`
	// Running is the start of the run in progress, or 0.
	Running     int64 `json:"running,omitempty"`
	LastSuccess int64 `json:"last_success,omitempty"`
	Successes   int64 `json:"successes,omitempty"`
	Failures    int64 `json:"failures,omitempty"`
	// FailedInARow counts the failures since the last success.
	FailedInARow int64 `json:"failed_in_a_row,omitempty"`
	// Honored is the schema.Policy.NextStartSet with which the last run started.
	Honored int64 `json:"honored,omitempty"`
	// History has the latest runs, oldest first.
	History []Run `json:"history,omitempty"`
}

// Last returns the latest finished run, if there is one.
func (s *Status) Last() (Run, bool) {
	if len(s.History) == 0 {
		return Run{}, false
	}
	return s.History[len(s.History)-1], true
}

// Rewind makes the times that lie in the future count as now, because the clock has been set back since. It
// reports whether there were any. Like Record, it never modifies the old History.
func (s *Status) Rewind(now int64) bool {
	last, hasRun := s.Last()
	if limit := now + maxStepBack.Microseconds(); last.Finish <= limit && (s.First <= limit || !hasRun && s.First <= limit+maxFirstDelay.Microseconds()) {
		return false
	}
	s.First, s.LastSuccess, s.History = min(s.First, now), min(s.LastSuccess, now), slices.Clone(s.History)
	for i := range s.History {
		r := &s.History[i]
		r.Start, r.Finish = min(r.Start, now), min(r.Finish, now)
	}
	return true
}

// Record adds a finished run. It never modifies the old History, which copies of s may share.
func (s *Status) Record(r Run) {
	failed := r.Code != ""
	if failed {
		s.Failures++
		s.FailedInARow++
	} else {
		s.Successes++
		s.FailedInARow, s.LastSuccess = 0, r.Finish
	}
	s.Running, r.Number = 0, s.Successes+s.Failures
	r.Message = strings.ToValidUTF8(r.Message[:min(len(r.Message), maxMessage)], "")
	// Successes do not push failures out, so that an error of last night can still be read.
	alike := 0
	for _, old := range s.History {
		if (old.Code != "") == failed {
			alike++
		}
	}
	history := make([]Run, 0, len(s.History)+1)
	for _, old := range s.History {
		if (old.Code != "") == failed && alike >= maxHistory {
			alike--
			continue
		}
		history = append(history, old)
	}
	history = append(history, r)
	s.History = history
}

// Store is the part of the metadata store that holds the statuses.
type Store interface {
	List(ctx context.Context, prefixes ...string) ([]etcd.KV, int64, error)
	Txn(ctx context.Context, t etcd.Txn) (etcd.TxnResult, error)
}

// Load returns the stored statuses. They may include jobs that were removed a moment ago.
func Load(ctx context.Context, store Store) (map[schema.JobID]Status, error) {
	kvs, _, err := store.List(ctx, statusPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the statuses of jobs: %w", err)
	}
	statuses := make(map[schema.JobID]Status, len(kvs))
	for _, kv := range kvs {
		// A status that cannot be read counts as missing. Its job then runs and replaces it, whereas
		// an error would stop every job for good.
		id, err := strconv.ParseInt(strings.TrimPrefix(kv.Key, statusPrefix), 10, 64)
		if err != nil {
			continue
		}
		var s Status
		if _, body, err := schema.OpenRecord(kv.Value, statusVersion); err == nil && json.Unmarshal(body, &s) == nil {
			statuses[schema.JobID(id)] = s
		}
	}
	return statuses, nil
}

func statusKey(id schema.JobID) string { return statusPrefix + strconv.FormatInt(int64(id), 10) }

func putStatus(id schema.JobID, s *Status) (etcd.Op, error) {
	body, err := json.Marshal(s)
	return etcd.Put(statusKey(id), schema.AppendRecord(nil, statusVersion, func(b []byte) []byte { return append(b, body...) })), err
}
