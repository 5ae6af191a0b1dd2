// What happens to the servers meanwhile: kills, splits, merges, leaderships that move.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"

	adminv1 "rasputin.test/porcupine/stubs/rasputin/admin/v1"
)

const (
	changeTimeout    = 5 * time.Second
	pauseAfterChange = 100 * time.Millisecond
	// How long a killed server stays away at most; half of it is more than a lease.
	awayMax = 5 * time.Second
)

// nemesis counts what it did; each of its loops runs until the context ends.
type nemesis struct {
	servers   *cluster
	slots     int
	splits    atomic.Int64
	merges    atomic.Int64
	transfers atomic.Int64
	kills     atomic.Int64
}

// splitAll lets a range begin at each boundary of all slots.
func (n *nemesis) splitAll(deadline context.Context) error {
	for slot := 0; slot < n.slots; slot++ {
		for place := 0; place <= placesPerHistory; place++ {
			if err := n.split(deadline, boundary(slot, place)); err != nil {
				return fmt.Errorf("no split before the first operation: %w", err)
			}
		}
	}
	return nil
}

func (n *nemesis) admin(random *rand.Rand) adminv1.ClusterServiceClient {
	return adminv1.NewClusterServiceClient(
		n.servers.connections[random.Intn(len(n.servers.connections))])
}

func (n *nemesis) split(deadline context.Context, key []byte) error {
	_, err := adminv1.NewClusterServiceClient(n.servers.connections[0]).SplitRange(deadline,
		&adminv1.SplitRangeRequest{SplitKey: key})
	return err
}

// change splits, merges and moves leaderships at random. What is refused is tried no more: it may
// not be possible just then.
func (n *nemesis) change(until context.Context, seed int64) {
	random := rand.New(rand.NewSource(seed))
	for until.Err() == nil {
		deadline, cancel := context.WithTimeout(until, changeTimeout)
		key := boundary(random.Intn(n.slots), random.Intn(placesPerHistory+1))
		n.changeAt(deadline, random, key)
		cancel()
		pause(until, pauseAfterChange)
	}
}

func (n *nemesis) changeAt(deadline context.Context, random *rand.Rand, key []byte) {
	connection := n.servers.connections[random.Intn(len(n.servers.connections))]
	found, err := adminv1.NewDirectoryServiceClient(connection).LookupRange(deadline,
		&adminv1.LookupRangeRequest{Key: key})
	if err != nil {
		return
	}
	id := found.GetRoute().GetRange().GetRangeId()
	switch random.Intn(5) {
	case 0, 1:
		response, err := n.admin(random).SplitRange(deadline,
			&adminv1.SplitRangeRequest{SplitKey: key})
		if err == nil && response.GetLeft() != nil {
			n.splits.Add(1)
		}
	case 2, 3:
		_, err = n.admin(random).MergeRanges(deadline, &adminv1.MergeRangesRequest{RangeId: id})
		if err == nil {
			n.merges.Add(1)
		}
	default:
		members := found.GetRoute().GetRange().GetReplicas()
		if len(members) == 0 {
			return
		}
		_, err = n.admin(random).TransferLease(deadline, &adminv1.TransferLeaseRequest{
			RangeId: id, TargetStoreId: members[random.Intn(len(members))].GetStoreId()})
		if err == nil {
			n.transfers.Add(1)
		}
	}
}

// kill ends one server after the other with SIGKILL and starts it again; the next one only once that
// one is ready. An error: one ended by itself, or did not start.
func (n *nemesis) kill(until context.Context, seed int64, every time.Duration) error {
	random := rand.New(rand.NewSource(seed))
	for pause(until, every) {
		node := random.Intn(len(n.servers.servers))
		if err := n.servers.kill(node); err != nil {
			return err
		}
		n.kills.Add(1)
		pause(until, time.Duration(random.Int63n(int64(awayMax))))
		if err := n.servers.start(node); err != nil {
			return err
		}
		if err := n.awaitReady(node); err != nil {
			return err
		}
	}
	return nil
}

// awaitReady waits also when the run is over: a process that is only beginning cannot be stopped in an
// orderly way. An error: the server ended by itself.
func (n *nemesis) awaitReady(node int) error {
	until, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	for !n.servers.ready(node) && pause(until, pauseAfterChange) {
		if err := n.servers.failure(node); err != nil {
			return err
		}
	}
	return nil
}

// pause waits; false: the context ended before.
func pause(until context.Context, duration time.Duration) bool {
	select {
	case <-until.Done():
		return false
	case <-time.After(duration):
		return true
	}
}
