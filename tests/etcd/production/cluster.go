// This file runs a cluster of etcd or of Rasputin on the loopback, behind one interface.

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

const keyspace = "judged"

// The settings are those that users of etcd commonly raise. A zero stands for the default.
type settings struct {
	requestBytes int
	operations   int
	memoryGiB    int // The default is 2. Only Rasputin is held to it.
	tls          bool
}

type member struct {
	client, peer, cli, http int // These are ports.
	process                 *exec.Cmd
	exited                  chan struct{}
}

type cluster struct {
	settings
	ours        bool
	home        string
	generation  int // A cluster that replaces this one gets other folders.
	members     []*member
	connections []*grpc.ClientConn
	peak        int
}

func newCluster(ours bool, wanted settings) *cluster {
	c := &cluster{settings: wanted, ours: ours, home: must(os.MkdirTemp(*folder, "etcd-production-"))}
	for range *nodes {
		m := &member{}
		for _, port := range []*int{&m.client, &m.peer, &m.cli, &m.http} {
			listener := must(net.Listen("tcp", "127.0.0.1:0"))
			defer listener.Close() // All are held at once, so that they differ.
			*port = listener.Addr().(*net.TCPAddr).Port
		}
		c.members = append(c.members, m)
	}
	if c.tls {
		makeCertificates(c.path("pki"))
	}
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.home, name) }
func (c *cluster) memoryBytes() int        { return max(c.memoryGiB, 2) << 30 }
func address(port int) string              { return fmt.Sprint("127.0.0.1:", port) }

func (c *cluster) url(node int) string {
	if c.tls {
		return "https://" + address(c.members[node].client)
	}
	return "http://" + address(c.members[node].client)
}

func (c *cluster) data(node int) string {
	return c.path(fmt.Sprintf("data-%d-%d", c.generation, node))
}

// memberFlags are shared by etcd and etcdutl.
func (c *cluster) memberFlags(node int) []string {
	var peers []string
	for i, m := range c.members {
		peers = append(peers, fmt.Sprintf("m%d=http://%s", i, address(m.peer)))
	}
	return []string{fmt.Sprint("--name=m", node), "--data-dir=" + c.data(node),
		"--initial-advertise-peer-urls=http://" + address(c.members[node].peer),
		"--initial-cluster=" + strings.Join(peers, ",")}
}

func (c *cluster) etcdCommand(node int) []string {
	command := append([]string{*etcd, "--log-level=error", "--quota-backend-bytes=8589934592",
		"--listen-client-urls=" + c.url(node), "--advertise-client-urls=" + c.url(node),
		"--listen-peer-urls=http://" + address(c.members[node].peer)}, c.memberFlags(node)...)
	if c.requestBytes != 0 {
		command = append(command, fmt.Sprint("--max-request-bytes=", c.requestBytes))
	}
	if c.operations != 0 {
		command = append(command, fmt.Sprint("--max-txn-ops=", c.operations))
	}
	if c.tls {
		command = append(command, "--client-cert-auth", "--cert-file="+c.path("pki/server.crt"),
			"--key-file="+c.path("pki/server.key"), "--trusted-ca-file="+c.path("pki/ca.crt"))
	}
	return command
}

func (c *cluster) rasputinCommand(node int) []string {
	var seeds []string
	for _, m := range c.members {
		seeds = append(seeds, address(m.peer))
	}
	m := c.members[node]
	command := []string{filepath.Join(*programs, "server/rasputind"), "--storage-dir=" + c.data(node),
		"--listen-host=127.0.0.1", "--advertise-host=127.0.0.1", "--tls=off",
		"--seed-peers=" + strings.Join(seeds, ","), fmt.Sprint("--memory-bytes=", c.memoryBytes()),
		fmt.Sprint("--etcd-ports=", m.client), fmt.Sprint("--peer-port=", m.peer),
		fmt.Sprint("--cli-port=", m.cli), fmt.Sprint("--http-port=", m.http)}
	if c.tls {
		command = append(command, "--etcd-tls="+keyspace+"="+c.path("pki"))
	}
	return command
}

func (c *cluster) start() {
	for node, m := range c.members {
		command := c.etcdCommand(node)
		if c.ours {
			command = c.rasputinCommand(node)
		}
		output := must(os.Create(c.path(fmt.Sprint("log-", node))))
		defer output.Close()
		process, exited := exec.Command(command[0], command[1:]...), make(chan struct{})
		process.Env, process.Stdout, process.Stderr = []string{}, output, output
		process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		check(process.Start())
		m.process, m.exited = process, exited
		go func() {
			_ = process.Wait() // expectAlive tells how it ended.
			close(exited)
		}()
	}
}

// run returns the output of a command that must succeed.
func run(ctx context.Context, program string, arguments ...string) string {
	output, err := exec.CommandContext(ctx, program, arguments...).CombinedOutput()
	expect(err == nil, "%s %s: %v: %s", filepath.Base(program), arguments, err, output)
	return string(output)
}

func (c *cluster) rasputin(ctx context.Context, arguments ...string) string {
	return run(ctx, filepath.Join(*programs, "client/rasputin"),
		append(arguments, "--timeout=1m", "--endpoints="+address(c.members[0].cli))...)
}

func (c *cluster) ctl(ctx context.Context, arguments ...string) string {
	var urls []string
	for node := range c.members {
		urls = append(urls, c.url(node))
	}
	return run(ctx, *etcdctl, append([]string{"--endpoints=" + strings.Join(urls, ",")}, arguments...)...)
}

// startEmpty leaves Rasputin without the keyspace.
func (c *cluster) startEmpty(ctx context.Context) {
	c.start()
	if c.ours {
		c.eventually(ctx, func() { must(net.Dial("tcp", address(c.members[0].cli))).Close() })
		c.eventually(ctx, func() { c.rasputin(ctx, "cluster", "init") })
	}
}

func (c *cluster) createKeyspace(ctx context.Context) {
	arguments := []string{"collection", "create", keyspace, "--type=etcd"}
	if c.requestBytes != 0 {
		arguments = append(arguments, fmt.Sprint("--request-bytes-max=", c.requestBytes))
	}
	if c.operations != 0 {
		arguments = append(arguments, fmt.Sprint("--operations-max=", c.operations))
	}
	c.rasputin(ctx, arguments...)
}

func (c *cluster) found(ctx context.Context) {
	c.startEmpty(ctx)
	if c.ours {
		c.createKeyspace(ctx)
	}
	c.awaitService(ctx)
}

// awaitService takes a demand for credentials as a sign of life.
func (c *cluster) awaitService(ctx context.Context) {
	for node := range c.members {
		c.eventually(ctx, func() {
			brief, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			_, err := pb.NewKVClient(c.connect(node)).Range(brief, &pb.RangeRequest{Key: []byte("a")})
			expect(err == nil || strings.Contains(err.Error(), "user name is empty"), "%v", err)
		})
	}
}

func (c *cluster) eventually(ctx context.Context, work func()) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		reason := attempt(work)
		if reason == "" {
			return
		}
		c.expectAlive()
		expect(ctx.Err() == nil && time.Since(began) < time.Minute, "%s", reason)
	}
}

func (c *cluster) connect(node int) *grpc.ClientConn {
	if c.tls {
		return c.connectWith(node, clientTLS(c.path("pki"), apiServerName))
	}
	return c.connectWith(node, nil)
}

// connectWith has the limits of etcd's Go client, and does not repeat calls.
func (c *cluster) connectWith(node int, config *tls.Config) *grpc.ClientConn {
	transport := insecure.NewCredentials()
	if config != nil {
		transport = credentials.NewTLS(config)
	}
	connection := must(grpc.NewClient("passthrough:///"+address(c.members[node].client),
		grpc.WithNoProxy(), grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32))))
	c.connections = append(c.connections, connection)
	return connection
}

// follower connects to a server that does not lead, if there is one. That is the longer way.
func (c *cluster) follower(ctx context.Context) *grpc.ClientConn {
	answer := must(pb.NewMaintenanceClient(c.connect(0)).Status(ctx, &pb.StatusRequest{}))
	if answer.Leader == answer.Header.MemberId {
		return c.connect(len(c.members) - 1)
	}
	return c.connect(0)
}

func message(err error) string { return status.Convert(err).Message() }

func (c *cluster) expectAlive() {
	for node, m := range c.members {
		select {
		case <-m.exited:
			text := must(os.ReadFile(c.path(fmt.Sprint("log-", node))))
			expect(false, "server %d has ended, %v:\n%s", node, m.process.ProcessState,
				text[max(0, len(text)-2000):])
		default:
		}
	}
}

var peakLine = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// peakBytes returns the most memory that any server has had in this case.
func (c *cluster) peakBytes() int {
	for _, m := range c.members {
		if m.process == nil {
			continue
		}
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.process.Process.Pid)) // It may have ended.
		if found := peakLine.FindSubmatch(text); found != nil {
			c.peak = max(c.peak, must(strconv.Atoi(string(found[1])))<<10)
		}
	}
	return c.peak
}

func (c *cluster) kill() {
	c.peakBytes()
	for _, connection := range c.connections {
		connection.Close()
	}
	c.connections = nil
	for _, m := range c.members {
		if m.process != nil {
			_ = m.process.Process.Kill() // It may have ended.
			<-m.exited
			m.process, m.exited = nil, nil
		}
	}
}

func (c *cluster) remove() {
	c.kill()
	os.RemoveAll(c.home)
}
