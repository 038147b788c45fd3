package main

import (
	"context"
	"net/http"

	"github.com/dejaq/fasti/server/embedded"
)

// member is this broker's place in its cluster. The table brokers leads from a node's ID to its broker.
type member struct {
	db  *embedded.DB
	q   *queue
	url string
}

// register tells the other brokers where this one is.
func (m *member) register(ctx context.Context) error {
	_, err := m.q.pool.Exec(ctx, "UPSERT INTO brokers VALUES ($1, $2)", m.db.NodeID(), m.url)
	return err
}

// leader returns the URL of the broker that serves a topic with the fewest round trips.
func (m *member) leader(ctx context.Context, topic string) (url string, err error) {
	id, err := embedded.Leader(ctx, m.q.pool, "messages", topic)
	if err != nil {
		return "", err
	}
	err = m.q.pool.QueryRow(ctx, "SELECT coalesce(min(url), $2) FROM brokers WHERE node_id = $1", id, m.url).Scan(&url)
	return url, err
}

// status is the answer to GET /status.
type status struct {
	Node int `json:"node"`
	// Replicated says that the cluster would survive the loss of any one broker.
	Replicated bool `json:"replicated"`
}

// addRoutes adds the routes that are about the cluster.
func (m *member) addRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /topics/{topic}", func(w http.ResponseWriter, r *http.Request) {
		topic, err := name(r, "topic")
		if refuse(w, err) {
			return
		}
		url, err := m.leader(r.Context(), topic)
		reply(w, map[string]string{"broker": url}, err)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		if !m.db.Ready() {
			http.Error(w, "this broker takes no new clients", http.StatusServiceUnavailable)
			return
		}
		s := status{Node: m.db.NodeID()}
		err := m.q.pool.QueryRow(r.Context(), `
			SELECT (SELECT min(live_replicas) FROM fasti.groups) >= 3
			   AND (SELECT count(*) FROM fasti.nodes WHERE metadata = 'voter' AND state <> 'down') >= 3`).Scan(&s.Replicated)
		reply(w, s, err)
	})
}
