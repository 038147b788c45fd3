package histories

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// generator expands templates into statements about the objects that exist. A template has:
//
//	{a|b}         one of the alternatives
//	<table>       an object of that kind, the same throughout the statement; <table2> is a second one
//	<table.n>     a part of that table; with a digit, as in <table.n1>, it is the same throughout
//	<table.qualified>  its name with its schema
//	<table.cond>  the macro "cond", in which @ stands for the table
//	<t1.cond>     the same for an alias; @@ stands for the next alias, t2, which a subquery takes
//	<number>      a macro about no object
//	<new.view>    a name for a view, which may be taken
//	[[a~b]]       a for Fasti and b for PostgreSQL; see dialects
//
// A macro may use itself if it has a twin without recursion, such as "cond.leaf" for "cond".
type generator struct {
	random *rand.Rand
	macros map[string]string
	// depth is the number of recursive macros that are being expanded. At maxDepth, their twins stand in.
	depth, maxDepth int
	// prefix begins the names of the history's schemas and roles.
	prefix  string
	objects []*object
	// frozen means that the old buckets of rollups may have outlived their source.
	frozen bool

	// chosen holds the current statement's objects by placeholder.
	chosen map[string]*object
	// incomplete means that the current statement needs an object that does not exist.
	incomplete bool
}

func newGenerator(seed uint64) *generator {
	return &generator{random: rand.New(rand.NewPCG(seed, 0)), macros: macros, prefix: fmt.Sprintf("h%d_", seed)}
}

func oneOf[T any](g *generator, list []T) (item T) {
	if len(list) == 0 {
		g.incomplete = true
		return item
	}
	return list[g.random.IntN(len(list))]
}

// deck returns the templates of one history, each as often as it should be drawn. It leaves some out
// and favours others, so that rare statements meet each other in some histories.
func (g *generator) deck() (templates []string) {
	for _, s := range statements {
		templates = append(templates, slices.Repeat([]string{s.template}, s.weight*oneOf(g, []int{0, 1, 1, 1, 4}))...)
	}
	return templates
}

// statement expands a template. It returns "" if the objects for it do not exist.
func (g *generator) statement(template string) string {
	for range 8 {
		g.chosen, g.incomplete = map[string]*object{}, false
		if sql := g.expand(template); !g.incomplete {
			return strings.Join(strings.Fields(sql), " ")
		}
	}
	return ""
}

var (
	alternatives = regexp.MustCompile(`\{[^{}]*\}`)
	placeholder  = regexp.MustCompile(`<[a-z]+\d?(\.[a-z]+\d?)?>`)
	dialect      = regexp.MustCompile(`\[\[(.*?)~(.*?)\]\]`)
)

// dialects returns the text of a statement for each server.
func dialects(sql string) (fasti, postgres string) {
	return dialect.ReplaceAllString(sql, "$1"), dialect.ReplaceAllString(sql, "$2")
}

func (g *generator) expand(template string) string {
	for alternatives.MatchString(template) {
		template = alternatives.ReplaceAllStringFunc(template, func(s string) string {
			return oneOf(g, strings.Split(s[1:len(s)-1], "|"))
		})
	}
	return placeholder.ReplaceAllStringFunc(template, func(s string) string { return g.fill(s[1 : len(s)-1]) })
}

// fill returns the text of one placeholder.
func (g *generator) fill(key string) string {
	subject, detail, _ := strings.Cut(key, ".")
	switch {
	case key == "prefix":
		return g.prefix
	case subject == "new":
		if g.chosen[key] == nil {
			g.chosen[key] = &object{name: g.expand(strings.ReplaceAll(`{@1|@2|@3|@4|@5|@6|"@ X"}`, "@", detail))}
		}
		return g.chosen[key].name
	case g.macros[key] != "":
		return g.expandMacro(key, subject)
	case g.macros[detail] != "":
		return g.expandMacro(detail, subject)
	}
	o := g.choose(subject, subject, g.objects)
	switch detail {
	case "":
		if o.visible && g.random.IntN(3) > 0 {
			return o.name
		}
		return o.qualified()
	case "qualified":
		return o.qualified()
	case "label":
		if o.kind() != "enum" {
			o = g.choose(subject+".e1", "e", o.parts)
		}
		return "'" + oneOf(g, o.labels) + "'"
	case "rows":
		return g.rows(o)
	case "comparable":
		if g.frozen {
			return g.fill(subject + ".recent")
		}
		return "true"
	}
	if withoutDigit(detail) == detail {
		delete(g.chosen, key)
	}
	return g.choose(key, detail, o.parts).name
}

// expandMacro returns the text of a macro about a subject.
func (g *generator) expandMacro(name, subject string) string {
	template := g.macros[name]
	if leaf, isRecursive := g.macros[name+".leaf"]; isRecursive {
		if g.depth >= g.maxDepth {
			template = leaf
		}
		g.depth++
		defer func() { g.depth-- }()
	}
	next := subject[:len(subject)-1] + string(subject[len(subject)-1]+1)
	return g.expand(strings.NewReplacer("@@", next, "@", subject).Replace(template))
}

func withoutDigit(s string) string { return strings.TrimRight(s, "0123456789") }

// choose returns the object for a placeholder, and picks it from candidates on the first call.
func (g *generator) choose(key, kind string, candidates []*object) *object {
	if g.chosen[key] == nil {
		g.chosen[key] = oneOf(g, ofKind(candidates, withoutDigit(kind)))
	}
	if g.chosen[key] == nil {
		return &object{}
	}
	return g.chosen[key]
}

func ofKind(objects []*object, kind string) []*object {
	return slices.DeleteFunc(slices.Clone(objects), func(o *object) bool {
		return o.kind() != kind && !slices.Contains(families[kind], o.kind())
	})
}

// rows returns the column list and the VALUES of an INSERT. Some columns get their defaults.
func (g *generator) rows(relation *object) string {
	var names, values []string
	for _, column := range relation.parts {
		kind := column.kind()
		value := map[string]string{"id": "{1|2|3|}<number>", "ts": "<time>", "at": "<time>", "n": "{<number>|<number>|<number>|NULL}", "s": "<text>"}[kind]
		if len(column.labels) > 0 {
			value = "'{" + strings.Join(column.labels, "|") + "}'"
		}
		if value != "" && (kind == "id" || kind == "ts" || kind == "at" || g.random.IntN(5) > 0) {
			names, values = append(names, column.name), append(values, value)
		}
	}
	g.incomplete = g.incomplete || len(names) == 0
	row := "(" + strings.Join(values, ", ") + ")"
	return "(" + strings.Join(names, ", ") + ") VALUES " + g.expand(row+strings.Repeat(", "+row, g.random.IntN(3)))
}
