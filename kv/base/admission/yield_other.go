//go:build !linux

package admission

// yieldThread does nothing here, so small commits rely on the share alone.
func yieldThread() {}
