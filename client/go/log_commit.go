// This file has the appends of commits and transactions [L-20].

package rasputin

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

type logAppend struct {
	collection, stream string
	records            []Record
}

// AppendOp adds records to a stream of a log, and may stand only in [Commit.Then]. Without
// [InPartition], each record goes to the partition of its key, or to 0 if it has none. Its
// [OpResult] is empty, but [WithAppended] gives the offsets.
func AppendOp(collection, stream string, records []Record, options ...Option) Op {
	return Op{kind: appendOp, log: &logAppend{collection, stream, records}, options: options}
}

// WithAppended makes [Client.Commit] store one entry for each partition that got records. After an
// error it stores nothing.
func WithAppended(into *[]LogAppended) Option {
	return Option{"WithAppended", appendedOption, nil, func(s *settings) { s.appended = into }}
}

// LogAppended says where a commit has put the records of one partition.
type LogAppended struct {
	// Collection names the log.
	Collection string
	// Stream is the name of the stream.
	Stream string
	// Partition counts from 0.
	Partition int
	// FirstOffset is that of the first record. The others follow without gaps.
	FirstOffset uint64
}

// Append adds records to a stream if the transaction commits, and places them as [AppendOp] says.
// It takes [InPartition].
func (tx *Tx) Append(collection, stream string, records []Record, options ...Option) {
	tx.lockToChange()
	defer tx.mu.Unlock()
	_, err := settings{}.with(options, "Tx.Append", partitionOption)
	if tx.mistake = cmp.Or(tx.mistake, err); len(records) == 0 {
		return
	}
	copies := make([]Record, len(records))
	for i, r := range records { // The caller may use its buffers again before the commit.
		copies[i] = decodeRecord(proto.Clone(r.encode()).(*logv1.Record))
	}
	tx.appends = append(tx.appends, AppendOp(collection, stream, copies, slices.Clone(options)...))
}

func (op Op) appends() bool { return op.kind == appendOp }

// onKeys returns the operations that are no appends.
func onKeys(ops []Op) []Op {
	if !slices.ContainsFunc(ops, Op.appends) {
		return ops
	}
	return slices.DeleteFunc(slices.Clone(ops), Op.appends)
}

// encodeAppends leaves out other operations, and appends without records.
func encodeAppends(ops []Op) ([]*txnv1.LogAppend, error) {
	var all []*txnv1.LogAppend
	for _, op := range ops {
		if !op.appends() {
			continue
		}
		s, err := settings{}.with(op.options, "AppendOp", partitionOption)
		if err != nil {
			return nil, err
		}
		encoded := &txnv1.LogAppend{Collection: op.log.collection, Stream: []byte(op.log.stream)}
		if s.has(partitionOption) {
			encoded.Place = &txnv1.LogAppend_Partition{Partition: uint32(s.partition)}
		}
		for _, record := range op.log.records {
			encoded.Records = append(encoded.Records, record.inCommit())
		}
		if len(encoded.Records) > 0 {
			all = append(all, encoded)
		}
	}
	return all, nil
}

func (r Record) inCommit() *txnv1.LogAppend_Record {
	encoded := &txnv1.LogAppend_Record{Key: []byte(r.Key), Value: r.Value}
	for _, header := range r.Headers {
		encoded.Headers = append(encoded.Headers,
			&txnv1.LogAppend_Header{Name: []byte(header.Name), Value: header.Value})
	}
	return encoded
}

func appendedOf(response *txnv1.CommitResponse) (all []LogAppended) {
	for _, a := range response.Appended {
		all = append(all, LogAppended{a.Collection, string(a.Stream), int(a.Partition), a.FirstOffset})
	}
	return all
}
