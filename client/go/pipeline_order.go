// This file keeps the operations on one key of a pipeline in the order of the program [L-38]. All
// of it needs the lock of the pipeline.

package rasputin

import (
	"bytes"
	"hash/maphash"
	"time"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

// A barred key needs about so much memory beside its bytes.
const barOverheadBytes = 512

var keySeed = maphash.MakeSeed()

// keyOrder is a hash table of the latest operation on each key in use. The open operations on a key
// form a line, of which only the first is ever queued. A write with an unknown outcome stays in the
// table after its end, and bars its key. The zero value is ready.
//
// A map would hash each key three times, which costs a twentieth of a whole operation.
type keyOrder struct {
	buckets     []*pipelineOp
	barredBytes int
}

// latestOn returns the link in a bucket that leads to the latest operation on this one's key. If
// there is none, that is the nil at the bucket's end.
func latestOn(bucket **pipelineOp, op *pipelineOp) **pipelineOp {
	link := bucket
	for *link != nil && ((*link).key != op.key || (*link).collection != op.collection) {
		link = &(*link).inBucket
	}
	return link
}

// takeOver makes the operation the latest on its key, in the place of any other.
func (op *pipelineOp) takeOver(link **pipelineOp) {
	if former := *link; former != nil && former != op {
		op.inBucket, former.inBucket = former.inBucket, nil
	}
	*link = op
}

// join puts the operation at the end of its key's line, unless the key is barred.
func (o *keyOrder) join(op *pipelineOp, collection string) error {
	if o.barredBytes > openBytesMax {
		return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "too many writes of "+
			"this pipeline have an unknown outcome, so the operation was not executed; close the "+
			"pipeline, read their keys, and make a new one")
	}
	if o.buckets == nil {
		o.buckets = make([]*pipelineOp, openOpsMax)
	}
	op.collection = fullName(collection)
	bucket := &o.buckets[maphash.String(keySeed, op.key)%openOpsMax]
	link := latestOn(bucket, op)
	if last := *link; last != nil {
		if last.ended() {
			return behindFailure(last.err)
		}
		if last.lineMoved == nil {
			last.lineMoved = new(time.Time)
		}
		last.behind, op.ahead, op.lineMoved = op, last, last.lineMoved
	}
	op.bucket = bucket
	op.takeOver(link)
	return nil
}

func behindFailure(cause error) *Error {
	return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "the operation was not "+
		"executed, because an earlier write of its key has failed; handle that error first, and "+
		"use a new pipeline if its outcome is unknown: %v", cause)
}

// leaveLine takes an operation that has ended out of its line, and lets the next one go.
func (p *Pipeline) leaveLine(op *pipelineOp, failedWrite *Error) {
	if failedWrite != nil && op.behind != nil {
		refusal, next := behindFailure(failedWrite), op.behind
		for op.behind = nil; next != nil; {
			waiting := next
			next, waiting.bucket, waiting.ahead, waiting.behind = waiting.behind, nil, nil, nil
			p.finish(waiting, refusal)
		}
	}
	link, ahead, behind := latestOn(op.bucket, op), op.ahead, op.behind
	op.bucket, op.ahead, op.behind = nil, nil, nil
	switch {
	case failedWrite != nil && failedWrite.OutcomeUnknown: // It was sent, so none is ahead.
		op.takeOver(link)
		p.order.barredBytes += len(op.key) + barOverheadBytes
	case ahead == nil && behind == nil:
		latest := *link // After a failure, that is one of those that were behind it.
		*link, latest.inBucket = latest.inBucket, nil
	case behind == nil:
		ahead.takeOver(link)
		ahead.behind = nil
	case ahead == nil:
		if op.err == nil {
			*op.lineMoved = time.Now()
		}
		behind.renewTimeout()
		behind.ahead = nil
		p.queue.enqueue(behind)
		notify(p.sendable)
	default:
		ahead.behind, behind.ahead = behind, ahead
	}
}

// renewTimeout lets the timeout of a waiting operation begin with the last success ahead of it, so
// that the length of a line fails none.
func (op *pipelineOp) renewTimeout() {
	if op.ahead != nil && op.lineMoved.Add(op.timeout).After(op.attempts.deadline) {
		op.attempts = beginAttempts(op.ctx, *op.lineMoved, op.timeout)
	}
}

// share gives the final result of a get to the equal ones right behind it. A get that has started
// after the request was sent must see newer writes of others, and so needs its own.
func (p *Pipeline) share(op *pipelineOp, result *kvv1.PipelineResult, err *Error) {
	for next := op.behind; next != nil && next.id <= op.lastIDAtSending &&
		equalGets(op.request.GetGet(), next.request.GetGet()); next = op.behind {
		if answer := result.GetGet(); answer != nil {
			answer.Value = bytes.Clone(answer.Value) // Each caller owns its value.
			next.future.accept(next.key, result)
		}
		p.finish(next, err)
	}
}

func equalGets(a, b *kvv1.GetRequest) bool {
	return a != nil && b != nil && a.Consistency == b.Consistency && a.At == b.At &&
		a.StalenessMaxMs == b.StalenessMaxMs && a.AtLeastVersion == b.AtLeastVersion
}
