// This file chooses the node that calls go to, and owns the channels [L-1].

package rasputin

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
)

const (
	defaultPort    = "8880"
	avoidTime      = 10 * time.Second
	connectTimeMax = time.Second
	// A connection on which a call fails is replaced unless it is younger than this, or was
	// slow to make.
	connectionAgeMin = time.Second
	keptPerWait      = 10
	keptTimeMax      = 10 * time.Second
	waitingCallsMax  = 500
)

// A lane is a kind of connection to a node. A node takes 1,024 calls on a connection, so calls that
// wait for changes have their own, as many as they need, and cannot keep the others out [L-12].
type lane uint8

const (
	shortCalls lane = iota
	waitingCalls
	laneCount
)

type endpoint struct {
	address      string
	ip           string // It is set if the name in the address has several.
	channels     [laneCount][]*channel
	avoidedUntil time.Time
	answer
}

func (node *endpoint) String() string {
	if node.ip == "" {
		return node.address
	}
	return node.address + " (" + node.ip + ")"
}

// endpoints is safe for concurrent use.
type endpoints struct {
	dialOptions []grpc.DialOption

	mu      sync.Mutex
	names   []*name
	all     []*endpoint
	leaders map[string]*endpoint // They were found by lookups, and have at most one channel.
	current int
	turn    uint64     // It counts how often the client has moved on.
	retired []*channel // They were replaced, and serve the calls that began with them.
	closed  bool

	roll rollCall

	searchDue time.Time // No search for the nearest endpoint begins before this.

	connectedTurn atomic.Uint64 // It is the latest turn that has found a connection.

	lifetime  context.Context
	endLife   context.CancelFunc
	lookups   sync.WaitGroup
	firstUse  sync.Once
	settled   context.Context // It ends with the first lookups.
	settle    context.CancelFunc
	settledBy time.Time
}

// A link is the use of a channel by one attempt or stream. It must be released.
type link struct {
	*channel
	node        *endpoint
	credentials *credentialSet
	turn        uint64
	direct      bool // The node is a leader, and not one of the endpoints.
}

func newEndpoints(typed []string) (*endpoints, error) {
	if len(typed) == 0 {
		return nil, invalid("the client needs at least one endpoint, such as 127.0.0.1:8880")
	}
	e := &endpoints{leaders: map[string]*endpoint{}}
	for _, text := range typed {
		address, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(e.all, func(n *endpoint) bool { return n.address == address }) {
			e.names = append(e.names, &name{address: address})
			e.all = append(e.all, &endpoint{address: address})
		}
	}
	e.current = rand.N(len(e.all))
	e.lifetime, e.endLife = context.WithCancel(context.Background())
	e.settled, e.settle = context.WithCancel(e.lifetime)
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
	e.awaitNames(ctx, limit)
	began := time.Now()
	l, err := e.acquire(lane, credentials)
	if err != nil {
		return link{}, &failure{err: err}
	}
	cause := l.await(ctx, min(limit, connectTimeMax))
	if cause == nil {
		e.stopDialling(l.turn)
		if f := e.admit(ctx, l, limit-time.Since(began)); f != nil {
			if f.moveOn && ctx.Err() != context.Canceled {
				e.leave(l)
			}
			l.release()
			return link{}, f
		}
		return l, nil
	}
	l.release()
	if ctx.Err() != context.Canceled {
		e.moveOn(l.turn)
	}
	f := &failure{verdict: verdict{repeat: repeatAlways}}
	f.err = e.unreachable(l.node.String() + ": " + cause.err.Error())
	f.hopeless = cause.handshake && e.allHandshakesFail(lane, credentials)
	return link{}, f
}

// stopDialling gives up the connections that are still being made to the other endpoints, once the
// current one has answered. After a restart, each client would otherwise greet every node.
func (e *endpoints) stopDialling(turn uint64) {
	if e.connectedTurn.Load() == turn {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if turn != e.turn || e.closed {
		return
	}
	e.connectedTurn.Store(turn)
	for i, node := range e.all {
		for _, channels := range node.channels {
			for _, ch := range slices.Clone(channels) {
				if i != e.current && ch.conn.GetState() != connectivity.Ready {
					e.retire(node, ch)
				}
			}
		}
	}
}

func (e *endpoints) acquire(lane lane, credentials *credentialSet) (link, *Error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.acquireAt(e.all[e.current], lane, credentials)
}

// acquireAt does the same for any endpoint. The caller holds the mutex.
func (e *endpoints) acquireAt(node *endpoint, lane lane, credentials *credentialSet) (
	link, *Error) {
	if e.closed {
		return link{}, closedError("client")
	}
	for len(node.channels[lane]) > 0 && node.channels[lane][0].tls != credentials.tls {
		e.retire(node, node.channels[lane][0])
	}
	chosen := slices.IndexFunc(node.channels[lane], func(ch *channel) bool {
		return lane == shortCalls || ch.users.Load() <= waitingCallsMax
	})
	if chosen < 0 {
		fresh, err := openChannel(node.address, node.ip, credentials.tls, e.dialOptions)
		if err != nil {
			return link{}, e.unreachable(err.Error())
		}
		chosen, node.channels[lane] = len(node.channels[lane]), append(node.channels[lane], fresh)
	}
	ch := node.channels[lane][chosen]
	ch.users.Add(1)
	return link{channel: ch, node: node, credentials: credentials, turn: e.turn}, nil
}

// retire gives a channel no further calls, unless that has happened. The caller holds the mutex.
func (e *endpoints) retire(node *endpoint, former *channel) {
	for lane, channels := range node.channels {
		if i := slices.Index(channels, former); i >= 0 {
			node.channels[lane] = slices.Delete(channels, i, i+1)
			former.release()
			e.retired = slices.DeleteFunc(append(e.retired, former),
				func(ch *channel) bool { return ch.users.Load() == 0 })
		}
	}
}

// leave moves on after a call has failed on this link. A balancer may lead the next connection to
// another node, so later calls get a new one.
func (e *endpoints) leave(l link) {
	if l.direct {
		e.avoidLeader(l)
		return
	}
	e.moveOn(l.turn)
	if !l.isKept() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.retire(l.node, l.channel)
	}
}

// count returns the number of endpoints, with each address of a name.
func (e *endpoints) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.all)
}

// moveOn leaves the endpoint that was current at that turn. Calls that fail together move on once.
func (e *endpoints) moveOn(turn uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if turn != e.turn {
		return
	}
	e.turn++
	e.lookUp()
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

// allHandshakesFail needs one failed handshake for each name, and no connection at any address. A
// node often listens at only one address of its name.
func (e *endpoints) allHandshakesFail(lane lane, credentials *credentialSet) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	refused := map[string]bool{}
	for _, node := range e.all {
		if len(node.channels[lane]) == 0 || node.channels[lane][0].tls != credentials.tls {
			return false
		}
		cause := node.channels[lane][0].trouble.Load()
		if cause == nil {
			return false
		}
		if cause.handshake {
			refused[node.address] = true
		}
	}
	return len(refused) == len(e.names)
}

// String lists the addresses that the user has named.
func (e *endpoints) String() string {
	addresses := make([]string, len(e.names))
	for i, n := range e.names {
		addresses[i] = n.address
	}
	return strings.Join(addresses, ", ")
}

func (e *endpoints) unreachable(cause string) *Error {
	err := newError(codes.Unavailable, ReasonStoreUnreachable,
		"no node could be reached at %s; the last cause: %s", e, cause)
	err.unreached = true
	return err
}

// close ends all lookups and connections, and with them their calls.
func (e *endpoints) close() {
	e.endLife()
	defer e.lookups.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	channels := e.retired
	for _, node := range slices.AppendSeq(slices.Clone(e.all), maps.Values(e.leaders)) {
		channels = append(channels, slices.Concat(node.channels[:]...)...)
	}
	for _, ch := range channels {
		ch.conn.Close()
	}
}
