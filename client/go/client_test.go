// These tests cover closing, contexts, errors and options, which scenarios cannot see.

package rasputin

import (
	"context"
	"errors"
	"io"
	"iter"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	leasev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/lease/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

var background = context.Background()

func lastError[T any](items iter.Seq2[T, error]) (err error) {
	for _, err = range items {
	}
	return err
}

func errorOf[T any](_ T, err error) error { return err }

// blockingCalls returns calls of each kind, and a node at which they hang after they have arrived.
func blockingCalls(t *testing.T) (*Client, []func(context.Context) error, *atomic.Int64) {
	var arrived atomic.Int64
	node := fakeNode{leasev1.LeaseService_Grant_FullMethodName: always[leasev1.GrantRequest](
		&leasev1.GrantResponse{LeaseId: 1})}
	for _, method := range []string{"kv.v1.KvService/Get", "kv.v1.KvService/Set",
		"kv.v1.KvService/Scan", "kv.v1.KvService/Pipeline", "change.v1.ChangeService/Subscribe",
		"change.v1.ChangeService/Watch", "log.v1.LogService/Read", "object.v1.ObjectService/Get"} {
		node["/rasputin."+method] = func(stream grpc.ServerStream) error {
			arrived.Add(1)
			return hang(stream)
		}
	}
	c := connect(t, node)
	return c, []func(context.Context) error{
		func(ctx context.Context) error { return errorOf(c.Get(ctx, "k")) },
		func(ctx context.Context) error { return errorOf(c.Set(ctx, "k", nil)) },
		func(ctx context.Context) error { return lastError(c.Scan(ctx, Interval{})) },
		func(ctx context.Context) error { return errorOf(c.Pipeline().Get(ctx, "k").Result()) },
		func(ctx context.Context) error { return lastError(c.Subscribe(ctx, Interval{})) },
		func(ctx context.Context) error { return errorOf(c.WaitForChange(ctx, "k")) },
		func(ctx context.Context) error { return lastError(c.Log("l").Read(ctx, "s", 0)) },
		func(ctx context.Context) error { return errorOf(c.Objects("o").Get(ctx, "n")) },
	}, &arrived
}

func startAll(ctx context.Context, calls []func(context.Context) error) chan error {
	errs := make(chan error, len(calls))
	for _, call := range calls {
		go func() { errs <- call(ctx) }()
	}
	return errs
}

func TestCloseEndsAllCallsAndGoroutines(t *testing.T) {
	c, calls, arrived := blockingCalls(t)
	lease, err := c.GrantLease(background, time.Hour)
	check(t, err)
	errs := startAll(background, calls)
	eventually(t, "the calls", func() bool { return arrived.Load() == int64(len(calls)) })
	c.senders.Clear() // Closing would wait for the pipeline's result.
	check(t, c.Close())
	if count := goroutinesIn("(*Pipeline).send", "(*Pipeline).receive", "(*Pipeline).watchTime",
		"(*Lease).keepAlive"); count > 0 {
		t.Errorf("%d goroutines have outlived Close", count)
	}
	checkIs(t, lease.Err(), ErrClosed)
	for _, call := range calls {
		checkIs(t, <-errs, ErrClosed)
		checkIs(t, call(background), ErrClosed)
	}
	eventually(t, "the end of gRPC's goroutines", func() bool {
		return goroutinesIn("http2Client", "addrConn", "CallbackSerializer", "(*Client).spawn") == 0
	})
	check(t, c.Close())
}

func TestCancellingEndsAllCalls(t *testing.T) {
	_, calls, arrived := blockingCalls(t)
	ctx, cancel := context.WithCancel(background)
	errs := startAll(ctx, calls)
	eventually(t, "the calls", func() bool { return arrived.Load() == int64(len(calls)) })
	cancel()
	for range calls {
		checkIs(t, <-errs, context.Canceled)
	}
}

func TestTheDeadlineOfTheContextEndsAllCalls(t *testing.T) {
	_, calls, _ := blockingCalls(t)
	ctx, cancel := context.WithTimeout(background, 300*time.Millisecond)
	defer cancel()
	errs := startAll(ctx, calls)
	for range calls {
		checkIs(t, <-errs, context.DeadlineExceeded)
	}
}

func TestALaterDeadlineDoesNotProlongTheTimeout(t *testing.T) {
	ctx, cancel := context.WithTimeout(background, time.Hour)
	defer cancel()
	_, err := connect(t, fakeNode{}).Get(ctx, "k", WithTimeout(100*time.Millisecond))
	checkIs(t, err, context.DeadlineExceeded)
}

func TestACancelledWriteIsUnknownOnceItWasSent(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	c := connect(t, fakeNode{kvv1.KvService_Set_FullMethodName: func(s grpc.ServerStream) error {
		_ = s.RecvMsg(&kvv1.SetRequest{})
		cancel()
		return hang(s)
	}})
	checkIs(t, errorOf(c.Set(ctx, "k", nil)), context.Canceled, ErrOutcomeUnknown)
	if _, err := c.Set(ctx, "k", nil); err == nil || errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("a write that was never sent has got %v", err)
	}
}

func TestAnUnknownOutcomeMatchesNoRefusal(t *testing.T) {
	var attempts atomic.Int64
	c := connect(t, fakeNode{kvv1.KvService_Set_FullMethodName: func(grpc.ServerStream) error {
		if attempts.Add(1) == 1 {
			return refusal(codes.Unknown, rasputinv1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN)
		}
		return refusal(codes.NotFound, rasputinv1.ErrorReason_ERROR_REASON_NOT_FOUND)
	}})
	_, err := c.Set(background, "k", nil)
	if !errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrNotFound) {
		t.Errorf("got %v", err)
	}
	_, err = c.Set(background, "k", nil)
	var e *Error
	if !errors.Is(err, ErrNotFound) || !errors.As(err, &e) || e.Reason != ReasonNotFound {
		t.Errorf("got %v", err)
	}
}

func TestMetadataForOtherServersIsNotSent(t *testing.T) {
	c := connect(t, fakeNode{kvv1.KvService_Get_FullMethodName: unary(
		func(ctx context.Context, _ *kvv1.GetRequest) (*kvv1.GetResponse, error) {
			found := metadata.ValueFromIncomingContext(ctx, "authorization") != nil
			return &kvv1.GetResponse{Found: found}, nil
		})})
	entry, err := c.Get(metadata.AppendToOutgoingContext(background, "authorization", "other"), "k")
	if err != nil || entry.Found {
		t.Errorf("got %+v, %v", entry, err)
	}
}

func TestAnIPv6AddressIsReached(t *testing.T) {
	listener, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6")
	}
	fakeNode{kvv1.KvService_Get_FullMethodName: always[kvv1.GetRequest](&kvv1.GetResponse{})}.
		start(t, listener)
	c, err := New(Config{Endpoints: []string{listener.Addr().String()}})
	check(t, err)
	defer c.Close()
	check(t, errorOf(c.Get(background, "k")))
}

func TestWrongOptionsAreRefused(t *testing.T) {
	c := connect(t, fakeNode{})
	for _, err := range []error{
		errorOf(c.Get(background, "k", WithTTL(time.Second))),
		errorOf(c.Get(background, "k", At(0))),
		errorOf(c.Get(background, "k", WithTimeout(0))),
		errorOf(c.Delete(background, "k", InCollection(""))),
		errorOf(c.WaitForChange(background, "k", After(0))),
		errorOf(c.TimeSeries("t").Query(background, Query{Metric: "m", To: time.Unix(0, 0)})),
		errorOf(c.TimeSeries("t").Record(background, []Cell{{Metric: "m", Time: time.Unix(0, 0)}})),
		errorOf(c.Set(background, "k", nil, WithTTL(-1))),
		errorOf(c.CompareAndSet(background, "k", nil, Condition{})),
		errorOf(c.CompareAndSet(background, "k", nil, IfPresent())),
		errorOf(c.Batch(background, []Op{{}})),
		errorOf(c.Batch(background, []Op{SetOp("k", nil, WithLease(1))})),
		errorOf(c.Commit(background, Commit{Then: []Op{CompareAndSetOp("k", nil, IfAbsent())}})),
		errorOf(c.Transact(background, func(tx *Tx) error { tx.Set("", nil); return nil })),
		errorOf(c.Pipeline().Get(background, "k", InCollection("\xff")).Result()),
		errorOf(c.Objects("o").PutBytes(background, "n", nil, WithCondition(IfValue(nil)))),
		lastError(c.Scan(background, Interval{}, WithSnapshot(nil), At(1))),
		lastError(c.Log("l").Read(background, "s", -1)),
		lastError(c.Log("l").ReadAll(background, "s", AfterPosition())),
		lastError(c.Subscribe(background, Interval{}, After(1))),
		lastError(c.Subscribe(background, Interval{}, AfterVersion(0))),
		lastError(c.Subscribe(background, Interval{}, AfterPosition("a", "b"))),
		lastError(c.Subscribe(background, Interval{}, AsSubscriber(""))),
	} {
		checkIs(t, err, ErrInvalidArgument)
	}
}

func TestMovingOnPrefersTheEndpointThatWasLeftFirst(t *testing.T) {
	e, err := newEndpoints([]string{"a", "b", "c"})
	check(t, err)
	e.current, e.all[1].avoidedUntil = 0, time.Now().Add(avoidTime/2)
	var visited []int
	for range 3 {
		turn := e.turn
		e.moveOn(turn)
		e.moveOn(turn)
		visited = append(visited, e.current)
	}
	if !slices.Equal(visited, []int{2, 1, 0}) {
		t.Errorf("visited %v", visited)
	}
}

func TestAHandshakeIsGivenUpOnceAnotherNodeHasAnswered(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer silent.Close()
	sound, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	fakeNode{kvv1.KvService_Set_FullMethodName: always[kvv1.SetRequest](&kvv1.SetResponse{})}.
		start(t, sound)
	client, err := New(Config{Endpoints: []string{silent.Addr().String(), sound.Addr().String()},
		Timeout: time.Minute, DisableRouting: true})
	check(t, err)
	defer client.Close()
	client.endpoints.current = 0
	_, err = client.Set(context.Background(), "key", nil)
	check(t, err)

	conn, err := silent.Accept()
	check(t, err)
	defer conn.Close()
	// Left alone, the handshake would go on for 20 s.
	check(t, conn.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err = io.Copy(io.Discard, conn)
	check(t, err)
}
