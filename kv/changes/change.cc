// See change.h.

#include "kv/changes/change.h"

#include <glog/logging.h>

#include <utility>

#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::kv {
namespace {

using Fields = change::v1::Change;
using change::v1::SubscribeResponse;

std::string EncodePrevious(absl::string_view stored, const ChangeParts& parts) {
  using change::v1::Previous;
  RowView row;
  bool deleted = false;
  CHECK(DecodeHistoryRow(stored, &row, &deleted).ok());
  std::string fields;
  AppendNumberField(Previous::kVersionFieldNumber, row.version, &fields);
  if (!parts.keys_only) AppendBytesField(Previous::kValueFieldNumber, row.payload, &fields);
  AppendNumberField(Previous::kExpiresFieldNumber, row.expires, &fields);
  AppendNumberField(Previous::kLeaseIdFieldNumber, row.lease_id, &fields);
  return fields;
}

}  // namespace

bool ChangePage::Add(const KeyChange& change) {
  const ChangePosition& position = change.position;
  const bool first = bytes_.empty();
  if (!first && bytes_.size() >= bytes_wanted_ && !EndsWith(position.version)) return false;
  fields_.clear();
  // SplitChanges reads no further than the version.
  if (const auto item = item_keys_ ? ParseItemKey(position.key) : std::nullopt; item.has_value()) {
    AppendBytesField(Fields::kKeyFieldNumber, item->name, &fields_);
    AppendBytesField(Fields::kPositionFieldNumber, item->position, &fields_);
  } else {
    AppendBytesField(Fields::kKeyFieldNumber, position.key, &fields_);
  }
  AppendNumberField(Fields::kVersionFieldNumber, position.version, &fields_);
  AppendNumberField(Fields::kDeletedFieldNumber, change.deleted, &fields_);
  if (!parts_.keys_only) AppendBytesField(Fields::kValueFieldNumber, change.value, &fields_);
  AppendNumberField(Fields::kExpiresFieldNumber, change.expires, &fields_);
  AppendNumberField(Fields::kLeaseIdFieldNumber, change.lease_id, &fields_);
  AppendNumberField(Fields::kExpiredFieldNumber, change.expired, &fields_);
  if (change.transaction != 0) {
    Fields more;
    more.set_transaction(change.transaction);
    more.AppendToString(&fields_);
  }
  if (parts_.previous && !change.previous.empty())
    AppendBytesField(Fields::kPreviousFieldNumber, EncodePrevious(change.previous, parts_),
                     &fields_);
  if (!first && bytes_.size() + fields_.size() > bytes_max_) return false;
  AppendBytesField(SubscribeResponse::kChangesFieldNumber, fields_, &bytes_);
  last_version_ = position.version;
  return true;
}

std::optional<std::vector<EncodedChange>> SplitChanges(const absl::Cord& page) {
  std::vector<EncodedChange> changes;
  const CordBytes bytes(page);
  WireReader reader(page);
  for (uint64_t begin = 0; reader.Next();) {
    if (reader.type() != WireType::kBytes) return std::nullopt;
    EncodedChange& change = changes.emplace_back();
    const uint64_t end = reader.span().offset + reader.span().size;
    bytes.AppendTo({begin, end - begin}, &change.bytes);
    begin = end;
    for (WireReader fields = reader.Message(); change.position.version == 0;) {
      if (!fields.Next()) return std::nullopt;
      if (fields.field() == Fields::kKeyFieldNumber) {
        bytes.AppendTo(fields.span(), &change.position.key);
      } else if (fields.field() == Fields::kPositionFieldNumber) {
        change.position.key = ItemKey(change.position.key);
        bytes.AppendTo(fields.span(), &change.position.key);
      } else if (fields.field() == Fields::kVersionFieldNumber) {
        change.position.version = fields.number();
      }
    }
  }
  if (!reader.ok()) return std::nullopt;
  return changes;
}

absl::Cord ToSubscribeResponse(std::string changes, uint64_t checkpoint, bool partial) {
  AppendNumberField(SubscribeResponse::kCompleteToFieldNumber, checkpoint, &changes);
  AppendNumberField(SubscribeResponse::kPartialFieldNumber, partial, &changes);
  return absl::Cord(std::move(changes));
}

}  // namespace rasputin::kv
