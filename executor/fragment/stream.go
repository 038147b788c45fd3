package fragment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// pacedMessages is after how many messages a consumer of an ordered scan is taken to want all rows.
const pacedMessages = 4

// stream is the coordinator's end of a fragment on one site. It belongs to one goroutine at a time.
type stream struct {
	node  schema.NodeID
	pipe  wire.Stream // nil once it is closed
	began time.Time
	paced bool
	// staysPaced is for a consumer with SKIP LOCKED. It may pass over many rows, but never wants all.
	staysPaced bool
	profiled   bool
	owed       bool // the site waits for a reply
	stopping   bool
	// unread is the message with which a brief fragment has opened, or the second of a pair.
	unread []byte

	messages, notices int
	bytes, examined   int64
	end               *summary // nil until the end message has come
	elapsed           time.Duration
}

// delivery is a message of rows or a notice. It has neither at the end of a stream.
type delivery struct {
	rows   []byte
	notice *sqlerr.Error
}

// open sends the right sides, and waits until the site has opened its scan. It returns errors of
// the transport as they are, so that the fragment is routed again.
func (s *stream) open(sides []*Side, brief bool) error {
	for _, side := range sides {
		for _, chunk := range side.chunks {
			if err := s.send(chunk); err != nil {
				return err
			}
		}
	}
	message, err := s.recv()
	if brief {
		s.unread = message
	} else if err == nil && (len(message) != 1 || message[0] != kindOpened) {
		return s.corrupt("no opened message")
	}
	return err
}

func (s *stream) send(message []byte) error {
	s.bytes += int64(len(message))
	if err := s.pipe.Send(message); err != nil {
		// If the site has failed or refused meanwhile, its reason says more.
		if _, reason := s.recv(); reason != nil {
			return reason
		}
		return err
	}
	return nil
}

// recv returns a message that must come.
func (s *stream) recv() ([]byte, error) {
	if message := s.unread; message != nil {
		s.unread = nil
		return message, nil
	}
	message, err := s.pipe.Recv()
	switch {
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%w: node %d did not finish its answer", wire.ErrBroken, s.node)
	case err != nil:
		err = knownErrors().Decode(err)
		if e, ok := errors.AsType[*sqlerr.Error](err); ok {
			return nil, e
		}
		return nil, err
	case len(message) == 0:
		return nil, s.corrupt("empty message")
	}
	s.bytes += int64(len(message))
	return message, nil
}

func (s *stream) corrupt(reason string) error {
	return fmt.Errorf("%w: fragment on node %d: %s", wire.ErrCorrupt, s.node, reason)
}

// next returns the next delivery. It closes the stream at its end and after an error.
func (s *stream) next() (d delivery, err error) {
	if s.pipe == nil {
		return d, nil
	}
	if d, err = s.read(); err != nil || s.end != nil {
		s.close()
	}
	return d, lost(err)
}

// lost marks the failure of a site or of the transport as one after which the statement may run again.
func lost(err error) error {
	if txn.Misrouted(err) {
		return fmt.Errorf("%w: %w", txn.ErrLost, err)
	}
	return err
}

func (s *stream) read() (d delivery, err error) {
	if s.owed {
		if err := s.reply(); err != nil {
			return d, err
		}
	}
	message, err := s.recv()
	if err != nil {
		return d, err
	}
	if message[0] == kindPair {
		pair := wire.NewReader(message[1:])
		if message, s.unread = pair.Bytes(), pair.Bytes(); pair.Done() != nil || len(message) == 0 || len(s.unread) == 0 {
			return d, s.corrupt("invalid pair of messages")
		}
	}
	r := wire.NewReader(message[1:])
	switch message[0] {
	case kindRows:
		if body := r.Rest(); len(body) > examinedBytes {
			s.examined, d.rows = int64(binary.BigEndian.Uint64(body)), body[examinedBytes:]
		} else {
			r.Fail("no rows")
		}
		s.owed = s.paced
		s.messages++
	case kindNotice:
		d.notice = readError(r)
		if s.notices++; s.notices > maxNotices {
			r.Fail("too many notices")
		}
	case kindEnd:
		end := readSummary(r)
		if end.messages != s.messages {
			r.Fail("rows are missing")
		}
		if r.Done() == nil {
			s.end, s.examined = end, end.examined
			// The result is whole, whatever this returns. The transport can use a stream again
			// only if it was read to its end.
			_, _ = s.pipe.Recv()
		}
	default:
		r.Fail("unknown kind of message")
	}
	if err := r.Done(); err != nil {
		return delivery{}, fmt.Errorf("fragment on node %d: %w", s.node, err)
	}
	return d, nil
}

func (s *stream) reply() error {
	reply := replyNext
	switch {
	case s.stopping:
		reply = replyStop
	case !s.profiled && !s.staysPaced && s.messages >= pacedMessages:
		reply, s.paced = replyAll, false
	}
	s.owed = false
	return s.send([]byte{reply})
}

// stop reads up to the end message, and drops the rows. The consumer has all that it wants, so an
// error no longer concerns it.
func (s *stream) stop() {
	for s.stopping = true; s.pipe != nil; {
		_, _ = s.next()
	}
}

// close cancels the fragment if it still runs.
func (s *stream) close() {
	if s.pipe != nil {
		s.pipe.Close()
		s.pipe, s.elapsed = nil, time.Since(s.began)
	}
}
