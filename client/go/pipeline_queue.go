// This file keeps the operations of a pipeline from their start to their result. All of it needs
// the lock of the pipeline, unless a function takes that itself.

package rasputin

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

const (
	messageOpsMax   = 256
	messageBytesMax = 256 << 10
	// Looking at all operations this often costs less than a timer for each.
	sweepInterval = 10 * time.Millisecond
)

// A pipelineOp is in one of four states until it ends: it waits behind another one on its key, it
// is queued, it is owed by a stream, or it rests before a repeat.
type pipelineOp struct {
	pipeline  *Pipeline
	id        uint64
	ctx       context.Context
	key       string
	target    target // It is dropped after the first attempt.
	bytes     int
	request   *kvv1.PipelineOperation // It is nil once the operation has ended.
	requestID **typev1.RequestId      // It points into the request of a write.
	attempts  attempts
	denied    bool // A stream has ended with PERMISSION_DENIED while it owed this operation.

	stream    *pipelineStream
	sentAt    time.Time
	restUntil time.Time

	collection      string
	bucket          **pipelineOp // It is set while the operation stands in the line of its key.
	inBucket        *pipelineOp  // This is the latest operation on another key with the same hash.
	ahead, behind   *pipelineOp
	lineMoved       *time.Time // All of a line share the time of its last success.
	timeout         time.Duration
	lastIDAtSending uint64

	awaited atomic.Bool // The program has asked for the result before it was there.
	tally   *errorTally // It counts the error until the program reads that.

	future interface {
		accept(key string, result *kvv1.PipelineResult) bool
	}
	err  error
	done chan struct{}
}

func (op *pipelineOp) ended() bool { return op.request == nil }

type opQueue struct {
	// byID also keeps an operation that has ended while a stream still owes its result.
	byID   map[uint64]*pipelineOp
	lastID uint64
	ids    requestIDs
	// The writes in unnumbered wait for a request id, and those in ready have one. Both lists may
	// hold operations that have ended.
	ready, unnumbered []*pipelineOp
	open, bytes       int
}

func (q *opQueue) add(op *pipelineOp) {
	q.lastID++
	op.id, op.request.Id = q.lastID, q.lastID
	q.byID[op.id] = op
	q.open++
	if q.bytes += op.bytes; op.ahead == nil {
		q.enqueue(op)
	}
}

func (q *opQueue) enqueue(op *pipelineOp) {
	if op.requestID != nil && *op.requestID == nil {
		q.unnumbered = append(q.unnumbered, op)
	} else {
		q.ready = append(q.ready, op)
	}
}

// next returns the list whose first operation is sent next, or nil. A write waits rather than take
// a number that would need a new client id.
func (q *opQueue) next() *[]*pipelineOp {
	for len(q.ready) > 0 && q.ready[0].ended() {
		pop(&q.ready)
	}
	for len(q.unnumbered) > 0 && q.unnumbered[0].ended() {
		pop(&q.unnumbered)
	}
	switch {
	case len(q.unnumbered) > 0 && (len(q.ready) == 0 || q.unnumbered[0].id < q.ready[0].id) &&
		q.ids.room() > 0:
		return &q.unnumbered
	case len(q.ready) > 0:
		return &q.ready
	}
	return nil
}

func pop[T any](list *[]*T) *T {
	first := (*list)[0]
	(*list)[0] = nil
	*list = (*list)[1:]
	return first
}

// fillMessages hands the operations that are ready to their streams, until one's message is full.
func (p *Pipeline) fillMessages(streams *streamSet) {
	now := time.Now()
	for list := p.queue.next(); list != nil; list = p.queue.next() {
		s := streams.to(p.client.leaderOf((*list)[0].target, now))
		m := &s.message
		if len(m.operations) == messageOpsMax ||
			m.bytes > 0 && m.bytes+(*list)[0].bytes > messageBytesMax {
			return
		}
		op := pop(list)
		if err := op.obstacle(now, s.link.credentials); err != nil {
			p.finish(op, err)
			continue
		}
		if list == &p.queue.unnumbered {
			*op.requestID = p.queue.ids.begin(1, now)
		}
		op.stream, op.sentAt, op.target, op.lastIDAtSending = s, now, target{}, p.queue.lastID
		s.owed++
		m.operations, m.bytes = append(m.operations, op.request), m.bytes+op.bytes
		m.longest = max(m.longest, op.attempts.deadline.Sub(now))
	}
}

// obstacle returns why the operation must not be sent, or nil.
func (op *pipelineOp) obstacle(now time.Time, credentials *credentialSet) *Error {
	a := &op.attempts
	switch {
	case op.ctx.Err() == context.Canceled:
		return a.end(contextError(op.ctx))
	case a.deadline.Sub(now) < a.least:
		return a.outOfTime()
	case a.sentAs != nil && !a.sentAs.sameUser(credentials): // [L-10]
		return a.end(userChanged())
	}
	return nil
}

// finish gives the operation its result, which is a success if err is nil.
func (p *Pipeline) finish(op *pipelineOp, err *Error) {
	var failedWrite *Error
	if err != nil {
		op.err = err
		if p.unread.add(op); op.requestID != nil {
			failedWrite = err
		}
	}
	if op.requestID != nil && *op.requestID != nil {
		p.queue.ids.end(*op.requestID)
	}
	if op.stream == nil {
		delete(p.queue.byID, op.id)
	}
	op.request, op.requestID, op.ctx = nil, nil, nil
	p.queue.open--
	p.queue.bytes -= op.bytes
	if op.bucket != nil {
		p.leaveLine(op, failedWrite)
	}
	close(op.done)
	p.room.wake()
}

// fail lets the operation rest before its next attempt, or ends it [L-5].
func (p *Pipeline) fail(op *pipelineOp, f *failure, used *credentialSet) {
	if f.unknown && op.requestID != nil {
		op.attempts.sentAs = used
	}
	rejected := f.err.Code == codes.Unauthenticated || f.hopeless
	if rejected && p.client.credentials.current.Load() != used { // [L-10]
		f = &failure{verdict: heldUp, err: f.err}
	}
	p.client.noteFailure(f, &op.attempts.failingSince)
	wait, err := op.attempts.next(f, p.client.endpoints.count())
	if err != nil {
		if f.repeat == repeatNever {
			p.share(op, nil, err)
		}
		p.finish(op, err)
		return
	}
	op.restUntil = time.Now().Add(wait)
}

// failQueued counts a connection that was not made as an attempt of all that wait for it.
func (p *Pipeline) failQueued(f *failure, used *credentialSet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	queued := slices.Concat(p.queue.ready, p.queue.unnumbered)
	p.queue.ready, p.queue.unnumbered = nil, nil
	for _, op := range queued {
		if !op.ended() {
			p.fail(op, f, used)
		}
	}
}

// interrupt ends an operation on this side, whatever state it has.
func (p *Pipeline) interrupt(op *pipelineOp, err *Error) {
	if op.stream != nil && op.requestID != nil {
		op.attempts.sentAs = op.stream.link.credentials
	}
	p.finish(op, op.attempts.end(err))
}

// watchTime runs as a goroutine, and sleeps while there is no operation. It takes the lock.
func (p *Pipeline) watchTime() {
	defer p.abandon()
	for {
		select {
		case <-p.busy:
		case <-p.lifetime.Done():
			return
		}
		for busy := true; busy && p.lifetime.Err() == nil; busy = p.sweep() {
			p.client.sleep(p.lifetime, sweepInterval)
		}
	}
}

// sweep handles cancellations, deadlines and the ends of rests, and reports whether operations
// remain. It takes the lock.
func (p *Pipeline) sweep() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, limit := time.Now(), p.client.config.AttemptTimeout
	var rested []*pipelineOp
	for _, op := range p.queue.byID {
		if op.stream != nil && now.Sub(op.sentAt) > limit {
			op.stream.giveUp(nodeSilent(limit))
		}
		op.renewTimeout()
		switch {
		case op.ended():
		case op.ctx.Err() == context.Canceled:
			p.interrupt(op, contextError(op.ctx))
		case now.After(op.attempts.deadline):
			if op.stream != nil {
				p.leave(op.stream)
			}
			p.interrupt(op, p.lateness(op).because(context.DeadlineExceeded))
		case !op.restUntil.IsZero() && now.After(op.restUntil):
			op.restUntil = time.Time{}
			rested = append(rested, op)
		}
	}
	slices.SortFunc(rested, func(a, b *pipelineOp) int { return cmp.Compare(a.id, b.id) })
	for _, op := range rested {
		p.queue.enqueue(op)
	}
	notify(p.sendable)
	return len(p.queue.byID) > 0
}

// lateness returns the error of the last attempt of an operation that has run out of time [L-2].
func (p *Pipeline) lateness(op *pipelineOp) *Error {
	switch {
	case op.stream != nil:
		return nodeSilent(time.Since(op.sentAt).Round(time.Millisecond)).err
	case op.attempts.last != nil:
		return op.attempts.last
	case p.connecting:
		return p.client.endpoints.unreachable("no connection was made in time")
	case op.ahead != nil:
		return newError(codes.DeadlineExceeded, ReasonDeadlineExceeded, "the operation ran out of "+
			"time behind earlier ones on its key; give it a longer timeout, or use WithUnordered")
	}
	return timeoutError()
}

// abandon ends all operations, because the client is closed. It takes the lock.
func (p *Pipeline) abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = cmp.Or(p.closed, closedError("client"))
	for _, op := range p.queue.byID {
		if !op.ended() {
			p.interrupt(op, p.closed)
		}
	}
}
