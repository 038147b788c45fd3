package etcd

import (
	"context"
	"fmt"
	"net"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dejaq/fasti/meta/etcd/member"
)

// Peer says how a store is shared by several nodes. Members talk to each other in HTTP/1.1 over
// TLS, and authenticate with certificates.
type Peer struct {
	// Address is where other nodes reach Handler, as HOST:PORT.
	Address string
	// Handler answers them. The caller serves it before Open, which may wait for them.
	Handler *Handler
	// CA, Cert and Key are PEM files. ServerName is the name in every member's certificate.
	CA, Cert, Key string
	ServerName    string
	// Dial returns an authenticated connection that the node at address passes to its
	// Handler.ServeClient.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Seeds are the addresses at which Open looks for members. One that answers is enough.
	Seeds []string
	// OnMembers, unless nil, is called with the member list when it has changed, so that the caller
	// can store the Seeds of the next start. Calls do not overlap.
	OnMembers func([]Member)
}

// Member is a node that has a copy of the store.
type Member = member.Info

// Members lists the members of the store. It is linearizable.
func (s *Store) Members(ctx context.Context) (members []Member, err error) {
	err = s.Retry(ctx, func(ctx context.Context) error {
		rctx, cancel := s.request(ctx)
		defer cancel()
		members, err = listMembers(rctx, s.client())
		return classify(ctx, err)
	})
	return members, err
}

func listMembers(ctx context.Context, c *clientv3.Client) ([]Member, error) {
	resp, err := c.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	return membersOf(resp.Members), nil
}

// Answers reports whether a member completes a linearizable read in time. Such a member is up,
// reaches the leader, and has applied the whole log.
func (s *Store) Answers(ctx context.Context, m Member) bool {
	c := s.clientOf(m)
	if c == nil {
		return false
	}
	ctx, cancel := s.request(ctx)
	defer cancel()
	_, err := listMembers(ctx, c)
	return err == nil
}

// clientOf returns the client of a particular member, or nil if this node cannot connect to it.
func (s *Store) clientOf(m Member) *clientv3.Client {
	if r := s.local.Load(); r != nil && r.id() == m.ID {
		return r.client
	}
	for _, e := range s.remotes.endpoints(m.Address) {
		if e.address == m.Address {
			return e.client
		}
	}
	return nil
}

// Promote gives a learner its vote. It fails while the learner is far behind.
func (s *Store) Promote(ctx context.Context, id uint64) error {
	rctx, cancel := s.request(ctx)
	defer cancel()
	if _, err := s.client().MemberPromote(rctx, id); err != nil {
		return fmt.Errorf("etcd: promote member %x: %w", id, err)
	}
	return nil
}

// Remove takes a member out of the store. Its node, if it is up, deletes its copy and goes on as a
// client. etcd refuses a removal that would leave the live voters without a majority.
func (s *Store) Remove(ctx context.Context, id uint64) error {
	members, err := s.Members(ctx)
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
	if err != nil || i < 0 {
		return err
	}
	s.moveLeadership(ctx, members[i], members)
	rctx, cancel := s.request(ctx)
	defer cancel()
	if _, err := s.client().MemberRemove(rctx, id); err != nil {
		return fmt.Errorf("etcd: remove member %x: %w", id, err)
	}
	return nil
}

// Resign hands the leadership of the store to one of the named members, if this node's member has it.
// The handover needs no write to this node's disk.
func (s *Store) Resign(ctx context.Context, heirs []string) {
	r := s.local.Load()
	if r == nil || !r.server.IsLeader() {
		return
	}
	for _, m := range r.server.Members() {
		if !m.Learner && slices.Contains(heirs, m.Name) {
			ctx, cancel := s.request(ctx)
			_ = r.server.MoveLeader(ctx, m.ID) // if the member hangs, the others elect a leader
			cancel()
			return
		}
	}
}

// moveLeadership asks a member to hand its leadership over, which spares the store an election
// timeout when the member is removed. A member that does not lead refuses, and that is fine.
func (s *Store) moveLeadership(ctx context.Context, from Member, members []Member) {
	c := s.clientOf(from)
	if c == nil || from.Learner {
		return
	}
	for _, to := range members {
		if to.ID != from.ID && !to.Learner && s.Answers(ctx, to) {
			rctx, cancel := s.request(ctx)
			_, _ = c.MoveLeader(rctx, to.ID)
			cancel()
			return
		}
	}
}

func membersOf(list []*etcdserverpb.Member) []Member {
	members := make([]Member, len(list))
	for i, m := range list {
		members[i] = Member{ID: m.ID, Name: m.Name, Address: member.AddressOf(m.PeerURLs), Learner: m.IsLearner}
	}
	return members
}
