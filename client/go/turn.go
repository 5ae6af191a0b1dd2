// This file lets transactions on a busy key take turns [L-21].

package rasputin

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
	rasputinv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/v1"
)

// A node answers a wait for a turn within about two seconds.
const turnAttemptTimeMin = 3 * time.Second

// A turn is what one run of a transaction passes to the next.
type turn struct {
	queue, granted []byte
	tooSlow        string
	conflict       *rasputinv1.ConflictKey
	deadline       time.Time // It holds once the transaction has queued.
}

// noteAnswer takes the call that has ended a run, and with it the turn if it carried one.
func (t *turn) noteAnswer(request *txnv1.CommitRequest, response *txnv1.CommitResponse) {
	t.queue, t.tooSlow, t.conflict = response.Queue, response.TooSlow, response.Conflict
	if len(request.Turn) > 0 {
		t.granted = nil
	}
}

// lastConflict returns the error of a transaction that gives up after this run.
func (t *turn) lastConflict(runs int) error {
	message := fmt.Sprintf("others have changed what the transaction read, in each of its %d runs",
		runs)
	if t.tooSlow != "" {
		message += "; " + t.tooSlow
	}
	return newError(codes.Aborted, ReasonConflict, "%s", message).at(t.conflict).
		because(context.DeadlineExceeded)
}

// afterLoss adds the key of an earlier run's conflict to an error that only says that the time is
// over. The deadline of a context usually passes within a run, and not between two.
func afterLoss(err error, conflict *rasputinv1.ConflictKey) error {
	if e, own := err.(*Error); own && e.Code == codes.DeadlineExceeded && e.Conflict == nil {
		return e.at(conflict)
	}
	return err
}

// awaitTurn returns no turn after any failure, and when the time of the runs is over.
func (c *Client) awaitTurn(ctx context.Context, p plan, queue []byte, began time.Time,
	runs *attempts) ([]byte, error) {
	p.lane, p.attemptTimeout = waitingCalls, max(p.attemptTimeout, turnAttemptTimeMin)
	for time.Until(runs.deadline) >= runs.least {
		p.timeout = min(p.timeout, time.Until(runs.deadline))
		request := &txnv1.AwaitTurnRequest{Queue: queue, WaitedMs: milliseconds(time.Since(began))}
		var response txnv1.AwaitTurnResponse
		err := c.call(ctx, p, txnv1.TxnService_AwaitTurn_FullMethodName, request, &response)
		if err != nil {
			return nil, err
		} else if len(response.Turn) > 0 {
			return response.Turn, nil
		}
	}
	return nil, nil
}

// endTurn hands on the turn of a run without a commit, if it has one.
func (c *Client) endTurn(ctx context.Context, p plan, granted []byte) {
	if len(granted) > 0 {
		p.timeout = min(p.timeout, p.attemptTimeout)
		// After a failure the turn ends by itself.
		_ = c.call(ctx, p, commitMethod, &txnv1.CommitRequest{Turn: granted},
			new(txnv1.CommitResponse))
	}
}
