// This file has the atomic add, alone, in commits and in transactions [L-20].

package rasputin

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
)

// Sum returns the new value after an [AddOp].
func (r OpResult) Sum() int64 {
	sum, _ := strconv.ParseInt(string(r.Get.Value), 10, 64) // The library has written this number.
	return sum
}

// Add adds to a key atomically, and returns the sum. The value is a decimal 64-bit integer as text,
// and an absent key counts as 0. Any other value, or an overflow, gives [ErrFailedPrecondition]. It
// takes [InCollection], [WithIdempotencyKey], and [WithTTL], which applies only if the add creates
// the key.
func (c *Client) Add(ctx context.Context, key string, amount int64, options ...Option) (
	int64, error) {
	s, err := c.settings(options, "Add", deleteOptions|expiryOption|idempotencyOption)
	if err != nil {
		return 0, err
	}
	add := AddOp(key, amount, WithTTL(durationOf(s.expiryMs)))
	result, err := c.commit(ctx, &s, Commit{Then: []Op{add}})
	if err != nil {
		return 0, err
	} else if !result.Success {
		return 0, wrongResult().err.afterUnknown()
	}
	return result.Results[0].Sum(), nil
}

// AddOp is [Client.Add] for a commit. It takes [InCollection] and [WithTTL]. A batch refuses it.
func AddOp(key string, amount int64, options ...Option) Op {
	return Op{kind: addOp, key: key, amount: amount, options: options}
}

// Add is [Client.Add] for a transaction. It reads nothing, so it conflicts with nobody unless the
// transaction also reads the key. It takes [InCollection] and [WithTTL].
func (tx *Tx) Add(key string, amount int64, options ...Option) {
	tx.lockToChange()
	defer tx.mu.Unlock()
	add := AddOp(key, amount, slices.Clone(options)...)
	where := tx.placeOfWrite(add)
	var err error
	op := tx.writes[where]
	switch op.kind {
	case addOp:
		op.amount, err = sumOf(op.amount, amount)
	case setOp:
		op.value, err = addToText(op.value, amount)
	case deleteOp:
		op = SetOp(key, strconv.AppendInt(nil, amount, 10), add.options...)
	default:
		op = add
	}
	tx.writes[where], tx.mistake = op, cmp.Or(tx.mistake, err)
}

// addedTo returns what the add makes of a stored entry.
func (op Op) addedTo(stored Entry) (Entry, error) {
	if !stored.Found {
		stored.Value = []byte("0")
	}
	value, err := addToText(stored.Value, op.amount)
	if err != nil {
		return Entry{}, err
	}
	return Entry{Key: op.key, Found: true, Value: value, Expires: stored.Expires,
		Lease: stored.Lease}, nil
}

func addToText(text []byte, amount int64) ([]byte, error) {
	number, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || text[0] == '+' {
		return nil, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			"an add needs a decimal 64-bit integer; set the key to one, or delete it")
	}
	sum, err := sumOf(number, amount)
	return strconv.AppendInt(nil, sum, 10), err
}

func sumOf(a, b int64) (int64, error) {
	if (a+b > a) != (b > 0) {
		return 0, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
			"the sum of an add does not fit into 64 bits; add less, or reset the key")
	}
	return a + b, nil
}
