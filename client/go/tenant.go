// This file has what locks and members of groups share: waiting calls under a lease of their own.

package rasputin

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"
)

const (
	tenantTTL   = 10 * time.Second
	outagePause = 200 * time.Millisecond
	// A lease that cannot be revoked in this time is left to end by itself.
	farewellTimeout = 2 * time.Second
)

// A tenant grants a lease when it needs one. It is used by one goroutine at a time.
type tenant struct {
	client *Client
	plan   plan
	ttl    time.Duration
	lease  *Lease
}

func newTenant(c *Client, s *settings) tenant {
	t := tenant{client: c, plan: s.plan, ttl: tenantTTL}
	if s.has(expiryOption) {
		t.ttl = durationOf(s.expiryMs)
	}
	t.plan.lane = waitingCalls
	// A second node must get its turn within the timeout.
	t.plan.attemptTimeout = min(t.plan.attemptTimeout, t.plan.timeout/2, c.config.SilenceTimeout)
	return t
}

func (t *tenant) hasLease() bool { return t.lease != nil && t.lease.Err() == nil }

// ask makes one call. It returns false without an error if the lease was lost meanwhile, and the
// next call then has a new one.
func (t *tenant) ask(ctx context.Context, p plan, method string,
	request func(LeaseID) proto.Message, response proto.Message) (answered bool, err error) {
	c, timeout := t.client, WithTimeout(t.plan.timeout)
	if !t.hasLease() {
		t.leave()
		// A short wait must not last for the whole timeout, but a new connection needs some time.
		limit := WithTimeout(min(t.plan.timeout, max(p.timeout, c.config.AttemptTimeout)))
		if t.lease, err = c.GrantLease(ctx, t.ttl, limit); err != nil {
			return false, err
		}
	}
	err = c.call(ctx, p, method, request(t.lease.id), response)
	if errors.Is(err, ErrNotFound) { // That may also be said of the collection.
		if _, found := c.DescribeLease(ctx, t.lease.id, timeout); errors.Is(found, ErrNotFound) {
			t.lease.Close()
		} else if found != nil {
			err = found
		}
	}
	if !t.hasLease() {
		return false, c.ended(ctx)
	}
	return err == nil, err
}

// leave revokes the lease if it can, also after a cancellation.
func (t *tenant) leave() {
	if t.lease != nil {
		_ = t.lease.Revoke(context.Background(), WithTimeout(farewellTimeout))
		t.lease = nil
	}
}

// endure pauses after the error of an outage, and returns any other.
func (c *Client) endure(ctx context.Context, err error) error {
	if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, ErrOverloaded) {
		return err
	}
	c.sleep(ctx, outagePause)
	return c.ended(ctx)
}
