package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// An entry is one object in the table of contents of pg_dump's custom format. Unlike the plain
// format, that tells where each object ends and what it depends on.
type entry struct {
	id string
	// catalog and oid identify the object in the source.
	catalog, oid          string
	kind, namespace, name string
	owner, create, drop   string
	isBeforeData          bool
	needs                 []string // IDs of entries
}

var errBadArchive = errors.New("the output of pg_dump is not a valid archive")

// archiveReader decodes the values of an archive. After an error it returns zero values.
type archiveReader struct {
	rest []byte
	err  error
}

func (r *archiveReader) take(n int) []byte {
	if r.err != nil || n > len(r.rest) {
		r.err = errBadArchive
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

// number reads a sign byte and a magnitude.
func (r *archiveReader) number() int {
	b := r.take(5)
	if b == nil {
		return 0
	}
	n := int(binary.LittleEndian.Uint32(b[1:]))
	if b[0] != 0 {
		return -n
	}
	return n
}

// text returns "" for NULL, which has a negative length.
func (r *archiveReader) text() string { return string(r.take(max(r.number(), 0))) }

// parseArchive reads the formats 1.14 to 1.16, which pg_dump 12 to 18 write.
func parseArchive(data []byte) ([]entry, error) {
	const preDataSection, dateFields = 2, 7
	r := archiveReader{rest: data}
	head := r.take(11)
	if head == nil || string(head[:5]) != "PGDMP" || head[8] != 4 {
		return nil, errBadArchive
	}
	major, minor, offsetSize := head[5], head[6], int(head[9])
	if major != 1 || minor < 14 || minor > 16 {
		return nil, fmt.Errorf("archive format %d.%d is not supported; use pg_dump 12 to 18", major, minor)
	}
	if minor >= 15 { // the compression
		r.take(1)
	} else {
		r.number()
	}
	for range dateFields {
		r.number()
	}
	r.text() // the database
	r.text() // the version of the server
	var dumpMajor int
	_, _ = fmt.Sscanf(r.text(), "%d", &dumpMajor) // an unknown version counts as old, which grants less
	var entries []entry
	for n := r.number(); n > 0 && r.err == nil; n-- {
		e := entry{id: strconv.Itoa(r.number())}
		r.number() // whether it has data
		e.catalog, e.oid, e.name, e.kind = r.text(), r.text(), r.text(), r.text()
		e.isBeforeData = r.number() == preDataSection
		e.create, e.drop = r.text(), r.text()
		if dumpMajor < 17 && strings.HasSuffix(e.kind, "ACL") {
			e.create = withoutMaintain(e.create)
		}
		r.text() // the COPY statement
		e.namespace = r.text()
		r.text() // the tablespace
		r.text() // the access method
		if minor >= 16 {
			r.number() // relkind
		}
		e.owner = r.text()
		r.text() // WITH OIDS
		for id := r.text(); id != ""; id = r.text() {
			e.needs = append(e.needs, id)
		}
		r.take(1 + offsetSize) // the position of the data
		entries = append(entries, e)
	}
	return entries, r.err
}
