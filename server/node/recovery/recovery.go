package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/dejaq/fasti/server/node/datadir"
)

// ErrDeclined is returned by Run if Options.Confirm has said no.
var ErrDeclined = errors.New("the recovery was not confirmed; nothing was changed")

// Options says what to recover. All fields but From and DryRun are required.
type Options struct {
	// Data is the directory that becomes the new cluster's node.
	Data string
	// From are the directories of other survivors. They are only read.
	From []string
	// DryRun ends the recovery after the report.
	DryRun bool
	// Confirm is called after the report, and says whether to go on.
	Confirm func() (bool, error)
	// Out gets the report and the progress.
	Out    io.Writer
	Logger *slog.Logger
	// OnFatal is called when a store fails. It must end the process.
	OnFatal func(error)
	// RunNode starts a node on a data directory, calls repair, and stops the node. The node takes no
	// clients and runs no background jobs.
	RunNode func(ctx context.Context, dir string, repair func(context.Context, *Node) error) error
}

func (o *Options) say(format string, args ...any) { _, _ = fmt.Fprintf(o.Out, format+"\n", args...) }

// Run recovers o.Data. After a failure or a crash it can be run again.
func Run(ctx context.Context, o Options) (err error) {
	target, err := datadir.OpenExisting(o.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	if target.IsBeingReplaced() {
		return finishInterrupted(&o, target)
	}
	if self, err := datadir.ReadIdentity(o.Data); err == nil && self.Members == nil {
		if len(o.From) > 0 {
			return fmt.Errorf("%s holds a node that runs alone or was recovered already, so --from cannot add to it", o.Data)
		}
		return recoverSingle(ctx, &o, target, self)
	}

	p := newPlan(&o)
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.survey(ctx, target); err != nil {
		return err
	}
	p.report()
	if goesOn, err := o.ask(); !goesOn {
		return err
	}
	if err := p.build(ctx, target); err != nil {
		return errors.Join(fmt.Errorf("the recovery failed, and %s is unchanged: %w", o.Data, err), target.DiscardStaged())
	}
	if err := errors.Join(p.close(), target.CommitStaged()); err != nil {
		return fmt.Errorf("the recovery was interrupted; run it again: %w", err)
	}
	return sayHowToGoOn(&o)
}

// ask reports whether the operator, who has seen the report, wants the recovery.
func (o *Options) ask() (goesOn bool, err error) {
	if o.DryRun {
		o.say("This was a dry run. Nothing was changed.")
		return false, nil
	}
	if confirmed, err := o.Confirm(); err != nil || !confirmed {
		return false, cmp.Or(err, ErrDeclined)
	}
	return true, nil
}

// finishInterrupted completes a recovery that has passed its commit point.
func finishInterrupted(o *Options, target *datadir.Dir) error {
	o.say("An earlier recovery of %s was confirmed, and interrupted in its last step.", o.Data)
	if o.DryRun {
		o.say("Run the command without --dry-run to complete it.")
		return nil
	}
	if err := target.FinishReplacement(); err != nil {
		return err
	}
	return sayHowToGoOn(o)
}

func sayHowToGoOn(o *Options) error {
	self, err := datadir.ReadIdentity(o.Data)
	if err != nil {
		return err
	}
	o.say(`
%s is recovered. It is node %d of a new cluster, and its only node.
  1. Start it with fasti start, the roles data and meta, and without the old token.
  2. Get the new token from fasti token --data on that directory.
  3. Add nodes with --join, the new token and empty data directories.`, o.Data, self.Node)
	return nil
}
