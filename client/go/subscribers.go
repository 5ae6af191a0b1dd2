// This file has named subscribers, whose positions the cluster stores [L-45].

package rasputin

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

const (
	acknowledgeMethod = changev1.ChangeService_Acknowledge_FullMethodName
	acknowledgeEvery  = time.Second
)

// Subscriber describes a named subscriber.
type Subscriber struct {
	// Name belongs to the user and the collection.
	Name string
	// User has made the subscriber. It is empty in a cluster without users.
	User string
	// Interval is what to pass to [Client.Subscribe]. It has no bounds if the subscriber belongs to
	// another user.
	Interval Interval
	// CompleteTo is the version up to which it has acknowledged every change.
	CompleteTo Version
	// Lag is the age of that version.
	Lag time.Duration
}

func subscriberOf(collection string, s *changev1.Subscriber) Subscriber {
	return Subscriber{Name: s.GetName(), User: s.GetUser(),
		Interval: Interval{Collection: fullName(collection), Start: string(s.GetStart()),
			End: string(s.GetEnd())},
		CompleteTo: Version(s.GetCompleteTo()), Lag: durationOf(s.GetLagMs())}
}

// CreateSubscriber makes a subscriber whose position the cluster stores, for [AsSubscriber]. The
// name has 1 to 64 letters, digits, dots, hyphens and underscores, and one that is in use gives
// [ErrAlreadyExists]. The collection must have a retention of its history. The subscriber begins
// now, so a scan [At] its [Subscriber.CompleteTo] gives a copy that it continues. It takes
// [InCollection], and [AfterPosition] for another beginning.
func (c *Client) CreateSubscriber(ctx context.Context, name string, interval Interval,
	options ...Option) (Subscriber, error) {
	s, err := c.settings(options, "CreateSubscriber", collectionOption|positionOption)
	position, positionErr := s.onePosition()
	if err := cmp.Or(err, positionErr, interval.check()); err != nil {
		return Subscriber{}, err
	}
	request := &changev1.CreateSubscriberRequest{Name: name, Position: position,
		Collection: cmp.Or(interval.Collection, s.collection),
		Start:      []byte(interval.Start), End: []byte(interval.End)}
	var response changev1.CreateSubscriberResponse
	err = c.write(ctx, s.plan, changev1.ChangeService_CreateSubscriber_FullMethodName,
		&request.RequestId, request, &response)
	if err != nil {
		return Subscriber{}, err
	}
	return subscriberOf(request.Collection, response.Subscriber), nil
}

// ListSubscribers returns the caller's named subscribers of a collection, or with the right
// "inspect" those of all users. They are ordered by user and name. It takes [InCollection].
func (c *Client) ListSubscribers(ctx context.Context, options ...Option) ([]Subscriber, error) {
	s, err := c.settings(options, "ListSubscribers", collectionOption)
	if err != nil {
		return nil, err
	}
	var response changev1.ListSubscribersResponse
	err = c.call(ctx, s.plan, changev1.ChangeService_ListSubscribers_FullMethodName,
		&changev1.ListSubscribersRequest{Collection: s.collection}, &response)
	if err != nil {
		return nil, err
	}
	all := make([]Subscriber, len(response.Subscribers))
	for i, one := range response.Subscribers {
		all[i] = subscriberOf(s.collection, one)
	}
	return all, nil
}

// RemoveSubscriber removes a named subscriber with its position, and returns whether it existed. It
// takes [InCollection].
func (c *Client) RemoveSubscriber(ctx context.Context, name string, options ...Option) (
	found bool, err error) {
	s, err := c.settings(options, "RemoveSubscriber", collectionOption)
	if err != nil {
		return false, err
	}
	request := &changev1.RemoveSubscriberRequest{Collection: s.collection, Name: name}
	var response changev1.RemoveSubscriberResponse
	err = c.write(ctx, s.plan, changev1.ChangeService_RemoveSubscriber_FullMethodName,
		&request.RequestId, request, &response)
	return response.Found, err
}

// AsSubscriber begins each loop over a subscription behind the stored position of a subscriber that
// [Client.CreateSubscriber] has made with the same interval. The loop takes the name over, and an
// earlier one then ends with [ErrFailedPrecondition].
//
// Changes come again until you call [ChangeBatch.Acknowledge] for their batch.
func AsSubscriber(name string) Option {
	var err error
	if name == "" {
		err = invalid("the name of AsSubscriber is empty; pass that of CreateSubscriber")
	}
	return Option{"AsSubscriber", subscriberOption, err, func(s *settings) { s.subscriber = name }}
}

// Acknowledge marks this batch of a named subscriber, and all before it, as processed. The cluster
// gets the newest mark about once a second and when the loop ends, and after that at once. If
// another subscription has taken the name over, the call that learns of it and the loop end with
// [ErrFailedPrecondition]. It is safe to repeat, and for concurrent use.
func (b ChangeBatch) Acknowledge(ctx context.Context, options ...Option) error {
	a := b.acknowledger
	if a == nil {
		return newError(codes.FailedPrecondition, ReasonFailedPrecondition, "only a batch of a "+
			"named subscriber can be acknowledged; use AsSubscriber, or save the position yourself")
	}
	s, err := settings{plan: a.plan}.with(options, "Acknowledge", timeoutOption)
	if err != nil {
		return err
	}
	a.mu.Lock()
	a.mark(b)
	running, refusal := a.stop != nil, a.refusal
	a.mu.Unlock()
	if err := cmp.Or(refusal, a.client.ended(context.WithoutCancel(ctx))); err != nil {
		return err
	} else if running {
		return a.tryOnce(ctx, s.plan, acknowledgeEvery)
	}
	return a.store(ctx, s.plan) // No later call would make up for this one.
}

// An acknowledger stores how far the program of one loop over a subscription has come.
type acknowledger struct {
	client           *Client
	plan             plan
	collection, name string

	mu sync.Mutex
	// These are numbers of batches, or 0.
	newest, newestWithChanges, marked, stored uint64

	position string // It belongs to the marked batch.
	sentAt   time.Time
	stop     context.CancelFunc // It is nil once the loop has ended.
	refusal  error
}

// around reads as the given function does, and stores the marks meanwhile.
func (a *acknowledger) around(ctx context.Context,
	read func(context.Context, func(ChangeBatch) bool) error, yield func(ChangeBatch) bool) error {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	defer a.end() // The body of the loop may panic.
	a.stop, a.sentAt = stop, time.Now()
	left := false
	err := read(reading, func(batch ChangeBatch) bool {
		left = !yield(a.numbered(batch))
		return !left && a.tryOnce(reading, a.plan, acknowledgeEvery) == nil
	})
	switch refusal := a.end(); {
	case refusal != nil && left: // Acknowledge has returned it.
		return nil
	case refusal != nil:
		return refusal
	case err != nil && a.client.ended(ctx) == nil:
		// Repeats would only delay the error, which says more than that of this attempt.
		_ = a.tryOnce(ctx, a.plan, 0)
		return err
	}
	// Programs often end a loop through its context. A loop that was left takes no error.
	if last := a.store(context.WithoutCancel(ctx), a.plan); last != nil {
		a.client.logger().Warn("a Rasputin subscriber could not store its position, so its "+
			"last batches may come again", "subscriber", a.name, "error", last)
	}
	return err
}

// end notes that the loop is over, and returns the refusal of a mark, if there was one.
func (a *acknowledger) end() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stop = nil
	return a.refusal
}

// numbered takes each batch before the program gets it.
func (a *acknowledger) numbered(batch ChangeBatch) ChangeBatch {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.newest++
	batch.acknowledger, batch.number = a, a.newest
	if len(batch.Changes) > 0 {
		a.newestWithChanges = a.newest
	} else if a.marked >= a.newestWithChanges {
		a.mark(batch)
	}
	return batch
}

// mark needs the lock.
func (a *acknowledger) mark(batch ChangeBatch) {
	if batch.number > a.marked {
		a.marked, a.position = batch.number, batch.Position
	}
}

// begin returns the request and the number of the mark. The request is nil if the mark is stored,
// or if the last call is younger than pause.
func (a *acknowledger) begin(pause time.Duration) (*changev1.AcknowledgeRequest, uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.marked == a.stored || time.Since(a.sentAt) < pause {
		return nil, 0
	}
	a.sentAt = time.Now()
	return &changev1.AcknowledgeRequest{Collection: a.collection, Name: a.name,
		Position: a.position}, a.marked
}

func (a *acknowledger) noteStored(number uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stored = max(a.stored, number)
}

// store sends a mark that is left like any other write.
func (a *acknowledger) store(ctx context.Context, p plan) error {
	request, number := a.begin(0)
	if request == nil {
		return nil
	}
	err := a.client.call(ctx, p.writing(), acknowledgeMethod, request,
		new(changev1.AcknowledgeResponse))
	if err == nil {
		a.noteStored(number)
	}
	return err
}

// tryOnce makes a single attempt, if one is due. It returns only a failure that no repeat would
// mend, which also ends the loop.
func (a *acknowledger) tryOnce(ctx context.Context, p plan, pause time.Duration) error {
	if a.client.ended(ctx) != nil {
		return nil
	}
	request, number := a.begin(pause)
	if request == nil {
		return nil
	}
	f := a.client.callOnce(ctx, p, acknowledgeMethod, request, new(changev1.AcknowledgeResponse))
	if f == nil {
		a.noteStored(number)
	}
	if f == nil || f.repeat != repeatNever || a.client.ended(ctx) != nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.refusal = f.err; a.stop != nil {
		a.stop()
	}
	return f.err
}
