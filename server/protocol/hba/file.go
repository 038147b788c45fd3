package hba

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// PollEvery is how often the owner of a File should call Poll.
const PollEvery = 500 * time.Millisecond

// ErrInvalid marks the error for a file whose rules cannot be used.
var ErrInvalid = errors.New("invalid --hba-file")

// Options configures a File.
type Options struct {
	Path string
	// HasTLS says that clients can use TLS, and HasAuthority that their certificates can be verified.
	HasTLS, HasAuthority bool
	// HasSocket says that clients can come through a Unix socket.
	HasSocket bool
	Logger    *slog.Logger
}

// File holds the last valid rules of a file. It is safe for concurrent use.
type File struct {
	opts  Options
	rules atomic.Pointer[[]Rule]
	// own has the machine's addresses, if a rule has ever needed them.
	own       atomic.Pointer[[]netip.Prefix]
	isRefused atomic.Bool

	mu sync.Mutex
	// polled identifies what the last Poll has read, and tried what was last adopted or refused.
	polled, tried [sha256.Size]byte
}

// version is what the file held at one time.
type version struct {
	rules []Rule
	// err says why the file could not be read at all.
	err    error
	digest [sha256.Size]byte
}

// Open reads a file. Its error wraps ErrInvalid.
func Open(o Options) (*File, error) {
	f := &File{opts: o}
	f.own.Store(new([]netip.Prefix))
	return f, f.adopt(f.read())
}

func (f *File) read() version {
	t := &tokenizer{readFile: readRegularFile}
	lines, err := t.lines(f.opts.Path, 0)
	v := version{err: err}
	for _, l := range lines {
		r := parseRule(l, f.opts.HasSocket)
		if r.ClientCert != "" && !f.opts.HasAuthority {
			r = Rule{Line: r.Line, Err: errors.New("client certificates can only be checked with --tls-client-ca")}
		}
		v.rules = append(v.rules, r)
	}
	// The error is included, because an included file can be missing or empty without changing the content.
	v.digest = sha256.Sum256(fmt.Append(t.content, v.check()))
	return v
}

// check returns the first reason why the version cannot be used.
func (v *version) check() error {
	switch bad := slices.IndexFunc(v.rules, func(r Rule) bool { return r.Err != nil }); {
	case v.err != nil:
		return v.err
	case bad >= 0:
		return fmt.Errorf("line %d: %w", v.rules[bad].Line, v.rules[bad].Err)
	case len(v.rules) == 0:
		return errors.New("the file contains no entries")
	}
	return nil
}

func (f *File) adopt(v version) error {
	f.tried = v.digest
	err := v.check()
	if err == nil {
		err = f.findOwnAddresses(v.rules)
	}
	if f.isRefused.Store(err != nil); err != nil {
		return fmt.Errorf("%w %s: %w", ErrInvalid, f.opts.Path, err)
	}
	f.rules.Store(&v.rules)
	if i := slices.IndexFunc(v.rules, func(r Rule) bool { return r.Type == "hostssl" }); i >= 0 && !f.opts.HasTLS {
		f.opts.Logger.Warn("a hostssl rule cannot match, because the node offers no TLS; set --tls-cert", slog.Int("line", v.rules[i].Line))
	}
	for _, r := range v.rules {
		switch {
		case !r.Address.Is4In6():
		case r.Method == Reject:
			f.opts.Logger.Warn("a rule with a ::ffff: range rejects IPv4 clients, which it does not in PostgreSQL; write the IPv4 range", slog.Int("line", r.Line))
		default:
			f.opts.Logger.Warn("a rule with a ::ffff: range admits no IPv4 client; write the IPv4 range", slog.Int("line", r.Line))
		}
	}
	return nil
}

func (f *File) findOwnAddresses(rules []Rule) error {
	if !slices.ContainsFunc(rules, func(r Rule) bool { return r.Host == "samehost" || r.Host == "samenet" }) {
		return nil
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("list the addresses for samehost and samenet: %w", err)
	}
	var own []netip.Prefix
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p)
		}
	}
	f.own.Store(&own)
	return nil
}

// Reload reads the file at once. If it is invalid, the old rules stay.
func (f *File) Reload() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reload(f.read())
}

func (f *File) reload(v version) error {
	err := f.adopt(v)
	if err != nil {
		f.opts.Logger.Error("failed to reload the rules for connections; the old ones stay", slog.String("reason", err.Error()))
	} else {
		f.opts.Logger.Info("reloaded the rules for connections", slog.String("file", f.opts.Path), slog.Int("rules", len(v.rules)))
	}
	return err
}

// Poll reloads a changed file once two calls in a row have read the same content, because the first
// half of a file that is being written can be valid by itself.
func (f *File) Poll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := f.read()
	if v.digest == f.polled && v.digest != f.tried {
		_ = f.reload(v) // it logs the error
	}
	f.polled = v.digest
	_ = f.findOwnAddresses(*f.rules.Load()) // the last addresses stay
}

// Match returns the first rule that applies to a client, or nil. The caller must not change it.
func (f *File) Match(c Client) *Rule { return firstMatch(*f.rules.Load(), c, *f.own.Load()) }

// Read returns the lines that the file has now, including invalid ones. They need not be in force.
func (f *File) Read() ([]Rule, error) {
	v := f.read()
	return v.rules, v.err
}

// IsRefused reports whether the last version of the file was invalid, so that older rules are in force.
func (f *File) IsRefused() bool { return f.isRefused.Load() }
