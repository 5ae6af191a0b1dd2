// This file sends one request to one server, and removes from the answer what names that server.

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// A streamedRange is a RangeRequest for the call RangeStream.
type streamedRange struct{ *pb.RangeRequest }

type response interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// An answer has either a message or an error.
type answer struct {
	message response
	err     error
}

func (a answer) String() string {
	if a.err == nil {
		return fmt.Sprint(a.message)
	}
	return a.outcome()
}

func (a answer) outcome() string {
	if a.err == nil {
		return "OK"
	}
	refusal := status.Convert(a.err)
	return fmt.Sprintf("%v %q", refusal.Code(), refusal.Message())
}

func (a answer) is(err error) bool { return a.outcome() == answer{err: err}.outcome() }

func methodOf(request proto.Message) string {
	if _, streams := request.(streamedRange); streams {
		return "RangeStream"
	}
	return string(bytes.TrimSuffix([]byte(proto.MessageName(request).Name()), []byte("Request")))
}

func (s *server) call(request proto.Message) answer {
	deadline, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if token := s.tokens[s.user]; token != "" {
		deadline = metadata.AppendToOutgoingContext(deadline, "token", token)
	}
	message, err := s.invoke(deadline, request)
	if err != nil {
		return answer{err: err}
	}
	anonymize(message.GetHeader())
	if lease, is := message.(*pb.LeaseTimeToLiveResponse); is {
		slices.SortFunc(lease.Keys, bytes.Compare) // etcd's order is random.
	}
	return answer{message: message}
}

// anonymize keeps only whether the ids and the term are set.
func anonymize(header *pb.ResponseHeader) {
	if header != nil {
		header.ClusterId = min(header.ClusterId, 1)
		header.MemberId = min(header.MemberId, 1)
		header.RaftTerm = min(header.RaftTerm, 1)
	}
}

func (s *server) invoke(deadline context.Context, request proto.Message) (response, error) {
	keys, leases := pb.NewKVClient(s.connection), pb.NewLeaseClient(s.connection)
	switch request := request.(type) {
	case *pb.RangeRequest:
		return keys.Range(deadline, request)
	case streamedRange:
		return joinedRange(keys.RangeStream(deadline, request.RangeRequest))
	case *pb.PutRequest:
		return keys.Put(deadline, request)
	case *pb.DeleteRangeRequest:
		return keys.DeleteRange(deadline, request)
	case *pb.TxnRequest:
		return keys.Txn(deadline, request)
	case *pb.CompactionRequest:
		return keys.Compact(deadline, request)
	case *pb.LeaseGrantRequest:
		return leases.LeaseGrant(deadline, request)
	case *pb.LeaseRevokeRequest:
		return leases.LeaseRevoke(deadline, request)
	case *pb.LeaseTimeToLiveRequest:
		return leases.LeaseTimeToLive(deadline, request)
	case *pb.LeaseLeasesRequest:
		return leases.LeaseLeases(deadline, request)
	case *pb.LeaseKeepAliveRequest:
		stream, err := leases.LeaseKeepAlive(deadline)
		if err != nil {
			return nil, err
		}
		_ = stream.Send(request) // Recv returns the reason of a failure.
		return stream.Recv()
	case *pb.AlarmRequest:
		return pb.NewMaintenanceClient(s.connection).Alarm(deadline, request)
	case firstWatchResponse:
		return s.watchOnce(deadline, request.WatchCreateRequest)
	}
	return s.invokeAuth(deadline, request)
}

// joinedRange makes one answer of the parts, because each server may divide it as it likes.
func joinedRange(stream pb.KV_RangeStreamClient, err error) (response, error) {
	whole := &pb.RangeResponse{}
	for err == nil {
		var part *pb.RangeStreamResponse
		if part, err = stream.Recv(); err != nil {
			break
		}
		if whole.Header != nil || whole.More || whole.Count != 0 {
			return nil, errors.New("a part before the last has a header, `more` or `count`")
		}
		proto.Merge(whole, part.RangeResponse)
	}
	if err != io.EOF {
		return nil, err
	}
	return whole, nil
}
