// Package arm64 tests that the arm64 binary computes and stores the same as the amd64 one. It exports
// nothing. Its tests need both binaries, so they are skipped except under make test-arm64.
//
// The tests run natively. The script fasti.sh starts the arm64 server under QEMU's user-mode emulator,
// which needs neither root nor binfmt_misc. On an amd64 host, QEMU keeps the host's stronger memory
// ordering and its page size, so these tests cannot find faults that depend on either.
package arm64
