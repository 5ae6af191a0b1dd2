// This file creates, describes, changes and drops collections.

package rasputin

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/grpc/codes"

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
// type is not an error, and keeps its options; a warning is logged if given ones differ. It takes
// [WithPartitions] and [WithCollectionOptions].
func (c *Client) CreateCollection(ctx context.Context, name string, kind CollectionType,
	options ...Option) error {
	s, err := c.settings(options, "CreateCollection", partitionsOption|creationOption)
	if err != nil {
		return err
	}
	request := &adminv1.CreateCollectionRequest{Name: name, Type: collectionTypes[kind]}
	if request.Type == typev1.CollectionType_COLLECTION_TYPE_UNSPECIFIED {
		return invalid("there is no type of collection %q", kind)
	}
	if s.has(partitionsOption | creationOption) {
		wanted := *cmp.Or(s.creation, &CollectionOptions{})
		wanted.Partitions = cmp.Or(uint32(s.partitions), wanted.Partitions)
		request.Options = &typev1.CollectionOptions{}
		if err := wanted.writeTo(request.Options); err != nil {
			return err
		}
	}
	defer c.partitions.Delete(name)
	var response adminv1.CreateCollectionResponse
	err = c.call(ctx, s.plan.writing(), adminv1.CollectionService_CreateCollection_FullMethodName,
		request, &response)
	if err != nil {
		return err
	}
	stored := cmp.Or(response.Collection.GetOptions(), &typev1.CollectionOptions{})
	stored.Durability = cmp.Or(stored.Durability, typev1.Durability_DURABILITY_QUORUM)
	if names := unmetOptions(request.Options.ProtoReflect(), stored.ProtoReflect()); names != nil {
		c.logger().Warn("a Rasputin collection exists already, and keeps its own options; "+
			"update it, or choose another name", "collection", name, "differing", names)
	}
	return nil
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

// CollectionInfo describes a collection.
type CollectionInfo struct {
	// ID is never given to another collection.
	ID uint64
	// Name is the name.
	Name string
	// Type may also be one that only the cluster creates, such as "client_leases".
	Type CollectionType
	// Options are the present ones.
	Options CollectionOptions
	// Ready is false while the collection is being created.
	Ready bool
	// Dropping says that it is being dropped.
	Dropping bool
	// OverQuota says that writes which add data are refused.
	OverQuota bool
}

// CollectionList describes the collections of a cluster.
type CollectionList struct {
	// Collections are ordered by id.
	Collections []CollectionInfo
	// More is always false, because the list is complete.
	More bool
}

func collectionInfoOf(c *typev1.Collection) CollectionInfo {
	if c == nil {
		return CollectionInfo{}
	}
	kind := strings.ToLower(strings.TrimPrefix(c.Type.String(), "COLLECTION_TYPE_"))
	return CollectionInfo{ID: c.Id, Name: c.Name, Type: CollectionType(kind), Ready: c.Ready,
		Options: collectionOptionsOf(c.Options), Dropping: c.Dropping, OverQuota: c.OverQuota}
}

// GetCollection describes a collection. The error is [ErrNotFound] if there is none.
func (c *Client) GetCollection(ctx context.Context, name string, options ...Option) (
	CollectionInfo, error) {
	s, err := c.settings(options, "GetCollection", 0)
	if err != nil {
		return CollectionInfo{}, err
	}
	found, err := c.getCollection(ctx, s.plan, name)
	return collectionInfoOf(found), err
}

func (c *Client) getCollection(ctx context.Context, p plan, name string) (
	*typev1.Collection, error) {
	var response adminv1.GetCollectionResponse
	err := c.call(ctx, p, adminv1.CollectionService_GetCollection_FullMethodName,
		&adminv1.GetCollectionRequest{Name: name}, &response)
	return response.Collection, err
}

// ListCollections describes the collections.
func (c *Client) ListCollections(ctx context.Context, options ...Option) (CollectionList, error) {
	s, err := c.settings(options, "ListCollections", 0)
	if err != nil {
		return CollectionList{}, err
	}
	var list CollectionList
	var lastID uint64
	for {
		var page adminv1.ListCollectionsResponse
		err = c.call(ctx, s.plan, adminv1.CollectionService_ListCollections_FullMethodName,
			&adminv1.ListCollectionsRequest{AfterId: lastID}, &page)
		if err != nil {
			return CollectionList{}, err
		}
		if lastID != 0 && len(page.Collections) > 0 && page.Collections[0].Id <= lastID {
			return CollectionList{}, newError(codes.FailedPrecondition, ReasonFailedPrecondition,
				upgradeAdvice+": the node repeats a page")
		}
		for _, one := range page.Collections {
			list.Collections = append(list.Collections, collectionInfoOf(one))
			lastID = one.Id
		}
		if !page.More || len(page.Collections) == 0 {
			return list, nil
		}
	}
}

// WithAllowDeletion confirms that [Client.UpdateCollection] may delete data.
func WithAllowDeletion() Option {
	return Option{name: "WithAllowDeletion", kind: allowDeletionOption}
}

// UpdateCollection reads the options of a collection, lets a function change them, and stores the
// changes. Other updates stay. If one has changed the same option meanwhile, the error is
// [ErrFailedPrecondition]. So it is for an update that shortens a retention or the levels of time
// series, unless the call has [WithAllowDeletion].
func (c *Client) UpdateCollection(ctx context.Context, name string, change func(*CollectionOptions),
	options ...Option) (CollectionInfo, error) {
	s, err := c.settings(options, "UpdateCollection", allowDeletionOption)
	if err != nil {
		return CollectionInfo{}, err
	}
	return c.updateCollection(ctx, &s, name, func(stored *typev1.CollectionOptions) error {
		wanted := collectionOptionsOf(stored)
		change(&wanted)
		return wanted.writeTo(stored)
	})
}

func (c *Client) updateCollection(ctx context.Context, s *settings, name string,
	change func(*typev1.CollectionOptions) error) (CollectionInfo, error) {
	var found adminv1.GetCollectionResponse
	err := c.call(ctx, s.plan, adminv1.CollectionService_GetCollection_FullMethodName,
		&adminv1.GetCollectionRequest{Name: name}, &found)
	if err != nil {
		return CollectionInfo{}, err
	}
	stored := cmp.Or(found.Collection.GetOptions(), &typev1.CollectionOptions{})
	if err := change(stored); err != nil {
		return CollectionInfo{}, err
	}
	var response adminv1.UpdateCollectionResponse
	err = c.call(ctx, s.plan.writing(), adminv1.CollectionService_UpdateCollection_FullMethodName,
		&adminv1.UpdateCollectionRequest{Name: name, Options: stored, Basis: found.Basis,
			AllowDeletion: s.has(allowDeletionOption)}, &response)
	return collectionInfoOf(response.Collection), err
}

// RecordIsolation says whether a log delivers records alone, and counts their failures, when the
// members of a group keep crashing. That is the default.
func (c *Client) RecordIsolation(ctx context.Context, name string, options ...Option) (
	bool, error) {
	s, err := c.settings(options, "RecordIsolation", 0)
	if err != nil {
		return false, err
	}
	found, err := c.getCollection(ctx, s.plan, name)
	return err == nil && !found.GetOptions().GetNoRecordIsolation(), err
}

// SetRecordIsolation turns [Client.RecordIsolation] on or off. It is an update of the collection,
// like [Client.UpdateCollection].
func (c *Client) SetRecordIsolation(ctx context.Context, name string, on bool,
	options ...Option) error {
	s, err := c.settings(options, "SetRecordIsolation", 0)
	if err != nil {
		return err
	}
	_, err = c.updateCollection(ctx, &s, name, func(stored *typev1.CollectionOptions) error {
		stored.NoRecordIsolation = !on
		return nil
	})
	return err
}
