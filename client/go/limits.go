// This file has the limits that are checked before a request is sent [L-7], and converts durations
// and times for the API.

package rasputin

import (
	"cmp"
	"time"
)

// These are the limits of the API.
const (
	// MaxKeyBytes is the size of the longest key.
	MaxKeyBytes = 8 << 10
	// MaxValueBytes is the size of the largest value.
	MaxValueBytes = 4 << 20
	// MaxRequestBytes is the size of the largest batch or commit, when it is encoded.
	MaxRequestBytes = 16 << 20
	// MaxBatchOps is the number of operations in the largest batch.
	MaxBatchOps = 1024
)

func checkSize(what string, size, limit int) error {
	if size > limit {
		return invalid("the %s has %d bytes; the limit is %d bytes", what, size, limit)
	}
	return nil
}

func checkKey(key string) error {
	if key == "" {
		return invalid("the key is empty: it has 0 bytes, and needs 1 to %d bytes", MaxKeyBytes)
	}
	return checkSize("key", len(key), MaxKeyBytes)
}

func checkKeyAndValue(key string, value []byte) error {
	return cmp.Or(checkKey(key), checkSize("value", len(value), MaxValueBytes))
}

func checkNotNegative[N ~int | ~int64](what string, number N) error {
	if number < 0 {
		return invalid("%s is negative: %v", what, number)
	}
	return nil
}

// checkPartition keeps a number from turning into another when it is cut to 32 bits.
func checkPartition(partition int) error {
	if partition < 0 || int64(partition) >= 1<<31 {
		return invalid("there is no partition %d", partition)
	}
	return nil
}

// milliseconds rounds up, so that a short expiry never means "never".
func milliseconds(duration time.Duration) uint64 {
	if duration <= 0 {
		return 0
	}
	return uint64((duration-1)/time.Millisecond) + 1
}

func durationOf(milliseconds uint64) time.Duration {
	return time.Duration(milliseconds) * time.Millisecond
}

// unixMilliseconds gives 0 for the zero time, which means that none is set.
func unixMilliseconds(what string, t time.Time) (uint64, error) {
	if t.IsZero() {
		return 0, nil
	}
	if t.UnixMilli() < 0 {
		return 0, invalid("%s lies before 1970", what)
	}
	return uint64(t.UnixMilli()), nil
}

// nonZeroMilliseconds is for fields in which the API would take the start of 1970 for "not set".
func nonZeroMilliseconds(what string, t time.Time) (uint64, error) {
	if t.UnixMilli() == 0 {
		return 0, invalid("%s is the Unix time 0; use the zero time.Time to set none", what)
	}
	return unixMilliseconds(what, t)
}

func timeOf(unixMilliseconds uint64) time.Time { return time.UnixMilli(int64(unixMilliseconds)) }
