package rpc

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/dejaq/fasti/meta/schema"
)

// link is a gRPC connection to a node that can be told to dial again.
//
// An address can lead to the wrong node for a while, for example when pods swap their IP addresses and DNS
// lags. That node refuses every stream, but answers pings, so gRPC would keep the socket for ever.
type link struct {
	*grpc.ClientConn
	// names tells gRPC where to connect. The dialer ignores the name, but a new one makes gRPC open a new socket.
	names *manual.Resolver

	mu       sync.Mutex
	redials  int
	lastDial time.Time
}

// newLink returns a link, which connects when it is first used.
func newLink(id schema.NodeID, options ...grpc.DialOption) (l *link, err error) {
	l = &link{names: manual.NewBuilderWithScheme("fasti")}
	l.names.InitialState(l.name())
	l.ClientConn, err = grpc.NewClient(fmt.Sprintf("fasti:///node-%d", id), append(options, grpc.WithResolvers(l.names))...)
	return l, err
}

func (l *link) name() resolver.State {
	return resolver.State{Addresses: []resolver.Address{{Addr: fmt.Sprintf("attempt-%d", l.redials)}}}
}

// redial gives later streams a new socket, at most once in redialMax. Open streams finish on the old
// socket, because breaking them would leave the outcome of their calls unknown.
func (l *link) redial() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.lastDial) >= redialMax {
		l.redials, l.lastDial = l.redials+1, time.Now()
		l.names.UpdateState(l.name())
	}
}

// notServed begins the only refusal that a node sends after it has accepted the greeting. All releases use these words.
const notServed = "it does not serve "

// redialingStream is a stream of calls that has its link dial again if the peer refuses the greeting.
type redialingStream struct {
	packetStream
	link *link
}

// RecvMsg implements packetStream.
func (s redialingStream) RecvMsg(m any) error {
	err := s.packetStream.RecvMsg(m)
	if p, ok := m.(*packet); ok && err == nil && p.kind == kindRefusal && !bytes.HasPrefix(p.body, []byte(notServed)) {
		s.link.redial()
	}
	return err
}
