// This file looks the names of endpoints up, because each address of a name is an endpoint [L-1].

package rasputin

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	lookupInterval = time.Second
	// After this time, calls go ahead with the first address of a name that takes a connection.
	firstLookupWait = 500 * time.Millisecond
)

// A name is an endpoint as the user has given it. The mutex of the endpoints guards it.
type name struct {
	address    string
	lookedUpAt time.Time
	lookingUp  bool
}

// awaitNames begins the first lookups, and gives them a short time.
func (e *endpoints) awaitNames(ctx context.Context, limit time.Duration) {
	e.firstUse.Do(func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.settledBy = time.Now().Add(firstLookupWait)
		e.lookUp()
		e.noteSettled()
	})
	select {
	case <-e.settled.Done():
	default:
		ctx, cancel := context.WithTimeout(ctx, min(limit, time.Until(e.settledBy)))
		defer cancel()
		select {
		case <-e.settled.Done():
		case <-ctx.Done():
		}
	}
}

func (e *endpoints) noteSettled() {
	if !slices.ContainsFunc(e.names, func(n *name) bool { return n.lookingUp }) {
		e.settle()
	}
}

// lookUp begins the lookups that are due. The caller holds the mutex.
func (e *endpoints) lookUp() {
	for _, n := range e.names {
		host, _, _ := net.SplitHostPort(n.address)
		_, notAnIP := netip.ParseAddr(host)
		if notAnIP == nil || e.closed || n.lookingUp || time.Since(n.lookedUpAt) < lookupInterval {
			continue
		}
		n.lookingUp, n.lookedUpAt = true, time.Now()
		e.lookups.Add(1)
		go func() {
			defer e.lookups.Done()
			ips, err := net.DefaultResolver.LookupHost(e.lifetime, host)
			e.mu.Lock()
			defer e.mu.Unlock()
			n.lookingUp = false
			if err == nil && len(ips) > 0 && !e.closed {
				e.place(n.address, ips)
			}
			e.noteSettled()
		}()
	}
}

// place makes these the addresses of a name. The client stays with its endpoint if that remains.
func (e *endpoints) place(address string, ips []string) {
	slices.Sort(ips)
	if ips = slices.Compact(ips); len(ips) == 1 {
		ips = []string{""}
	}
	rand.Shuffle(len(ips), func(i, j int) { ips[i], ips[j] = ips[j], ips[i] })
	present := e.all[e.current]
	var all []*endpoint
	for _, node := range e.all {
		if known := slices.Index(ips, node.ip); node.address != address {
			all = append(all, node)
		} else if known >= 0 {
			all, ips = append(all, node), slices.Delete(ips, known, known+1)
		} else {
			for _, ch := range slices.Concat(node.channels[:]...) {
				e.retire(node, ch)
			}
		}
	}
	for _, ip := range ips {
		all = append(all, &endpoint{address: address, ip: ip})
	}
	e.all = all
	e.compare()
	if e.current = slices.Index(all, present); e.current < 0 {
		e.turn++
		for i, node := range all {
			if node.address == address &&
				(e.current < 0 || node.avoidedUntil.Before(all[e.current].avoidedUntil)) {
				e.current = i
			}
		}
	}
}
