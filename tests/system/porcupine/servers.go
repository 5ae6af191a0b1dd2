// The servers under test: real processes on free ports of the loopback, killed and started again.
package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	adminv1 "rasputin.test/porcupine/stubs/rasputin/admin/v1"
)

const (
	initTimeout = 60 * time.Second
	stopTimeout = 30 * time.Second
	// After a start.
	readyTimeout = time.Minute
)

type server struct {
	arguments []string
	address   string // For clients.
	readyURL  string
	output    string
	process   *exec.Cmd
	exited    chan struct{} // Closed when the process is gone.
}

type cluster struct {
	binary      string
	folder      string
	servers     []*server
	connections []*grpc.ClientConn // By server.
	mutex       sync.Mutex         // Of the servers' processes.
	starts      chan func()
}

// freePorts are free at once, so that they differ.
func freePorts(count int) ([]int, error) {
	var ports []int
	for i := 0; i < count; i++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// newCluster starts and initialises a cluster whose files lie in a new folder within this one.
func newCluster(binary, folder string, nodes int) (*cluster, error) {
	folder, err := os.MkdirTemp(folder, "cluster-")
	if err != nil {
		return nil, err
	}
	ports, err := freePorts(3 * nodes)
	if err != nil {
		return nil, err
	}
	var seeds []string
	for node := 0; node < nodes; node++ {
		seeds = append(seeds, fmt.Sprintf("127.0.0.1:%d", ports[3*node]))
	}
	servers := &cluster{binary: binary, folder: folder, starts: make(chan func())}
	go func() {
		// Linux ends a child with the thread that started it: this one stays.
		runtime.LockOSThread()
		for start := range servers.starts {
			start()
		}
	}()
	for node := 0; node < nodes; node++ {
		home := filepath.Join(folder, fmt.Sprintf("node%d", node+1))
		if err := os.MkdirAll(home, 0o755); err != nil {
			return nil, err
		}
		one := &server{
			address:  fmt.Sprintf("127.0.0.1:%d", ports[3*node+1]),
			readyURL: fmt.Sprintf("http://127.0.0.1:%d/readyz", ports[3*node+2]),
			output:   filepath.Join(home, "output"),
			arguments: []string{
				"--listen-host=127.0.0.1", "--advertise-host=127.0.0.1",
				fmt.Sprintf("--peer-port=%d", ports[3*node]),
				fmt.Sprintf("--cli-port=%d", ports[3*node+1]),
				fmt.Sprintf("--http-port=%d", ports[3*node+2]),
				"--storage-dir=" + filepath.Join(home, "data"),
				"--logfile=" + filepath.Join(home, "log"),
				"--seed-peers=" + strings.Join(seeds, ","),
				fmt.Sprintf("--executors=%d", 2-node%2),
			},
		}
		servers.servers = append(servers.servers, one)
		connection, err := connect(one.address)
		if err != nil {
			return nil, err
		}
		servers.connections = append(servers.connections, connection)
		if err := servers.start(node); err != nil {
			return nil, err
		}
	}
	return servers, servers.initialise()
}

func connect(address string) (*grpc.ClientConn, error) {
	retry := backoff.Config{
		BaseDelay: 50 * time.Millisecond, Multiplier: 1.5, Jitter: 0.2, MaxDelay: 500 * time.Millisecond}
	return grpc.Dial(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: time.Second}))
}

func (c *cluster) initialise() error {
	deadline, cancel := context.WithTimeout(context.Background(), initTimeout)
	defer cancel()
	client := adminv1.NewClusterServiceClient(c.connections[0])
	for {
		_, err := client.Init(deadline, &adminv1.InitRequest{}, grpc.WaitForReady(true))
		if err == nil {
			return nil
		}
		if deadline.Err() != nil {
			return fmt.Errorf("the cluster does not begin: %w; see %s", err, c.servers[0].output)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (c *cluster) start(node int) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	one := c.servers[node]
	log, err := os.OpenFile(one.output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	process := exec.Command(c.binary, one.arguments...)
	process.Stdout, process.Stderr = log, log
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	c.starts <- func() { started <- process.Start() }
	if err := <-started; err != nil {
		return err
	}
	one.process, one.exited = process, make(chan struct{})
	go func(exited chan struct{}) {
		_ = process.Wait() // How it ended is said by who asks.
		close(exited)
	}(one.exited)
	return nil
}

// failure is an error if the server has ended by itself.
func (c *cluster) failure(node int) error {
	select {
	case <-c.servers[node].exited:
		return fmt.Errorf("node %d ended by itself; see %s", node+1, c.servers[node].output)
	default:
		return nil
	}
}

// kill ends the server at once. An error: it had ended by itself.
func (c *cluster) kill(node int) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if err := c.failure(node); err != nil {
		return err
	}
	one := c.servers[node]
	if err := one.process.Process.Kill(); err != nil {
		return err
	}
	<-one.exited
	return nil
}

// ready asks the server whether it has caught up.
func (c *cluster) ready(node int) bool {
	client := http.Client{Timeout: time.Second}
	answer, err := client.Get(c.servers[node].readyURL)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// stop ends all servers in order. An error: one did not, or not with exit code 0.
func (c *cluster) stop() error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	var failed error
	for _, one := range c.servers {
		if one.process != nil {
			_ = one.process.Process.Signal(syscall.SIGTERM)
		}
	}
	for node, one := range c.servers {
		if one.process == nil {
			continue
		}
		select {
		case <-one.exited:
		case <-time.After(stopTimeout):
			_ = one.process.Process.Kill()
			<-one.exited
		}
		if code := one.process.ProcessState.ExitCode(); code != 0 {
			failed = fmt.Errorf("node %d ended with exit code %d; see %s", node+1, code, one.output)
		}
	}
	return failed
}
