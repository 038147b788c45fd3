package datadir

import (
	"encoding/json"
	"os"
	"syscall"

	"github.com/dejaq/fasti/server/service/clock"
)

const lastRunFile = "LASTRUN"

// lastRun describes when and where a node has last used a directory.
type lastRun struct {
	clock.Memory
	// Inode is that of the directory. A copy has another one.
	Inode uint64 `json:"inode"`
}

// LastRun returns what NoteRun has stored, and whether the directory has been copied since. Without a readable
// record, the memory is zero.
func (d *Dir) LastRun() (_ clock.Memory, isCopy bool) {
	var last lastRun
	if content, err := os.ReadFile(d.Sub(lastRunFile)); err != nil || json.Unmarshal(content, &last) != nil {
		return clock.Memory{}, false
	}
	return last.Memory, last.Inode != d.inode()
}

// NoteRun records that the node runs at a time. With isCopy, the directory goes on counting as a copy.
func (d *Dir) NoteRun(at clock.Memory, isCopy bool) error {
	last := lastRun{Memory: at}
	if !isCopy {
		last.Inode = d.inode()
	}
	content, err := json.Marshal(last)
	if err != nil {
		return err
	}
	return writeSynced(d.path, lastRunFile, string(content)+"\n")
}

func (d *Dir) inode() uint64 {
	var stat syscall.Stat_t
	_ = syscall.Stat(d.path, &stat) // the directory is open, and 0 is as good as any other number
	return stat.Ino
}
