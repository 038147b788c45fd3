package etcdserver

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestLog(t *testing.T) {
	var log strings.Builder
	lg := zap.New(&slogCore{logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))})
	lg.Info("not interesting")
	lg.Warn("lost TCP streaming connection with remote peer")
	lg.Warn("simple token is not cryptographically signed")
	lg.With(zap.Int("member", 7)).Warn("slow disk", zap.Duration("took", time.Second))
	lg.Error("failed to update storage version", zap.Error(errors.New("cannot detect: missing term information")))
	lg.Error("bootstrap failed", zap.Error(errors.New("member count is unequal")))
	lg.Error("lost leader", zap.String("request", strings.Repeat("x", 2*valueMax)))
	require.Equal(t, `level=WARN msg="metadata store" event="slow disk" member=7 took=1s
level=ERROR msg="metadata store" event="lost leader" request=`+strings.Repeat("x", valueMax)+"…\n", log.String())
}
