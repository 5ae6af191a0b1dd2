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
	// A commit has room for two keys for each of this many records, and for the position.
	deliveryRecords = 500
	// Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
	pollAgainAfter = time.Second
)

// Member reads its share of the partitions of a stream. It waits through outages, and joins again
// if its lease is lost. One goroutine may use it at a time, and it must be closed.
type Member struct {
	tenant   tenant
	request  *logv1.PollRequest // It gathers the marks for the next poll.
	waiting  []*logv1.Delivery
	polled   time.Time
	inHand   *logv1.Progress
	watch    *positionWatch // It belongs to inHand.
	failures int
	err      error

	processing time.Duration
	alarm      *time.Timer // It runs while the program has a delivery [L-22].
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

// WithProcessingTimeout makes a member leave its group if a delivery is in hand for longer, so that
// others take its partitions. A commit of that delivery's position then fails, and [Member.Next]
// joins again. With 0, which is the default, there is no limit.
func WithProcessingTimeout(limit time.Duration) Option {
	return Option{"WithProcessingTimeout", processingOption,
		checkNotNegative("the processing timeout", limit),
		func(s *settings) { s.processing = limit }}
}

// Member makes a member of a group, which joins with the first [Member.Next]. Its lease has 10 s or
// the time of [WithTTL]. It also takes [WithSkipTrimmed], [WithProcessingTimeout], and [WithLimit]
// for each delivery, which has at most 500 records otherwise.
func (l *Log) Member(stream, group string, options ...Option) *Member {
	s, err := l.client.settings(options, "Member",
		processingOption|expiryOption|limitOption|skipTrimmedOption)
	return &Member{tenant: newTenant(l.client, &s), err: err, request: &logv1.PollRequest{
		Collection: l.collection, Stream: []byte(stream), Group: group,
		SkipTrimmed: s.has(skipTrimmedOption),
		Limit:       uint32(min(cmp.Or(s.limit, deliveryRecords), math.MaxUint32))},
		processing: s.processing}
}

// Next marks the former delivery as processed, and waits for the next one. If the program has
// passed that delivery's position to a transaction, a commit or [Log.SetPosition], only that call
// moves the group, so the records come again if it has failed. They also do after a transaction
// that has met an outage.
func (m *Member) Next(ctx context.Context) (Delivery, error) {
	if err := cmp.Or(m.err, m.tenant.client.ended(ctx)); err != nil {
		return Delivery{}, err
	}
	m.stopAlarm()
	if m.inHand != nil && !m.watch.end() {
		m.request.Processed = append(m.request.Processed, m.inHand)
	}
	m.inHand = nil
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
	m.setAlarm(partition)
	m.failures = int(next.Failures)
	position := LogPosition{Collection: m.request.Collection, Stream: string(m.request.Stream),
		Partition: &partition, Group: m.request.Group, NextOffset: progress.GetNextOffset(),
		Claim: progress.GetClaim(), ExpectedOffset: &expected}
	m.watch = position.watch()
	return Delivery{Partition: partition, Position: position,
		Records: slices.Collect(recordsOf(next.Batches, partition, math.MaxUint64))}, nil
}

// Failures says how many members have ended with only the record of the last delivery in hand.
// Unless it is 0, that delivery has one record, which you may move to a dead-letter stream.
func (m *Member) Failures() int { return m.failures }

func (m *Member) setAlarm(partition int) {
	if m.processing == 0 {
		return
	}
	c, lease, group := m.tenant.client, m.tenant.lease, m.request.Group
	m.alarm = time.AfterFunc(m.processing, func() {
		_ = c.spawn(func() { // A closed client no longer renews the lease.
			c.logger().Warn("a Rasputin member leaves its group, because a delivery has taken too "+
				"long; mend the handler, lower the limit or raise the processing timeout",
				"group", group, "partition", partition, "timeout", m.processing)
			_ = lease.Revoke(context.Background()) // Otherwise it ends by itself.
		})
	})
}

// stopAlarm makes sure that a delivery which was late is not marked.
func (m *Member) stopAlarm() {
	if m.alarm != nil && !m.alarm.Stop() {
		m.tenant.lease.Close()
	}
	m.alarm = nil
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
	m.stopAlarm()
	if m.inHand != nil {
		m.watch.end()
	}
	defer m.tenant.leave()
	if len(m.request.Processed) == 0 || !m.tenant.hasLease() {
		return nil
	}
	m.request.Leaving = true
	return m.tenant.client.call(context.Background(), m.tenant.plan,
		logv1.LogService_Poll_FullMethodName, m.request, &logv1.PollResponse{})
}
