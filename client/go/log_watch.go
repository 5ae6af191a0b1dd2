// This file notes which deliveries only the program's own call may confirm [L-16].

package rasputin

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// claimKey finds a delivery by its position, which the program may have copied field by field.
type claimKey struct {
	collection, stream, group string
	partition                 int
	claim                     uint64
}

// positionWatch lasts while a delivery is in hand.
type positionWatch struct {
	key   claimKey
	since time.Time
	given atomic.Bool
}

// positionWatches maps a claimKey to its watch. Any client of the process may get the position.
var positionWatches sync.Map

func (p LogPosition) claimKey() claimKey {
	return claimKey{p.Collection, p.Stream, p.Group, p.partition(), p.Claim}
}

func (p LogPosition) watch() *positionWatch {
	watch := &positionWatch{key: p.claimKey(), since: time.Now()}
	positionWatches.Store(watch.key, watch)
	return watch
}

// end returns whether the position was given to a call.
func (w *positionWatch) end() bool {
	positionWatches.CompareAndDelete(w.key, w)
	return w.given.Load()
}

// noteGiven leaves it to the program's own call to move the group.
func (p LogPosition) noteGiven() {
	if watch, ok := positionWatches.Load(p.claimKey()); ok {
		watch.(*positionWatch).given.Store(true)
	}
}

// noteFailedTransaction takes the positions as given that an outage or a cancellation may have kept
// from it.
func noteFailedTransaction(ctx context.Context, began time.Time, err error) {
	var e *Error
	passes := errors.As(err, &e) && (e.Code == codes.Unavailable || e.Code == codes.Canceled ||
		e.Code == codes.DeadlineExceeded || e.Reason == ReasonOverloaded || e.Reason == ReasonConflict)
	if !passes && ctx.Err() == nil {
		return
	}
	positionWatches.Range(func(_, value any) bool {
		if watch := value.(*positionWatch); !watch.since.After(began) {
			watch.given.Store(true)
		}
		return true
	})
}
