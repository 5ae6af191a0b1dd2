// This file chooses the node that calls go to, and owns the channels [L-1].

package rasputin

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	defaultPort    = "8880"
	avoidTime      = 10 * time.Second
	connectTimeMax = time.Second
)

// A lane is one of the connections to a node. A node takes 1,024 calls on a connection, so calls
// that wait for changes have their own, and cannot keep the others out.
type lane uint8

const (
	shortCalls lane = iota
	waitingCalls
	laneCount
)

type endpoint struct {
	address      string
	channels     [laneCount]*channel
	avoidedUntil time.Time
}

// endpoints is safe for concurrent use.
type endpoints struct {
	mu      sync.Mutex
	all     []endpoint
	current int
	turn    uint64     // It counts how often the client has moved on.
	retired []*channel // They have former certificates, and serve the calls that began with them.
	closed  bool
}

// A link is the use of a channel by one attempt or stream. It must be released.
type link struct {
	*channel
	credentials *credentialSet
	turn        uint64
}

func newEndpoints(typed []string) (*endpoints, error) {
	if len(typed) == 0 {
		return nil, invalid("the client needs at least one endpoint, such as 127.0.0.1:8880")
	}
	e := &endpoints{}
	for _, text := range typed {
		address, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(e.all, func(n endpoint) bool { return n.address == address }) {
			e.all = append(e.all, endpoint{address: address})
		}
	}
	e.current = rand.N(len(e.all))
	return e, nil
}

func parseEndpoint(typed string) (string, error) {
	address := strings.TrimSpace(typed)
	if !strings.Contains(address, ":") || strings.HasSuffix(address, "]") {
		address += ":" + defaultPort
	}
	host, port, err := net.SplitHostPort(address)
	if err == nil && address[0] == '[' {
		_, err = netip.ParseAddr(host)
	}
	number, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || portErr != nil || number == 0 || host == "" ||
		strings.ContainsAny(host, " \t\r\n,/@?#") {
		return "", invalid("the endpoint %q is not one host:port, such as node1:8880 or [::1]:8880",
			typed)
	}
	return address, nil
}

// connect returns an established connection to the current endpoint, or else moves on.
func (e *endpoints) connect(ctx context.Context, lane lane, credentials *credentialSet,
	limit time.Duration) (link, *failure) {
	l, address, err := e.acquire(lane, credentials)
	if err != nil {
		return link{}, &failure{err: err}
	}
	cause := l.await(ctx, min(limit, connectTimeMax))
	if cause == nil {
		return l, nil
	}
	l.release()
	if ctx.Err() != context.Canceled {
		e.moveOn(l.turn)
	}
	f := &failure{verdict: verdict{repeat: repeatAlways}}
	f.err = e.unreachable(address + ": " + cause.err.Error())
	f.hopeless = cause.handshake && e.allHandshakesFail(lane, credentials)
	return link{}, f
}

func (e *endpoints) acquire(lane lane, credentials *credentialSet) (link, string, *Error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return link{}, "", closedError("client")
	}
	node := &e.all[e.current]
	if former := node.channels[lane]; former == nil || former.tls != credentials.tls {
		fresh, err := openChannel(node.address, credentials.tls)
		if err != nil {
			return link{}, "", e.unreachable(err.Error())
		}
		node.channels[lane] = fresh
		if former != nil {
			former.release()
			e.retired = slices.DeleteFunc(append(e.retired, former),
				func(ch *channel) bool { return ch.users.Load() == 0 })
		}
	}
	node.channels[lane].users.Add(1)
	return link{node.channels[lane], credentials, e.turn}, node.address, nil
}

// moveOn leaves the endpoint that was current at that turn. Calls that fail together move on once.
func (e *endpoints) moveOn(turn uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if turn != e.turn {
		return
	}
	e.turn++
	now, left := time.Now(), e.current
	e.all[left].avoidedUntil = now.Add(avoidTime)
	// If all are avoided, the one that was left first gets its turn.
	for step := 1; step < len(e.all); step++ {
		next := (left + step) % len(e.all)
		until := e.all[next].avoidedUntil
		if step == 1 || until.Before(e.all[e.current].avoidedUntil) || !until.After(now) {
			e.current = next
		}
		if !until.After(now) {
			return
		}
	}
}

func (e *endpoints) allHandshakesFail(lane lane, credentials *credentialSet) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.all {
		ch := e.all[i].channels[lane]
		if ch == nil || ch.tls != credentials.tls {
			return false
		}
		if cause := ch.trouble.Load(); cause == nil || !cause.handshake {
			return false
		}
	}
	return true
}

func (e *endpoints) unreachable(cause string) *Error {
	addresses := make([]string, len(e.all))
	for i := range e.all {
		addresses[i] = e.all[i].address
	}
	return newError(codes.Unavailable, ReasonStoreUnreachable,
		"no node could be reached at %s; the last cause: %s", strings.Join(addresses, ", "), cause)
}

// close ends all connections, and with them their calls.
func (e *endpoints) close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	channels := e.retired
	for i := range e.all {
		channels = append(channels, e.all[i].channels[:]...)
	}
	for _, ch := range channels {
		if ch != nil {
			ch.conn.Close()
		}
	}
}
