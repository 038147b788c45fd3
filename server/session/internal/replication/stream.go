package replication

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

const (
	// checkEvery is how often a stream stores the client's position, and sends its own.
	checkEvery = time.Second
	// retryFor is how long a stream waits for an unavailable group before it reports that.
	retryFor = 30 * time.Second
	// The lengths of the client's messages.
	statusLen, feedbackLen = 34, 25
)

// stream is a running START_REPLICATION.
type stream struct {
	session      *Session
	slot         *feed.Handle
	publications []string
	// timeout is wal_sender_timeout, or 0 for none.
	timeout time.Duration
	// replyWanted receives when the client has asked for a keepalive.
	replyWanted chan struct{}

	// These belong to the goroutine that sends.
	w       *pgwire.Writer
	reader  *feed.Reader
	output  *pgoutput.Stream
	message []byte
	now     time.Time

	mu sync.Mutex
	// confirmed is the client's position. It stays at or below reached, so that no future commit is skipped.
	confirmed, reached schema.Timestamp
	heardAt            time.Time
}

func (s *Session) stream(ctx context.Context, c *Command, h *feed.Handle, w *pgwire.Writer) (err error) {
	st := &stream{
		session: s, slot: h, timeout: s.vars.Values().WALSenderTimeout, replyWanted: make(chan struct{}, 1),
		w: w, reader: h.NewReader(c.start), heardAt: time.Now(),
	}
	if st.output, st.publications, err = s.openOutput(c.options, st.sendData); err != nil {
		return err
	}
	st.reached, err = s.engine.Feeds.Now(ctx)
	if err = cmp.Or(err, st.confirm(ctx)); err != nil {
		return err
	}
	if c.start > st.reached+pgoutput.MinGap { // a client may have added the length of the last Commit message
		return sqlerr.New(sqlerr.InvalidParameterValue, "requested starting point %s is ahead of the current position %s", value.FormatLSN(c.start), value.FormatLSN(st.reached))
	}
	running, stop := context.WithCancelCause(ctx)
	var supervisor sync.WaitGroup
	supervisor.Go(func() { stop(slotError(c.slot, st.supervise(running))) })
	defer func() {
		stop(nil)
		supervisor.Wait()
		// If this fails, the client gets some transactions again, as after a crash of PostgreSQL.
		last, cancel := s.r.DetachedContext(checkEvery)
		defer cancel()
		_ = st.confirm(last)
	}()
	err = w.CopyBoth(running, st.receive, func(ctx context.Context) error { return s.r.Translate(slotError(c.slot, st.send(ctx))) })
	if err == nil {
		w.CompleteRows("COPY", 0)
	}
	return err
}

func isFinal(err error) bool {
	return errors.Is(err, feed.ErrNotHeld) || errors.As(err, new(*feed.LostError))
}

// send sends changes and keepalives until it fails or ctx ends.
func (st *stream) send(ctx context.Context) error {
	var records []feed.Record
	var keptAliveAt, failingSince time.Time
	for isWanted := false; ctx.Err() == nil; {
		var err error
		records, err = st.reader.Read(ctx, records[:0])
		if st.now = time.Now(); err == nil {
			failingSince = time.Time{}
		} else if failingSince = cmp.Or(failingSince, st.now); isFinal(err) || st.now.Sub(failingSince) > retryFor {
			return err
		}
		if err := st.sendRecords(records); err != nil {
			return err
		}
		if isWanted || st.now.Sub(keptAliveAt) >= min(checkEvery, cmp.Or(st.timeout/4, checkEvery)) {
			if keptAliveAt, err = st.now, st.sendKeepalive(); err != nil {
				return err
			}
		}
		st.w.Flush()
		select {
		case <-st.replyWanted:
			isWanted = true
		case <-time.After(st.reader.Pause()):
			isWanted = false
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

func (st *stream) sendRecords(records []feed.Record) error {
	defer clear(records)
	st.mu.Lock()
	st.reached = max(st.reached, st.reader.Position())
	st.mu.Unlock()
	for i := range records {
		if err := st.output.Write(&records[i]); err != nil {
			return err
		}
	}
	return nil
}

// sendData sends an XLogData message.
func (st *stream) sendData(position schema.Timestamp, data []byte) error {
	b := binary.BigEndian.AppendUint64(append(st.message[:0], 'w'), uint64(position))
	st.message = pgoutput.AppendTime(binary.BigEndian.AppendUint64(b, uint64(position)), st.now)
	return st.w.CopyParts(st.message, data)
}

// sendKeepalive tells the client up to where it has all commits. It can then confirm those that it did not want.
func (st *stream) sendKeepalive() error {
	b := append(pgoutput.AppendTime(binary.BigEndian.AppendUint64([]byte{'k'}, uint64(st.reader.Boundary())), st.now), 0)
	if st.isSilentFor(st.timeout / 2) {
		b[len(b)-1] = 1 // asks for a reply
	}
	return st.w.CopyRow(b)
}

// receive handles a message from the client.
func (st *stream) receive(message []byte) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	switch st.heardAt = time.Now(); {
	case len(message) >= feedbackLen && message[0] == 'h': // the feedback of a hot standby means nothing here
	case len(message) >= statusLen && message[0] == 'r':
		flushed := schema.Timestamp(binary.BigEndian.Uint64(message[9:]))
		if st.confirmed = max(st.confirmed, min(flushed, st.reached)); message[statusLen-1] != 0 && len(st.replyWanted) == 0 {
			st.replyWanted <- struct{}{}
		}
	default:
		return sqlerr.New(sqlerr.ProtocolViolation, "invalid standby message")
	}
	return nil
}

func (st *stream) isSilentFor(d time.Duration) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return d > 0 && time.Since(st.heardAt) > d
}

func (st *stream) confirm(ctx context.Context) error {
	st.mu.Lock()
	position := st.confirmed
	st.mu.Unlock()
	return st.slot.Confirm(ctx, position)
}

// supervise returns the reason for ending the stream.
func (st *stream) supervise(ctx context.Context) error {
	for s := st.session; ; {
		if err := tick.Sleep(ctx, checkEvery); err != nil {
			return err
		}
		_, err := s.publications(st.publications)
		if err = cmp.Or(checkRole(s.engine.Catalog.Object(s.role)), err); err != nil {
			return err
		}
		if st.isSilentFor(st.timeout) {
			return sqlerr.New(sqlerr.ConnectionFailure, "terminating walsender process due to replication timeout")
		}
		if err := st.confirm(ctx); isFinal(err) { // after other errors, the next round tries again
			return err
		}
	}
}
