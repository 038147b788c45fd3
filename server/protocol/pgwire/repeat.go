package pgwire

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Most drivers send Parse, Bind, Describe and Execute in one piece. A Handler may answer the first three from what it
// believes, and find out only during the run whether that was true. If not, the connection serves all four again.

// ErrRepeat asks for that. The Handler may return it from any of those messages if Parse has said so, and must
// have undone their effects.
var ErrRepeat = errors.New("pgwire: the statement has to be parsed again")

// repetition is the state of the messages that can be served again.
type repetition struct {
	// replies is the Mark before the reply to Parse.
	replies int64
	// isUnderway says that the next Parse is a second try, and so must not have a third.
	isUnderway bool
}

// keepForRepeat follows the reading of a Parse, and reports whether its Handler may return ErrRepeat.
func (c *conn) keepForRepeat(name string) bool {
	c.frames.isKeeping = name == "" && !c.repetition.isUnderway && c.frames.last >= 0 && c.frames.runFollows()
	c.frames.kept, c.repetition = c.frames.last, repetition{replies: c.writer.Mark()}
	return c.frames.isKeeping
}

// repeatIfAsked follows a message of the extended protocol, and returns the error to report for it.
func (c *conn) repeatIfAsked(typ byte, err error) error {
	wasKeeping := c.frames.isKeeping
	if c.frames.isKeeping = wasKeeping && err == nil && typ != 'E'; !errors.Is(err, ErrRepeat) {
		return err
	}
	if !wasKeeping || !c.writer.Rewind(c.repetition.replies) {
		return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to a concurrent change of the schema")
	}
	c.frames.start, c.repetition.isUnderway = c.frames.kept, true
	return nil
}

// runFollows reports whether the buffer goes on with whole frames that bind and execute the unnamed statement.
func (f *frames) runFollows() bool {
	rest := f.buf[f.start:f.end]
	skip := func(typ byte, names string) bool {
		if len(rest) < 5 || rest[0] != typ {
			return false
		}
		end := 1 + uint64(binary.BigEndian.Uint32(rest[1:]))
		// A larger message might wait for memory, and send the replies first.
		if end < 5 || end > uint64(min(len(rest), freeMessage)) || !bytes.HasPrefix(rest[5:end], []byte(names)) {
			return false
		}
		rest = rest[end:]
		return true
	}
	skip('D', "S\x00")
	if !skip('B', "\x00\x00") {
		return false
	}
	skip('D', "P\x00")
	return skip('E', "\x00")
}
