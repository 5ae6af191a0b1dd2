// See log_positions.h.

#include "server/front/transactions/log_positions.h"

#include <cstddef>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/log/log_keys.h"

namespace rasputin::server {

using storage::v1::TxnComparison;
using storage::v1::TxnOperation;

absl::Status CheckGroupName(absl::string_view group) {
  constexpr size_t kBytesMax = 255;
  if (group.empty() || group.size() > kBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the name of the group has ", group.size(),
                                                   " bytes; it must have 1 to ", kBytesMax));
  }
  if (!absl::StrContains(group, '\0')) return absl::OkStatus();
  return absl::InvalidArgumentError("the name of the group has a zero byte: give text in UTF-8");
}

absl::Status CheckPartition(uint32_t partition, uint32_t partition_count) {
  if (partition < partition_count) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("there is no partition ", partition,
                                                 ": the streams of this collection have 0 to ",
                                                 partition_count - 1));
}

void CompareClaim(std::string key, uint64_t number, storage::v1::Transaction* transaction) {
  TxnComparison* claim = transaction->add_comparisons();
  claim->set_key(std::move(key));
  if (number == 0) {
    claim->set_exists(false);
  } else {
    claim->set_version(number);
  }
}

void AddLogPosition(uint64_t collection, const txn::v1::LogPosition& position,
                    storage::v1::Transaction* transaction) {
  const std::string partition =
      api::FullKey(collection, kv::LogPartitionKey(position.stream(), position.partition()));
  const std::string key = kv::LogGroupKey(partition, position.group(), kv::LogRow::kPosition);
  CompareClaim(kv::LogGroupKey(partition, position.group(), kv::LogRow::kClaim), position.claim(),
               transaction);
  if (position.has_expected_offset()) {
    TxnComparison* expected = transaction->add_comparisons();
    expected->set_key(key);
    if (position.expected_offset() == 0) {
      expected->set_exists(false);
    } else {
      expected->set_value(kv::EncodeLogOffset(position.expected_offset()));
    }
  }
  TxnOperation* write = transaction->add_operations();
  write->set_kind(position.next_offset() == 0 ? TxnOperation::KIND_DELETE : TxnOperation::KIND_SET);
  write->set_key(key);
  write->set_hidden(true);
  if (position.next_offset() != 0) write->set_value(kv::EncodeLogOffset(position.next_offset()));
}

}  // namespace rasputin::server
