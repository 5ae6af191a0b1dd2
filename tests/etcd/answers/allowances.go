// This file recognises the differences of docs/etcd.md, each as narrowly as the answers allow.

package main

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

// allowedRefusal tells whether Rasputin may refuse the request although etcd does not.
func allowedRefusal(request proto.Message, theirs, ours answer) (allowance, bool) {
	txn, _ := request.(*pb.TxnRequest)
	return changedTwice, theirs.is(rpctypes.ErrGRPCFutureRev) &&
		ours.is(rpctypes.ErrGRPCDuplicateKey) && mayChangeKeyTwice(txn)
}

func mayChangeKeyTwice(txn *pb.TxnRequest) bool {
	_, twice := changesOf(txn)
	return twice
}

// changesOf returns the puts and deletions of both branches, and whether two of one path meet.
func changesOf(txn *pb.TxnRequest) (all []*pb.RequestOp, twice bool) {
	for _, branch := range [][]*pb.RequestOp{txn.GetSuccess(), txn.GetFailure()} {
		var earlier []*pb.RequestOp
		for _, op := range branch {
			own, inside := changesOf(op.GetRequestTxn())
			if op.GetRequestPut() != nil || op.GetRequestDeleteRange() != nil {
				own = append(own, op)
			}
			twice = twice || inside
			for _, a := range own {
				for _, b := range earlier {
					twice = twice || changesPutKey(a, b) || changesPutKey(b, a)
				}
			}
			earlier = append(earlier, own...)
		}
		all = append(all, earlier...)
	}
	return all, twice
}

// changesPutKey tells whether `put` is a put whose key the other operation changes.
func changesPutKey(other, put *pb.RequestOp) bool {
	if put.GetRequestPut() == nil {
		return false
	}
	key, deletion := put.GetRequestPut().Key, other.GetRequestDeleteRange()
	switch {
	case deletion == nil:
		return bytes.Equal(key, other.GetRequestPut().Key)
	case len(deletion.RangeEnd) == 0:
		return bytes.Equal(key, deletion.Key)
	}
	return bytes.Compare(key, deletion.Key) >= 0 &&
		(string(deletion.RangeEnd) == "\x00" || bytes.Compare(key, deletion.RangeEnd) < 0)
}

// allowed collects the allowances that one answer needs.
type allowed map[allowance]bool

// reconcile removes the allowed differences from two answers to the request.
func (a allowed) reconcile(request, theirs, ours proto.Message) {
	switch request := request.(type) {
	case streamedRange:
		a.reconcile(request.RangeRequest, theirs, ours)
	case *pb.RangeRequest:
		a.reconcileRange(request, theirs.(*pb.RangeResponse), ours.(*pb.RangeResponse))
	case *pb.TxnRequest:
		a.reconcileTxn(request, theirs.(*pb.TxnResponse), ours.(*pb.TxnResponse))
	case *pb.LeaseTimeToLiveRequest:
		t, o := theirs.(*pb.LeaseTimeToLiveResponse), ours.(*pb.LeaseTimeToLiveResponse)
		// The two servers granted the lease, and read their clocks, at slightly different times.
		if t.TTL > 0 && t.TTL != o.TTL && o.TTL >= t.TTL-2 && o.TTL <= t.TTL+t.GrantedTTL/40+2 {
			a[longerLease], o.TTL = true, t.TTL
		}
	case *pb.LeaseLeasesRequest:
		a[leasesByID] = true
		slices.SortFunc(theirs.(*pb.LeaseLeasesResponse).Leases, func(x, y *pb.LeaseStatus) int {
			return cmp.Compare(uint64(x.ID), uint64(y.ID))
		})
	}
}

func (a allowed) reconcileTxn(request *pb.TxnRequest, theirs, ours *pb.TxnResponse) {
	branch := request.Failure
	if theirs.Succeeded {
		branch = request.Success
	}
	if theirs.Succeeded != ours.GetSucceeded() || len(branch) != len(ours.GetResponses()) {
		return
	}
	for i, op := range branch {
		t, o := theirs.Responses[i], ours.Responses[i]
		if op.GetRequestTxn() != nil {
			a.reconcileTxn(op.GetRequestTxn(), t.GetResponseTxn(), o.GetResponseTxn())
		} else if op.GetRequestRange() != nil {
			a.reconcileRange(op.GetRequestRange(), t.GetResponseRange(), o.GetResponseRange())
		}
	}
}

func (a allowed) reconcileRange(request *pb.RangeRequest, theirs, ours *pb.RangeResponse) {
	if len(theirs.Kvs) == 0 || len(theirs.Kvs) != len(ours.GetKvs()) {
		return
	}
	byValue := request.SortTarget == pb.RangeRequest_VALUE
	if request.KeysOnly && !byValue {
		for _, kv := range ours.Kvs {
			if kv.Lease != 0 {
				a[keptLease], kv.Lease = true, 0
			}
		}
	}
	if request.SortTarget != pb.RangeRequest_KEY && !(request.KeysOnly && byValue) &&
		!slices.EqualFunc(theirs.Kvs, ours.Kvs, haveSameKey) {
		a[tiesInKeyOrder] = true
		orderTies(request.SortTarget, theirs, ours)
	}
}

func haveSameKey(x, y *mvccpb.KeyValue) bool { return bytes.Equal(x.Key, y.Key) }

func areTied(target pb.RangeRequest_SortTarget, x, y *mvccpb.KeyValue) bool {
	switch target {
	case pb.RangeRequest_VERSION:
		return x.Version == y.Version
	case pb.RangeRequest_CREATE:
		return x.CreateRevision == y.CreateRevision
	case pb.RangeRequest_MOD:
		return x.ModRevision == y.ModRevision
	}
	return bytes.Equal(x.Value, y.Value)
}

// orderTies puts each run of equal keys in etcd's answer into key order. A limit may have cut the
// last run. That run then becomes the lowest of its keys that either server has shown.
func orderTies(target pb.RangeRequest_SortTarget, theirs, ours *pb.RangeResponse) {
	for rest := theirs.Kvs; len(rest) > 0; {
		length := 1
		for length < len(rest) && areTied(target, rest[0], rest[length]) {
			length++
		}
		run := slices.Clone(rest[:length])
		if length == len(rest) && theirs.More {
			for _, kv := range ours.Kvs {
				if areTied(target, rest[0], kv) {
					run = append(run, kv)
				}
			}
		}
		slices.SortStableFunc(run, func(x, y *mvccpb.KeyValue) int {
			return bytes.Compare(x.Key, y.Key)
		})
		copy(rest[:length], slices.CompactFunc(run, haveSameKey))
		rest = rest[length:]
	}
}
