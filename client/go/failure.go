// This file judges how an attempt has ended, by the table of [L-5].

package rasputin

import (
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

type repeatRule uint8

const (
	repeatNever repeatRule = iota
	repeatAlways
	repeatFewTimes
	repeatAtEachEndpoint
)

// A verdict is one row of the table.
type verdict struct {
	repeat  repeatRule
	unknown bool
	moveOn  bool
}

var (
	refused     = verdict{}
	notServed   = verdict{repeat: repeatAlways, moveOn: true}
	heldUp      = verdict{repeat: repeatAlways}
	answerLost  = verdict{repeat: repeatAlways, unknown: true, moveOn: true}
	notAdmitted = verdict{repeat: repeatAtEachEndpoint, moveOn: true}
)

// Each other reason that the library knows is a refusal.
var verdictOfReason = map[Reason]verdict{
	ReasonNotLeader:        notServed,
	ReasonStoreUnreachable: notServed,
	ReasonDeadlineExceeded: notServed,
	ReasonRangeMismatch:    heldUp,
	ReasonClocksDiffer:     heldUp,
	ReasonConflict:         heldUp,
	ReasonOverloaded:       {repeat: repeatFewTimes},
	ReasonOutcomeUnknown:   answerLost,
	ReasonSessionExpired:   {unknown: true},
	ReasonNotInitialized:   notAdmitted,
	ReasonUnauthenticated:  notAdmitted,
}

// A failure is the end of one attempt.
type failure struct {
	verdict
	err        *Error
	retryAfter time.Duration
	// progress says that a stream has delivered something, from which the next step goes on.
	progress bool
	// hopeless says that the TLS handshake has failed at every endpoint.
	hopeless bool
}

// failureOf judges an error of gRPC.
func failureOf(err error) *failure {
	s := status.Convert(err)
	// Details would ask the global registry, where the program's own stubs may have the name.
	for _, packed := range s.Proto().GetDetails() {
		if detail := new(rasputinv1.ErrorDetail); packed.UnmarshalTo(detail) == nil {
			return judge(s.Code(), s.Message(), detail)
		}
	}
	return judge(s.Code(), s.Message(), nil)
}

func failureOfOperation(err *kvv1.OperationError) *failure {
	return judge(codes.Code(err.Code), err.Message, err.Detail)
}

// streamEnded is the failure of a stream that a node has ended too early, but without an error.
func streamEnded() *failure {
	return judge(codes.Unavailable, "the node has ended the stream", nil)
}

func nodeSilent(limit time.Duration) *failure {
	return judge(codes.DeadlineExceeded, "the node has not answered for "+limit.String(), nil)
}

// upgradeAdvice begins the error of a node that does not know a call or a field [L-36].
const upgradeAdvice = "upgrade the cluster, because this client needs at least version 0.6.0"

func judge(code codes.Code, message string, detail *rasputinv1.ErrorDetail) *failure {
	f := &failure{err: &Error{
		Code:          code,
		Message:       message,
		OldestVersion: Version(detail.GetOldestVersion()),
		OldestOffset:  detail.GetOldestOffset(),
		EndOffset:     detail.GetEndOffset(),
	}}
	f.retryAfter = max(detail.GetRetryAfter().AsDuration(), 0)
	name, known := rasputinv1.ErrorReason_name[int32(detail.GetReason())]
	switch {
	case detail == nil:
		f.verdict = verdictWithoutDetail(code)
	case known && detail.Reason != rasputinv1.ErrorReason_ERROR_REASON_UNSPECIFIED:
		f.err.Reason = Reason(strings.TrimPrefix(name, "ERROR_REASON_"))
		f.verdict = verdictOfReason[f.err.Reason]
	default:
		f.verdict = verdictOfNewReason(code)
	}
	if code == codes.Unimplemented || strings.HasSuffix(message, "is the client newer?") {
		f.err.Message = upgradeAdvice + ": " + message
	}
	if f.err.Reason == ReasonConflict {
		f.err = f.err.at(detail.GetConflict())
	}
	return f
}

func verdictWithoutDetail(code codes.Code) verdict {
	switch code {
	case codes.Unauthenticated, codes.Unimplemented:
		return notAdmitted
	case codes.PermissionDenied:
		return refused
	case codes.Unavailable, codes.Canceled, codes.DeadlineExceeded, codes.Unknown, codes.Internal:
		return answerLost
	}
	return verdict{unknown: true, moveOn: true}
}

func verdictOfNewReason(code codes.Code) verdict {
	switch code {
	case codes.Unavailable:
		return notServed
	case codes.Canceled, codes.DeadlineExceeded, codes.Unknown, codes.Internal:
		return answerLost
	}
	return refused
}
