// This file describes, deletes and lists objects.

package rasputin

import (
	"context"
	"hash/crc32"
	"iter"
	"slices"
	"strings"

	objectv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/object/v1"
)

// checksum continues the CRC-32C of some bytes with further ones. It begins with 0.
func checksum(sum uint32, data []byte) uint32 {
	return crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), data)
}

// Objects calls a collection of [TypeObject]. It holds named sequences of up to 1 TiB, which are
// replaced as a whole. It is safe for concurrent use.
type Objects struct {
	client     *Client
	collection string
}

// Objects returns the handle of a collection of objects, without a call.
func (c *Client) Objects(collection string) *Objects { return &Objects{c, collection} }

// ObjectInfo describes an object.
type ObjectInfo struct {
	// Name is the name.
	Name string
	// Found says that the object exists. If not, only Name is set.
	Found bool
	// Version is that of the write.
	Version Version
	// Size is the number of all bytes.
	Size int64
	// CRC32C is the checksum of all bytes.
	CRC32C uint32
	// ContentType is what the writer gave to [WithContentType].
	ContentType string
	// Metadata is what the writer gave to [WithMetadata].
	Metadata map[string]string
	// Expires is the version from which on the object is absent, or 0.
	Expires Version
}

func objectInfoOf(name string, info *objectv1.ObjectInfo) ObjectInfo {
	return ObjectInfo{Name: name, Found: info != nil, Version: Version(info.GetVersion()),
		Size: int64(info.GetSize()), CRC32C: info.GetCrc32C(), Expires: Version(info.GetExpires()),
		ContentType: info.GetAttributes().GetContentType(),
		Metadata:    info.GetAttributes().GetMetadata()}
}

// DeleteObjectResult says whether an object was removed.
type DeleteObjectResult struct {
	// Success is false if there was no object, or if it has another version than expected.
	Success bool
	// PreviousVersion is that of the object that was found, or 0.
	PreviousVersion Version
	// Version is that of the removal.
	Version Version
}

// Stat describes an object without reading its bytes. If it does not exist, [ObjectInfo.Found] is
// false and there is no error. It takes [At] and [WithReadIndex].
func (o *Objects) Stat(ctx context.Context, name string, options ...Option) (ObjectInfo, error) {
	s, err := o.client.settings(options, "Stat", atOption|readIndexOption)
	if err != nil {
		return ObjectInfo{}, err
	}
	var response objectv1.StatResponse
	err = o.client.call(ctx, s.plan, objectv1.ObjectService_Stat_FullMethodName,
		&objectv1.StatRequest{Collection: o.collection, Name: []byte(name), At: s.at,
			Consistency: s.consistency}, &response)
	if err != nil {
		return ObjectInfo{}, err
	}
	return objectInfoOf(name, response.Info), nil
}

// Delete removes an object. A missing object is not an error. It takes [WithCondition].
func (o *Objects) Delete(ctx context.Context, name string, options ...Option) (
	DeleteObjectResult, error) {
	s, err := o.client.settings(options, "Objects.Delete", conditionOption)
	if err != nil {
		return DeleteObjectResult{}, err
	}
	request := &objectv1.DeleteRequest{Collection: o.collection, Name: []byte(name)}
	if s.has(conditionOption) {
		if s.object.condition.kind != ifVersion {
			return DeleteObjectResult{}, invalid("the deletion of an object takes only IfVersion")
		}
		request.ExpectedVersion = uint64(s.object.condition.version)
	}
	var response objectv1.DeleteResponse
	err = o.client.write(ctx, s.plan, objectv1.ObjectService_Delete_FullMethodName,
		&request.RequestId, request, &response)
	return DeleteObjectResult{Success: response.Success, Version: Version(response.Version),
		PreviousVersion: Version(response.PreviousVersion)}, err
}

// List describes the objects whose names begin with prefix, in ascending order. It takes [At] and
// [WithReadIndex].
func (o *Objects) List(ctx context.Context, prefix string,
	options ...Option) iter.Seq2[ObjectInfo, error] {
	s, err := o.client.settings(options, "Objects.List", atOption|readIndexOption)
	return iterate(err, func(yield func(ObjectInfo) bool) error {
		return o.list(ctx, s, prefix, "", func(e FolderEntry) bool { return yield(e.ObjectInfo) })
	})
}

// A FolderEntry is an object or a folder.
type FolderEntry struct {
	// ObjectInfo describes the object. Of a folder it has only Name, which ends in the delimiter.
	ObjectInfo
	// IsFolder says that the entry stands for all objects whose names begin with Name.
	IsFolder bool
}

// ListByFolder works like [Objects.List], but shows one level. Names that agree up to the first
// delimiter behind the prefix, usually "/", give one folder. Objects and folders come in one order.
func (o *Objects) ListByFolder(ctx context.Context, prefix, delimiter string,
	options ...Option) iter.Seq2[FolderEntry, error] {
	s, err := o.client.settings(options, "Objects.ListByFolder", atOption|readIndexOption)
	return iterate(err, func(yield func(FolderEntry) bool) error {
		return o.list(ctx, s, prefix, delimiter, yield)
	})
}

func (o *Objects) list(ctx context.Context, s settings, prefix, delimiter string,
	yield func(FolderEntry) bool) error {
	request := &objectv1.ListRequest{Collection: o.collection, Prefix: []byte(prefix),
		Delimiter: []byte(delimiter), At: s.at, Consistency: s.consistency}
	for {
		var page objectv1.ListResponse
		err := o.client.call(ctx, s.plan, objectv1.ObjectService_List_FullMethodName,
			request, &page)
		if err != nil {
			return err
		}
		for _, entry := range folderEntriesOf(&page) {
			if err := o.client.ended(ctx); err != nil || !yield(entry) {
				return err
			}
		}
		if request.Start = page.NextStart; len(request.Start) == 0 {
			return nil
		}
	}
}

func folderEntriesOf(page *objectv1.ListResponse) []FolderEntry {
	entries := make([]FolderEntry, 0, len(page.Objects)+len(page.Folders))
	for _, info := range page.Objects {
		entries = append(entries, FolderEntry{ObjectInfo: objectInfoOf(string(info.Name), info)})
	}
	for _, name := range page.Folders {
		entries = append(entries, FolderEntry{ObjectInfo{Name: string(name)}, true})
	}
	slices.SortFunc(entries, func(a, b FolderEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}
