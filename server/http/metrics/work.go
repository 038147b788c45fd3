package metrics

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/jobs"
)

// maxQueues bounds the tables that a node reports with labels of their own.
const maxQueues = 100

func (c *Collector) addClients(read func() Clients) {
	sessions := c.gauge("fasti_pgwire_sessions", "Open client sessions.")
	maxSessions := c.gauge("fasti_pgwire_sessions_limit", "The most client sessions that the node accepts.")
	memory := c.gauge("fasti_statement_memory_bytes", "Memory of the running statements.")
	maxMemory := c.gauge("fasti_statement_memory_limit_bytes", "The most memory that the running statements may use together.")
	c.addReader(func(s *samples) {
		clients := read()
		s.add(sessions, float64(clients.Sessions))
		s.add(maxSessions, float64(clients.MaxSessions))
		s.add(memory, float64(clients.Memory))
		s.add(maxMemory, float64(clients.MaxMemory))
	})
}

func (c *Collector) addLocks(host *replica.Host, tables *replica.WaitCounter) {
	waits := c.counter("fasti_lock_waits_total", "Lock requests that had to wait.", "kind")
	seconds := c.counter("fasti_lock_wait_seconds_total", "Duration of the lock waits that have ended.", "kind")
	waiters := c.gauge("fasti_lock_waiters", "Lock requests that are waiting now.", "kind")
	rows, advisory := host.LockWaits()
	counters := map[string]*replica.WaitCounter{"row": rows, "advisory": advisory, "table": tables}
	c.addReader(func(s *samples) {
		for kind, counter := range counters {
			begun, waiting, total := counter.Read()
			s.add(waits, float64(begun), kind)
			s.add(seconds, total.Seconds(), kind)
			s.add(waiters, float64(waiting), kind)
		}
	})
}

func (c *Collector) addQueues(measure func(context.Context) ([]due.Lateness, error), delay prometheus.Histogram) {
	c.descs = append(c.descs, delay.Desc())
	c.addReader(func(s *samples) { *s = append(*s, delay) })

	lateness := c.gauge("fasti_queue_lateness_seconds", "How long ago the earliest due row of a table fell due; 0 if no row is due.", "database", "schema", "table")
	length := c.gauge("fasti_queue_length", "Rows of a table with a due_column in the groups that this node leads.", "database", "schema", "table")
	c.addProbe("queues", func(ctx context.Context, s *samples) error {
		list, err := measure(ctx)
		// The latest tables are kept, so that the limit hides no problem. The order of the others is
		// stable, so that their series do not come and go.
		slices.SortFunc(list, func(a, b due.Lateness) int {
			return cmp.Or(cmp.Compare(b.Oldest, a.Oldest), cmp.Compare(a.Table.ID, b.Table.ID))
		})
		for _, q := range list[:min(len(list), maxQueues)] {
			s.add(lateness, q.Oldest.Seconds(), q.Database, q.Table.Namespace, q.Table.Name)
		}
		slices.SortStableFunc(list, func(a, b due.Lateness) int { return cmp.Compare(b.Rows, a.Rows) })
		for _, q := range list[:min(len(list), maxQueues)] {
			s.add(length, float64(q.Rows), q.Database, q.Table.Namespace, q.Table.Name)
		}
		return err
	})
}

func (c *Collector) addJobs(counters *jobs.Counters) {
	runs := c.counter("fasti_job_runs_total", "Scheduled runs of background jobs that have ended.", "kind", "result")
	seconds := c.counter("fasti_job_seconds_total", "Duration of the scheduled runs that have ended.", "kind")
	running := c.gauge("fasti_jobs_running", "Scheduled runs in progress.", "kind")
	failing := c.gauge("fasti_jobs_failing", "Jobs whose last run failed.", "kind")
	names := map[schema.JobKind]string{
		schema.JobRetention: "retention", schema.JobCompression: "compression", schema.JobReorder: "reorder",
		schema.JobRefreshPolicy: "refresh_policy", schema.JobRefresh: "refresh", schema.JobProcedure: "procedure",
	}
	c.addReader(func(s *samples) {
		for kind, name := range names {
			k := &counters[kind]
			s.add(runs, float64(k.Successes.Load()), name, "success")
			s.add(runs, float64(k.Failures.Load()), name, "failure")
			s.add(runs, float64(k.Busy.Load()), name, "busy")
			s.add(seconds, float64(k.Nanos.Load())/1e9, name)
			s.add(running, float64(k.Running.Load()), name)
			s.add(failing, float64(k.Failing.Load()), name)
		}
	})
}

func (c *Collector) addBackups(read func() schedule.Health) {
	age := c.gauge("fasti_backup_age_seconds", "Age of the last good scheduled backup, or time since the first was due; 0 without a schedule.")
	interval := c.gauge("fasti_backup_interval_seconds", "Time between two scheduled backups; 0 without a schedule.")
	failing := c.gauge("fasti_backup_failing", "1 if the last scheduled backup, or the pruning after it, has failed.")
	c.addReader(func(s *samples) {
		h := read()
		s.add(age, h.AgeSeconds)
		s.add(interval, h.IntervalSeconds)
		s.add(failing, oneIf(h.IsFailing))
	})
}

func (c *Collector) addAdmission(controller *admission.Controller) {
	waiting := c.gauge("fasti_admission_waiting", "Long statements and background jobs that wait for their turn.")
	waited := c.counter("fasti_admission_wait_seconds_total", "Time that long work has waited for its turns.")
	share := c.gauge("fasti_admission_share_cores", "Cores that long work may use now. It is below the node's cores only while small commits suffer.")
	queued := c.gauge("fasti_statements_queued", "Short statements that wait to begin, because the cores are busy with others.")
	queueWaits := c.counter("fasti_statement_queue_waits_total", "Short statements that have waited to begin.")
	queueTime := c.counter("fasti_statement_queue_seconds_total", "Time that short statements have waited to begin.")
	abandoned := c.counter("fasti_statement_queue_abandoned_total", "Short statements that were cancelled or timed out before they began.")
	c.addReader(func(s *samples) {
		slots := controller.SlotStats()
		s.add(queued, float64(slots.Waiting))
		s.add(queueWaits, float64(slots.Waits))
		s.add(queueTime, slots.Waited.Seconds())
		s.add(abandoned, float64(slots.Abandoned))
		s.add(share, controller.Share())
		tasks, total := controller.Stats()
		s.add(waiting, float64(tasks))
		s.add(waited, total.Seconds())
	})
}

func (c *Collector) addBackgroundWork(jobs *background.Registry) {
	// Prometheus itself sets the label job.
	state := c.gauge("fasti_background_state", "1 for the current state of a background job.", "name", "class", "state", "waiting_for")
	debt := c.gauge("fasti_background_debt", "How far an owed background job is behind. At 1, users suffer.", "name")
	worked := c.counter("fasti_background_work_seconds_total", "Time that a background job has worked.", "name")
	waited := c.counter("fasti_background_wait_seconds_total", "Time that a background job has waited for its turns.", "name")
	failures := c.counter("fasti_background_failures_total", "Failed runs of a background job.", "name")
	success := c.gauge("fasti_background_last_success_timestamp_seconds", "When a run of a background job last succeeded, or 0.", "name")
	// Reading a debt takes the mutexes of groups.
	c.addProbe("background", func(_ context.Context, s *samples) error {
		for _, j := range jobs.Statuses() {
			s.add(state, 1, j.Name, j.Class, j.State, j.WaitingFor)
			if j.Class == admission.Owed.String() {
				s.add(debt, j.Debt, j.Name)
			}
			s.add(worked, j.Worked.Seconds(), j.Name)
			s.add(waited, j.Waited.Seconds(), j.Name)
			s.add(failures, float64(j.Failures), j.Name)
			s.add(success, float64(max(j.LastSuccess.Unix(), 0)), j.Name)
		}
		return nil
	})
}
