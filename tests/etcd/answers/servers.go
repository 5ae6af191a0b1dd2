// This file starts an empty etcd and an empty Rasputin on free ports of the loopback.

package main

import (
	"context"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	startPatience = time.Minute
	patience      = 15 * time.Second // For an answer.
)

type server struct {
	name       string
	address    string
	output     string // The file with all that the process prints.
	process    *exec.Cmd
	exited     chan struct{}
	connection *grpc.ClientConn
	user       string // Requests carry his token, if he has one.
	tokens     map[string]string
}

type pair struct {
	theirs, ours *server
	folder       string
}

// freePorts holds all its ports at once, so that they differ.
func freePorts(count int) ([]int, error) {
	var ports []int
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// child makes a process that ends with this one, and takes no settings from the environment.
func child(program string, arguments ...string) *exec.Cmd {
	process := exec.Command(program, arguments...)
	process.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "ETCD") || strings.HasPrefix(variable, "RASPUTIN")
	})
	process.Env = append(process.Env, "GOMAXPROCS=1", "GOGC=400")
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return process
}

func startPair() (*pair, error) {
	ports, err := freePorts(7)
	if err != nil {
		return nil, err
	}
	home, err := os.MkdirTemp(*folder, "etcd-judges-")
	if err != nil {
		return nil, err
	}
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	url := func(i int) string { return "http://" + address(i) }
	p := &pair{folder: home,
		theirs: &server{name: "etcd", address: address(0)},
		ours:   &server{name: "Rasputin", address: address(3)}}
	p.theirs.process = child(*etcd, "--data-dir="+filepath.Join(home, "etcd"), "--unsafe-no-fsync",
		"--log-level=error", "--listen-client-urls="+url(0), "--advertise-client-urls="+url(0),
		"--listen-client-http-urls="+url(1), "--listen-peer-urls="+url(2),
		"--initial-advertise-peer-urls="+url(2), "--initial-cluster=default="+url(2))
	p.ours.process = child(*rasputind, "--single-node", "--etcd-keyspace=judged", "--tls=off",
		"--storage-dir="+filepath.Join(home, "rasputin"), "--listen-host=127.0.0.1",
		fmt.Sprint("--etcd-ports=", ports[3]), fmt.Sprint("--peer-port=", ports[4]),
		fmt.Sprint("--cli-port=", ports[5]), fmt.Sprint("--http-port=", ports[6]))
	for _, step := range []func(*server) error{p.start, (*server).awaitService} {
		for _, one := range p.both() {
			if err := step(one); err != nil {
				p.stop()
				return nil, err
			}
		}
	}
	return p, nil
}

func (p *pair) both() [2]*server { return [2]*server{p.theirs, p.ours} }

func (p *pair) start(s *server) error {
	s.output = filepath.Join(p.folder, s.name+".log")
	output, err := os.Create(s.output)
	if err != nil {
		return err
	}
	defer output.Close()
	s.process.Stdout, s.process.Stderr = output, output
	if err := s.process.Start(); err != nil {
		return err
	}
	s.exited, s.tokens = make(chan struct{}), map[string]string{"forger": "forged"}
	go func() {
		_ = s.process.Wait() // failure tells how it ended.
		close(s.exited)
	}()
	retry := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}
	// With fixed windows, gRPC sends no ping after each answer.
	s.connection, err = grpc.NewClient("passthrough:///"+s.address, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: patience}),
		grpc.WithStaticStreamWindowSize(16<<20), grpc.WithStaticConnWindowSize(16<<20),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	return err
}

func (s *server) awaitService() error {
	deadline, cancel := context.WithTimeout(context.Background(), startPatience)
	defer cancel()
	for {
		_, err := pb.NewKVClient(s.connection).Range(deadline, &pb.RangeRequest{Key: []byte("a")})
		if err == nil {
			return nil
		}
		if s.failure() != nil {
			return fmt.Errorf("%s does not start", s.name)
		}
		if deadline.Err() != nil {
			return fmt.Errorf("%s does not serve: %w\n%s", s.name, err, s.lastWords())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// failure is an error if the server has ended by itself.
func (s *server) failure() error {
	select {
	case <-s.exited:
		return fmt.Errorf("%s has ended, %v:\n%s", s.name, s.process.ProcessState, s.lastWords())
	default:
		return nil
	}
}

func (s *server) lastWords() string {
	text, err := os.ReadFile(s.output)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-2*shownBytesMax):])
}

// stop ends both servers and removes their files. It first prints why one has ended by itself.
func (p *pair) stop() {
	for _, one := range p.both() {
		if one.connection != nil {
			one.connection.Close()
		}
		if one.exited == nil {
			continue
		}
		if err := one.failure(); err != nil {
			fmt.Println(err)
		}
		_ = one.process.Process.Kill() // It may have ended.
		<-one.exited
	}
	os.RemoveAll(p.folder)
}
