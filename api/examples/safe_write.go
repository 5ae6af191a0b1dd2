// Sets a key, repeats that write safely, and gets the key.
// The arguments are the client addresses of the nodes.
// Replace example.com/app with the name of your module.
package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"time"

	kvv1 "example.com/app/rasputin/kv/v1"
	typev1 "example.com/app/rasputin/type/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

type node = kvv1.KvServiceClient

// call sends the same request to one node after another until one answers.
// That is safe for reads, and for writes that carry a RequestId.
func call[In, Out any](nodes []node, request In,
	method func(node, context.Context, In, ...grpc.CallOption) (Out, error)) (Out, error) {
	for attempt := 0; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		response, err := method(nodes[attempt%len(nodes)], ctx, request)
		cancel()
		code := status.Code(err)
		if err == nil || code == codes.InvalidArgument || code == codes.NotFound || attempt == 9 {
			return response, err
		}
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: safe_write HOST:PORT...")
	}
	var nodes []node
	for _, address := range os.Args[1:] {
		connection, err := grpc.NewClient(address, grpc.WithDisableRetry(),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(20<<20)))
		check(err)
		defer connection.Close()
		nodes = append(nodes, kvv1.NewKvServiceClient(connection))
	}

	// Choose the client id once. Each new write takes the next sequence and the current time.
	var clientID uint64
	check(binary.Read(rand.Reader, binary.BigEndian, &clientID))
	write := &kvv1.SetRequest{Key: []byte("greeting"), Value: []byte("hello"),
		RequestId: &typev1.RequestId{
			ClientId: clientID | 1, Sequence: 1, IssuedAtMs: uint64(time.Now().UnixMilli())}}

	first, err := call(nodes, write, node.Set)
	check(err)
	fmt.Println("set: version", first.Version)

	repeat, err := call(nodes, write, node.Set)
	check(err)
	fmt.Println("repeat: version", repeat.Version)

	got, err := call(nodes, &kvv1.GetRequest{Key: write.Key}, node.Get)
	check(err)
	fmt.Println("get: version", got.Version, "value", string(got.Value))
}
