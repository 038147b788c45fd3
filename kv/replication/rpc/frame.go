package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"google.golang.org/grpc/encoding"
	encodingproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// frameMax bounds a frame in bytes; gRPC checks it before it reads one. The largest
	// message has one entry of little more than replica.MaxChunk.
	frameMax = replica.MaxChunk + 2*frameTarget
	// frameTarget is when a frame takes no more messages.
	frameTarget = 1 << 20
)

// letter is a message of raft with the group that it is for.
type letter struct {
	group schema.GroupID
	m     *replica.Message
}

// frame is the messages that one gRPC message carries; see the package comment.
type frame []letter

// piece is a part of a snapshot.
type piece []byte

// payload is what codec encodes by itself.
type payload interface {
	// size returns the bytes that appendTo will append.
	size() int
	appendTo(b []byte) ([]byte, error)
	// decode replaces the payload by the one in b, which it does not keep.
	decode(b []byte) error
}

var (
	_ payload = (*frame)(nil)
	_ payload = (*piece)(nil)
)

func (f *frame) size() (n int) {
	for _, l := range *f {
		n += 2*binary.MaxVarintLen32 + proto.Size(l.m)
	}
	return n
}

func (f *frame) appendTo(b []byte) (_ []byte, err error) {
	o := proto.MarshalOptions{UseCachedSize: true} // size was called
	for _, l := range *f {
		b = binary.AppendUvarint(b, uint64(l.group))
		b = binary.AppendUvarint(b, uint64(o.Size(l.m)))
		if b, err = o.MarshalAppend(b, l.m); err != nil {
			return nil, err
		}
	}
	return b, nil
}

var errFrame = errors.New("rpc: damaged frame")

func (f *frame) decode(b []byte) error {
	*f = (*f)[:0]
	for len(b) > 0 {
		group, n := binary.Uvarint(b)
		if n <= 0 || group > math.MaxUint32 {
			return errFrame
		}
		b = b[n:]
		length, n := binary.Uvarint(b)
		if n <= 0 || length > uint64(len(b)-n) {
			return errFrame
		}
		m := new(replica.Message)
		if err := proto.Unmarshal(b[n:n+int(length)], m); err != nil {
			return fmt.Errorf("%w: %w", errFrame, err)
		}
		*f = append(*f, letter{schema.GroupID(group), m})
		b = b[n+int(length):]
	}
	return nil
}

func (p *piece) size() int                         { return len(*p) }
func (p *piece) appendTo(b []byte) ([]byte, error) { return append(b, *p...), nil }
func (p *piece) decode(b []byte) error {
	*p = append((*p)[:0], b...)
	return nil
}

// codec is gRPC's own of protobuf, but for payloads.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(encodingproto.Name)} }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	p, ok := v.(payload)
	if !ok {
		return c.CodecV2.Marshal(v)
	}
	pool := mem.DefaultBufferPool()
	buf := pool.Get(p.size())
	b, err := p.appendTo((*buf)[:0])
	if err != nil {
		pool.Put(buf)
		return nil, err
	}
	*buf = b
	return mem.BufferSlice{mem.NewBuffer(buf, pool)}, nil
}

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	p, ok := v.(payload)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	b := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer b.Free()
	return p.decode(b.ReadOnlyData())
}
