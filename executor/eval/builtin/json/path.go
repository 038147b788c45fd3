package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
	"github.com/dejaq/fasti/sql/value/json/path"
	"github.com/dejaq/fasti/sql/value/regex"
)

// jsonPaths runs paths over the rows of one step. It remembers the last path,
// which is constant nearly always, and the regular expressions.
type jsonPaths struct {
	progress json.Progress
	text     string
	path     *path.Path
	regex    map[regexKey]*regex.Regexp
	env      path.Env
	e        *kernel.Env
}

type regexKey struct {
	pattern string
	flags   path.Flags
}

// regexesMax bounds the patterns that a step remembers.
const regexesMax = 64

// newJSONPaths returns what runs the paths of one step; zoned allows what asks for
// the time zone of the session.
func newJSONPaths(zoned bool) *jsonPaths {
	p := &jsonPaths{regex: map[regexKey]*regex.Regexp{}}
	p.env = path.Env{
		Match: p.match,
		Double: func(text []byte) (float64, bool) {
			f, err := value.ParseFloat(types.Of(types.Float8), string(text))
			return f, err == nil
		},
		Zoned: zoned,
	}
	return p
}

// match finds a pattern of like_regex.
func (p *jsonPaths) match(pattern string, f path.Flags, s []byte) (bool, error) {
	key := regexKey{pattern, f}
	re := p.regex[key]
	if re == nil {
		var err error
		if re, err = f.Compile(pattern); err != nil {
			return false, err
		}
		if len(p.regex) == regexesMax {
			clear(p.regex)
		}
		p.regex[key] = re
	}
	re.Reset(p.e)
	return re.Match(s)
}

// prepare sets the path, the variables and the statement's settings.
func (p *jsonPaths) prepare(e *kernel.Env, text []byte, vars json.Value, silent bool) error {
	if p.path == nil || p.text != kernel.StringView(text) {
		parsed, err := path.Parse(string(text))
		if err != nil {
			return err
		}
		p.text, p.path = string(text), parsed
	}
	p.e, p.env.Vars, p.env.Silent = e, vars, silent
	p.env.UTC = func(local int64) int64 { return e.SessionZone().ToUTC(local) }
	if e.Q != nil {
		p.env.Check, p.progress = e.Q.Check, e.Values.Progress
	}
	return nil
}

// bindJSONPath binds a function over (jsonb, jsonpath) or (jsonb, jsonpath,
// jsonb, bool); one runs the path over one value and sets row i.
func bindJSONPath(zoned bool, one func(p *jsonPaths, v json.Value, out *vector.Vector, i, n int) error) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		p := newJSONPaths(zoned)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			x, paths := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
			for _, i := range rows.Selection() {
				var vars json.Value
				silent := true // of the operators
				if len(args) == 4 {
					vars, silent = args[2].Bytes(int(i)), args[3].Bool(int(i))
				}
				if err := p.prepare(e, paths.Get(int(i)), vars, silent); err != nil {
					return err
				}
				if err := one(p, x.Get(int(i)), out, int(i), rows.N); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func jsonPathExists(p *jsonPaths, v json.Value, out *vector.Vector, i, n int) error {
	found, known, err := p.path.Exists(&p.env, v)
	if err == nil && !known {
		kernel.SetNull(out, i, n)
	}
	kernel.SetBit(out, i, found && known)
	return err
}

func jsonPathMatch(p *jsonPaths, v json.Value, out *vector.Vector, i, n int) error {
	is, null, err := p.path.Match(&p.env, v)
	if err == nil && null {
		kernel.SetNull(out, i, n)
	}
	kernel.SetBit(out, i, is && !null)
	return err
}

func jsonPathQueryFirst(p *jsonPaths, v json.Value, out *vector.Vector, i, n int) error {
	all, err := p.path.Query(&p.env, v)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		kernel.SetNull(out, i, n)
		return nil
	}
	var b json.Builder
	b.Value(all[0])
	return putJSONB(out, i, &b)
}

func jsonPathQueryArray(p *jsonPaths, v json.Value, out *vector.Vector, i, _ int) error {
	all, err := p.path.Query(&p.env, v)
	if err != nil {
		return err
	}
	b := json.Builder{Progress: p.progress}
	b.BeginArray()
	for i := 0; i < len(all) && b.Err() == nil; i++ {
		b.Value(all[i])
	}
	b.End()
	return putJSONB(out, i, &b)
}
