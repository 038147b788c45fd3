package window

import (
	"math"

	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// pages are rows outside memory, each of them on a page, to be read in any order.
type pages struct {
	file *spool.File
	each int     // rows of a page, all but the last
	at   []int64 // where each page begins, then the end
	rows int
}

// append writes a page.
func (p *pages) append(b *vector.Batch) error {
	if p.rows += b.Len; p.rows >= math.MaxUint32-1 {
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a partition of a window can have at most %d rows", uint32(math.MaxUint32-2))
	}
	if len(p.at) == 0 {
		p.at = append(p.at, 0)
	}
	err := p.file.Append(b)
	p.at = append(p.at, p.file.Size())
	return err
}

// count returns the number of pages.
func (p *pages) count() int { return max(len(p.at)-1, 0) }

// cursor has one page at a time in memory.
type cursor struct {
	pages  *pages
	reader *spool.Reader
	page   int
	batch  *vector.Batch // nil for none
}

// load returns a page, valid until another one is loaded.
func (c *cursor) load(page int) (*vector.Batch, error) {
	if c.batch != nil && c.page == page {
		return c.batch, nil
	}
	from, to := c.pages.at[page], c.pages.at[page+1]
	if c.reader == nil {
		c.reader = c.pages.file.Part(from, to)
	}
	c.reader.Move(from, to)
	var err error
	c.page = page
	c.batch, err = c.reader.Next()
	return c.batch, err
}

func (c *cursor) bytes() int64 {
	if c.batch == nil {
		return 0
	}
	n := c.reader.Memory()
	for _, v := range c.batch.Cols {
		n += v.Memory()
	}
	return n
}
