// See object_rows.h.

#include "kv/object/object_rows.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "api/wire/big_endian.h"
#include "kv/format/fingerprint.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/history/window.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::ObjectHead;
using storage::v1::ObjectNote;

constexpr uint32_t kDataField = 4;

std::string KeyOf(absl::string_view name, ObjectRow row, std::initializer_list<uint64_t> numbers) {
  const char kind = static_cast<char>(row);
  std::string key = ItemKey(name, {&kind, 1});
  for (const uint64_t number : numbers) AppendFixed64(number, &key);
  return key;
}

template <typename Message>
absl::StatusOr<Message> DecodeObjectRow(absl::string_view payload) {
  Message message;
  if (message.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return message;
  return DamagedObjectRow();
}

}  // namespace

std::string ObjectHeadKey(absl::string_view name) { return KeyOf(name, ObjectRow::kHead, {}); }

std::string ObjectBodyKey(absl::string_view name) { return KeyOf(name, ObjectRow::kBody, {}); }

std::string ObjectNoteKey(absl::string_view name, uint64_t id) {
  return KeyOf(name, ObjectRow::kNote, {id});
}

std::string ObjectChunkKey(absl::string_view name, uint64_t upload_id, uint64_t offset) {
  return KeyOf(name, ObjectRow::kChunk, {upload_id, offset});
}

uint64_t DownloadNoteId(uint64_t version, absl::string_view reader) {
  // Ids can collide, so the note repeats both. The later download then takes the note over.
  return (uint64_t{1} << 63) | (version ^ Fingerprint().Add(reader).value());
}

KeySpan ObjectChunkKeys(absl::string_view name, uint64_t upload_id) {
  return {ObjectChunkKey(name, upload_id, 0), ObjectChunkKey(name, upload_id, ~uint64_t{0})};
}

std::optional<KeySpan> ChunksInRange(const RangeScope& scope, absl::string_view name,
                                     uint64_t upload_id) {
  const KeySpan all = ObjectChunkKeys(name, upload_id);
  const absl::string_view begin = std::max<absl::string_view>(all.begin, scope.start);
  absl::string_view end = all.end;
  if (!scope.end.empty()) end = std::min(end, scope.end);
  if (begin >= end) return std::nullopt;
  return KeySpan{DataKey(scope.collection_id, begin), DataKey(scope.collection_id, end)};
}

std::string EncodeChunk(ChunkHeader header, const absl::Cord& bytes) {
  std::string row = EncodeRowHeader({header.version}, sizeof(header.crc32c) + bytes.size());
  api::AppendBigEndian(header.crc32c, sizeof(header.crc32c), &row);
  for (const absl::string_view chunk : bytes.Chunks()) row.append(chunk.data(), chunk.size());
  return row;
}

absl::StatusOr<ChunkHeader> DecodeChunk(absl::string_view row) {
  RowView view;
  if (absl::Status status = DecodeRow(row, &view); !status.ok()) return status;
  ChunkHeader header{view.version};
  if (view.payload.size() < sizeof(header.crc32c)) return DamagedObjectRow();
  header.crc32c = api::ReadBigEndian(view.payload.substr(0, sizeof(header.crc32c)));
  return header;
}

absl::StatusOr<ObjectHead> DecodeObjectHead(absl::string_view payload) {
  return DecodeObjectRow<ObjectHead>(payload);
}

absl::StatusOr<ObjectNote> DecodeObjectNote(absl::string_view row) {
  RowView view;
  if (absl::Status status = DecodeRow(row, &view); !status.ok()) return status;
  return DecodeObjectRow<ObjectNote>(view.payload);
}

absl::Status DamagedObjectRow() {
  return absl::DataLossError("a row of an object is damaged, or of a newer program");
}

uint64_t NoteDueAt(const RangeScope& scope, const ObjectNote& note, uint64_t keep_ms,
                   uint64_t now) {
  if (note.state() == ObjectNote::STATE_ABANDONED) return 0;
  if (note.state() != ObjectNote::STATE_ENDING)
    return VersionAfter(note.head().upload().until(), 1);
  const uint64_t kept = VersionAfter(note.ends(), keep_ms);
  if (scope.window == nullptr || scope.window->Horizon(now) >= note.ends()) return kept;
  // A read at an old version can still find the head [T-7].
  return std::max({kept, VersionAfter(note.ends(), scope.window->retention_ms()), now + 1});
}

std::string EncodeObjectInfo(absl::string_view name, const RowHeader& row, const ObjectHead& head) {
  using Info = ::rasputin::object::v1::ObjectInfo;
  std::string info;
  AppendBytesField(Info::kNameFieldNumber, name, &info);
  AppendNumberField(Info::kVersionFieldNumber, row.version, &info);
  AppendNumberField(Info::kSizeFieldNumber, head.size(), &info);
  AppendNumberField(Info::kCrc32CFieldNumber, head.crc32c(), &info);
  AppendBytesField(Info::kAttributesFieldNumber, head.attributes(), &info);
  AppendNumberField(Info::kExpiresFieldNumber, row.expires, &info);
  return info;
}

std::optional<FieldsAndData> DetachData(const absl::Cord& message) {
  FieldsAndData parts;
  bool has_data = false;
  const CordBytes bytes(message);
  WireReader reader(message);
  while (reader.Next()) {
    if (reader.type() == WireType::kVarint) {
      AppendVarint(uint64_t{reader.field()} << 3, &parts.fields);
      AppendVarint(reader.number(), &parts.fields);
    } else if (reader.type() != WireType::kBytes) {
      return std::nullopt;
    } else if (reader.field() == kDataField) {
      if (std::exchange(has_data, true)) return std::nullopt;
      parts.data = bytes.Sub(reader.span());
    } else {
      AppendBytesHeader(reader.field(), reader.span().size, &parts.fields);
      bytes.AppendTo(reader.span(), &parts.fields);
    }
  }
  if (!reader.ok()) return std::nullopt;
  return parts;
}

absl::Cord AttachData(std::string fields, absl::Cord data) {
  if (!data.empty()) AppendBytesHeader(kDataField, data.size(), &fields);
  absl::Cord message(std::move(fields));
  message.Append(std::move(data));
  return message;
}

}  // namespace rasputin::kv
