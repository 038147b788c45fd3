package fastitest

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// Cut is a broken link from one node of a Cluster to another. No bytes travel from From to To, on
// the connections of either node, and neither node is told. A two-way cut is two Cuts.
type Cut struct {
	From, To *ClusterNode
	// Firewall makes the cut stop the connections that From opens to To, in both directions, and
	// leave those that To opens alone.
	Firewall bool
}

// SetCuts replaces the broken links of a Breakable cluster, so a call without any heals the network.
// The nodes at the ends of a cut must not be restarted while it lasts.
func (c *Cluster) SetCuts(cuts ...Cut) {
	// All nodes reach a node through its one proxy, which tells them apart by their process IDs.
	var dialers dialers
	for _, cut := range cuts {
		dialers.pids = append(dialers.pids, cut.From.PID(), cut.To.PID())
	}
	if len(cuts) > 0 {
		slices.Sort(dialers.pids)
		dialers.pids = slices.Compact(dialers.pids)
		dialers.refresh() // now, because the links that stay whole must not wait for it
	}
	for _, n := range c.Nodes {
		var requests, replies []int // of which processes the proxy holds them back
		for _, cut := range cuts {
			switch {
			case cut.To == n && cut.Firewall:
				requests, replies = append(requests, cut.From.PID()), append(replies, cut.From.PID())
			case cut.To == n:
				requests = append(requests, cut.From.PID())
			case cut.From == n && !cut.Firewall:
				replies = append(replies, cut.To.PID())
			}
		}
		if requests == nil && replies == nil {
			n.Link.Heal()
			continue
		}
		n.Link.Hold(func(client net.Conn, reply bool) bool {
			if reply {
				return slices.Contains(replies, dialers.find(client))
			}
			return slices.Contains(requests, dialers.find(client))
		})
	}
}

// dialers finds out from /proc which of some processes has opened a loopback connection.
type dialers struct {
	pids []int
	// byPorts maps the ports of a connection, as formatPorts writes them, to the process ID of its
	// first end, or to 0 for other processes.
	byPorts    sync.Map
	refreshing sync.Mutex
}

func formatPorts(from, to net.Addr) string {
	return fmt.Sprintf("%04X %04X", from.(*net.TCPAddr).Port, to.(*net.TCPAddr).Port) //nolint:errcheck // proxies listen on TCP
}

// find returns the process that has opened an accepted connection, or 0.
func (d *dialers) find(accepted net.Conn) int {
	ports := formatPorts(accepted.RemoteAddr(), accepted.LocalAddr())
	// The kernel can skip a line of its table when sockets come and go, so one look is not enough.
	for range 3 {
		if found, ok := d.byPorts.Load(ports); ok {
			pid, _ := found.(int)
			return pid
		}
		d.refreshing.Lock()
		if _, ok := d.byPorts.Load(ports); !ok {
			d.refresh()
		}
		d.refreshing.Unlock()
	}
	d.byPorts.Store(ports, 0) // the other end is closed
	return 0
}

// refresh adds the connections that exist now.
func (d *dialers) refresh() {
	// The table comes first, so that every socket in it is among the open files unless it was closed.
	table, _ := os.ReadFile("/proc/net/tcp")
	owners := map[string]int{}
	for _, pid := range d.pids {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, link := range links {
			if target, err := os.Readlink(link); err == nil {
				owners[target] = pid
			}
		}
	}
	for line := range strings.Lines(string(table)) {
		const local, remote, inode = 1, 2, 9
		if f := strings.Fields(line); len(f) > inode && f[inode] != "0" {
			_, from, _ := strings.Cut(f[local], ":")
			_, to, _ := strings.Cut(f[remote], ":")
			d.byPorts.LoadOrStore(from+" "+to, owners["socket:["+f[inode]+"]"])
		}
	}
}
