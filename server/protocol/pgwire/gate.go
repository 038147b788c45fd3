package pgwire

// Gate holds back replies that are not known to be true yet.
type Gate interface {
	// Confirm returns nil if the replies so far may be sent. After an error the write sends nothing, and returns it.
	Confirm() error
	// Settle removes the gate, because the client may be waiting. If it cannot confirm the replies, it withdraws
	// them and returns an error in place of its argument.
	Settle(error) error
}

// HoldBack makes the replies from now on wait for a gate. nil removes the gate.
func (w *Writer) HoldBack(g Gate) { w.c.out.gate = g }

// passGate follows each message. It lets a pipeline run on behind the gate, so that one confirmation serves all of it.
func (c *conn) passGate() {
	if c.out.gate == nil {
		return
	}
	switch c.frames.next() {
	case 'P', 'B', 'D', 'E', 'S':
		if len(c.out.buf) < flushAt {
			return
		}
	}
	if err := c.out.gate.Settle(nil); err != nil {
		c.failExtended(err)
	}
}
