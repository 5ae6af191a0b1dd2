// This file makes single gRPC calls. A request is encoded once, so that each repeat sends the same
// bytes [L-3], and so that gRPC never sees a slice of the caller.

package rasputin

import (
	"context"
	"errors"
	"io"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

var (
	serverStream = &grpc.StreamDesc{ServerStreams: true}
	twoWayStream = &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
)

// A payload is an encoded request.
type payload struct {
	proto.Message // Only interceptors read it.

	bytes []byte
	taken bool // Unless gRPC has taken the bytes, it cannot have sent them.
}

func encode(request proto.Message) (*payload, error) {
	bytes, err := proto.Marshal(request)
	if err != nil {
		return nil, invalid("the request cannot be encoded: %v", err)
	}
	return &payload{Message: request, bytes: bytes}, checkSize("request", len(bytes), MaxRequestBytes)
}

// codec sends payloads and receives messages.
type codec struct{}

// Name is empty, so that the content type is plain application/grpc.
func (codec) Name() string { return "" }

func (codec) Marshal(request any) ([]byte, error) {
	p, ok := request.(*payload)
	if !ok {
		return nil, errors.New("an interceptor has replaced the request; pass it on unchanged")
	}
	p.taken = true
	return p.bytes, nil
}

func (codec) Unmarshal(bytes []byte, response any) error {
	return proto.Unmarshal(bytes, response.(proto.Message))
}

// outgoing adds the token, the tag and the cluster. It drops the metadata that the caller has meant
// for other servers.
func (l link) outgoing(ctx context.Context) context.Context {
	if _, has := metadata.FromOutgoingContext(ctx); has || l.credentials.headers != nil {
		ctx = metadata.NewOutgoingContext(ctx, l.credentials.headers)
	}
	if l.cluster != 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, "rasputin-cluster",
			strconv.FormatUint(l.cluster, 10))
	}
	return ctx
}

func (l link) invoke(ctx context.Context, method string, request *payload,
	response proto.Message) *failure {
	request.taken = false
	if len(request.bytes) > watchedBytesMax {
		l.lookout.transfers.Add(1)
		defer l.lookout.transfers.Add(-1)
	}
	err := l.conn.Invoke(l.outgoing(ctx), method, request, response)
	if err == nil {
		return nil
	}
	f := failureOf(err)
	f.unknown = f.unknown && request.taken
	return f
}

// openStream begins a call with one request and many responses. It lasts until ctx ends.
func (l link) openStream(ctx context.Context, method string, request proto.Message) (
	grpc.ClientStream, *failure) {
	encoded, err := encode(request)
	if err != nil {
		return nil, &failure{err: err.(*Error)}
	}
	l.noteStream(ctx)
	stream, err := l.conn.NewStream(l.outgoing(ctx), serverStream, method)
	if err == nil {
		err = stream.SendMsg(encoded)
	}
	if err != nil && !errors.Is(err, io.EOF) { // After EOF, the first read tells the error.
		return nil, failureOf(err)
	}
	return stream, nil
}

// readStream hands the responses of such a call to take, until they end or take returns false.
// There must be at least one.
func readStream[R any](ctx context.Context, l link, method string, request proto.Message,
	take func(*R) bool) *failure {
	stream, f := l.openStream(ctx, method, request)
	if f != nil {
		return f
	}
	for first := true; ; first = false {
		response := new(R)
		switch err := stream.RecvMsg(response); {
		case errors.Is(err, io.EOF) && first:
			return streamEnded()
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return failureOf(err)
		case !take(response):
			return nil
		}
	}
}
