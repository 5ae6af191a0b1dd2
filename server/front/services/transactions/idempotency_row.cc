// See idempotency_row.h.

#include "server/front/services/transactions/idempotency_row.h"

#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/sha256.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"

namespace rasputin::server {
namespace {

enum IdempotencyField : uint8_t {
  kRowHeadField = 1,
  kRowDigestField = 1,
  kRowOriginField = 2,
  kRowSettingField = 3,
  kRowCollectionField = 4,
  kRowPlaceField = 5,
  kRowKeyField = 6,
  kRowLogKeyField = 7,
  kRowRecordCountField = 8,
};

}  // namespace

std::string IdempotencyRow::KeyOf(absl::string_view user, absl::string_view idempotency_key) {
  api::etcd::Sha256 sha;
  sha.Add(absl::StrCat(user.size(), ":", user, idempotency_key));
  return sha.Take();
}

std::optional<IdempotencyRow> IdempotencyRow::Decode(absl::string_view value,
                                                     txn::v1::CommitResponse* answer) {
  api::FlatFields head(value);
  if (!head.Next() || head.tag() != api::BytesTag(kRowHeadField)) return std::nullopt;
  if (!answer->ParseFromString(std::string(value.substr(head.encoded().size()))))
    return std::nullopt;
  IdempotencyRow row;
  api::FlatFields fields(head.bytes());
  while (fields.Next()) {
    const std::string bytes(fields.bytes());
    if (fields.tag() == api::BytesTag(kRowDigestField)) row.digest = bytes;
    if (fields.tag() == api::BytesTag(kRowOriginField)) row.origin = bytes;
    if (fields.tag() == api::BytesTag(kRowSettingField)) row.setting = bytes;
    if (fields.tag() == api::BytesTag(kRowCollectionField)) row.collections.push_back(bytes);
    if (fields.tag() == api::BytesTag(kRowKeyField)) row.keys.push_back(bytes);
    if (fields.tag() == api::BytesTag(kRowLogKeyField)) row.log_keys.push_back(bytes);
    if (fields.tag() == api::NumberTag(kRowRecordCountField))
      row.record_counts.push_back(fields.number());
    if (fields.tag() == api::BytesTag(kRowPlaceField) &&
        !row.places.emplace_back().ParseFromString(bytes)) {
      return std::nullopt;
    }
  }
  if (!fields.ok() || !answer->success() ||
      static_cast<size_t>(answer->appended_size()) != row.places.size()) {
    return std::nullopt;
  }
  for (int i = 0; i < answer->appended_size(); ++i)
    answer->mutable_appended(i)->MergeFrom(row.places[i]);
  return row;
}

std::string IdempotencyRow::Encode() const {
  std::string head;
  kv::AppendBytesField(kRowDigestField, digest, &head);
  kv::AppendBytesField(kRowOriginField, origin, &head);
  kv::AppendBytesField(kRowSettingField, setting, &head);
  for (const std::string& name : collections)
    kv::AppendBytesField(kRowCollectionField, name, &head);
  for (const txn::v1::LogAppended& place : places)
    kv::AppendBytesField(kRowPlaceField, place.SerializeAsString(), &head);
  for (const std::string& key : keys) kv::AppendBytesField(kRowKeyField, key, &head);
  for (const std::string& key : log_keys) kv::AppendBytesField(kRowLogKeyField, key, &head);
  for (const uint64_t count : record_counts)
    kv::AppendNumberField(kRowRecordCountField, count, &head);
  std::string value;
  kv::AppendBytesHeader(kRowHeadField, head.size(), &value);
  return value + head;
}

}  // namespace rasputin::server
