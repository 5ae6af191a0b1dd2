// This file runs the commands on locks, elections, caches, producers and members of groups.

package main

import (
	"cmp"
	"context"
	"errors"
	"iter"

	rasputin "rasputin.example/rasputin.git/client/go"
)

func (d *driver) locks(ctx context.Context, c *command) (any, error) {
	election := d.client.Election(string(c.Key))
	switch c.Op {
	case "lock":
		return d.acquire(ctx, c)
	case "lock_lost":
		return isLost(d.lock.Done(), d.lock.Err, c), nil
	case "lock_set":
		r, err := d.client.Commit(ctx, rasputin.Commit{If: []rasputin.Comparison{d.lock.Guard()},
			Then: []rasputin.Op{rasputin.SetOp(string(c.Key), c.Value)}}, c.inCollection()...)
		return object{"success": r.Success, "version": r.Version}, err
	case "unlock":
		return nil, d.lock.Release(ctx, c.timeout()...)
	case "leader":
		leader, err := election.Leader(ctx, c.inCollection()...)
		return leaderOf(leader), err
	case "observe":
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.Leader, error] {
			return election.Observe(ctx, c.inCollection()...)
		}, leaderOf)
	}
	return nil, errUnknownCommand
}

func (d *driver) acquire(ctx context.Context, c *command) (any, error) {
	all := timed(c.keyOptions(), c.TTLMs, rasputin.WithTTL)
	var lock *rasputin.Lock
	var err error
	if c.Campaign {
		lock, err = d.client.Election(string(c.Key)).Campaign(ctx, string(c.Holder), all...)
	} else {
		lock, err = d.client.Lock(ctx, string(c.Key), append(all, rasputin.WithHolder(c.Holder))...)
	}
	if errors.Is(err, rasputin.ErrNotAcquired) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	d.lock = lock
	return object{"token": lock.Token()}, nil
}

func leaderOf(leader rasputin.Leader) any {
	if !leader.Found {
		return nil
	}
	return object{"name": []byte(leader.Name), "term": leader.Term}
}

func (d *driver) caches(ctx context.Context, c *command) (_ any, err error) {
	switch c.Op {
	case "cache_open":
		if d.cache != nil {
			d.cache.Close()
		}
		d.cache, err = d.client.Cache(ctx, c.prefix(),
			optional(c.inCollection(), c.BytesMax, rasputin.WithMaxBytes)...)
		return nil, err
	case "cache_rows":
		ctx, cancel := context.WithTimeout(ctx, c.WaitMs.duration())
		defer cancel()
		err := d.cache.Await(ctx, valueOf(c.Version))
		return each(d.cache.Rows(c.prefix()), entryOf), err
	case "cache_get":
		entry := d.cache.Get(string(c.Key))
		return available(entry.Value, entry.Found), nil
	}
	return nil, errUnknownCommand
}

func (d *driver) workers(ctx context.Context, c *command) (_ any, err error) {
	log, stream := d.client.Log(c.Collection), string(c.Stream)
	switch c.Op {
	case "produce":
		producer := log.Producer(stream, c.guarantees()...)
		for i := 0; i < len(c.Records) && err == nil; i++ {
			err = producer.Send(ctx, c.Records[i].forLibrary())
		}
		if c.CloseClient {
			if err := d.client.Close(); err != nil && !c.HandBack {
				return nil, err
			}
		}
		err = cmp.Or(err, producer.Close())
		if err != nil && c.HandBack {
			show := func(r rasputin.Record) object { return recordOf(rasputin.StoredRecord{Record: r}) }
			return object{"appended": producer.Appended(),
				"unconfirmed": each(producer.Unconfirmed(), show)}, nil
		}
		return object{"appended": producer.Appended()}, err
	case "member":
		all := timed(c.logReadOptions(), c.TTLMs, rasputin.WithTTL)
		all = timed(all, c.ProcessingMs, rasputin.WithProcessingTimeout)
		var member *rasputin.Member
		return open(d, func(ctx context.Context) iter.Seq2[rasputin.Delivery, error] {
			return func(yield func(rasputin.Delivery, error) bool) {
				member = log.Member(stream, c.Group, all...)
				defer member.Close()
				member.Deliveries(ctx)(yield)
			}
		}, func(delivery rasputin.Delivery) object {
			d.position = delivery.Position
			return object{"partition": delivery.Partition, "failures": member.Failures(),
				"records": each(delivery.Records, recordOf)}
		})
	case "member_commit":
		_, err := d.client.Transact(ctx, func(tx *rasputin.Tx) error {
			tx.SetPosition(d.position)
			for _, s := range c.Steps {
				if err := step(ctx, tx, &s, new([]any)); err != nil {
					return err
				}
			}
			return step(ctx, tx, &command{Op: "add", Key: c.Key, Amount: c.Amount}, nil)
		}, c.timeout()...)
		return nil, err
	}
	return nil, errUnknownCommand
}
