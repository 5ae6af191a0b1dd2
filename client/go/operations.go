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

// SetOp writes a key. It takes [WithTTL] and [WithKeepExpiry], and in a commit also [InCollection]
// and [WithLease].
func SetOp(key string, value []byte, options ...Option) Op {
	return Op{kind: setOp, key: key, value: value, options: options}
}

// CompareAndSetOp writes a key if the condition holds. It takes [WithTTL] and [WithKeepExpiry]. A
// commit refuses it, because it has comparisons for that.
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

// An opHome is a kind of call that consists of operations.
type opHome struct {
	what string
	// Its operations refuse these options of their single calls [L-41].
	refusals []optionRefusal
}

type optionRefusal struct {
	kinds  optionKinds
	reason string
}

var (
	ofBatch = &opHome{"this operation of a batch", []optionRefusal{
		{collectionOption | timeoutOption | quorumOption | readIndexOption | atOption,
			"it applies to all operations together; pass it to Batch"},
		{stalenessOption | atLeastOption, "a batch reads at the leaders; use Get or a pipeline"},
		{leaseOption, "a lease needs a transaction; use a single call, a pipeline or a commit"},
		{idempotencyOption, "a batch remembers no keys; use a single call, a pipeline or a commit"}}}
	ofCommit = &opHome{"this operation of a commit", []optionRefusal{
		{timeoutOption | idempotencyOption,
			"it applies to all operations together; pass it to Commit or Transact"},
		{quorumOption, "a commit always waits for a quorum; only Set and Batch need it"},
		{readOptions &^ collectionOption, "a commit reads at its own version; use Get or a pipeline"}}}
	ofTransaction = &opHome{"this write of a transaction", ofCommit.refusals}
)

// settings checks the operation.
func (op Op) settings(home *opHome, collection string) (settings, error) {
	allowed, err := deleteOptions|idempotencyOption, checkKeyAndValue(op.key, op.value)
	switch op.kind {
	case 0:
		err = invalid("an operation is empty; make it with GetOp, SetOp or their like")
	case getOp:
		allowed = readOptions
	case setOp:
		allowed |= setOptions
	case appendOp:
		err = invalid("an AppendOp may stand only in the Then of a commit; move it, or use Log.Append")
	case addOp:
		allowed |= expiryOption
	case compareAndSetOp:
		allowed, err = allowed|setOptions, checkCompareAndSet(op.key, op.value, op.condition)
	}
	allowed |= timeoutOption
	for _, option := range op.options {
		for _, refusal := range home.refusals {
			if option.kind&allowed&refusal.kinds != 0 {
				err = cmp.Or(err, invalid("%s does not take the option %s, because %s", home.what,
					option.name, refusal.reason))
			}
		}
	}
	s, optionErr := settings{collection: collection}.with(op.options, home.what, allowed)
	return s, cmp.Or(err, optionErr)
}

func (op Op) inBatch() (*kvv1.BatchOperation, error) {
	s, err := op.settings(ofBatch, "")
	key, encoded := []byte(op.key), &kvv1.BatchOperation{}
	switch op.kind {
	case getOp:
		encoded.Operation = &kvv1.BatchOperation_Get{Get: &kvv1.GetOperation{Key: key}}
	case setOp:
		encoded.Operation = &kvv1.BatchOperation_Set{Set: &kvv1.SetOperation{Key: key,
			Value: op.value, ExpiresAfterMs: s.expiryMs, KeepExpiry: s.has(keepExpiryOption)}}
	case compareAndSetOp:
		cas := &kvv1.CasOperation{Key: key, Value: op.value, ExpiresAfterMs: s.expiryMs,
			KeepExpiry: s.has(keepExpiryOption)}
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
	s, err := op.settings(ofCommit, collection)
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
