// This file has the cases of sizes and bursts.

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

var sizeCases = []trial{
	{"1 large list", settings{}, largeList},
	{"2 bursts", settings{}, bursts},
	{"3 large deletion", settings{operations: 2000}, largeDeletion},
	{"4 many streams", settings{}, manyStreams},
	{"4 many watches", settings{memoryGiB: 4}, manyWatches},
	{"5 JSON and options", settings{requestBytes: 11 << 20, operations: 10000}, raisedOptions},
}

func key(prefix string, number int) []byte { return fmt.Appendf(nil, "%s/%09d", prefix, number) }

func all(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0")}
}

func noise(size int) []byte {
	value := make([]byte, size)
	must(rand.Read(value))
	return value
}

// inParallel runs the work for each number below the count, and fails if it has failed for any.
func inParallel(count, atOnce int, work func(number int)) {
	var next, failures atomic.Int64
	var last atomic.Value
	var group sync.WaitGroup
	for range min(atOnce, count) {
		group.Go(func() {
			for number := int(next.Add(1)) - 1; number < count; number = int(next.Add(1)) - 1 {
				if reason := attempt(func() { work(number) }); reason != "" {
					failures.Add(1)
					last.Store(reason)
				}
			}
		})
	}
	group.Wait()
	expect(failures.Load() == 0, "%d of %d failed: %v", failures.Load(), count, last.Load())
}

func fill(ctx context.Context, kv pb.KVClient, prefix string, count, perCall int, value []byte) {
	inParallel((count+perCall-1)/perCall, 4, func(call int) {
		txn := &pb.TxnRequest{}
		for number := call * perCall; number < min(count, (call+1)*perCall); number++ {
			put := &pb.PutRequest{Key: key(prefix, number), Value: value}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		must(kv.Txn(ctx, txn))
	})
}

// beside repeats a small call during the work, and describes the slowest one.
func beside(small func(), work func()) string {
	var done atomic.Bool
	var slowest time.Duration
	inParallel(2, 2, func(number int) {
		if number == 0 {
			defer done.Store(true)
			work()
			return
		}
		for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
			began := time.Now()
			small()
			slowest = max(slowest, time.Since(began))
		}
	})
	return fmt.Sprintf("slowest small call %d ms", slowest.Milliseconds())
}

func smallGet(ctx context.Context, connection *grpc.ClientConn, serializable bool) func() {
	request := &pb.RangeRequest{Key: []byte("small"), Serializable: serializable}
	return func() { must(pb.NewKVClient(connection).Range(ctx, request)) }
}

func largeList(ctx context.Context, c *cluster) string {
	kv, value := pb.NewKVClient(c.follower(ctx)), noise(300_000)
	count := scaled(1<<30/len(value) + 1)
	fill(ctx, kv, "secrets", count, 4, value)
	began := time.Now()
	others := beside(smallGet(ctx, c.follower(ctx), false), func() {
		answer := must(kv.Range(ctx, all("secrets")))
		expect(len(answer.Kvs) == count, "%d of %d keys", len(answer.Kvs), count)
		for number, one := range answer.Kvs {
			expect(bytes.Equal(one.Key, key("secrets", number)) && bytes.Equal(one.Value, value),
				"key %d differs", number)
		}
	})
	return fmt.Sprintf("%d MiB in %s, %s", count*len(value)>>20, seconds(began), others)
}

func bursts(ctx context.Context, c *cluster) string {
	connection := c.follower(ctx)
	kv, leases := pb.NewKVClient(connection), pb.NewLeaseClient(connection)
	fill(ctx, kv, "pods", 1000, 100, noise(1000))
	var figures []string
	burst := func(name string, count int, work func(number int)) {
		began := time.Now()
		others := beside(smallGet(ctx, c.follower(ctx), false), func() { inParallel(count, count, work) })
		figures = append(figures, fmt.Sprintf("%d %s in %s, %s", count, name, seconds(began), others))
	}
	burst("lists of 1 MB", scaled(1000), func(int) {
		expect(len(must(kv.Range(ctx, all("pods"))).Kvs) == 1000, "a list lacks keys")
	})
	burst("grants with a put", scaled(8000), func(number int) {
		lease := must(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600}))
		must(kv.Put(ctx, &pb.PutRequest{Key: key("nodes", number), Lease: lease.ID}))
	})
	value := noise(1_000_000)
	burst("puts of 1 MB", scaled(200), func(number int) {
		must(kv.Put(ctx, &pb.PutRequest{Key: key("maps", number), Value: value}))
	})
	return strings.Join(figures, "; ")
}

func watch(ctx context.Context, connection *grpc.ClientConn, keys *pb.RangeRequest) pb.Watch_WatchClient {
	stream := must(pb.NewWatchClient(connection).Watch(ctx))
	check(stream.Send(creation(keys)))
	expectCreation(stream)
	return stream
}

func creation(keys *pb.RangeRequest) *pb.WatchRequest {
	create := &pb.WatchCreateRequest{Key: keys.Key, RangeEnd: keys.RangeEnd}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
}

func expectCreation(stream pb.Watch_WatchClient) {
	answer := must(stream.Recv())
	expect(answer.Created && !answer.Canceled, "no watch: %s", answer.CancelReason)
}

func largeDeletion(ctx context.Context, c *cluster) string {
	connection, count := c.follower(ctx), scaled(1_000_000)
	kv, folder := pb.NewKVClient(connection), all("files")
	fill(ctx, kv, "files", count, 2000, noise(50))
	deletion := &pb.DeleteRangeRequest{Key: folder.Key, RangeEnd: folder.RangeEnd}
	whole := watch(ctx, connection, folder)
	single := watch(ctx, connection, &pb.RangeRequest{Key: key("files", count/2)})
	reader := pb.NewKVClient(c.connect(0))
	var answer *pb.DeleteRangeResponse
	began := time.Now()
	others := beside(func() {
		has := func(number int) bool {
			request := &pb.RangeRequest{Key: key("files", number), Serializable: true}
			return must(reader.Range(ctx, request)).Count == 1
		}
		first, last, again := has(0), has(count-1), has(0)
		expect((first || !last) && (last || !again), "a reader saw a part of the deletion")
	}, func() { answer = must(kv.DeleteRange(ctx, deletion)) })
	figures := fmt.Sprintf("%d keys in %s, %s", answer.Deleted, seconds(began), others)
	expect(answer.Deleted == int64(count), "%s", figures)
	for stream, wanted := range map[pb.Watch_WatchClient]int{whole: count, single: 1} {
		events := must(stream.Recv()).Events
		expect(len(events) == wanted, "a response has %d of %d events", len(events), wanted)
		for _, event := range events {
			expect(event.Kv.ModRevision == answer.Header.Revision, "an event has another revision")
		}
	}
	figures += ", watched after " + seconds(began)
	must(kv.Put(ctx, &pb.PutRequest{Key: key("files", count)}))
	expect(must(kv.DeleteRange(ctx, deletion)).Deleted == 1, "the key among the dead ones stays")
	return figures
}

func manyStreams(ctx context.Context, c *cluster) string {
	connection, streams := c.follower(ctx), make([]pb.Watch_WatchClient, scaled(100_000))
	kv, began := pb.NewKVClient(connection), time.Now()
	open, closeAll := context.WithCancel(ctx)
	defer closeAll()
	inParallel(len(streams), 500, func(number int) {
		streams[number] = watch(open, connection, &pb.RangeRequest{Key: key("k", number)})
	})
	figures := fmt.Sprintf("%d streams on one connection in %s", len(streams), seconds(began))
	fill(ctx, kv, "k", len(streams), 128, nil)
	for number, stream := range streams {
		events := must(stream.Recv()).Events
		expect(len(events) == 1 && bytes.Equal(events[0].Kv.Key, key("k", number)), "wrong events")
	}
	figures += ", each had its event after " + seconds(began)
	closeAll()
	must(kv.Put(ctx, &pb.PutRequest{Key: key("k", 0)}))
	return figures
}

func manyWatches(ctx context.Context, c *cluster) string {
	connection, count := c.follower(ctx), scaled(1_000_000)
	kv, began := pb.NewKVClient(connection), time.Now()
	open, closeAll := context.WithCancel(ctx)
	defer closeAll()
	stream := must(pb.NewWatchClient(connection).Watch(open))
	inParallel(2, 2, func(side int) {
		defer func() { // The other side must not wait for ever.
			if reason := recover(); reason != nil {
				closeAll()
				panic(reason)
			}
		}()
		for number := range count {
			if side == 0 {
				_ = stream.Send(creation(&pb.RangeRequest{Key: key("k", number)})) // Recv tells why.
			} else {
				expectCreation(stream)
			}
		}
	})
	figures := fmt.Sprintf("%d watches in %s, ", count, seconds(began))
	return figures + beside(smallGet(ctx, c.follower(ctx), false), func() {
		for number := 0; number < count; number += count/1000 + 1 {
			must(kv.Put(ctx, &pb.PutRequest{Key: key("k", number)}))
			answer := must(stream.Recv())
			expect(answer.WatchId == int64(number) && len(answer.Events) == 1, "wrong events")
		}
		closeAll()
		time.Sleep(3 * time.Second) // The server removes the watches meanwhile.
	})
}

func raisedOptions(ctx context.Context, c *cluster) string {
	kv, value := pb.NewKVClient(c.follower(ctx)), noise(10<<20)
	must(kv.Put(ctx, &pb.PutRequest{Key: key("large", 0), Value: value}))
	expect(bytes.Equal(must(kv.Range(ctx, all("large"))).Kvs[0].Value, value), "the value differs")
	fill(ctx, kv, "routes", 40_000, 10_000, noise(1000))
	encode := base64.StdEncoding.EncodeToString
	body := fmt.Sprintf(`{"key": %q, "range_end": %q}`, encode([]byte("routes/")), encode([]byte("routes0")))
	response := must(http.Post(c.url(0)+"/v3/kv/range", "application/json", strings.NewReader(body)))
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))
	var answer struct{ Kvs []struct{ Key, Value []byte } }
	check(json.Unmarshal(text, &answer))
	expect(len(answer.Kvs) == 40_000, "%d routes: %.200s", len(answer.Kvs), text)
	return fmt.Sprintf("a put of 10 MiB, 10000 operations at once, %d MiB of JSON", len(text)>>20)
}
