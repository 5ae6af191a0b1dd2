// This file sends batches, and keeps track of each operation over their repeats.

package rasputin

import (
	"context"
	"errors"
	"slices"
	"time"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

// Batch runs up to [MaxBatchOps] operations in one collection, in any order and not atomically. It
// returns one result for each, in the order of ops, so check each [OpResult.Err]. The error of
// Batch itself means that no operation has a result. It takes [InCollection], [WithReadIndex],
// [WithQuorum], and [At] if it has only gets.
func (c *Client) Batch(ctx context.Context, ops []Op, options ...Option) ([]OpResult, error) {
	s, err := c.settings(options, "Batch", collectionOption|readIndexOption|quorumOption|atOption)
	if err != nil {
		return nil, err
	}
	request, err := s.batchRequest(ops)
	if err != nil || len(ops) == 0 {
		return nil, err
	}
	if s.plan.write = slices.ContainsFunc(ops, Op.writes); s.plan.write {
		request.RequestId = c.ids.begin(len(ops), time.Now())
		defer c.ids.end(request.RequestId)
	}
	b := batch{ops: ops, results: make([]OpResult, len(ops)), states: make([]opState, len(ops))}
	if b.request, err = encode(request); err != nil {
		return nil, err
	}
	if err := c.run(ctx, s.plan, b.attempt); err != nil {
		if !b.answered {
			return nil, err
		}
		b.fail(errors.Unwrap(err))
	}
	return b.results, nil
}

func (s *settings) batchRequest(ops []Op) (*kvv1.BatchRequest, error) {
	if len(ops) > MaxBatchOps {
		return nil, invalid("the batch has %d operations; the limit is %d", len(ops), MaxBatchOps)
	}
	request := &kvv1.BatchRequest{Collection: s.collection, Consistency: s.consistency, At: s.at,
		Durability: s.durability, Operations: make([]*kvv1.BatchOperation, len(ops))}
	for i, op := range ops {
		var err error
		if request.Operations[i], err = op.inBatch(); err != nil {
			return nil, err
		}
	}
	return request, nil
}

type batch struct {
	ops      []Op
	request  *payload
	results  []OpResult
	states   []opState
	answered bool
}

// Only a success is final. A refused operation is sent again with the others, and may then succeed.
type opState struct {
	succeeded bool
	unknown   bool
	last      *failure
}

func (b *batch) attempt(ctx context.Context, l link) *failure {
	var response kvv1.BatchResponse
	whole := l.invoke(ctx, kvv1.KvService_Batch_FullMethodName, b.request, &response)
	if whole == nil && len(response.Results) != len(b.ops) {
		whole = wrongResult()
	}
	b.answered = b.answered || whole == nil
	var worst *failure
	for i, op := range b.ops {
		state, f := &b.states[i], whole
		if state.succeeded {
			continue
		}
		if f == nil {
			b.results[i], f = op.result(response.Results[i])
		}
		if state.succeeded = f == nil; f != nil {
			state.last = f
			state.unknown = state.unknown || f.unknown && op.writes()
			worst = worseOf(worst, f)
		}
	}
	if whole != nil || worst == nil {
		return whole
	}
	worst.unknown = true // Some operations may have succeeded, so the batch stays with its user.
	return worst
}

// worseOf returns the failure that decides how the batch goes on.
func worseOf(a, b *failure) *failure {
	if a == nil || a.repeat == repeatNever {
		copied := *b
		return &copied
	}
	if b.repeat != repeatNever {
		a.moveOn = a.moveOn || b.moveOn
		a.retryAfter = max(a.retryAfter, b.retryAfter)
		if b.repeat == repeatAlways {
			a.repeat = repeatAlways
		}
	}
	return a
}

// fail gives each operation without a success its error [L-6]. The cause may be nil.
func (b *batch) fail(cause error) {
	for i, state := range b.states {
		if state.succeeded {
			continue
		}
		err := state.last.err
		if state.last.repeat != repeatNever {
			err = err.because(cause)
		}
		if state.unknown {
			err = err.afterUnknown()
		}
		b.results[i].Err = err
	}
}
