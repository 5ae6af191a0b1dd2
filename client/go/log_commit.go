// This file has the appends of commits and transactions [L-20].

package rasputin

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

// LogAppend has records that a commit appends together with its writes.
type LogAppend struct {
	// Collection names the log.
	Collection string
	// Stream is the name of the stream.
	Stream string
	// Partition may point to the partition of all records. Otherwise each goes to that of its key,
	// and those without a key go to partition 0.
	Partition *int
	// Records keep their order in each partition.
	Records []Record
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

// Append adds records to a stream if the transaction commits, and places them as [LogAppend] says.
// It takes [InPartition].
func (tx *Tx) Append(collection, stream string, records []Record, options ...Option) {
	tx.checkOpen()
	s, err := settings{}.with(options, "Tx.Append", partitionOption)
	if tx.mistake = cmp.Or(tx.mistake, err); len(records) == 0 {
		return
	}
	one := LogAppend{Collection: collection, Stream: stream}
	if s.has(partitionOption) {
		one.Partition = &s.partition
	}
	for _, r := range records { // The caller may use its buffers again before the commit.
		one.Records = append(one.Records, decodeRecord(proto.Clone(r.encode()).(*logv1.Record)))
	}
	tx.appends = append(tx.appends, one)
}

// encodeAppends leaves out those without records.
func encodeAppends(appends []LogAppend) (all []*txnv1.LogAppend, err error) {
	for _, one := range appends {
		encoded := &txnv1.LogAppend{Collection: one.Collection, Stream: []byte(one.Stream)}
		if one.Partition != nil {
			err = cmp.Or(err, checkPartition(*one.Partition))
			encoded.Place = &txnv1.LogAppend_Partition{Partition: uint32(*one.Partition)}
		}
		for _, record := range one.Records {
			encoded.Records = append(encoded.Records, record.encode())
		}
		if len(encoded.Records) > 0 {
			all = append(all, encoded)
		}
	}
	return all, err
}
