// One history: a few clients at the same keys for a short time, and what they were answered.
package main

import (
	"context"
	"fmt"
	"math"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	kvv1 "rasputin.test/porcupine/stubs/rasputin/kv/v1"
)

const (
	clientsPerHistory   = 4
	operationsPerClient = 40
	// Each may have taken effect at any later moment, or never: more would make the search endless.
	unknownMax = 6
)

// begin is what all times are counted from; its clock never steps.
var begin = time.Now()

func clock() int64 { return int64(time.Since(begin)) }

type history struct {
	layout     layout
	servers    *cluster
	last       atomic.Int32 // The number of the newest value.
	mutex      sync.Mutex   // Of what follows.
	operations []porcupine.Operation
	unknown    int      // Of the operations.
	wrong      []string // Answers that no state of the keys explains.
}

func (h *history) record(client int, from int64, in input, out output) {
	until := clock()
	if out.unknown {
		until = math.MaxInt64
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if out.unknown {
		h.unknown++
	}
	h.operations = append(h.operations,
		porcupine.Operation{ClientId: client, Input: in, Call: from, Output: out, Return: until})
}

func (h *history) complain(format string, arguments ...interface{}) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.wrong = append(h.wrong, fmt.Sprintf(format, arguments...))
}

func (h *history) hasEnough() bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return h.unknown >= unknownMax
}

// run lets all clients do their share and returns when they have, or soon after the context's end.
func (h *history) run(until context.Context, seed int64) {
	var running sync.WaitGroup
	for number := 0; number < clientsPerHistory; number++ {
		one := &client{history: h, number: number,
			random: rand.New(rand.NewSource(seed*clientsPerHistory + int64(number)))}
		one.id = one.random.Uint64() | 1
		running.Add(1)
		go func() {
			defer running.Done()
			for i := 0; i < operationsPerClient && until.Err() == nil && !h.hasEnough(); i++ {
				one.act()
			}
		}()
	}
	running.Wait()
}

// clean removes the history's keys, so that later scans of the slot pass few rows.
func (h *history) clean() {
	request := &kvv1.BatchRequest{}
	for place := 0; place < placesPerHistory; place++ {
		request.Operations = append(request.Operations,
			mutation{input: input{kind: operationDelete, place: place}}.inBatch(h.layout))
	}
	deadline, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	// Rows that are left cost a little time; nobody looks at them.
	_, _ = kvv1.NewKvServiceClient(h.servers.connections[0]).Batch(deadline, request)
}
