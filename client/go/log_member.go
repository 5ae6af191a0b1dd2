// This file has the members of groups of readers [L-16].

package rasputin

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

const (
	// A commit has room for two keys for each of so many records, and for the position.
	deliveryRecords = 500
	// Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
	pollAgainAfter = time.Second
)

// Member reads its share of the partitions of a stream. It waits through outages, and joins again
// if its lease is lost. One goroutine may use it at a time, and it must be closed.
type Member struct {
	tenant  tenant
	request *logv1.PollRequest // It gathers the marks for the next poll.
	waiting []*logv1.Delivery
	polled  time.Time
	inHand  *logv1.Progress
	err     error
}

// Delivery has the next records of one partition.
type Delivery struct {
	// Partition counts from 0.
	Partition int
	// Records follow each other without gaps.
	Records []StoredRecord
	// Position lies behind the records. A transaction that passes it to [Tx.SetPosition] takes
	// effect exactly once.
	Position LogPosition
}

// Member makes a member of a group, which joins with the first [Member.Next]. Its lease has 10 s or
// the time of [WithTTL]. It also takes [WithSkipTrimmed], and [WithLimit] for each delivery,
// which has at most 500 records otherwise.
func (l *Log) Member(stream, group string, options ...Option) *Member {
	s, err := l.client.settings(options, "Member", expiryOption|limitOption|skipTrimmedOption)
	return &Member{tenant: newTenant(l.client, &s), err: err, request: &logv1.PollRequest{
		Collection: l.collection, Stream: []byte(stream), Group: group,
		SkipTrimmed: s.has(skipTrimmedOption),
		Limit:       uint32(min(cmp.Or(s.limit, deliveryRecords), math.MaxUint32))}}
}

// Next marks the former delivery as processed, and waits for the next one.
func (m *Member) Next(ctx context.Context) (Delivery, error) {
	if err := cmp.Or(m.err, m.tenant.client.ended(ctx)); err != nil {
		return Delivery{}, err
	}
	if m.inHand != nil {
		m.request.Processed, m.inHand = append(m.request.Processed, m.inHand), nil
	}
	if time.Since(m.polled) >= pollAgainAfter {
		m.waiting = nil
	}
	for len(m.waiting) == 0 || !m.tenant.hasLease() {
		if err := m.tenant.client.endure(ctx, m.poll(ctx)); err != nil {
			return Delivery{}, err
		}
	}
	next, progress := m.waiting[0], m.waiting[0].GetProgress()
	m.waiting, m.inHand = m.waiting[1:], progress
	partition, expected := int(progress.GetPartition()), progress.GetExpectedOffset()
	return Delivery{Partition: partition,
		Records: slices.Collect(recordsOf(next.Batches, math.MaxUint64)),
		Position: LogPosition{Collection: m.request.Collection, Stream: string(m.request.Stream),
			Partition: partition, Group: m.request.Group, NextOffset: progress.GetNextOffset(),
			Claim: progress.GetClaim(), ExpectedOffset: &expected}}, nil
}

func (m *Member) poll(ctx context.Context) error {
	m.waiting = nil
	var response logv1.PollResponse
	answered, err := m.tenant.ask(ctx, m.tenant.plan, logv1.LogService_Poll_FullMethodName,
		func(lease LeaseID) proto.Message {
			if r := m.request; r.LeaseId != uint64(lease) {
				r.LeaseId, r.Processed, r.Cursor = uint64(lease), nil, nil
			}
			return m.request
		}, &response)
	if answered {
		m.polled = time.Now()
		m.request.Processed, m.request.Cursor, m.waiting = nil, response.Cursor, response.Deliveries
	}
	return err
}

// Deliveries gives the results of [Member.Next] up to the first error.
func (m *Member) Deliveries(ctx context.Context) iter.Seq2[Delivery, error] {
	return func(yield func(Delivery, error) bool) {
		for {
			if delivery, err := m.Next(ctx); !yield(delivery, err) || err != nil {
				return
			}
		}
	}
}

// Close leaves the group. The last delivery comes again unless a commit has set its position. After
// an error, earlier ones may come again too.
func (m *Member) Close() error {
	m.err = closedError("member")
	defer m.tenant.leave()
	if len(m.request.Processed) == 0 || !m.tenant.hasLease() {
		return nil
	}
	m.request.Leaving = true
	return m.tenant.client.call(context.Background(), m.tenant.plan,
		logv1.LogService_Poll_FullMethodName, m.request, &logv1.PollResponse{})
}
