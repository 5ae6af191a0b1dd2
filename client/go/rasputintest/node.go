// Package rasputintest starts throwaway nodes of Rasputin for tests.
//
//	func TestOrders(t *testing.T) {
//		client := rasputintest.NewClient(t)
//		...
//	}
//
// Each node is empty, has free ports on the loopback, and ends with the test's process at the
// latest. The program is that of the variable RASPUTIND, or else rasputind on the PATH.
package rasputintest

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

const (
	startTimeMax = time.Minute
	stopTimeMax  = 30 * time.Second
)

// Node is a running rasputind --dev. It is safe for concurrent use.
type Node struct {
	// Endpoints are for [rasputin.Config].
	Endpoints []string

	process *exec.Cmd
	input   io.Closer // The node ends when this is closed.
	log     bytes.Buffer
	closing sync.Once
	err     error
}

// NewClient starts a node with these further flags, and returns a client of it. Both end with the
// test.
func NewClient(t testing.TB, flags ...string) *rasputin.Client {
	t.Helper()
	return Start(t, flags...).Client(t)
}

// Start is like [Launch], but the node ends with the test, and its errors fail the test.
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	node, err := Launch(flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	return node
}

// Launch starts a node with these further flags, and returns once it serves writes. Use it in
// TestMain to share a node between tests, and close the node afterwards.
func Launch(flags ...string) (*Node, error) {
	n := &Node{process: exec.Command(cmp.Or(os.Getenv("RASPUTIND"), "rasputind"),
		append([]string{"--dev", "--free-ports", "--end-with-stdin"}, flags...)...)}
	n.process.Stderr, n.process.WaitDelay = &n.log, stopTimeMax
	output, err := n.process.StdoutPipe()
	if err == nil {
		n.input, err = n.process.StdinPipe()
	}
	if err == nil {
		err = n.process.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("rasputintest: put rasputind on the PATH, or its path into the "+
			"variable RASPUTIND: %w", err)
	}
	alarm := time.AfterFunc(startTimeMax, func() { output.Close() })
	line, _ := bufio.NewReader(output).ReadString('\n')
	alarm.Stop()
	endpoints, ok := strings.CutPrefix(strings.TrimSpace(line), "RASPUTIN_ENDPOINTS=")
	if !ok {
		_ = n.Close() // Its error would only repeat the log.
		return nil, fmt.Errorf("rasputintest: rasputind has not begun to serve (%v); its log:\n%s",
			n.process.ProcessState, &n.log)
	}
	n.Endpoints = strings.Split(endpoints, ",")
	return n, nil
}

// Client returns a new client of the node, which is closed when the test ends.
func (n *Node) Client(t testing.TB) *rasputin.Client {
	t.Helper()
	client, err := rasputin.New(rasputin.Config{Endpoints: n.Endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Close stops the node, which removes its data. If the node has failed, the error has its log.
// Close may be called more than once.
func (n *Node) Close() error {
	n.closing.Do(func() {
		n.input.Close()
		defer time.AfterFunc(stopTimeMax, func() { _ = n.process.Process.Kill() }).Stop()
		if err := n.process.Wait(); err != nil {
			n.err = fmt.Errorf("rasputintest: rasputind has failed (%w); its log:\n%s", err, &n.log)
		}
	})
	return n.err
}
