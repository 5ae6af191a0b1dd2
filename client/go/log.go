// This file appends to logs, trims them and lists their streams.

package rasputin

import (
	"cmp"
	"context"
	"hash/crc32"
	"iter"
	"slices"
	"time"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

// Somebody else may create a collection anew with other partitions, so their number is asked again.
const partitionCountAgeMax = 10 * time.Second

// Log calls a collection of [TypeLog]. It holds streams, which need no creation. Each partition of
// a stream is a sequence of records with the offsets 0, 1, 2 and so on. It is safe for concurrent
// use.
type Log struct {
	client     *Client
	collection string
}

// Log returns the handle of a log collection, without a call.
func (c *Client) Log(collection string) *Log { return &Log{c, collection} }

// Record is one entry of a partition.
type Record struct {
	// Key is optional, and chooses the partition.
	Key string
	// Value may be empty.
	Value []byte
	// Headers keep their order, and a name may repeat.
	Headers []Header
}

// Header is a named part of a record beside its value.
type Header struct {
	// Name is the name.
	Name string
	// Value is the value.
	Value []byte
}

// AppendResult says what an append has done.
type AppendResult struct {
	// Success is false if the offset of [WithExpectedOffset] was not the next one.
	Success bool
	// Partition is where the records went.
	Partition int
	// FirstOffset is that of the first record. Without Success it is the partition's next offset.
	FirstOffset uint64
	// Version is that of the append.
	Version Version
	// Early says that the answer came before a quorum had the records. FirstOffset is then unknown.
	Early bool
}

// InPartition appends to this partition, whatever keys the records have.
func InPartition(partition int) Option {
	return Option{"InPartition", partitionOption, checkPartition(partition),
		func(s *settings) { s.partition = partition }}
}

// WithExpectedOffset appends only if the first record gets this offset.
func WithExpectedOffset(offset uint64) Option {
	return Option{"WithExpectedOffset", expectedOffsetOption, nil,
		func(s *settings) { s.expectedOffset = offset }}
}

// WithSpread lets appends without a key and an expected offset take the partitions in turn.
func WithSpread() Option { return Option{name: "WithSpread", kind: spreadOption} }

// WithRecordTime gives copied records their original time. The times of a partition never fall.
func WithRecordTime(t time.Time) Option {
	ms, err := nonZeroMilliseconds("the time of the records", t)
	return Option{"WithRecordTime", recordTimeOption, err, func(s *settings) { s.recordTimeMs = ms }}
}

// WithBeyondEnd lets a trim pass the end of the partition. The next record then gets that offset,
// so a copy can keep the offsets of its original.
func WithBeyondEnd() Option { return Option{name: "WithBeyondEnd", kind: beyondEndOption} }

// PartitionOf returns the partition of a key among this many, as all clients of Rasputin choose it.
// The count must be positive.
func PartitionOf(key string, count int) int {
	return int(crc32.ChecksumIEEE([]byte(key)) % uint32(count))
}

// Append adds 1 to 1,024 records to the end of one partition, all or none. Their keys choose the
// partition and must agree on it, and appends without any key go to partition 0. It takes
// [InPartition], [WithSpread], [WithQuorum], [WithRecordTime], [WithExpectedOffset] and
// [WithIdempotencyKey].
func (l *Log) Append(ctx context.Context, stream string, records []Record, options ...Option) (
	AppendResult, error) {
	s, err := l.client.settings(options, "Append", partitionOption|expectedOffsetOption|
		quorumOption|spreadOption|recordTimeOption|idempotencyOption)
	if err == nil && !s.has(partitionOption) {
		s.partition, err = l.choosePartition(ctx, &s, records)
	}
	if err != nil {
		return AppendResult{}, err
	}
	request := &logv1.AppendRequest{Collection: l.collection, Stream: []byte(stream),
		Partition: uint32(s.partition), Durability: s.durability, TimeMs: s.recordTimeMs,
		IdempotencyKey: s.idempotencyKey}
	for _, record := range records {
		request.Records = append(request.Records, record.encode())
	}
	if s.has(expectedOffsetOption) {
		request.Expected = &logv1.AppendRequest_ExpectedOffset{ExpectedOffset: s.expectedOffset}
	}
	var response logv1.AppendResponse
	err = l.client.write(ctx, s.plan, logv1.LogService_Append_FullMethodName, &request.RequestId,
		request, &response)
	if err != nil {
		l.client.partitions.Delete(l.collection)
		return AppendResult{}, err
	}
	return AppendResult{Success: response.Success, Partition: s.partition, Early: response.Early,
		FirstOffset: response.FirstOffset, Version: Version(response.Version)}, nil
}

func (r Record) encode() *logv1.Record {
	encoded := &logv1.Record{Key: []byte(r.Key), Value: r.Value}
	for _, header := range r.Headers {
		encoded.Headers = append(encoded.Headers,
			&logv1.Header{Name: []byte(header.Name), Value: header.Value})
	}
	return encoded
}

func decodeRecord(encoded *logv1.Record) Record {
	record := Record{Key: string(encoded.Key), Value: encoded.Value}
	for _, header := range encoded.Headers {
		record.Headers = append(record.Headers, Header{string(header.Name), header.Value})
	}
	return record
}

func (l *Log) choosePartition(ctx context.Context, s *settings, records []Record) (int, error) {
	first := slices.IndexFunc(records, func(r Record) bool { return r.Key != "" })
	if first < 0 && (!s.has(spreadOption) || s.has(expectedOffsetOption)) {
		return 0, nil
	}
	count, err := l.partitionCount(ctx, s.plan)
	if err != nil {
		return 0, err
	}
	if first < 0 && s.idempotencyKey != "" { // A repeat must choose the same partition.
		return PartitionOf(s.idempotencyKey, count), nil
	} else if first < 0 {
		return int((l.client.appendTurn.Add(1) - 1) % uint64(count)), nil
	}
	partition := PartitionOf(records[first].Key, count)
	for _, record := range records[first+1:] {
		if record.Key != "" && PartitionOf(record.Key, count) != partition {
			return 0, invalid("the keys of the records belong to different partitions, but an " +
				"append is atomic; divide the records with PartitionOf")
		}
	}
	return partition, nil
}

type partitionCount struct {
	count   int
	askedAt time.Time
}

// PartitionCount returns how many partitions each stream of the collection has.
func (l *Log) PartitionCount(ctx context.Context, options ...Option) (int, error) {
	s, err := l.client.settings(options, "PartitionCount", 0)
	if err != nil {
		return 0, err
	}
	return l.partitionCount(ctx, s.plan)
}

func (l *Log) partitionCount(ctx context.Context, p plan) (int, error) {
	if known, ok := l.client.partitions.Load(l.collection); ok {
		if known := known.(partitionCount); time.Since(known.askedAt) < partitionCountAgeMax {
			return known.count, nil
		}
	}
	found, err := l.client.getCollection(ctx, p, l.collection)
	if err != nil {
		return 0, err
	}
	count := int(found.GetOptions().GetPartitions())
	if count == 0 {
		return 0, invalid("the collection %q is not of the type log", l.collection)
	}
	l.client.partitions.Store(l.collection, partitionCount{count, time.Now()})
	return count, nil
}

// Trim removes the records below an offset, and returns the offset at which the partition now
// begins. It takes [WithBeyondEnd].
func (l *Log) Trim(ctx context.Context, stream string, partition int, before uint64,
	options ...Option) (uint64, error) {
	s, err := l.client.settings(options, "Trim", beyondEndOption)
	if err := cmp.Or(err, checkPartition(partition)); err != nil {
		return 0, err
	}
	var response logv1.TrimResponse
	err = l.client.call(ctx, s.plan.writing(), logv1.LogService_Trim_FullMethodName,
		&logv1.TrimRequest{Collection: l.collection, Stream: []byte(stream),
			Partition: uint32(partition), Before: before, BeyondEnd: s.has(beyondEndOption)},
		&response)
	return response.OldestOffset, err
}

// List gives the names of the streams that are in use and begin with prefix, in ascending order.
func (l *Log) List(ctx context.Context, prefix string, options ...Option) iter.Seq2[string, error] {
	s, err := l.client.settings(options, "Log.List", 0)
	return iterate(err, func(yield func(string) bool) error {
		request := &logv1.ListRequest{Collection: l.collection, Prefix: []byte(prefix)}
		for {
			var page logv1.ListResponse
			err := l.client.call(ctx, s.plan, logv1.LogService_List_FullMethodName, request, &page)
			if err != nil {
				return err
			}
			for _, name := range page.Streams {
				if err := l.client.ended(ctx); err != nil || !yield(string(name)) {
					return err
				}
				request.After = name
			}
			if !page.More {
				return nil
			}
		}
	})
}
