package statement

import (
	"context"

	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// AlterSystem runs ALTER SYSTEM. Unlike in PostgreSQL, the value applies without a reload.
func (who *Identity) AlterSystem(ctx context.Context, st *ast.AlterSystem) error {
	r := who.runner
	if r.Routines.InCall() {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "ALTER SYSTEM cannot be executed from a function")
	}
	if err := r.alone(st); err != nil {
		return err
	}
	switch a, err := who.Authority(); {
	case err != nil:
		return err
	case !a.IsSuperuser && st.Set.Name == "":
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to perform ALTER SYSTEM RESET ALL")
	case !a.IsSuperuser:
		return errMayNotSet(st.Set.Name)
	}
	if err := who.storeSystemValue(ctx, st.Set); err != nil {
		return err
	}
	// Every node follows the stored values by itself. Waiting for that lets the client rely on them at once.
	for _, failure := range r.Engine.Monitor.Reload(ctx, monitor.ReloadRequest{}) {
		r.Notice(Warning(sqlerr.Warning, "could not confirm the new value on "+failure.Error()))
	}
	return nil
}

func (who *Identity) storeSystemValue(ctx context.Context, st *ast.SetVar) error {
	if st.Default {
		return who.runner.Engine.SystemSettings.Reset(ctx, st.Name)
	}
	text, err := who.SettingText(st)
	if err != nil {
		return err
	}
	return who.runner.Engine.SystemSettings.Set(ctx, st.Name, text)
}

func (r *Runner) checkLevel(level uint32, feature string) error {
	if nodes := r.Engine.Cluster.View(); nodes.Level() < level {
		return sqlerr.New(sqlerr.FeatureNotSupported, "%s is not supported %s", feature, nodes.UntilLevelRises())
	}
	return nil
}
