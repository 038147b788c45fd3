package store

import (
	"fmt"

	"github.com/dejaq/fasti/server/prom/sample"
)

// noteSenders counts the points whose series another OTLP sender is writing too. The values of two
// counters then alternate in one series, and each step down looks like a reset.
func (w *writer) noteSenders() {
	for series, sender := range w.batch.Senders {
		if sender == (sample.Sender{}) {
			continue
		}
		e := w.entries[w.slots[series]]
		if e.sender == nil {
			e.sender = new(sample.Sender)
		} else if sender.CollidesWith(*e.sender) {
			if w.written.Collisions++; w.written.Collisions == 1 {
				w.written.Collided = fmt.Sprintf("%.300s", w.batch.Key(series))
			}
		}
		*e.sender = sender
	}
}
