// See live_writes.h.

#include "client/backup/live_writes.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/backup/item_copier.h"
#include "client/status.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kAbsentBytesMax = 512 << 10;

}  // namespace

void LastStates::Survey(const Record& record, bool is_change) {
  ++surveyed_;
  if (is_change && record.position() != kObjectBytesPosition)
    last_changes_[record.key()] = surveyed_;
}

bool LastStates::Takes(const Record& record) {
  ++seen_;
  if (record.position() == kObjectBytesPosition) return takes_;
  const auto last = last_changes_.find(record.key());
  return takes_ = !record.deleted() && (last == last_changes_.end() || last->second == seen_);
}

// These are the keys of kv/format/waiter_key.h, which never change.
bool GoesWithLease(const Record& record, const RestoreOptions& options) {
  const uint64_t lease = record.lease_id();
  if (lease == 0 || !options.with_leased_keys) return lease != 0;
  const size_t last_zero = record.key().rfind('\0');
  if (last_zero == std::string::npos) return false;
  const std::string end = record.key().substr(last_zero + 1);
  return end == absl::StrCat("lease/", lease) ||
         (end.starts_with("queue/") &&
          end.ends_with(absl::StrCat(absl::Hex(~lease, absl::kZeroPad16))));
}

absl::Status SetAbsentKeys(Client* client, const std::string& collection,
                           const std::function<uint64_t()>& cluster_ms, const NextRecord& next) {
  std::optional<Record> record = next();
  while (record.has_value()) {
    kv::v1::BatchRequest batch;
    batch.set_collection(collection);
    batch.set_durability(type::v1::DURABILITY_QUORUM);
    for (size_t bytes = 0; record.has_value(); record = next()) {
      bytes += record->key().size() + record->value().size();
      const int count = batch.operations_size();
      if (count == kAbsentKeysMax || (count > 0 && bytes > kAbsentBytesMax)) break;
      kv::v1::CasOperation* cas = batch.add_operations()->mutable_cas();
      cas->set_key(record->key());
      cas->set_value(std::move(*record->mutable_value()));
      cas->set_expected_absent(true);
      if (record->expires() == 0) continue;
      const uint64_t now_ms = cluster_ms();
      cas->set_expires_after_ms(std::max(MsOfVersion(record->expires()), now_ms + 1) - now_ms);
    }
    const auto answer = client->Batch(std::move(batch));
    if (!answer.ok()) return answer.status();
    for (const kv::v1::BatchResult& one : answer->results()) {
      if (one.has_error()) return StatusOf(one.error());
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
