package rpc

import (
	"fmt"

	"github.com/dejaq/fasti/kv/column/wire"
)

// The kinds of packets on a Call stream. A packet is its kind, one byte, followed by its body.
const (
	kindRequest  = 'R' // method name with its length, then the request
	kindMessage  = 'M' // a message of a stream, in either direction
	kindResponse = 'E' // the handler succeeded; the body is its response
	kindFailure  = 'F' // the handler failed: text with its length, then wire.Failure.Data
	kindRefusal  = 'U' // no handler ran; the body says why
	kindPart     = 'P' // the leading bytes of a body that continues in the next packet
)

// packet is one gRPC message of a Call stream. The body that is sent is head followed by body.
type packet struct {
	kind       byte
	head, body []byte
}

var _ payload = (*packet)(nil)

func (p *packet) size() int { return 1 + len(p.head) + len(p.body) }

func (p *packet) appendTo(b []byte) ([]byte, error) {
	return append(append(append(b, p.kind), p.head...), p.body...), nil
}

// decode appends to the body, so that the parts of a long message accumulate.
func (p *packet) decode(b []byte) error {
	if len(b) == 0 || len(p.body)+len(b) > wire.MaxMessage {
		return errFrame
	}
	p.kind, p.body = b[0], append(p.body, b[1:]...)
	return nil
}

// packetStream is either side of a gRPC stream or of a direct connection.
type packetStream interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// sendMessage sends head and body as one message, in several packets if it is long.
func sendMessage(s packetStream, kind byte, head, body []byte) error {
	if n := len(head) + len(body); n >= wire.MaxMessage {
		return fmt.Errorf("rpc: message of %d bytes exceeds the limit of %d", n, wire.MaxMessage)
	}
	for ; len(body) > frameTarget; head, body = nil, body[frameTarget:] {
		if err := s.SendMsg(&packet{kindPart, head, body[:frameTarget]}); err != nil {
			return err
		}
	}
	return s.SendMsg(&packet{kind, head, body})
}

func receiveMessage(s packetStream) (kind byte, body []byte, err error) {
	p := packet{kind: kindPart}
	for p.kind == kindPart && err == nil {
		err = s.RecvMsg(&p)
	}
	return p.kind, p.body, err
}
