package planner

import (
	"encoding/json"
	"fmt"
	"strings"
)

// entry is a named value of a plan that is printed for programs: a text, a figure, a list of
// texts, or a list of nodes.
type entry struct {
	name  string
	value any
}

// figure is a number as it is printed.
type figure string

// entries returns what is told of the node; parent is what it is to the node above, "" for the
// root.
func (b *block) entries(parent string) []entry {
	all := []entry{{"Node Type", b.kind}}
	if parent != "" {
		all = append(all, entry{"Parent Relationship", parent})
	}
	if b.subplan != "" {
		all = append(all, entry{"Subplan Name", b.subplan})
	}
	for i, list := range [][]prop{b.about, b.props} {
		if e := b.estimate; i == 1 && e != nil {
			all = append(all,
				entry{"Startup Cost", figure(fmt.Sprintf("%.2f", e.Startup))}, entry{"Total Cost", figure(fmt.Sprintf("%.2f", e.Total))},
				entry{"Plan Rows", figure(fmt.Sprintf("%.0f", e.Rows))}, entry{"Plan Width", figure(fmt.Sprint(e.Width))})
		}
		for _, p := range list {
			if p.list != nil {
				all = append(all, entry{p.name, p.list})
			} else {
				all = append(all, entry{p.name, p.text})
			}
		}
	}
	if b.ran {
		a := b.actual
		if a == nil {
			a = &Actual{}
		}
		if b.timing {
			all = append(all, entry{"Actual Startup Time", figure(a.milliseconds(a.Startup))}, entry{"Actual Total Time", figure(a.milliseconds(a.Total))})
		}
		all = append(all, entry{"Actual Rows", figure(a.rows())}, entry{"Actual Loops", figure(Figure{Value: float64(a.Loops)}.number())})
		all = append(all, entriesOf(a.Figures)...)
		if len(b.sites) > 0 {
			all = append(all, entry{"Nodes", b.siteEntries()})
		}
	}
	var plans [][]entry
	inputs := 0
	for _, in := range b.in {
		relationship := "InitPlan"
		if b.kind == "Choose" {
			relationship = "Member"
		} else if in.subplan == "" {
			relationship = [...]string{"Outer", "Inner", "Member"}[min(inputs, 2)]
			inputs++
		}
		plans = append(plans, in.entries(relationship))
	}
	if plans != nil {
		all = append(all, entry{"Plans", plans})
	}
	return all
}

func (b *block) siteEntries() (list [][]entry) {
	for _, s := range b.sites {
		site := []entry{{"Node", figure(fmt.Sprint(s.Node))}, {"Rows", figure(fmt.Sprint(s.Rows))}, {"Bytes", figure(fmt.Sprint(s.Bytes))}}
		if b.timing {
			site = append(site, entry{"Time", figure(s.milliseconds())})
		}
		list = append(list, site)
	}
	return list
}

func entriesOf(figures []Figure) []entry {
	var all []entry
	for _, f := range figures {
		if f.Words != "" {
			all = append(all, entry{f.Name, f.Words})
			continue
		}
		all = append(all, entry{f.Name, figure(f.number())})
	}
	return all
}

// layout prints entries as one of PostgreSQL's formats for programs does: see explain.c,
// whose lines and blanks it has.
type layout struct {
	strings.Builder
	depth int
}

// line begins a line with two blanks for each level.
func (l *layout) line(text ...string) {
	if l.Len() > 0 {
		l.WriteByte('\n')
	}
	for range l.depth {
		l.WriteString("  ")
	}
	for _, t := range text {
		l.WriteString(t)
	}
}

// quoted returns a text as JSON and YAML have it.
func quoted(s string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string can be encoded
	return strings.TrimSuffix(b.String(), "\n")
}

// json prints an object.
func (l *layout) json(all []entry) {
	l.WriteString("{")
	l.depth++
	for i, e := range all {
		if i > 0 {
			l.WriteString(",")
		}
		l.line(quoted(e.name), ": ")
		switch v := e.value.(type) {
		case string:
			l.WriteString(quoted(v))
		case figure:
			l.WriteString(string(v))
		case []string:
			for k, s := range v {
				l.WriteString([]string{"[", ", "}[min(k, 1)] + quoted(s))
			}
			l.WriteString("]")
		case []entry:
			l.json(v)
		case [][]entry:
			l.WriteString("[")
			l.depth++
			for k, node := range v {
				if k > 0 {
					l.WriteString(",")
				}
				l.line()
				l.json(node)
			}
			l.depth--
			l.line("]")
		}
	}
	l.depth--
	l.line("}")
}

// yaml prints the entries of a list's item, the first of them behind a dash.
func (l *layout) yaml(all []entry, dash string) {
	for _, e := range all {
		l.line(dash, e.name, ": ")
		if dash != "" {
			l.depth++
			dash = ""
		}
		switch v := e.value.(type) {
		case string:
			l.WriteString(quoted(v))
		case figure:
			l.WriteString(string(v))
		case []string:
			l.depth++
			for _, s := range v {
				l.line("- ", quoted(s))
			}
			l.depth--
		case []entry:
			l.depth++
			l.yaml(v, "")
			l.depth--
		case [][]entry:
			l.depth++
			for _, node := range v {
				depth := l.depth
				l.yaml(node, "- ")
				l.depth = depth
			}
			l.depth--
		}
	}
}

func (l *layout) xml(all []entry) {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#x0d;")
	text := func(tag, s string) {
		l.line("<", tag, ">", escape.Replace(s), "</", tag, ">")
	}
	group := func(tag string, f func()) {
		l.line("<", tag, ">")
		l.depth++
		f()
		l.depth--
		l.line("</", tag, ">")
	}
	for _, e := range all {
		tag := strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.", r) {
				return r
			}
			return '-'
		}, e.name)
		switch v := e.value.(type) {
		case string:
			text(tag, v)
		case figure:
			text(tag, string(v))
		case []string:
			group(tag, func() {
				for _, s := range v {
					text("Item", s)
				}
			})
		case []entry:
			group(tag, func() { l.xml(v) })
		case [][]entry:
			group(tag, func() {
				for _, node := range v {
					group(strings.TrimSuffix(tag, "s"), func() { l.xml(node) })
				}
			})
		}
	}
}

// formatted prints the plan below b in a format for programs; false for no such format.
func (b *block) formatted(format string, summary []Figure) ([]string, bool) {
	all := append([]entry{{"Plan", b.entries("")}}, entriesOf(summary)...)
	l := &layout{}
	switch format {
	case "JSON":
		l.line("[")
		l.depth++
		l.line()
		l.json(all)
		l.depth--
		l.line("]")
	case "YAML":
		l.yaml(all, "- ")
	case "XML":
		l.line(`<explain xmlns="http://www.postgresql.org/2009/explain">`)
		l.depth++
		l.line("<Query>")
		l.depth++
		l.xml(all)
		l.depth--
		l.line("</Query>")
		l.depth--
		l.line("</explain>")
	default:
		return nil, false
	}
	return strings.Split(l.String(), "\n"), true
}
