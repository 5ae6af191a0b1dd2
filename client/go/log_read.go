// This file reads one partition of a stream, or all.

package rasputin

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

const readLogOptions = logReadOption | skipTrimmedOption | limitOption | atOption | atLeastOption |
	stalenessOption | positionOption

// StoredRecord is a record with its place in the partition.
type StoredRecord struct {
	Record
	// Offset is the number of the record in its partition.
	Offset uint64
	// Version is that of the append.
	Version Version
	// Time never falls within a partition.
	Time time.Time
	// Partition counts from 0.
	Partition int

	history string
}

// Position returns a text that names the place behind the record, with its cluster and history. To
// go on there in a later read, save it and pass it to [AfterPosition]. It is empty for the records
// of a [Delivery], whose group has the position.
func (r StoredRecord) Position() string {
	if r.history == "" {
		return ""
	}
	return fmt.Sprintf("%d-%d-%s", r.Partition, r.Offset+1, r.history)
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

// FromOffset begins a read of a log at this offset. An offset does not say which cluster gave it,
// so resume with [AfterPosition] instead.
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

// FromEnd begins a read of a log behind its newest record. The call waits for that offset, so each
// record that is appended after its return is read. If that fails, the error is the iterator's
// first item. A further loop over the iterator goes on where the former one was left.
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

// OnStart makes [Log.Read] call a function once, before its first record. The function learns
// the offset at which the read begins, and the end of the partition at that time.
func OnStart(function func(next, end uint64)) Option {
	return Option{"OnStart", onStartOption, nil, func(s *settings) {
		s.log = cmp.Or(s.log, &logSettings{})
		s.log.onStart = function
	}}
}

// Read gives the records of a partition in order, from the oldest to the end that it sees first. It
// goes on at another node after a break. It fails when no node has served it for the timeout, or
// with [ErrOffsetOutOfRange].
//
// One of [AfterPosition], [FromOffset], [FromTime], [FromEnd] and [FromGroup] chooses another
// beginning. It also takes [WithFollow], [WithLimit], [WithSkipTrimmed], [OnStart], [At], [AtLeast]
// and [WithStaleness].
func (l *Log) Read(ctx context.Context, stream string, partition int,
	options ...Option) iter.Seq2[StoredRecord, error] {
	s, err := l.client.settings(options, "Log.Read", readLogOptions|onStartOption)
	return l.read(ctx, &s, cmp.Or(err, checkPartition(partition)),
		&logv1.ReadRequest{Stream: []byte(stream), Partition: uint32(partition)})
}

// ReadAll is [Log.Read] for all partitions of a stream, each in its order. Without [WithFollow]
// they come one after another. [WithLimit] counts them together. It refuses [OnStart], and also
// [FromOffset] if the stream has several partitions. With [AfterPosition], a partition that has no
// position begins at its oldest record.
func (l *Log) ReadAll(ctx context.Context, stream string,
	options ...Option) iter.Seq2[StoredRecord, error] {
	s, err := l.client.settings(options, "Log.ReadAll", readLogOptions)
	return l.read(ctx, &s, err, &logv1.ReadRequest{Stream: []byte(stream), AllPartitions: true})
}

type logReading = reading[logv1.ReadResponse, StoredRecord]

func (l *Log) read(ctx context.Context, s *settings, refusal error,
	r *logv1.ReadRequest) iter.Seq2[StoredRecord, error] {
	r.Collection, r.Limit, r.SkipTrimmed = l.collection, s.limit, s.has(skipTrimmedOption)
	r.At, r.AtLeastVersion, r.StalenessMaxMs = s.at, s.atLeast, s.stalenessMs
	how := cmp.Or(s.log, &logSettings{})
	for _, change := range how.changes {
		change(r)
	}
	if r.Positions = s.positions; len(r.Positions) > 0 && r.Start != nil {
		refusal = invalid("AfterPosition says where the read begins; leave the other beginning out")
	}
	return iterateFollower(ctx, refusal, r.GetFromEnd(), func() *logReading {
		cursor := &logCursor{request: proto.Clone(r).(*logv1.ReadRequest), onStart: how.onStart,
			left: cmp.Or(r.Limit, math.MaxUint64)}
		stream := newFollower[logv1.ReadResponse](l.client, s.plan,
			logv1.LogService_Read_FullMethodName, cursor.rest)
		return &logReading{stream: stream,
			run: func(yield func(StoredRecord) bool) error { return cursor.read(ctx, stream, yield) }}
	})
}

// recordsOf stops at until, beyond which a stream goes if it has resumed behind trimmed records.
func recordsOf(batches []*logv1.Batch, partition int, until uint64) iter.Seq[StoredRecord] {
	return func(yield func(StoredRecord) bool) {
		for _, batch := range batches {
			for i, r := range batch.Records {
				record := StoredRecord{Record: decodeRecord(r), Partition: partition,
					Offset: batch.FirstOffset + uint64(i), Version: Version(batch.Version),
					Time: timeOf(batch.TimeMs)}
				if record.Offset >= until || !yield(record) {
					return
				}
			}
		}
	}
}
