// This file has the keys by which programs name their own writes [L-33].

package rasputin

import (
	"context"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

const idempotencyKeyBytesMax = 256

// WithIdempotencyKey names a write with at most 256 bytes of UTF-8, such as the number of an order.
// For 24 hours after a success, a repeat from any process of the same user changes nothing and gets
// the first answer. Another write under that name gives [ErrAlreadyExists], and so does a repeated
// transaction. Batches and producers refuse this option.
func WithIdempotencyKey(key string) Option {
	err := checkSize("idempotency key", len(key), idempotencyKeyBytesMax)
	if key == "" {
		err = invalid("the idempotency key is empty; give it a text, or leave the option out")
	} else if !utf8.ValidString(key) { // In a pipeline, it would spoil the message of other writes.
		err = invalid("the idempotency key is not UTF-8; pass it as hexadecimal text")
	}
	return Option{"WithIdempotencyKey", idempotencyOption, err,
		func(s *settings) { s.idempotencyKey = key }}
}

// WithRepeated makes [Client.Commit] store whether its idempotency key was used before, so that the
// result is that of the first commit. After an error it stores nothing.
func WithRepeated(into *bool) Option {
	return Option{"WithRepeated", repeatedOption, nil, func(s *settings) { s.repeated = into }}
}

// checkUnused returns an error if a transaction has an idempotency key that is, or may be, used.
func (c *Client) checkUnused(ctx context.Context, s *settings) error {
	if s.idempotencyKey == "" {
		return nil
	}
	var response txnv1.CommitResponse
	err := c.call(ctx, s.plan, commitMethod, &txnv1.CommitRequest{IdempotencyKey: s.idempotencyKey},
		&response)
	if err == nil && response.Repeated {
		return committedBefore()
	}
	return err
}

func committedBefore() error {
	return newError(codes.AlreadyExists, ReasonAlreadyExists, "a transaction with this idempotency "+
		"key was committed before, so nothing was done again; read what it has written")
}
