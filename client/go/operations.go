// This file has the operations that batches and commits consist of.

package rasputin

import (
	"cmp"
	"strconv"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

// Op is one operation of [Client.Batch] or [Client.Commit]. It refers to the value that it was made
// with, which must not change until that call has returned.
type Op struct {
	kind      opKind
	key       string
	value     []byte
	amount    int64
	log       *logAppend
	condition Condition
	options   []Option
}

const inCommitOptions = collectionOption | leaseOption | keepExpiryOption

type opKind uint8

const (
	getOp opKind = iota + 1
	setOp
	compareAndSetOp
	deleteOp
	addOp
	appendOp
)

// GetOp reads a key. In a commit it takes [InCollection].
func GetOp(key string, options ...Option) Op { return Op{kind: getOp, key: key, options: options} }

// SetOp writes a key. It takes [WithTTL], and in a commit also [InCollection], [WithLease] and
// [WithKeepExpiry].
func SetOp(key string, value []byte, options ...Option) Op {
	return Op{kind: setOp, key: key, value: value, options: options}
}

// CompareAndSetOp writes a key if the condition holds. It takes [WithTTL]. A commit refuses it,
// because it has comparisons for that.
func CompareAndSetOp(key string, value []byte, condition Condition, options ...Option) Op {
	return Op{kind: compareAndSetOp, key: key, value: value, condition: condition, options: options}
}

// DeleteOp removes a key. In a commit it takes [InCollection].
func DeleteOp(key string, options ...Option) Op {
	return Op{kind: deleteOp, key: key, options: options}
}

// OpResult is what became of an [Op]. Unless Err is set, the field for its kind has the result.
type OpResult struct {
	// Err is the error that the single call would have had. It is always nil in a commit.
	Err error
	// Get is the result of [GetOp]. After [AddOp] it has the new value and its version.
	Get Entry
	// Set is the result of [SetOp].
	Set SetResult
	// CompareAndSet is the result of [CompareAndSetOp].
	CompareAndSet CompareAndSetResult
	// Delete is the result of [DeleteOp].
	Delete DeleteResult
}

func (op Op) writes() bool { return op.kind != getOp }

// settings checks the operation. The extra options are those that only a commit takes.
func (op Op) settings(where, collection string, extra optionKinds) (settings, error) {
	allowed := extra & collectionOption
	err := checkKeyAndValue(op.key, op.value)
	switch op.kind {
	case 0:
		err = invalid("an operation is empty; make it with GetOp, SetOp or their like")
	case setOp:
		allowed = extra | expiryOption
	case appendOp:
		err = invalid("an AppendOp may stand only in the Then of a commit; move it, or use Log.Append")
	case addOp:
		allowed |= expiryOption
	case compareAndSetOp:
		allowed, err = expiryOption, checkCompareAndSet(op.key, op.value, op.condition)
	}
	s, optionErr := settings{collection: collection}.with(op.options, where, allowed)
	return s, cmp.Or(err, optionErr)
}

func (op Op) inBatch() (*kvv1.BatchOperation, error) {
	s, err := op.settings("this operation of a batch", "", 0)
	key, encoded := []byte(op.key), &kvv1.BatchOperation{}
	switch op.kind {
	case getOp:
		encoded.Operation = &kvv1.BatchOperation_Get{Get: &kvv1.GetOperation{Key: key}}
	case setOp:
		encoded.Operation = &kvv1.BatchOperation_Set{
			Set: &kvv1.SetOperation{Key: key, Value: op.value, ExpiresAfterMs: s.expiryMs}}
	case compareAndSetOp:
		cas := &kvv1.CasOperation{Key: key, Value: op.value, ExpiresAfterMs: s.expiryMs}
		switch c := op.condition; c.kind {
		case ifValue:
			cas.Expected = &kvv1.CasOperation_ExpectedValue{ExpectedValue: c.value}
		case ifVersion:
			cas.Expected = &kvv1.CasOperation_ExpectedVersion{ExpectedVersion: uint64(c.version)}
		case ifAbsent:
			cas.Expected = &kvv1.CasOperation_ExpectedAbsent{ExpectedAbsent: true}
		}
		encoded.Operation = &kvv1.BatchOperation_Cas{Cas: cas}
	case deleteOp:
		encoded.Operation = &kvv1.BatchOperation_Delete{Delete: &kvv1.DeleteOperation{Key: key}}
	case addOp:
		err = invalid("a batch takes no AddOp; use Add or a commit")
	}
	return encoded, err
}

func (op Op) inCommit(collection string) (*txnv1.Operation, error) {
	s, err := op.settings("this operation of a commit", collection, inCommitOptions)
	key, encoded := []byte(op.key), &txnv1.Operation{Collection: s.collection}
	switch op.kind {
	case getOp:
		encoded.Operation = &txnv1.Operation_Get{Get: &kvv1.GetOperation{Key: key}}
	case setOp:
		encoded.Operation = &txnv1.Operation_Set{Set: &kvv1.SetOperation{Key: key, Value: op.value,
			ExpiresAfterMs: s.expiryMs, LeaseId: s.lease, KeepExpiry: s.has(keepExpiryOption)}}
	case compareAndSetOp:
		err = invalid("a commit takes no CompareAndSetOp; use a Comparison and SetOp")
	case deleteOp:
		encoded.Operation = &txnv1.Operation_Delete{Delete: &kvv1.DeleteOperation{Key: key}}
	case addOp:
		encoded.Operation = &txnv1.Operation_Add{
			Add: &kvv1.AddOperation{Key: key, Amount: op.amount, ExpiresAfterMs: s.expiryMs}}
	}
	return encoded, err
}

// result returns a failure unless the answer is a success of this operation.
func (op Op) result(answer *kvv1.BatchResult) (OpResult, *failure) {
	switch {
	case op.kind == getOp && answer.GetGet() != nil:
		return OpResult{Get: entryOf(op.key, answer.GetGet())}, nil
	case op.kind == setOp && answer.GetSet() != nil:
		return OpResult{Set: setResultOf(answer.GetSet())}, nil
	case op.kind == compareAndSetOp && answer.GetCas() != nil:
		return OpResult{CompareAndSet: compareAndSetResultOf(answer.GetCas())}, nil
	case op.kind == deleteOp && answer.GetDelete() != nil:
		return OpResult{Delete: deleteResultOf(answer.GetDelete())}, nil
	case op.kind == addOp && answer.GetAdd() != nil:
		return OpResult{Get: Entry{Key: op.key, Found: true, Version: Version(answer.GetAdd().Version),
			Value: strconv.AppendInt(nil, answer.GetAdd().Sum, 10)}}, nil
	case answer.GetError() != nil:
		return OpResult{}, failureOfOperation(answer.GetError())
	}
	return OpResult{}, wrongResult()
}

func wrongResult() *failure {
	return &failure{verdict: verdict{unknown: true},
		err: malformed("results that do not fit the operations")}
}
