// This file has the one type of error and its sentinels [L-6].

package rasputin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/grpc/codes"

	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

// Reason says why a call failed, more exactly than its code. It is empty if the error comes from
// gRPC or the network, or if the node gave a reason that is newer than this library.
type Reason string

// These are the reasons of the API, whose table of outcomes explains them.
const (
	ReasonNotLeader          Reason = "NOT_LEADER"
	ReasonRangeMismatch      Reason = "RANGE_MISMATCH"
	ReasonOverloaded         Reason = "OVERLOADED"
	ReasonOutcomeUnknown     Reason = "OUTCOME_UNKNOWN"
	ReasonInvalidArgument    Reason = "INVALID_ARGUMENT"
	ReasonNotFound           Reason = "NOT_FOUND"
	ReasonAlreadyExists      Reason = "ALREADY_EXISTS"
	ReasonFailedPrecondition Reason = "FAILED_PRECONDITION"
	ReasonSessionExpired     Reason = "SESSION_EXPIRED"
	ReasonDeadlineExceeded   Reason = "DEADLINE_EXCEEDED"
	ReasonDataLoss           Reason = "DATA_LOSS"
	ReasonStoreUnreachable   Reason = "STORE_UNREACHABLE"
	ReasonNotInitialized     Reason = "NOT_INITIALIZED"
	ReasonUnauthenticated    Reason = "UNAUTHENTICATED"
	ReasonPermissionDenied   Reason = "PERMISSION_DENIED"
	ReasonConflict           Reason = "CONFLICT"
	ReasonHistoryGone        Reason = "HISTORY_GONE"
	ReasonClocksDiffer       Reason = "CLOCKS_DIFFER"
	ReasonOffsetOutOfRange   Reason = "OFFSET_OUT_OF_RANGE"
	ReasonObjectGone         Reason = "OBJECT_GONE"
	ReasonQuotaExceeded      Reason = "QUOTA_EXCEEDED"
)

// These sentinels are for [errors.Is]. The library never returns them by themselves.
var (
	// ErrOutcomeUnknown means that a write may have happened, or may still happen. Such an error
	// matches no sentinel of a refusal.
	ErrOutcomeUnknown = errors.New("rasputin: the outcome is unknown")
	// ErrClosed means that the client, or something that it has made, was closed.
	ErrClosed = errors.New("rasputin: closed")
	// ErrNotAcquired means that the wait for a lock has ended without it.
	ErrNotAcquired = errors.New("rasputin: not acquired")
	// ErrUnavailable means that no node could serve the call in time.
	ErrUnavailable = errors.New("rasputin: unavailable")
	// ErrInvalidArgument means that the request breaks a rule or a limit.
	ErrInvalidArgument = errors.New("rasputin: invalid argument")
	// ErrNotFound means that a collection or a named subscriber does not exist, or that a client
	// lease has ended.
	ErrNotFound = errors.New("rasputin: not found")
	// ErrAlreadyExists means that a collection of another type or a subscriber has the name, or
	// that an idempotency key was used before.
	ErrAlreadyExists = errors.New("rasputin: already exists")
	// ErrFailedPrecondition means that the state of the cluster or a required condition is in the
	// way.
	ErrFailedPrecondition = errors.New("rasputin: failed precondition")
	// ErrConflict means that other transactions were in the way until the timeout.
	// Error.Conflict says where.
	ErrConflict = errors.New("rasputin: conflict")
	// ErrOverloaded means that the cluster has asked the client to slow down.
	ErrOverloaded = errors.New("rasputin: overloaded")
	// ErrQuotaExceeded means that the collection holds more than its quota.
	ErrQuotaExceeded = errors.New("rasputin: quota exceeded")
	// ErrHistoryGone means that the history does not reach back to the version, or that a position
	// belongs to another cluster, collection or history.
	ErrHistoryGone = errors.New("rasputin: history gone")
	// ErrOffsetOutOfRange means that an offset is trimmed, or lies beyond the end of its partition.
	ErrOffsetOutOfRange = errors.New("rasputin: offset out of range")
	// ErrObjectGone means that the transfer of an object must begin again.
	ErrObjectGone = errors.New("rasputin: object gone")
	// ErrUnauthenticated means that the client has no valid certificate or token.
	ErrUnauthenticated = errors.New("rasputin: unauthenticated")
	// ErrPermissionDenied means that no grant of the user covers the request.
	ErrPermissionDenied = errors.New("rasputin: permission denied")
	// ErrDataLoss means that a replica is damaged, or that bytes have failed their checksum.
	ErrDataLoss = errors.New("rasputin: data loss")
)

var sentinelOfCode = map[codes.Code]error{
	codes.Unavailable:        ErrUnavailable,
	codes.InvalidArgument:    ErrInvalidArgument,
	codes.NotFound:           ErrNotFound,
	codes.AlreadyExists:      ErrAlreadyExists,
	codes.FailedPrecondition: ErrFailedPrecondition,
	codes.Unauthenticated:    ErrUnauthenticated,
	codes.PermissionDenied:   ErrPermissionDenied,
	codes.DataLoss:           ErrDataLoss,
}

var sentinelOfReason = map[Reason]error{
	ReasonConflict:         ErrConflict,
	ReasonOverloaded:       ErrOverloaded,
	ReasonQuotaExceeded:    ErrQuotaExceeded,
	ReasonHistoryGone:      ErrHistoryGone,
	ReasonOffsetOutOfRange: ErrOffsetOutOfRange,
	ReasonObjectGone:       ErrObjectGone,
}

// A ConflictKey is the key or interval on which a call has met another transaction.
type ConflictKey struct {
	_ struct{} // Literals must name their fields, so that later versions can add some.

	// Collection is the name of its collection.
	Collection string
	// Key is the key, or the first key of the interval. It is cut after 1 KiB.
	Key string
	// IsInterval says that the conflict lies somewhere in an interval.
	IsInterval bool
	// End is the first key behind that interval. It is cut like Key, and is empty at the end of the
	// collection.
	End string
}

// Error is the type of all errors of this library. Besides the sentinels of this package, it
// matches [context.Canceled] if the call was cancelled, and [context.DeadlineExceeded] if the call
// ran out of time. In the latter case its fields tell of the last attempt.
type Error struct {
	// Code is the gRPC code.
	Code codes.Code
	// Reason is more exact than the code, but may be empty.
	Reason Reason
	// Message is a sentence for people. It contains no keys, values or tokens.
	Message string
	// OutcomeUnknown says that a write may have happened, or may still happen.
	OutcomeUnknown bool
	// OldestVersion is the lowest version that can still be read, with [ReasonHistoryGone].
	OldestVersion Version
	// OldestOffset and EndOffset are the bounds of the partition, with [ReasonOffsetOutOfRange].
	OldestOffset, EndOffset uint64
	// Conflict is the key that was in the way, or nil if no node has named one. It comes with
	// [ReasonConflict], and when a transaction that has lost a run runs out of time in a later one.
	Conflict *ConflictKey

	cause     error
	unreached bool // The attempt has got no connection.
}

// Error returns the reason or the code, and the message.
func (e *Error) Error() string {
	if e.Reason == "" {
		return fmt.Sprintf("rasputin: %v: %s", e.Code, e.Message)
	}
	return fmt.Sprintf("rasputin: %s: %s", e.Reason, e.Message)
}

// Is reports whether target is a sentinel that describes this error.
func (e *Error) Is(target error) bool {
	if e.OutcomeUnknown {
		return target == ErrOutcomeUnknown
	}
	return target != nil &&
		(target == sentinelOfCode[e.Code] || target == sentinelOfReason[e.Reason])
}

// Unwrap returns what ended the call on this side, such as the error of its context, or nil.
func (e *Error) Unwrap() error { return e.cause }

func (e *Error) because(cause error) *Error {
	changed := *e
	changed.cause = cause
	return &changed
}

const conflictHint = "; the error's field Conflict has the key"

// at returns the error with the key that a node has named, if there is one [L-46].
func (e *Error) at(named *rasputinv1.ConflictKey) *Error {
	if named == nil {
		return e
	}
	changed := *e
	changed.Message += conflictHint
	changed.Conflict = &ConflictKey{Collection: named.Collection, Key: string(named.Key),
		IsInterval: named.IsInterval, End: string(named.End)}
	return &changed
}

// From such a clause on, a message denies a write or advises a repeat [L-6].
var denial = regexp.MustCompile(`(?s)[:;]?[^:;]*\b(executed|again|retry|repeat|nothing)\b.*`)

// afterUnknown returns the error of a write of which some attempt may have been executed.
func (e *Error) afterUnknown() *Error {
	if e.Reason == ReasonInvalidArgument { // Each attempt has got this answer.
		return e
	}
	last := cmp.Or(string(e.Reason), e.Code.String()) + ": " +
		strings.TrimSuffix(e.Message, conflictHint)
	unknown := &Error{Code: codes.Unknown, Reason: e.Reason, Message: e.Message,
		OutcomeUnknown: true, cause: e.cause}
	if e.Reason != ReasonSessionExpired {
		unknown.Reason = ReasonOutcomeUnknown
	}
	if !e.OutcomeUnknown {
		unknown.Message = "the write may have been executed, so read before you write again; " +
			"the last attempt ended with " + denial.ReplaceAllString(last, "")
	}
	return unknown
}

func newError(code codes.Code, reason Reason, format string, arguments ...any) *Error {
	return &Error{Code: code, Reason: reason, Message: fmt.Sprintf(format, arguments...)}
}

func invalid(format string, arguments ...any) error {
	return newError(codes.InvalidArgument, ReasonInvalidArgument, format, arguments...)
}

// malformed is the error for an answer that breaks the rules of the API.
func malformed(what string) *Error {
	return newError(codes.Internal, "", "a node has sent %s; report this fault", what)
}

func closedError(what string) *Error {
	return newError(codes.Canceled, "", "the %s is closed", what).because(ErrClosed)
}

func timeoutError() *Error {
	return newError(codes.DeadlineExceeded, ReasonDeadlineExceeded, "the call ran out of time").
		because(context.DeadlineExceeded)
}

// contextError returns the error for a context that has ended.
func contextError(ctx context.Context) *Error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return timeoutError()
	}
	return newError(codes.Canceled, "", "the call was cancelled").because(context.Canceled)
}
