// Package config is the configuration of a node: one struct, filled from flags,
// the environment (FASTI_…), a YAML file and defaults, in this order of precedence,
// and checked as a whole.
//
// # Why standard flags define the options
//
// Each option is declared once, as a flag, from whose name its variable and its key in the flat
// YAML file are derived. Viper ignores unknown keys by default and loses their lines. Cobra's flag
// types would have to be imported by every program that embeds a node. cmd/fasti rewrites flags
// with one dash before cobra sees them, so there are no one-letter flags but -h.
//
// # Why memory has several budgets
//
// Memory that a statement is using cannot be taken back, so there is no single pool that everything
// waits for. Caches and memtables share --cache, statements and sessions have their own budgets,
// and --max-memory sizes them all.
package config

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/dejaq/fasti/internal/optimization"
)

// The roles of a node.
const (
	// RoleData lets the node hold replicas of the data.
	RoleData = "data"
	// RoleMeta lets the node be one of the three that store the cluster's metadata.
	RoleMeta = "meta"
	// RoleGateway only serves SQL clients, as every node does.
	RoleGateway = "gateway"
)

// DefaultRepairAfter is the default of Config.RepairAfter.
const DefaultRepairAfter = 5 * time.Minute

// maxZoneBytes bounds the name of a zone, which every node keeps in memory for every other.
const maxZoneBytes = 63

// Config says how a node runs. The zero value is not valid; Default is.
type Config struct {
	// Data is the data directory; it is made when it does not exist. Default
	// "fasti-data". Not used with Memory.
	Data string
	// Memory keeps everything in memory: nothing survives the process. Only a gateway can join a cluster
	// like that.
	Memory bool
	// SQL, HTTP and RPC are the addresses to listen on, as HOST:PORT; port 0
	// picks a free one. An empty SQL or HTTP address does not listen.
	SQL, HTTP, RPC string
	// Socket is a directory in which SQL clients of this machine find a Unix socket, which costs
	// less than TCP; it is named after the port of SQL. Default: none.
	Socket string
	// Join lists RPC addresses of nodes of a cluster, and may include this node's own. A node with a
	// new data directory waits until one of them admits it, or until node.Init founds the cluster.
	// Later starts do not need it. Token is the secret that the nodes of the cluster share.
	Join  []string
	Token string
	// Replace is the id of a node of that cluster that is lost for good, whose place this one takes.
	Replace uint
	// ReplaceSelf lets a node with an empty data directory replace the node that had its address.
	ReplaceSelf bool
	// Advertise is where other nodes reach this one, as HOST:PORT. Default: the host of RPC, or
	// the machine's name if that is every address, with the port that is listened on.
	Advertise string
	// Roles are what the node does besides serving SQL clients: RoleData, RoleMeta or both, which is
	// the default. RoleGateway stands for neither.
	Roles []string
	// Zone names the node's failure domain, such as a rack or an availability zone. The replicas of
	// a group avoid sharing one. Default: none.
	Zone string
	// RepairAfter is how long another node must be down before its replicas are rebuilt elsewhere.
	// The value of the node that manages the cluster counts. Default, and for 0, 5 minutes.
	RepairAfter time.Duration
	// Cache is what the store may keep in memory, in bytes: blocks, memtables, and what has
	// changed since segments were written. Statements may use as much again. Default a quarter
	// of the machine's memory, at most 4 GiB.
	Cache int64
	// MaxMemory is the memory in bytes that the cache, statements and ingest share; see MemoryBudget.
	// Default, and for 0: the memory of the container or the machine.
	MaxMemory int64
	// Reserve is the disk space in bytes that the node sets aside to start on a full disk. By default,
	// and for 0, it grows with the data from 64 MiB to at most 608 MiB.
	Reserve int64
	// TLSCert and TLSKey are PEM files of the certificate that SQL clients see. Default: when
	// SQL or RPC is off loopback, one that the node makes and that nobody vouches for.
	TLSCert, TLSKey string
	// HBAFile is a pg_hba.conf that replaces the built-in rules for who may connect. It does not apply to
	// in-process connections. TLSClientCA is a PEM file with the authorities of the certificates that it asks for.
	HBAFile, TLSClientCA string
	// Insecure lets SQL clients of other machines come without TLS and without passwords.
	Insecure bool
	// IngestStrict refuses line protocol and remote write for an unknown database or retention
	// policy. By default such points are stored as if the request had not named it.
	IngestStrict bool
	// OTLPPromote lists the attributes of OTLP resources that become labels, separated by commas. "*" means all.
	OTLPPromote string
	// FastFailover makes followers keep busy queues in memory. That costs CPU time, but a new leader need
	// not replay their journals first.
	FastFailover bool
	// HoldLevel keeps the cluster's level from rising, so that the previous release can take over again.
	// A new cluster begins at that release's level.
	HoldLevel bool
	// HoldWork names the background jobs that do not run on this node until fasti.hold_work releases them.
	HoldWork []string
	// CachesOff has the caches that the node does without.
	CachesOff optimization.Set
	// Groups is how many replication groups a new node creates. Default 8.
	Groups int
	// MaxTxnBytes bounds what one transaction writes. Default 1 GiB.
	MaxTxnBytes int64
	// MaxSlotBytes bounds the changes that a replication slot keeps on this node. 0 is a tenth of the disk, or Cache in memory.
	MaxSlotBytes int64
	// LogFormat is LogText, also if empty, or LogJSON. LogLevel is the lowest level that is logged.
	// They configure the logger of fasti start; a Go program passes a logger of its own instead.
	LogFormat string
	LogLevel  slog.Level
	// LogMinDuration, unless nil, is the default of the parameter log_min_duration_statement.
	LogMinDuration *time.Duration
	// LogStatement, LogConnections and LogDisconnections are the defaults of the parameters with those
	// names. LogStatement is "none", also if empty, "ddl", "mod" or "all".
	LogStatement                      string
	LogConnections, LogDisconnections bool
}

// Default returns the configuration of a node that is told nothing.
func Default() Config {
	return Config{
		Data: "fasti-data", SQL: "127.0.0.1:5433", HTTP: "127.0.0.1:8433", RPC: "127.0.0.1:7433",
		Roles: []string{RoleData, RoleMeta}, Cache: CacheFor(AvailableMemory()), Groups: 8, MaxTxnBytes: 1 << 30,
		RepairAfter: DefaultRepairAfter,
	}
}

// Validate returns every complaint about the combination, each naming the field
// and its value.
func (c *Config) Validate() error {
	var errs []error
	complain := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if c.Data == "" && !c.Memory {
		complain("--data is empty")
	}
	for _, a := range []struct{ name, address string }{{"sql", c.SQL}, {"http", c.HTTP}, {"rpc", c.RPC}, {"advertise", c.Advertise}} {
		if _, _, err := net.SplitHostPort(a.address); a.address != "" && err != nil {
			complain("--%s=%q: %w", a.name, a.address, err)
		}
	}
	if c.Socket != "" && c.SQL == "" {
		complain("--socket=%q needs --sql, because the socket is named after the SQL port", c.Socket)
	}
	if len(c.Join) > 0 {
		switch {
		case c.Token == "":
			complain("--join needs --token-file or --token: what fasti token prints on a node of the cluster")
		case c.Memory && (c.HasRole(RoleData) || c.HasRole(RoleMeta)):
			complain("--join with --in-memory: a node of a cluster needs a data directory, unless it has --roles=gateway")
		case c.RPC == "":
			complain("--join needs --rpc: an address for other nodes")
		}
	}
	for _, address := range c.Join {
		if _, _, err := net.SplitHostPort(address); err != nil {
			complain("--join=%q: %w", address, err)
		}
	}
	if c.Replace > math.MaxUint16 {
		complain("--replace=%d: there is no such node", c.Replace)
	}
	for _, r := range c.Roles {
		if r != RoleData && r != RoleMeta && r != RoleGateway {
			complain("--roles: unknown role %q (known: data, meta, gateway)", r)
		}
	}
	if len(c.Roles) == 0 {
		complain("--roles is empty: give data, meta or both, or gateway for neither")
	}
	if len(c.Zone) > maxZoneBytes || !utf8.ValidString(c.Zone) || strings.ContainsFunc(c.Zone, unicode.IsControl) {
		complain("--zone=%q: at most %d bytes of printable text", c.Zone, maxZoneBytes)
	}
	if c.RepairAfter != 0 && c.RepairAfter < time.Second {
		complain("--repair-after=%s: must be at least 1s", c.RepairAfter)
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		complain("--tls-cert and --tls-key must be given together")
	}
	if c.Insecure && c.HBAFile != "" {
		complain("--insecure and --hba-file cannot be used together; write a rule with the method trust instead")
	}
	if !slices.Contains([]string{"", "none", "ddl", "mod", "all"}, c.LogStatement) {
		complain("--log-statement=%q: must be none, ddl, mod or all", c.LogStatement)
	}
	if c.Cache < 8<<20 {
		complain("--cache=%d: must be at least 8MiB", c.Cache)
	}
	if c.MaxMemory != 0 && c.MaxMemory < minMemoryLimit {
		complain("--max-memory=%d: must be at least 256MiB", c.MaxMemory)
	} else if c.MaxMemory != 0 && c.Cache > c.MaxMemory/2 {
		complain("--cache=%d: must be at most half of --max-memory", c.Cache)
	}
	if c.Reserve < 0 {
		complain("--reserve=%d: must not be negative", c.Reserve)
	}
	if c.MaxSlotBytes != 0 && c.MaxSlotBytes < 1<<20 {
		complain("--max-slot-wal-keep-size=%d: must be at least 1MiB", c.MaxSlotBytes)
	}
	if c.MaxTxnBytes < 1<<20 {
		complain("--max-txn-bytes=%d: must be at least 1MiB", c.MaxTxnBytes)
	}
	if c.Groups < 1 || c.Groups > 256 {
		complain("%d groups: must be between 1 and 256", c.Groups)
	}
	return errors.Join(errs...)
}

// HasRole reports whether the node has the role.
func (c *Config) HasRole(role string) bool { return slices.Contains(c.Roles, role) }

// ParseSize reads a number of bytes, with an optional unit: KB, MB, GB, KiB,
// MiB, GiB.
func ParseSize(s string) (int64, error) {
	units := []struct {
		suffix string
		bytes  int64
	}{
		{"KIB", 1 << 10},
		{"MIB", 1 << 20},
		{"GIB", 1 << 30},
		{"TIB", 1 << 40},
		{"KB", 1e3},
		{"MB", 1e6},
		{"GB", 1e9},
		{"TB", 1e12},
		{"B", 1},
	}
	text := strings.ToUpper(strings.TrimSpace(s))
	unit := int64(1)
	for _, u := range units {
		if t, ok := strings.CutSuffix(text, u.suffix); ok {
			text, unit = strings.TrimSpace(t), u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || n < 0 || n*float64(unit) > 1<<50 {
		return 0, fmt.Errorf("%q is not a size such as 512MiB", s)
	}
	return int64(n * float64(unit)), nil
}

func list(dst *[]string) func(string) error {
	return func(s string) error {
		*dst = nil
		for _, part := range strings.Split(s, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*dst = append(*dst, part)
			}
		}
		return nil
	}
}

// Public reports whether SQL clients of other machines can reach the node.
func (c *Config) Public() bool { return c.SQL != "" && !Loopback(c.SQL) }

// Loopback reports whether an address, as HOST:PORT, is reached from this machine alone.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
