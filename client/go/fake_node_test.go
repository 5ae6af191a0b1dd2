// This file has a node whose answers the tests write themselves.

package rasputin

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

// A fakeNode maps the names of methods to their handlers. Other methods hang, but the question
// for the cluster is unimplemented [L-37].
type fakeNode map[string]func(grpc.ServerStream) error

func (n fakeNode) serve(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	if handler := n[method]; handler != nil {
		return handler(stream)
	}
	if method == whoAmI {
		return status.Error(codes.Unimplemented, method)
	}
	return hang(stream)
}

func hang(stream grpc.ServerStream) error {
	<-stream.Context().Done()
	return stream.Context().Err()
}

func unary[Request, Response any](
	answer func(context.Context, *Request) (*Response, error)) func(grpc.ServerStream) error {
	return func(stream grpc.ServerStream) error {
		request := new(Request)
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		response, err := answer(stream.Context(), request)
		if err != nil {
			return err
		}
		return stream.SendMsg(response)
	}
}

func always[Request, Response any](response *Response) func(grpc.ServerStream) error {
	return unary(func(context.Context, *Request) (*Response, error) { return response, nil })
}

// pipelined answers each set with a success, unless seen says to keep the result back.
func pipelined(seen func(*kvv1.SetRequest) (answer bool)) func(grpc.ServerStream) error {
	return func(stream grpc.ServerStream) error {
		for {
			var request kvv1.PipelineRequest
			if err := stream.RecvMsg(&request); err != nil {
				return err
			}
			var response kvv1.PipelineResponse
			for _, op := range request.Operations {
				if seen(op.GetSet()) {
					response.Results = append(response.Results, &kvv1.PipelineResult{Id: op.Id,
						Result: &kvv1.PipelineResult_Set{Set: &kvv1.SetResponse{Version: 1}}})
				}
			}
			if err := stream.SendMsg(&response); err != nil {
				return err
			}
		}
	}
}

func refusal(code codes.Code, reason rasputinv1.ErrorReason) error {
	s, _ := status.New(code, "refused").WithDetails(&rasputinv1.ErrorDetail{Reason: reason})
	return s.Err()
}

func (n fakeNode) start(t testing.TB, listener net.Listener) {
	server := grpc.NewServer(grpc.UnknownServiceHandler(n.serve), grpc.MaxRecvMsgSize(20<<20))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
}

// connect starts the node. The times of the client are too long for a busy machine to matter.
func connect(t testing.TB, node fakeNode) *Client {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	node.start(t, listener)
	client, err := New(Config{Endpoints: []string{listener.Addr().String()},
		Timeout: time.Minute, AttemptTimeout: time.Minute, SilenceTimeout: time.Minute})
	check(t, err)
	t.Cleanup(func() {
		client.endLife() // Closing would wait for what the node keeps back.
		client.Close()
	})
	return client
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkIs(t testing.TB, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, which is not %v", err, target)
		}
	}
}

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("waited in vain for ", what)
		}
	}
}

// goroutinesIn counts the goroutines whose stacks name one of the places.
func goroutinesIn(places ...string) (count int) {
	stacks := make([]byte, 4<<20)
	for _, stack := range strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		for _, place := range places {
			if strings.Contains(stack, place) {
				count++
				break
			}
		}
	}
	return count
}
