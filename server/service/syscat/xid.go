package syscat

import (
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// transactionFunction returns the code of a function on transaction IDs and snapshots, or nil. The
// functions named txid_… are the older forms, which have int8 in the place of xid8.
func transactionFunction(name string) code {
	switch name {
	case "pg_current_xact_id", "txid_current":
		return func(c *call) (vector.Datum, error) {
			id, err := c.session.TransactionID(c.q.Go)
			if err != nil {
				return vector.NullDatum, err
			}
			return c.xidResult(id)
		}
	case "pg_current_xact_id_if_assigned", "txid_current_if_assigned":
		return func(c *call) (vector.Datum, error) {
			if id := c.session.AssignedTransactionID(); id != 0 {
				return c.xidResult(id)
			}
			return vector.NullDatum, nil
		}
	case "pg_xact_status", "txid_status":
		return (*call).transactionStatus
	case "pg_export_snapshot":
		return func(c *call) (vector.Datum, error) {
			name, err := c.session.ExportSnapshot()
			return vector.StringDatum(name), err
		}
	case "pg_current_snapshot", "txid_current_snapshot":
		return func(c *call) (vector.Datum, error) { return c.session.DescribeSnapshot(c.q.Go, c.Statement) }
	case "pg_snapshot_xmin", "txid_snapshot_xmin":
		return ofSnapshot(func(c *call, s value.Snapshot) (vector.Datum, error) { return c.xidResult(s.Xmin) })
	case "pg_snapshot_xmax", "txid_snapshot_xmax":
		return ofSnapshot(func(c *call, s value.Snapshot) (vector.Datum, error) { return c.xidResult(s.Xmax) })
	case "pg_visible_in_snapshot", "txid_visible_in_snapshot":
		return ofSnapshot(func(c *call, s value.Snapshot) (vector.Datum, error) {
			return vector.BoolDatum(s.Sees(c.xidArgument())), nil
		})
	}
	return nil
}

// ofSnapshot returns the code of a function whose last argument is a pg_snapshot.
func ofSnapshot(f func(*call, value.Snapshot) (vector.Datum, error)) code {
	return func(c *call) (vector.Datum, error) {
		s, err := value.ParseSnapshot(c.text(len(c.args) - 1))
		if err != nil {
			return vector.NullDatum, err
		}
		return f(c, s)
	}
}

// xidResult returns a transaction ID in the function's result type.
func (c *call) xidResult(id uint64) (vector.Datum, error) {
	return c.result(strconv.FormatUint(id, 10))
}

// xidArgument returns the transaction ID in the first argument.
func (c *call) xidArgument() uint64 {
	if c.sig.Args[0] == types.Xid8 {
		return value.Xid8Of(c.args[0])
	}
	return uint64(c.number(0))
}

// transactionStatus is pg_xact_status. Outcomes are not stored by transaction ID, so it returns NULL
// for other transactions, as PostgreSQL does for very old ones.
func (c *call) transactionStatus() (vector.Datum, error) {
	id := c.xidArgument()
	if own := c.session.AssignedTransactionID(); own != 0 && id == own {
		return vector.StringDatum("in progress"), nil
	}
	now, _, err := c.oracle.Now(c.q.Go, 1)
	if err == nil && id > uint64(txn.SpacedXID(now)) {
		err = sqlerr.New(sqlerr.InvalidParameterValue, "transaction ID %d is in the future", id)
	}
	return vector.NullDatum, err
}
