// This file counts the values of one cell, and writes them as a histogram [L-26].

package rasputin

import (
	"encoding/binary"
	"math"
	"slices"

	tsv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/timeseries/v1"
)

const (
	valueMax = 0x1p64
	// This is the relative bucket of the magnitude 1.
	bucketOfOne = 4437
)

// bucketCounts counts in consecutive buckets. Its zero value is ready.
type bucketCounts struct {
	first  int // It is the bucket of counts[0].
	counts []uint64
}

func (b *bucketCounts) add(bucket int) {
	switch size := len(b.counts); {
	case size == 0:
		b.first, b.counts = bucket, make([]uint64, 1)
	case bucket < b.first:
		// Some spare room keeps falling values from moving all counts each time.
		added := b.first - bucket + size/4
		b.first, b.counts = b.first-added, slices.Concat(make([]uint64, added), b.counts)
	case bucket >= b.first+size:
		b.counts = append(b.counts, make([]uint64, bucket-b.first-size+1)...)
	}
	b.counts[bucket-b.first]++
}

// used returns the buckets that have values, in ascending order.
func (b *bucketCounts) used() (buckets []int32, counts []uint64) {
	for i, count := range b.counts {
		if count != 0 {
			buckets, counts = append(buckets, int32(b.first+i)), append(counts, count)
		}
	}
	return buckets, counts
}

// appendTo writes the buckets of one sign for the field `exact`.
func (b *bucketCounts) appendTo(out []byte) []byte {
	var part []byte
	if buckets, counts := b.used(); len(buckets) > 0 {
		before := buckets[0]
		part = appendVarints(part, uint64(before), uint64(buckets[len(buckets)-1]-before))
		for i, bucket := range buckets {
			part, before = appendVarints(part, uint64(bucket-before), counts[i]), bucket
		}
	}
	return append(appendVarints(out, uint64(len(part))), part...)
}

func appendVarints(out []byte, numbers ...uint64) []byte {
	for _, number := range numbers {
		out = binary.AppendUvarint(out, number)
	}
	return out
}

// A valueCounter counts values of each sign by their magnitude. Its zero value is ready.
type valueCounter struct {
	count, zeros, lastMs uint64
	sum, min, max, last  float64
	positive, negative   bucketCounts
}

// add takes a value that is at most valueMax away from 0.
func (c *valueCounter) add(value float64, timeMs uint64) {
	if c.count == 0 || value < c.min {
		c.min = value
	}
	if c.count == 0 || value > c.max {
		c.max = value
	}
	c.count, c.sum, c.last, c.lastMs = c.count+1, c.sum+value, value, timeMs
	magnitude, relative := math.Abs(value), 0
	if magnitude >= 1/valueMax {
		relative = int(100*math.Log(magnitude) + (bucketOfOne + 0.5))
	}
	switch {
	case value > 0:
		c.positive.add(relative)
	case value < 0:
		c.negative.add(relative)
	default:
		c.zeros++
	}
}

func (c *valueCounter) histogram() *tsv1.Histogram {
	exact := append(appendVarints([]byte{0x60, 0x06}, c.count), 0)
	for _, number := range []float64{c.sum, c.min, c.max, c.last} {
		exact = binary.BigEndian.AppendUint64(append(exact, 3), math.Float64bits(number))
	}
	exact = c.negative.appendTo(c.positive.appendTo(appendVarints(exact, c.lastMs, c.zeros)))
	return &tsv1.Histogram{Count: c.count, Sum: c.sum, Min: c.min, Max: c.max, Last: c.last,
		Exact: exact}
}
