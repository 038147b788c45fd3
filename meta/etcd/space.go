package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dejaq/fasti/meta/tick"
)

const (
	// reclaimTimeout bounds the compaction and defragmentation of a full store.
	reclaimTimeout = time.Minute
	// fileCheckInterval is how often a member compares the size of its file with the quota.
	fileCheckInterval = 250 * time.Millisecond
)

// reclaim makes room for a write of so many bytes in a store that has reached its quota. Such a
// store is usually full of old revisions, of which the automatic compaction keeps ten minutes, and
// of free pages, which count against the quota too. Without reclaim, etcd would refuse all writes
// from then on, even after a restart.
//
// The compaction reaches all members, but a defragmentation is local. The other members do theirs
// in watchFileSize; until then they raise the alarm again, and the writer retries.
func (s *Store) reclaim(ctx context.Context, bytes int64) error {
	s.reclaiming.Lock()
	defer s.reclaiming.Unlock()
	if !s.full.Load() {
		return nil // another caller has made room meanwhile
	}
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	defer context.AfterFunc(s.closing, cancel)()
	client := s.client()
	s.opts.Logger.Warn("the metadata store is full: removing old revisions")
	head, err := client.Get(ctx, managerKey)
	if err != nil {
		return err
	}
	if _, err := client.Compact(ctx, head.Header.Revision, clientv3.WithCompactPhysical()); err != nil && !isCompacted(err) {
		return fmt.Errorf("compact: %w", err)
	}
	if err := s.shrinkFile(ctx, bytes); err != nil {
		return err
	}
	if _, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		return fmt.Errorf("disarm the alarm: %w", err)
	}
	s.full.Store(false)
	s.opts.Logger.Info("the metadata store has free space again")
	return nil
}

// shrinkFile defragments this node's file, and fails if there is still no room for so many bytes.
// A node without a file gives the members time to shrink theirs.
func (s *Store) shrinkFile(ctx context.Context, bytes int64) error {
	r := s.local.Load()
	if r == nil {
		return s.sleep(ctx, 2*fileCheckInterval)
	}
	if err := r.server.Defragment(); err != nil {
		return fmt.Errorf("defragment: %w", err)
	}
	if size, _ := r.server.FileBytes(); size+bytes > s.nearlyFull() {
		return errors.New("the keys in use fill it")
	}
	return nil
}

// nearlyFull returns the file size from which a store counts as full.
func (s *Store) nearlyFull() int64 { return s.opts.quota / 10 * 9 }

// watchFileSize defragments this member's file when it is nearly full and a compaction has freed
// pages in it. Each member checks the quota against its own file, so a single member with a large
// file stops the writes of all.
func (s *Store) watchFileSize() {
	for s.sleep(s.closing, tick.Until(fileCheckInterval)) == nil {
		if err := s.defragmentIfFull(); err != nil {
			s.opts.Logger.Warn("failed to defragment the metadata store", slog.Any("error", err))
			_ = s.sleep(s.closing, reclaimTimeout) // the loop notices the end of the store
		}
	}
}

func (s *Store) defragmentIfFull() error {
	// Share and Close stop the server while they hold this lock.
	if !s.lifecycle.TryLock() {
		return nil
	}
	defer s.lifecycle.Unlock()
	r := s.local.Load()
	if r == nil || r.stopped() {
		return nil
	}
	if size, used := r.server.FileBytes(); size <= s.nearlyFull() || size-used < s.opts.quota/20 {
		return nil
	}
	return r.server.Defragment()
}

// MemberStatus describes this node's member of the store.
type MemberStatus struct {
	// FileBytes is the size of the member's file, which QuotaBytes limits. UsedBytes leaves out its free pages.
	FileBytes, UsedBytes, QuotaBytes int64
	IsLeader                         bool
}

// MemberStatus returns false if the node is only a client. It may wait while the member replaces its file.
func (s *Store) MemberStatus() (MemberStatus, bool) {
	r := s.local.Load()
	if r == nil || r.stopped() {
		return MemberStatus{}, false
	}
	size, used := r.server.FileBytes()
	return MemberStatus{size, used, s.opts.quota, r.server.IsLeader()}, true
}
