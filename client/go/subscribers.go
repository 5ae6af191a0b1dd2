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
// Going on to the next batch marks the former one as processed. The mark is stored about once a
// second, and when the loop ends. So the batch during which a loop is left, or its context ends,
// comes again unless you call [ChangeBatch.Acknowledge]. After a crash, those of about the last
// second do too.
func AsSubscriber(name string) Option {
	var err error
	if name == "" {
		err = invalid("the name of AsSubscriber is empty; pass that of CreateSubscriber")
	}
	return Option{"AsSubscriber", subscriberOption, err, func(s *settings) { s.subscriber = name }}
}

// Acknowledge marks this batch of a named subscriber, and all before it, as processed. It returns
// when the cluster has stored that, or with [ErrFailedPrecondition] if another subscription has
// taken the name over. It is safe to repeat, and for concurrent use.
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
	a.mark(b)
	err = a.client.call(ctx, s.plan.writing(), acknowledgeMethod, a.begin(b.Position),
		new(changev1.AcknowledgeResponse))
	if err == nil {
		a.noteStored(b.number)
	}
	return err
}

// An acknowledger stores how far one loop over a subscription has come.
type acknowledger struct {
	client           *Client
	plan             plan
	collection, name string

	mu             sync.Mutex
	marked, stored uint64 // They are numbers of batches, or 0.
	position       string // It belongs to the marked batch.
	sentAt         time.Time
}

// around returns a function that reads as the given one does, and acknowledges meanwhile.
func (a *acknowledger) around(ctx context.Context,
	read func(func(ChangeBatch) bool) error) func(func(ChangeBatch) bool) error {
	return func(yield func(ChangeBatch) bool) error {
		var refusal error
		var count uint64
		err := read(func(batch ChangeBatch) bool {
			count++
			if batch.acknowledger, batch.number = a, count; !yield(batch) {
				return false
			}
			if ctx.Err() == nil { // The end of the context may have cut the program's work short.
				a.mark(batch)
			}
			refusal = a.storeMark(ctx, acknowledgeEvery)
			return refusal == nil
		})
		if refusal != nil {
			return refusal
		}
		// Programs often end a loop through its context. A loop that was left takes no error.
		if last := a.storeMark(context.WithoutCancel(ctx), 0); last != nil && err == nil {
			a.client.logger().Warn("a Rasputin subscriber could not store its position, so its "+
				"last batches will come again", "subscriber", a.name, "error", last)
		}
		return err
	}
}

func (a *acknowledger) mark(batch ChangeBatch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if batch.number > a.marked {
		a.marked, a.position = batch.number, batch.Position
	}
}

// begin returns the request of a call that is about to be made.
func (a *acknowledger) begin(position string) *changev1.AcknowledgeRequest {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sentAt = time.Now()
	return &changev1.AcknowledgeRequest{Collection: a.collection, Name: a.name, Position: position}
}

func (a *acknowledger) noteStored(number uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stored = max(a.stored, number)
}

// storeMark makes a single attempt, if the mark is not stored and the last call is as old as pause.
// It returns only a failure that no repeat would mend.
func (a *acknowledger) storeMark(ctx context.Context, pause time.Duration) error {
	a.mu.Lock()
	number, position := a.marked, a.position
	due := number > a.stored && time.Since(a.sentAt) >= pause
	a.mu.Unlock()
	if !due || a.client.ended(ctx) != nil {
		return nil
	}
	f := a.client.callOnce(ctx, a.plan, acknowledgeMethod, a.begin(position),
		new(changev1.AcknowledgeResponse))
	if f == nil {
		a.noteStored(number)
	} else if f.repeat == repeatNever {
		return f.err
	}
	return nil
}
