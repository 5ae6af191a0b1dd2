// Writes as requests of KvService, alone or in a batch, and their answers as outputs of the model.
package main

import (
	"context"
	"fmt"

	kvv1 "rasputin.test/porcupine/stubs/rasputin/kv/v1"
	typev1 "rasputin.test/porcupine/stubs/rasputin/type/v1"
)

// mutation is an input with the bytes that stand for its values; in a batch it may be a get.
type mutation struct {
	input    input
	written  []byte
	expected []byte // Cas; nil: that the key is absent.
}

// result is what became of one mutation.
type result struct {
	became outcome
	output output
	held   []byte // What the key held: of a get and of a cas that failed.
}

func (m mutation) inBatch(keys layout) *kvv1.BatchOperation {
	key := keys.key(m.input.place)
	switch m.input.kind {
	case operationGet:
		return &kvv1.BatchOperation{Operation: &kvv1.BatchOperation_Get{
			Get: &kvv1.GetOperation{Key: key}}}
	case operationSet:
		return &kvv1.BatchOperation{Operation: &kvv1.BatchOperation_Set{
			Set: &kvv1.SetOperation{Key: key, Value: m.written}}}
	case operationDelete:
		return &kvv1.BatchOperation{Operation: &kvv1.BatchOperation_Delete{
			Delete: &kvv1.DeleteOperation{Key: key}}}
	default:
		cas := &kvv1.CasOperation{Key: key, Value: m.written}
		if m.expected == nil {
			cas.Expected = &kvv1.CasOperation_ExpectedAbsent{ExpectedAbsent: true}
		} else {
			cas.Expected = &kvv1.CasOperation_ExpectedValue{ExpectedValue: m.expected}
		}
		return &kvv1.BatchOperation{Operation: &kvv1.BatchOperation_Cas{Cas: cas}}
	}
}

// send makes one attempt at a single mutation.
func (m mutation) send(deadline context.Context, stub kvv1.KvServiceClient, keys layout,
	id *typev1.RequestId) (result, error) {
	key := keys.key(m.input.place)
	switch m.input.kind {
	case operationSet:
		_, err := stub.Set(deadline,
			&kvv1.SetRequest{Key: key, Value: m.written, RequestId: id})
		return result{}, err
	case operationDelete:
		response, err := stub.Delete(deadline, &kvv1.DeleteRequest{Key: key, RequestId: id})
		if err != nil {
			return result{}, err
		}
		return ofDelete(response)
	default:
		request := &kvv1.CasRequest{Key: key, Value: m.written, RequestId: id}
		if m.expected == nil {
			request.Expected = &kvv1.CasRequest_ExpectedAbsent{ExpectedAbsent: true}
		} else {
			request.Expected = &kvv1.CasRequest_ExpectedValue{ExpectedValue: m.expected}
		}
		response, err := stub.Cas(deadline, request)
		if err != nil {
			return result{}, err
		}
		return ofCas(response)
	}
}

func ofDelete(response *kvv1.DeleteResponse) (result, error) {
	found, err := decode(response.Found, response.PreviousValue)
	return result{output: output{found: found}}, err
}

func ofCas(response *kvv1.CasResponse) (result, error) {
	if response.Success {
		return result{output: output{success: true}}, nil
	}
	found, err := decode(response.Found, response.Value)
	return result{output: output{found: found}, held: response.Value}, err
}

// ofBatch reads the result of one operation of a batch.
func ofBatch(response *kvv1.BatchResult) (result, error) {
	switch one := response.Result.(type) {
	case *kvv1.BatchResult_Get:
		found, err := decode(one.Get.Found, one.Get.Value)
		return result{output: output{found: found}, held: one.Get.Value}, err
	case *kvv1.BatchResult_Set:
		return result{}, nil
	case *kvv1.BatchResult_Delete:
		return ofDelete(one.Delete)
	case *kvv1.BatchResult_Cas:
		return ofCas(one.Cas)
	case *kvv1.BatchResult_Error:
		return result{became: judgeReason(one.Error.GetDetail().GetReason())}, nil
	default:
		return result{}, wrongAnswer(fmt.Sprintf("an operation of a batch was answered %T", one))
	}
}
