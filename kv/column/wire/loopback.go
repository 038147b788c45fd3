package wire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/dejaq/fasti/meta/schema"
)

// loopbackWindow is how many messages of a stream may wait for their receiver.
const loopbackWindow = 4

// Loopback is a Network within one process. It maps a node to its Mux, or to nil if the node is
// unreachable.
type Loopback func(schema.NodeID) *Mux

// Broken returns the error of a call whose context has ended.
func Broken(ctx context.Context) error { return fmt.Errorf("%w: %w", ErrBroken, context.Cause(ctx)) }

var errHungUp = errors.New("the handler was removed")

// Call implements Network. The handler runs on the caller's goroutine.
func (l Loopback) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	mux := l(node)
	if mux == nil {
		return nil, fmt.Errorf("%w: node %d", ErrUnreachable, node)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	response, err := mux.Serve(ctx, method, bytes.Clone(request), nil, func() { cancel(errHungUp) })
	if err != nil && ctx.Err() != nil {
		return nil, Broken(ctx)
	}
	return response, err
}

// Stream implements Network.
func (l Loopback) Stream(ctx context.Context, node schema.NodeID, method string, request []byte) (Stream, error) {
	mux := l(node)
	if mux == nil {
		return nil, fmt.Errorf("%w: node %d", ErrUnreachable, node)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	up, down := make(chan []byte, loopbackWindow), make(chan []byte, loopbackWindow)
	s := &loopStream{loopPipe: loopPipe{ctx, up, down}, cancel: cancel, done: make(chan struct{})}
	request = bytes.Clone(request)
	go func() {
		defer close(s.done)
		s.last, s.err = mux.Serve(ctx, method, request, &loopPipe{ctx, down, up}, func() { cancel(errHungUp) })
	}()
	return s, nil
}

type loopPipe struct {
	ctx context.Context
	out chan<- []byte
	in  <-chan []byte
}

func (p *loopPipe) Send(message []byte) error {
	select {
	case p.out <- bytes.Clone(message):
		return nil
	case <-p.ctx.Done():
		return Broken(p.ctx)
	}
}

func (p *loopPipe) Recv() ([]byte, error) {
	select {
	case message := <-p.in:
		return message, nil
	case <-p.ctx.Done():
		return nil, Broken(p.ctx)
	}
}

type loopStream struct {
	loopPipe
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the handler has returned last and err
	last   []byte
	err    error
}

func (s *loopStream) Send(message []byte) error {
	select {
	case s.out <- bytes.Clone(message):
	case <-s.done: // Recv reports why
	}
	return nil
}

func (s *loopStream) Recv() ([]byte, error) {
	select {
	case message := <-s.in:
		return message, nil
	case <-s.done:
	}
	// Messages that were sent before the handler returned come first.
	switch {
	case len(s.in) > 0:
		return <-s.in, nil
	case len(s.last) > 0:
		message := s.last
		s.last = nil
		return message, nil
	case s.err == nil:
		return nil, io.EOF
	case s.ctx.Err() != nil:
		return nil, Broken(s.ctx)
	}
	return nil, s.err
}

func (s *loopStream) Close() {
	s.cancel(nil)
	<-s.done
}
