// This file decides whether and when a call makes another attempt [L-2] [L-5]. It uses no network.

package rasputin

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	attemptTimeMin = 50 * time.Millisecond
	firstWait      = 4 * time.Millisecond
	waitMax        = 400 * time.Millisecond
	overloadsMax   = 5
)

// attempts is what one call, or one operation of a pipeline, remembers of its attempts.
type attempts struct {
	deadline time.Time
	least    time.Duration // No attempt begins with less time left.
	last     *Error
	// sentAs is set once a write may have been executed. It has the credentials of that attempt.
	sentAs       *credentialSet
	failingSince time.Time

	waits, overloads, rejections, unanswered int
}

func beginAttempts(ctx context.Context, now time.Time, timeout time.Duration) attempts {
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, deadline.Sub(now))
	}
	return attempts{deadline: now.Add(timeout), least: max(min(attemptTimeMin, timeout/8), 1)}
}

// next notes a failure. It returns the wait before the next attempt, or the error of the call.
func (a *attempts) next(f *failure, endpoints int) (time.Duration, *Error) {
	a.note(f.err, endpoints)
	switch f.repeat {
	case repeatFewTimes:
		a.overloads++
	case repeatAtEachEndpoint:
		a.rejections++
	}
	if f.repeat == repeatNever || f.hopeless || a.overloads >= overloadsMax ||
		a.rejections >= endpoints {
		return 0, a.end(f.err)
	}
	left := time.Until(a.deadline)
	wait, ok := waitBeforeRepeat(a.waits, waitMax, f.retryAfter, left)
	a.waits++
	if !ok || left-wait < a.least {
		return 0, a.outOfTime()
	}
	return wait, nil
}

// note keeps a node's reason for not serving until each endpoint has got no connection [L-2].
func (a *attempts) note(err *Error, endpoints int) {
	if a.unanswered++; !err.unreached {
		a.unanswered = 0
	}
	explained := a.last != nil && a.last.Code == codes.Unavailable && a.last.Reason != "" &&
		!a.last.unreached
	if !err.unreached || !explained || a.unanswered >= endpoints {
		a.last = err
	}
}

// end returns what the user sees if the call ends with err [L-6].
func (a *attempts) end(err *Error) *Error {
	if a.sentAs != nil {
		return err.afterUnknown()
	}
	return err
}

func (a *attempts) outOfTime() *Error {
	if a.last == nil {
		return a.end(timeoutError())
	}
	return a.end(a.last.because(context.DeadlineExceeded))
}

// waitBeforeRepeat returns the wait that follows this many earlier ones, or false if there is no
// time.
func waitBeforeRepeat(waits int, most, advice, left time.Duration) (time.Duration, bool) {
	if advice >= left {
		return 0, false
	}
	wait := min(firstWait<<min(waits, 16), most)
	wait -= rand.N(wait/2 + 1)
	wait = max(wait, advice+rand.N(advice/2+1))
	return max(min(wait, left/2), advice), true
}
