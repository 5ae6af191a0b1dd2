// This file lets the commits of a burst make their first attempts a few hundred at a time [L-2].
// Beyond a node's limit gRPC would queue them, where a timeout leaves their outcome unknown.

package rasputin

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
)

const commitPlaces = 500

// takePlace waits until a commit may begin. After a success the caller must call leavePlace. A
// transaction has queued meanwhile, so its timeout begins anew within the time for that [L-21].
func (c *Client) takePlace(ctx context.Context, p plan, a *attempts) *Error {
	select {
	case c.places <- struct{}{}:
		return nil
	default:
	}
	latest := a.deadline
	if p.queuedDeadline.After(latest) {
		latest = p.queuedDeadline
	}
	// An attempt that began at the last moment would have an unknown outcome.
	timer := time.NewTimer(time.Until(latest) - min(p.timeout/8, p.attemptTimeout))
	defer timer.Stop()
	select {
	case c.places <- struct{}{}:
		*a = beginAttempts(ctx, time.Now(), min(p.timeout, time.Until(latest)))
		return nil
	case <-timer.C:
	case <-ctx.Done():
	case <-c.lifetime.Done():
	}
	if err := c.interruption(ctx); err != nil {
		return err
	}
	return newError(codes.DeadlineExceeded, ReasonDeadlineExceeded, "the time ran out before the "+
		"commit could be sent; make fewer commits at once, or give them a longer timeout").
		because(context.DeadlineExceeded)
}

func (c *Client) placesAreTaken() bool { return len(c.places) == cap(c.places) }

func (c *Client) leavePlace() { <-c.places }
