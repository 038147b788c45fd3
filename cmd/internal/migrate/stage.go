package migrate

import "errors"

// A stage is the state of a migration. The journal alone determines it, so a command that fails or
// is killed leaves one of these stages behind. These are all transitions:
//
//	From        By                                                            To
//	empty       a run without --follow passes its trial                       plain
//	plain       such a run verifies all rows, and creates the last objects    (complete)
//	empty       --follow passes its trial                                     copying
//	copying     --follow has created the slot, and copied the tables          catchingUp
//	catchingUp  --follow has applied the backlog, and compared all tables     streaming
//	(slot)      the slot turns out to be lost, also after --abort             copying
//	(slot)      --finish settles twice, and finds no change the second time   completing
//	completing  the same --finish finds the slot empty, and drops it          (complete)
//	completing  any later command removes the last objects again              the stage before
//
// (slot) stands for copying, catchingUp and streaming. In each of them, --verify settles once and
// stays there. A complete migration has no journal.
//
// No stage says that the rows are final, because the writers may return to the source after any
// failure. Only a command that has itself found the target current may complete the migration.
type stage int

const (
	stageEmpty stage = iota
	stagePlain
	stageCopying
	stageCatchingUp
	stageStreaming
	stageCompleting
)

// following is the journal's record that the migration follows its source.
func following() *step { return &step{label: "following"} }

// firstCopy is the record that the slot's first round has copied the tables.
func firstCopy() *step { return &step{label: "first copy"} }

// streamComparison is the record that all tables have been compared after the first copy had caught up.
func streamComparison() *step { return &step{label: "comparison after catching up"} }

// completion is the record that the target may have objects of the phase afterVerification.
func completion() *step { return &step{label: "verification"} }

func (j *journal) stage() stage {
	switch {
	case !j.isResumed:
		return stageEmpty
	case !j.has(following()):
		return stagePlain
	case j.has(completion()):
		return stageCompleting
	case !j.has(firstCopy()):
		return stageCopying
	case !j.has(streamComparison()):
		return stageCatchingUp
	}
	return stageStreaming
}

// admit fails if the command has no transition from this stage.
func (s stage) admit(o Options) error {
	switch {
	case s == stageEmpty && o.usesStream() && !o.Follow:
		return errors.New("the target database follows no source; begin with fasti migrate --follow")
	case s == stagePlain && o.usesStream():
		return errors.New("the target database has an unfinished migration without --follow; resume that, or use a new database")
	case s > stagePlain && !o.usesStream():
		return errors.New("the target database follows a source; go on with --follow or --finish")
	}
	return nil
}
