package cluster

import (
	"context"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func (c client) nextNotification() (*pgconn.Notification, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	return c.WaitForNotification(ctx)
}

// exchangeNotifications has each node send one notification, which every listener must get in order.
func exchangeNotifications(t *testing.T, listeners []client, nodes ...*fastitest.ClusterNode) {
	t.Helper()
	var want []pgconn.Notification
	for i, n := range nodes {
		sender := client{t, n.Connect(t)}
		sender.run("NOTIFY jobs, '%d'", i)
		want = append(want, pgconn.Notification{PID: sender.pid(), Channel: "jobs", Payload: strconv.Itoa(i)})
	}
	for _, l := range listeners {
		for _, w := range want {
			got, err := l.nextNotification()
			require.NoError(t, err)
			require.Equal(t, w, *got)
		}
	}
}

func listenOn(t *testing.T, nodes ...*fastitest.ClusterNode) (listeners []client) {
	for _, n := range nodes {
		l := client{t, n.Connect(t)}
		l.run("LISTEN jobs")
		listeners = append(listeners, l)
	}
	return listeners
}

func requireDisconnected(t *testing.T, listeners []client) {
	t.Helper()
	for _, l := range listeners {
		_, err := l.nextNotification()
		require.ErrorContains(t, err, "may have missed a notification (SQLSTATE 57P01)")
	}
}

func TestNotifications(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	m := c.Manager(t)
	manager, second, third := c.Nodes[m], c.Nodes[(m+1)%3], c.Nodes[(m+2)%3]
	listeners := listenOn(t, manager, second, third)
	exchangeNotifications(t, listeners, c.Nodes...)

	// A sender that shuts down in good order has lost nothing, so the other listeners stay.
	third.Stop(t)
	exchangeNotifications(t, listeners[:2], manager, second)
	third.Restart(t)
	c.Await(t)

	// A change of the manager disconnects all listeners, and no other session.
	m = c.Manager(t)
	manager, second, third = c.Nodes[m], c.Nodes[(m+1)%3], c.Nodes[(m+2)%3]
	listeners = listenOn(t, second, third)
	bystander := client{t, second.Connect(t)}
	manager.Kill()
	requireDisconnected(t, listeners)
	for _, n := range []*fastitest.ClusterNode{second, third} {
		fastitest.AwaitValue(t, n.DSN(), "SELECT 1", "1") // logins fail with 57P03 during a long election
	}
	exchangeNotifications(t, listenOn(t, second, third), second, third)
	bystander.run("SET application_name = 'alive'")
}

// A node that dies or freezes says nothing, so the others must find out that notifications may be lost.
func TestFaultNotifications(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)
	data, gateway := c.Nodes[:3], c.Nodes[3]

	listeners := listenOn(t, data...)
	exchangeNotifications(t, listeners, gateway)
	gateway.Kill()
	requireDisconnected(t, listeners)
	gateway.Restart(t)

	listeners = listenOn(t, data...)
	exchangeNotifications(t, listeners, gateway)
	require.NoError(t, gateway.Signal(syscall.SIGSTOP))
	requireDisconnected(t, listeners)
	gateway.Kill()
	gateway.Restart(t)

	m := c.Manager(t)
	others := []*fastitest.ClusterNode{data[(m+1)%3], data[(m+2)%3], gateway}
	listeners = listenOn(t, others...)
	require.NoError(t, data[m].Signal(syscall.SIGSTOP))
	requireDisconnected(t, listeners)
	exchangeNotifications(t, listenOn(t, others...), others...)
}
