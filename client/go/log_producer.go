// This file gathers records, and appends them in the background [L-16].

package rasputin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

const (
	produceRecordsMax = 1024
	produceBytesMax   = 1 << 20
	// A record needs about so much memory beside its content.
	recordOverheadBytes = 128
)

// Producer appends each record once. Records with one key share a partition and keep their order,
// and those without a key are spread. After a failure it sends nothing more, and all its methods
// return that error. It is safe for concurrent use, and must be closed.
type Producer struct {
	log      *Log
	stream   string
	settings settings

	mu       sync.Mutex
	batches  []*recordBatch // They wait behind the one that is under way.
	sending  bool
	bytes    int
	accepted int
	appended int
	closed   bool
	err      error
	reported bool // A call has returned err.
	progress signal
}

type recordBatch struct {
	records []*logv1.Record
	bytes   int
}

// Producer makes a producer for a stream, without a call. It takes [WithTimeout] and [WithQuorum].
// Each batch is repeated through outages until the timeout. That is five minutes, unless the option
// or [Config.Timeout] names one.
func (l *Log) Producer(stream string, options ...Option) *Producer {
	s, err := l.client.settings(options, "Producer", quorumOption)
	s.plan.timeout, s.plan.outlastsOverload = l.client.deliveryTimeout(&s), true
	return &Producer{log: l, stream: stream, settings: s, err: err}
}

// Send copies a record of at most 1 MiB, and returns before it is appended. It waits while 16 MiB
// are unanswered, and the context applies only to that wait.
func (p *Producer) Send(ctx context.Context, record Record) error {
	encoded := record.encode()
	size := len(record.Key) + len(record.Value) + proto.Size(&logv1.Record{Headers: encoded.Headers})
	if err := checkSize("record", size, produceBytesMax); err != nil {
		return err
	}
	encoded = proto.Clone(encoded).(*logv1.Record)
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.err == nil && !p.closed && p.bytes >= openBytesMax && ctx.Err() == nil {
		p.progress.wait(ctx, &p.mu)
	}
	if err := cmp.Or(p.report(), p.log.client.ended(ctx)); err != nil {
		return err
	}
	if p.closed {
		return closedError("producer")
	}
	if !p.sending {
		if err := p.log.client.adopt(p); err != nil {
			return err
		}
		if err := p.log.client.spawn(p.run); err != nil {
			return err
		}
		p.sending = true
	}
	if n := len(p.batches); n == 0 || len(p.batches[n-1].records) == produceRecordsMax ||
		p.batches[n-1].bytes+size > produceBytesMax {
		p.batches = append(p.batches, &recordBatch{})
	}
	last := p.batches[len(p.batches)-1]
	last.records, last.bytes = append(last.records, encoded), last.bytes+size
	p.bytes += size + recordOverheadBytes
	p.accepted++
	return nil
}

// run is a goroutine that lasts while there are records.
func (p *Producer) run() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.batches) > 0 && p.err == nil {
		batch := pop(&p.batches)
		p.mu.Unlock()
		err := p.produce(batch.records)
		if err != nil {
			p.log.client.logger().Warn("a Rasputin producer has given up; Unconfirmed has its records",
				"records", p.unanswered(), "error", err)
		}
		p.mu.Lock()
		if p.err = err; err == nil {
			p.appended += len(batch.records)
		} else {
			p.batches = slices.Insert(p.batches, 0, batch)
		}
		p.bytes -= batch.bytes + len(batch.records)*recordOverheadBytes
		p.progress.wake()
	}
	if p.sending = false; p.err == nil {
		p.log.client.senders.Delete(p)
	}
}

// report returns the failure for the program, so closing the client need not. It needs the lock.
func (p *Producer) report() error {
	if p.err != nil && !p.reported {
		p.reported = true
		p.log.client.senders.Delete(p)
	}
	return p.err
}

func (p *Producer) closeWithClient() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.closed = true; p.sending; {
		p.progress.wait(context.Background(), &p.mu)
	}
	if p.reported {
		return nil
	}
	return p.report()
}

func (p *Producer) unanswered() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted - p.appended
}

func (p *Producer) produce(records []*logv1.Record) error {
	c := p.log.client
	id := c.ids.begin(len(records), time.Now())
	defer c.ids.end(id)
	return c.call(c.lifetime, p.settings.plan.writing(), logv1.LogService_Produce_FullMethodName,
		&logv1.ProduceRequest{Collection: p.log.collection, Stream: []byte(p.stream), RequestId: id,
			Records: records, Durability: p.settings.durability}, &logv1.ProduceResponse{})
}

// Flush waits until all earlier records are appended. If the context ends first, they go on, so the
// error also matches [ErrOutcomeUnknown].
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for goal := p.accepted; p.err == nil && p.appended < goal; p.progress.wait(ctx, &p.mu) {
		if ctx.Err() != nil {
			return contextError(ctx).afterUnknown()
		}
	}
	return p.report()
}

// Appended returns how many records are known to be appended. They are the first that were sent.
func (p *Producer) Appended() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.appended
}

// Unconfirmed hands the other accepted records back after a failure, in their order. If that is
// [ErrOutcomeUnknown], up to 1,024 of the first may be appended all the same. Without a failure it
// returns none.
func (p *Producer) Unconfirmed() []Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		return nil
	}
	var records []Record
	for _, batch := range p.batches {
		for _, record := range batch.records {
			records = append(records, decodeRecord(record))
		}
	}
	return records
}

// Close refuses further records, and returns what [Producer.Flush] would.
func (p *Producer) Close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	return p.Flush(context.Background())
}
