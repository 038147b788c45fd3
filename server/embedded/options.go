package embedded

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/server/config"
)

// defaultCache is small compared with a server's, because the memory belongs to the program.
const defaultCache = 128 << 20

// Options says how a database runs. The zero value is a single node that listens on no port and
// logs nothing.
type Options struct {
	// Memory is the memory in bytes that the cache and the statements share, at least 256 MiB. The
	// program decides how much garbage may add to it, with debug.SetMemoryLimit. Default: the memory
	// of the container or the machine.
	Memory int64
	// Cache is the size of the data cache in bytes, at least 8 MiB. Default: a quarter of Memory if
	// that is set, and otherwise 128 MiB.
	Cache int64
	// Logger receives the messages that an operator should see.
	Logger *slog.Logger
	// Registerer has the fasti_* metrics while the database runs. To give several databases the
	// same registry, label each with prometheus.WrapRegistererWith.
	Registerer prometheus.Registerer

	// RPC is the HOST:PORT to listen on for other nodes. Every node of a cluster needs it.
	RPC string
	// Join lists the RPC addresses of nodes whose cluster a new data directory joins, and Token is
	// that cluster's secret; see node.Token. Later starts need neither.
	Join  []string
	Token string
	// Gateway joins without the data and meta roles: the node runs the program's SQL, but other
	// nodes store all rows and metadata. A gateway needs no directory. Without one it needs Join and
	// Token at every start, and leaves the cluster when it is closed.
	Gateway bool
	// Advertise is the HOST:PORT at which other nodes reach this one, if that is not RPC.
	Advertise string
	// Zone names the node's failure domain, such as a rack. The replicas of a group avoid sharing one.
	Zone string
	// Replace is the ID of a node that is lost for good, whose place a new data directory takes.
	// ReplaceSelf instead replaces whichever node had this one's address, and can stay set.
	Replace     int
	ReplaceSelf bool

	// Configure may change any other setting of the fasti start command, for example to listen for
	// SQL clients. It is called once, after the fields above have been applied.
	Configure func(*config.Config)
}

// nodeConfig returns the configuration of the node that stores its data in dir.
func (o *Options) nodeConfig(dir string) (config.Config, error) {
	c := config.Default()
	c.Data, c.Memory = dir, dir == ""
	c.SQL, c.HTTP, c.RPC = "", "", o.RPC
	c.Cache = cmp.Or(o.Cache, defaultCache)
	if c.MaxMemory = o.Memory; o.Memory > 0 && o.Cache == 0 {
		c.Cache = config.CacheFor(o.Memory)
	}
	if o.Replace < 0 {
		return c, errors.New("fasti: Options.Replace must not be negative")
	}
	c.Join, c.Token, c.Advertise, c.Zone = o.Join, o.Token, o.Advertise, o.Zone
	c.Replace, c.ReplaceSelf = uint(o.Replace), o.ReplaceSelf
	if o.Gateway {
		c.Roles = []string{config.RoleGateway}
	}
	if o.Configure != nil {
		o.Configure(&c)
	}
	return c, nil
}
