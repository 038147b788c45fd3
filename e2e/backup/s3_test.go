package backup

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// startS3 starts an S3 server, whose only bucket is the folder "bucket" of root.
func startS3(t *testing.T) (root, address string) {
	root, address = t.TempDir(), fastitest.FreeAddress(t)
	require.NoError(t, os.Mkdir(filepath.Join(root, "bucket"), 0o700))
	s3 := fastitest.Command(t, fastitest.Tool("rclone"), "serve", "s3", root, "--addr", address, "--auth-key", "key,secret",
		"--config", "", "--cache-dir", t.TempDir())
	s3.SysProcAttr = fastitest.EndWithParent(syscall.SIGKILL)
	require.NoError(t, s3.Start())
	t.Cleanup(func() { _ = s3.Wait() })
	require.Eventually(t, func() bool {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil
	}, time.Minute, 20*time.Millisecond)
	return root, address
}

// useS3 gives the programs that the test starts from now on an endpoint, and the keys of startS3.
func useS3(t *testing.T, endpoint string) {
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": endpoint, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
		"AWS_SESSION_TOKEN": "", "AWS_ACCESS_KEY": "", "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(t.TempDir(), "none"),
	} {
		t.Setenv(name, value)
	}
}
