// This file runs the attempts of one call, for all calls but those of a pipeline [L-2] [L-5].

package rasputin

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// A plan says how a call is made.
type plan struct {
	timeout        time.Duration
	attemptTimeout time.Duration
	// With a share of n, an attempt gets at most the n-th part of the time that is left.
	share int
	write bool
	lane  lane
	// The first attempt goes to the leader of the target, and repeats go to the endpoints.
	target target
	// Refusals for overload end the call only at its timeout [L-16].
	outlastsOverload bool
	// A conflict moves the deadline on to this time [L-21].
	queuedDeadline time.Time
	// It is a read with a bound on its staleness, for which a near endpoint pays [L-25].
	stale bool
	// The first attempt waits for one of the places of commits.
	needsPlace bool
	// The first attempt ends early if its node falls silent [L-35].
	watched bool
}

// planFor returns the plan of a call on one key.
func (s *settings) planFor(key string) plan {
	p := s.plan
	p.target = s.target(key)
	return p
}

// patient returns the plan for attempts that may take half of the timeout.
func (p plan) patient() plan {
	p.attemptTimeout = max(p.attemptTimeout, p.timeout/2)
	return p
}

func (p plan) writing() plan {
	p.write = true
	return p
}

func (p plan) attemptTime(left time.Duration) time.Duration {
	return min(p.attemptTimeout, left/time.Duration(max(p.share, 1)))
}

// noteQueueing prolongs the call of a transaction that has queued [L-21]. So has a commit that has
// run out of time in a burst. Its repeats need longer attempts, or they would add to the burst.
func (p *plan) noteQueueing(f *failure, a *attempts, inBurst bool) {
	late := inBurst && f.err.Code == codes.DeadlineExceeded
	if (late || f.err.Reason == ReasonConflict) && p.queuedDeadline.After(a.deadline) {
		if a.deadline = p.queuedDeadline; late {
			p.attemptTimeout = max(p.attemptTimeout, p.timeout)
		}
	}
}

// An attemptFunc makes one attempt, which lasts until ctx ends. It returns nil for a success.
type attemptFunc func(ctx context.Context, l link) *failure

// run makes attempts until one succeeds, or the rules end the call.
func (c *Client) run(ctx context.Context, p plan, attempt attemptFunc) error {
	now := time.Now()
	a := beginAttempts(ctx, now, p.timeout)
	leave, inBurst := func() {}, false
	if p.needsPlace {
		inBurst = c.placesAreTaken()
		if err := c.takePlace(ctx, p, &a); err != nil {
			return err
		}
		now, leave = time.Now(), sync.OnceFunc(c.leavePlace)
		defer leave()
	}
	for ; ; now = time.Now() {
		if err := c.interruption(ctx); err != nil {
			return a.end(err)
		}
		if a.deadline.Sub(now) < a.least {
			return a.outOfTime()
		}
		credentials, err := a.credentials(c.credentials.get(now))
		if err != nil {
			return err
		}
		f := c.attemptOnce(ctx, p, &a, credentials, attempt)
		inBurst = inBurst || p.needsPlace && c.placesAreTaken()
		if leave(); f == nil {
			c.noteAnswer()
			if p.stale {
				c.seekNearest(now)
			}
			return nil
		}
		p.target, p.watched = target{}, false
		if f.unknown && p.write {
			a.sentAs = credentials
		}
		if err := c.interruption(ctx); err != nil {
			return a.end(err)
		}
		if f.progress && f.repeat == repeatAlways {
			return nil
		}
		c.noteFailure(f, &a.failingSince)
		p.noteQueueing(f, &a, inBurst)
		if p.outlastsOverload {
			a.overloads = 0
		}
		wait, err := a.next(c.afterRenewal(f, &a, credentials), c.endpoints.count())
		if err != nil {
			return err
		}
		c.sleep(ctx, wait)
	}
}

func (c *Client) attemptOnce(ctx context.Context, p plan, a *attempts, credentials *credentialSet,
	attempt attemptFunc) *failure {
	var f *failure
	l, direct := c.endpoints.leader(c.leaderOf(p.target, time.Now()), credentials)
	if !direct {
		l, f = c.endpoints.connect(ctx, p.lane, credentials, p.attemptTime(time.Until(a.deadline)))
		if f != nil {
			return f
		}
	}
	defer l.release()
	left := time.Until(a.deadline)
	if left < a.least {
		return &failure{verdict: heldUp, err: timeoutError()}
	}
	attemptCtx, cancel := context.WithTimeout(ctx, p.attemptTime(left))
	defer cancel()
	if p.watched {
		c.watchCall(l)
		defer l.lookout.calls.Add(-1)
	}
	if f = attempt(attemptCtx, l); f == nil {
		l.endQuiet()
		return nil
	}
	if f = l.weigh(f); f.moveOn && ctx.Err() != context.Canceled {
		c.endpoints.leave(l)
	}
	return f
}

// credentials returns those for the next attempt. A write that may have been executed stays with
// its user, because request ids count for each user [L-10].
func (a *attempts) credentials(current *credentialSet) (*credentialSet, *Error) {
	switch {
	case a.sentAs == nil || a.sentAs.sameUser(current):
		return current, nil
	case a.sentAs.tls == current.tls:
		return a.sentAs, nil
	}
	return nil, a.end(userChanged())
}

func userChanged() *Error {
	return newError(codes.Unauthenticated, ReasonUnauthenticated,
		"the credentials have changed since the write was sent")
}

// afterRenewal turns a rejection of the credentials into a failure that allows a repeat, if the
// files have others by now [L-10].
func (c *Client) afterRenewal(f *failure, a *attempts, used *credentialSet) *failure {
	if f.err.Code != codes.Unauthenticated && !f.hopeless {
		return f
	}
	if next, _ := a.credentials(c.credentials.reread()); next == nil || next == used {
		return f
	}
	return &failure{verdict: heldUp, err: f.err}
}

// interruption returns an error if the client is closed or the caller has cancelled. A deadline is
// none, because the call then reports its last attempt.
func (c *Client) interruption(ctx context.Context) *Error {
	if c.closed.Load() {
		return closedError("client")
	}
	if ctx.Err() == context.Canceled {
		return contextError(ctx)
	}
	return nil
}

// ended returns an error if the client is closed, or the context has ended in any way.
func (c *Client) ended(ctx context.Context) error {
	if c.closed.Load() {
		return closedError("client")
	}
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	return nil
}

// sleep returns early if the client is closed or the context ends.
func (c *Client) sleep(ctx context.Context, duration time.Duration) {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-c.lifetime.Done():
	}
}

// call makes a call with one request and one response.
func (c *Client) call(ctx context.Context, p plan, method string,
	request, response proto.Message) error {
	encoded, err := encode(request)
	if err != nil {
		return err
	}
	p.watched = p.lane == shortCalls && len(encoded.bytes) <= watchedBytesMax
	return c.run(ctx, p, func(ctx context.Context, l link) *failure {
		return l.invoke(ctx, method, encoded, response)
	})
}

// callOnce makes only the first attempt of such a call.
func (c *Client) callOnce(ctx context.Context, p plan, method string,
	request, response proto.Message) *failure {
	encoded, err := encode(request)
	if err != nil {
		return &failure{err: err.(*Error)}
	}
	now := time.Now()
	a := beginAttempts(ctx, now, p.timeout)
	p.watched = true
	f := c.attemptOnce(ctx, p, &a, c.credentials.get(now),
		func(ctx context.Context, l link) *failure { return l.invoke(ctx, method, encoded, response) })
	if f == nil {
		c.noteAnswer()
	} else if c.interruption(ctx) == nil {
		c.noteFailure(f, &a.failingSince)
	}
	return f
}

// write makes such a call under a new request id, which it stores in the field id of the request.
func (c *Client) write(ctx context.Context, p plan, method string, id **typev1.RequestId,
	request, response proto.Message) error {
	*id = c.ids.begin(1, time.Now())
	defer c.ids.end(*id)
	return c.call(ctx, p.writing(), method, request, response)
}
