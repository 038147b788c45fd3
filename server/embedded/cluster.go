package embedded

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// NodeID returns the node's ID, as in the view fasti.nodes and in functions such as fasti.drain_node.
func (db *DB) NodeID() int { return db.nodeID }

// ClusterID returns the ID that all nodes of the cluster share.
func (db *DB) ClusterID() string { return db.clusterID }

// RPC returns the address that the node listens on for other nodes, or "". It has the actual port if
// Options.RPC had port 0.
func (db *DB) RPC() string { return db.rpc }

// Ready reports whether the program should take new clients, as /readyz does for fasti start. It is
// false while the node cannot reach a majority of its cluster, while it is drained or decommissioned,
// while its disk stalls, and once the database has stopped. It does not block.
func (db *DB) Ready() bool {
	db.dialing.RLock()
	defer db.dialing.RUnlock()
	return db.Err() == nil && db.node.Ready()
}

// Querier runs a query. *pgx.Conn, *pgxpool.Pool and pgx.Tx implement it.
type Querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// Leader returns the ID of the node that leads a table, whose statements are fastest there. It returns 0
// while the table has no shard yet. table is a name as SQL writes it. key is a value of the table's
// partition_by column, such as a bucket, or nil. The leader can change at any time, and every node
// gives correct answers all the same.
func Leader(ctx context.Context, q Querier, table string, key any) (nodeID int, err error) {
	query, args := "SELECT coalesce(fasti.leader_node($1::text::regclass), 0)", []any{table}
	if key != nil {
		query, args = "SELECT coalesce(fasti.leader_node($1::text::regclass, $2::text), 0)", append(args, fmt.Sprint(key))
	}
	if err := q.QueryRow(ctx, query, args...).Scan(&nodeID); err != nil {
		return 0, fmt.Errorf("fasti: find the leader of %s: %w", table, err)
	}
	return nodeID, nil
}
