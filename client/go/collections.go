// This file creates and drops collections.

package rasputin

import (
	"context"

	adminv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/admin/v1"
	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// CollectionType says what a collection holds.
type CollectionType string

const (
	// TypeKV holds keys with values.
	TypeKV CollectionType = "kv"
	// TypeLog holds streams of records; see [Client.Log].
	TypeLog CollectionType = "log"
	// TypeObject holds objects of any size; see [Client.Objects].
	TypeObject CollectionType = "object"
	// TypeTimeSeries holds metrics; see [Client.TimeSeries].
	TypeTimeSeries CollectionType = "timeseries"
	// TypeEtcd is a keyspace, which clients of etcd read and write at a port of its own.
	TypeEtcd CollectionType = "etcd"
)

var collectionTypes = map[CollectionType]typev1.CollectionType{
	TypeKV:         typev1.CollectionType_COLLECTION_TYPE_KV,
	TypeLog:        typev1.CollectionType_COLLECTION_TYPE_LOG,
	TypeObject:     typev1.CollectionType_COLLECTION_TYPE_OBJECT,
	TypeTimeSeries: typev1.CollectionType_COLLECTION_TYPE_TIMESERIES,
	TypeEtcd:       typev1.CollectionType_COLLECTION_TYPE_ETCD,
}

// CreateCollection creates a collection, and returns when it serves. One that exists with the same
// type is not an error. It takes [WithPartitions].
func (c *Client) CreateCollection(ctx context.Context, name string, kind CollectionType,
	options ...Option) error {
	s, err := c.settings(options, "CreateCollection", partitionsOption)
	if err != nil {
		return err
	}
	request := &adminv1.CreateCollectionRequest{Name: name, Type: collectionTypes[kind]}
	if request.Type == typev1.CollectionType_COLLECTION_TYPE_UNSPECIFIED {
		return invalid("there is no type of collection %q", kind)
	}
	if s.partitions != 0 {
		request.Options = &typev1.CollectionOptions{Partitions: uint32(s.partitions)}
	}
	defer c.partitions.Delete(name)
	return c.call(ctx, s.plan.writing(), adminv1.CollectionService_CreateCollection_FullMethodName,
		request, &adminv1.CreateCollectionResponse{})
}

// DropCollection removes a collection with all its data. The error is [ErrNotFound] if there is
// none.
func (c *Client) DropCollection(ctx context.Context, name string, options ...Option) error {
	s, err := c.settings(options, "DropCollection", 0)
	if err != nil {
		return err
	}
	defer c.partitions.Delete(name)
	return c.call(ctx, s.plan.writing(), adminv1.CollectionService_DropCollection_FullMethodName,
		&adminv1.DropCollectionRequest{Name: name}, &adminv1.DropCollectionResponse{})
}
