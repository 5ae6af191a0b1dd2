// This file reads a partition of a log.

package rasputin

import (
	"cmp"
	"context"
	"iter"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

// StoredRecord is a record with its place in the partition.
type StoredRecord struct {
	Record
	// Offset is the number of the record in its partition.
	Offset uint64
	// Version is that of the append.
	Version Version
	// Time never falls within a partition.
	Time time.Time
}

// logSettings are the changes that options make to the first request of a read.
type logSettings struct {
	changes []func(*logv1.ReadRequest)
	onStart func(next, end uint64)
}

func readLogOption(name string, err error, change func(*logv1.ReadRequest)) Option {
	return Option{name, logReadOption, err, func(s *settings) {
		s.log = cmp.Or(s.log, &logSettings{})
		s.log.changes = append(s.log.changes, change)
	}}
}

// FromOffset begins a read of a log at this offset.
func FromOffset(offset uint64) Option {
	return readLogOption("FromOffset", nil, func(r *logv1.ReadRequest) {
		r.Start = &logv1.ReadRequest_FromOffset{FromOffset: offset}
	})
}

// FromTime begins a read of a log at the first record of this time or later.
func FromTime(t time.Time) Option {
	ms, err := unixMilliseconds("the time to read from", t)
	return readLogOption("FromTime", err, func(r *logv1.ReadRequest) {
		r.Start = &logv1.ReadRequest_FromTimeMs{FromTimeMs: ms}
	})
}

// FromEnd begins a read of a log behind its newest record. [Log.Read] asks for that offset at once,
// but does not wait for the answer. [OnStart] tells when it has come.
func FromEnd() Option {
	return readLogOption("FromEnd", nil, func(r *logv1.ReadRequest) {
		r.Start = &logv1.ReadRequest_FromEnd{FromEnd: true}
	})
}

// FromGroup begins a read of a log at the position of a group, or else at the oldest record.
func FromGroup(group string) Option {
	return readLogOption("FromGroup", nil, func(r *logv1.ReadRequest) {
		r.Start = &logv1.ReadRequest_FromGroup{FromGroup: group}
	})
}

// WithFollow makes a read of a log wait for new records instead of stopping at the end.
func WithFollow() Option {
	return readLogOption("WithFollow", nil, func(r *logv1.ReadRequest) { r.Follow = true })
}

// WithSkipTrimmed makes a read of a log or a member of a group go on at the oldest record if the
// next one is trimmed.
func WithSkipTrimmed() Option { return Option{name: "WithSkipTrimmed", kind: skipTrimmedOption} }

// OnStart makes a read of a log call a function once, before its first record. The function learns
// the offset at which the read begins, and the end of the partition at that time.
func OnStart(function func(next, end uint64)) Option {
	return Option{"OnStart", logReadOption, nil, func(s *settings) {
		s.log = cmp.Or(s.log, &logSettings{})
		s.log.onStart = function
	}}
}

// Read gives the records of a partition in order, from the oldest to the end that it sees first. It
// goes on at another node after a break. It fails when no node has served it for the timeout, or
// with [ErrOffsetOutOfRange].
//
// One of [FromOffset], [FromTime], [FromEnd] and [FromGroup] chooses another beginning. It also
// takes [WithFollow], [WithLimit], [WithSkipTrimmed], [OnStart], [At], [AtLeast] and
// [WithStaleness].
func (l *Log) Read(ctx context.Context, stream string, partition int,
	options ...Option) iter.Seq2[StoredRecord, error] {
	s, err := l.client.settings(options, "Log.Read",
		logReadOption|skipTrimmedOption|limitOption|atOption|atLeastOption|stalenessOption)
	s.log = cmp.Or(s.log, &logSettings{})
	err = cmp.Or(err, checkPartition(partition))
	initial := &logv1.ReadRequest{Collection: l.collection, Stream: []byte(stream),
		Partition: uint32(partition), Limit: s.limit, At: s.at, AtLeastVersion: s.atLeast,
		StalenessMaxMs: s.stalenessMs, SkipTrimmed: s.has(skipTrimmedOption)}
	for _, change := range s.log.changes {
		change(initial)
	}
	return iterateFollower(ctx, err, initial.GetFromEnd(),
		func() (*follower[logv1.ReadResponse], func(func(StoredRecord) bool) error) {
			request := proto.Clone(initial).(*logv1.ReadRequest)
			stream := newFollower[logv1.ReadResponse](l.client, s.plan,
				logv1.LogService_Read_FullMethodName, func() proto.Message { return request })
			return stream, func(yield func(StoredRecord) bool) error {
				return l.read(ctx, &s, request, stream, yield)
			}
		})
}

func (l *Log) read(ctx context.Context, s *settings, request *logv1.ReadRequest,
	stream *follower[logv1.ReadResponse], yield func(StoredRecord) bool) error {
	defer stream.close()
	response, first, err := stream.next(ctx)
	if err != nil {
		return err
	}
	if s.log.onStart != nil {
		s.log.onStart(response.NextOffset, response.EndOffset)
	}
	until := endOfRead(request, response)
	for ; err == nil; response, first, err = stream.next(ctx) {
		if !first {
			stream.served()
		}
		for record := range recordsOf(response.Batches, until) {
			if err := l.client.ended(ctx); err != nil || !yield(record) {
				return err
			}
		}
		if response.NextOffset >= until {
			return nil
		}
		// "From the end" must not begin again at another node, which would skip records.
		request.Start = &logv1.ReadRequest_FromOffset{FromOffset: response.NextOffset}
		if response.History != "" {
			request.History = response.History
		}
		if until != math.MaxUint64 {
			request.Limit = until - response.NextOffset
		}
	}
	return err
}

// endOfRead returns the offset at which a read with this first response stops.
func endOfRead(request *logv1.ReadRequest, first *logv1.ReadResponse) uint64 {
	until := max(first.EndOffset, first.NextOffset)
	if request.Follow {
		until = math.MaxUint64
	}
	if request.Limit != 0 && request.Limit < until-first.NextOffset {
		return first.NextOffset + request.Limit
	}
	return until
}

// recordsOf stops at until, beyond which a stream goes if it has resumed behind trimmed records.
func recordsOf(batches []*logv1.Batch, until uint64) iter.Seq[StoredRecord] {
	return func(yield func(StoredRecord) bool) {
		for _, batch := range batches {
			for i, r := range batch.Records {
				record := StoredRecord{Record: decodeRecord(r),
					Offset: batch.FirstOffset + uint64(i), Version: Version(batch.Version),
					Time: timeOf(batch.TimeMs)}
				if record.Offset >= until || !yield(record) {
					return
				}
			}
		}
	}
}
