// This file has subscriptions to changes.

package rasputin

import (
	"cmp"
	"context"
	"iter"

	"google.golang.org/protobuf/proto"

	changev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/change/v1"
)

// Change is one write or deletion.
type Change struct {
	// Key is the key, or the name of a stream, an object or a metric.
	Key string
	// Version is the same for all changes of a transaction.
	Version Version
	// Deleted says that the key was removed.
	Deleted bool
	// Value is the new value. In other collections than those of keys, it is an encoded message.
	Value []byte
	// ValueOmitted says that the subscription has asked only for keys.
	ValueOmitted bool
	// Expires is the version from which on the key is absent without a further change, or 0.
	Expires Version
	// Lease is the client lease with which the key ends, or 0.
	Lease LeaseID
	// Position says which part of a stream, an object or a metric has changed.
	Position []byte
}

// ChangeBatch has some changes, or only a new mark.
type ChangeBatch struct {
	// Changes are ordered by version and key, and hold whole transactions.
	Changes []Change
	// CompleteTo is the mark: each change up to this version has been delivered. To go on in a
	// later subscription, pass it to [After].
	CompleteTo Version
}

// Subscribe delivers each change of an interval once. The first batch is empty and says where the
// subscription begins, and later ones may be empty too. It goes on at another node after a break.
// It fails when no node has served it for the timeout, or with [ErrHistoryGone]. It takes
// [InCollection], [After], [WithKeysOnly] and [WithOrderByKey].
//
// Without [After], it waits for the first batch, so each write after its return is delivered. If
// that fails, the error is the iterator's first item. A further loop over such an iterator goes on
// where the former one was left, and begins anew only after [ErrHistoryGone].
func (c *Client) Subscribe(ctx context.Context, interval Interval,
	options ...Option) iter.Seq2[ChangeBatch, error] {
	s, err := c.settings(options, "Subscribe",
		collectionOption|afterOption|keysOnlyOption|byKeyOption)
	return iterateFollower(ctx, cmp.Or(err, interval.check()), s.after == 0,
		func() *reading[changev1.SubscribeResponse, ChangeBatch] {
			cursor := &changeCursor{mark: Version(s.after), keysOnly: s.has(keysOnlyOption)}
			stream := c.followChanges(&s, interval, cursor)
			return &reading[changev1.SubscribeResponse, ChangeBatch]{stream: stream,
				run: func(yield func(ChangeBatch) bool) error {
					return cursor.read(ctx, stream, yield)
				}}
		})
}

type changeFollower = follower[changev1.SubscribeResponse]

func (c *Client) followChanges(s *settings, interval Interval,
	cursor *changeCursor) *changeFollower {
	return newFollower[changev1.SubscribeResponse](c, s.plan,
		changev1.ChangeService_Subscribe_FullMethodName, func() proto.Message {
			cursor.held = nil
			return &changev1.SubscribeRequest{
				Collection: cmp.Or(interval.Collection, s.collection),
				Start:      []byte(interval.Start), End: []byte(interval.End),
				After: uint64(cursor.mark), ByKey: s.has(byKeyOption),
				KeysOnly: cursor.keysOnly, History: cursor.history}
		})
}

func (c *changeCursor) read(ctx context.Context, stream *changeFollower,
	yield func(ChangeBatch) bool) error {
	defer stream.close()
	for {
		response, first, err := stream.next(ctx)
		if err != nil {
			return err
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
	held     []Change
	keysOnly bool
	history  string
}

// take returns false if the response completes nothing.
func (c *changeCursor) take(response *changev1.SubscribeResponse) (ChangeBatch, bool) {
	c.history = cmp.Or(response.History, c.history)
	for _, change := range response.Changes {
		c.held = append(c.held, Change{Key: string(change.Key), Version: Version(change.Version),
			Deleted: change.Deleted, Value: change.Value,
			Expires: Version(change.Expires), Lease: LeaseID(change.LeaseId),
			Position: change.Position, ValueOmitted: c.keysOnly && !change.Deleted})
	}
	if response.Partial && Version(response.CompleteTo) <= c.mark {
		return ChangeBatch{}, false
	}
	c.mark = max(c.mark, Version(response.CompleteTo))
	all := c.held
	c.held = nil
	if !response.Partial {
		return ChangeBatch{Changes: all, CompleteTo: c.mark}, true
	}
	batch := ChangeBatch{CompleteTo: c.mark}
	for _, change := range all {
		if change.Version > c.mark {
			c.held = append(c.held, change)
		} else {
			batch.Changes = append(batch.Changes, change)
		}
	}
	return batch, true
}
