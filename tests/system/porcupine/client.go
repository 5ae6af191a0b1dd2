// A client: one call after the other through ordinary stubs, to any node, recorded with its answer.
package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand"
	"strconv"
	"time"

	kvv1 "rasputin.test/porcupine/stubs/rasputin/kv/v1"
	typev1 "rasputin.test/porcupine/stubs/rasputin/type/v1"
)

const (
	attemptTimeout     = 3 * time.Second
	repetitionTimeout  = 15 * time.Second
	pauseAfterError    = 20 * time.Millisecond
	operationsPerBatch = 3
	paddingMax         = 40
)

// wrongAnswer is an answer that is wrong in itself, whatever the keys held.
type wrongAnswer string

func (w wrongAnswer) Error() string { return string(w) }

type client struct {
	history  *history
	number   int
	random   *rand.Rand
	id       uint64
	sequence uint64
	// What each place held when this client last saw it, for cas.
	seen [placesPerHistory]struct {
		number  value
		encoded []byte
	}
}

func (c *client) stub() kvv1.KvServiceClient {
	connections := c.history.servers.connections
	return kvv1.NewKvServiceClient(connections[c.random.Intn(len(connections))])
}

func (c *client) consistency() typev1.Consistency {
	return typev1.Consistency(c.random.Intn(len(typev1.Consistency_name)))
}

// encode gives the bytes of a value: its number, and some dots.
func (c *client) encode(number value) []byte {
	encoded := strconv.AppendInt(nil, int64(number), 10)
	return append(encoded, bytes.Repeat([]byte("."), c.random.Intn(paddingMax))...)
}

func decode(found bool, encoded []byte) (value, error) {
	if !found {
		return 0, nil
	}
	number, err := strconv.ParseInt(string(bytes.TrimRight(encoded, ".")), 10, 32)
	if err != nil || number <= 0 {
		return 0, wrongAnswer("a value that nobody wrote")
	}
	return value(number), nil
}

// act makes one call.
func (c *client) act() {
	var err error
	switch share := c.random.Intn(100); {
	case share < 35:
		err = c.scan()
	case share < 45:
		err = c.get()
	case share < 90:
		err = c.mutate(1)
	default:
		err = c.mutate(operationsPerBatch)
	}
	var wrong wrongAnswer
	if errors.As(err, &wrong) {
		c.history.complain("client %d: %s", c.number, wrong)
	} else if err != nil {
		time.Sleep(pauseAfterError)
	}
}

func (c *client) get() error {
	place := c.random.Intn(placesPerHistory)
	deadline, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	from := clock()
	response, err := c.stub().Get(deadline, &kvv1.GetRequest{
		Key: c.history.layout.key(place), Consistency: c.consistency()})
	if err != nil {
		return err
	}
	found, err := decode(response.Found, response.Value)
	if err != nil {
		return err
	}
	c.see(place, found, response.Value)
	c.history.record(c.number, from, input{kind: operationGet, place: place},
		output{found: found})
	return nil
}

func (c *client) see(place int, number value, encoded []byte) {
	c.seen[place].number, c.seen[place].encoded = number, encoded
}

// scan records each response as a read of all the keys that it covers. Its page may have been read
// at any time since the call began: servers read ahead.
func (c *client) scan() error {
	first := c.random.Intn(placesPerHistory)
	end := placesPerHistory
	if c.random.Intn(2) == 0 {
		first, end = 0, first+1
	}
	slot := c.history.layout.slot
	request := &kvv1.ScanRequest{Start: boundary(slot, first), End: boundary(slot, end),
		Consistency: c.consistency(), KeysOnly: c.random.Intn(10) == 0}
	if c.random.Intn(4) == 0 {
		request.PageRowsMax = uint32(1 + c.random.Intn(3))
	}
	if c.random.Intn(8) == 0 {
		request.Limit = uint64(1 + c.random.Intn(3))
	}
	deadline, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	from := clock()
	stream, err := c.stub().Scan(deadline, request)
	if err != nil {
		return err
	}
	start, more := request.Start, true
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			if !more {
				c.recordGap(from, start, request.End)
			}
			return nil
		}
		if err != nil {
			return err
		}
		more = response.More
		covered, end := covers(response, start, request.End)
		if bytes.Compare(covered, start) < 0 || bytes.Compare(end, request.End) > 0 {
			return wrongAnswer("a response of a scan covers more than it was asked for")
		}
		c.recordGap(from, start, covered)
		if err := c.recordPage(from, covered, end, request.KeysOnly, response); err != nil {
			return err
		}
		start = end
	}
}

// covers says which keys a response is one atomic read of: the first, and the one behind them. Old
// servers do not say it; theirs claimed to be that of all that they passed.
func covers(response *kvv1.ScanResponse, start, end []byte) ([]byte, []byte) {
	if covered := response.GetCovered(); covered != nil {
		if len(covered.End) > 0 {
			end = covered.End
		}
		return covered.Start, end
	}
	if response.More {
		end = response.ResumeKey
	}
	return start, end
}

// recordGap records what lies between two responses: it was read in between, at any time, and had no
// row.
func (c *client) recordGap(from int64, start, end []byte) {
	first, behind := c.history.layout.covered(start, end)
	for place := first; place < behind; place++ {
		c.history.record(c.number, from, input{kind: operationGet, place: place}, output{})
	}
}

func (c *client) recordPage(from int64, start, end []byte, keysOnly bool,
	response *kvv1.ScanResponse) error {
	if bytes.Compare(start, end) > 0 {
		return wrongAnswer("a scan goes on before the key that it began at")
	}
	in := input{kind: operationScan}
	in.first, in.end = c.history.layout.covered(start, end)
	var out output
	previous := []byte(nil)
	for _, row := range response.Rows {
		if bytes.Compare(row.Key, start) < 0 || bytes.Compare(row.Key, end) >= 0 ||
			bytes.Compare(previous, row.Key) >= 0 {
			return wrongAnswer("a row of a scan is out of order or bounds")
		}
		previous = row.Key
		place, ours := c.history.layout.placeOf(row.Key)
		if !ours {
			continue
		}
		out.rows[place] = present
		if !keysOnly {
			held, err := decode(true, row.Value)
			if err != nil {
				return err
			}
			out.rows[place] = held
		}
	}
	c.history.record(c.number, from, in, out)
	return nil
}

func (c *client) choose() mutation {
	one := mutation{input: input{place: c.random.Intn(placesPerHistory)}}
	switch share := c.random.Intn(10); {
	case share < 5:
		one.input.kind = operationSet
	case share < 8:
		one.input.kind = operationDelete
		return one
	default:
		one.input.kind = operationCas
		one.input.expected = c.seen[one.input.place].number
		if one.input.expected != 0 {
			one.expected = c.seen[one.input.place].encoded
		}
	}
	one.input.written = value(c.history.last.Add(1))
	one.written = c.encode(one.input.written)
	return one
}

// requestID makes a call safe to repeat; half of the calls have none.
func (c *client) requestID(operations int) *typev1.RequestId {
	if c.random.Intn(2) == 0 {
		return nil
	}
	id := &typev1.RequestId{ClientId: c.id, Sequence: c.sequence + 1, AckedBelow: c.sequence + 1,
		IssuedAtMs: uint64(time.Now().UnixMilli())}
	c.sequence += uint64(operations)
	return id
}

// mutate makes one request of so many operations, again if that is safe, and records what became
// of each.
func (c *client) mutate(operations int) error {
	var chosen []mutation
	for i := 0; i < operations; i++ {
		if operations > 1 && c.random.Intn(4) == 0 {
			place := c.random.Intn(placesPerHistory)
			chosen = append(chosen, mutation{input: input{kind: operationGet, place: place}})
		} else {
			chosen = append(chosen, c.choose())
		}
	}
	id := c.requestID(operations)
	from := clock()
	ends := time.Now().Add(repetitionTimeout)
	maybeExecuted := false
	for {
		results, err := c.attempt(chosen, id)
		became := judgeError(err)
		if became == answered {
			c.recordAll(from, chosen, results, maybeExecuted)
			return nil
		}
		var wrong wrongAnswer
		if errors.As(err, &wrong) {
			return err
		}
		maybeExecuted = maybeExecuted || became == outcomeUnknown
		if id == nil || time.Now().After(ends) {
			results = make([]result, len(chosen))
			for i := range results {
				results[i].became = became
			}
			c.recordAll(from, chosen, results, maybeExecuted)
			return err
		}
		time.Sleep(pauseAfterError)
	}
}

func (c *client) attempt(chosen []mutation, id *typev1.RequestId) ([]result, error) {
	deadline, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	if len(chosen) == 1 {
		one, err := chosen[0].send(deadline, c.stub(), c.history.layout, id)
		return []result{one}, err
	}
	request := &kvv1.BatchRequest{RequestId: id}
	for _, one := range chosen {
		request.Operations = append(request.Operations, one.inBatch(c.history.layout))
	}
	response, err := c.stub().Batch(deadline, request)
	if err != nil {
		return nil, err
	}
	if len(response.Results) != len(chosen) {
		return nil, wrongAnswer("a batch has not one result for each operation")
	}
	var results []result
	for _, one := range response.Results {
		read, err := ofBatch(one)
		if err != nil {
			return nil, err
		}
		results = append(results, read)
	}
	return results, nil
}

// recordAll records what took effect or may have. Of a request that was sent more than once "not
// executed" is said of the last attempt alone.
func (c *client) recordAll(from int64, chosen []mutation, results []result, maybeExecuted bool) {
	for i, one := range results {
		in := chosen[i].input
		if one.became == answered {
			c.history.record(c.number, from, in, one.output)
			c.learn(chosen[i], one)
		} else if in.kind != operationGet && (one.became == outcomeUnknown || maybeExecuted) {
			c.history.record(c.number, from, in, output{unknown: true})
		}
	}
}

func (c *client) learn(done mutation, came result) {
	place := done.input.place
	switch {
	case done.input.kind == operationDelete:
		c.see(place, 0, nil)
	case done.input.kind == operationGet || done.input.kind == operationCas && !came.output.success:
		c.see(place, came.output.found, came.held)
	default:
		c.see(place, done.input.written, done.written)
	}
}
