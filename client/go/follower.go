// This file keeps a long stream going over as many nodes as it takes. Subscriptions and readers of
// logs use it.

package rasputin

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

// A stream that has begun is closed if nobody reads it in this time.
const unreadTimeMax = time.Second

// A follower receives responses of the type R. Apart from begin, it reads only when it is asked, so
// the user's time is never silence, and the window of gRPC bounds what is read ahead.
type follower[R any] struct {
	client *Client
	plan   plan
	method string
	// request is called for each new stream, and says where that begins.
	request func() proto.Message

	link   link
	stream grpc.ClientStream
	cancel context.CancelFunc
	// Since the last call of served, so many streams broke, and next took so long after the first.
	breaks  int
	failing time.Duration
	// awaitFirst is set from begin until the first call of next.
	awaitFirst func() (*R, error)
}

func newFollower[R any](c *Client, p plan, method string,
	request func() proto.Message) *follower[R] {
	p.lane = waitingCalls
	p.attemptTimeout = min(p.attemptTimeout, c.config.SilenceTimeout)
	return &follower[R]{client: c, plan: p, method: method, request: request}
}

// served says that the stream has got beyond its first response.
func (f *follower[R]) served() { f.breaks, f.failing = 0, 0 }

// begin asks for the first response in the background [L-29]. If next is not called soon, only that
// response is kept, and a new stream goes on behind it.
func (f *follower[R]) begin(ctx context.Context) {
	var response *R
	var err error
	wanted, done := make(chan struct{}), make(chan struct{})
	if f.client.spawn(func() {
		defer close(done)
		response, _, err = f.receive(ctx)
		select {
		case <-wanted:
			return
		case <-time.After(unreadTimeMax):
		case <-f.client.lifetime.Done():
		}
		f.close()
	}) != nil {
		return
	}
	f.awaitFirst = func() (*R, error) {
		close(wanted)
		<-done
		return response, cmp.Or(err, f.client.ended(ctx))
	}
}

// next returns the next response, and whether it is the first of its stream.
func (f *follower[R]) next(ctx context.Context) (response *R, first bool, err error) {
	if f.awaitFirst == nil {
		return f.receive(ctx)
	}
	response, err = f.awaitFirst()
	f.awaitFirst = nil
	return response, true, err
}

func (f *follower[R]) receive(ctx context.Context) (response *R, first bool, err error) {
	if err := f.client.ended(ctx); err != nil {
		return nil, false, err
	}
	began := time.Now()
	defer func() {
		if f.breaks > 0 {
			f.failing += time.Since(began)
		}
	}()
	if f.stream != nil {
		response, broke := f.within(f.client.config.SilenceTimeout, f.read)
		if broke == nil {
			return response, false, nil
		}
		if f.breaks == 0 {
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

// iterateFollower gives each loop a follower of its own, which prepare makes together with the
// function that reads it. With fromNow, that of the first loop begins at once.
func iterateFollower[R, T any](ctx context.Context, refusal error, fromNow bool,
	prepare func() (*follower[R], func(yield func(T) bool) error)) iter.Seq2[T, error] {
	var begun atomic.Pointer[func(yield func(T) bool) error]
	if refusal == nil && fromNow {
		stream, run := prepare()
		stream.begin(ctx)
		begun.Store(&run)
	}
	return iterate(refusal, func(yield func(T) bool) error {
		if run := begun.Swap(nil); run != nil {
			return (*run)(yield)
		}
		_, run := prepare()
		return run(yield)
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

func (f *follower[R]) close() {
	if f.cancel != nil {
		f.cancel()
		f.link.release()
	}
	f.stream, f.cancel = nil, nil
}
