package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dejaq/fasti/server/node"
)

// restartAfter is how long a broker of --cluster stays down after it has ended.
const restartAfter = 5 * time.Second

// runCluster does on one machine what a deployment does on several. It starts the brokers with the same
// list of peers and the same token, founds their cluster, and restarts a broker that has ended. It writes
// a line to out for each start.
func runCluster(ctx context.Context, s settings, out io.Writer) error {
	if s.dir == "" {
		return errors.New("--cluster needs --data")
	}
	httpAddresses, httpErr := consecutive(s.http, s.brokers)
	peers, rpcErr := consecutive(s.rpc, s.brokers)
	program, programErr := os.Executable()
	if err := errors.Join(httpErr, rpcErr, programErr, os.MkdirAll(s.dir, 0o700)); err != nil {
		return err
	}
	tokenFile := filepath.Join(s.dir, "token")
	token, err := readToken(tokenFile)
	if errors.Is(err, fs.ErrNotExist) {
		token = node.NewToken()
		err = os.WriteFile(tokenFile, []byte(token), 0o600)
	}
	if err != nil {
		return err
	}

	var brokers sync.WaitGroup
	defer brokers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for i := range s.brokers {
		args := []string{
			"--data", filepath.Join(s.dir, strconv.Itoa(i+1)), "--http", httpAddresses[i],
			"--rpc", peers[i], "--join", strings.Join(peers, ","), "--token-file", tokenFile,
		}
		brokers.Go(func() { keepRunning(ctx, program, args, httpAddresses[i], out) })
	}
	// Init changes nothing if the brokers have their cluster from an earlier run.
	if _, err := node.Init(ctx, peers, token); err != nil && ctx.Err() == nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// keepRunning runs one broker, again and again, until ctx ends.
func keepRunning(ctx context.Context, program string, args []string, address string, out io.Writer) {
	for ctx.Err() == nil {
		broker := exec.CommandContext(ctx, program, args...)
		broker.Stderr = os.Stderr
		broker.Cancel = func() error { return broker.Process.Signal(syscall.SIGTERM) }
		err := broker.Start()
		if err == nil {
			fmt.Fprintf(out, "broker http://%s has pid %d\n", address, broker.Process.Pid)
			err = broker.Wait()
		}
		if ctx.Err() == nil {
			fmt.Fprintf(out, "broker http://%s has ended (%v), and restarts in %s\n", address, err, restartAfter)
		}
		select {
		case <-ctx.Done():
		case <-time.After(restartAfter):
		}
	}
}

// consecutive returns n addresses with the host of first, and ports that count up from its port.
func consecutive(first string, n int) (addresses []string, err error) {
	host, portText, _ := net.SplitHostPort(first)
	port, err := strconv.Atoi(portText)
	if err != nil || port <= 0 || port+n > 1<<16 {
		return nil, fmt.Errorf("%q is not a host and the first of %d ports", first, n)
	}
	for i := range n {
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(port+i)))
	}
	return addresses, nil
}

func readToken(path string) (string, error) {
	token, err := os.ReadFile(path)
	return strings.TrimSpace(string(token)), err
}
