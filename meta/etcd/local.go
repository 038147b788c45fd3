package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// localMember is one run of the etcd server in this process, and its client.
type localMember struct {
	server member.Server
	client *clientv3.Client
	// stopServing ends the client API for other nodes. It is nil while the store is not shared.
	stopServing func()
	retired     atomic.Bool // it has been asked to end
	once        sync.Once
}

func (r *localMember) id() uint64 { return r.server.ID() }

// memberAddresses returns the members' addresses as far as this one has applied the log.
func (r *localMember) memberAddresses() (addresses []string) {
	for _, m := range r.server.Members() {
		addresses = append(addresses, m.Address)
	}
	return addresses
}

func (r *localMember) stopped() bool {
	select {
	case <-r.server.Stopping():
		return true
	default:
		return false
	}
}

// close stops the server. Only the first call does anything.
func (r *localMember) close() (err error) {
	r.once.Do(func() {
		r.retired.Store(true)
		if r.stopServing != nil {
			r.stopServing()
		}
		err = r.client.Close()
		if errors.Is(err, context.Canceled) {
			err = nil // the in-process client reports its own end
		}
		r.server.Close()
	})
	return err
}

// startMember starts the server, and does not wait for it to answer. If it is new and joins a
// store that exists, members lists the store's members, including the new one.
func startMember(o *Options, p *Peer, members []Member) (*localMember, error) {
	c := member.Config{
		Dir: o.Dir, Name: o.NodeName, Logger: o.Logger, NoSync: o.NoSync,
		Members: members, QuotaBytes: o.quota, SnapshotEagerly: o.snapshotEagerly,
	}
	if o.Park {
		c.Park = o.OnFatal
	}
	if p != nil {
		c.Address, c.CA, c.Cert, c.Key, c.ServerName = p.Address, p.CA, p.Cert, p.Key, p.ServerName
	}
	server, err := o.Program.Start(c)
	if err != nil {
		return nil, fmt.Errorf("etcd: start in %s: %w", o.Dir, err)
	}
	r := &localMember{server: server, client: server.Client()}
	if p != nil {
		r.stopServing = p.Handler.serve(server)
		warnOfProxy(o.Logger, p.Address)
	}
	return r, nil
}

// warnOfProxy warns if the environment diverts the traffic between members to an HTTP proxy. etcd
// has no option against that, and a library must not change its program's environment.
func warnOfProxy(logger *slog.Logger, address string) {
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}}); proxy != nil {
		logger.Warn("HTTPS_PROXY diverts the traffic of the metadata store; list the nodes in NO_PROXY")
	}
}

// startSoleMember starts the only member of a store, and waits until it answers.
func startSoleMember(ctx context.Context, o *Options, p *Peer) (*localMember, error) {
	r, err := startMember(o, p, nil)
	if err != nil {
		return nil, err
	}
	timeout := time.NewTicker(o.StartTimeout)
	defer timeout.Stop()
	for err == nil {
		select {
		case <-r.server.Ready():
			return r, nil
		case <-r.server.Stopped():
			err = errors.New("it stopped while it started")
		case <-timeout.C:
			// A member without peers is only slow, whereas one with peers cannot win its election here.
			if len(r.server.Members()) > 1 {
				err = fmt.Errorf("it was not ready within %v", o.StartTimeout)
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return nil, errors.Join(fmt.Errorf("etcd: the store in %s: %w", o.Dir, err), r.close())
}

// Share makes a store that was alone reachable for other nodes. It restarts the server with the
// longer timeouts that several members need; requests wait for about a second meanwhile. On a store
// that is shared already it does nothing.
func (s *Store) Share(ctx context.Context, p Peer) error {
	if s.announced.Load() {
		return nil
	}
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.closing.Err() != nil {
		return ErrClosed
	}
	if s.peer.Load() == nil {
		_ = s.local.Load().close()
		// The store is down until this returns, so the caller's deadline does not count.
		r, err := startSoleMember(s.closing, &s.opts, &p)
		if err != nil {
			if s.closing.Err() != nil {
				return ErrClosed
			}
			s.fatal(fmt.Errorf("share the metadata store: %w", err))
			return err
		}
		s.peer.Store(&p)
		s.remotes.open(&p)
		s.local.Store(r)
		s.useEndpoint(endpoint{client: r.client}, 0)
		s.wg.Go(func() { s.watchdog(r) })
		s.wg.Go(s.maintainRoute)
	}
	return s.announce(ctx)
}

// ReloadTLS makes the node's member use the present contents of its certificate files, and expect
// serverName of other members. etcd reads the trusted certificates only when it starts, so the member
// is restarted. Its requests go to other members meanwhile, or wait. ReloadTLS returns when the member
// serves again, so that the caller can go on to the next node without losing the majority.
func (s *Store) ReloadTLS(ctx context.Context, serverName string) error {
	r, err := s.restartMember(serverName)
	if r == nil {
		return err
	}
	select {
	case <-r.server.Ready():
	case <-r.server.Stopped(): // the watchdog finds out why
	case <-ctx.Done():
		return fmt.Errorf("etcd: wait for the restarted member: %w", context.Cause(ctx))
	}
	return nil
}

// restartMember returns the running member that expects serverName, or nil if the node has none.
func (s *Store) restartMember(serverName string) (*localMember, error) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	old, before := s.local.Load(), s.peer.Load()
	switch {
	case s.closing.Err() != nil:
		return nil, ErrClosed
	case before == nil || before.ServerName == serverName:
		return old, nil
	}
	p := *before
	p.ServerName = serverName
	s.peer.Store(&p)
	if old == nil || old.stopped() { // a member that has stopped belongs to its watchdog
		return nil, nil
	}
	_ = old.close()
	r, err := startMember(&s.opts, &p, nil)
	if err != nil {
		s.fatal(fmt.Errorf("restart the metadata store: %w", err))
		return nil, err
	}
	s.local.Store(r)
	s.wg.Go(func() { s.watchdog(r) })
	s.suspectRoute()
	return r, nil
}

// announce tells the other members the address of this node's member, if they know another one. A
// member that was removed while its node was down is deleted instead. The caller holds s.lifecycle.
func (s *Store) announce(ctx context.Context) error {
	r, address := s.local.Load(), s.peer.Load().Address
	err := s.Retry(ctx, func(ctx context.Context) error {
		if r == nil {
			return nil
		}
		members, err := s.Members(ctx)
		if err != nil {
			return err
		}
		switch i := slices.IndexFunc(members, func(m Member) bool { return m.ID == r.id() }); {
		case i < 0:
			return s.deleteMember(r)
		case members[i].Address == address:
			return nil
		}
		rctx, cancel := s.request(ctx)
		defer cancel()
		_, err = s.client().MemberUpdate(rctx, r.id(), []string{member.PeerURL(address)})
		return classify(ctx, err)
	})
	s.announced.Store(err == nil)
	return err
}

// IsMember reports whether this node has a copy of the store. If not, it is a client of others.
func (s *Store) IsMember() bool { return s.local.Load() != nil }

// Join gives a client its own copy of the store, as a learner; see Promote. It does nothing if the
// node is a member already. The caller should try again after an error: Join fails, for example,
// when the member list changes while the new member starts.
func (s *Store) Join(ctx context.Context) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch {
	case s.closing.Err() != nil:
		return ErrClosed
	case s.IsMember():
		return nil
	}
	members, err := s.addSelf(ctx)
	if err != nil {
		return err
	}
	// An attempt that failed may have left a database without a log.
	if err := s.deleteDir(); err != nil {
		return err
	}
	r, err := startMember(&s.opts, s.peer.Load(), members)
	if err != nil {
		return err
	}
	s.local.Store(r)
	s.wg.Go(func() { s.watchdog(r) })
	return nil
}

// addSelf adds this node to the member list as a learner, and returns the list.
func (s *Store) addSelf(ctx context.Context) ([]Member, error) {
	members, err := s.Members(ctx)
	if err != nil {
		return nil, err
	}
	address := s.peer.Load().Address
	for i, m := range members {
		switch {
		case m.Address == address && m.Name == "": // from an attempt that failed
			members[i].Name = s.opts.NodeName
			return members, nil
		case m.Address == address || m.Name == s.opts.NodeName:
			// This member has run, but its files are gone. It must not be continued, because it has
			// forgotten its log and its votes.
			if err := s.Remove(ctx, m.ID); err != nil {
				return nil, err
			}
		}
	}
	rctx, cancel := s.request(ctx)
	defer cancel()
	resp, err := s.client().MemberAddAsLearner(rctx, []string{member.PeerURL(address)})
	if err != nil {
		return nil, fmt.Errorf("etcd: add this node as a member: %w", err)
	}
	members = membersOf(resp.Members)
	for i := range members {
		if members[i].ID == resp.Member.ID {
			members[i].Name = s.opts.NodeName
		}
	}
	return members, nil
}

// watchdog waits for the server to stop without having been asked to. That is fatal, unless the
// member was removed from the store.
func (s *Store) watchdog(r *localMember) {
	select {
	case <-s.closing.Done():
		return
	case <-r.server.Stopped():
	}
	if r.retired.Load() {
		return
	}
	err := errors.New("etcd: the metadata store stopped unexpectedly")
	if s.peer.Load() != nil && s.wasRemoved(r) {
		s.lifecycle.Lock()
		err = s.deleteMember(r)
		s.lifecycle.Unlock()
	}
	if err != nil && s.closing.Err() == nil {
		s.fatal(err)
	}
}

// wasRemoved reports whether the other members say that r is no longer one of them.
func (s *Store) wasRemoved(r *localMember) bool {
	members, err := s.Members(s.closing)
	return err == nil && !slices.ContainsFunc(members, func(m Member) bool { return m.ID == r.id() })
}

// deleteMember turns the node into a client after its member was removed. The caller holds
// s.lifecycle.
func (s *Store) deleteMember(r *localMember) error {
	if !s.local.CompareAndSwap(r, nil) {
		return nil
	}
	s.opts.Logger.Info("this node is no longer a member of the metadata store")
	return errors.Join(r.close(), s.deleteDir())
}

// deleteDir deletes the store's directory. It renames it first, so that a crash cannot leave half
// of a store behind.
func (s *Store) deleteDir() error {
	trash := s.opts.Dir + ".removed"
	if err := os.RemoveAll(trash); err != nil {
		return err
	}
	if err := os.Rename(s.opts.Dir, trash); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.RemoveAll(trash)
}
