// This file has locks and elections [L-14].

package rasputin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	lockv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/lock/v1"
)

// Lock is a lock that was acquired. It can be lost at any time, so pass [Lock.Guard] to the writes
// that it protects, or [Lock.Token] to other systems. It is safe for concurrent use.
type Lock struct {
	lease *Lease
	guard Comparison
}

// WithHolder gives the key of a lock this value, which tells others who holds it.
func WithHolder(holder []byte) Option {
	holder = bytes.Clone(holder)
	return Option{"WithHolder", holderOption, nil, func(s *settings) { s.holder = holder }}
}

// Lock waits for a lock behind those who asked earlier, also through outages. The context applies
// only to this wait. After the time of [WithMaxWait], which may be 0, the error is
// [ErrNotAcquired], or [ErrUnavailable] if no node has answered. The lock has a lease of its own,
// whose time is 10 s or that of [WithTTL]. It also takes [InCollection] and [WithHolder].
func (c *Client) Lock(ctx context.Context, key string, options ...Option) (*Lock, error) {
	s, err := c.settings(options, "Lock", collectionOption|holderOption|expiryOption|maxWaitOption)
	if err := cmp.Or(err, checkKey(key)); err != nil {
		return nil, err
	}
	t := newTenant(c, &s)
	token, err := t.acquire(ctx, &s, key)
	if err == nil {
		l := &Lock{t.lease, Comparison{cmp.Or(s.collection, "default"), key, IfVersion(token)}}
		if err = c.spawn(l.watch); err == nil {
			return l, nil
		}
	}
	t.leave()
	return nil, err
}

func (t *tenant) acquire(ctx context.Context, s *settings, key string) (Version, error) {
	limited, until := s.has(maxWaitOption), time.Now().Add(s.maxWait)
	noWait := limited && s.maxWait == 0
	request := func(lease LeaseID) proto.Message {
		return &lockv1.AcquireRequest{Collection: s.collection, Key: []byte(key),
			LeaseId: uint64(lease), Holder: s.holder, NoWait: noWait}
	}
	for first, heard := true, false; ; first = false {
		p := t.plan
		if limited && !noWait {
			p.timeout = min(p.timeout, max(time.Until(until), farPollTime)) // [L-13]
		}
		var response lockv1.AcquireResponse
		answered, err := t.ask(ctx, p, lockv1.LockService_Acquire_FullMethodName, request, &response)
		if answered && response.Acquired {
			return Version(response.Token), nil
		}
		if heard = heard || answered; noWait && err != nil {
			return 0, err
		}
		if err := t.client.endure(ctx, err); err != nil {
			return 0, err
		}
		switch {
		case !limited || time.Until(until) > 0:
		case heard:
			return 0, newError(codes.Aborted, "", "the lock was not acquired within %v; "+
				"try again, or wait longer", s.maxWait).because(ErrNotAcquired)
		case !first || t.lease == nil: // A far node that has granted the lease is asked twice.
			return 0, t.client.endpoints.unreachable(cmp.Or(err, errLeaseLost).Error())
		}
	}
}

var errLeaseLost = errors.New("the lease of the lock was lost before the answer")

// watch runs as a goroutine, and gives the lease up when the key is no longer the lock's.
func (l *Lock) watch() {
	c, ctx := l.lease.client, l.lease.held
	for ; c.ended(ctx) == nil; c.sleep(ctx, outagePause) {
		for entry, err := range c.Watch(ctx, l.guard.Key, InCollection(l.guard.Collection)) {
			// Credentials may be renewed late. The renewals meet that too, so the lease decides.
			if refusesForGood(err) && !errors.Is(err, ErrUnauthenticated) {
				l.lease.giveUp(newError(codes.FailedPrecondition, ReasonFailedPrecondition,
					"the cluster refuses to watch the lock; stop what the lock protects: %v", err))
				return
			}
			if err == nil && entry.Version != l.Token() {
				l.lease.giveUp(newError(codes.FailedPrecondition, ReasonFailedPrecondition,
					"the key of the lock was deleted or written; stop what the lock protects"))
				return
			}
		}
	}
}

// refusesForGood tells the errors that, unlike an outage, do not pass by themselves.
func refusesForGood(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrPermissionDenied) ||
		errors.Is(err, ErrUnauthenticated) || errors.Is(err, ErrInvalidArgument)
}

// Token returns the fencing token, which is higher for each later holder.
func (l *Lock) Token() Version { return l.guard.Condition.version }

// Guard returns a comparison for [Commit.If] and [Tx.Require] that holds only while the lock does.
func (l *Lock) Guard() Comparison { return l.guard }

// Done returns a channel that is closed when the lock is lost or released.
func (l *Lock) Done() <-chan struct{} { return l.lease.Done() }

// Context returns a context that is cancelled at the same time, for work that the lock protects.
func (l *Lock) Context() context.Context { return l.lease.Context() }

// Err returns nil while the lock is held, and afterwards says why it is not.
func (l *Lock) Err() error { return l.lease.Err() }

// Release frees the lock. If that fails, the lock ends after the time of its lease.
func (l *Lock) Release(ctx context.Context, options ...Option) error {
	return l.lease.Revoke(ctx, options...)
}

// Election chooses one leader among the processes that campaign on a key. It is safe for concurrent
// use. Its methods take [InCollection].
type Election struct {
	client *Client
	key    string
}

// Leader is the winner of an election.
type Leader struct {
	// Found says that there is a leader. If not, the other fields are empty.
	Found bool
	// Name is what the leader has campaigned with.
	Name string
	// Term is the token of the leader's lock.
	Term Version
}

func leaderIn(entry Entry) Leader { return Leader{entry.Found, string(entry.Value), entry.Version} }

// Election returns the handle of an election, without a call.
func (c *Client) Election(key string) *Election { return &Election{c, key} }

// Campaign waits until this candidate leads. Releasing the lock resigns. It takes the options of
// [Client.Lock].
func (e *Election) Campaign(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return e.client.Lock(ctx, e.key, append(slices.Clip(options), WithHolder([]byte(name)))...)
}

// Leader returns who leads now.
func (e *Election) Leader(ctx context.Context, options ...Option) (Leader, error) {
	entry, err := e.client.Get(ctx, e.key, options...)
	return leaderIn(entry), err
}

// Observe gives the present leader, and then each later one that it finds, as [Client.Watch] does.
func (e *Election) Observe(ctx context.Context, options ...Option) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		for entry, err := range e.client.Watch(ctx, e.key, options...) {
			if !yield(leaderIn(entry), err) {
				return
			}
		}
	}
}
