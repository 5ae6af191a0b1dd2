// This file numbers the writes of a client or a pipeline [L-3].

package rasputin

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"time"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// The cluster remembers so many numbers of a client.
const numbersRemembered = 1024

// requestIDs is safe for concurrent use, and its zero value is ready.
type requestIDs struct {
	mu       sync.Mutex
	clientID uint64
	next     uint64
	lowest   uint64                  // It is the lowest open number, or else equals next.
	open     [numbersRemembered]bool // It marks the first number of each open write.
}

// begin takes so many numbers, and draws a new client id if they would reach too far.
func (r *requestIDs) begin(count int, now time.Time) *typev1.RequestId {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clientID == 0 || r.next+uint64(count)-r.lowest > numbersRemembered {
		r.clientID, r.next, r.lowest = randomClientID(), 1, 1
		clear(r.open[:])
	}
	id := &typev1.RequestId{ClientId: r.clientID, Sequence: r.next, AckedBelow: r.lowest,
		IssuedAtMs: uint64(now.UnixMilli())}
	r.open[r.next%numbersRemembered] = true
	r.next += uint64(count)
	return id
}

// end promises that the write will not be sent again.
func (r *requestIDs) end(id *typev1.RequestId) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id.ClientId != r.clientID {
		return
	}
	r.open[id.Sequence%numbersRemembered] = false
	for r.lowest < r.next && !r.open[r.lowest%numbersRemembered] {
		r.lowest++
	}
}

// room returns how many numbers can be taken without a new client id.
func (r *requestIDs) room() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return numbersRemembered - int(r.next-r.lowest)
}

func randomClientID() uint64 {
	for {
		var random [8]byte
		if _, err := rand.Read(random[:]); err != nil {
			panic("rasputin: the system has no source of random numbers: " + err.Error())
		}
		if id := binary.LittleEndian.Uint64(random[:]); id != 0 {
			return id
		}
	}
}
