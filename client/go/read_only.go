// This file has the read-only mode of transactions, which reads a snapshot [L-32].

package rasputin

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	readOnlyHoldMin = time.Minute
	readOnlyHoldMax = 10 * time.Minute
)

// WithReadOnly lets [Client.Transact] read one snapshot of these collections, or of the call's own
// if it names none. The function then runs exactly once, and may read without limit. A write or a
// required condition gives [ErrFailedPrecondition], and another collection [ErrInvalidArgument].
func WithReadOnly(collections ...string) Option {
	collections = slices.Clone(collections)
	return Option{"WithReadOnly", readOnlyOption, nil,
		func(s *settings) { s.readCollections = collections }}
}

// A heldSnapshot is used by one goroutine at a time.
type heldSnapshot struct {
	client    *Client
	intervals []Interval
	hold      time.Duration
	version   Version
	heldAt    time.Time
}

func (c *Client) transactReadOnly(ctx context.Context, s settings, function func(*Tx) error) (
	Version, error) {
	if s.has(idempotencyOption) {
		return 0, invalid("a read-only transaction writes nothing; leave its idempotency key out")
	}
	held := &heldSnapshot{client: c,
		hold: min(max(s.plan.timeout, readOnlyHoldMin), readOnlyHoldMax)}
	names := s.readCollections
	if len(names) == 0 {
		names = []string{s.collection}
	}
	for _, name := range names {
		held.intervals = append(held.intervals, Interval{Collection: fullName(name)})
	}
	if err := held.keep(ctx, s.plan); err != nil {
		return 0, err
	}
	tx := c.newTx(s, turn{})
	tx.snapshot = held
	if err := tx.end(function(tx)); err != nil {
		return 0, err
	}
	return held.version, nil
}

// keep takes the snapshot, or prolongs it if that is due.
func (h *heldSnapshot) keep(ctx context.Context, p plan) error {
	now := time.Now()
	if h.version != 0 && now.Sub(h.heldAt) < h.hold/3 {
		return nil
	}
	s := settings{plan: p, at: uint64(h.version), holdMs: milliseconds(h.hold)}
	version, err := h.client.snapshot(ctx, &s, h.intervals)
	if err == nil {
		h.version, h.heldAt = version, now
	}
	return err
}

// prepare makes a read with these settings see the snapshot.
func (h *heldSnapshot) prepare(ctx context.Context, s *settings) error {
	if !slices.Contains(h.intervals, Interval{Collection: s.collection}) {
		return invalid("this read-only transaction has no snapshot of the collection %q; name it "+
			"in WithReadOnly", s.collection)
	}
	s.at = uint64(h.version)
	return h.keep(ctx, s.plan)
}

// get reads keys in batches of one collection each. With single, there is one, which needs none.
func (h *heldSnapshot) get(ctx context.Context, s settings, places []place, single bool) (
	[]Entry, error) {
	entries := make([]Entry, len(places))
	indexesIn := map[string][]int{}
	for i, where := range places {
		indexesIn[where.collection] = append(indexesIn[where.collection], i)
	}
	for collection, all := range indexesIn {
		s.collection = collection
		for part := range slices.Chunk(all, MaxBatchOps) {
			answers, err := make([]*kvv1.BatchResult, 1), error(nil)
			if !single {
				answers, err = h.batch(ctx, &s, places, part)
			}
			for n := 0; n < len(part) && err == nil; n++ {
				entries[part[n]], err = h.entry(ctx, &s, places[part[n]].key, answers[n].GetGet())
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}

// batch does not repeat for single errors, because what does not fit into the answer never will.
func (h *heldSnapshot) batch(ctx context.Context, s *settings, places []place, part []int) (
	[]*kvv1.BatchResult, error) {
	if err := h.prepare(ctx, s); err != nil {
		return nil, err
	}
	ops := make([]Op, len(part))
	for n, i := range part {
		ops[n] = GetOp(places[i].key)
	}
	request, err := s.batchRequest(ops)
	if err != nil {
		return nil, err
	}
	var response kvv1.BatchResponse
	err = h.client.call(ctx, s.plan, kvv1.KvService_Batch_FullMethodName, request, &response)
	if err == nil && len(response.Results) != len(ops) {
		err = wrongResult().err
	}
	return response.Results, err
}

// entry gets the key by itself, unless a batch has given an answer.
func (h *heldSnapshot) entry(ctx context.Context, s *settings, key string,
	answer *kvv1.GetResponse) (Entry, error) {
	if answer != nil {
		answer.ReadVersion = uint64(h.version)
		return entryOf(key, answer), nil
	}
	if err := h.prepare(ctx, s); err != nil {
		return Entry{}, err
	}
	return h.client.get(ctx, s, key)
}

func (h *heldSnapshot) scan(ctx context.Context, s settings, interval Interval) ([]Entry, error) {
	if err := h.prepare(ctx, &s); err != nil {
		return nil, err
	}
	var entries []Entry
	for entry, err := range iterate(nil, func(yield func(Entry) bool) error {
		return h.client.scan(ctx, s, interval, yield)
	}) {
		if err == nil {
			err = h.keep(ctx, s.plan)
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

func refusedByReadOnly() error {
	return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "a read-only transaction "+
		"takes no writes, appends, positions or conditions; run it without WithReadOnly")
}
