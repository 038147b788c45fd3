package etcd

import (
	"net/url"
	"sync"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
)

const (
	// A single voter elects itself, so a short tick costs little (1.5 % of a
	// core) and makes the start quick (86 ms).
	aloneTickMs, aloneElectionMs = 20, 200
	// Several wait for each other, also for one whose disk or processor is busy.
	tickMs, electionMs = 100, 1000

	// maxRequestBytes bounds one transaction, maxOps its conditions and its
	// operations each: a script that makes a schema of hundreds of tables commits at once.
	maxRequestBytes = 8 << 20
	maxOps          = 4 << 10

	// quotaBytes bounds the store; beyond it old revisions go, and if that is not enough
	// writes fail with ErrNoSpace.
	quotaBytes = 2 << 30
)

// shrinkLogFiles must be called before a member starts.
// etcd preallocates two files of its write-ahead log, of 64 MB each by default, which is far more
// than the metadata needs. The size has no option other than this variable. Files of any size can
// be read, and a longer record simply extends its file.
var shrinkLogFiles = sync.OnceFunc(func() { wal.SegmentSizeBytes = 4 << 20 })

// config returns the configuration of a member without listeners: other nodes reach it through
// p.Handler. p is nil for a store that is alone. members is only given to a member that joins.
func config(o *Options, p *Peer, members []Member) *embed.Config {
	// The address of a store that is alone is a placeholder: nobody dials it.
	self := Member{Name: o.NodeName, Address: "127.0.0.1:1"}
	cfg := embed.NewConfig()
	cfg.TickMs, cfg.ElectionMs = aloneTickMs, aloneElectionMs
	cfg.ClusterState = embed.ClusterStateFlagNew
	cfg.AdvertisePeerUrls = []url.URL{{Scheme: "http", Host: self.Address}}
	cfg.InitialCluster = self.Name + "=http://" + self.Address
	if p != nil {
		cfg.TickMs, cfg.ElectionMs = tickMs, electionMs
		cfg.AdvertisePeerUrls = []url.URL{{Scheme: "https", Host: p.Address}}
		cfg.InitialCluster = self.Name + "=" + peerURL(p.Address)
		if len(members) > 0 {
			cfg.ClusterState = embed.ClusterStateFlagExisting
			cfg.InitialCluster = initialCluster(members)
		}
		cfg.PeerTLSInfo = transport.TLSInfo{
			CertFile: p.Cert, KeyFile: p.Key, TrustedCAFile: p.CA, ClientCertAuth: true, ServerName: p.ServerName,
		}
	}
	cfg.Dir, cfg.Name = o.Dir, o.NodeName
	cfg.ListenPeerUrls, cfg.ListenClientUrls, cfg.AdvertiseClientUrls = nil, nil, nil
	cfg.InitialClusterToken = "fasti"
	cfg.PreVote, cfg.StrictReconfigCheck = true, true
	cfg.QuotaBackendBytes = o.quota
	cfg.MaxRequestBytes, cfg.MaxTxnOps = maxRequestBytes, maxOps
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = "periodic", "10m"
	// Small, so that a restart never replays more than this many entries.
	cfg.SnapshotCount, cfg.SnapshotCatchUpEntries = 5000, 5000
	if o.snapshotEagerly {
		cfg.SnapshotCount = 1
	}
	cfg.MaxLearners = maxLearners
	cfg.EnableGRPCGateway = false
	cfg.Metrics = "basic"
	cfg.AuthToken = "" // no users: access is by function call
	cfg.UnsafeNoFsync = o.NoSync
	logger := zap.New(&slogCore{logger: o.Logger})
	if o.Park {
		logger = logger.WithOptions(zap.WithFatalHook(parkHook{o.OnFatal}), zap.WithPanicHook(parkHook{o.OnFatal}))
	}
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(logger)
	return cfg
}
