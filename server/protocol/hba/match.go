package hba

import (
	"net/netip"
	"slices"
	"strings"
)

// Client is an attempt to connect.
type Client struct {
	User, Database string
	// Address is zero for a Unix socket.
	Address     netip.Addr
	IsEncrypted bool
	// IsMember reports whether User is a role or one of its members. Being a superuser does not count.
	IsMember func(role string) bool
}

// firstMatch returns the rule for a client, or nil. own has the machine's addresses with their subnets.
func firstMatch(rules []Rule, c Client, own []netip.Prefix) *Rule {
	c.Address = c.Address.Unmap().WithZone("")
	for i := range rules {
		r := &rules[i]
		if r.matchesOrigin(&c, own) && slices.ContainsFunc(r.Databases, c.asksFor) && slices.ContainsFunc(r.Users, c.isNamedBy) {
			return r
		}
	}
	return nil
}

func (r *Rule) matchesOrigin(c *Client, own []netip.Prefix) bool {
	switch {
	case r.Type == "local" || !c.Address.IsValid():
		return r.Type == "local" && !c.Address.IsValid()
	case r.Type == "hostssl" && !c.IsEncrypted, r.Type == "hostnossl" && c.IsEncrypted, r.Type == "hostgssenc":
		return false
	}
	switch r.Host {
	case "all":
		return true
	case "localhost":
		return c.Address == netip.IPv6Loopback() || c.Address == netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case "samehost":
		return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == c.Address })
	case "samenet":
		return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Contains(c.Address) })
	}
	// As in PostgreSQL, no IPv6 range admits an IPv4 client. But whoever rejects ::ffff:a.b.c.d means
	// that client, and ignoring the line would let it in.
	if c.Address.Is4() != (r.Address.Is4() || r.Address.Is4In6() && r.Method == Reject && c.Address.Is4()) {
		return false
	}
	client, address, mask := c.Address.As16(), r.Address.As16(), r.Mask.As16()
	for i := range client {
		if (client[i]^address[i])&mask[i] != 0 {
			return false
		}
	}
	return true
}

func (c *Client) asksFor(database Token) bool {
	switch {
	case database.is("all"):
		return true
	case database.is("sameuser"):
		return c.Database == c.User
	case database.is("samerole"), database.is("samegroup"):
		return c.IsMember(c.Database)
	case database.is("replication"): // it means physical replication, which Fasti lacks
		return false
	}
	return database.Text == c.Database
}

func (c *Client) isNamedBy(user Token) bool {
	if role, ok := strings.CutPrefix(user.Text, "+"); ok && !user.isQuoted {
		return c.IsMember(role)
	}
	return user.is("all") || user.Text == c.User
}
