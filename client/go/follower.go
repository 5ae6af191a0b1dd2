// This file keeps a long stream going over as many nodes as it takes. Scans, subscriptions and
// readers of logs use it.

package rasputin

import (
	"context"
	"errors"
	"io"
	"iter"
	"runtime"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

// A follower receives responses of the type R. It reads only when it is asked, so the user's time
// is never silence, and the window of gRPC bounds what is read ahead.
type follower[R any] struct {
	client *Client
	plan   plan
	method string
	// request is called for each new stream, and says where that begins.
	request func() proto.Message
	// A stream that says nothing for so long is left.
	silence time.Duration
	// With owed, the node always has a response to give, so its silence counts for the timeout.
	owed bool

	link   link
	stream grpc.ClientStream
	cancel context.CancelFunc
	// Since the last call of served, this many streams broke, and next took so long after the
	// first.
	breaks  int
	failing time.Duration
	// opening is the response that begin has received, until next returns it.
	opening *R
}

func newFollower[R any](c *Client, p plan, method string,
	request func() proto.Message) *follower[R] {
	p.lane = waitingCalls
	p.attemptTimeout = min(p.attemptTimeout, c.config.SilenceTimeout)
	return &follower[R]{client: c, plan: p, method: method, request: request,
		silence: c.config.SilenceTimeout}
}

// served says that the stream has got beyond its first response.
func (f *follower[R]) served() { f.breaks, f.failing = 0, 0 }

// begin waits for the first response [L-40].
func (f *follower[R]) begin(ctx context.Context) (err error) {
	f.opening, _, err = f.next(ctx)
	return err
}

// next returns the next response, and whether it is the first of its stream.
func (f *follower[R]) next(ctx context.Context) (response *R, first bool, err error) {
	if err := f.client.ended(ctx); err != nil {
		return nil, false, err
	}
	if response, f.opening = f.opening, nil; response != nil {
		return response, true, nil
	}
	began := time.Now()
	defer func() {
		if f.breaks > 0 {
			f.failing += time.Since(began)
		}
	}()
	if f.stream != nil {
		response, broke := f.within(f.silence, f.read)
		if broke == nil {
			return response, false, nil
		}
		if f.breaks == 0 && !f.owed {
			began = time.Now()
		}
		if err := f.leave(ctx, broke, f.plan.timeout-f.failing-time.Since(began)); err != nil {
			return nil, false, err
		}
	}
	p := f.plan
	p.timeout = max(p.timeout-f.failing-time.Since(began), min(p.timeout, attemptTimeMin))
	err = f.client.run(ctx, p, func(attempt context.Context, l link) (failed *failure) {
		deadline, _ := attempt.Deadline()
		response, failed = f.open(ctx, l, time.Until(deadline))
		return failed
	})
	return response, true, err
}

// A reading is a follower together with the function that hands its responses to a loop. That
// function keeps the position, so it goes on behind its last item when it is called again.
type reading[R, T any] struct {
	stream *follower[R]
	run    func(yield func(T) bool) error
	err    error // The beginning has failed.
}

// iterateFollower gives each loop a reading of its own, which prepare makes. With fromNow, one has
// begun when it returns. That passes from loop to loop, so nothing is missed between them, until it
// is complete or its position is gone.
func iterateFollower[R, T any](ctx context.Context, refusal error, fromNow bool,
	prepare func() *reading[R, T]) iter.Seq2[T, error] {
	var idle atomic.Pointer[reading[R, T]]
	if refusal == nil && fromNow {
		r := prepare()
		r.err = r.stream.begin(ctx)
		// No loop may ever come to end the call.
		runtime.SetFinalizer(r, func(r *reading[R, T]) { go r.stream.close() })
		idle.Store(r)
	}
	return iterate(refusal, func(yield func(T) bool) error {
		r := idle.Swap(nil)
		if r == nil {
			r = prepare()
		} else if runtime.SetFinalizer(r, nil); r.err != nil {
			return r.err
		}
		left := false
		err := r.run(func(item T) bool {
			left = !yield(item)
			return !left
		})
		gone := errors.Is(err, ErrHistoryGone) || errors.Is(err, ErrOffsetOutOfRange)
		if fromNow && (left || err != nil && !gone) {
			r.stream.served()
			idle.Store(r)
		}
		return err
	})
}

// open does not use the context of the attempt, which the stream outlives.
func (f *follower[R]) open(ctx context.Context, l link, limit time.Duration) (*R, *failure) {
	ctx, f.cancel = context.WithCancel(ctx)
	f.link = l
	l.users.Add(1)
	return f.within(limit, func() (response *R, failed *failure) {
		if f.stream, failed = l.openStream(ctx, f.method, f.request()); failed != nil {
			return nil, failed
		}
		return f.read()
	})
}

func (f *follower[R]) read() (*R, *failure) {
	response := new(R)
	if err := f.stream.RecvMsg(response); errors.Is(err, io.EOF) {
		return nil, streamEnded()
	} else if err != nil {
		return nil, failureOf(err)
	}
	return response, nil
}

// within runs a step, and closes the stream if that fails or takes too long.
func (f *follower[R]) within(limit time.Duration, step func() (*R, *failure)) (*R, *failure) {
	alarm := time.AfterFunc(limit, f.cancel)
	response, failed := step()
	if !alarm.Stop() {
		failed = nodeSilent(limit.Round(time.Millisecond))
	}
	if failed != nil {
		f.close()
	}
	return response, failed
}

// leave waits after a break, or returns an error if no new stream should follow.
func (f *follower[R]) leave(ctx context.Context, broke *failure, left time.Duration) error {
	if err := f.client.ended(ctx); err != nil {
		return err
	}
	// A stream ends when any right of its user does. A new one shows whether that matters.
	if broke.repeat == repeatNever && broke.err.Code != codes.PermissionDenied {
		return broke.err
	}
	f.client.noteFailure(broke, new(time.Time))
	if broke.moveOn {
		f.client.endpoints.leave(f.link)
	}
	wait, ok := waitBeforeRepeat(f.breaks, waitMax, broke.retryAfter, left)
	f.breaks++
	if !ok || left-wait < min(attemptTimeMin, f.plan.timeout/8) {
		return broke.err.because(context.DeadlineExceeded)
	}
	f.client.sleep(ctx, wait)
	return nil
}

// finish lets the node end a call whose last response has come, which a cancellation would
// overtake.
func (f *follower[R]) finish() {
	f.within(f.silence, f.read)
	f.close()
}

func (f *follower[R]) close() {
	if f.cancel != nil {
		f.cancel()
		f.link.release()
	}
	f.stream, f.cancel = nil, nil
}
