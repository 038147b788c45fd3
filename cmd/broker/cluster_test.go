package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// asBroker is set in the environment of the processes that runCluster starts from the test binary.
const asBroker = "TEST_AS_BROKER"

func TestMain(m *testing.M) {
	if os.Getenv(asBroker) == "" {
		os.Exit(m.Run())
	}
	go func() { // A test that crashes must not leave its brokers behind.
		for parent := os.Getppid(); os.Getppid() == parent; {
			time.Sleep(time.Second)
		}
		os.Exit(1)
	}()
	main()
}

// pidLog reads the output of runCluster, and has the latest process ID for each URL.
type pidLog struct{ sync.Map }

func (l *pidLog) Write(line []byte) (int, error) {
	var url string
	var pid int
	if _, err := fmt.Sscanf(string(line), "broker %s has pid %d", &url, &pid); err == nil {
		l.Store(url, pid)
	}
	return len(line), nil
}

// freePorts returns the first of n consecutive free ports, below the range that the kernel assigns from.
func freePorts(t *testing.T, n int) int {
	for {
		first, free := 12000+rand.IntN(2000), 0
		for ; free < n; free++ {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", first+free))
			if err != nil {
				break
			}
			require.NoError(t, l.Close())
		}
		if free == n {
			return first
		}
	}
}

// Three brokers start with one command. After kill -9 of the one that leads the topic, another delivers
// every message that was confirmed, and the killed one returns as the same node.
func TestClusterSurvivesKill(t *testing.T) {
	gotest.Slow(t)
	t.Setenv(asBroker, "1")
	port := freePorts(t, 6)
	s := settings{dir: t.TempDir(), brokers: 3, http: fmt.Sprint("127.0.0.1:", port), rpc: fmt.Sprint("127.0.0.1:", port+3)}
	ctx, stop := context.WithCancel(t.Context())
	var pids pidLog
	ended := make(chan error, 1)
	go func() { ended <- runCluster(ctx, s, &pids) }()
	defer func() { stop(); require.NoError(t, <-ended) }()

	// await repeats a request, as a client would, until it succeeds and isDone holds.
	await := func(method, url, body string, result any, isDone func() bool) {
		t.Helper()
		require.Eventually(t, func() bool {
			request, _ := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return false
			}
			defer func() { _ = response.Body.Close() }()
			return response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(result) == nil && (isDone == nil || isDone())
		}, 3*time.Minute, 20*time.Millisecond, url)
	}
	nodes, unseen := map[string]int{}, map[string]bool{}
	for i := range s.brokers {
		url := fmt.Sprint("http://127.0.0.1:", port+i)
		var now status
		await(http.MethodGet, url+"/status", "", &now, func() bool { return now.Replicated })
		var sent message
		await(http.MethodPost, url+"/topics/mail", "hello", &sent, nil)
		nodes[url], unseen[sent.ID] = now.Node, true
	}
	var topic struct{ Broker string }
	await(http.MethodGet, "http://"+s.http+"/topics/mail", "", &topic, nil)
	require.Contains(t, nodes, topic.Broker)
	victim := topic.Broker
	stored, _ := pids.Load(victim)
	pid, ok := stored.(int)
	require.True(t, ok)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))

	survivor := "http://" + s.http
	if survivor == victim {
		survivor = fmt.Sprint("http://127.0.0.1:", port+1)
	}
	var leased []message
	await(http.MethodPost, survivor+"/topics/mail/leases?lease=1s", "", &leased, func() bool {
		for _, m := range leased {
			delete(unseen, m.ID)
		}
		return len(unseen) == 0
	})
	var back status
	await(http.MethodGet, victim+"/status", "", &back, nil)
	require.Equal(t, nodes[victim], back.Node)
}
