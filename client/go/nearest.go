// This file moves a client that makes stale reads to its nearest endpoint [L-25].

package rasputin

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"
)

const (
	searchInterval     = 30 * time.Second
	nearMargin         = time.Millisecond
	healthCheck        = "/grpc.health.v1.Health/Check"
	healthChecks       = 3
	healthCheckTimeout = 2 * time.Second
)

// seekNearest begins a search in the background if one is due.
func (c *Client) seekNearest(now time.Time) {
	if present, others := c.endpoints.dueForSearch(now); len(others) > 0 {
		_ = c.spawn(func() { c.searchNearest(present, others) }) // A closed client needs none.
	}
}

func (c *Client) searchNearest(present *endpoint, others []*endpoint) {
	least, serves := c.roundTrip(present)
	for _, i := range rand.Perm(len(others)) {
		if !serves || least <= nearMargin {
			return
		}
		if took, ok := c.roundTrip(others[i]); ok && 2*took+nearMargin < least {
			least = took
			c.endpoints.moveTo(others[i])
		}
	}
}

// roundTrip returns false unless the node says that it serves.
func (c *Client) roundTrip(node *endpoint) (time.Duration, bool) {
	l, known := c.endpoints.acquireKnown(node, c.credentials.get(time.Now()))
	if !known {
		return 0, false
	}
	defer l.release()
	least := healthCheckTimeout
	request := &payload{Message: &grpc_health_v1.HealthCheckRequest{}}
	for range healthChecks {
		var answer grpc_health_v1.HealthCheckResponse
		ctx, cancel := context.WithTimeout(c.lifetime, healthCheckTimeout)
		began := time.Now()
		f := l.invoke(ctx, healthCheck, request, &answer)
		cancel()
		if f != nil || answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
			return 0, false
		}
		least = min(least, time.Since(began))
	}
	return least, true
}

// dueForSearch returns no endpoints unless the caller is to compare them now.
func (e *endpoints) dueForSearch(now time.Time) (present *endpoint, others []*endpoint) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Before(e.searchDue) {
		return nil, nil
	}
	e.searchDue = now.Add(searchInterval)
	return e.all[e.current], slices.Concat(e.all[:e.current], e.all[e.current+1:])
}

// acquireKnown fails for an address that its name has lost, whose channel nobody would close.
func (e *endpoints) acquireKnown(node *endpoint, credentials *credentialSet) (link, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Contains(e.all, node) {
		return link{}, false
	}
	l, err := e.acquireAt(node, shortCalls, credentials)
	return l, err == nil
}

func (e *endpoints) moveTo(node *endpoint) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if i := slices.Index(e.all, node); i >= 0 {
		e.current = i
		e.turn++
	}
}
