// This file keeps track of how far a read of a log has come in each of its partitions.

package rasputin

import (
	"cmp"
	"context"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
)

// A logCursor is used by one goroutine at a time.
type logCursor struct {
	request *logv1.ReadRequest
	onStart func(next, end uint64)
	// places is nil before the first response. A read of one partition has only one.
	places []*logv1.Place
	// left is the number of offsets that the limit still allows, or MaxUint64 without one.
	left uint64
}

// rest returns the request for a new stream. "From the end" must not begin again at another node,
// which would skip records.
func (c *logCursor) rest() proto.Message {
	r := c.request
	if c.places == nil {
		return r
	}
	if r.Positions = nil; r.AllPartitions {
		if r.Start, r.Places = nil, c.places; c.left != math.MaxUint64 {
			r.Limit = c.left
		}
	} else {
		place := c.places[0]
		r.Start = &logv1.ReadRequest_FromOffset{FromOffset: place.NextOffset}
		if until := c.until(place); until != math.MaxUint64 {
			r.Limit = until - place.NextOffset
		}
	}
	return r
}

// until returns the offset at which the read stops in a partition.
func (c *logCursor) until(place *logv1.Place) uint64 {
	until := max(place.EndOffset, place.NextOffset)
	if c.request.Follow {
		until = math.MaxUint64
	}
	return place.NextOffset + min(c.left, until-place.NextOffset)
}

func (c *logCursor) advance(place *logv1.Place, next uint64) {
	next = max(min(next, c.until(place)), place.NextOffset)
	if c.left != math.MaxUint64 {
		c.left -= next - place.NextOffset
	}
	place.NextOffset = next
}

func (c *logCursor) complete() bool {
	return c.places != nil && !slices.ContainsFunc(c.places,
		func(place *logv1.Place) bool { return place.NextOffset < c.until(place) })
}

// placeOf returns the place that a response moves. That is nil for the first response of a stream
// of all partitions.
func (c *logCursor) placeOf(response *logv1.ReadResponse, first bool) (*logv1.Place, error) {
	c.request.History = cmp.Or(response.History, c.request.History)
	switch {
	case !c.request.AllPartitions:
		if c.places == nil {
			c.places = []*logv1.Place{{Partition: c.request.Partition,
				NextOffset: response.NextOffset, EndOffset: response.EndOffset}}
			if c.onStart != nil {
				c.onStart(response.NextOffset, response.EndOffset)
			}
		}
		return c.places[0], nil
	case first && c.places == nil && len(response.Places) > 0:
		c.places = response.Places
		return nil, nil
	case first && len(response.Places) > 0 && len(response.Places) == len(c.places):
		for i, place := range c.places { // The node may have skipped trimmed records.
			c.advance(place, response.Places[i].NextOffset)
		}
		return nil, nil
	case !first && int(response.Partition) < len(c.places):
		return c.places[response.Partition], nil
	}
	return nil, malformed("a response that does not fit the partitions of the stream")
}

func (c *logCursor) read(ctx context.Context, stream *follower[logv1.ReadResponse],
	yield func(StoredRecord) bool) error {
	defer stream.close()
	for !c.complete() {
		response, first, err := stream.next(ctx)
		if err != nil {
			return err
		}
		if !first {
			stream.served()
		}
		place, err := c.placeOf(response, first)
		if err != nil {
			return err
		} else if place == nil {
			continue
		}
		for record := range recordsOf(response.Batches, int(place.Partition), c.until(place)) {
			if err := stream.client.ended(ctx); err != nil {
				return err
			}
			record.history = c.request.History
			if c.advance(place, record.Offset+1); !yield(record) {
				return nil
			}
		}
		c.advance(place, response.NextOffset)
	}
	return nil
}
