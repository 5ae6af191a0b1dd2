// This file has what users see of a pipeline [L-11]. Its operations are kept by pipeline_queue.go,
// ordered by pipeline_order.go, and sent by pipeline_stream.go.

package rasputin

import (
	"bytes"
	"cmp"
	"context"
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
//
// Operations on one key run in the order of the program, one at a time, and those on different keys
// in any order. If a write fails, what waits behind it fails with [ErrFailedPrecondition]. After a
// write with an unknown outcome, so do all later operations on its key. The timeout of an operation
// that waits begins anew with each success ahead of it.
//
// Its methods copy their arguments and return at once, unless 4,096 operations or 16 MiB have no
// result. Then they wait. It is safe for concurrent use, and must be closed.
type Pipeline struct {
	client    *Client
	unordered bool
	mistake   error // The options of the pipeline were refused.
	lifetime  context.Context
	endLife   context.CancelFunc
	workers   sync.WaitGroup
	// These channels wake the goroutines that send and that watch the time.
	sendable, busy chan struct{}

	mu         sync.Mutex
	queue      opQueue
	order      keyOrder
	room       signal
	connecting bool
	closed     *Error
	unread     unreadErrors
}

// Future is the result of an operation of a [Pipeline]. It is safe for concurrent use.
type Future[T any] struct {
	op    pipelineOp
	value T
}

// Done returns a channel that is closed when the operation has its result.
func (f *Future[T]) Done() <-chan struct{} { return f.op.done }

// Result waits for the operation, which ends at its timeout or with its context at the latest.
// [Pipeline.Flush] and [Pipeline.Close] leave out the errors that it returns.
func (f *Future[T]) Result() (T, error) {
	select {
	case <-f.op.done:
	default:
		f.op.awaited.Store(true)
		<-f.op.done
	}
	if f.op.err != nil {
		f.op.pipeline.mu.Lock()
		defer f.op.pipeline.mu.Unlock()
		f.op.markRead()
	}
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

// WithUnordered lets the operations on one key of a pipeline run in any order. Each write of a busy
// key otherwise takes a round trip.
func WithUnordered() Option { return Option{name: "WithUnordered", kind: unorderedOption} }

// Pipeline makes a pipeline. It opens its stream with the first operation, and takes
// [WithUnordered].
func (c *Client) Pipeline(options ...Option) *Pipeline {
	s, err := settings{}.with(options, "Pipeline", unorderedOption)
	p := &Pipeline{client: c, unordered: s.has(unorderedOption), mistake: err,
		sendable: make(chan struct{}, 1), busy: make(chan struct{}, 1),
		queue: opQueue{byID: map[uint64]*pipelineOp{}}}
	p.lifetime, p.endLife = context.WithCancel(c.lifetime)
	if p.spawn(p.send) != nil || p.spawn(p.watchTime) != nil || c.adopt(p) != nil {
		p.endLife()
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
	var both struct { // One allocation is cheaper than two.
		request kvv1.PipelineOperation
		get     kvv1.PipelineOperation_Get
	}
	f.op.request, both.request.Operation, both.get.Get = &both.request, &both.get, s.getRequest(key)
	p.start(ctx, &f.op, &s, cmp.Or(err, checkKey(key)))
	return f
}

// Set starts what [Client.Set] does.
func (p *Pipeline) Set(ctx context.Context, key string, value []byte,
	options ...Option) *Future[SetResult] {
	s, err := p.client.settings(options, "Set", setOptions|idempotencyOption)
	f, request := newFuture[SetResult](key, len(value)), s.setRequest(key, bytes.Clone(value))
	f.op.request = &kvv1.PipelineOperation{Operation: &kvv1.PipelineOperation_Set{Set: request}}
	f.op.requestID = &request.RequestId
	p.start(ctx, &f.op, &s, cmp.Or(err, checkKeyAndValue(key, value)))
	return f
}

// CompareAndSet starts what [Client.CompareAndSet] does.
func (p *Pipeline) CompareAndSet(ctx context.Context, key string, value []byte, condition Condition,
	options ...Option) *Future[CompareAndSetResult] {
	s, err := p.client.settings(options, "CompareAndSet", setOptions|idempotencyOption)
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
	s, err := p.client.settings(options, "Delete", deleteOptions|idempotencyOption)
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
	if op.pipeline = p; refusal == nil {
		refusal = p.awaitRoom(ctx, op.bytes)
	}
	if refusal == nil && !p.unordered {
		refusal = p.order.join(op, s.collection)
	}
	if refusal != nil {
		op.request, op.err = nil, refusal
		p.unread.add(op)
		close(op.done)
		return
	}
	op.target, op.timeout = s.target(op.key), p.client.deliveryTimeout(s)
	op.ctx, op.attempts = ctx, beginAttempts(ctx, time.Now(), op.timeout)
	if len(p.queue.byID) == 0 {
		notify(p.busy)
	}
	p.queue.add(op)
	notify(p.sendable)
}

// awaitRoom releases the lock while it waits.
func (p *Pipeline) awaitRoom(ctx context.Context, size int) error {
	if p.mistake != nil {
		return p.mistake
	}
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

// Flush waits until all operations that were started before it have their results. Of the errors
// that neither [Future.Result] nor an earlier Flush has returned, it returns the first unknown
// outcome, or else the first one, with the number of the others. If the context ends first, the
// operations go on, so the error also matches [ErrOutcomeUnknown] if there was a write to wait for.
func (p *Pipeline) Flush(ctx context.Context) error {
	p.mu.Lock()
	open, writes := make([]chan struct{}, 0, p.queue.open), false
	for _, op := range p.queue.byID {
		if !op.ended() {
			open, writes = append(open, op.done), writes || op.requestID != nil
		}
	}
	writes = writes || p.unread.unknown.size() > 0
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
	return p.unread.report()
}

// Close waits for all results and returns what [Pipeline.Flush] would. It then ends the stream.
// Later operations fail with [ErrClosed]. It also logs its error, which a deferred call would drop.
func (p *Pipeline) Close() error {
	p.mu.Lock()
	p.closed = cmp.Or(p.closed, closedError("pipeline"))
	p.mu.Unlock()
	err := p.Flush(context.Background())
	p.endLife()
	p.workers.Wait()
	p.client.senders.Delete(p)
	if err != nil {
		p.client.logger().Warn("a Rasputin pipeline ends with an error that the program has not "+
			"read; check the result of Close", "error", err)
	}
	return err
}

func (p *Pipeline) closeWithClient() error { return p.Close() }
