// The keys and rows of objects, and messages whose bytes must not be copied.
//
// README.md gives the formats. Keys are user keys. All functions are pure.

#ifndef RASPUTIN_KV_OBJECT_OBJECT_ROWS_H_
#define RASPUTIN_KV_OBJECT_OBJECT_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/object.pb.h"

namespace rasputin::kv {

// The first byte of a position.
enum class ObjectRow : char { kHead = 0, kBody = 1, kNote = 2, kChunk = 3 };
inline ObjectRow ObjectRowAt(absl::string_view position) { return ObjectRow{position[0]}; }
inline constexpr size_t kChunkPositionBytes = 17;

std::string ObjectHeadKey(absl::string_view name);
std::string ObjectBodyKey(absl::string_view name);
std::string ObjectNoteKey(absl::string_view name, uint64_t id);
std::string ObjectChunkKey(absl::string_view name, uint64_t upload_id, uint64_t offset);
// Returns the id of the note of a reader's download. It lies above the ids of all other notes.
uint64_t DownloadNoteId(uint64_t version, absl::string_view reader);
// Returns the keys of all chunks of an upload.
KeySpan ObjectChunkKeys(absl::string_view name, uint64_t upload_id);
// Returns the engine keys of those that lie in the range, or nullopt if none can.
std::optional<KeySpan> ChunksInRange(const RangeScope& scope, absl::string_view name,
                                     uint64_t upload_id);

// The bytes of a chunk follow the header of its row and their checksum.
inline constexpr size_t kChunkHeaderBytes = kRowHeaderBytes + 4;
struct ChunkHeader {
  uint64_t version = 0;
  uint32_t crc32c = 0;
};
std::string EncodeChunk(ChunkHeader header, const absl::Cord& bytes);

// These fail with DATA_LOSS. The beginning of a row is enough for a chunk.
absl::StatusOr<ChunkHeader> DecodeChunk(absl::string_view row);
absl::StatusOr<storage::v1::ObjectHead> DecodeObjectHead(absl::string_view payload);
absl::StatusOr<storage::v1::ObjectNote> DecodeObjectNote(absl::string_view row);
absl::Status DamagedObjectRow();

// Reads from an Engine or an IndexedBatch. A missing note has no state.
template <typename Rows>
absl::StatusOr<storage::v1::ObjectNote> ReadObjectNote(const RangeScope& scope,
                                                       absl::string_view name, uint64_t id,
                                                       const Rows& rows) {
  const auto row = rows.Get(DataKey(scope.collection_id, ObjectNoteKey(name, id)));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return storage::v1::ObjectNote();
  return DecodeObjectNote(**row);
}

// Returns a version that is at most `now` if the collector may act on the note at `now`. Otherwise
// it is the earliest version at which that could be so.
uint64_t NoteDueAt(const RangeScope& scope, const storage::v1::ObjectNote& note, uint64_t keep_ms,
                   uint64_t now);

// Returns an encoded rasputin.object.v1.ObjectInfo.
std::string EncodeObjectInfo(absl::string_view name, const RowHeader& row,
                             const storage::v1::ObjectHead& head);

// Every message that carries bytes of an object has them in the field `data = 4`.
struct FieldsAndData {
  std::string fields;  // The encoded message without that field.
  absl::Cord data;
};
// Returns nullopt if the message is malformed or has the field twice.
std::optional<FieldsAndData> DetachData(const absl::Cord& message);
absl::Cord AttachData(std::string fields, absl::Cord data);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_OBJECT_OBJECT_ROWS_H_
