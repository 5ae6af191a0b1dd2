// What became of a call, judged as docs/reference/errors.md says and by nothing else.
package main

import (
	"strings"

	"google.golang.org/grpc/status"

	errorv1 "rasputin.test/porcupine/stubs/rasputin/v1"
)

type outcome uint8

const (
	answered outcome = iota
	notExecuted
	outcomeUnknown
)

// judgeError classifies one attempt of a mutation.
func judgeError(err error) outcome {
	if err == nil {
		return answered
	}
	answer := status.Convert(err)
	for _, detail := range answer.Details() {
		if why, ok := detail.(*errorv1.ErrorDetail); ok {
			return judgeReason(why.GetReason())
		}
	}
	// Go's words for a connection that was never there: nothing was sent.
	if strings.HasPrefix(answer.Message(), "connection error:") {
		return notExecuted
	}
	return outcomeUnknown
}

func judgeReason(reason errorv1.ErrorReason) outcome {
	switch reason {
	case errorv1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
		errorv1.ErrorReason_ERROR_REASON_SESSION_EXPIRED:
		return outcomeUnknown
	default:
		return notExecuted
	}
}
