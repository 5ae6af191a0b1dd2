// This file opens the streams of a pipeline, sends on them and receives their results.

package rasputin

import (
	"context"
	"errors"
	"io"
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
	var s *pipelineStream
	for p.lifetime.Err() == nil {
		credentials := p.client.credentials.get(time.Now())
		switch message, wanted := p.nextMessage(s, credentials); {
		case message != nil:
			// Keys and values are checked, and the size is bounded, so the encoding cannot fail.
			encoded, _ := encode(message)
			if s.stream.SendMsg(encoded) != nil { // The receiver learns why.
				p.mu.Lock()
				s.retired = true
				p.mu.Unlock()
			}
		case wanted:
			s = p.openStream(credentials)
		default:
			select {
			case <-p.sendable:
			case <-p.lifetime.Done():
			}
		}
	}
}

// nextMessage returns a message for the stream, or else whether a new stream is wanted.
func (p *Pipeline) nextMessage(s *pipelineStream, credentials *credentialSet) (
	message *kvv1.PipelineRequest, wanted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.connecting = false
	if p.queue.next() == nil {
		return nil, false
	}
	if s != nil && s.link.credentials != credentials {
		s.retire()
	}
	if s == nil || s.retired {
		p.connecting = true
		return nil, true
	}
	if message = p.takeMessage(s); len(message.Operations) == 0 {
		return nil, false
	}
	return message, false
}

// openStream returns nil after a failure.
func (p *Pipeline) openStream(credentials *credentialSet) *pipelineStream {
	c := p.client
	l, f := c.endpoints.connect(p.lifetime, shortCalls, credentials, c.config.AttemptTimeout)
	if f == nil {
		s := &pipelineStream{link: l}
		if f = p.begin(s); f == nil {
			return s
		}
		s.cancel()
		l.release()
		c.endpoints.leave(l)
	}
	if f.hopeless {
		c.credentials.reread()
	}
	if p.lifetime.Err() == nil {
		p.failQueued(f, credentials)
	}
	return nil
}

func (p *Pipeline) begin(s *pipelineStream) *failure {
	ctx, cancel := context.WithCancel(p.lifetime)
	s.cancel = cancel
	alarm := time.AfterFunc(p.client.config.AttemptTimeout, cancel)
	defer alarm.Stop()
	var err error
	s.stream, err = s.link.conn.NewStream(s.link.outgoing(ctx), twoWayStream,
		kvv1.KvService_Pipeline_FullMethodName)
	if err == nil {
		err = p.spawn(func() { p.receive(s) })
	}
	if err != nil {
		return &failure{verdict: notServed, err: p.client.endpoints.unreachable(err.Error())}
	}
	return nil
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
			p.finish(op, nil)
			continue
		}
		f := wrongResult()
		if result.GetError() != nil {
			f = failureOfOperation(result.GetError())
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
			p.fail(op, f, s.link.credentials)
		}
	}
}
