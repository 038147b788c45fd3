package bench

import (
	"cmp"
	"flag"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	timelineSizes   = flag.String("timeline", "", "run TestTimeline with these backlogs, in millions, such as 1,10")
	timelineMemory  = flag.String("timeline-memory", "1GiB", "the --max-memory of each node")
	timelineOptions = flag.String("timeline-options", "", "further options of Fasti's table, such as time_column = 'at'")
	timelineID      = flag.String("timeline-id", "text", "the type of a message's ID: text or uuid")
	timelineBody    = flag.Int("timeline-body", bodyBytes, "the bytes of a body")
	timelineBuckets = flag.Int("timeline-buckets", 16, "the number of buckets, a multiple of four")
	timelineRanges  = flag.Bool("timeline-ranges", false, "use DejaQ's statements, which lease from a range of keys")
	timelineBurst   = flag.Int64("timeline-burst", 0, "also measure so many messages that fall due in the same second")
	timelineBeside  = flag.Bool("timeline-beside", false, "also measure leases beside a load")
	timelineMove    = flag.Bool("timeline-move", false, "also measure Fasti's cycle while the queue moves to another group")
	timelineNodes   = flag.Int("timeline-nodes", 1, "1, or 3 beside a PostgreSQL with two standbys")
	timelinePeer    = flag.Bool("timeline-postgres", true, "measure PostgreSQL too")
	timelineData    = flag.String("timeline-data", "", "keep the data of Fasti's one node in this directory, and go on with the backlog that is there")
	timelineLate    = flag.Bool("timeline-lateness", true, "on one node, also measure lateness and a restart")
)

// timelineDays is how far ahead messages are scheduled.
const timelineDays = 30

// TestTimeline measures a broker whose backlog is far larger than memory. Messages have random IDs, and fall
// due at random times of the coming month. At each size of the backlog, four workers lease the due messages,
// acknowledge them, and schedule as many new ones. They also cancel or move one message in a hundred. The
// clock of those statements is simulated, so that the messages which fall due are old ones.
func TestTimeline(t *testing.T) {
	gotest.Slow(t)
	if *timelineSizes == "" {
		t.Skip("run by make bench NAME=timeline")
	}
	var sizes []int64
	for field := range strings.SplitSeq(*timelineSizes, ",") {
		millions, err := strconv.ParseFloat(field, 64)
		require.NoError(t, err)
		sizes = append(sizes, int64(millions*1e6))
	}
	// Each system has the machine to itself, because its background work outlasts its statements.
	var fasti, postgres []timelineRates
	t.Run("Fasti", func(t *testing.T) { fasti = measureFastiTimeline(t, sizes) })
	if !*timelinePeer || t.Failed() {
		return
	}
	t.Run("PostgreSQL", func(t *testing.T) {
		dsn := ""
		if *timelineNodes > 1 {
			dsn = fastitest.StartReplicatedPostgres(t)
		} else {
			dsn = fastitest.StartPostgres(t, "-c", "shared_buffers=256MB")
		}
		b := newBroker(t, newSystem(t, "PostgreSQL", dsn), "")
		for _, size := range sizes {
			postgres = append(postgres, b.measure(size, func() time.Duration { return 0 }))
		}
		b.checkCount()
	})
	printf(t, "\n| Waiting | Measure | Fasti | PostgreSQL 18 | Ratio |\n| ---: | --- | ---: | ---: | ---: |\n")
	for i, p := range postgres {
		f := fasti[i]
		line := func(name string, fasti, postgres, ratio float64) {
			if postgres > 0 {
				printf(t, "| %d | %s | %.0f | %.0f | %.2f |\n", sizes[i], name, fasti, postgres, ratio)
			}
		}
		line("load, messages/s", f.load, p.load, f.load/p.load)
		line("cycle, messages/s", f.cycle.rate, p.cycle.rate, f.cycle.rate/p.cycle.rate)
		line("burst, messages/s", f.burst, p.burst, f.burst/p.burst)
		line("lease beside a load, p99 in ms", millis(f.beside), millis(p.beside), millis(p.beside)/millis(f.beside))
	}
}

// timelineRates has what was measured at one size. The rates are messages per second.
type timelineRates struct {
	load, burst float64
	cycle       cycleCost
	beside      time.Duration
}

// measure grows the backlog to a size, and measures what the flags ask for. cpu returns the CPU time of the server so far.
func (b *broker) measure(size int64, cpu func() time.Duration) (r timelineRates) {
	r.load, r.cycle = b.fill(size), b.medianCycle(cpu)
	if *timelineBeside {
		r.beside = b.leaseBesideLoad()
	}
	if *timelineBurst > 0 {
		r.burst = b.burst(*timelineBurst)
	}
	return r
}

func measureFastiTimeline(t *testing.T, sizes []int64) (rates []timelineRates) {
	dir, args := cmp.Or(*timelineData, t.TempDir()), []string{"--max-memory", *timelineMemory}
	var server *fastitest.Server
	if *timelineNodes > 1 {
		spec := fastitest.NodeSpec{Args: args}
		c := fastitest.StartNodes(t, spec, spec, spec)
		fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
		server = c.Nodes[0].Server
	} else {
		args = append(args, "--data", dir)
		server = fastitest.Start(t, args...)
	}
	options := []string{"due_column = 'at'"}
	if !*timelineRanges {
		options = append(options, "due_by = 'bucket'")
	}
	if *timelineOptions != "" {
		options = append(options, *timelineOptions)
	}
	b := newBroker(t, newSystem(t, "Fasti", server.DSN()), " WITH ("+strings.Join(options, ", ")+")")
	isAlone := *timelineNodes == 1 && *timelineLate && !*timelineRanges
	if isAlone && b.waiting.Load() == 0 {
		printf(t, "Nothing waits: %s\n", b.lateness(0))
	}
	for _, size := range sizes {
		r := b.measure(size, func() time.Duration { return server.CPU(t) })
		rates = append(rates, r)
		b.saveProgress()
		printf(t, "%d wait: load %.0f/s, cycle %.0f/s with %.0f µs of CPU time each, peak memory %d MiB\n",
			size, r.load, r.cycle.rate, r.cycle.micros, server.MaxRSS(t)>>20)
		printf(t, "  stored in %d of the groups\n", b.count("SELECT count(DISTINCT group_id) FROM fasti.shards WHERE table_name = 'messages'"))
		if *timelineMove {
			// The work of a move is on the followers too.
			cpu := func() time.Duration { return totalCPU(t, childProcesses(t)) }
			before := b.medianCycle(cpu)
			during, took := b.cycleBesideMove(cpu)
			printf(t, "  during a move of %.0f s, the cycle keeps %.2f of its rate; all nodes use %.0f µs for a message instead of %.0f\n",
				took.Seconds(), during.rate/before.rate, during.micros, before.micros)
		}
		if !isAlone {
			continue
		}
		printf(t, "  files of %.2f times the rows\n", float64(sizeOfFiles(t, dir))/float64(b.waiting.Load()*b.rowBytes()))
		printf(t, "  %s\n", b.lateness(r.load))
		b.cycle(time.Second)
		server.Kill()
		began := time.Now()
		server = fastitest.Start(t, args...)
		b.connectTo(newSystem(t, "Fasti", server.DSN()))
		_, err := b.handle(b.conns[0], 0)
		require.NoError(t, err)
		printf(t, "  the first messages are handled %.1f s after kill -9\n", time.Since(began).Seconds())
	}
	b.saveProgress()
	b.checkCount()
	return rates
}
