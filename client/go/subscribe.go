// This file has subscriptions to changes.

package rasputin

import (
	"cmp"
	"context"
	"iter"
	"math/bits"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

// Change is one write or deletion.
type Change struct {
	// Key is the key, or the name of a stream, an object or a metric.
	Key string
	// Version is the same for all changes of a transaction, and others may share it.
	Version Version
	// Deleted says that the key was removed.
	Deleted bool
	// Expired says that the key was removed because it had expired. Such a change comes soon after
	// the expiry. A key that is written again before that yields only the write.
	Expired bool
	// Value is the new value. In other collections than those of keys, it is an encoded message.
	Value []byte
	// ValueOmitted says that the subscription has asked only for keys.
	ValueOmitted bool
	// Expires is the version from which on the key is absent, or 0.
	Expires Version
	// Lease is the client lease with which the key ends, or 0.
	Lease LeaseID
	// Position says which part of a stream, an object or a metric has changed.
	Position []byte
	// Transaction is the same for the changes of one transaction, and differs for all others. It is
	// 0 for a change that belongs to none, and in other collections than those of keys.
	Transaction uint64
	// Previous is what the key held before. It is nil for a new key, and without [WithPrevious].
	Previous *Entry
}

// ChangeBatch has some changes, or only a new mark.
type ChangeBatch struct {
	// Changes are ordered by version and key, and hold whole transactions.
	Changes []Change
	// CompleteTo is the mark: each change up to this version has been delivered.
	CompleteTo Version
	// Position stands for the mark, and also names the cluster, the collection and its history. To
	// go on in a later subscription, save it and pass it to [AfterPosition].
	Position string

	// Only the batches of a named subscriber have these. The numbers begin with 1.
	acknowledger *acknowledger
	number       uint64
}

// Subscribe delivers each change of an interval once. The first batch is empty and says where the
// subscription begins, and later ones may be empty too. It goes on at another node after a break.
// It fails when no node has served it for the timeout, or with [ErrHistoryGone]. It takes
// [InCollection], [WithKeysOnly], [WithOrderByKey], [WithPrevious], and one of [AfterPosition],
// [AfterVersion] and [AsSubscriber].
//
// Without one of those three, it waits for the first batch, so each write after its return is
// delivered. If that fails, the error is the iterator's first item. A further loop over such an
// iterator goes on where the former one was left, and begins anew only after [ErrHistoryGone].
func (c *Client) Subscribe(ctx context.Context, interval Interval,
	options ...Option) iter.Seq2[ChangeBatch, error] {
	const starts = positionOption | afterVersionOption | subscriberOption
	s, err := c.settings(options, "Subscribe",
		starts|afterOption|collectionOption|keysOnlyOption|byKeyOption|previousOption)
	position, positionErr := s.onePosition()
	if s.has(afterOption) {
		err = invalid("Subscribe does not take After, because a version does not say which cluster " +
			"gave it; save positions and use AfterPosition, or pass a snapshot to AfterVersion")
	} else if bits.OnesCount64(uint64(s.given&starts)) > 1 {
		err = invalid("pass at most one of AfterPosition, AfterVersion and AsSubscriber")
	}
	return iterateFollower(ctx, cmp.Or(err, positionErr, interval.check()), !s.has(starts),
		func() *reading[changev1.SubscribeResponse, ChangeBatch] {
			cursor := &changeCursor{mark: Version(s.after), position: position,
				keysOnly: s.has(keysOnlyOption)}
			stream := c.followChanges(&s, interval, cursor)
			read := func(ctx context.Context, yield func(ChangeBatch) bool) error {
				return cursor.read(ctx, stream, yield)
			}
			run := func(yield func(ChangeBatch) bool) error {
				if !s.has(subscriberOption) {
					return read(ctx, yield)
				}
				return (&acknowledger{client: c, plan: s.plan, name: s.subscriber,
					collection: cmp.Or(interval.Collection, s.collection)}).around(ctx, read, yield)
			}
			return &reading[changev1.SubscribeResponse, ChangeBatch]{stream: stream, run: run}
		})
}

// onePosition returns the position of a subscription, or "" if it has none.
func (s *settings) onePosition() (string, error) {
	if len(s.positions) > 1 {
		return "", invalid("a subscription has one position, but got %d; pass only the last",
			len(s.positions))
	}
	return cmp.Or(s.positions...), nil
}

type changeFollower = follower[changev1.SubscribeResponse]

func (c *Client) followChanges(s *settings, interval Interval,
	cursor *changeCursor) *changeFollower {
	return newFollower[changev1.SubscribeResponse](c, s.plan,
		changev1.ChangeService_Subscribe_FullMethodName, func() proto.Message {
			cursor.held = nil
			request := &changev1.SubscribeRequest{
				Collection: cmp.Or(interval.Collection, s.collection),
				Start:      []byte(interval.Start), End: []byte(interval.End),
				Position: cursor.position, Name: s.subscriber, ByKey: s.has(byKeyOption),
				KeysOnly: cursor.keysOnly, Previous: s.has(previousOption)}
			if cursor.position == "" {
				request.After = uint64(cursor.mark)
			}
			return request
		})
}

func (c *changeCursor) read(ctx context.Context, stream *changeFollower,
	yield func(ChangeBatch) bool) error {
	defer stream.close()
	for {
		response, first, err := stream.next(ctx)
		if err != nil {
			return err
		} else if response.Position == "" {
			return newError(codes.FailedPrecondition, ReasonFailedPrecondition,
				upgradeAdvice+": a node gives a subscription no positions")
		}
		batch, ready := c.take(response)
		if ready && !first {
			stream.served()
		}
		if ready && !yield(batch) {
			return nil
		}
	}
}

// A changeCursor holds back the changes of partial responses, so that no break delivers them twice.
type changeCursor struct {
	mark     Version
	position string // Until there is one, a stream begins behind the mark.
	held     []Change
	keysOnly bool
}

// take returns false if the response completes nothing.
func (c *changeCursor) take(response *changev1.SubscribeResponse) (ChangeBatch, bool) {
	for _, change := range response.Changes {
		c.held = append(c.held, changeOf(change, c.keysOnly))
	}
	if response.Partial && Version(response.CompleteTo) <= c.mark {
		return ChangeBatch{}, false
	}
	c.mark, c.position = max(c.mark, Version(response.CompleteTo)), response.Position
	all, batch := c.held, ChangeBatch{CompleteTo: c.mark, Position: c.position}
	if c.held = nil; !response.Partial {
		batch.Changes = all
		return batch, true
	}
	for _, change := range all {
		if change.Version > c.mark {
			c.held = append(c.held, change)
		} else {
			batch.Changes = append(batch.Changes, change)
		}
	}
	return batch, true
}

func changeOf(c *changev1.Change, keysOnly bool) Change {
	change := Change{Key: string(c.Key), Version: Version(c.Version), Deleted: c.Deleted,
		Expired: c.Expired, Value: c.Value, ValueOmitted: keysOnly && !c.Deleted,
		Expires: Version(c.Expires), Lease: LeaseID(c.LeaseId), Position: c.Position,
		Transaction: c.Transaction}
	if p := c.Previous; p != nil {
		change.Previous = &Entry{Key: change.Key, Found: true, Value: p.Value, ValueOmitted: keysOnly,
			Version: Version(p.Version), Expires: Version(p.Expires), Lease: LeaseID(p.LeaseId)}
	}
	return change
}
