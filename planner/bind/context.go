package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// textContext says what is being bound. Together with the Resolver, it decides what names mean and whose
// privileges apply. Only the constructors in this file set either, each on a new Binder, so nothing has to
// be restored when a text ends.
type textContext struct {
	ownText
	// body is the function around the text, and defining the one that the statement creates or replaces.
	body     *routineBody
	defining *schema.Object
	// around is the data-modifying statement in WITH around the text, and locking belongs to its FROM clause.
	around  *cteScope
	locking *locking
	// definesQuery is set for the query of a new view or policy, which reads no rows.
	definesQuery bool
	// activePolicies are the tables whose policies with subqueries enclose the text.
	activePolicies []schema.TableID
	// reached, unless nil, collects the user-defined functions that are resolved.
	reached *[]UsedFunction
	// described, unless nil, collects the bodies that are inlined; see CheckStoredCalls.
	described *strings.Builder
	// inRollup is set within the query of a continuous aggregate, whose results are stored. rollupBounds
	// are the first and last time for which it is bound, or nil.
	inRollup     bool
	rollupBounds []expr.Expr
	// analyzingRollup binds a continuous aggregate as its table of stored rows. dumpedRollup says that
	// the one being analyzed comes from a dump.
	analyzingRollup, dumpedRollup bool
}

// ownText is the part of a context that stored SQL never inherits from the text that uses it.
type ownText struct {
	refusesParams bool
	// viewing is set for a text that stores the IDs of the relations that it names.
	viewing *viewing
	// naming, unless nil, collects what an analyzed text names.
	naming *naming
	// collated collects the expressions with a COLLATE clause inside COLLATION FOR.
	collated *[]collated
	// literals, unless nil, collects the untyped literals of a new text by position, so that they get types.
	// With castless, that text does not spell out the casts that operators and functions imply.
	literals map[int]*ast.Const
	castless bool
}

// derive returns a copy of b for a constructor to change.
func (b *Binder) derive() *Binder {
	return &Binder{new(*b.Resolver), b.textContext, b.statementState}
}

// inText returns the Binder of a stored text, such as a default or a check.
func (b *Binder) inText(text stored.Text) *Binder {
	in := b.derive()
	in.Stored, in.ownText = text.Scope(), ownText{}
	if text.Refs != nil {
		in.viewing = &viewing{refs: *text.Refs}
	}
	if b.body != nil { // the text must not see the function's parameters
		in.body = &routineBody{derived: b.body.derived, outer: b.body}
	}
	return in
}

// asViewRole returns a Binder that uses relations on behalf of a view.
func (b *Binder) asViewRole(o *schema.Object) *Binder {
	in := b.derive()
	in.ViewOwner = ViewRole(o)
	return in
}

// inView returns the Binder of a view's query.
func (b *Binder) inView(o *schema.Object) *Binder { return b.inText(stored.OfView(o)).asViewRole(o) }

// inRefresh returns the Binder of a statement that contains the query of a materialized view, with these refs.
func (b *Binder) inRefresh(t *schema.Table, owner schema.ObjectID, refs []schema.ViewRef) *Binder {
	in := b.inText(stored.OfView(AsView(t)))
	in.viewing, in.ViewOwner, in.Refreshing = &viewing{refs: refs}, owner, t.ID
	// The body of an inlined function has no ViewOwner, so its policies follow the current role.
	in.Options.SessionUser = cmp.Or(b.Options.SessionUser, b.Options.User)
	if role := b.View().ObjectByID(owner); role != nil {
		in.Options.User = role.Name
	}
	// A role that only has MAINTAIN must not choose what the names in the owner's functions mean.
	if !privilege.Owns(b.View(), b.User(), owner) {
		in.Options.Temporary = resolve.Temporary{}
		in.Options.SearchPath = in.UsablePath([]string{"$user", "public"})
	}
	return in
}

// inPolicy returns the Binder of a policy's condition. Its subqueries have the privileges of the restricted role.
func (b *Binder) inPolicy(t *schema.Table, c *schema.RowCondition, role schema.ObjectID, hasQuery bool) *Binder {
	in := b.inText(stored.OfPolicy(t, c))
	in.ViewOwner, in.locking, in.body, in.Options.Variables = role, nil, nil, nil
	if hasQuery {
		in.activePolicies = append(slices.Clip(b.activePolicies), t.ID)
	}
	return in
}

// inBody returns the Binder of a function's body, or of the default of a parameter.
func (b *Binder) inBody(body *routineBody) *Binder {
	in := b.derive()
	body.outer, body.derived = b.body, body.derived || b.body != nil && b.body.derived
	in.body, in.ownText, in.Stored, in.locking, in.ViewOwner, in.Options.Variables = body, ownText{}, nil, nil, 0, nil
	o := body.object
	if o == nil {
		return in
	}
	if body.derived {
		// Every session must compute the same value, whatever its settings and privileges are.
		values := *value.Default()
		values.Names = b.Options.Values.Names
		in.Options.Values, in.Options.SearchPath, in.ViewOwner = &values, []string{o.Namespace, "public"}, schema.BootstrapRole
	}
	if path, ok := resolve.DeclaredPath(o.Function); ok && body.derived {
		in.Options.SearchPath = path
	} else if ok {
		in.Options.SearchPath = in.UsablePath(path)
	}
	if o.Function.Standard {
		in.Stored = stored.OfBody(o).Scope()
	}
	return in
}

// inRollupQuery returns a Binder for the query of a continuous aggregate. The bucket may come from a
// function, which must be inlined wherever the statement reads the view.
func (b *Binder) inRollupQuery() *Binder {
	in := b.derive()
	in.inRollup, in.naming, in.body = true, nil, nil
	return in
}

// betweenTimes returns a Binder that reads continuous aggregates only between two times.
func (b *Binder) betweenTimes(bounds []expr.Expr) *Binder {
	in := b.derive()
	in.rollupBounds = bounds
	return in
}

// inRollupAnalysis returns a Binder for which a continuous aggregate in FROM is a plain table.
func (b *Binder) inRollupAnalysis(isDumped bool) *Binder {
	in := b.inRollupQuery()
	in.analyzingRollup, in.dumpedRollup = true, isDumped
	return in
}

// withoutParams returns the Binder of an expression in a definition, which must not use $1.
func (b *Binder) withoutParams() *Binder {
	in := *b
	in.refusesParams = true
	return &in
}

// inNewQuery returns the Binder that checks the query of a new view or policy.
func (b *Binder) inNewQuery() *Binder {
	in := b.withoutParams()
	in.definesQuery = true
	return in
}

// inRecordedView returns the Binder that spells out the query of a new view. It checks no privileges,
// because the author may lack USAGE on the schemas of the types that the text gains.
func (b *Binder) inRecordedView(casts bool) *Binder {
	in := b.derive()
	in.Options.User, in.viewing, in.literals, in.castless = "", &viewing{record: true}, map[int]*ast.Const{}, !casts
	return in
}

// inFrom returns the Binder of a FROM clause with a locking clause, which may be nil.
func (b *Binder) inFrom(lock *locking) *Binder {
	if lock == b.locking {
		return b
	}
	in := *b
	in.locking = lock
	return &in
}

// inModifyingCTE returns the Binder of a data-modifying statement in WITH.
func (b *Binder) inModifyingCTE(c *cteScope) *Binder {
	in := *b
	in.around = c
	return &in
}

// collectingCollations returns the Binder of the argument of COLLATION FOR.
func (b *Binder) collectingCollations(list *[]collated) *Binder {
	in := *b
	in.collated = list
	return &in
}

// CollectingFunctions returns a Binder that adds the user-defined functions which it resolves to used.
func (b *Binder) CollectingFunctions(used *[]UsedFunction) *Binder {
	in := *b
	in.reached = used
	clear(b.inlined) // a cached body would hide the functions that it calls
	return &in
}

// newDescriber returns a Binder that describes the bodies which it inlines, whatever the role's privileges.
func newDescriber(o resolve.Options) *Binder {
	o.User, o.SessionUser, o.Check = "", "", nil
	b := New(o)
	b.described = &strings.Builder{}
	return b
}

// bodyBinder returns a binder for one statement of o's body, in which the parameters are NULL.
func (b *Binder) bodyBinder(o *schema.Object) *Binder {
	options := b.Options
	options.Params, options.Variables = nil, nil
	inner := New(options)
	if o.Function.Standard { // its names are looked up by the author's search path, despite a SET clause
		inner.body = bodyWithNullArguments(o)
	} else {
		inner = inner.inBody(bodyWithNullArguments(o))
	}
	inner.defining, inner.naming = o, &naming{stored.NewUses(stored.OfBody(o), nil), inner}
	return inner
}

// newBinder returns the Binder that analyzes a text, and notes its names in uses.
func (a Analyzer) newBinder(uses *stored.Uses, detail spelling) *Binder {
	text, options := uses.Text, a.Options
	options.User, options.SessionUser, options.Params, options.Variables = "", "", nil, nil
	if ns := text.Scope().Namespace; schema.TemporaryNamespace(ns) { // it may be another session's
		options.Temporary.Namespace = ns
	}
	b := New(options)
	if !a.IsNew {
		b = b.inText(text)
	}
	if text.Kind == stored.Body {
		b.defining, b.body = text.Object, bodyWithNullArguments(text.Object)
	}
	b.naming, b.definesQuery, b.castless = &naming{uses, b}, true, detail < spellCasts
	if detail >= spellLiterals {
		b.literals = map[int]*ast.Const{}
	}
	if detail >= spellColumns && text.Kind == stored.Body {
		b.viewing = &viewing{record: true}
	}
	return b
}
