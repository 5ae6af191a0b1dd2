// This file tests what the shared scenarios cannot see of transactions and their options.

package rasputin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

func TestABurstOfCommitsWaitsUnsent(t *testing.T) {
	var arrived atomic.Int64
	released := make(chan struct{})
	c := connect(t, fakeNode{commitMethod: unary(
		func(context.Context, *txnv1.CommitRequest) (*txnv1.CommitResponse, error) {
			arrived.Add(1)
			<-released
			return &txnv1.CommitResponse{Success: true}, nil
		})})
	write := func(tx *Tx) error { tx.Set("k", nil); return nil }
	ends := make(chan error, commitPlaces+100)
	for range cap(ends) {
		go func() { ends <- errorOf(c.Transact(background, write)) }()
	}
	eventually(t, "the first commits", func() bool { return arrived.Load() >= commitPlaces })
	_, err := c.Transact(background, write, WithTimeout(20*time.Millisecond))
	checkIs(t, err, context.DeadlineExceeded)
	if errors.Is(err, ErrOutcomeUnknown) || arrived.Load() != commitPlaces {
		t.Errorf("got %v, with %d commits at the node", err, arrived.Load())
	}
	close(released)
	for range cap(ends) {
		check(t, <-ends)
	}
}

func TestAReadOnlyTransactionProlongsItsSnapshot(t *testing.T) {
	asked := make(chan *txnv1.SnapshotRequest, 4)
	c := connect(t, fakeNode{
		kvv1.KvService_Get_FullMethodName: always[kvv1.GetRequest](&kvv1.GetResponse{}),
		txnv1.TxnService_Snapshot_FullMethodName: unary(
			func(_ context.Context, r *txnv1.SnapshotRequest) (*txnv1.SnapshotResponse, error) {
				asked <- r
				return &txnv1.SnapshotResponse{Version: 7}, nil
			})})
	_, err := c.Transact(background, func(tx *Tx) error {
		tx.snapshot.heldAt = time.Now().Add(-readOnlyHoldMax / 3)
		return errors.Join(errorOf(tx.Get(background, "a")), errorOf(tx.Get(background, "b")))
	}, WithReadOnly(), WithTimeout(time.Hour))
	if check(t, err); len(asked) != 2 {
		t.Fatalf("got %d calls of Snapshot", len(asked))
	}
	if first, second := <-asked, <-asked; first.At != 0 || second.At != 7 || second.HoldMs != 600000 {
		t.Errorf("got %v and %v", first, second)
	}
}

// sharedGets runs a transaction in which the gets of "a" and "b" wait together. The get of "a"
// makes their call under ctx, and the node answers that with the error of share.
func sharedGets(ctx context.Context, t *testing.T, share func(context.Context) error) (a, b error) {
	var shared atomic.Int64
	c := connect(t, fakeNode{commitMethod: unary(
		func(call context.Context, r *txnv1.CommitRequest) (*txnv1.CommitResponse, error) {
			if len(r.Operations) > 1 {
				shared.Add(1)
				return nil, share(call)
			}
			return &txnv1.CommitResponse{Success: true, Version: 1, Results: []*kvv1.BatchResult{
				{Result: &kvv1.BatchResult_Get{Get: &kvv1.GetResponse{}}}}}, nil
		})})
	check(t, errorOf(c.Transact(background, func(tx *Tx) error {
		check(t, errorOf(tx.GetMany(background, []string{"first"})))
		tx.mu.Lock()
		start := func(ctx context.Context, key string, waiting int) chan error {
			end := make(chan error, 1)
			go func() { end <- errorOf(tx.Get(ctx, key)) }()
			eventually(t, "the get to wait", func() bool {
				tx.gets.mu.Lock()
				defer tx.gets.mu.Unlock()
				return len(tx.gets.waiting) == waiting
			})
			return end
		}
		endOfA, endOfB := start(ctx, "a", 1), start(background, "b", 2)
		tx.mu.Unlock()
		a, b = <-endOfA, <-endOfB
		return nil
	})))
	if shared.Load() != 1 {
		t.Errorf("%d calls were shared", shared.Load())
	}
	return a, b
}

func TestGetsThatAreTooLargeTogetherGoSingly(t *testing.T) {
	check(t, errors.Join(sharedGets(background, t, func(context.Context) error {
		return refusal(codes.InvalidArgument, rasputinv1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT)
	})))
}

func TestGetsShareTheRefusalOfTheirCall(t *testing.T) {
	a, b := sharedGets(background, t, func(context.Context) error {
		return refusal(codes.NotFound, rasputinv1.ErrorReason_ERROR_REASON_NOT_FOUND)
	})
	checkIs(t, a, ErrNotFound)
	checkIs(t, b, ErrNotFound)
}

func TestACancellationEndsOnlyItsOwnGet(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	a, b := sharedGets(ctx, t, func(call context.Context) error {
		cancel()
		<-call.Done()
		return call.Err()
	})
	checkIs(t, a, context.Canceled)
	check(t, b)
}

func TestAnIdempotencyKeyOrAKeptExpiryIsNeverDropped(t *testing.T) {
	c, named := connect(t, fakeNode{}), WithIdempotencyKey("order")
	p := c.Pipeline()
	defer p.Close()
	for _, err := range []error{
		errorOf(c.Set(background, "k", nil, WithIdempotencyKey(""))),
		errorOf(c.Set(background, "k", nil, WithKeepExpiry(), WithLease(1))),
		errorOf(c.Batch(background, []Op{SetOp("k", nil, named)})),
		errorOf(c.Batch(background, []Op{DeleteOp("k", WithKeepExpiry())})),
		errorOf(c.Commit(background, Commit{Then: []Op{DeleteOp("k", named)}})),
		errorOf(p.Set(background, "k", nil, WithIdempotencyKey("\xff")).Result()),
		errorOf(c.Transact(background, func(tx *Tx) error { tx.Add("k", 1, named); return nil })),
		errorOf(c.Transact(background, func(*Tx) error { return nil }, named, WithReadOnly())),
	} {
		checkIs(t, err, ErrInvalidArgument)
	}
}

func TestATransactionNamesItsKeyInEachErrorAfterALoss(t *testing.T) {
	c := connect(t, fakeNode{commitMethod: always[txnv1.CommitRequest](&txnv1.CommitResponse{
		Conflict: &rasputinv1.ConflictKey{Collection: "shop", Key: []byte("secret")}})})
	ended, cancel := context.WithDeadline(background, time.Now())
	defer cancel()
	var ofRead error
	_, ofTransaction := c.Transact(background, func(tx *Tx) error {
		if ofRead != nil {
			return errorOf(tx.Get(ended, "k"))
		}
		_, ofRead = tx.GetMany(background, []string{"k"})
		return ofRead
	})
	checkIs(t, ofRead, ErrConflict)
	checkIs(t, ofTransaction, context.DeadlineExceeded)
	for _, err := range []error{ofRead, ofTransaction} {
		got := err.(*Error).Conflict
		if got == nil || *got != (ConflictKey{Collection: "shop", Key: "secret"}) ||
			strings.Contains(fmt.Sprintf("%v %+v %#v", err, err, err), "secret") {
			t.Errorf("got %v with %v", err, got)
		}
	}
}
