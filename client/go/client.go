// This file makes and closes a client.

package rasputin

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

// LibraryVersion is the version of this library.
const LibraryVersion = "0.5.0"

const (
	// A range knows a request id for ten minutes, so it recognises each repeat in this time [L-19].
	deliveryTimeout = 5 * time.Minute
	// Closing a client waits so long for its recorders.
	closingGrace = 5 * time.Second
)

var tagForm = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// Config says where the cluster is, and how to call it. Only Endpoints is required.
type Config struct {
	// Endpoints are the client addresses of some nodes, each as host:port. A host without a port
	// has 8880. An IPv6 address stands in brackets.
	Endpoints []string
	// Collection is used by calls on keys that name no other. The default is "default".
	Collection string
	// Timeout is the time of a call with all its attempts. The default is 10 s, but five minutes
	// for the batches of a producer, the operations of a pipeline and a transaction that has queued.
	Timeout time.Duration
	// AttemptTimeout is the time of one attempt. The default is 3 s.
	AttemptTimeout time.Duration
	// SilenceTimeout is the time after which a subscription or a reader of a log leaves a node that
	// says nothing. The default is 10 s.
	SilenceTimeout time.Duration
	// CertsDir switches TLS on. The folder holds ca.crt, and tls.crt with tls.key unless TokenFile
	// is set. The client notices when the files are renewed.
	CertsDir string
	// TokenFile is the path of a file that holds a token. It needs CertsDir.
	TokenFile string
	// DisableRouting sends all calls to the endpoints. By default, calls on single keys go straight
	// to the node that leads the key, if an endpoint is a node's own address and not a proxy's.
	DisableRouting bool
}

// ClientOptions are the further settings that [NewWithOptions] takes.
type ClientOptions struct {
	_ struct{} // Literals must name their fields, so that later versions can add some.

	// Tag names the program in `rasputin top` and among slow calls. It has at most 64 letters,
	// digits, dots, hyphens and underscores.
	Tag string
	// ForceRouting calls the leaders that can be reached, whatever the endpoints are.
	ForceRouting bool
	// Logger gets repeats at the debug level, and outages as warnings. The default is
	// [slog.Default]. Its handler must not call this client.
	Logger *slog.Logger
	// UnaryInterceptors see each attempt of a call with one response, and the first is the
	// outermost. They can read the request as a proto.Message, but cannot change it.
	UnaryInterceptors []grpc.UnaryClientInterceptor
	// StreamInterceptors do the same for streams, such as scans and pipelines.
	StreamInterceptors []grpc.StreamClientInterceptor
}

type clientSettings struct {
	Config
	ClientOptions
}

// Client calls a Rasputin cluster. It is safe for concurrent use, and a program needs only one.
type Client struct {
	config      clientSettings
	endpoints   *endpoints
	credentials *credentialFiles
	ids         requestIDs
	places      chan struct{} // It has an item for each commit that makes its first attempt.
	routes      routes
	appendTurn  atomic.Uint64 // It counts the appends that have taken the partitions in turn.
	partitions  sync.Map      // It maps the names of log collections to their partitionCount.
	recorders   sync.Map      // Its keys are the recorders that run.
	senders     sync.Map      // Its keys are the senders that Close must close.
	ownAddress  ownAddress
	outage      outage
	delivery    time.Duration // It is the timeout in producers and pipelines.

	lifetime   context.Context // It ends when the client is closed.
	endLife    context.CancelFunc
	closed     atomic.Bool
	spawning   sync.Mutex
	closing    bool // It needs the mutex above.
	goroutines sync.WaitGroup
}

// New makes a client. It reads the files of the credentials, but does not wait for the network, so
// it succeeds while the cluster is down.
func New(config Config) (*Client, error) { return NewWithOptions(config, ClientOptions{}) }

// NewWithOptions is [New] with a tag, a logger, interceptors or forced routing.
func NewWithOptions(config Config, options ClientOptions) (*Client, error) {
	if min(config.Timeout, config.AttemptTimeout, config.SilenceTimeout) < 0 {
		return nil, invalid("a timeout of the client is negative")
	}
	if config.DisableRouting && options.ForceRouting {
		return nil, invalid("set only one of DisableRouting and ForceRouting")
	}
	if options.Tag != "" && !tagForm.MatchString(options.Tag) {
		return nil, invalid("the tag must have 1 to 64 ASCII letters, digits, dots, hyphens and " +
			"underscores")
	}
	delivery := cmp.Or(config.Timeout, deliveryTimeout)
	config.Timeout = cmp.Or(config.Timeout, 10*time.Second)
	config.AttemptTimeout = cmp.Or(config.AttemptTimeout, 3*time.Second)
	config.SilenceTimeout = cmp.Or(config.SilenceTimeout, 10*time.Second)
	c := &Client{config: clientSettings{config, options}, delivery: delivery,
		places: make(chan struct{}, commitPlaces)}
	var err error
	if c.endpoints, err = newEndpoints(config.Endpoints); err != nil {
		return nil, err
	}
	c.credentials, err = openCredentials(config.CertsDir, config.TokenFile, options.Tag)
	if err != nil {
		return nil, err
	}
	c.config.Endpoints = nil
	c.endpoints.dialOptions = []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(slices.Clone(options.UnaryInterceptors)...),
		grpc.WithChainStreamInterceptor(slices.Clone(options.StreamInterceptors)...)}
	c.lifetime, c.endLife = context.WithCancel(context.Background())
	return c, nil
}

// Close first closes the pipelines and producers of the client, which waits for their results, and
// gives its recorders five seconds. It returns the first failure of a pipeline or a producer that
// no call has returned, and prefers an unknown outcome.
//
// It then ends all calls and iterators, stops renewing leases, and waits for its goroutines. Other
// writes that are under way get an unknown outcome, and later calls fail with [ErrClosed]. Close
// may be called more than once.
func (c *Client) Close() (first error) {
	c.spawning.Lock()
	c.closing = true
	c.spawning.Unlock()
	for one := range c.senders.Range {
		err := one.(sender).closeWithClient()
		if first == nil || errors.Is(err, ErrOutcomeUnknown) && !errors.Is(first, ErrOutcomeUnknown) {
			first = err
		}
	}
	grace, cancel := context.WithTimeout(c.lifetime, closingGrace)
	defer cancel()
	for recorder := range c.recorders.Range {
		_ = recorder.(*Recorder).Flush(grace) // It logs its losses.
	}
	c.spawning.Lock()
	c.closed.Store(true)
	c.spawning.Unlock()
	c.endLife()
	c.endpoints.close()
	c.goroutines.Wait()
	return first
}

// A sender is an open pipeline, or a producer with unanswered records or an unreported failure.
type sender interface {
	// closeWithClient waits for all results, and returns a failure that no call has returned.
	closeWithClient() error
}

// adopt makes Close wait for a sender, unless it has begun already.
func (c *Client) adopt(s sender) error {
	c.spawning.Lock()
	defer c.spawning.Unlock()
	if c.closing {
		return closedError("client")
	}
	c.senders.Store(s, nil)
	return nil
}

// spawn starts a goroutine that Close waits for. It starts none if the client is closed.
func (c *Client) spawn(work func()) error {
	c.spawning.Lock()
	defer c.spawning.Unlock()
	if c.closed.Load() {
		return closedError("client")
	}
	c.goroutines.Add(1)
	go func() {
		defer c.goroutines.Done()
		work()
	}()
	return nil
}
