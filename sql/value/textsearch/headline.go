package textsearch

import (
	"cmp"
	"slices"
	"strings"
)

// pieceKind says how a piece of a document counts in its headline.
type pieceKind uint8

const (
	blankPiece    pieceKind = iota
	tagPiece                // shown as a blank
	compoundPiece           // a URL or a hyphenated word, which is shown by the parts that follow it
	symbolPiece             // a number, an entity or a protocol, which counts as a word but makes a poor end
	wordPiece
)

// piece is a token of a document, or the text between two.
type piece struct {
	text string
	// place is the number of the token, as in a tsvector.
	place int32
	kind  pieceKind
	// isHit says that the query has the token's lexeme, and isShown that the headline has the piece.
	isHit, isShown bool
}

// excerpt is a range of pieces, including its last, with the numbers of words and hits in it.
type excerpt struct{ first, last, words, hits int }

// headliner chooses the parts of a document that show best how it matches a query. A cover is a
// shortest range of pieces that begins at some hit and satisfies the query.
type headliner struct {
	HeadlineOptions
	work   Work
	pieces []piece
	// hits lists the pieces that are hits, and byLexeme lists them for each lexeme.
	hits     []int
	byLexeme map[string][]int
	lexemes  Vector // the keys of byLexeme, for searches by prefix
}

// Headline is ts_headline: it returns an excerpt of a text, in which the words of a query are marked.
// The caller accounts for o.Memory.
func (c Config) Headline(text string, q *Query, o HeadlineOptions, work Work) (string, error) {
	h := headliner{HeadlineOptions: o, work: work, byLexeme: map[string][]int{}}
	if err := h.split(c, text, q); err != nil {
		return "", err
	}
	var err error
	switch {
	case o.maxFragments > 0:
		err = h.showFragments(q)
	case o.highlightsAll:
		h.show(0, len(h.pieces)-1)
	default:
		err = h.showBestExcerpt(q)
	}
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(h.pieces, func(p piece) bool { return p.isShown }) { // without a match, the text's beginning
		for i, words := 0, 0; i < len(h.pieces) && words < o.minWords; i++ {
			h.pieces[i].isShown, words = true, words+h.count(i).words
		}
	}
	return h.render(), nil
}

// split divides a text into pieces, and finds the hits among them.
func (h *headliner) split(c Config, text string, q *Query) error {
	exact, prefixes := map[string]bool{}, []string(nil)
	for _, operand := range q.appendOperands(nil) {
		if exact[operand.Text] = true; operand.Prefix {
			prefixes = append(prefixes, operand.Text)
		}
	}
	n, place := normalizer{config: c}, int32(0)
	type parsed struct {
		text   string
		isWord bool
	}
	var tokens []parsed
	for text != "" {
		tokens = tokens[:0]
		length, _ := nextTokens(text, func(token string, isWord bool) bool {
			if token != "" {
				tokens = append(tokens, parsed{token, isWord})
			}
			return true
		})
		rest := text[:length]
		text = text[length:]
		for i, token := range tokens {
			place++
			p := piece{text: token.text, place: place, kind: wordPiece}
			if max(signedNumber(p.text), unsignedNumber(p.text)) == len(p.text) {
				p.kind = symbolPiece
			}
			if err := h.work(len(p.text) + tokenCost + len(prefixes)); err != nil {
				return err
			}
			if i == 0 && len(tokens) > 1 {
				p.kind = compoundPiece
			} else {
				before, after, _ := strings.Cut(rest, p.text)
				h.addUnindexed(before)
				rest = after
			}
			lexeme := n.lexeme(p.text, token.isWord)
			p.isHit = exact[lexeme] || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(lexeme, prefix) })
			if p.isHit {
				h.hits, h.byLexeme[lexeme] = append(h.hits, len(h.pieces)), append(h.byLexeme[lexeme], len(h.pieces))
			}
			h.pieces = append(h.pieces, p)
		}
		h.addUnindexed(rest)
	}
	for lexeme := range h.byLexeme {
		h.lexemes = append(h.lexemes, Lexeme{Text: lexeme})
	}
	slices.SortFunc(h.lexemes, func(a, b Lexeme) int { return strings.Compare(a.Text, b.Text) })
	return nil
}

// addUnindexed adds a piece that has no lexeme.
func (h *headliner) addUnindexed(text string) {
	switch {
	case text == "":
	case tag(text) > 0:
		h.pieces = append(h.pieces, piece{text: text[:tag(text)], kind: tagPiece})
		if code := text[tag(text):]; code != "" {
			h.pieces = append(h.pieces, piece{text: code, kind: blankPiece})
		}
	case entity(text) > 0, strings.HasSuffix(text, "://"):
		h.pieces = append(h.pieces, piece{text: text, kind: symbolPiece})
	default:
		h.pieces = append(h.pieces, piece{text: text, kind: blankPiece})
	}
}

// count returns the excerpt of piece i alone.
func (h *headliner) count(i int) excerpt {
	e := excerpt{first: i, last: i}
	if h.pieces[i].kind >= symbolPiece {
		e.words = 1
	}
	if h.pieces[i].isHit {
		e.hits = 1
	}
	return e
}

// grow extends e to piece i, which is next to it.
func (h *headliner) grow(e *excerpt, i int) {
	one := h.count(i)
	*e = excerpt{min(e.first, i), max(e.last, i), e.words + one.words, e.hits + one.hits}
}

// dropLast takes the last piece from e.
func (h *headliner) dropLast(e *excerpt) {
	one := h.count(e.last)
	*e = excerpt{e.first, e.last - 1, e.words - one.words, e.hits - one.hits}
}

// isPoorEnd reports whether a headline should not begin or end with piece i.
func (h *headliner) isPoorEnd(i int) bool {
	p := h.pieces[i]
	return !p.isHit && (p.kind != wordPiece || len(p.text) <= h.shortWord)
}

// beginning returns the pieces from first to last, or as many of them as a headline may have.
func (h *headliner) beginning(first, last int) excerpt {
	e := h.count(first)
	for e.last < last && e.words < h.maxWords {
		h.grow(&e, e.last+1)
	}
	return e
}

// eachCover calls f with the cover that begins at each hit, if there is one that is not too long.
func (h *headliner) eachCover(q *Query, f func(first, last int)) error {
	longest := max(10*h.maxWords, 100) * max(h.maxFragments, 1)
	var first, last int
	m := matcher{work: h.work, find: func(operand *Query) (at []Position, isStripped bool) {
		for _, l := range h.lexemes.Find(operand.Text, operand.Prefix) {
			hits := h.byLexeme[l.Text]
			for i, _ := slices.BinarySearch(hits, first); i < len(hits) && hits[i] <= last; i++ {
				at = append(at, positionAt(int(h.pieces[hits[i]].place-h.pieces[first].place)+1, 0))
			}
		}
		return sortPositions(at), false
	}}
	for i := 0; i < len(h.hits) && m.err == nil; i++ {
		first = h.hits[i]
		for _, last = range h.hits[i:] {
			if last-first >= longest || m.err != nil {
				break
			}
			if m.holds(q) {
				f(first, last)
				m.err = cmp.Or(m.err, h.work(min(len(h.pieces), last-first+2*h.maxWords)))
				break
			}
		}
	}
	return m.err
}

// showBestExcerpt shows one excerpt. It prefers one that has a whole cover, then more hits, then a good end.
func (h *headliner) showBestExcerpt(q *Query) error {
	best, bestScore := excerpt{last: -1}, []int(nil)
	err := h.eachCover(q, func(first, last int) {
		e, score := h.fit(first, last), []int{0, 0, 0}
		if score[1] = e.hits; e.last >= last {
			score[0] = 1
		}
		if !h.isPoorEnd(e.last) {
			score[2] = 1
		}
		if slices.Compare(score, bestScore) > 0 {
			best, bestScore = e, score
		}
	})
	h.show(best.first, best.last)
	return err
}

// fit cuts a cover to at most maxWords, or extends it to at least minWords, and looks for good ends.
func (h *headliner) fit(first, last int) excerpt {
	e := h.beginning(first, last)
	if e.words >= h.maxWords {
		for e.words > h.minWords && h.isPoorEnd(e.last) {
			h.dropLast(&e)
		}
		return e
	}
	isDone := func(end int) bool { return e.words >= h.maxWords || e.words >= h.minWords && !h.isPoorEnd(end) }
	for !isDone(e.last) && e.last+1 < len(h.pieces) {
		h.grow(&e, e.last+1)
	}
	for more := e.words < h.minWords; more && e.first > 0; more = !isDone(e.first) {
		h.grow(&e, e.first-1)
	}
	return e
}

// showFragments shows up to maxFragments excerpts that do not overlap. It prefers those with more hits, and
// then shorter ones. Of the parts of covers that begin at one hit, it keeps only the best, to bound the memory.
func (h *headliner) showFragments(q *Query) error {
	compare := func(a, b excerpt) int { return cmp.Or(b.hits-a.hits, a.words-b.words) }
	var candidates []excerpt
	numbers := map[int]int{}
	err := h.eachCover(q, func(first, last int) {
		for first <= last {
			for !h.pieces[first].isHit {
				first++
			}
			e := h.beginning(first, last)
			for !h.pieces[e.last].isHit {
				h.dropLast(&e)
			}
			if n, seen := numbers[first]; !seen {
				numbers[first], candidates = len(candidates), append(candidates, e)
			} else if compare(e, candidates[n]) < 0 {
				candidates[n] = e
			}
			first = e.last + 1
		}
	})
	slices.SortStableFunc(candidates, compare)
	for i, left := 0, h.maxFragments; i < len(candidates) && left > 0 && err == nil; i++ {
		e := candidates[i]
		if !slices.ContainsFunc(h.pieces[e.first:e.last+1], func(p piece) bool { return p.isShown }) {
			e, left = h.widen(e), left-1
			h.show(e.first, e.last)
		}
		err = h.work(e.last - e.first + 1)
	}
	return err
}

// widen puts words on both sides of a fragment, up to maxWords and to the fragments that are shown already.
func (h *headliner) widen(core excerpt) excerpt {
	e := core
	for most := e.words + (h.maxWords-e.words)/2; e.words < most && e.first > 0 && !h.pieces[e.first-1].isShown; {
		h.grow(&e, e.first-1)
	}
	for ; e.first < core.first && h.isPoorEnd(e.first); e.first++ {
		e.words -= h.count(e.first).words
	}
	for e.words < h.maxWords && e.last+1 < len(h.pieces) && !h.pieces[e.last+1].isShown {
		h.grow(&e, e.last+1)
	}
	for e.last > core.last && h.isPoorEnd(e.last) {
		h.dropLast(&e)
	}
	return e
}

func (h *headliner) show(first, last int) {
	for i := first; i <= last; i++ {
		h.pieces[i].isShown = true
	}
}

func (h *headliner) render() string {
	var text strings.Builder
	hasFragment := false
	for i, p := range h.pieces {
		if !p.isShown {
			continue
		}
		if hasFragment && !h.pieces[i-1].isShown {
			text.WriteString(h.fragmentDelimiter)
		}
		switch hasFragment = true; {
		case p.kind == compoundPiece:
		case p.kind == tagPiece && !h.highlightsAll:
			text.WriteByte(' ')
		case p.isHit:
			text.WriteString(h.startSel + p.text + h.stopSel)
		default:
			text.WriteString(p.text)
		}
	}
	return text.String()
}
