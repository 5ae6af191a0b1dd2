// This file opens the streams of a pipeline, sends on them and receives their results.

package rasputin

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	kvv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/kv/v1"
)

// A pipelineStream takes operations until it is retired. It then delivers what it still owes, while
// the next one is already in use. The lock of the pipeline protects all fields that change.
type pipelineStream struct {
	link     link
	stream   grpc.ClientStream
	cancel   context.CancelFunc
	owed     int
	retired  bool
	answered bool
	givenUp  *failure
	message  pipelineMessage // Only the goroutine that sends uses it.
}

// A pipelineMessage has operations that a stream owes, but has not sent yet.
type pipelineMessage struct {
	operations []*kvv1.PipelineOperation
	bytes      int
	longest    time.Duration
}

// A streamSet has the streams that take operations. Only the goroutine that sends uses it.
type streamSet struct {
	toEndpoint *pipelineStream
	toLeaders  map[string]*pipelineStream
	missing    []string // These leaders had operations, but no stream.
}

// to returns the stream for an operation of this leader.
func (set *streamSet) to(leader string) *pipelineStream {
	if s := set.toLeaders[leader]; s != nil {
		return s
	}
	if leader != "" && !slices.Contains(set.missing, leader) {
		set.missing = append(set.missing, leader)
	}
	return set.toEndpoint
}

func (s *pipelineStream) retire() {
	s.retired = true
	if s.owed == 0 {
		s.cancel()
	}
}

func (s *pipelineStream) giveUp(f *failure) {
	s.retired, s.givenUp = true, f
	s.cancel()
}

// send runs as a goroutine. It sends whatever is ready, without a timer.
func (p *Pipeline) send() {
	streams := &streamSet{toLeaders: map[string]*pipelineStream{}}
	for p.lifetime.Err() == nil {
		credentials := p.client.credentials.get(time.Now())
		switch filled, wanted := p.nextMessages(streams, credentials); {
		case filled:
			p.sendMessage(streams.toEndpoint)
			for _, s := range streams.toLeaders {
				p.sendMessage(s)
			}
			p.openLeaderStreams(streams, credentials)
		case wanted:
			streams.toEndpoint = p.openStream(credentials)
		default:
			select {
			case <-p.sendable:
			case <-p.lifetime.Done():
			}
		}
	}
}

// nextMessages fills the messages of the streams, or else says whether a new stream to an endpoint
// is wanted. That one takes all operations whose leader has none.
func (p *Pipeline) nextMessages(streams *streamSet, credentials *credentialSet) (
	filled, wanted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.connecting = false
	if p.queue.next() == nil {
		return false, false
	}
	for leader, s := range streams.toLeaders {
		if s.retired || !p.client.endpoints.isLeader(s.link, credentials) {
			s.retire()
			delete(streams.toLeaders, leader)
		}
	}
	s := streams.toEndpoint
	if s != nil && s.link.credentials != credentials {
		s.retire()
	}
	if s == nil || s.retired {
		p.connecting = true
		return false, true
	}
	p.fillMessages(streams)
	return true, false
}

func (p *Pipeline) sendMessage(s *pipelineStream) {
	m := s.message
	if len(m.operations) == 0 {
		return
	}
	// The node gets a little less time, so that its refusals arrive before the stream is given up.
	limit := min(m.longest, p.client.config.AttemptTimeout, time.Hour)
	// Keys and values are checked, and the size is bounded, so the encoding cannot fail.
	encoded, _ := encode(&kvv1.PipelineRequest{Operations: m.operations,
		TimeoutMs: uint32(milliseconds(limit - limit/10))})
	defer clear(m.operations)
	s.message = pipelineMessage{operations: m.operations[:0]}
	if s.stream.SendMsg(encoded) != nil { // The receiver learns why.
		p.mu.Lock()
		defer p.mu.Unlock()
		s.retired = true
	}
}

// openLeaderStreams uses only connections that are established.
func (p *Pipeline) openLeaderStreams(streams *streamSet, credentials *credentialSet) {
	for _, leader := range streams.missing {
		if l, ok := p.client.endpoints.leader(leader, credentials); ok {
			if s, f := p.begin(l); f == nil {
				streams.toLeaders[leader] = s
			}
		}
	}
	streams.missing = streams.missing[:0]
}

// openStream returns nil after a failure.
func (p *Pipeline) openStream(credentials *credentialSet) *pipelineStream {
	c := p.client
	l, f := c.endpoints.connect(p.lifetime, shortCalls, credentials, c.config.AttemptTimeout)
	if f == nil {
		var s *pipelineStream
		if s, f = p.begin(l); f == nil {
			return s
		}
	}
	if f.hopeless {
		c.credentials.reread()
	}
	if p.lifetime.Err() == nil {
		p.failQueued(f, credentials)
	}
	return nil
}

// begin opens a stream, which takes over the link.
func (p *Pipeline) begin(l link) (*pipelineStream, *failure) {
	ctx, cancel := context.WithCancel(p.lifetime)
	s := &pipelineStream{link: l, cancel: cancel}
	l.noteStream(ctx)
	alarm := time.AfterFunc(p.client.config.AttemptTimeout, cancel)
	defer alarm.Stop()
	var err error
	s.stream, err = s.link.conn.NewStream(s.link.outgoing(ctx), twoWayStream,
		kvv1.KvService_Pipeline_FullMethodName)
	if err == nil {
		err = p.spawn(func() { p.receive(s) })
	}
	if err != nil {
		cancel()
		l.release()
		if p.lifetime.Err() == nil {
			p.client.endpoints.leave(l)
		}
		return nil, &failure{verdict: notServed, err: p.client.endpoints.unreachable(err.Error())}
	}
	return s, nil
}

// receive runs as a goroutine for each stream.
func (p *Pipeline) receive(s *pipelineStream) {
	defer s.link.release()
	defer s.cancel()
	for {
		var response kvv1.PipelineResponse
		if err := s.stream.RecvMsg(&response); err != nil {
			f := streamEnded()
			if !errors.Is(err, io.EOF) {
				f = failureOf(err)
			}
			if f.err.Code == codes.Unauthenticated {
				p.client.credentials.reread()
			}
			p.streamBroke(s, f)
			return
		}
		p.deliver(s, response.Results)
	}
}

func (p *Pipeline) deliver(s *pipelineStream, results []*kvv1.PipelineResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.answered = true
	for _, result := range results {
		op := p.queue.byID[result.Id]
		if op == nil || op.stream != s || !p.settle(op) {
			continue
		}
		if op.future.accept(op.key, result) {
			p.client.noteAnswer()
			p.share(op, result, nil)
			p.finish(op, nil)
			continue
		}
		f := wrongResult()
		if result.GetError() != nil {
			f = s.link.weigh(failureOfOperation(result.GetError()))
		}
		if f.moveOn {
			p.leave(s)
		}
		p.fail(op, f, s.link.credentials)
	}
	if s.retired {
		s.retire()
	}
	if len(p.queue.unnumbered) > 0 {
		notify(p.sendable)
	}
}

// leave makes later operations go to the next node, and lets the stream deliver what it owes.
func (p *Pipeline) leave(s *pipelineStream) {
	s.retired = true
	p.client.endpoints.leave(s.link)
}

// settle takes the operation from its stream, and reports whether it still needs a result.
func (p *Pipeline) settle(op *pipelineOp) bool {
	op.stream.owed--
	op.stream = nil
	if op.ended() {
		delete(p.queue.byID, op.id)
	}
	return !op.ended()
}

func (p *Pipeline) streamBroke(s *pipelineStream, f *failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.retired = true
	if s.owed == 0 || p.lifetime.Err() != nil {
		return
	}
	if s.givenUp != nil {
		f = s.givenUp
	}
	// The API promises only of these ends that the operations without a result were not executed.
	denied := f.err.Code == codes.PermissionDenied
	rejected := f.err.Code == codes.Unauthenticated ||
		f.repeat == repeatAtEachEndpoint && !s.answered
	if !denied && !rejected {
		f.unknown, f.moveOn = true, true
		if f.err.Reason == ReasonInvalidArgument { // It speaks of one message, not of those before.
			f.err.Reason = ""
		}
	}
	if f.moveOn {
		p.leave(s)
	}
	for _, op := range p.queue.byID {
		if op.stream != s || !p.settle(op) {
			continue
		}
		if denied && !op.denied { // The lost right may be one that this operation does not need.
			op.denied = true
			p.fail(op, &failure{verdict: heldUp, err: f.err}, s.link.credentials)
		} else {
			p.fail(op, s.link.weigh(f), s.link.credentials)
		}
	}
}
