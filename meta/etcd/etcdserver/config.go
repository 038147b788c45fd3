package etcdserver

import (
	"fmt"
	"net/url"
	"strings"
	"sync"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/dejaq/fasti/meta/etcd/member"
)

const (
	// A single voter elects itself, so a short tick costs little (1.5 % of a
	// core) and makes the start quick (86 ms).
	aloneTickMs, aloneElectionMs = 20, 200
	// Several wait for each other, also for one whose disk or processor is busy.
	tickMs, electionMs = 100, 1000

	// maxLearners lets the second and the third member join before either votes. Two voters would be
	// worse than one, because a write needs both.
	maxLearners = 2
)

// shrinkLogFiles must be called before a member starts.
// etcd preallocates two files of its write-ahead log, of 64 MB each by default, which is far more
// than the metadata needs. The size has no option other than this variable. Files of any size can
// be read, and a longer record simply extends its file.
var shrinkLogFiles = sync.OnceFunc(func() { wal.SegmentSizeBytes = 4 << 20 })

// config returns the configuration of a member without listeners: other nodes reach it through Serve.
func config(c *member.Config) *embed.Config {
	// The address of a store that is alone is a placeholder: nobody dials it.
	self := member.Info{Name: c.Name, Address: "127.0.0.1:1"}
	cfg := embed.NewConfig()
	cfg.TickMs, cfg.ElectionMs = aloneTickMs, aloneElectionMs
	cfg.ClusterState = embed.ClusterStateFlagNew
	cfg.AdvertisePeerUrls = []url.URL{{Scheme: "http", Host: self.Address}}
	cfg.InitialCluster = self.Name + "=http://" + self.Address
	if c.Address != "" {
		cfg.TickMs, cfg.ElectionMs = tickMs, electionMs
		cfg.AdvertisePeerUrls = []url.URL{{Scheme: "https", Host: c.Address}}
		cfg.InitialCluster = self.Name + "=" + member.PeerURL(c.Address)
		if len(c.Members) > 0 {
			cfg.ClusterState = embed.ClusterStateFlagExisting
			cfg.InitialCluster = initialCluster(c.Members)
		}
		cfg.PeerTLSInfo = transport.TLSInfo{
			CertFile: c.Cert, KeyFile: c.Key, TrustedCAFile: c.CA, ClientCertAuth: true, ServerName: c.ServerName,
		}
	}
	cfg.Dir, cfg.Name = c.Dir, c.Name
	cfg.ListenPeerUrls, cfg.ListenClientUrls, cfg.AdvertiseClientUrls = nil, nil, nil
	cfg.InitialClusterToken = "fasti"
	cfg.PreVote, cfg.StrictReconfigCheck = true, true
	cfg.QuotaBackendBytes = c.QuotaBytes
	cfg.MaxRequestBytes, cfg.MaxTxnOps = member.MaxRequestBytes, member.MaxOps
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = "periodic", "10m"
	// Small, so that a restart never replays more than this many entries.
	cfg.SnapshotCount, cfg.SnapshotCatchUpEntries = 5000, 5000
	if c.SnapshotEagerly {
		cfg.SnapshotCount = 1
	}
	cfg.MaxLearners = maxLearners
	cfg.EnableGRPCGateway = false
	cfg.Metrics = "basic"
	cfg.AuthToken = "" // no users: access is by function call
	cfg.UnsafeNoFsync = c.NoSync
	logger := zap.New(&slogCore{logger: c.Logger})
	if c.Park != nil {
		logger = logger.WithOptions(zap.WithFatalHook(parkHook{c.Park}), zap.WithPanicHook(parkHook{c.Park}))
	}
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(logger)
	return cfg
}

// initialCluster formats the members as etcd's configuration wants them.
func initialCluster(members []member.Info) string {
	parts := make([]string, len(members))
	for i, m := range members {
		name := m.Name
		if name == "" {
			name = fmt.Sprintf("member-%x", m.ID) // has not started yet
		}
		parts[i] = name + "=" + member.PeerURL(m.Address)
	}
	return strings.Join(parts, ",")
}
