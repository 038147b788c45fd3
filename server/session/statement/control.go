package statement

import (
	"context"
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file has the statements of transaction control.

// Control runs the statements of transaction control and returns the command
// tag.
func (r *Runner) Control(ctx context.Context, stmt ast.Stmt) (tag string, err error) {
	switch st := stmt.(type) {
	case *ast.Begin:
		tag = "BEGIN"
		if st.Start {
			tag = "START TRANSACTION"
		}
		if r.tx.status == Block {
			r.Notice(Warning(sqlerr.ActiveSQLTransaction, "there is already a transaction in progress"))
			return tag, nil
		}
		r.BeginImplicit()
		r.tx.status = Block
		return tag, r.modes(ctx, st.Modes)
	case *ast.Commit:
		return r.commitStatement(ctx, st)
	case *ast.Rollback:
		if st.Savepoint != "" {
			return "ROLLBACK", r.rollbackTo(st.Savepoint)
		}
		if err := r.chainable(st.Chain, "ROLLBACK"); err != nil {
			return "", err
		}
		t := r.tx
		r.rollback()
		r.chain(st.Chain, t)
		return "ROLLBACK", nil
	case *ast.Savepoint:
		if r.tx.status != Block {
			return "", sqlerr.New(sqlerr.NoActiveSQLTransaction, "SAVEPOINT can only be used in transaction blocks")
		}
		if len(r.tx.points) == savepointsMax {
			return "", sqlerr.New(sqlerr.ConfigurationLimitExceeded, "a transaction holds at most %d savepoints", savepointsMax)
		}
		t, err := r.TxnAtSnapshot(ctx)
		if err != nil {
			return "", err
		}
		r.CatalogTx()
		p := r.newSavepoint()
		if err := r.memory.chargeSavepoint(&r.tx, &p, r.Vars.Values()); err != nil {
			return "", err
		}
		p.name, p.mark = strings.Clone(st.Name), t.Savepoint() // the name may be part of a long text
		r.tx.points = append(r.tx.points, p)
		return "SAVEPOINT", nil
	case *ast.Release:
		i, err := r.point(st.Name, "RELEASE SAVEPOINT")
		if err != nil {
			return "", err
		}
		r.tx.readOnly = r.tx.points[i].readOnly
		r.tx.points = slices.Delete(r.tx.points, i, len(r.tx.points))
		r.memory.keepSavepoints(r.tx.points)
		return "RELEASE", nil
	case *ast.SetTransaction:
		return "SET", r.SetTransaction(ctx, st)
	}
	return "", sqlerr.New(sqlerr.InternalError, "%T is no transaction control", stmt)
}

func (r *Runner) commitStatement(ctx context.Context, st *ast.Commit) (string, error) {
	if err := r.chainable(st.Chain, "COMMIT"); err != nil {
		return "", err
	}
	t := r.tx
	if r.tx.status == Failed {
		r.rollback()
		r.chain(st.Chain, t)
		return "ROLLBACK", nil
	}
	if err := r.Commit(ctx); err != nil {
		return "", err
	}
	r.chain(st.Chain, t)
	return "COMMIT", nil
}

// chainable checks that there is a block to end: a chain needs one, without it that
// is a warning.
func (r *Runner) chainable(chain bool, command string) error {
	switch {
	case r.tx.status == Block, r.tx.status == Failed:
	case chain:
		return sqlerr.New(sqlerr.NoActiveSQLTransaction, "%s AND CHAIN can only be used in transaction blocks", command)
	default:
		r.Notice(Warning(sqlerr.NoActiveSQLTransaction, "there is no transaction in progress"))
	}
	return nil
}

// chain opens a block with the modes of the one that has ended.
func (r *Runner) chain(chain bool, t transaction) {
	if chain {
		r.BeginImplicit()
		r.tx.status, r.tx.isolation, r.tx.readOnly = Block, t.isolation, t.readOnly
		r.tx.deferrable = t.deferrable
	}
}

// modes applies transaction modes to the current transaction.
func (r *Runner) modes(ctx context.Context, m ast.TxModes) error {
	if write := m.ReadOnly != nil && !*m.ReadOnly; write && (m.AsOf != nil || !r.tx.asOf.IsZero()) {
		return sqlerr.New(sqlerr.SyntaxError, "AS OF SYSTEM TIME specified with READ WRITE mode")
	}
	if m.Isolation != "" {
		iso, err := settings.Isolation(m.Isolation)
		if err != nil {
			return err
		}
		if r.tx.ran > 0 && iso != r.tx.isolationName(r) {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
		}
		if len(r.tx.points) > 0 && iso != r.tx.isolationName(r) {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
		}
		r.tx.isolation = iso
		if r.tx.txn != nil && r.tx.ran == 0 && r.tx.asOf.IsZero() { // LOCK TABLE has begun it
			r.tx.txn.SetIsolation(r.isolation())
		}
	}
	if m.ReadOnly != nil {
		switch allowsWrites := !*m.ReadOnly && r.IsReadOnly(); {
		case allowsWrites && len(r.tx.points) > 0:
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "cannot set transaction read-write mode inside a read-only transaction")
		case allowsWrites && r.tx.ran > 0:
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "transaction read-write mode must be set before any query")
		}
		r.tx.readOnly = *m.ReadOnly
	}
	if m.Deferrable != nil {
		// The mode has no effect, because a read-only transaction never has to wait or fail.
		if r.tx.ran > 0 || len(r.tx.points) > 0 {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE must be called before any query")
		}
		r.tx.deferrable = *m.Deferrable
	}
	if m.AsOf == nil {
		return nil
	}
	if r.tx.ran > 0 || r.tx.txn != nil {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION AS OF SYSTEM TIME must be called before any query")
	}
	return r.readPast(ctx, m.AsOf)
}

// SetTransaction runs SET TRANSACTION and SET SESSION CHARACTERISTICS.
func (r *Runner) SetTransaction(ctx context.Context, st *ast.SetTransaction) error {
	if !st.Session {
		r.WarnOutsideBlock("SET TRANSACTION")
		if st.Snapshot != nil {
			return r.importSnapshot(ctx, *st.Snapshot)
		}
		return r.modes(ctx, st.Modes)
	}
	if st.Modes.AsOf != nil {
		return sqlerr.NotSupported("AS OF SYSTEM TIME for all transactions of a session").At(ast.Start(st.Modes.AsOf))
	}
	if st.Modes.Isolation != "" {
		if err := r.Vars.Set(settings.Session, "default_transaction_isolation", st.Modes.Isolation); err != nil {
			return err
		}
	}
	if st.Modes.Deferrable != nil {
		if err := r.Vars.Set(settings.Session, "default_transaction_deferrable", settings.OnOff(*st.Modes.Deferrable)); err != nil {
			return err
		}
	}
	if st.Modes.ReadOnly != nil {
		return r.Vars.Set(settings.Session, "default_transaction_read_only", settings.OnOff(*st.Modes.ReadOnly))
	}
	return nil
}

// WarnOutsideBlock warns of a command whose effect ends with itself.
func (r *Runner) WarnOutsideBlock(command string) {
	if !r.InBlock() {
		r.Notice(Warning(sqlerr.NoActiveSQLTransaction, command+" can only be used in transaction blocks"))
	}
}

// point finds the newest savepoint of this name.
func (r *Runner) point(name, command string) (int, error) {
	if r.tx.status != Block && r.tx.status != Failed {
		return 0, sqlerr.New(sqlerr.NoActiveSQLTransaction, "%s can only be used in transaction blocks", command)
	}
	for i := range slices.Backward(r.tx.points) {
		if r.tx.points[i].name == name {
			return i, nil
		}
	}
	return 0, sqlerr.New(sqlerr.InvalidSavepoint, "savepoint %q does not exist", name)
}

func (r *Runner) rollbackTo(name string) error {
	i, err := r.point(name, "ROLLBACK TO SAVEPOINT")
	if err != nil {
		return err
	}
	p := r.tx.points[i]
	r.host.ClosePortalsSince(p.statement)
	if err := r.tx.txn.RollbackTo(p.mark); err != nil {
		return r.Translate(err)
	}
	r.tx.points = slices.Delete(r.tx.points, i+1, len(r.tx.points))
	r.memory.keepSavepoints(r.tx.points)
	r.tx.points[i].mark = r.tx.txn.Savepoint()
	r.undoSince(&p)
	r.tx.status, r.tx.readOnly = Block, p.readOnly
	return nil
}
