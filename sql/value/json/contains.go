package json

import "bytes"

// Contains reports whether v @> other: other's structure and data appear in v
// (manual 8.14.3). An array contains a scalar too.
func (v Value) Contains(other Value, p Progress) (bool, error) {
	if (v.Kind() == Object) != (other.Kind() == Object) {
		return false, nil
	}
	s := search{progress: p}
	switch {
	case v.IsScalar() && other.IsScalar():
		return v.equalScalar(other), nil
	case v.IsScalar():
		return false, nil
	case other.IsScalar():
		return s.hasElem(v, other), s.err
	}
	return s.contains(v, other), s.err
}

// search looks for values in others. Its answers mean nothing after an error.
type search struct {
	progress Progress
	work     int // values compared since progress was asked
	err      error
}

// ends counts a comparison and reports whether the search is to end.
func (s *search) ends() bool {
	if s.work++; s.work >= progressNodes && s.progress != nil && s.err == nil {
		s.work, s.err = 0, s.progress(0)
	}
	return s.err != nil
}

// contains compares two containers of one kind.
func (s *search) contains(v, other Value) bool {
	if v.Kind() == Array {
		for i := range other.Len() {
			if !s.hasElem(v, other.Elem(i)) {
				return false
			}
		}
		return true
	}
	if v.Len() < other.Len() {
		return false
	}
	for i := range other.Len() {
		have, ok := v.Get(other.KeyAt(i))
		want := other.Elem(i)
		switch {
		case !ok || have.Kind() != want.Kind() || s.ends():
			return false
		case want.IsScalar() && !have.equalScalar(want), !want.IsScalar() && !s.contains(have, want):
			return false
		}
	}
	return true
}

// hasElem reports whether an element of the array v is the scalar x, or contains
// the container x.
func (s *search) hasElem(v, x Value) bool {
	for i := range v.Len() {
		have := v.Elem(i)
		switch {
		case s.ends():
			return false
		case have.Kind() != x.Kind():
		case x.IsScalar() && have.equalScalar(x), !x.IsScalar() && s.contains(have, x):
			return true
		}
	}
	return false
}

// equalScalar compares scalars; numbers by their value.
func (v Value) equalScalar(other Value) bool {
	if v.Kind() != other.Kind() {
		return false
	}
	switch v.Kind() {
	case Null:
		return true
	case Number:
		return bytes.Equal(v, other) || v.Decimal().Cmp(other.Decimal()) == 0
	}
	return bytes.Equal(v, other)
}

// Exists reports whether v ? key: a member of the object has this key, a string
// among the elements is it, or v itself is that string.
func (v Value) Exists(key []byte) bool {
	switch v.Kind() {
	case Object:
		_, ok := v.find(key)
		return ok
	case Array:
		for i := range v.Len() {
			if e := v.Elem(i); e.Kind() == String && bytes.Equal(e.Bytes(), key) {
				return true
			}
		}
		return false
	case String:
		return bytes.Equal(v.Bytes(), key)
	}
	return false
}
