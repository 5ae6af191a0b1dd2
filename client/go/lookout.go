// This file notices a node that has frozen or vanished, long before an attempt times out [L-35].

package rasputin

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
)

const (
	quietTimeMin = 500 * time.Millisecond
	lastChance   = 50 * time.Millisecond
	// On a slow network, a health check would wait behind a larger request.
	watchedBytesMax = 64 << 10
	standbysMax     = 5
)

// A lookout is the state of one channel's watched calls.
type lookout struct {
	calls atomic.Int64
	// These streams and large requests are under way. They explain any silence.
	transfers atomic.Int64
	// At this age of the channel it last had an answer, or got a call while it had none.
	quietSince atomic.Int64
	runs       atomic.Bool
}

func (ch *channel) endQuiet() { ch.lookout.quietSince.Store(int64(time.Since(ch.made))) }

// noteStream counts a transfer until ctx ends.
func (ch *channel) noteStream(ctx context.Context) {
	ch.lookout.transfers.Add(1)
	context.AfterFunc(ctx, func() { ch.lookout.transfers.Add(-1) })
}

// watchCall counts a call, which the caller must take off again. One goroutine serves all calls of
// the channel, so that they need no timers.
func (c *Client) watchCall(l link) {
	if l.lookout.calls.Add(1) == 1 {
		l.endQuiet()
	}
	if l.lookout.runs.CompareAndSwap(false, true) {
		_ = c.spawn(func() { c.keepLookout(l) }) // A closed client ends its calls anyway.
	}
}

func (c *Client) keepLookout(l link) {
	patience := max(c.config.AttemptTimeout/6, quietTimeMin)
	for c.lifetime.Err() == nil {
		since := l.lookout.quietSince.Load()
		c.sleep(c.lifetime, time.Duration(since)+patience-time.Since(l.made))
		quiet := func() bool {
			return l.lookout.quietSince.Load() == since && l.lookout.transfers.Load() == 0
		}
		if l.lookout.calls.Load() > 0 && quiet() {
			c.examine(l, patience, quiet)
		}
		l.lookout.quietSince.CompareAndSwap(since, int64(time.Since(l.made)))
		l.lookout.runs.Store(false)
		if l.lookout.calls.Load() == 0 || !l.lookout.runs.CompareAndSwap(false, true) {
			return
		}
	}
}

// examine leaves the node if it is silent while another one answers. Without that standby, the
// cause may be this process, its network, or a load on all nodes.
func (c *Client) examine(l link, patience time.Duration, quiet func() bool) {
	silent := func(limit time.Duration) bool {
		return c.ping(l, limit) == codes.DeadlineExceeded && quiet()
	}
	others := c.endpoints.standbysFor(l.node)
	if len(others) == 0 || l.isKept() {
		return
	}
	ctx, cancel := context.WithCancel(c.lifetime)
	defer cancel()
	_ = c.spawn(func() { c.connectAfresh(ctx, l, patience) })
	if !silent(patience) {
		return
	}
	standby, took := c.firstToAnswer(ctx, others, patience)
	if standby != nil && silent(took+lastChance) {
		for _, ch := range c.endpoints.abandon(l, standby) {
			ch.conn.Close()
		}
	}
}

// firstToAnswer asks one endpoint after another, without waiting for the former ones, because any
// may be a further address of the silent node. It also returns the time that the answers took.
func (c *Client) firstToAnswer(ctx context.Context, others []*endpoint, patience time.Duration) (
	*endpoint, time.Duration) {
	type testimony struct {
		node *endpoint
		took time.Duration
	}
	ctx, cancel := context.WithTimeout(ctx, 3*patience)
	defer cancel()
	answered := make(chan testimony, len(others))
	for i, node := range others {
		_ = c.spawn(func() {
			c.sleep(ctx, time.Duration(i)*patience/standbysMax)
			if began := time.Now(); ctx.Err() == nil && c.answersTwice(ctx, node, patience) {
				answered <- testimony{node, time.Since(began)}
			}
		})
	}
	select {
	case first := <-answered:
		return first.node, first.took
	case <-ctx.Done():
		return nil, 0
	}
}

// answersTwice sends two checks, so that a fresh connection has had time for four round trips.
func (c *Client) answersTwice(ctx context.Context, node *endpoint, patience time.Duration) bool {
	other, known := c.endpoints.acquireKnown(node, c.credentials.get(time.Now()))
	if !known {
		return false
	}
	defer other.release()
	answers := func() bool { return c.ping(other, patience) == codes.OK }
	if other.await(ctx, patience) != nil || !answers() {
		return false
	}
	return answers()
}

// connectAfresh ends the quiet if the node takes a new connection. The checks on the old one may
// wait behind a large response, which no request foretells.
func (c *Client) connectAfresh(ctx context.Context, l link, patience time.Duration) {
	if c.sleep(ctx, patience/2); ctx.Err() != nil {
		return
	}
	fresh, err := openChannel(l.node.address, l.ip, l.tls, c.endpoints.dialOptions)
	if err != nil {
		return
	}
	defer fresh.release()
	if fresh.await(ctx, c.config.AttemptTimeout) == nil {
		l.endQuiet()
	}
}

func (c *Client) ping(l link, limit time.Duration) codes.Code {
	ctx, cancel := context.WithTimeout(c.lifetime, limit)
	defer cancel()
	request := &payload{Message: &grpc_health_v1.HealthCheckRequest{}}
	if f := l.invoke(ctx, healthCheck, request, &grpc_health_v1.HealthCheckResponse{}); f != nil {
		return f.err.Code
	}
	return codes.OK
}

// standbysFor returns the next few endpoints that are neither this one nor avoided.
func (e *endpoints) standbysFor(suspect *endpoint) []*endpoint {
	e.mu.Lock()
	defer e.mu.Unlock()
	others := slices.DeleteFunc(slices.Concat(e.all[e.current:], e.all[:e.current]),
		func(node *endpoint) bool {
			return node.String() == suspect.String() || time.Now().Before(node.avoidedUntil)
		})
	return others[:min(len(others), standbysMax)]
}

// abandon avoids the link's node as an endpoint and as a leader. It returns its channels for short
// calls, which the caller must close so that those are repeated. Channels with transfers stay.
func (e *endpoints) abandon(l link, standby *endpoint) []*channel {
	e.moveTo(standby)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lookUp()
	channels := []*channel{l.channel}
	for _, node := range slices.AppendSeq(slices.Clone(e.all), maps.Values(e.leaders)) {
		if node.String() == l.node.String() {
			node.avoidedUntil = time.Now().Add(avoidTime)
			own := node.channels[shortCalls]
			if len(own) > 0 && own[0].lookout.transfers.Load() == 0 {
				channels, node.channels[shortCalls] = append(channels, own...), nil
			}
		}
	}
	return channels
}
