package utility

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// column reads a column of CREATE TABLE.
func (p *parser) column(t *table) ast.ColumnDef {
	c := ast.ColumnDef{Pos: p.Pos(), Name: p.ColID()}
	word := p.Tok().Word
	c.Type = p.typeName()
	if word == lex.KwInt || word == lex.KwInteger {
		t.ints = append(t.ints, &c.Type.Name.Parts[0])
	}
	if name := c.Type.Name.Parts; len(name) == 1 && (name[0] == "string" || name[0] == "bytes") {
		t.cockroach = true
	}
	if p.AcceptWord(lex.KwStorage) && !p.AcceptWord(lex.KwDefault) {
		p.ColID()
	}
	if p.AcceptWord(lex.KwCompression) {
		p.compressionMethod()
	}
	return p.columnConstraints(t, c)
}

// columnConstraints reads what follows the type of a column.
func (p *parser) columnConstraints(t *table, c ast.ColumnDef) ast.ColumnDef {
	name, namePos := "", -1
	for {
		pos := p.Pos()
		if p.AcceptWord(lex.KwConstraint) {
			name, namePos = p.ColID(), pos
			pos = p.Pos()
		}
		if !p.columnConstraint(t, &c, name, pos) {
			if namePos >= 0 {
				p.Fail() // CONSTRAINT name without a constraint
			}
			return c
		}
		name, namePos = "", -1
	}
}

// compressionMethod reads one of PostgreSQL's methods. Fasti chooses its own encodings.
func (p *parser) compressionMethod() {
	if p.AcceptWord(lex.KwDefault) {
		return
	}
	if name := p.ColID(); name != "pglz" && name != "lz4" {
		p.later(sqlerr.New(sqlerr.InvalidParameterValue, "invalid compression method \"%s\"", name))
	}
}

// columnConstraint reads one constraint or attribute behind a column's type;
// false when there is none.
func (p *parser) columnConstraint(t *table, c *ast.ColumnDef, name string, pos int) bool {
	add := func(kind string, e ast.Expr) *ast.Constraint {
		c.Constraints = append(c.Constraints, ast.Constraint{Pos: pos, Name: name, Kind: kind, Expr: e, Text: p.Src[pos:p.PrevEnd()]})
		return &c.Constraints[len(c.Constraints)-1]
	}
	if name == "" && p.enforcement() {
		return true
	}
	switch p.Tok().Word {
	case lex.KwCollate:
		if name != "" {
			p.Fail()
		}
		p.Next()
		n := p.name()
		c.Collation = &n
	case lex.KwNot:
		if p.WordAhead(1, lex.KwDeferrable) {
			p.deferral(t, lastReferences(c))
			break
		}
		p.Next()
		p.ExpectWord(lex.KwNull)
		if c.Null {
			p.conflictingNull(t, c.Name, pos)
		}
		c.NotNull, c.NotNullName = true, cmp.Or(c.NotNullName, name)
		p.noInherit()
	case lex.KwNull:
		p.Next()
		if c.NotNull {
			p.conflictingNull(t, c.Name, pos)
		}
		c.Null = true
	case lex.KwUnique:
		p.Next()
		notDistinct := p.nullTreatment()
		options := p.indexParameters()
		k := add("UNIQUE", nil)
		k.NullsNotDistinct, k.Options = notDistinct, options
	case lex.KwPrimary:
		p.Next()
		p.ExpectWord(lex.KwKey)
		options := p.indexParameters()
		p.hashSharding()
		add("PRIMARY KEY", nil).Options = options
	case lex.KwCheck:
		p.Next()
		p.Expect(lex.LParen)
		e := p.expr()
		p.Expect(lex.RParen)
		noInherit := p.noInherit()
		add("CHECK", e).NoInherit = noInherit
	case lex.KwDefault:
		p.Next()
		if c.Default != nil {
			p.later(sqlerr.New(sqlerr.SyntaxError, "multiple default values specified for column \"%s\" of table \"%s\"",
				c.Name, t.Name.Parts[len(t.Name.Parts)-1]).At(pos))
		}
		from := p.Pos()
		c.Default = p.bExpr()
		c.DefaultText = p.Src[from:p.PrevEnd()]
	case lex.KwGenerated:
		kind, e, always, options := p.generated()
		last := add(kind, e)
		last.Always, last.Sequence = always, options
	case lex.KwReferences:
		r := p.references()
		add("FOREIGN KEY", nil).References = r
	case lex.KwDeferrable, lex.KwInitially:
		if name != "" {
			p.Fail()
		}
		p.deferral(t, lastReferences(c))
	default:
		return false
	}
	return true
}

// generated reads GENERATED … AS IDENTITY or AS (expression) [STORED | VIRTUAL].
func (p *parser) generated() (kind string, e ast.Expr, always bool, options []ast.SequenceOption) {
	p.Next()
	always = p.AcceptWord(lex.KwAlways)
	alwaysAt := p.I - 1
	if !always {
		p.ExpectWord(lex.KwBy, lex.KwDefault)
	}
	p.ExpectWord(lex.KwAs)
	if p.AcceptWord(lex.KwIdentity) {
		if p.Accept(lex.LParen) {
			options = p.sequenceOptions()
			p.Expect(lex.RParen)
		}
		return "IDENTITY", nil, always, options
	}
	p.Expect(lex.LParen)
	e = p.expr()
	p.Expect(lex.RParen)
	if p.IsName("virtual") { // the expression is immutable, so storing its value changes no result
		p.Next()
	} else {
		p.AcceptWord(lex.KwStored)
	}
	if !always {
		p.Raisef(sqlerr.SyntaxError, int(p.Toks[alwaysAt].Pos), "for a generated column, GENERATED ALWAYS must be specified")
	}
	return "GENERATED", e, always, nil
}

// lastReferences returns what the last constraint of a column refers to, nil if it is no
// foreign key: what follows may speak of it.
func lastReferences(c *ast.ColumnDef) *ast.References {
	if n := len(c.Constraints); n > 0 {
		return c.Constraints[n-1].References
	}
	return nil
}

// references reads REFERENCES and what belongs to it.
func (p *parser) references() *ast.References {
	p.ExpectWord(lex.KwReferences)
	r := &ast.References{Table: p.name()}
	if p.Is(lex.LParen) {
		r.Cols = plain(p.columns())
	}
	if pos := p.Pos(); p.AcceptWord(lex.KwMatch) {
		if p.AcceptWord(lex.KwPartial) {
			p.Raisef(sqlerr.FeatureNotSupported, pos, "MATCH PARTIAL not yet implemented")
		}
		if r.Full = p.AcceptWord(lex.KwFull); !r.Full {
			p.ExpectWord(lex.KwSimple)
		}
	}
	deleted, updated := false, false
	for p.IsWord(lex.KwOn) && (!deleted && p.WordAhead(1, lex.KwDelete) || !updated && p.WordAhead(1, lex.KwUpdate)) {
		pos := p.Pos()
		p.Next()
		if p.AcceptWord(lex.KwUpdate) {
			updated = true
			var sets []string
			if r.OnUpdate, sets = p.referentialAction(); sets != nil {
				p.Raisef(sqlerr.FeatureNotSupported, pos, "a column list with %s is only supported for ON DELETE actions", r.OnUpdate)
			}
			continue
		}
		p.Next()
		deleted = true
		r.OnDelete, r.Sets = p.referentialAction()
	}
	return r
}

// referentialAction reads what ON DELETE or ON UPDATE does, "" for NO ACTION, and the columns
// that it names.
func (p *parser) referentialAction() (action string, sets []string) {
	switch {
	case p.AcceptWord(lex.KwNo):
		p.ExpectWord(lex.KwAction)
		return "", nil
	case p.AcceptWord(lex.KwRestrict):
		return "RESTRICT", nil
	case p.AcceptWord(lex.KwCascade):
		return "CASCADE", nil
	}
	p.ExpectWord(lex.KwSet)
	action = "SET NULL"
	if !p.AcceptWord(lex.KwNull) {
		p.ExpectWord(lex.KwDefault)
		action = "SET DEFAULT"
	}
	if p.Is(lex.LParen) {
		sets = plain(p.columns())
	}
	return action, sets
}

// nullTreatment reads NULLS [NOT] DISTINCT behind UNIQUE.
func (p *parser) nullTreatment() (notDistinct bool) {
	if !p.AcceptWord(lex.KwNulls) {
		return false
	}
	notDistinct = p.AcceptWord(lex.KwNot)
	p.ExpectWord(lex.KwDistinct)
	return notDistinct
}

// indexParameters reads WITH (…) and USING INDEX TABLESPACE of a key.
func (p *parser) indexParameters() (options []ast.Option) {
	if p.AcceptWord(lex.KwWith) {
		options = p.relOptions()
	}
	if p.AcceptWord(lex.KwUsing, lex.KwIndex, lex.KwTablespace) {
		p.tablespace()
	}
	return options
}

func (p *parser) noInherit() bool {
	if !p.AcceptWord(lex.KwNo) {
		return false
	}
	p.ExpectWord(lex.KwInherit)
	return true
}

// deferral reads [NOT] DEFERRABLE and INITIALLY …, for a foreign key if r is not nil; false when nothing is there.
func (p *parser) deferral(t *table, r *ast.References) bool {
	pos, foreign := p.Pos(), r != nil
	refuse := func(what string) {
		if !foreign {
			t.refuse(pos, what)
		}
	}
	if !foreign {
		r = &ast.References{}
	}
	switch {
	case p.AcceptWord(lex.KwDeferrable):
		refuse("DEFERRABLE")
		r.Deferrable = true
	case p.IsWord(lex.KwNot) && p.WordAhead(1, lex.KwDeferrable):
		p.Next()
		p.Next()
	case p.AcceptWord(lex.KwInitially):
		if !p.AcceptWord(lex.KwImmediate) {
			p.ExpectWord(lex.KwDeferred)
			refuse("INITIALLY DEFERRED")
			r.Deferrable, r.Deferred = true, true
		}
	default:
		return false
	}
	return true
}

// tableConstraint reads a constraint of the whole table.
func (p *parser) tableConstraint(t *table) ast.Constraint {
	c := ast.Constraint{Pos: p.Pos()}
	if p.AcceptWord(lex.KwConstraint) {
		c.Name = p.ColID()
		c.Pos = p.Pos()
	}
	switch p.Tok().Word {
	case lex.KwCheck:
		c.Kind = "CHECK"
		p.Next()
		p.Expect(lex.LParen)
		c.Expr = p.expr()
		p.Expect(lex.RParen)
		c.NoInherit = p.noInherit()
	case lex.KwUnique:
		c.Kind = "UNIQUE"
		p.Next()
		c.NullsNotDistinct = p.nullTreatment()
		p.keyColumns(t, &c)
	case lex.KwPrimary:
		c.Kind = "PRIMARY KEY"
		p.Next()
		p.ExpectWord(lex.KwKey)
		p.keyColumns(t, &c)
	case lex.KwForeign:
		c.Kind = "FOREIGN KEY"
		p.Next()
		p.ExpectWord(lex.KwKey)
		c.Cols = plain(p.columns())
		c.References = p.references()
	case lex.KwNot:
		p.ExpectWord(lex.KwNot, lex.KwNull)
		c.Kind, c.Cols = "NOT NULL", []string{p.ColID()}
		p.noInherit()
	case lex.KwExclude:
		c.Kind = "EXCLUDE"
		p.Next()
		if p.AcceptWord(lex.KwUsing) {
			p.ColID()
		}
		p.Expect(lex.LParen)
		for more := true; more; more = p.Accept(lex.Comma) {
			p.exclusion()
		}
		p.Expect(lex.RParen)
		if p.AcceptWord(lex.KwInclude) {
			p.columns()
		}
		p.indexParameters()
		if p.AcceptWord(lex.KwWhere) {
			p.Expect(lex.LParen)
			c.Expr = p.expr()
			p.Expect(lex.RParen)
		}
	default:
		p.Fail()
	}
	for {
		if (c.Kind == "CHECK" || c.Kind == "FOREIGN KEY" || c.Kind == "NOT NULL") && p.IsWord(lex.KwNot) && p.WordAhead(1, lex.KwValid) {
			p.Next()
			p.Next()
			c.NotValid = true
		} else if !p.enforcement() && !p.deferral(t, c.References) {
			break
		}
	}
	c.Text = p.Src[c.Pos:p.PrevEnd()]
	return c
}

// keyColumns reads the columns of PRIMARY KEY or UNIQUE and what follows them.
func (p *parser) keyColumns(t *table, c *ast.Constraint) {
	if pos := p.Pos(); p.AcceptWord(lex.KwUsing) {
		p.ExpectWord(lex.KwIndex)
		c.Using = p.ColID()
		if !t.alter {
			t.refuse(pos, "USING INDEX")
		}
		return
	}
	p.Expect(lex.LParen)
	for {
		c.Cols = append(c.Cols, p.ColID())
		if p.r.Shape.Cockroach {
			switch {
			case p.AcceptWord(lex.KwAsc):
				t.cockroach = true
			case p.IsWord(lex.KwDesc):
				t.refuse(p.Pos(), "DESC in a key")
				p.Next()
			}
		}
		if pos := p.Pos(); p.AcceptWord(lex.KwWithout, lex.KwOverlaps) {
			p.later(sqlerr.NotSupported("WITHOUT OVERLAPS").At(pos))
		}
		if !p.Accept(lex.Comma) {
			break
		}
	}
	p.Expect(lex.RParen)
	if pos := p.Pos(); p.AcceptWord(lex.KwInclude) {
		if c.Include = plain(p.columns()); c.Kind != "UNIQUE" {
			t.refuse(pos, "INCLUDE in a primary key")
		}
	}
	if p.r.Shape.Cockroach {
		p.hashSharding()
	}
	c.Options = p.indexParameters()
}

// exclusion reads an element of EXCLUDE: a key WITH an operator.
func (p *parser) exclusion() {
	p.indexKey()
	p.ExpectWord(lex.KwWith)
	if p.IsWord(lex.KwOperator) && p.Ahead(1).Kind == lex.LParen {
		p.Next()
		p.brackets()
		return
	}
	for p.Tok().IsColID() {
		p.Next()
		p.Expect(lex.Dot)
	}
	p.Expect(lex.Op)
}

// enforcement reads [NOT] ENFORCED after a constraint.
func (p *parser) enforcement() bool {
	if p.IsWord(lex.KwNot) && p.Ahead(1).Text == "enforced" {
		p.later(sqlerr.NotSupported("NOT ENFORCED").At(p.Pos()))
		p.Next()
	} else if !p.IsName("enforced") {
		return false
	}
	p.Next()
	return true
}

// applyNotNulls moves the table constraints NOT NULL to their columns.
func (p *parser) applyNotNulls(t *table) {
	t.Constraints = slices.DeleteFunc(t.Constraints, func(k ast.Constraint) bool {
		if k.Kind != "NOT NULL" {
			return false
		}
		if i := slices.IndexFunc(t.Columns, func(c ast.ColumnDef) bool { return c.Name == k.Cols[0] }); i >= 0 {
			t.Columns[i].NotNull, t.Columns[i].NotNullName = true, cmp.Or(t.Columns[i].NotNullName, k.Name)
		} else if len(t.Likes) > 0 || t.PartitionOf != nil {
			t.refuse(k.Pos, "NOT NULL as a table constraint on a column of another table")
		} else {
			p.later(sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", k.Cols[0], t.Name.Parts[len(t.Name.Parts)-1]))
		}
		return true
	})
}
