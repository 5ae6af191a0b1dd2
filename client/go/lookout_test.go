// This file tests that watching a silent node costs nothing while it must be spared [L-35].

package rasputin

import (
	"context"
	"testing"
	"time"
)

func TestLookoutWaitsAnewWhileATransferExplainsTheSilence(t *testing.T) {
	c := connect(t, fakeNode{})
	c.config.AttemptTimeout = time.Second
	l := link{channel: &channel{made: time.Now()}}
	l.noteStream(context.Background())
	c.watchCall(l)
	since := l.lookout.quietSince.Load()
	eventually(t, "a further wait", func() bool { return l.lookout.quietSince.Load() != since })
}
