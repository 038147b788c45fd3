package config

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/dejaq/fasti/internal/optimization"
)

// Flags collects a Config from the command line, the environment and the configuration file. The
// caller parses the command line into Set and then calls Load. Each flag of StartFlags has a
// variable and a key in the file, which are derived from its name.
type Flags struct {
	// Set holds the flags. The caller may add its own before it parses the command line.
	Set *flag.FlagSet
	// Environment, in the form of os.Environ, lets Load refuse misspelt variables.
	Environment []string

	config    Config
	file      string
	tokenFile string
	needsJoin bool
}

// StartFlags returns the flags of fasti start.
func StartFlags() *Flags {
	f := &Flags{Set: flag.NewFlagSet("fasti start", flag.ContinueOnError), config: Default()}
	set, c := f.Set, &f.config
	set.StringVar(&f.file, "config", "", "YAML `file` whose keys are these flags; flags and variables override it")
	set.StringVar(&c.Data, "data", c.Data, "data `directory`")
	set.Func("max-memory", "`size` of the node's memory, from which it derives its budgets, such as 2GiB (default that of the container or machine)", func(s string) (err error) {
		c.MaxMemory, err = ParseSize(s)
		return err
	})
	set.BoolVar(&c.Memory, "in-memory", false, "keep all data in memory, and lose it when the process ends")
	set.StringVar(&c.SQL, "sql", c.SQL, "`address` to listen on for SQL clients")
	set.StringVar(&c.Socket, "socket", "", "`directory` for a Unix socket for local SQL clients (default none)")
	set.StringVar(&c.HTTP, "http", c.HTTP, "`address` to listen on for health checks, metrics, line protocol and remote write")
	set.StringVar(&c.RPC, "rpc", c.RPC, "`address` to listen on for other nodes")
	set.BoolVar(&c.FastFailover, "fast-failover", false, "keep busy queues in memory on followers too, so that a new leader serves them at once")
	set.BoolVar(&c.HoldLevel, "hold-level", false, "keep the cluster's level from rising, so that the previous release can take over again")
	set.Func("hold-work", "comma-separated `names` of background jobs that wait until fasti.hold_work releases them, or all", list(&c.HoldWork))
	set.StringVar(&c.Advertise, "advertise", "", "`address` at which other nodes reach this one (default the --rpc address)")
	set.Func("join", "comma-separated --rpc `addresses` of the cluster to join; may include this node's own", list(&c.Join))
	set.UintVar(&c.Replace, "replace", 0, "with --join: the `id` of a lost node that this node replaces")
	set.BoolVar(&c.ReplaceSelf, "replace-self", false, "with --join: if the data directory is empty, replace the node that had this address")
	set.StringVar(&c.Token, "token", "", "`token` of the cluster to join, as fasti token prints it")
	set.StringVar(&f.tokenFile, "token-file", "", "`file` that contains the token; unlike --token, it does not show in the process list")
	set.Func("roles", "comma-separated `roles` of the node: data, meta, or gateway for neither (default data,meta)", list(&c.Roles))
	set.StringVar(&c.Zone, "zone", "", "`name` of the node's failure domain; replicas avoid sharing one (default none)")
	set.DurationVar(&c.RepairAfter, "repair-after", c.RepairAfter, "`duration` for which a node must be down before its replicas are rebuilt elsewhere")
	set.Func("cache", "`size` of the data cache, such as 512MiB (default a quarter of memory, at most 4GiB)", func(s string) (err error) {
		c.Cache, err = ParseSize(s)
		return err
	})
	set.Func("caches-off", "comma-separated `names` of caches to do without, or all; see fasti.optimizations", func(s string) (err error) {
		c.CachesOff, err = optimization.Parse(s, true)
		return err
	})
	set.Func("reserve", "`size` of the disk space set aside to start on a full disk (default: grows with the data, 64MiB to 608MiB)", func(s string) (err error) {
		c.Reserve, err = ParseSize(s)
		return err
	})
	set.Func("max-txn-bytes", "maximum `size` of one transaction's writes (default 1GiB)", func(s string) (err error) {
		c.MaxTxnBytes, err = ParseSize(s)
		return err
	})
	set.Func("max-slot-wal-keep-size", "`size` of the unconfirmed changes on this node at which a replication slot is lost (default: a tenth of the disk)", func(s string) (err error) {
		c.MaxSlotBytes, err = ParseSize(s)
		return err
	})
	set.StringVar(&c.TLSCert, "tls-cert", "", "PEM `file` with the TLS certificate for SQL clients (default self-signed)")
	set.StringVar(&c.TLSKey, "tls-key", "", "PEM `file` with the private key of --tls-cert")
	set.StringVar(&c.TLSClientCA, "tls-client-ca", "", "PEM `file` with the authorities of the client certificates that --hba-file asks for")
	set.StringVar(&c.HBAFile, "hba-file", "", "pg_hba.conf `file` that says who may connect to the SQL and HTTP ports (default: built-in rules)")
	set.BoolVar(&c.Insecure, "insecure", false, "let remote SQL clients connect without TLS, and to roles that have no password")
	set.StringVar(&c.OTLPPromote, "otlp-promote-resource-attributes", "", "comma-separated `names` of the OTLP resource attributes that become labels, or * for all")
	set.BoolVar(&c.IngestStrict, "ingest-strict", false, "answer 404 to HTTP writes that name an unknown database or retention policy")
	addLogFlags(set, c)
	return f
}

// InitFlags returns the flags of fasti init, and the place of its --timeout.
func InitFlags() (*Flags, *time.Duration) {
	f := &Flags{Set: flag.NewFlagSet("fasti init", flag.ContinueOnError), config: Default(), needsJoin: true}
	set, c := f.Set, &f.config
	set.StringVar(&f.file, "config", "", "a node's configuration `file`, from which to take the addresses and the token")
	set.Func("join", "comma-separated --rpc `addresses` of the nodes that are waiting to form a cluster", list(&c.Join))
	set.StringVar(&c.Token, "token", "", "the `token` that they were started with")
	set.StringVar(&f.tokenFile, "token-file", "", "`file` that contains the token")
	return f, set.Duration("timeout", time.Minute, "how long to wait for the nodes")
}

// Parse reads flags, the environment and the file that --config names.
// Usage and complaints about flags go to out.
func Parse(args []string, env func(string) (string, bool), out io.Writer) (Config, error) {
	f := StartFlags()
	f.Set.SetOutput(tokenHider{out})
	if err := f.Set.Parse(args); err != nil {
		return f.config, WithoutTokens(err)
	}
	if f.Set.NArg() > 0 {
		return f.config, WithoutTokens(fmt.Errorf("unexpected argument %q", f.Set.Arg(0)))
	}
	return f.Load(env)
}

// Load fills in the flags that the command line left out from the environment and then from the
// configuration file, and validates the result. Its errors never contain a token.
func (f *Flags) Load(env func(string) (string, bool)) (Config, error) {
	given := map[string]bool{}
	f.Set.Visit(func(option *flag.Flag) { given[option.Name] = true })
	var errs []error
	f.Set.VisitAll(func(option *flag.Flag) {
		name := variableOf(option.Name)
		if v, ok := env(name); ok && !given[option.Name] {
			given[option.Name] = true
			if err := option.Value.Set(v); err != nil {
				errs = append(errs, fmt.Errorf("%s=%q: %w", name, v, err))
			}
		}
	})
	var lines map[string]int
	if f.file != "" {
		var err error
		if lines, err = f.applyFile(given); err != nil {
			return f.config, WithoutTokens(errors.Join(append(errs, err)...))
		}
	}
	f.Set.VisitAll(func(option *flag.Flag) {
		if !given[option.Name] && lines[option.Name] == 0 {
			errs = append(errs, f.checkSpelling(option.Name))
		}
	})
	// Without this variable a node could outgrow its memory, or store what it should not.
	if _, ok := env("FASTI_MEMORY"); ok && !f.needsJoin {
		errs = append(errs, errors.New("FASTI_MEMORY is not supported; set FASTI_MAX_MEMORY or FASTI_IN_MEMORY instead"))
	}
	if c := &f.config; c.MaxMemory > 0 && !given["cache"] && lines["cache"] == 0 {
		c.Cache = min(c.Cache, CacheFor(c.MaxMemory))
	}
	if f.tokenFile != "" {
		errs = append(errs, f.locate(f.config.readToken(f.tokenFile), lines))
	}
	err := errors.Join(append(errs, f.locate(f.config.Validate(), lines))...)
	if err == nil && f.needsJoin && len(f.config.Join) == 0 {
		err = errors.New("fasti init needs the --join and the token that the nodes were started with")
	}
	return f.config, WithoutTokens(err)
}
