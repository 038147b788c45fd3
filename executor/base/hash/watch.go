package hash

// watchKeys is how many keys a growing table moves before it asks whether to go on.
const watchKeys = 64 << 10

// watch knows whether the statement of a Table is over; nil: nobody ends it.
type watch struct {
	check func() error
	err   error
}

// Watch has the work that takes long, growing and values of many elements, ask check. Its error
// is that of Map and Find, and the table is of no use then.
func (t *Table) Watch(check func() error) {
	t.watch = &watch{check: check}
	for i := range t.columns {
		c := &t.columns[i]
		c.watch, c.word.watch, c.pair.watch = t.watch, t.watch, t.watch
		c.text.short.watch, c.text.mid.watch, c.text.long.watch = t.watch, t.watch, t.watch
	}
	for i := range t.steps {
		t.steps[i].word.watch, t.steps[i].pair.watch = t.watch, t.watch
	}
}

// ask asks check. After its first error, what is left of the work is not done.
func (w *watch) ask() error {
	if w == nil {
		return nil
	}
	if w.err == nil {
		w.err = w.check()
	}
	return w.err
}

func (w *watch) progress(int) error { return w.ask() }

// ends reports, when so many keys have been moved, whether the others need not be.
func (w *watch) ends(keys int) bool { return keys%watchKeys == 0 && w.ask() != nil }

// ended returns the error of check.
func (w *watch) ended() error {
	if w == nil {
		return nil
	}
	return w.err
}
