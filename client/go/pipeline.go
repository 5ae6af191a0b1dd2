// This file has what users see of a pipeline [L-11]. Its operations are kept by pipeline_queue.go,
// and sent by pipeline_stream.go.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
	"unicode/utf8"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	openOpsMax   = 4096
	openBytesMax = 16 << 20
)

// Pipeline runs many operations on a stream to each leader, far faster than single calls. Each has
// the options, the repeats and the errors of its single call, and its context applies until it has
// a result. Its timeout is five minutes, unless [Config.Timeout] or [WithTimeout] names one.
// Operations that are under way together run in any order.
//
// Its methods copy their arguments and return at once, unless 4,096 operations or 16 MiB have no
// result. Then they wait. It is safe for concurrent use, and must be closed.
type Pipeline struct {
	client   *Client
	lifetime context.Context
	endLife  context.CancelFunc
	workers  sync.WaitGroup
	// These channels wake the goroutines that send and that watch the time.
	sendable, busy chan struct{}

	mu         sync.Mutex
	queue      opQueue
	room       signal
	connecting bool
	closed     *Error
	failed     error // The next Flush returns it.
}

// Future is the result of an operation of a [Pipeline]. It is safe for concurrent use.
type Future[T any] struct {
	op    pipelineOp
	value T
}

// Done returns a channel that is closed when the operation has its result.
func (f *Future[T]) Done() <-chan struct{} { return f.op.done }

// Result waits for the operation, which ends at its timeout or with its context at the latest.
func (f *Future[T]) Result() (T, error) {
	<-f.op.done
	return f.value, f.op.err
}

// accept stores the result, unless that is of another kind.
func (f *Future[T]) accept(key string, r *kvv1.PipelineResult) bool {
	switch value := any(&f.value).(type) {
	case *Entry:
		if r.GetGet() != nil {
			*value = entryOf(key, r.GetGet())
			return true
		}
	case *SetResult:
		if r.GetSet() != nil {
			*value = setResultOf(r.GetSet())
			return true
		}
	case *CompareAndSetResult:
		if r.GetCas() != nil {
			*value = compareAndSetResultOf(r.GetCas())
			return true
		}
	case *DeleteResult:
		if r.GetDelete() != nil {
			*value = deleteResultOf(r.GetDelete())
			return true
		}
	}
	return false
}

func newFuture[T any](key string, valueBytes int) *Future[T] {
	f := &Future[T]{}
	f.op.key, f.op.bytes, f.op.future, f.op.done = key, len(key)+valueBytes, f, make(chan struct{})
	return f
}

// Pipeline makes a pipeline. It opens its stream with the first operation.
func (c *Client) Pipeline() *Pipeline {
	p := &Pipeline{client: c, sendable: make(chan struct{}, 1), busy: make(chan struct{}, 1),
		queue: opQueue{byID: map[uint64]*pipelineOp{}}}
	p.lifetime, p.endLife = context.WithCancel(c.lifetime)
	if p.spawn(p.send) != nil || p.spawn(p.watchTime) != nil {
		p.abandon()
	}
	return p
}

func (p *Pipeline) spawn(work func()) error {
	p.workers.Add(1)
	err := p.client.spawn(func() {
		defer p.workers.Done()
		work()
	})
	if err != nil {
		p.workers.Done()
	}
	return err
}

// Get starts what [Client.Get] does.
func (p *Pipeline) Get(ctx context.Context, key string, options ...Option) *Future[Entry] {
	s, err := p.client.settings(options, "Get", readOptions)
	f := newFuture[Entry](key, 0)
	f.op.request = &kvv1.PipelineOperation{
		Operation: &kvv1.PipelineOperation_Get{Get: s.getRequest(key)}}
	p.start(ctx, &f.op, &s, cmp.Or(err, checkKey(key)))
	return f
}

// Set starts what [Client.Set] does.
func (p *Pipeline) Set(ctx context.Context, key string, value []byte,
	options ...Option) *Future[SetResult] {
	s, err := p.client.settings(options, "Set", setOptions)
	f, request := newFuture[SetResult](key, len(value)), s.setRequest(key, bytes.Clone(value))
	f.op.request = &kvv1.PipelineOperation{Operation: &kvv1.PipelineOperation_Set{Set: request}}
	f.op.requestID = &request.RequestId
	p.start(ctx, &f.op, &s, cmp.Or(err, checkKeyAndValue(key, value)))
	return f
}

// CompareAndSet starts what [Client.CompareAndSet] does.
func (p *Pipeline) CompareAndSet(ctx context.Context, key string, value []byte, condition Condition,
	options ...Option) *Future[CompareAndSetResult] {
	s, err := p.client.settings(options, "CompareAndSet", setOptions)
	f := newFuture[CompareAndSetResult](key, len(value)+len(condition.value))
	request := s.compareAndSetRequest(key, bytes.Clone(value), condition)
	f.op.request = &kvv1.PipelineOperation{Operation: &kvv1.PipelineOperation_Cas{Cas: request}}
	f.op.requestID = &request.RequestId
	p.start(ctx, &f.op, &s, cmp.Or(err, checkCompareAndSet(key, value, condition)))
	return f
}

// Delete starts what [Client.Delete] does.
func (p *Pipeline) Delete(ctx context.Context, key string,
	options ...Option) *Future[DeleteResult] {
	s, err := p.client.settings(options, "Delete", deleteOptions)
	f, request := newFuture[DeleteResult](key, 0), s.deleteRequest(key)
	f.op.request = &kvv1.PipelineOperation{
		Operation: &kvv1.PipelineOperation_Delete{Delete: request}}
	f.op.requestID = &request.RequestId
	p.start(ctx, &f.op, &s, cmp.Or(err, checkKey(key)))
	return f
}

// start queues the operation, or ends it with the refusal of its arguments.
func (p *Pipeline) start(ctx context.Context, op *pipelineOp, s *settings, refusal error) {
	if !utf8.ValidString(s.collection) { // It would keep the whole message from being encoded.
		refusal = invalid("the name of the collection is not UTF-8")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if refusal == nil {
		refusal = p.awaitRoom(ctx, op.bytes)
	}
	if refusal != nil {
		p.noteError(refusal)
		op.request, op.err = nil, refusal
		close(op.done)
		return
	}
	op.target = s.target(op.key)
	op.ctx, op.attempts = ctx, beginAttempts(ctx, time.Now(), p.client.deliveryTimeout(s))
	if len(p.queue.byID) == 0 {
		notify(p.busy)
	}
	p.queue.add(op)
	notify(p.sendable)
}

// awaitRoom releases the lock while it waits.
func (p *Pipeline) awaitRoom(ctx context.Context, size int) error {
	for {
		if p.closed != nil {
			return p.closed
		}
		if err := p.client.ended(ctx); err != nil {
			return err
		}
		if p.queue.open < openOpsMax && p.queue.bytes+size <= openBytesMax {
			return nil
		}
		p.room.wait(ctx, &p.mu)
	}
}

func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// noteError keeps the first error, but lets no refusal hide an unknown outcome.
func (p *Pipeline) noteError(err error) {
	if p.failed == nil ||
		errors.Is(err, ErrOutcomeUnknown) && !errors.Is(p.failed, ErrOutcomeUnknown) {
		p.failed = err
	}
}

// Flush waits until all operations that were started before it have their results. Of the errors
// since the last Flush, it returns the first unknown outcome, or else the first one. Only the
// futures tell what became of the other operations. If the context ends first, the operations go
// on, so the error also matches [ErrOutcomeUnknown] if there was a write to wait for.
func (p *Pipeline) Flush(ctx context.Context) error {
	p.mu.Lock()
	open, writes := make([]chan struct{}, 0, p.queue.open), false
	for _, op := range p.queue.byID {
		if !op.ended() {
			open, writes = append(open, op.done), writes || op.requestID != nil
		}
	}
	writes = writes || errors.Is(p.failed, ErrOutcomeUnknown)
	p.mu.Unlock()
	for _, done := range open {
		select {
		case <-done:
		case <-ctx.Done():
			if writes {
				return contextError(ctx).afterUnknown()
			}
			return contextError(ctx)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.failed
	p.failed = nil
	return err
}

// Close waits for all results and returns what [Pipeline.Flush] would. It then ends the stream.
// Later operations fail with [ErrClosed].
func (p *Pipeline) Close() error {
	p.mu.Lock()
	p.closed = cmp.Or(p.closed, closedError("pipeline"))
	p.mu.Unlock()
	err := p.Flush(context.Background())
	p.endLife()
	p.workers.Wait()
	return err
}
