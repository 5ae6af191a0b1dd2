// This file tells the program's log of repeats and outages [L-23].

package rasputin

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	firstWarningAfter = 3 * time.Second
	warningInterval   = 30 * time.Second
)

// An outage lasts from a failed attempt to the next answer. It is safe for concurrent use.
type outage struct {
	begun atomic.Bool // It spares the calls of a healthy client the mutex.

	mu                      sync.Mutex
	since, latest, warnedAt time.Time
	reported                bool
}

// fail notes the failure of a call that has failed since callSince. If a warning is due, it returns
// for how long calls have failed, and otherwise 0.
func (o *outage) fail(now, callSince time.Time) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.begun.Swap(true) || !o.reported && now.Sub(o.latest) > warningInterval {
		o.since = now
	}
	o.latest = now
	again := now.Sub(o.warnedAt) >= warningInterval
	switch {
	case now.Sub(o.since) >= firstWarningAfter && (again || !o.reported):
		o.warnedAt, o.reported = now, true
		return now.Sub(o.since)
	case now.Sub(callSince) >= firstWarningAfter && again: // Other ranges may well answer.
		o.warnedAt = now
		return now.Sub(callSince)
	}
	return 0
}

// end reports whether there was an outage of which the log has heard.
func (o *outage) end() (reported bool) {
	if !o.begun.Load() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.begun.Store(false)
	reported, o.reported = o.reported, false
	return reported
}

func (c *Client) logger() *slog.Logger { return cmp.Or(c.config.Logger, slog.Default()) }

func (c *Client) noteAnswer() {
	if c.outage.end() {
		c.logger().Info("Rasputin answers again", "endpoints", c.endpoints.String())
	}
}

// noteFailure keeps the time of the call's first failure in since.
func (c *Client) noteFailure(f *failure, since *time.Time) {
	if f.verdict == refused {
		c.noteAnswer()
		return
	}
	c.logger().Debug("an attempt to call Rasputin has failed", "cause", f.err)
	if f.err.Reason == ReasonConflict {
		c.noteAnswer()
		return
	}
	now := time.Now()
	if since.IsZero() {
		*since = now
	}
	if length := c.outage.fail(now, *since); length > 0 {
		c.logger().Warn("calls to Rasputin are failing; check the endpoints and the cluster",
			"for", length.Round(time.Second), "endpoints", c.endpoints.String(), "cause", f.err)
	}
}
