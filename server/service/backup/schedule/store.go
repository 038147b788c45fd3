package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	key           = "/backup"
	recordVersion = 1
)

// Store is the part of the metadata store that a Service uses.
type Store interface {
	Get(ctx context.Context, key string) (kv etcd.KV, ok bool, rev int64, err error)
	Txn(ctx context.Context, t etcd.Txn) (etcd.TxnResult, error)
	Retry(ctx context.Context, f func(context.Context) error) error
}

// Load returns the schedule, or nil if there is none.
func (s *Service) Load(ctx context.Context) (*Schedule, error) {
	stored, _, err := s.read(ctx)
	return stored, err
}

func (s *Service) read(ctx context.Context) (stored *Schedule, modRev int64, err error) {
	kv, ok, _, err := s.opts.Store.Get(ctx, key)
	if err != nil || !ok {
		return nil, 0, err
	}
	_, body, err := schema.OpenRecord(kv.Value, recordVersion)
	if err == nil {
		err = json.Unmarshal(body, &stored)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("decode the backup schedule: %w", err)
	}
	return stored, kv.ModRev, nil
}

// update changes the schedule atomically. change gets the zero Schedule if there is none. After a
// write of unknown outcome it is called again, and may then see its own change.
func (s *Service) update(ctx context.Context, fenced bool, change func(*Schedule) error) error {
	return s.opts.Store.Retry(ctx, func(ctx context.Context) error {
		stored, rev, err := s.read(ctx)
		if err != nil {
			return err
		}
		stored = cmp.Or(stored, &Schedule{})
		if err := change(stored); err != nil {
			return err
		}
		body, err := json.Marshal(stored)
		if err != nil {
			return err
		}
		put := etcd.Put(key, schema.AppendRecord(nil, recordVersion, func(b []byte) []byte { return append(b, body...) }))
		result, err := s.opts.Store.Txn(ctx, etcd.Txn{If: []etcd.Cond{{Key: key, ModRev: rev}}, Then: []etcd.Op{put}, Fenced: fenced})
		if err == nil && !result.OK {
			return etcd.ErrConflict
		}
		return err
	})
}

// Set creates or replaces the schedule. The history and a running backup stay if the place does.
func (s *Service) Set(ctx context.Context, settings Settings) error {
	if err := cmp.Or(checkInterval("schedule_interval", settings.Every), checkInterval("keep", settings.Keep)); err != nil {
		return err
	}
	if settings.ThinAfter != nil {
		if err := checkInterval("thin_after", *settings.ThinAfter); err != nil {
			return err
		}
	}
	if _, err := s.zones.Lookup(cmp.Or(settings.Timezone, "UTC")); err != nil {
		return err
	}
	if err := s.opts.Worker.Check(ctx, settings.Place); err != nil {
		return err
	}
	// The next run takes the place over from any copy of the cluster.
	last, err := s.opts.Worker.LastToken(ctx, settings.Place)
	if err != nil {
		return sqlerr.New(sqlerr.IOError, "could not use the place: %v", err)
	}
	s.hasSet.Store(true)
	return s.update(ctx, false, func(stored *Schedule) error {
		if stored.Place != settings.Place || stored.Cluster != s.opts.Cluster {
			*stored = Schedule{Cluster: s.opts.Cluster, Status: jobs.Status{First: s.opts.Clock().UnixMicro()}}
		}
		stored.Settings = settings
		stored.addTokens(last)
		return nil
	})
}

// Disown makes the runs of the schedule fail until it is set again, because it belongs to another copy of the
// cluster. It spares a schedule that this Service has set.
func (s *Service) Disown(ctx context.Context) error {
	err := s.update(ctx, false, func(stored *Schedule) error {
		if stored.Place == "" || s.hasSet.Load() {
			return errReplaced
		}
		stored.Cluster = ""
		return nil
	})
	if errors.Is(err, errReplaced) {
		return nil
	}
	return err
}

// Remove deletes the schedule, if there is one. The manager then cancels a running backup.
func (s *Service) Remove(ctx context.Context) error {
	return s.opts.Store.Retry(ctx, func(ctx context.Context) error {
		_, err := s.opts.Store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(key)}})
		return err
	})
}

// Request makes a run due now, or after the one in progress.
func (s *Service) Request(ctx context.Context) error {
	return s.update(ctx, false, func(stored *Schedule) error {
		if stored.Place == "" {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "no backups are scheduled").WithHint("Call fasti.schedule_backups first.")
		}
		stored.Requests, stored.Requested = stored.Requests+1, s.opts.Clock().UnixMicro()
		return nil
	})
}
