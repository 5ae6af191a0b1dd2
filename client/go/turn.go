// This file lets transactions on a busy key take turns [L-21].

package rasputin

import (
	"context"
	"time"

	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

// A node answers a wait for a turn within about two seconds.
const turnAttemptTimeMin = 3 * time.Second

// A turn is what one run of a transaction passes to the next.
type turn struct {
	queue, granted []byte
	deadline       time.Time // It holds once the transaction has queued.
}

// awaitTurn returns nil after any failure, and when the time of the runs is over.
func (c *Client) awaitTurn(ctx context.Context, p plan, queue []byte, began time.Time,
	runs *attempts) []byte {
	p.lane, p.attemptTimeout = waitingCalls, max(p.attemptTimeout, turnAttemptTimeMin)
	for time.Until(runs.deadline) >= runs.least {
		p.timeout = min(p.timeout, time.Until(runs.deadline))
		request := &txnv1.AwaitTurnRequest{Queue: queue, WaitedMs: milliseconds(time.Since(began))}
		var response txnv1.AwaitTurnResponse
		if c.call(ctx, p, txnv1.TxnService_AwaitTurn_FullMethodName, request, &response) != nil {
			break
		}
		if len(response.Turn) > 0 {
			return response.Turn
		}
	}
	return nil
}
