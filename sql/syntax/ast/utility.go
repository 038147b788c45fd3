package ast

// Begin is BEGIN or START TRANSACTION.
type Begin struct {
	Pos   int
	Start bool // START TRANSACTION, which its tag says
	Modes TxModes
}

// TxModes are transaction modes; "" and nil mean not said.
type TxModes struct {
	Isolation  string // "READ COMMITTED", …
	ReadOnly   *bool
	Deferrable *bool
	AsOf       Expr // AS OF SYSTEM TIME, Cockroach's
}

// Commit is COMMIT or END.
type Commit struct {
	Pos   int
	Chain bool
}

// Rollback is ROLLBACK or ABORT; with Savepoint, ROLLBACK TO.
type Rollback struct {
	Pos       int
	Chain     bool
	Savepoint string
}

// Savepoint is SAVEPOINT name.
type Savepoint struct {
	Pos  int
	Name string
}

// Release is RELEASE SAVEPOINT name.
type Release struct {
	Pos  int
	Name string
}

// SetVar is SET [LOCAL] name = values; Default for TO DEFAULT and RESET name;
// name "" with Default is RESET ALL. SET TIME ZONE is the variable "timezone",
// SET NAMES "client_encoding", SET TRANSACTION is SetTransaction.
type SetVar struct {
	Pos     int
	Local   bool
	Name    string
	Values  []Expr // *Const, *ColumnRef for a bare word, or *Cast for an interval
	Default bool
}

// AlterSystem is ALTER SYSTEM SET or RESET.
type AlterSystem struct {
	Pos int
	Set *SetVar
}

// SetTransaction is SET TRANSACTION, or with Session SET SESSION
// CHARACTERISTICS AS TRANSACTION.
type SetTransaction struct {
	Pos     int
	Session bool
	Modes   TxModes
	// Snapshot is the name in SET TRANSACTION SNAPSHOT, which has no Modes.
	Snapshot *string
}

// Show is SHOW name; "all" for SHOW ALL.
type Show struct {
	Pos  int
	Name string
}

// Discard is DISCARD ALL, PLANS, SEQUENCES or TEMP.
type Discard struct {
	Pos  int
	What string
}

// Extension is CREATE or DROP EXTENSION.
type Extension struct {
	Pos   int
	Names []string // of CREATE one
	Drop  bool
	// Update marks ALTER EXTENSION … UPDATE. Comment is set for COMMENT ON EXTENSION, to "" for NULL.
	Update  bool
	Comment *string
	// Lenient is IF NOT EXISTS or IF EXISTS.
	Lenient         bool
	Schema, Version string // "" for none
	Cascade         bool
}

// SetConstraints is SET CONSTRAINTS.
type SetConstraints struct {
	Pos      int
	Names    []Name // none: ALL
	Deferred bool
}

// LockTable is LOCK TABLE.
type LockTable struct {
	Pos    int
	Names  []Name
	Mode   string // upper case, as "ACCESS EXCLUSIVE"
	NoWait bool
}

// Prepare is PREPARE name (types) AS stmt.
type Prepare struct {
	Pos   int
	Name  string
	Types []TypeName
	Stmt  Stmt
	// Text is the source of Stmt.
	Text string
}

// Execute is EXECUTE name (args).
type Execute struct {
	Pos  int
	Name string
	Args []Expr
}

// Deallocate is DEALLOCATE name; "" for ALL.
type Deallocate struct {
	Pos  int
	Name string
}

// Explain is EXPLAIN of a statement.
type Explain struct {
	Pos              int
	Analyze, Verbose bool
	Costs            bool   // default true
	Format           string // "TEXT", "JSON", …
	// Timing and Summary are nil when not said.
	Timing, Summary *bool
	Settings, WAL   bool
	// GenericPlan allows parameters that have no values.
	GenericPlan bool
	Options     []Option
	Stmt        Stmt
}

// Option is one of a list of name [value] options; Value is nil when absent, a
// *ColumnRef for a bare word, a *Row of such for a list in brackets and a *Star
// for *. The old spellings of COPY come with the names of the new ones.
type Option struct {
	Pos   int
	Name  string // lower case, with a namespace as "tsdb.hypertable"
	Value Expr
}

// Copy is COPY … FROM or TO.
type Copy struct {
	Pos     int
	Table   *Name // nil with Query
	Cols    []Name
	Query   Stmt
	From    bool
	Program bool
	File    string // "" for STDIN and STDOUT
	Options []Option
	Where   Expr
}

// CreateTable is CREATE TABLE.
type CreateTable struct {
	Pos         int
	Name        Name
	IfNotExists bool
	Temp        bool
	Unlogged    bool
	Columns     []ColumnDef
	Constraints []Constraint
	Likes       []TableLike
	Options     []Option // WITH (…)
	OnCommit    OnCommit
	PartitionBy *PartitionBy
	// With PartitionOf, Columns have no types.
	PartitionOf *Partition
	// As is the query of CREATE TABLE … AS, or Execute the prepared statement.
	As       Query
	Execute  *Execute
	AsCols   []string
	WithData bool
}

// OnCommit says what becomes of a temporary table at the end of a transaction.
type OnCommit uint8

// The default is that nothing happens, as with PRESERVE ROWS.
const (
	NoOnCommit OnCommit = iota
	PreserveOnCommit
	DeleteRowsOnCommit
	DropOnCommit
)

func (o OnCommit) String() string {
	return [...]string{"", "PRESERVE ROWS", "DELETE ROWS", "DROP"}[o]
}

// ColumnDef is one column of CREATE TABLE.
type ColumnDef struct {
	Pos         int
	Name        string
	Type        TypeName
	Collation   *Name
	NotNull     bool
	NotNullName string // of that constraint, or ""
	Null        bool   // NULL was written
	Default     Expr
	DefaultText string // source text of Default
	Constraints []Constraint
}

// Constraint is a table or column constraint.
type Constraint struct {
	Pos  int
	Name string
	// Kind is "PRIMARY KEY", "UNIQUE", "CHECK", "FOREIGN KEY", "EXCLUDE",
	// "GENERATED", "IDENTITY", "INDEX", "FAMILY".
	Kind string
	Cols []string // empty on a column: that column
	// Using is the index of UNIQUE or PRIMARY KEY USING INDEX, "" for none.
	Using string
	Expr  Expr // of CHECK and GENERATED
	// Always and Sequence are of IDENTITY.
	Always   bool
	Sequence []SequenceOption
	Text     string // source text of the constraint
	// References is what a FOREIGN KEY refers to, else nil.
	References *References
	// NotValid is NOT VALID of CHECK and FOREIGN KEY.
	NotValid bool
	// NullsNotDistinct is NULLS NOT DISTINCT of UNIQUE.
	NullsNotDistinct bool
	// NoInherit is NO INHERIT of CHECK.
	NoInherit bool
	// Include are the columns of INCLUDE behind UNIQUE.
	Include []string
	// Options are those of WITH behind UNIQUE and PRIMARY KEY.
	Options []Option
	// Index is what INDEX makes, without its table.
	Index *CreateIndex
}

// References is the second half of a foreign key.
type References struct {
	Table Name
	Cols  []string // empty: the primary key
	Full  bool     // MATCH FULL
	// OnDelete and OnUpdate are "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT" or "" for NO ACTION.
	OnDelete, OnUpdate string
	// Sets are the columns of ON DELETE SET NULL (…) or SET DEFAULT (…).
	Sets                 []string
	Deferrable, Deferred bool
}

// DropTable is DROP TABLE.
type DropTable struct {
	Pos      int
	Names    []Name
	IfExists bool
	Cascade  bool
}

// Truncate is TRUNCATE.
type Truncate struct {
	Pos     int
	Names   []Name
	Only    []int // the positions of the Names with ONLY
	Restart bool  // RESTART IDENTITY
	Cascade bool
}

// Listen is LISTEN.
type Listen struct {
	Pos     int
	Channel string
}

// Unlisten is UNLISTEN. Channel is empty for UNLISTEN *.
type Unlisten struct {
	Pos     int
	Channel string
}

// Notify is NOTIFY.
type Notify struct {
	Pos              int
	Channel, Payload string
}

// NoOp is a statement that is accepted and has no effect, as CHECKPOINT; Tag is
// its command tag.
type NoOp struct {
	Pos int
	Tag string
}

// Unsupported is a statement that parses and that Fasti refuses with 0A000;
// What names it in the words of its command tag, as "CREATE FUNCTION".
type Unsupported struct {
	Pos  int
	What string
}

func (*Begin) stmt()          {}
func (*Commit) stmt()         {}
func (*Rollback) stmt()       {}
func (*Savepoint) stmt()      {}
func (*Release) stmt()        {}
func (*SetVar) stmt()         {}
func (*SetTransaction) stmt() {}
func (*Show) stmt()           {}
func (*Discard) stmt()        {}
func (*Extension) stmt()      {}
func (*SetConstraints) stmt() {}
func (*LockTable) stmt()      {}
func (*Prepare) stmt()        {}
func (*Execute) stmt()        {}
func (*Deallocate) stmt()     {}
func (*Explain) stmt()        {}
func (*Copy) stmt()           {}
func (*CreateTable) stmt()    {}
func (*DropTable) stmt()      {}
func (*Truncate) stmt()       {}
func (*Listen) stmt()         {}
func (*Unlisten) stmt()       {}
func (*Notify) stmt()         {}
func (*NoOp) stmt()           {}
func (*Unsupported) stmt()    {}

func (*AlterSystem) stmt() {}
