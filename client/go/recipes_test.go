// These tests cover what the scenarios cannot see of caches, producers, locks and members.

package rasputin

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	leasev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/lease/v1"
	lockv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/lock/v1"
	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

func TestACacheFreesWhatHasExpiredButNotWhatWasRenewed(t *testing.T) {
	s := cacheState{entries: map[string]*cached{}}
	s.apply(ChangeBatch{CompleteTo: 1, Changes: []Change{{Key: "a", Expires: 9},
		{Key: "b", Expires: 5}, {Key: "c", Expires: 7}, {Key: "d", Expires: 6}}})
	s.apply(ChangeBatch{CompleteTo: 8, Changes: []Change{{Key: "b"}, {Key: "a", Deleted: true}}})
	if s.entries["b"] == nil || s.bytes != entryOverheadBytes+1 || len(s.expiries) != 0 {
		t.Errorf("the cache has %v in %d bytes", s.entries, s.bytes)
	}
}

func TestAFullProducerMakesItsCallerWait(t *testing.T) {
	p := connect(t, fakeNode{}).Log("l").Producer("s")
	for range openBytesMax / produceBytesMax {
		check(t, p.Send(background, Record{Value: make([]byte, produceBytesMax)}))
	}
	ctx, cancel := context.WithCancel(background)
	sent := make(chan error)
	go func() { sent <- p.Send(ctx, Record{}) }()
	eventually(t, "the wait", func() bool { return goroutinesIn("(*signal).wait") > 0 })
	cancel()
	checkIs(t, <-sent, context.Canceled)
	checkIs(t, p.Flush(ctx), ErrOutcomeUnknown)
	p.log.client.endLife() // Closing would wait for the records.
}

func TestTheContextOfALockEndsWhenItsKeyHasAnotherVersion(t *testing.T) {
	lock, err := connect(t, fakeNode{
		leasev1.LeaseService_Grant_FullMethodName: always[leasev1.GrantRequest](
			&leasev1.GrantResponse{LeaseId: 1}),
		lockv1.LockService_Acquire_FullMethodName: always[lockv1.AcquireRequest](
			&lockv1.AcquireResponse{Acquired: true, Token: 5}),
		kvv1.KvService_Get_FullMethodName: always[kvv1.GetRequest](
			&kvv1.GetResponse{Found: true, Version: 6}),
	}).Lock(background, "k", WithTTL(100*tenantTTL))
	check(t, err)
	<-lock.Context().Done()
	checkIs(t, lock.Err(), ErrFailedPrecondition)
}

func TestALockOutlastsCredentialsThatAreRenewedLate(t *testing.T) {
	var refused, asked atomic.Bool
	lock, err := connect(t, fakeNode{
		leasev1.LeaseService_Grant_FullMethodName: always[leasev1.GrantRequest](
			&leasev1.GrantResponse{LeaseId: 1}),
		lockv1.LockService_Acquire_FullMethodName: always[lockv1.AcquireRequest](
			&lockv1.AcquireResponse{Acquired: true, Token: 5}),
		kvv1.KvService_Get_FullMethodName: unary(
			func(context.Context, *kvv1.GetRequest) (*kvv1.GetResponse, error) {
				if !refused.Swap(true) {
					return nil, refusal(codes.Unauthenticated,
						rasputinv1.ErrorReason_ERROR_REASON_UNAUTHENTICATED)
				}
				asked.Store(true)
				return &kvv1.GetResponse{Found: true, Version: 5}, nil
			}),
	}).Lock(background, "k", WithTTL(100*tenantTTL))
	check(t, err)
	eventually(t, "the next get", func() bool { return asked.Load() || lock.Err() != nil })
	check(t, lock.Err())
}

func TestAMemberDropsItsDeliveriesAndMarksWithItsLease(t *testing.T) {
	var leases uint64
	polls := make(chan *logv1.PollRequest, 2)
	m := connect(t, fakeNode{
		leasev1.LeaseService_Grant_FullMethodName: unary(
			func(context.Context, *leasev1.GrantRequest) (*leasev1.GrantResponse, error) {
				leases++
				return &leasev1.GrantResponse{LeaseId: leases}, nil
			}),
		leasev1.LeaseService_Revoke_FullMethodName: always[leasev1.RevokeRequest](
			&leasev1.RevokeResponse{}),
		logv1.LogService_Poll_FullMethodName: unary(
			func(_ context.Context, poll *logv1.PollRequest) (*logv1.PollResponse, error) {
				polls <- poll
				delivery := &logv1.Delivery{Progress: &logv1.Progress{Claim: poll.LeaseId}}
				return &logv1.PollResponse{Cursor: []byte("c"),
					Deliveries: slices.Repeat([]*logv1.Delivery{delivery}, 2)}, nil
			}),
	}).Log("l").Member("s", "g", WithTTL(100*tenantTTL))
	check(t, errorOf(m.Next(background)))
	<-polls
	m.tenant.lease.Close()
	delivery, err := m.Next(background)
	check(t, err)
	if poll := <-polls; delivery.Position.Claim != 2 || poll.Processed != nil || poll.Cursor != nil {
		t.Errorf("the poll %v has led to %v", poll, delivery)
	}
	check(t, m.Close())
	checkIs(t, errorOf(m.Next(background)), ErrClosed)
}

func TestAMemberKnowsAPositionThatWasCopiedFieldByField(t *testing.T) {
	c := connect(t, fakeNode{
		leasev1.LeaseService_Grant_FullMethodName: always[leasev1.GrantRequest](
			&leasev1.GrantResponse{LeaseId: 1}),
		leasev1.LeaseService_Revoke_FullMethodName: always[leasev1.RevokeRequest](
			&leasev1.RevokeResponse{}),
		logv1.LogService_SetPosition_FullMethodName: always[logv1.SetPositionRequest](
			&logv1.SetPositionResponse{}),
		logv1.LogService_Poll_FullMethodName: unary(
			func(_ context.Context, poll *logv1.PollRequest) (*logv1.PollResponse, error) {
				if len(poll.Processed) != 0 {
					t.Errorf("the poll %v confirms a delivery", poll)
				}
				return &logv1.PollResponse{
					Deliveries: []*logv1.Delivery{{Progress: &logv1.Progress{Claim: 7}}}}, nil
			}),
	})
	m := c.Log("l").Member("s", "g", WithTTL(100*tenantTTL))
	delivery, err := m.Next(background)
	check(t, err)
	copied := LogPosition{Stream: "s", Group: "g", Partition: &delivery.Partition, Claim: 7}
	check(t, errorOf(c.Log("l").SetPosition(background, copied)))
	check(t, errorOf(m.Next(background)))
	check(t, m.Close())
}

func TestACancelledTransactionLeavesItsDeliveryUnconfirmed(t *testing.T) {
	c := connect(t, fakeNode{
		leasev1.LeaseService_Grant_FullMethodName: always[leasev1.GrantRequest](
			&leasev1.GrantResponse{LeaseId: 1}),
		leasev1.LeaseService_Revoke_FullMethodName: always[leasev1.RevokeRequest](
			&leasev1.RevokeResponse{}),
		logv1.LogService_Poll_FullMethodName: unary(
			func(_ context.Context, poll *logv1.PollRequest) (*logv1.PollResponse, error) {
				if len(poll.Processed) != 0 {
					t.Errorf("the poll %v confirms a delivery", poll)
				}
				return &logv1.PollResponse{
					Deliveries: []*logv1.Delivery{{Progress: &logv1.Progress{Claim: 7}}}}, nil
			}),
	})
	m := c.Log("l").Member("s", "g", WithTTL(100*tenantTTL))
	check(t, errorOf(m.Next(background)))
	ctx, cancel := context.WithCancel(background)
	// The first run is cancelled while it works, and the second one before it begins.
	for range 2 {
		_, err := c.Transact(ctx, func(*Tx) error { cancel(); return ctx.Err() })
		checkIs(t, err, context.Canceled)
		check(t, errorOf(m.Next(background)))
	}
	cancel()
	check(t, m.Close())
}
