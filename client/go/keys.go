// This file has the calls on single keys.

package rasputin

import (
	"cmp"
	"context"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

const (
	// Only sets can be acknowledged by the leader alone, so the other writes have the quorum that
	// they may ask for.
	deleteOptions = collectionOption | quorumOption
	setOptions    = deleteOptions | expiryOption | leaseOption | keepExpiryOption
)

// Get reads a key. If the key does not exist, [Entry.Found] is false and there is no error. It
// takes [InCollection], [At], [AtLeast], [WithStaleness] and [WithReadIndex].
func (c *Client) Get(ctx context.Context, key string, options ...Option) (Entry, error) {
	s, err := c.settings(options, "Get", readOptions)
	if err := cmp.Or(err, checkKey(key)); err != nil {
		return Entry{}, err
	}
	return c.get(ctx, &s, key)
}

func (c *Client) get(ctx context.Context, s *settings, key string) (Entry, error) {
	var response kvv1.GetResponse
	err := c.call(ctx, s.planFor(key), kvv1.KvService_Get_FullMethodName, s.getRequest(key),
		&response)
	if err != nil {
		return Entry{}, err
	}
	return entryOf(key, &response), nil
}

// Set writes a key, whatever it held. It takes [InCollection], [WithTTL], [WithLease],
// [WithKeepExpiry], [WithQuorum] and [WithIdempotencyKey].
func (c *Client) Set(ctx context.Context, key string, value []byte, options ...Option) (
	SetResult, error) {
	s, err := c.settings(options, "Set", setOptions|idempotencyOption)
	if err := cmp.Or(err, checkKeyAndValue(key, value)); err != nil {
		return SetResult{}, err
	}
	request, response := s.setRequest(key, value), &kvv1.SetResponse{}
	err = c.write(ctx, s.planFor(key), kvv1.KvService_Set_FullMethodName, &request.RequestId,
		request, response)
	if err != nil {
		return SetResult{}, err
	}
	return setResultOf(response), nil
}

// CompareAndSet writes a key if the condition holds, which is [IfVersion], [IfValue] or [IfAbsent].
// If it does not hold, [CompareAndSetResult.Success] is false and there is no error. It takes
// the options of [Client.Set].
func (c *Client) CompareAndSet(ctx context.Context, key string, value []byte, condition Condition,
	options ...Option) (CompareAndSetResult, error) {
	s, err := c.settings(options, "CompareAndSet", setOptions|idempotencyOption)
	if err := cmp.Or(err, checkCompareAndSet(key, value, condition)); err != nil {
		return CompareAndSetResult{}, err
	}
	request, response := s.compareAndSetRequest(key, value, condition), &kvv1.CasResponse{}
	err = c.write(ctx, s.planFor(key), kvv1.KvService_Cas_FullMethodName, &request.RequestId,
		request, response)
	if err != nil {
		return CompareAndSetResult{}, err
	}
	return compareAndSetResultOf(response), nil
}

// Delete removes a key. A missing key is not an error. It takes [InCollection], [WithQuorum] and
// [WithIdempotencyKey].
func (c *Client) Delete(ctx context.Context, key string, options ...Option) (DeleteResult, error) {
	s, err := c.settings(options, "Delete", deleteOptions|idempotencyOption)
	if err := cmp.Or(err, checkKey(key)); err != nil {
		return DeleteResult{}, err
	}
	request, response := s.deleteRequest(key), &kvv1.DeleteResponse{}
	err = c.write(ctx, s.planFor(key), kvv1.KvService_Delete_FullMethodName, &request.RequestId,
		request, response)
	if err != nil {
		return DeleteResult{}, err
	}
	return deleteResultOf(response), nil
}

func checkCompareAndSet(key string, value []byte, condition Condition) error {
	if condition.kind == ifPresent || condition.kind == ifEntries {
		return invalid("a compare-and-set takes only IfVersion, IfValue or IfAbsent")
	}
	return cmp.Or(checkKeyAndValue(key, value), condition.check())
}

func (s *settings) getRequest(key string) *kvv1.GetRequest {
	return &kvv1.GetRequest{Collection: s.collection, Key: []byte(key), Consistency: s.consistency,
		At: s.at, StalenessMaxMs: s.stalenessMs, AtLeastVersion: s.atLeast}
}

func (s *settings) setRequest(key string, value []byte) *kvv1.SetRequest {
	return &kvv1.SetRequest{Collection: s.collection, Key: []byte(key), Value: value,
		ExpiresAfterMs: s.expiryMs, LeaseId: s.lease, Durability: s.durability,
		KeepExpiry: s.has(keepExpiryOption), IdempotencyKey: s.idempotencyKey}
}

func (s *settings) compareAndSetRequest(key string, value []byte, c Condition) *kvv1.CasRequest {
	request := &kvv1.CasRequest{Collection: s.collection, Key: []byte(key), Value: value,
		ExpiresAfterMs: s.expiryMs, LeaseId: s.lease, KeepExpiry: s.has(keepExpiryOption),
		IdempotencyKey: s.idempotencyKey}
	switch c.kind {
	case ifValue:
		request.Expected = &kvv1.CasRequest_ExpectedValue{ExpectedValue: c.value}
	case ifVersion:
		request.Expected = &kvv1.CasRequest_ExpectedVersion{ExpectedVersion: uint64(c.version)}
	case ifAbsent:
		request.Expected = &kvv1.CasRequest_ExpectedAbsent{ExpectedAbsent: true}
	}
	return request
}

func (s *settings) deleteRequest(key string) *kvv1.DeleteRequest {
	return &kvv1.DeleteRequest{Collection: s.collection, Key: []byte(key),
		IdempotencyKey: s.idempotencyKey}
}
