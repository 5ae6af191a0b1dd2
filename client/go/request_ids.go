// This file numbers the writes of a client or a pipeline [L-3].

package rasputin

import (
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// The cluster remembers this many numbers of a client.
const numbersRemembered = 1024

// After a longer pause between two writes, the process may be a clone of a memory snapshot.
const writePauseMaxMs = 5000

// An idWindow is one client id with its numbers.
type idWindow struct {
	clientID uint64
	next     uint64
	lowest   uint64                  // It is the lowest open number, or else equals next.
	open     [numbersRemembered]bool // It marks the first number of each open write.
}

func (w *idWindow) room() int { return numbersRemembered - int(w.next-w.lowest) }

// requestIDs is safe for concurrent use, and its zero value is ready.
type requestIDs struct {
	mu      sync.Mutex
	windows []*idWindow
	lastMs  int64 // The last write began then, by the wall clock.
}

// begin takes this many numbers of the first client id with room, and draws one if none has any.
// After a pause, it drops all ids. Open writes keep theirs in their requests.
func (r *requestIDs) begin(count int, now time.Time) *typev1.RequestId {
	r.mu.Lock()
	defer r.mu.Unlock()
	nowMs := now.UnixMilli()
	if max(nowMs-r.lastMs, r.lastMs-nowMs) > writePauseMaxMs {
		r.windows = nil
	}
	r.lastMs = nowMs
	i := slices.IndexFunc(r.windows, func(w *idWindow) bool { return w.room() >= count })
	if i < 0 {
		i = len(r.windows)
		r.windows = append(r.windows, &idWindow{clientID: randomClientID(), next: 1, lowest: 1})
	}
	w := r.windows[i]
	id := &typev1.RequestId{ClientId: w.clientID, Sequence: w.next, AckedBelow: w.lowest,
		IssuedAtMs: uint64(nowMs)}
	w.open[w.next%numbersRemembered] = true
	w.next += uint64(count)
	return id
}

// end promises that the write will not be sent again.
func (r *requestIDs) end(id *typev1.RequestId) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.windows, func(w *idWindow) bool { return w.clientID == id.ClientId })
	if i < 0 {
		return
	}
	w := r.windows[i]
	w.open[id.Sequence%numbersRemembered] = false
	for w.lowest < w.next && !w.open[w.lowest%numbersRemembered] {
		w.lowest++
	}
}

// room returns how many numbers the first client id can still give.
func (r *requestIDs) room() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.windows) == 0 {
		return numbersRemembered
	}
	return r.windows[0].room()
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
