package text

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/regex"
)

// The functions regexp_* with a start, a number of a match, options and a number
// of a group, and those that give arrays or rows, after regexp.c of PostgreSQL 15.

// regexRole is what an argument of a regexp function says.
type regexRole uint8

const (
	roleText regexRole = iota
	rolePattern
	roleReplacement
	roleStart
	roleNth
	roleEnd
	roleFlags
	roleGroup
)

var (
	matchRoles  = []regexRole{roleText, rolePattern, roleFlags}
	countRoles  = []regexRole{roleText, rolePattern, roleStart, roleFlags}
	instrRoles  = []regexRole{roleText, rolePattern, roleStart, roleNth, roleEnd, roleFlags, roleGroup}
	substrRoles = []regexRole{roleText, rolePattern, roleStart, roleNth, roleFlags, roleGroup}
	rangeRoles  = []regexRole{roleText, rolePattern, roleReplacement, roleStart, roleNth, roleFlags}
	flagRoles   = []regexRole{roleText, rolePattern, roleReplacement, roleFlags}
)

// regexCall are the arguments of one call of a regexp function.
type regexCall struct {
	text, replacement []byte
	from              int // where the search starts, in bytes; beyond the text: nowhere
	nth               int // -1: not given
	end               bool
	group             int
	memo              *regexMemo
	env               *kernel.Env
}

// regexReader reads the arguments of a regexp function whose name and roles it knows.
type regexReader struct {
	name   string
	roles  []regexRole
	global bool // takes the option g
	memo   regexMemo
}

// read reads the arguments of row i and compiles the pattern.
func (r *regexReader) read(e *kernel.Env, args []*vector.Vector, i int) (c regexCall, err error) {
	c.env, c.nth = e, -1
	var pattern, flags []byte
	start := 1
	for k, a := range args {
		role := r.roles[k]
		switch role {
		case roleText:
			c.text = a.Bytes(i)
		case rolePattern:
			pattern = a.Bytes(i)
		case roleReplacement:
			c.replacement = a.Bytes(i)
		case roleFlags:
			flags = a.Bytes(i)
		default:
			n := int(a.Int(i))
			name, least := "start", 1
			switch role {
			case roleStart:
				start = n
			case roleNth:
				name, c.nth = "n", n
				if r.roles[2] == roleReplacement {
					least = 0
				}
			case roleEnd:
				name, least, c.end = "endoption", 0, n == 1
			case roleGroup:
				name, least, c.group = "subexpr", 0, n
			}
			if n < least || role == roleEnd && n > 1 {
				return c, sqlerr.New(sqlerr.InvalidParameterValue, `invalid value for parameter "%s": %d`, name, n)
			}
		}
	}
	if r.roles[2] == roleReplacement && len(args) == 4 && len(flags) > 0 && flags[0]-'0' <= 9 && r.roles[3] == roleFlags {
		return c, regex.InvalidFlag(flags[:1]).
			WithHint("If you meant to use regexp_replace() with a start parameter, cast the fourth argument to integer explicitly.")
	}
	if _, err = r.memo.get(e, pattern, flags, false, true); err != nil {
		return c, err
	}
	if r.memo.flags.Global && !r.global {
		err := sqlerr.New(sqlerr.InvalidParameterValue, `%s() does not support the "global" option`, r.name)
		if r.name == "regexp_match" {
			err = err.WithHint("Use the regexp_matches function instead.")
		}
		return c, err
	}
	c.memo = &r.memo
	if c.from = 0; start > 1 {
		if c.from = skipRunes(c.text, start-1); c.from == len(c.text) && runeCount(c.text) < start-1 {
			c.from++
		}
	}
	return c, nil
}

// matchWork is what a search costs beside the bytes that it reads, as work.
const matchWork = 64

// each calls f for the matches one after the other until it returns false or an error. A
// match is as regexp.FindSubmatchIndex gives it.
func (c *regexCall) each(f func(m []int) (more bool, err error)) error {
	for from := c.from; from <= len(c.text); {
		m, err := c.memo.re.Find(c.text, from)
		if m == nil || err != nil {
			return err
		}
		if more, err := f(m); !more || err != nil {
			return err
		}
		if err := c.env.Work(m[1] - from + matchWork); err != nil {
			return err
		}
		if from = m[1]; m[0] == m[1] {
			if from == len(c.text) {
				return nil
			}
			from += kernel.RuneLen(c.text[from:])
		}
	}
	return nil
}

// match returns the n-th match, nil when there is none.
func (c *regexCall) match(n int) (found []int, err error) {
	err = c.each(func(m []int) (bool, error) {
		if n--; n == 0 {
			found = m
		}
		return n > 0, nil
	})
	return found, err
}

// part returns the piece of the match that the call asks for, ok false for none.
func (c *regexCall) part() (from, to int, ok bool, err error) {
	m, err := c.match(max(c.nth, 1))
	k := 2 * c.group
	if len(m) == 2 && c.group == 1 {
		k = 0 // without groups the whole is the first
	}
	if k < len(m) && m[k] >= 0 {
		return m[k], m[k+1], true, err
	}
	return 0, 0, false, err
}

func regexEntries() kernel.Table {
	reader := func(roles []regexRole, global bool, f func(c *regexCall, out *vector.Vector, i, n int) error) func(kernel.Site) kernel.Func {
		return func(s kernel.Site) kernel.Func {
			r := regexReader{name: s.Sig.Name, roles: roles, global: global}
			return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
				for _, i := range rows.Selection() {
					c, err := r.read(e, args, int(i))
					if err == nil {
						err = f(&c, out, int(i), rows.N)
					}
					if err != nil {
						return err
					}
				}
				return nil
			}
		}
	}
	t := kernel.Table{
		"regexp_like(text,text)":              kernel.Bound(reader(matchRoles, false, regexLike)),
		"regexp_like(text,text,text)":         kernel.Bound(reader(matchRoles, false, regexLike)),
		"regexp_replace(text,text,text)":      kernel.Bound(reader(flagRoles, true, regexReplace)),
		"regexp_replace(text,text,text,text)": kernel.Bound(reader(flagRoles, true, regexReplace)),
		"substring(text,text,text)":           kernel.Bound(bindSimilarPart),
	}
	// several adds a function with every number of arguments from least on.
	several := func(name string, roles []regexRole, least int, f func(kernel.Site) kernel.Func) {
		for n := least; n <= len(roles); n++ {
			args := make([]types.ID, n)
			for k := range args {
				args[k] = types.Int4
				if r := roles[k]; r <= roleReplacement || r == roleFlags {
					args[k] = types.Text
				}
			}
			t[function.MakeID(name, args, false)] = kernel.Bound(f)
		}
	}
	several("regexp_count", countRoles, 2, reader(countRoles, false, regexCount))
	several("regexp_instr", instrRoles, 2, reader(instrRoles, false, regexInstr))
	several("regexp_substr", substrRoles, 2, reader(substrRoles, false, regexSubstr))
	several("regexp_replace", rangeRoles, 4, reader(rangeRoles, true, regexReplace))
	several("regexp_match", matchRoles, 2, bindRegexMatch)
	several("regexp_split_to_array", matchRoles, 2, bindRegexSplit)
	return t
}

func regexLike(c *regexCall, out *vector.Vector, i, _ int) error {
	found, err := c.memo.re.Match(c.text)
	kernel.SetBit(out, i, found)
	return err
}

func regexCount(c *regexCall, out *vector.Vector, i, _ int) error {
	n := int32(0)
	err := c.each(func([]int) (bool, error) { n++; return true, nil })
	out.I32[i] = n
	return err
}

func regexInstr(c *regexCall, out *vector.Vector, i, _ int) error {
	from, to, ok, err := c.part()
	if c.end {
		from = to
	}
	if out.I32[i] = 0; ok {
		out.I32[i] = int32(runeCount(c.text[:from])) + 1
	}
	return err
}

func regexSubstr(c *regexCall, out *vector.Vector, i, n int) error {
	from, to, ok, err := c.part()
	if !ok {
		kernel.SetNull(out, i, n)
		return err
	}
	at := len(out.Arena)
	out.Arena = append(out.Arena, c.text[from:to]...)
	kernel.EndValue(out, i, at)
	return nil
}

// regexReplace replaces one match, or all with the option g, or the n-th; the
// 0th are all.
func regexReplace(c *regexCall, out *vector.Vector, i, _ int) error {
	nth := 1
	if c.memo.flags.Global {
		nth = 0
	}
	if c.nth >= 0 {
		nth = c.nth
	}
	at, end, k := len(out.Arena), 0, 0
	err := c.each(func(m []int) (bool, error) {
		if k++; nth > 0 && k < nth {
			return true, nil
		}
		out.Arena = append(out.Arena, c.text[end:m[0]]...)
		out.Arena = appendReplacement(out.Arena, c.text, c.replacement, m)
		end = m[1]
		return nth == 0, c.env.CheckSize(out, at)
	})
	out.Arena = append(out.Arena, c.text[end:]...)
	kernel.EndValue(out, i, at)
	return err
}

// appendMatch gives the groups of a match, or the whole where the pattern has none.
func appendMatch(to *nested.Builder, s []byte, m []int) {
	to.Reset(vector.Bytes)
	if len(m) > 2 {
		m = m[2:]
	}
	for k := 0; k < len(m); k += 2 {
		if m[k] < 0 {
			to.Append(vector.NullDatum)
		} else {
			to.Append(vector.StringDatum(kernel.StringView(s[m[k]:m[k+1]])))
		}
	}
}

// bindRegexMatch is regexp_match.
func bindRegexMatch(s kernel.Site) kernel.Func {
	r := regexReader{name: s.Sig.Name, roles: matchRoles}
	var to nested.Builder
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			c, err := r.read(e, args, int(i))
			if err != nil {
				return err
			}
			m, err := c.match(1)
			if err != nil {
				return err
			}
			if m == nil {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			appendMatch(&to, c.text, m)
			kernel.PutArray(out, int(i), &to)
		}
		return nil
	}
}

// split calls put for the pieces of the text between matches. An empty match at
// the end, or behind another match, separates nothing.
func (c *regexCall) split(put func(piece []byte) error) error {
	last, end := 0, 0
	err := c.each(func(m []int) (more bool, err error) {
		if m[0] < len(c.text) && m[1] > last {
			err = put(c.text[end:m[0]])
			end = m[1]
		}
		last = m[1]
		return true, err
	})
	if err != nil {
		return err
	}
	return put(c.text[end:])
}

// bindRegexSplit is regexp_split_to_array.
func bindRegexSplit(s kernel.Site) kernel.Func {
	r := regexReader{name: s.Sig.Name, roles: matchRoles}
	var to nested.Builder
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			c, err := r.read(e, args, int(i))
			if err != nil {
				return err
			}
			e.StartArray(&to, vector.Bytes)
			err = c.split(func(piece []byte) error {
				to.Append(vector.StringDatum(kernel.StringView(piece)))
				return nil
			})
			if err != nil {
				return err
			}
			kernel.PutArray(out, int(i), &to)
		}
		return nil
	}
}

// SetEntries returns the set-returning functions over text.
func SetEntries() kernel.SetTable {
	return kernel.SetTable{
		"regexp_matches(text,text)":             kernel.PerRow(regexMatches),
		"regexp_matches(text,text,text)":        kernel.PerRow(regexMatches),
		"regexp_split_to_table(text,text)":      kernel.PerRow(regexSplitRows),
		"regexp_split_to_table(text,text,text)": kernel.PerRow(regexSplitRows),
	}
}

type appendRows = func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error

// regexMatches is regexp_matches: a row for the match, or with g for each.
func regexMatches(s kernel.SetSite) appendRows {
	r := regexReader{name: s.Sig.Name, roles: matchRoles, global: true}
	var to nested.Builder
	var datum [1]vector.Datum
	var buf []byte
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		c, err := r.read(e, args, row)
		if err != nil {
			return err
		}
		return c.each(func(m []int) (bool, error) {
			appendMatch(&to, c.text, m)
			buf = to.AppendTo(buf[:0])
			datum[0] = vector.StringDatum(kernel.StringView(buf))
			return c.memo.flags.Global, e.AppendRow(out, datum[:])
		})
	}
}

func regexSplitRows(s kernel.SetSite) appendRows {
	r := regexReader{name: s.Sig.Name, roles: matchRoles}
	var datum [1]vector.Datum
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		c, err := r.read(e, args, row)
		if err != nil {
			return err
		}
		return c.split(func(piece []byte) error {
			datum[0] = vector.StringDatum(kernel.StringView(piece))
			return e.AppendRow(out, datum[:])
		})
	}
}

// bindSimilarPart is substring(text similar pattern escape e): the part between
// the separators of the pattern.
func bindSimilarPart(kernel.Site) kernel.Func {
	memo := new(regexMemo)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			esc := args[2].Bytes(i)
			if err := checkEscape(esc); err != nil {
				return err
			}
			var err error
			if e.Buf, err = appendSimilar(e, e.Buf[:0], args[1].Bytes(i), esc); err != nil {
				return err
			}
			re, err := memo.get(e, e.Buf, nil, false, false)
			if err != nil {
				return err
			}
			s := args[0].Bytes(i)
			m, err := re.Find(s, 0)
			if err != nil {
				return err
			}
			k := 0
			if len(m) > 2 {
				k = 2
			}
			if m == nil || m[k] < 0 {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			at := len(out.Arena)
			out.Arena = append(out.Arena, s[m[k]:m[k+1]]...)
			kernel.EndValue(out, i, at)
		}
		return nil
	}
}
