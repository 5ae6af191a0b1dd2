// This file has the gRPC connection to one node, and remembers why it could not be made [L-1].

package rasputin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

// A channel is safe for concurrent use.
type channel struct {
	conn    *grpc.ClientConn
	ip      string // If it is set, it replaces the host when dialling, but not in TLS.
	made    time.Time
	tls     *tls.Config
	users   atomic.Int64 // Its endpoint counts as one of them until it has a newer channel.
	trouble atomic.Pointer[trouble]
	keptFor atomic.Int64 // Up to this age, a failed call does not replace it.
	lookout lookout
	cluster uint64 // Unless it is 0, each call carries it [L-18].
}

// trouble says why the latest connection was not made.
type trouble struct {
	err error
	// handshake says that one side has rejected the other, which waiting will not cure.
	handshake bool
}

// openChannel does not wait for the network.
func openChannel(address, ip string, config *tls.Config, extra []grpc.DialOption) (
	*channel, error) {
	ch := &channel{ip: ip, tls: config}
	return ch, ch.open(address, extra)
}

func (ch *channel) open(address string, extra []grpc.DialOption) error {
	ch.made = time.Now()
	ch.users.Store(1)
	ch.keptFor.Store(int64(connectionAgeMin))
	security := insecure.NewCredentials()
	if ch.tls != nil {
		security = observedTLS{credentials.NewTLS(ch.tls), ch}
	}
	// With passthrough, each dial looks the name up anew. The resolver of gRPC would keep an old
	// address for 30 s, and wait for TXT records.
	target := url.URL{Scheme: "passthrough", Path: "/" + address}
	var err error
	//lint:ignore SA1019 NewClient would not compile with a gRPC before 1.63.
	ch.conn, err = grpc.Dial(target.String(), append([]grpc.DialOption{
		grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(ch.dial),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithUserAgent("rasputin-go/" + LibraryVersion),
		// By default gRPC would wait for up to two minutes before it tries a node again.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
				MaxDelay: 500 * time.Millisecond},
			// In a burst, a handshake that began anew would lose its place in the node's line.
			MinConnectTimeout: 20 * time.Second,
		}),
		// Without pings, a connection to a machine that has vanished looks sound for 15 minutes.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: 10 * time.Second, Timeout: 10 * time.Second}),
		// Fixed windows bound what a stream reads ahead, and spare the pings that measure them.
		grpc.WithInitialWindowSize(4 << 20),
		grpc.WithInitialConnWindowSize(16 << 20),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{}),
			grpc.MaxCallRecvMsgSize(math.MaxInt32)),
	}, extra...)...)
	return err
}

func (ch *channel) dial(ctx context.Context, address string) (net.Conn, error) {
	if ch.ip != "" {
		_, port, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(ch.ip, port)
	}
	conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", address)
	if err != nil {
		ch.trouble.Store(&trouble{err: err})
	}
	return conn, err
}

// await returns nil once the connection is established. It does not wait for one that has failed,
// which gRPC goes on trying by itself.
func (ch *channel) await(ctx context.Context, limit time.Duration) *trouble {
	state := ch.conn.GetState()
	if state != connectivity.Ready {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		defer ch.noteWait(time.Now())
		for state == connectivity.Idle || state == connectivity.Connecting {
			ch.conn.Connect() // A channel that has lost its connection or was unused is idle.
			if !ch.conn.WaitForStateChange(ctx, state) {
				return &trouble{err: errors.New("no connection was made in time")}
			}
			state = ch.conn.GetState()
		}
	}
	known := ch.trouble.Load()
	switch {
	case state == connectivity.Ready:
		if known != nil {
			ch.trouble.CompareAndSwap(known, nil)
		}
		return nil
	case known != nil:
		return known
	}
	return &trouble{err: errors.New("the connection ended before the node had answered; " +
		"check that this is a client port, and whether it needs TLS")}
}

// noteWait keeps a connection the longer, the longer a call has waited for it. In a burst of
// handshakes, replacing it would slow down the others, whose calls would then time out too.
func (ch *channel) noteWait(began time.Time) {
	age := time.Since(ch.made) + min(keptPerWait*time.Since(began), keptTimeMax)
	ch.keptFor.Store(max(ch.keptFor.Load(), int64(age)))
}

func (ch *channel) isKept() bool { return int64(time.Since(ch.made)) < ch.keptFor.Load() }

func (ch *channel) release() {
	if ch.users.Add(-1) == 0 {
		ch.conn.Close()
	}
}

// observedTLS notes failed handshakes, which gRPC reports only as text in the error of a call.
type observedTLS struct {
	credentials.TransportCredentials
	channel *channel
}

func (o observedTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (
	net.Conn, credentials.AuthInfo, error) {
	conn, info, err := o.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		o.channel.noteHandshake(err)
		return nil, nil, err
	}
	return &observedConn{Conn: conn, channel: o.channel}, info, nil
}

func (o observedTLS) Clone() credentials.TransportCredentials {
	return observedTLS{o.TransportCredentials.Clone(), o.channel}
}

// observedConn exists because in TLS 1.3 only the first read shows that a node rejects the client.
type observedConn struct {
	net.Conn
	channel  *channel
	answered bool
}

func (o *observedConn) Read(buffer []byte) (int, error) {
	n, err := o.Conn.Read(buffer)
	if !o.answered && err != nil && !errors.Is(err, net.ErrClosed) {
		o.channel.noteHandshake(err)
	}
	o.answered = true
	return n, err
}

// noteHandshake tells a rejection from a broken connection, as that to a node which is restarting.
func (ch *channel) noteHandshake(err error) {
	var network *net.OpError
	broken := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, &network) && (network.Op == "read" || network.Op == "write")
	ch.trouble.Store(&trouble{
		err: errors.New("the TLS handshake failed: " + err.Error()), handshake: !broken})
}
