package json

// pageNodes is how many nodes lie in one block of memory: 576 KiB.
const pageNodes = 1 << 14

// nodes is a stack that grows page by page. To copy millions of them into a larger block would take
// longer than a cancel may wait.
type nodes struct {
	pages [][]node // all but the last are full; what lies behind len is spare
	len   int
}

func (s *nodes) at(i int) *node { return &s.pages[uint(i)/pageNodes][uint(i)%pageNodes] }

func (s *nodes) push(n node) {
	page, i := uint(s.len)/pageNodes, uint(s.len)%pageNodes
	if page == uint(len(s.pages)) {
		s.pages = append(s.pages, make([]node, 0, min(s.len, pageNodes))) // the first one grows
	}
	if p := &s.pages[page]; i < uint(len(*p)) {
		(*p)[i] = n
	} else {
		*p = append(*p, n)
	}
	s.len++
}

// bytes returns the memory that it holds, about.
func (s *nodes) bytes() int {
	if len(s.pages) == 0 {
		return 0
	}
	return nodeSize * len(s.pages) * cap(s.pages[0])
}
