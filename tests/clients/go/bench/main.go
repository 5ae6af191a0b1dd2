// The benchmark measures one process against Rasputin or etcd; see tests/clients/README.md.
//
//	bench SYSTEM LOAD ENDPOINTS SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	etcd "go.etcd.io/etcd/client/v3"

	rasputin "rasputin.example/rasputin.git/client/go"
)

const (
	singleCalls     = 64
	pipelinedOps    = 1024
	transactions    = 10
	transactionSize = 100
)

var (
	ctx   = context.Background()
	keys  [10000]string
	value = strings.Repeat("v", 100)
	done  atomic.Int64
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: bench SYSTEM LOAD ENDPOINTS SECONDS")
	}
	for i := range keys {
		keys[i] = fmt.Sprintf("bench/%06d", i)
	}
	load, endpoints := os.Args[2], strings.Split(os.Args[3], ",")
	seconds := must(strconv.ParseFloat(os.Args[4], 64))
	start := map[string]func(string, []string) string{"rasputin": loadRasputin, "etcd": loadEtcd}
	name := start[os.Args[1]](load, endpoints)

	time.Sleep(time.Second)
	before, began := done.Load(), time.Now()
	time.Sleep(time.Duration(seconds * float64(time.Second)))
	fmt.Printf("%.0f %s\n", float64(done.Load()-before)/time.Since(began).Seconds(), name)
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func randomKey() string { return keys[rand.N(len(keys))] }

// repeat keeps so many calls under way, each of which counts as so many operations.
func repeat(calls, operations int, call func()) {
	for range calls {
		go func() {
			for {
				call()
				done.Add(int64(operations))
			}
		}()
	}
}

func loadRasputin(load string, endpoints []string) string {
	c, data := must(rasputin.New(rasputin.Config{Endpoints: endpoints})), []byte(value)
	switch load {
	case "get":
		repeat(singleCalls, 1, func() { must(c.Get(ctx, randomKey())) })
	case "set":
		repeat(singleCalls, 1, func() { must(c.Set(ctx, randomKey(), data)) })
	case "pipeline-get":
		p := c.Pipeline()
		go keepOpen(func() *rasputin.Future[rasputin.Entry] { return p.Get(ctx, randomKey()) })
	case "pipeline-set":
		p := c.Pipeline()
		go keepOpen(func() *rasputin.Future[rasputin.SetResult] {
			return p.Set(ctx, randomKey(), data)
		})
	default:
		log.Fatal("unknown load ", load)
	}
	return "rasputin-go " + rasputin.LibraryVersion
}

// keepOpen starts a new operation whenever the oldest has its result.
func keepOpen[T any](start func() *rasputin.Future[T]) {
	var open [pipelinedOps]*rasputin.Future[T]
	for i := 0; ; i = (i + 1) % len(open) {
		if open[i] != nil {
			must(open[i].Result())
			done.Add(1)
		}
		open[i] = start()
	}
}

func loadEtcd(load string, endpoints []string) string {
	c := must(etcd.New(etcd.Config{Endpoints: endpoints}))
	transact := func(op func(key string) etcd.Op) func() {
		return func() {
			// etcd refuses a transaction that writes a key twice. This stride visits none twice.
			ops, first := make([]etcd.Op, transactionSize), rand.N(len(keys))
			for i := range ops {
				ops[i] = op(keys[(first+i*97)%len(keys)])
			}
			must(c.Txn(ctx).Then(ops...).Commit())
		}
	}
	switch load {
	case "get":
		repeat(singleCalls, 1, func() { must(c.Get(ctx, randomKey())) })
	case "set":
		repeat(singleCalls, 1, func() { must(c.Put(ctx, randomKey(), value)) })
	case "pipeline-get":
		repeat(transactions, transactionSize,
			transact(func(key string) etcd.Op { return etcd.OpGet(key) }))
	case "pipeline-set":
		repeat(transactions, transactionSize,
			transact(func(key string) etcd.Op { return etcd.OpPut(key, value) }))
	default:
		log.Fatal("unknown load ", load)
	}
	return "go.etcd.io/etcd/client/v3 " + etcdversion.Version
}
