// This file keeps the operations on one key of a pipeline in the order of the program [L-38]. All
// of it needs the lock of the pipeline.

package rasputin

import (
	"bytes"
	"time"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	// The table of a collection without operations is kept unless there are more than so many.
	idleTablesMax = 16
	// A barred key needs about so much memory beside its bytes.
	barOverheadBytes = 512
)

// A keyTable has the latest operation of each key in use. The open operations on a key form a line,
// of which only the first is ever queued. A write with an unknown outcome stays in the table after
// its end, and bars its key.
type keyTable struct {
	collection string
	latest     map[string]*pipelineOp
}

// keyOrder has a table for each collection. Its zero value is ready.
type keyOrder struct {
	tables      map[string]*keyTable
	recent      *keyTable
	barredBytes int
}

func (o *keyOrder) table(collection string) *keyTable {
	if o.recent != nil && o.recent.collection == collection {
		return o.recent
	}
	if o.recent = o.tables[collection]; o.recent != nil {
		return o.recent
	}
	if o.tables == nil {
		o.tables = map[string]*keyTable{}
	}
	for name, table := range o.tables {
		if len(table.latest) == 0 && len(o.tables) > idleTablesMax {
			delete(o.tables, name)
		}
	}
	o.recent = &keyTable{collection, map[string]*pipelineOp{}}
	o.tables[collection] = o.recent
	return o.recent
}

// join puts the operation at the end of its key's line, unless the key is barred.
func (o *keyOrder) join(op *pipelineOp, collection string) error {
	if o.barredBytes > openBytesMax {
		return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "too many writes of "+
			"this pipeline have an unknown outcome, so the operation was not executed; close the "+
			"pipeline, read their keys, and make a new one")
	}
	table := o.table(fullName(collection))
	if last := table.latest[op.key]; last != nil {
		if last.ended() {
			return behindFailure(last.err)
		}
		if last.lineMoved == nil {
			last.lineMoved = new(time.Time)
		}
		last.behind, op.ahead, op.lineMoved = op, last, last.lineMoved
	}
	table.latest[op.key], op.table = op, table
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
			next, waiting.table, waiting.ahead, waiting.behind = waiting.behind, nil, nil, nil
			p.finish(waiting, refusal)
		}
	}
	table, ahead, behind := op.table, op.ahead, op.behind
	op.table, op.ahead, op.behind = nil, nil, nil
	switch {
	case failedWrite != nil && failedWrite.OutcomeUnknown: // It was sent, so none is ahead.
		table.latest[op.key] = op
		p.order.barredBytes += len(op.key) + barOverheadBytes
	case ahead == nil && behind == nil:
		delete(table.latest, op.key)
	case behind == nil:
		table.latest[op.key], ahead.behind = ahead, nil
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
