package trigram

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/base/unicode15"
)

// BytesPerByte bounds the memory that the functions of this package need for each byte of text.
const BytesPerByte = 48

// trigram has three characters of 21 bits each, the first one in the highest bits.
type trigram uint64

const (
	runeBits = 21
	runeMask = 1<<runeBits - 1
)

// A word's first trigram has a space in the middle, and its last one has a space at the end.
func (t trigram) startsWord() bool { return t>>runeBits&runeMask == ' ' }
func (t trigram) endsWord() bool   { return t&runeMask == ' ' }

// sequence returns the trigrams of a text in their order.
func sequence(text string) (all []trigram) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode15.IsLetterOrDigit(r) }) {
		t := trigram(' '<<runeBits | ' ')
		for _, r := range word + " " {
			t = t<<runeBits&(1<<(3*runeBits)-1) | trigram(unicode15.ToLower(r))
			all = append(all, t)
		}
	}
	return all
}

// set returns the different trigrams of a text in ascending order.
func set(text string) []trigram {
	all := sequence(text)
	slices.Sort(all)
	return slices.Compact(all)
}

// Show returns the different trigrams of a text in ascending order.
func Show(text string) (shown []string) {
	for _, t := range set(text) {
		shown = append(shown, string([]rune{rune(t >> (2 * runeBits)), rune(t >> runeBits & runeMask), rune(t & runeMask)}))
	}
	return shown
}

// ratio returns the similarity of two sets, from their sizes and the size of their intersection.
func ratio(common, a, b int) float32 {
	if common == 0 {
		return 0
	}
	return float32(common) / float32(a+b-common)
}

// Similarity returns a number between 0, for texts without a common trigram, and 1.
func Similarity(a, b string) float32 {
	first, second, common := set(a), set(b), 0
	for _, t := range first {
		if _, found := slices.BinarySearch(second, t); found {
			common++
		}
	}
	return ratio(common, len(first), len(second))
}

// WordSimilarity returns the greatest similarity of pattern and a stretch of text. With wholeWords,
// the stretch must begin and end with a word. work is told of the steps taken, and its error ends the search.
//
// Like pg_trgm, it makes one pass in which the start of the stretch only moves forward.
func WordSimilarity(pattern, text string, wholeWords bool, work func(steps int) error) (best float32, err error) {
	wanted, all := set(pattern), sequence(text)
	count := func(t trigram) int {
		if _, found := slices.BinarySearch(wanted, t); found {
			return 1
		}
		return 0
	}
	last := map[trigram]int{} // the last index of each trigram in the stretch all[start:end+1]
	start, common := 0, 0
	for end, t := range all {
		if !wholeWords && common == 0 && count(t) == 0 {
			start = end + 1
			continue
		}
		if _, seen := last[t]; !seen {
			common += count(t)
		}
		if last[t] = end; wholeWords && !t.endsWord() || !wholeWords && count(t) == 0 {
			continue
		}
		if err := work(end - start + 1); err != nil {
			return 0, err
		}
		// Find the best start for this end.
		from, similarity := start, ratio(common, len(wanted), len(last))
		for i, shared, size := start, common, len(last); i <= end; i++ {
			if s := ratio(shared, len(wanted), size); s > similarity && (!wholeWords || all[i].startsWord()) {
				start, common, similarity = i, shared, s
			}
			if last[all[i]] == i {
				shared, size = shared-count(all[i]), size-1
			}
		}
		for i := from; i < start; i++ {
			if last[all[i]] == i {
				delete(last, all[i])
			}
		}
		best = max(best, similarity)
	}
	return best, nil
}
