package route

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// A function cannot be sent to another node. When the anchor of a serializable transaction is led
// elsewhere, it therefore calls the coordinator back to run DecideRequest.Validate.

const (
	methodDecideValidated = "group.decide-validated"
	methodStatusAt        = "group.status-at"
	methodValidate        = "coordinator.validate"
)

// StatusAt is Status, except that it does not wait for a decision whose timestamp is above at.
func (g *Group) StatusAt(ctx context.Context, txn replica.TxnID, attempt, at schema.Timestamp) (s replica.Status, ts schema.Timestamp, err error) {
	if local := g.Local(); local != nil {
		if s, ts, err = local.Committer().StatusAt(ctx, txn, attempt, at); !g.Moved(err) {
			return s, ts, err
		}
	}
	err = g.Call(ctx, Reading(methodStatusAt), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(attempt))
		w.Uint(uint64(at))
	}, func(r *wire.Reader) {
		s, ts = replica.Status(r.UintMax(uint64(replica.StatusAborted))), ReadTimestamp(r)
	})
	return s, ts, err
}

func serveStatusAt(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	txn, attempt, at := ReadTxnID(in), ReadTimestamp(in), ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	status, ts, err := g.Committer().StatusAt(ctx, txn, attempt, at)
	out.Uint(uint64(status))
	out.Uint(uint64(ts))
	return err
}

// serveDecideValidated is serveDecide for a transaction whose coordinator has to validate it.
func (r *Router) serveDecideValidated(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	request := readDecide(in)
	if err := in.Done(); err != nil {
		return err
	}
	request.Validate = func(ctx context.Context, commit schema.Timestamp) error {
		var w wire.Writer
		w.Raw(request.Txn[:])
		w.Uint(uint64(commit))
		_, err := r.network.Call(ctx, request.Txn.Node(), methodValidate, w.B)
		return err
	}
	o, err := g.Committer().DecideWith(ctx, request)
	writeOutcome(out, o)
	return err
}

// serveValidate runs the Validate function of a DecideWith call that this node is waiting for.
func (r *Router) serveValidate(ctx context.Context, message []byte) ([]byte, error) {
	in := wire.NewReader(message)
	txn, commit := ReadTxnID(in), ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return nil, err
	}
	value, _ := r.deciding.Load(txn)
	request, ok := value.(*replica.DecideRequest)
	if !ok {
		return nil, fmt.Errorf("route: transaction %s is not waiting for a decision", txn)
	}
	if err := request.Validate(ctx, commit); err != nil {
		// Only the text crosses the network, so that the anchor does not take the failure for its own.
		return nil, errors.New(err.Error())
	}
	return nil, nil
}
