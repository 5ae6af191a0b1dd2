// See retention_limits.h.

#include "server/front/services/logs/retention_limits.h"

#include <algorithm>

namespace rasputin::server {
namespace {

RetentionLimits LimitsAt(uint64_t age_ms, uint64_t size_bytes, uint64_t now_ms) {
  return {age_ms == 0 ? 0 : now_ms - std::min(now_ms, age_ms), size_bytes};
}

}  // namespace

RetentionLimits RetentionLimits::OfTrims(const type::v1::CollectionOptions& options,
                                         uint64_t now_ms) {
  return LimitsAt(options.retention_ms(), options.retention_bytes(), now_ms);
}

RetentionLimits RetentionLimits::OfWarnings(const type::v1::CollectionOptions& options,
                                            uint64_t now_ms) {
  const auto most_of = [](uint64_t whole) { return whole - whole / 5; };
  return LimitsAt(most_of(options.retention_ms()), most_of(options.retention_bytes()), now_ms);
}

std::optional<storage::v1::LogRead> RetentionLimits::SearchIn(
    const LogPartition& partition, const storage::v1::LogHead& head) const {
  storage::v1::LogRead find = LogRanges::NewRead(storage::v1::LogRead::KIND_FIND, partition,
                                                 head.oldest().offset(), head.end().offset());
  const uint64_t total = head.end().size_bytes();
  find.set_time_ms(time_ms);
  if (size_bytes != 0) find.set_size_bytes(total - std::min(total, size_bytes));
  if (find.low() == find.high() || (head.oldest().time_ms() >= find.time_ms() &&
                                    head.oldest().size_bytes() >= find.size_bytes())) {
    return std::nullopt;
  }
  return find;
}

}  // namespace rasputin::server
