//go:build linux

package etcd

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

// TestFullDisk: a write that finds no space, in the log or in the store behind it, ends the
// process with the reason, and what was acknowledged before is there afterwards.
func TestFullDisk(t *testing.T) {
	if dir := os.Getenv("FASTI_TEST_FULL_DISK"); dir != "" {
		fillDisk(t, dir)
		return
	}
	dir := t.TempDir()
	// Two segments of the log take 128 MiB from the start.
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=160m"); err != nil {
		t.Skipf("no disk of its own: %v", err)
	}
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
	cmd := exec.Command(os.Args[0], "-test.run=^TestFullDisk$")
	cmd.Env = append(os.Environ(), "FASTI_TEST_FULL_DISK="+dir)
	var out, log strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &log
	require.Error(t, cmd.Run())
	require.Contains(t, log.String(), "no space left on device")

	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, "size=1g"))
	s, err := Open(t.Context(), Options{Program: etcdserver.Program{}, Dir: filepath.Join(dir, "etcd")})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	stored := strings.Fields(out.String())
	require.NotEmpty(t, stored)
	for _, key := range stored {
		_, ok, _, err := s.Get(t.Context(), key)
		require.NoError(t, err)
		require.True(t, ok, key)
	}
}

// fillDisk is the process of TestFullDisk: it prints the keys that were acknowledged.
func fillDisk(t *testing.T, dir string) {
	s, err := Open(t.Context(), Options{
		Program: etcdserver.Program{}, Dir: filepath.Join(dir, "etcd"), Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		OnFatal: func(err error) {
			_, _ = fmt.Fprintln(os.Stderr, err)
			os.Exit(3)
		},
	})
	require.NoError(t, err)
	for i := range 1000 {
		key := fmt.Sprintf("/k/%d", i)
		if _, err := s.Txn(t.Context(), Txn{Then: []Op{Put(key, make([]byte, 1<<20))}}); err == nil {
			fmt.Println(key)
		}
	}
	os.Exit(0) // nothing has failed
}
