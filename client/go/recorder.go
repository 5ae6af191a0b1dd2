// This file keeps the cells of a recorder, and sends them in the background [L-26].

package rasputin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	tsv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/timeseries/v1"
)

const (
	requestCellsMax     = 1024
	requestCellBytesMax = 1 << 20
	// A range knows a request id for ten minutes.
	recordTimeout = 9 * time.Minute
)

var (
	errBacklogFull = newError(codes.ResourceExhausted, "",
		"too many cells wait for the cluster: check that it serves, or raise MaxBacklogBytes")
	errTooManySeries = newError(codes.ResourceExhausted, "",
		"too many series have values: use labels with fewer values, or raise MaxSeries")
	errRecorderClosed = closedError("recorder")
)

// RecorderOptions are the settings of a [Recorder]. A field that is 0 has its default.
type RecorderOptions struct {
	_ struct{} // Literals must name their fields, so that later versions can add some.

	// Interval should be that of the collection's first level. The default is 10 s.
	Interval time.Duration
	// MaxBacklogBytes bounds the cells that wait for the cluster. The default is 64 MiB.
	MaxBacklogBytes int
	// MaxSeries bounds the series that have had values in the last two intervals. The default is
	// 100,000.
	MaxSeries int
}

// Recorder counts values in memory, and sends one cell for each series and interval. While the
// cluster cannot be reached, the cells wait in bounded memory, and none counts twice. It is safe
// for concurrent use. Close it or its client, or the last values are not sent.
type Recorder struct {
	client                *Client
	collection            string
	intervalMs            uint64
	backlogMax, seriesMax int
	lifetime              context.Context
	endLife               context.CancelFunc
	ended                 chan struct{}

	mu       sync.Mutex
	listed   map[string]*Series // These have values that are not yet in a cell.
	cells    []*waitingCell     // A cell stays here until its request has ended.
	bytes    int
	settled  int // It counts the cells that have left the backlog.
	lost     uint64
	cause    error // It is that of the first loss since the last report.
	latest   error // It is that of the last loss.
	stall    error // It says why the first cells had to be sent anew.
	sending  bool
	closed   bool
	progress signal
}

type waitingCell struct {
	encoded []byte
	values  uint64
}

func (c *waitingCell) bytes() int { return len(c.encoded) + recordOverheadBytes }

// Recorder makes a recorder for this collection, without a call.
func (t *TimeSeries) Recorder(options RecorderOptions) (*Recorder, error) {
	if err := cmp.Or(checkNotNegative("Interval", options.Interval),
		checkNotNegative("MaxBacklogBytes", options.MaxBacklogBytes),
		checkNotNegative("MaxSeries", options.MaxSeries)); err != nil {
		return nil, err
	}
	r := &Recorder{client: t.client, collection: t.collection,
		intervalMs: milliseconds(cmp.Or(options.Interval, 10*time.Second)),
		backlogMax: cmp.Or(options.MaxBacklogBytes, 64<<20),
		seriesMax:  cmp.Or(options.MaxSeries, 100_000),
		listed:     map[string]*Series{}, ended: make(chan struct{})}
	r.lifetime, r.endLife = context.WithCancel(t.client.lifetime)
	t.client.recorders.Store(r, nil)
	if err := t.client.spawn(r.run); err != nil {
		t.client.recorders.Delete(r)
		return nil, err
	}
	return r, nil
}

// Flush sends all values so far, and waits for at most the client's timeout. If some still wait
// then, they go on, and the error matches [ErrOutcomeUnknown]. Otherwise an error says why values
// were lost since the last such report.
func (r *Recorder) Flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.client.config.Timeout)
	defer cancel()
	r.handOver(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.startSending()
	for goal := r.settled + len(r.cells); r.settled < goal; r.progress.wait(ctx, &r.mu) {
		if ctx.Err() != nil {
			err := contextError(ctx).afterUnknown()
			err.Message = "values of the recorder still wait for the cluster: check that it serves"
			if r.stall != nil {
				err.Message += "; the last cause: " + r.stall.Error()
			}
			return err
		}
	}
	cause := r.cause
	r.cause = nil
	return cause
}

// Close returns what [Recorder.Flush] would, and gives up the values that still wait. Later values
// are lost.
func (r *Recorder) Close() error {
	r.refuseSeries()
	err := r.Flush(context.Background())
	r.endLife()
	<-r.ended
	return err
}

// Lost returns how many values were refused, dropped, or given up with an unknown outcome.
func (r *Recorder) Lost() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

func (r *Recorder) refuseSeries() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// list returns the series that has this one's name from now on. With nil, a value is lost.
func (r *Recorder) list(s *Series) *Series {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.listed[s.key] != nil:
	case r.closed:
		r.noteLoss(1, errRecorderClosed)
	case len(r.listed) >= r.seriesMax:
		r.noteLoss(1, errTooManySeries)
	default:
		r.listed[s.key] = s
	}
	return r.listed[s.key]
}

func (r *Recorder) unlist(s *Series) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.listed, s.key)
}

func (r *Recorder) push(cell *waitingCell) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes+cell.bytes() > r.backlogMax {
		r.noteLoss(cell.values, errBacklogFull)
		return
	}
	r.cells, r.bytes = append(r.cells, cell), r.bytes+cell.bytes()
}

func (r *Recorder) lose(values uint64, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteLoss(values, cause)
}

// noteLoss needs the lock, and so do settle and startSending.
func (r *Recorder) noteLoss(values uint64, cause error) {
	r.lost, r.cause, r.latest = r.lost+values, cmp.Or(r.cause, cause), cause
}

// settle removes the first cells. With an error, they are lost.
func (r *Recorder) settle(count int, err error) {
	for range count {
		cell := pop(&r.cells)
		r.bytes -= cell.bytes()
		if err != nil {
			r.noteLoss(cell.values, err)
		}
	}
	r.settled, r.stall = r.settled+count, nil
	r.progress.wake()
}

func (r *Recorder) startSending() {
	if !r.sending && len(r.cells) > 0 && r.lifetime.Err() == nil {
		r.sending = r.client.spawn(r.send) == nil
	}
}

func (r *Recorder) handOver(unfinishedToo bool) {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.listed))
	r.mu.Unlock()
	for _, s := range all {
		s.handOver(unfinishedToo)
	}
}

// run is a goroutine that lasts as long as the recorder. Its rounds are not aligned with the
// intervals, so that programs do not all send at once.
func (r *Recorder) run() {
	defer close(r.ended)
	defer r.client.recorders.Delete(r)
	var warnedOf uint64
	var warnedAt time.Time
	for last := false; !last; {
		r.client.sleep(r.lifetime, durationOf(r.intervalMs))
		if last = r.lifetime.Err() != nil; last {
			r.refuseSeries()
		}
		r.handOver(last)
		r.mu.Lock()
		r.startSending()
		if last {
			for r.sending {
				r.progress.wait(context.Background(), &r.mu)
			}
			r.settle(len(r.cells), errRecorderClosed)
		}
		lost, cause := r.lost, r.latest
		r.mu.Unlock()
		if lost > warnedOf && (last || time.Since(warnedAt) >= time.Minute) {
			r.client.logger().Warn("a Rasputin recorder has lost values", "lost", lost, "error", cause)
			warnedOf, warnedAt = lost, time.Now()
		}
	}
}

// send is a goroutine that lasts while there are cells.
func (r *Recorder) send() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.cells) > 0 && r.lifetime.Err() == nil {
		count := 0
		for size := 0; count < min(len(r.cells), requestCellsMax) && size < requestCellBytesMax; {
			size, count = size+len(r.cells[count].encoded), count+1
		}
		cells := slices.Clone(r.cells[:count])
		r.mu.Unlock()
		refusals, again, err := r.record(cells)
		if again {
			r.client.sleep(r.lifetime, time.Second)
		}
		r.mu.Lock()
		if again {
			r.stall = err
			continue
		}
		for _, refusal := range refusals {
			cause := newError(codes.FailedPrecondition, ReasonFailedPrecondition, "%s", refusal.Message)
			for _, place := range refusal.Cells {
				if uint64(place) < uint64(count) {
					r.noteLoss(cells[place].values, cause)
				}
			}
		}
		r.settle(count, err)
	}
	r.sending = false
	r.progress.wake()
}

// record sends cells under one request id. With again, an outage has kept all of them from
// counting, so they may take a new id.
func (r *Recorder) record(cells []*waitingCell) (refusals []*tsv1.Refusal, again bool, err error) {
	c := r.client
	request := &tsv1.RecordRequest{Collection: r.collection, RequestId: c.ids.begin(1, time.Now())}
	defer c.ids.end(request.RequestId)
	for i, cell := range cells {
		request.Cells = append(request.Cells, &tsv1.Cell{})
		if err := proto.Unmarshal(cell.encoded, request.Cells[i]); err != nil {
			return nil, false, invalid("a cell cannot be decoded: %v", err)
		}
	}
	p := plan{timeout: recordTimeout, attemptTimeout: c.config.AttemptTimeout, write: true,
		outlastsOverload: true}
	var response tsv1.RecordResponse
	err = c.call(r.lifetime, p, tsv1.TimeseriesService_Record_FullMethodName, request, &response)
	var e *Error
	again = errors.As(err, &e) && !e.OutcomeUnknown && (e.Code == codes.Unavailable ||
		e.Code == codes.DeadlineExceeded || e.Reason == ReasonOverloaded || e.Reason == ReasonConflict)
	return response.Refusals, again, err
}
