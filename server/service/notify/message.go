package notify

import (
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// Limits of one notification in bytes, as in PostgreSQL.
const (
	MaxChannel = 63
	MaxPayload = 7999
)

// entryBytes is the memory of a notification or a channel apart from its strings.
const entryBytes = 40

// Notification is one message to the listeners of a channel.
type Notification struct {
	Channel, Payload string
	// PID is the process ID of the sending session, or 0 if the server itself is the sender.
	PID uint32
}

func (n Notification) size() int { return entryBytes + len(n.Channel) + len(n.Payload) }

// The methods that the manager serves.
const (
	methodAttach = "notify.attach" // a stream of events
	methodCall   = "notify.call"
)

// kind says what a message means. Some kinds differ by direction.
type kind uint8

const (
	// kindNotify carries notifications.
	kindNotify kind = iota
	// kindListen means that a session has begun to listen on the channels.
	kindListen
	// kindUnlisten means that the channels have no listener any more: on the sending node if it is a
	// request, and in the whole cluster if it is an event.
	kindUnlisten
	// kindReset disconnects all listeners.
	kindReset
	// kindDeclare is a request that sets the link's epoch, possibly to 0, and takes its turn if it names one.
	kindDeclare
	// kindGiveUp is a request that ends a turn without notifications.
	kindGiveUp
)

// message is the content of a request to the broker, or of an event from it. It is immutable.
type message struct {
	kind          kind
	channels      []string
	notifications []Notification
}

func (m message) size() int {
	size := entryBytes
	for _, channel := range m.channels {
		size += entryBytes + len(channel)
	}
	for _, n := range m.notifications {
		size += n.size()
	}
	return size
}

func (m message) write(w *wire.Writer) {
	w.Uint(uint64(m.kind))
	wire.WriteList(w, m.channels, w.String)
	wire.WriteList(w, m.notifications, func(n Notification) {
		w.String(n.Channel)
		w.String(n.Payload)
		w.Uint(uint64(n.PID))
	})
}

func readMessage(r *wire.Reader) message {
	return message{
		kind:     kind(r.UintMax(uint64(kindGiveUp))),
		channels: wire.ReadList(r, r.String),
		notifications: wire.ReadList(r, func() Notification {
			return Notification{Channel: r.String(), Payload: r.String(), PID: uint32(r.UintMax(math.MaxUint32))}
		}),
	}
}

// request is a message of a hub to the broker. The request that opens a link has no content.
type request struct {
	node schema.NodeID
	// link is a random number that distinguishes the node's link from its earlier ones.
	link uint64
	// epoch, unless 0, declares that the node's coordinator of that epoch sends notifications.
	epoch uint64
	message
	// turn, unless 0, is the node's number for the turn of a commit. Only then is it encoded.
	turn uint64
}

func (q request) encode() []byte {
	var w wire.Writer
	w.Uint(uint64(q.node))
	w.Uint(q.link)
	w.Uint(q.epoch)
	if q.write(&w); q.turn != 0 {
		w.Uint(q.turn)
	}
	return w.B
}

func decodeRequest(b []byte) (request, error) {
	r := wire.NewReader(b)
	q := request{node: schema.NodeID(r.UintMax(math.MaxUint16)), link: r.Uint(), epoch: r.Uint(), message: readMessage(r)}
	if r.HasMore() {
		q.turn = r.Uint()
	}
	return q, r.Done()
}

func encodeEvents(events []message) []byte {
	var w wire.Writer
	wire.WriteList(&w, events, func(m message) { m.write(&w) })
	return w.B
}

func decodeEvents(b []byte) ([]message, error) {
	r := wire.NewReader(b)
	events := wire.ReadList(r, func() message { return readMessage(r) })
	return events, r.Done()
}
