package wal

import "github.com/dejaq/fasti/kv/storage/store"

// FindFlips returns the flipped bits of the closed log in dir, as far as no record has more than one. It
// changes nothing. Whether the log has other damage shows when it is opened with those bits corrected.
func FindFlips(files store.FS, dir string) (flips []store.Flip, err error) {
	l, path := &Log{opts: Options{FS: files, Dir: dir}}, files.PathJoin(dir, controlName)
	content, err := l.readFile(path, nil)
	if err != nil {
		return nil, err
	}
	decodes := func() bool {
		l.control, err = decodeControl(content)
		return err == nil
	}
	if !decodes() {
		bit, ok := store.TryFlips(content, decodes)
		if !ok {
			return nil, nil
		}
		flips = append(flips, store.Flip{Path: path, Bit: int64(bit)})
	}
	for file := l.control.first; file <= l.control.last; file++ {
		if content, err = l.readFile(l.path(file), content); err != nil {
			return nil, err
		}
		for _, bit := range l.control.salt.correctFile(file, content) {
			flips = append(flips, store.Flip{Path: l.path(file), Bit: bit})
		}
	}
	return flips, nil
}

// correctFile returns the flipped bits up to the first record that one bit does not make valid.
func (s salt) correctFile(file uint32, content []byte) (flipped []int64) {
	for at := positionOf(file, 0); int(at.offset())+headerSize <= len(content); {
		record := content[at.offset():]
		payload, _, ok := s.decodeRecord(record, at)
		if ok {
			at += Position(headerSize + len(payload))
			continue
		}
		var bit int
		if h, isSealed := s.decodeHeader(record, at); !isSealed {
			bit, ok = store.TryFlips(record[:headerSize], func() bool { _, ok := s.decodeHeader(record, at); return ok })
		} else if bit, ok = store.FindFlip(payload, h.checksum); ok {
			bit += 8 * headerSize
			store.FlipBit(record, bit)
		}
		if !ok {
			break
		}
		flipped = append(flipped, 8*int64(at.offset())+int64(bit))
	}
	return flipped
}
