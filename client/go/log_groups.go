// This file has the calls for groups of readers of a log, and describes streams.

package rasputin

import (
	"cmp"
	"context"

	logv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/log/v1"
	txnv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/txn/v1"
)

// LogPosition is the new position of a group of readers, with its conditions.
type LogPosition struct {
	// Collection names the log. It may be empty for [Log.SetPosition].
	Collection string
	// Stream is the name of the stream.
	Stream string
	// Partition points to a number from 0, such as [StoredRecord.Partition]. It may be nil only if
	// the stream has one partition.
	Partition *int
	// Group is the name of the group.
	Group string
	// NextOffset is where the group reads on. 0 means the oldest record.
	NextOffset uint64
	// Claim is the number that the partition's claim must have. With 0 it must be free.
	Claim uint64
	// ExpectedOffset may point to what the position must be so far. With 0 there must be none.
	ExpectedOffset *uint64
}

func (p LogPosition) partition() int {
	if p.Partition == nil {
		return 0
	}
	return *p.Partition
}

// checkNamed refuses a position that leaves its partition open.
func (c *Client) checkNamed(ctx context.Context, p plan, position LogPosition) error {
	if position.Partition != nil {
		return nil
	}
	count, err := c.Log(position.Collection).partitionCount(ctx, p)
	if err == nil && count > 1 {
		return invalid("the stream has %d partitions; set Partition in the position", count)
	}
	return err
}

func (p LogPosition) inCommit() (*txnv1.LogPosition, error) {
	encoded := &txnv1.LogPosition{Collection: p.Collection, Stream: []byte(p.Stream),
		Partition: uint32(p.partition()), Group: p.Group, NextOffset: p.NextOffset, Claim: p.Claim}
	if p.ExpectedOffset != nil {
		encoded.Expected = &txnv1.LogPosition_ExpectedOffset{ExpectedOffset: *p.ExpectedOffset}
	}
	return encoded, checkPartition(p.partition())
}

// SetPositionResult says whether the conditions held, and what is there now.
type SetPositionResult struct {
	// Success says that the position was set.
	Success bool
	// NextOffset is the position.
	NextOffset uint64
	// Claim is the number of the partition's claim, or 0 if it is free.
	Claim uint64
	// Version is that of the change.
	Version Version
}

// ClaimResult says who has a partition.
type ClaimResult struct {
	// Success says that the lease of the call has the partition.
	Success bool
	// Claim is the number of the claim.
	Claim uint64
	// Lease has the partition.
	Lease LeaseID
	// NextOffset is the position of the group, or 0 if it has none.
	NextOffset uint64
}

// SetPosition notes how far a group has read. [Tx.SetPosition] does that together with writes.
func (l *Log) SetPosition(ctx context.Context, position LogPosition, options ...Option) (
	SetPositionResult, error) {
	position.Collection = cmp.Or(position.Collection, l.collection)
	position.noteGiven()
	s, err := l.client.settings(options, "SetPosition", 0)
	if position.Collection != l.collection {
		err = invalid("the position is for the collection %q, not for %q", position.Collection,
			l.collection)
	}
	if err := cmp.Or(err, checkPartition(position.partition())); err != nil {
		return SetPositionResult{}, err
	} else if err := l.client.checkNamed(ctx, s.plan, position); err != nil {
		return SetPositionResult{}, err
	}
	request := &logv1.SetPositionRequest{Collection: l.collection, Stream: []byte(position.Stream),
		Partition: uint32(position.partition()), Group: position.Group,
		NextOffset: position.NextOffset, Claim: position.Claim}
	if expected := position.ExpectedOffset; expected != nil {
		request.Expected = &logv1.SetPositionRequest_ExpectedOffset{ExpectedOffset: *expected}
	}
	var response logv1.SetPositionResponse
	err = l.client.write(ctx, s.plan, logv1.LogService_SetPosition_FullMethodName,
		&request.RequestId, request, &response)
	return SetPositionResult{Success: response.Success, NextOffset: response.NextOffset,
		Claim: response.Claim, Version: Version(response.Version)}, err
}

// Join makes a client lease a member of a group until the lease ends.
func (l *Log) Join(ctx context.Context, stream, group string, lease LeaseID,
	options ...Option) error {
	s, err := l.client.settings(options, "Join", 0)
	if err := cmp.Or(err, checkNotZero("the lease", lease)); err != nil {
		return err
	}
	request := &logv1.JoinRequest{Collection: l.collection, Stream: []byte(stream), Group: group,
		LeaseId: uint64(lease)}
	return l.client.write(ctx, s.plan, logv1.LogService_Join_FullMethodName, &request.RequestId,
		request, &logv1.JoinResponse{})
}

// Claim takes a free partition for one member of a group, until [Log.Release] or the end of the
// lease. A partition that another member has is not an error.
func (l *Log) Claim(ctx context.Context, stream string, partition int, group string, lease LeaseID,
	options ...Option) (ClaimResult, error) {
	s, err := l.client.settings(options, "Claim", 0)
	if err := cmp.Or(err, checkPartition(partition), checkNotZero("the lease", lease)); err != nil {
		return ClaimResult{}, err
	}
	request := &logv1.ClaimRequest{Collection: l.collection, Stream: []byte(stream),
		Partition: uint32(partition), Group: group, LeaseId: uint64(lease)}
	var response logv1.ClaimResponse
	err = l.client.write(ctx, s.plan, logv1.LogService_Claim_FullMethodName, &request.RequestId,
		request, &response)
	return ClaimResult{Success: response.Success, Claim: response.Claim,
		Lease: LeaseID(response.LeaseId), NextOffset: response.NextOffset}, err
}

// Release gives a claim up. A claim that has ended is not an error.
func (l *Log) Release(ctx context.Context, stream string, partition int, group string, claim uint64,
	options ...Option) error {
	s, err := l.client.settings(options, "Release", 0)
	if err := cmp.Or(err, checkPartition(partition)); err != nil {
		return err
	}
	request := &logv1.ReleaseRequest{Collection: l.collection, Stream: []byte(stream),
		Partition: uint32(partition), Group: group, Claim: claim}
	return l.client.write(ctx, s.plan, logv1.LogService_Release_FullMethodName, &request.RequestId,
		request, &logv1.ReleaseResponse{})
}

// StreamInfo describes a stream and its groups of readers.
type StreamInfo struct {
	// PartitionCount is the number of partitions.
	PartitionCount int
	// Partitions leaves out those that never had a record.
	Partitions []PartitionInfo
	// Positions say how far the groups have read.
	Positions []PositionInfo
	// Claims say which member reads which partition.
	Claims []ClaimInfo
	// Members are ordered by group and lease.
	Members []MemberInfo
}

// PartitionInfo has the bounds of a partition.
type PartitionInfo struct {
	// Partition counts from 0.
	Partition int
	// OldestOffset equals EndOffset if there is no record.
	OldestOffset uint64
	// EndOffset is what the next record gets.
	EndOffset uint64
	// Size is the number of stored bytes.
	Size int64
}

// PositionInfo says how far a group has read a partition.
type PositionInfo struct {
	// Partition counts from 0.
	Partition int
	// Group is the name of the group.
	Group string
	// NextOffset is where the group reads on.
	NextOffset uint64
}

// ClaimInfo says which member of a group reads a partition.
type ClaimInfo struct {
	// Partition counts from 0.
	Partition int
	// Group is the name of the group.
	Group string
	// Claim is higher than the number of each earlier claim of the partition.
	Claim uint64
	// Lease is that of the member.
	Lease LeaseID
}

// MemberInfo names a member of a group.
type MemberInfo struct {
	// Group is the name of the group.
	Group string
	// Lease is that of the member.
	Lease LeaseID
}

// OfGroup leaves all other groups out of the description of a stream.
func OfGroup(group string) Option {
	return Option{"OfGroup", groupOption, nil, func(s *settings) { s.group = group }}
}

// Describe returns the partitions of a stream and its groups. It takes [At] and [OfGroup].
func (l *Log) Describe(ctx context.Context, stream string, options ...Option) (StreamInfo, error) {
	s, err := l.client.settings(options, "Describe", atOption|groupOption)
	if err != nil {
		return StreamInfo{}, err
	}
	var info StreamInfo
	request := &logv1.DescribeRequest{Collection: l.collection, Stream: []byte(stream), At: s.at,
		Group: s.group}
	for {
		var page logv1.DescribeResponse
		err := l.client.call(ctx, s.plan, logv1.LogService_Describe_FullMethodName, request, &page)
		if err != nil {
			return StreamInfo{}, err
		}
		info.add(&page)
		if request.PageToken = page.NextPageToken; len(request.PageToken) == 0 {
			return info, nil
		}
	}
}

func (info *StreamInfo) add(page *logv1.DescribeResponse) {
	info.PartitionCount = int(page.PartitionCount)
	for _, p := range page.Partitions {
		info.Partitions = append(info.Partitions,
			PartitionInfo{int(p.Partition), p.OldestOffset, p.EndOffset, int64(p.SizeBytes)})
	}
	for _, p := range page.Positions {
		info.Positions = append(info.Positions,
			PositionInfo{int(p.Partition), p.Group, p.NextOffset})
	}
	for _, c := range page.Claims {
		info.Claims = append(info.Claims,
			ClaimInfo{int(c.Partition), c.Group, c.Number, LeaseID(c.LeaseId)})
	}
	for _, m := range page.Members {
		info.Members = append(info.Members, MemberInfo{m.Group, LeaseID(m.LeaseId)})
	}
}
