package disk

import (
	"errors"
)

// probeFile is the file in the data directory that Sync overwrites.
const probeFile = "PROBE"

// Sync overwrites a small file and syncs it, so that the caller can measure the disk.
func (w *Watcher) Sync() error {
	if w == nil {
		return nil
	}
	f, err := w.opts.FS.OpenReadWrite(w.opts.FS.PathJoin(w.opts.Dir, probeFile), "")
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("Fasti syncs this file to measure the disk.\n"), 0)
	return errors.Join(err, f.SyncData(), f.Close())
}
