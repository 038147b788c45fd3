package rpc

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/dejaq/fasti/kv/column/wire"
)

// serveCalls runs the calls that arrive on one gRPC stream, one after the other.
func (s *Server) serveCalls(stream grpc.ServerStream) error {
	if incoming(stream.Context(), keyRelay) != "" {
		return s.relay(stream)
	}
	if _, err := s.welcome(stream.Context()); err != nil {
		return refuse(stream, err)
	}
	ctx, hangUp := context.WithCancel(stream.Context())
	defer hangUp()
	// Only returning from this function unblocks a handler that waits in the stream, so the calls
	// run on a second goroutine.
	s.calls.Go(func() {
		defer hangUp()
		for ctx.Err() == nil {
			if s.serveCall(ctx, stream, hangUp) != nil {
				return
			}
		}
	})
	<-ctx.Done()
	return status.Error(codes.Unavailable, "rpc: the call was ended")
}

// refuse tells the caller that no handler ran, and returns reason to end the stream.
func refuse(stream packetStream, reason error) error {
	_ = sendMessage(stream, kindRefusal, nil, []byte(status.Convert(reason).Message()))
	return reason
}

// serveCall answers the next request. An error means that the stream is unusable.
func (s *Server) serveCall(ctx context.Context, stream packetStream, hangUp func()) error {
	kind, body, err := receiveMessage(stream)
	if err != nil || kind == kindMessage { // a message that the last handler did not read
		return err
	}
	r := wire.NewReader(body)
	method, request := r.String(), r.Rest()
	if kind != kindRequest || r.Err() != nil {
		return errFrame
	}
	response, err := s.mux.Serve(ctx, method, request, serverPipe{stream, hangUp}, hangUp)
	failure, failed := errors.AsType[*wire.Failure](err)
	switch {
	case ctx.Err() != nil:
		// The handler's error may stem from the cancellation, and must not pass for a refusal.
		return ctx.Err()
	case failed:
		var head wire.Writer
		head.String(failure.Text)
		return sendMessage(stream, kindFailure, head.B, failure.Data)
	case err != nil:
		return sendMessage(stream, kindRefusal, nil, []byte(notServed+method+" now"))
	}
	return sendMessage(stream, kindResponse, nil, response)
}

// serverPipe is the handler's side of a stream.
type serverPipe struct {
	stream packetStream
	hangUp func()
}

// HangUp serves wire.HangUp.
func (p serverPipe) HangUp() { p.hangUp() }

// HoldNext serves wire.HoldNext.
func (p serverPipe) HoldNext() {
	if direct, ok := p.stream.(*watchedStream); ok {
		if socket, ok := beneathTLS(direct.conn).(interface{ HoldNextWrite() }); ok {
			socket.HoldNextWrite()
		}
	}
}

func (p serverPipe) Send(message []byte) error {
	if err := sendMessage(p.stream, kindMessage, nil, message); err != nil {
		return fmt.Errorf("%w: %s", wire.ErrBroken, err.Error())
	}
	return nil
}

func (p serverPipe) Recv() ([]byte, error) {
	kind, body, err := receiveMessage(p.stream)
	if err == nil && kind != kindMessage {
		err = errFrame
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", wire.ErrBroken, err.Error())
	}
	return body, nil
}
