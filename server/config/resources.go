package config

import (
	"math"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// AvailableMemory returns how many bytes of memory the process may use: those of the machine, or
// the limit of its cgroup or of one above it (a container, systemd's MemoryMax) if that is lower.
// It returns 0 if neither is known.
func AvailableMemory() int64 { return lowestLimit(memlimit.FromSystem, memlimit.FromCgroup) }

func lowestLimit(providers ...memlimit.Provider) int64 {
	var lowest uint64
	for _, provide := range providers {
		if limit, err := provide(); err == nil && limit > 0 && (lowest == 0 || limit < lowest) {
			lowest = limit
		}
	}
	return int64(min(lowest, math.MaxInt64))
}

// CacheFor returns the default cache size: a quarter of the available memory, within [64 MiB, 4 GiB].
func CacheFor(memory int64) int64 {
	if memory == 0 {
		return 256 << 20
	}
	return min(max(memory/4, 64<<20), 4<<30)
}

// FileLimits divides the file descriptors of the process among their users. Clients must never
// take them all, because the node has to stop when a store cannot create a file. The descriptors
// that are not assigned here serve the logs, the metadata, other nodes and temporary files.
type FileLimits struct {
	// SQLSockets bounds the accepted SQL connections. Further clients wait in the listen queue.
	SQLSockets int
	// Sessions bounds the SQL connections that are logged in (max_connections). It is lower than
	// SQLSockets, so that a client beyond it is still accepted and told why it is refused.
	Sessions int
	// HTTPSockets bounds the accepted HTTP connections.
	HTTPSockets int
	// StoreFiles bounds the data files that the stores keep open.
	StoreFiles int
}

// ProcessFileLimits returns the limits that follow from RLIMIT_NOFILE. The Go runtime has
// already raised its soft limit to the hard one.
func ProcessFileLimits() FileLimits {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fileLimits(1024)
	}
	return fileLimits(int(min(limit.Cur, 1<<20)))
}

func fileLimits(descriptors int) FileLimits {
	// SQL gets more sockets than its sessions need only if enough remain for 10,000 HTTP senders.
	sockets := min(max(descriptors*3/8, 8), max(descriptors/10, 2304), 4096)
	files := min(max(descriptors/8, (descriptors-2*sockets)/2, 16), 4096)
	return FileLimits{
		SQLSockets: sockets,
		Sessions:   min(sockets*7/8, 2000),
		// A proxied SQL client takes two descriptors. A sixteenth is left for temporary files and
		// for connections between nodes.
		HTTPSockets: min(max(descriptors*15/16-2*sockets-files, 4), 16384),
		StoreFiles:  files,
	}
}
