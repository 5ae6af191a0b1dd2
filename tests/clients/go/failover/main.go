// This program writes and reads through the loss of a leader. tests/bench/failover.py drives and
// describes it.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	rasputin "rasputin.example/rasputin.git/client/go"
)

const (
	writePause  = 10 * time.Millisecond
	readPause   = 30 * time.Millisecond
	readTimeout = 250 * time.Millisecond
	// etcd drops a write that went to the lost leader, and would tell so only after 7 s.
	etcdWriteTimeout = 50 * time.Millisecond
	firstWrites      = 100
)

// The calls of a client return the version of the key.
type client struct {
	write, read func(ctx context.Context, key string) (uint64, error)
	close       func() error
}

func connectRasputin(endpoints []string, certs string) client {
	c := must(rasputin.New(rasputin.Config{Endpoints: endpoints, CertsDir: certs,
		DisableRouting: len(endpoints) == 1}))
	return client{
		write: func(ctx context.Context, key string) (uint64, error) {
			result, err := c.Set(ctx, key, []byte("here"))
			return uint64(result.Version), err
		},
		read: func(ctx context.Context, key string) (uint64, error) {
			entry, err := c.Get(ctx, key)
			return uint64(entry.Version), err
		},
		close: c.Close,
	}
}

func connectEtcd(endpoints []string, certs string) client {
	files := transport.TLSInfo{CertFile: certs + "/tls.crt", KeyFile: certs + "/tls.key",
		TrustedCAFile: certs + "/ca.crt"}
	c := must(etcd.New(etcd.Config{Endpoints: endpoints, TLS: must(files.ClientConfig()),
		Logger: zap.NewNop()}))
	return client{
		write: func(ctx context.Context, key string) (uint64, error) {
			ctx, cancel := context.WithTimeout(ctx, etcdWriteTimeout)
			defer cancel()
			response, err := c.Put(ctx, key, "here")
			if err != nil {
				return 0, err
			}
			return uint64(response.Header.Revision), nil
		},
		read: func(ctx context.Context, key string) (uint64, error) {
			response, err := c.Get(ctx, key)
			if err != nil || len(response.Kvs) == 0 {
				return 0, err
			}
			return uint64(response.Kvs[0].ModRevision), nil
		},
		close: c.Close,
	}
}

// A load makes the calls around one fault.
type load struct {
	key                                    string
	over                                   atomic.Bool
	acknowledged                           atomic.Uint64
	gapMax, writes, failures, reads, stale atomic.Int64
}

func (l *load) write(c client, key string) uint64 {
	for ; !l.over.Load(); l.failures.Add(1) {
		if version, err := c.write(context.Background(), key); err == nil {
			return version
		}
	}
	return 0
}

func (l *load) keepWriting(c client) {
	defer c.close()
	for last := time.Now(); !l.over.Load(); time.Sleep(writePause) {
		l.acknowledged.Store(l.write(c, l.key))
		if gap := int64(time.Since(last)); gap > l.gapMax.Load() {
			l.gapMax.Store(gap)
		}
		last = time.Now()
		l.writes.Add(1)
	}
}

func (l *load) keepReading(c client) {
	defer c.close()
	for ; !l.over.Load(); time.Sleep(readPause) {
		least := l.acknowledged.Load()
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		if version, err := c.read(ctx, l.key); err == nil {
			if l.reads.Add(1); version < least {
				l.stale.Add(1)
			}
		}
		cancel()
	}
}

func (l *load) awaitWrites(count int64) {
	began := time.Now()
	for wanted := l.writes.Load() + count; l.writes.Load() < wanted; time.Sleep(readPause) {
		if time.Since(began) > 2*time.Minute {
			log.Fatal("the writes do not succeed")
		}
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: failover SYSTEM CERTS_DIR")
	}
	slog.SetLogLoggerLevel(slog.LevelError)
	connect := connectRasputin
	if os.Args[1] == "etcd" {
		connect = connectEtcd
	}
	input := bufio.NewReader(os.Stdin)
	order := func() []string { return strings.Fields(must(input.ReadString('\n'))) }
	for {
		words := order()
		l, writer := &load{key: words[0]}, connect(strings.Split(words[1], ","), os.Args[2])
		var loops, others sync.WaitGroup
		loops.Go(func() { l.keepWriting(writer) })
		for _, list := range words[1:] {
			loops.Go(func() { l.keepReading(connect(strings.Split(list, ","), os.Args[2])) })
		}
		l.awaitWrites(firstWrites)
		fmt.Println("warm")

		order()
		l.gapMax.Store(0)
		fmt.Println("measuring")

		keys, began := order(), time.Now()
		for _, key := range keys {
			others.Go(func() { l.write(writer, key) })
		}
		others.Wait()
		took := time.Since(began)
		l.awaitWrites(2)
		fmt.Println(time.Duration(l.gapMax.Load()).Seconds(), took.Seconds())

		order()
		l.over.Store(true)
		loops.Wait()
		fmt.Println(l.failures.Load(), l.reads.Load(), l.stale.Load())
	}
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
