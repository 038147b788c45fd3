package datadir

import (
	"encoding/json"
	"os"
	"syscall"
	"time"
)

const lastRunFile = "LASTRUN"

// lastRun describes when and where a node has last used a directory.
type lastRun struct {
	Time time.Time `json:"time"`
	// Inode is that of the directory. A copy has another one.
	Inode uint64 `json:"inode"`
}

// LastRun returns what NoteRun has stored, and whether the directory has been copied since. Without a readable
// record, the time is zero.
func (d *Dir) LastRun() (at time.Time, isCopy bool) {
	var last lastRun
	if content, err := os.ReadFile(d.Sub(lastRunFile)); err != nil || json.Unmarshal(content, &last) != nil {
		return time.Time{}, false
	}
	return last.Time, last.Inode != d.inode()
}

// NoteRun records that the node runs at a time. With isCopy, the directory goes on counting as a copy.
func (d *Dir) NoteRun(at time.Time, isCopy bool) error {
	last := lastRun{Time: at}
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
