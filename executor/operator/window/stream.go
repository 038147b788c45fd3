package window

import "github.com/dejaq/fasti/planner/physical"

// This file computes lag and lead over a window without partitions as the rows arrive. A LIMIT above the
// window can then end the scan below it.

// streamReach returns how far the calls of n read to each side. ok is false unless n can be streamed and its
// input comes in the order of a key. Other inputs have read all their rows before they return the first.
func streamReach(n *physical.Window) (behind, ahead int, ok bool) {
	if len(n.Partition) > 0 || !followsKey(n.Input) {
		return 0, 0, false
	}
	for _, c := range n.Calls {
		rows, ok := physical.ShortShift(c.Func, c.Args)
		if !ok {
			return 0, 0, false
		}
		behind, ahead = max(behind, -rows), max(ahead, rows)
	}
	return behind, ahead, true
}

func followsKey(n physical.Node) bool {
	switch n := n.(type) {
	case *physical.Project, *physical.Filter:
		return followsKey(n.Inputs()[0])
	case *physical.Choose:
		return followsKey(n.Branches[n.Otherwise])
	case *physical.Scan:
		return n.Order.By == physical.KeyOrder || n.Order.By == physical.IndexOrder
	}
	return false
}

// advance reads one batch, and makes the rows ready whose followers have arrived.
func (w *Window) advance() error {
	// Keep only those returned rows that lag still needs.
	kept := min(w.behind, w.given)
	w.ready = w.given - kept
	if err := w.drop(); err != nil {
		return err
	}
	w.given, w.ready = kept, kept
	if err := w.read(); err != nil {
		return err
	}
	end := w.rows.Len()
	if !w.done {
		end -= w.ahead
	}
	if end <= w.given {
		return nil
	}
	// The results for the rows outside [given, end) are wrong, but they are not returned.
	w.ready = end
	return w.computeFirst(w.rows.Len(), w.parts)
}
