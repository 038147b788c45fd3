package ddl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// maxFunctionInputs is PostgreSQL's limit.
const maxFunctionInputs = 100

func invalidFunction(format string, args ...any) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidFunctionDefinition, format, args...)
}

// functionWord returns "function", "procedure" or "aggregate".
func functionWord(f *schema.Function) string {
	switch {
	case f.Procedure:
		return "procedure"
	case f.Aggregate != nil:
		return "aggregate"
	}
	return "function"
}

// createFunction binds CREATE FUNCTION and CREATE PROCEDURE.
func (b *binder) createFunction(s *ast.CreateFunction) (*bound.Statement, error) {
	f := &schema.Function{Procedure: s.Procedure, Volatility: 'v', Parallel: 'u', Cost: 100}
	tag := "CREATE " + strings.ToUpper(functionWord(f))
	o, err := b.newFunction(s.Name, f)
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	st := c.Statement(tag)
	if err := b.setParams(o, s.Params, st); err != nil {
		return nil, err
	}
	if err := b.setResult(f, s); err != nil {
		return nil, err
	}
	if err := b.setFunctionOptions(f, s.Options); err != nil {
		return nil, err
	}
	if err := setBody(f, s); err != nil {
		return nil, err
	}
	b.temporary(st, o.Namespace, "", ast.NoOnCommit, false)
	o, old, err := b.addFunction(c, o, s.Replace)
	if err != nil {
		return nil, err
	}
	// As in PostgreSQL, validating a body needs the privilege to run it, which an owner can have revoked.
	if have, _ := privilege.Rights(b.View(), b.User(), privilege.Object(o)); have&schema.Execute == 0 {
		return nil, privilege.Denied("function", o.Name)
	}
	if err := b.checkBody(o); err != nil {
		return nil, err
	}
	b.Access = nil // nothing of the function runs now
	if old != nil {
		return st, b.checkKeepsStoredValues(old, o)
	}
	return st, nil
}

// newFunction returns the descriptor of a function that the current role creates.
func (b *binder) newFunction(written ast.Name, f *schema.Function) (*schema.Object, error) {
	ns, name, err := b.TargetName(written, false)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	return &schema.Object{
		Kind: schema.FunctionObject, Namespace: ns, Name: name, Function: f,
		Owner: b.User(), ACL: acl.Default(b.Resolver, "FUNCTIONS", b.User(), ns),
	}, nil
}

// addFunction adds o to a change. It returns the change's descriptor, and the one that this replaces, if any.
func (b *binder) addFunction(c *bound.Change, o *schema.Object, mayReplace bool) (added, old *schema.Object, err error) {
	switch old = b.View().Namesake(o); {
	case old == nil:
		return c.AddObject(o), nil, b.checkKeepsIndexCalls(o)
	case !mayReplace:
		return nil, nil, sqlerr.New(sqlerr.DuplicateFunction, "function \"%s\" already exists with same argument types", o.Name)
	}
	added = c.Object(old)
	added.Function, added.Depends = o.Function, o.Depends
	return added, old, b.checkReplacement(old, o.Function)
}

var paramModes = map[string]schema.ParamMode{
	"": schema.ParamIn, "IN": schema.ParamIn, "OUT": schema.ParamOut, "INOUT": schema.ParamInOut,
	"VARIADIC": schema.ParamVariadic, "TABLE": schema.ParamTable,
}

// setParams resolves the parameters of o, and adds what their defaults name to its dependencies.
func (b *binder) setParams(o *schema.Object, list []ast.FunctionParam, st *bound.Statement) error {
	f := o.Function
	for _, written := range list {
		t, err := b.declaredType(written.Type)
		if err != nil {
			return err
		}
		if written.Type.OfColumn {
			st.Notice("type reference %s%%TYPE converted to %s", resolve.JoinName(written.Type.Name.Parts), t)
		}
		if written.Type.SetOf {
			return invalidFunction("%ss cannot accept set arguments", functionWord(f))
		}
		p := schema.Param{Name: written.Name, Mode: paramModes[written.Mode], Type: t}
		if written.Default != nil {
			if !p.Mode.IsInput() {
				return invalidFunction("only input parameters can have default values")
			}
			if err := b.NewParameterDefault(o, &p, written.Default); err != nil {
				return err
			}
		}
		if err := checkNextParam(f, p); err != nil {
			return err
		}
		f.Params = append(f.Params, p)
	}
	if len(f.Inputs()) > maxFunctionInputs {
		return sqlerr.New(sqlerr.TooManyArguments, "functions cannot have more than %d arguments", maxFunctionInputs)
	}
	return nil
}

func (b *binder) declaredType(n ast.FunctionType) (types.Type, error) {
	t, err := b.FunctionType(n)
	if err != nil {
		return t, resolve.WithoutPosition(err)
	}
	return t, b.CheckTypeUsage(t)
}

// checkNextParam checks that p may follow the parameters that f has so far.
func checkNextParam(f *schema.Function, p schema.Param) error {
	if id := p.Type.ID; p.Mode == schema.ParamVariadic && !id.IsArray() && id != types.Anyarray && id != types.Anycompatiblearray {
		return invalidFunction("VARIADIC parameter must be an array")
	}
	for _, before := range f.Params {
		sameDirection := before.Mode.IsInput() && p.Mode.IsInput() || before.Mode.IsOutput() && p.Mode.IsOutput()
		switch {
		case before.Mode == schema.ParamVariadic && p.Mode.IsInput():
			return invalidFunction("VARIADIC parameter must be the last input parameter")
		case before.Mode == schema.ParamVariadic && f.Procedure:
			return invalidFunction("VARIADIC parameter must be the last parameter")
		case p.Name != "" && p.Name == before.Name && sameDirection:
			return invalidFunction("parameter name \"%s\" used more than once", p.Name)
		case before.Default != "" && p.Default == "" && p.Mode.IsInput():
			return invalidFunction("input parameters after one with a default value must also have defaults")
		case before.Default != "" && p.Default == "" && f.Procedure:
			return invalidFunction("procedure OUT parameters cannot appear after one with a default value")
		case p.Mode == schema.ParamTable && before.Mode.IsOutput() && before.Mode != schema.ParamTable:
			return sqlerr.New(sqlerr.SyntaxError, "OUT and INOUT arguments aren't allowed in TABLE functions")
		}
	}
	return nil
}

// setResult derives the result from RETURNS and the output parameters.
func (b *binder) setResult(f *schema.Function, s *ast.CreateFunction) error {
	outputs := f.Outputs()
	switch {
	case len(outputs) == 1 && !f.Procedure:
		f.Result = outputs[0].Type
	case len(outputs) > 0:
		f.Result = types.Of(types.Record)
	case f.Procedure:
		f.Result = types.Of(types.Void)
	case s.Returns == nil:
		return invalidFunction("function result type must be specified")
	}
	f.ReturnsSet = len(outputs) > 0 && outputs[0].Mode == schema.ParamTable
	if s.Returns != nil {
		t, err := b.declaredType(*s.Returns)
		if err != nil {
			return err
		}
		if len(outputs) > 0 && t != f.Result {
			return invalidFunction("function result type must be %s because of OUT parameters", f.Result)
		}
		f.Result, f.ReturnsSet = t, s.Returns.SetOf
	}
	if f.ReturnsSet {
		f.Rows = 1000
	}
	for _, p := range append(outputs, schema.Param{Type: f.Result}) {
		family := polymorphicFamily(p.Type)
		if family != "" && !slices.ContainsFunc(f.Inputs(), func(in schema.Param) bool { return polymorphicFamily(in.Type) == family }) {
			return invalidFunction("cannot determine result data type").
				WithDetail("A result of type %s requires at least one input of type %s.", p.Type, family)
		}
	}
	return nil
}

// polymorphicFamily lists the types that can determine t, or returns "" if t is not polymorphic.
func polymorphicFamily(t types.Type) string {
	switch {
	case !t.ID.IsPolymorphic():
		return ""
	case strings.HasPrefix(t.Udt(), "anycompatible"):
		return "anycompatible, anycompatiblearray, anycompatiblenonarray, anycompatiblerange, or anycompatiblemultirange"
	}
	return "anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange"
}

// setFunctionOptions applies the attributes of CREATE or ALTER.
func (b *binder) setFunctionOptions(f *schema.Function, list []ast.FunctionOption) error {
	for i, o := range list {
		if o.Kind != "SET" && slices.ContainsFunc(list[:i], func(x ast.FunctionOption) bool { return x.Kind == o.Kind }) {
			return sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options").At(o.Pos)
		}
		if f.Procedure && !slices.Contains([]string{"AS", "LANGUAGE", "SECURITY DEFINER", "SET", "UNSUPPORTED"}, o.Kind) {
			return invalidFunction("invalid attribute in procedure definition").At(o.Pos)
		}
		if err := b.setFunctionOption(f, o); err != nil {
			return err
		}
	}
	return nil
}

func (b *binder) setFunctionOption(f *schema.Function, o ast.FunctionOption) error {
	switch o.Kind {
	case "AS":
		f.Body = o.Text
	case "LANGUAGE":
		f.Language = o.Text
	case "VOLATILITY":
		f.Volatility = o.Text[0]
	case "STRICT":
		f.Strict = o.On
	case "SECURITY DEFINER":
		f.SecurityDefiner = o.On
	case "LEAKPROOF":
		if f.Leakproof = o.On; o.On && !b.IsSuperuser() {
			return resolve.PermissionError("only superuser can define a leakproof function")
		}
	case "PARALLEL":
		if o.Text != "safe" && o.Text != "restricted" && o.Text != "unsafe" {
			return sqlerr.New(sqlerr.SyntaxError, "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE")
		}
		f.Parallel = o.Text[0]
	case "COST", "ROWS":
		n, err := strconv.ParseFloat(o.Text, 32)
		switch {
		case err != nil || n <= 0:
			return sqlerr.New(sqlerr.InvalidParameterValue, "%s must be positive", o.Kind)
		case o.Kind == "COST":
			f.Cost = float32(n)
		case !f.ReturnsSet:
			return sqlerr.New(sqlerr.InvalidParameterValue, "ROWS is not applicable when function does not return a set")
		default:
			f.Rows = float32(n)
		}
	case "SET":
		return b.setFunctionSetting(f, o)
	default:
		return sqlerr.NotSupported("%s", o.Text).At(o.Pos)
	}
	return nil
}

// setFunctionSetting applies a SET or RESET clause.
func (b *binder) setFunctionSetting(f *schema.Function, o ast.FunctionOption) error {
	if b.Options.Accounts == nil || b.Options.Setting == nil {
		return sqlerr.NotSupported("SET clause of a function").At(o.Pos)
	}
	if o.Set.Name == "" { // RESET ALL
		f.Settings = nil
		return nil
	}
	set := *o.Set
	set.Default = set.Default || o.On // only the name is checked for FROM CURRENT
	name, value, err := b.Options.Accounts.Setting(&set)
	if err != nil {
		return err
	}
	if o.On {
		value, _ = b.Options.Setting(name)
	}
	i := slices.IndexFunc(f.Settings, func(s string) bool { return strings.HasPrefix(s, name+"=") })
	switch {
	case o.Set.Default && i >= 0:
		f.Settings = slices.Delete(f.Settings, i, i+1)
	case o.Set.Default:
	case i >= 0:
		f.Settings[i] = name + "=" + value
	default:
		f.Settings = append(f.Settings, name+"="+value)
	}
	return nil
}

// setBody checks that the language, the body and the types of f fit together.
func setBody(f *schema.Function, s *ast.CreateFunction) error {
	quoted := slices.ContainsFunc(s.Options, func(o ast.FunctionOption) bool { return o.Kind == "AS" })
	if f.Standard = s.Body != ""; f.Standard {
		f.Body = s.Body
		if f.Language == "" {
			f.Language = "sql"
		}
	}
	switch {
	case f.Language == "":
		return invalidFunction("no language specified")
	case f.Language == "c" || f.Language == "internal":
		return sqlerr.NotSupported("language %s", f.Language)
	case f.Language != "sql" && f.Language != "plpgsql":
		return sqlerr.New(sqlerr.UndefinedObject, "language \"%s\" does not exist", f.Language)
	case !quoted && !f.Standard:
		return invalidFunction("no function body specified")
	case quoted && f.Standard:
		return invalidFunction("duplicate function body specified")
	case f.Standard && f.Language != "sql":
		return invalidFunction("inline SQL function body only valid for language SQL")
	case f.Standard && isPolymorphic(f):
		return invalidFunction("SQL function with unquoted function body cannot have polymorphic arguments")
	case f.Result.ID == types.Trigger && f.Language == "sql":
		return invalidFunction("SQL functions cannot return type trigger")
	case f.Result.ID == types.Trigger && len(f.Params) > 0:
		return invalidFunction("trigger functions cannot have declared arguments").
			WithHint("The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.")
	}
	for _, p := range f.Params {
		switch {
		case !p.Type.IsPseudo() || p.Type.ID.IsPolymorphic():
		case f.Language == "sql":
			return invalidFunction("SQL functions cannot have arguments of type %s", p.Type)
		case p.Type.ID != types.Record:
			return sqlerr.New(sqlerr.FeatureNotSupported, "PL/pgSQL functions cannot accept type %s", p.Type)
		}
	}
	return nil
}

func isPolymorphic(f *schema.Function) bool {
	return slices.ContainsFunc(f.Params, func(p schema.Param) bool { return p.Type.ID.IsPolymorphic() })
}

// checkReplacement checks that the callers of old can call its new definition f.
func (b *binder) checkReplacement(old *schema.Object, f *schema.Function) error {
	if err := b.CheckOwner("function", old.Name, old.Owner); err != nil {
		return err
	}
	was := old.Function
	if functionWord(was) != functionWord(f) {
		kind := map[string]string{"function": "a function", "procedure": "a procedure", "aggregate": "an aggregate function"}[functionWord(was)]
		return sqlerr.New(sqlerr.WrongObjectType, "cannot change routine kind").WithDetail("\"%s\" is %s.", old.Name, kind)
	}
	refuse := func(format string, args ...any) *sqlerr.Error {
		return invalidFunction(format, args...).WithHint("Use DROP %s %s first.", strings.ToUpper(functionWord(f)), strings.TrimPrefix(b.DescribeObject(old), "function "))
	}
	sameColumn := func(x, y schema.Param) bool { return x.Name == y.Name && x.Type == y.Type }
	switch changed := was.Result != f.Result || was.ReturnsSet != f.ReturnsSet; {
	case changed && f.Procedure:
		return refuse("cannot change whether a procedure has output parameters")
	case changed:
		return refuse("cannot change return type of existing function")
	case f.Result == types.Of(types.Record) && !slices.EqualFunc(was.Outputs(), f.Outputs(), sameColumn):
		return refuse("cannot change return type of existing function").WithDetail("Row type defined by OUT parameters is different.")
	}
	inputs := f.Inputs()
	for i, p := range was.Inputs() {
		switch {
		case p.Name != "" && p.Name != inputs[i].Name:
			return refuse("cannot change name of input parameter \"%s\"", p.Name)
		case p.Default != "" && inputs[i].Default == "":
			return refuse("cannot remove parameter defaults from existing function")
		}
	}
	return nil
}

// ownedFunction finds the function that ALTER or COMMENT names, which the current role must own.
func (b *binder) ownedFunction(kind string, ref ast.FunctionRef) (*schema.Object, error) {
	o, err := b.LookupFunction(kind, ref)
	if err != nil {
		return nil, err
	}
	return o, b.CheckOwner(strings.ToLower(kind), resolve.JoinName(ref.Name.Parts), o.Owner)
}

// alterFunction binds ALTER FUNCTION, PROCEDURE and ROUTINE.
func (b *binder) alterFunction(s *ast.AlterFunction) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	// As in PostgreSQL, naming the present owner or schema does not require ownership.
	switch o, err := b.LookupFunction(s.Kind, s.Function); {
	case err != nil:
	case s.Action == "OWNER" && b.IsOwner(s.To, o.Owner):
		return c.Statement("ALTER " + s.Kind), nil
	case s.Action == "SET SCHEMA" && s.To == o.Namespace:
		return c.Statement("ALTER " + s.Kind), b.CheckSchemaPrivilege(s.To, schema.Create)
	}
	old, err := b.ownedFunction(s.Kind, s.Function)
	if err != nil {
		return nil, err
	}
	st, o := c.Statement("ALTER "+s.Kind), c.Object(old)
	switch s.Action {
	case "OWNER":
		return st, b.ChangeOwner(old.Owner, s.To, old.Namespace, &o.Owner, &o.ACL, nil)
	case "RENAME":
		o.Name = s.To
	case "SET SCHEMA":
		if schema.TemporaryNamespace(old.Namespace) || schema.TemporaryNamespace(b.CanonicalNamespace(s.To)) {
			return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
		}
		if o.Namespace, _, err = b.CreationName(ast.Name{Parts: []string{s.To, o.Name}}); err != nil || o.Namespace == old.Namespace {
			return st, resolve.WithoutPosition(err)
		}
	default:
		if o.Function.Aggregate != nil {
			return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is an aggregate function", o.Name)
		}
		if err := b.setFunctionOptions(o.Function, s.Options); err != nil {
			return nil, err
		}
		return st, b.checkKeepsStoredValues(old, o)
	}
	if err := b.CheckSchemaPrivilege(o.Namespace, schema.Create); err != nil {
		return nil, err
	}
	if b.View().Namesake(o) != nil {
		return nil, sqlerr.New(sqlerr.DuplicateFunction, "function %s(%s) already exists in schema \"%s\"", format.Ident(o.Name), resolve.InputTypes(o.Function, ", "), o.Namespace)
	}
	if err := b.checkMovable(old, o); err != nil {
		return nil, err
	}
	return st, nil
}

// commentFunction binds COMMENT ON FUNCTION, PROCEDURE and ROUTINE.
func (b *binder) commentFunction(s *ast.CommentFunction) (*bound.Statement, error) {
	o, err := b.ownedFunction(s.Kind, s.Function)
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	c.Object(o).Comment = s.Text
	return c.Statement("COMMENT"), nil
}
