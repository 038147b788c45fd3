package syscat

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// The rows of pg_language that user-defined functions have. PL/pgSQL has the OID of a built-in
// object, so that pg_dump does not try to create it.
const (
	oidLanguageInternal = 12
	oidLanguageSQL      = 14
	oidLanguagePLpgSQL  = 9020
)

const procedureColumns = "oid proname pronamespace proowner prolang procost prorows provariadic prokind prosecdef proleakproof proisstrict " +
	"proretset provolatile proparallel pronargs pronargdefaults prorettype proargtypes proallargtypes proargmodes proargnames " +
	"proargdefaults prosrc prosqlbody proconfig proacl"

func (r *Reader) languageRows(e *emitter) error {
	e.add(oidLanguagePLpgSQL, "plpgsql", oidBootstrapRole, true, true)
	return nil
}

// procedureRows has the user-defined functions, procedures and aggregates.
func (r *Reader) procedureRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.FunctionObject) {
		f := o.Function
		var inputs, all []int
		var modes, names, defaultTexts []string
		variadic := uint32(0)
		for _, p := range f.Params {
			all, modes, names = append(all, int(p.Type.OID())), append(modes, string(p.Mode)), append(names, p.Name)
			if p.Mode.IsInput() {
				inputs = append(inputs, int(p.Type.OID()))
			}
			if p.Default != "" {
				defaultTexts = append(defaultTexts, p.Default)
			}
			if p.Mode == schema.ParamVariadic {
				variadic = function.VariadicElement(p.Type).OID()
			}
		}
		language, kind, source, standardBody := oidLanguageSQL, "f", f.Body, ""
		if f.Language == "plpgsql" {
			language = oidLanguagePLpgSQL
		}
		if f.Procedure {
			kind = "p"
		}
		if f.Aggregate != nil {
			language, kind, source = oidLanguageInternal, "a", "aggregate_dummy"
		}
		if f.Standard {
			source, standardBody = "", f.Body
		}
		hasModes := slices.ContainsFunc(modes, func(mode string) bool { return mode != "i" })
		e.add(uint32(o.ID), o.Name, r.namespaceOID(o.Namespace), owner(o.Owner), language,
			vector.FloatDatum(float64(f.Cost)), vector.FloatDatum(float64(f.Rows)), variadic, kind, f.SecurityDefiner, f.Leakproof, f.Strict,
			f.ReturnsSet, string(f.Volatility), string(f.Parallel), len(inputs), len(defaultTexts), f.Result.OID(), inputs,
			valueIf(hasModes, all), valueIf(hasModes, modes), valueIf(strings.Join(names, "") != "", names),
			textOrNil(strings.Join(defaultTexts, ", ")), source, textOrNil(standardBody), valueIf(len(f.Settings) > 0, shownSettings(f.Settings)), r.acl(o.ACL))
	}
	return nil
}

const aggregateColumns = "aggfnoid aggkind aggtransfn aggfinalfn aggfinalextra aggfinalmodify aggmfinalmodify aggtranstype agginitval"

func (r *Reader) aggregateRows(e *emitter) error {
	// A dump shows only the name of a function, so any overload of a built-in one serves.
	oidOf := func(f schema.SupportFunction) uint32 {
		if rows := r.findText("pg_proc", "proname", f.Builtin); f.Builtin != "" && len(rows) > 0 {
			return rows[0].oid("oid")
		}
		return uint32(f.ID)
	}
	for _, o := range r.view.Objects(schema.FunctionObject) {
		if a := o.Function.Aggregate; a != nil {
			e.add(uint32(o.ID), "n", oidOf(a.Transition), oidOf(a.Final), a.FinalExtra, "r", "r", a.State.OID(), valueIf(a.HasInitial, a.Initial))
		}
	}
	return nil
}

// valueIf returns v, or NULL unless present.
func valueIf(present bool, v any) any {
	if !present {
		return nil
	}
	return v
}

func (r *Reader) routineDescriptions(e *emitter) {
	for _, o := range r.view.Objects(schema.FunctionObject) {
		if o.Comment != "" {
			e.add(uint32(o.ID), r.catalogOID("pg_proc"), 0, o.Comment)
		}
	}
}

// routineDependencies adds the rows of pg_depend for what functions need and for what calls them.
// pg_dump orders its output by them.
func (r *Reader) routineDependencies(e *emitter) {
	procedures := r.catalogOID("pg_proc")
	for _, o := range r.view.Objects(schema.FunctionObject) {
		needs := func(catalog string, oid uint32) {
			e.add(procedures, uint32(o.ID), 0, r.catalogOID(catalog), oid, 0, "n")
		}
		needs("pg_namespace", r.namespaceOID(o.Namespace))
		for _, oid := range r.constraintsOfBody(o) {
			needs("pg_constraint", oid)
		}
		o.Function.EachType(func(t *types.Type) {
			if t.OID() >= firstUserOID {
				needs("pg_type", t.OID())
			}
		})
		for _, d := range r.dependenciesOfFunction(o) {
			e.add(procedures, uint32(o.ID), 0, r.catalogOID(r.catalogOf(d.ID)), uint32(d.ID), int(d.Column), "n")
		}
	}
	// Other rows cover the sequences of defaults, and all but the functions of views.
	calls := func(catalog string, oid uint32, depends []schema.Dependency) {
		for _, d := range depends {
			on, class := r.view.ObjectByID(d.ID), r.catalogOf(d.ID)
			isCovered := catalog == "pg_rewrite" && class != "pg_proc" || catalog == "pg_attrdef" && on != nil && on.Sequence != nil
			if !isCovered {
				e.add(r.catalogOID(catalog), oid, 0, r.catalogOID(class), uint32(d.ID), 0, "n")
			}
		}
	}
	for _, t := range r.userTables() {
		for _, c := range t.Columns {
			calls("pg_attrdef", derived(tableOID(t), partDefault, int(c.ID)), c.Depends)
		}
		for i, c := range t.Checks {
			calls("pg_constraint", derived(tableOID(t), partConstraint, i+1), c.Depends)
		}
		for i := range t.Indexes {
			calls("pg_class", uint32(t.Indexes[i].ID), t.Indexes[i].Depends)
		}
	}
	for _, o := range bind.StoredQueries(r.view) {
		calls("pg_rewrite", derived(uint32(o.ID), partRule, 0), o.Depends)
	}
}

// catalogOf returns the system catalog that lists an object on which stored SQL depends.
func (r *Reader) catalogOf(id schema.ObjectID) string {
	switch o := r.view.ObjectByID(id); {
	case o == nil || o.Kind.Relation():
		return "pg_class"
	case o.Function != nil:
		return "pg_proc"
	case o.Kind == schema.NamespaceObject:
		return "pg_namespace"
	}
	return "pg_type"
}

// shownCalls removes the schema from the calls in a stored text where the search path finds the function.
func (r *Reader) shownCalls(text string) string {
	if len(r.view.Objects(schema.FunctionObject)) == 0 {
		return text
	}
	var b strings.Builder
	done := 0
	for c := lex.Open(text); !c.Is(lex.EOF) && !c.Is(lex.Bad); c.Next() {
		if c.Ahead(1).Kind != lex.Dot || c.Ahead(3).Kind != lex.LParen {
			continue
		}
		// The text does not say which overload it means, so all of them must be visible. A built-in
		// function of that name would take precedence when the text is read again.
		list := r.view.Functions(c.Tok().Text, c.Ahead(2).Text)
		hidden := func(o *schema.Object) bool { visible, _ := r.visible(classProc, uint32(o.ID)); return !visible }
		if len(list) > 0 && !slices.ContainsFunc(list, hidden) && len(r.named(classProc, pgCatalog, list[0].Name)) == 0 {
			b.WriteString(text[done:c.Pos()])
			done = int(c.Ahead(2).Pos)
		}
	}
	return b.String() + text[done:]
}

// standardBody is pg_get_function_sqlbody.
func (c *call) standardBody() (vector.Datum, error) {
	if o := c.view.ObjectByID(schema.ObjectID(c.oid(0))); o != nil && o.Function != nil && o.Function.Standard {
		return vector.StringDatum(c.shownBody(o)), nil
	}
	return vector.NullDatum, nil
}

// argumentDefault is pg_get_function_arg_default. Its second argument counts all parameters from 1.
func (c *call) argumentDefault() (vector.Datum, error) {
	o, n := c.view.ObjectByID(schema.ObjectID(c.oid(0))), int(c.number(1))
	if o == nil || o.Function == nil || n < 1 || n > len(o.Function.Params) || o.Function.Params[n-1].Default == "" {
		return vector.NullDatum, nil
	}
	return vector.StringDatum(c.shown(o.Function.Params[n-1].Default)), nil
}

// settingClause returns a line of pg_get_functiondef for an element of proconfig.
func settingClause(setting string) string {
	name, text, _ := strings.Cut(setting, "=")
	values := []string{format.String(text)}
	if name == "search_path" {
		values = nil
		for schemaName := range strings.SplitSeq(text, ",") {
			values = append(values, format.String(resolve.Identifier(schemaName)))
		}
	}
	return " SET " + quote(name) + " TO " + strings.Join(values, ", ") + "\n"
}
