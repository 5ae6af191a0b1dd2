// See poll_cursor.h. The encoding has a checksum, the time, one number for `claims` and `next`,
// and two for each span. A number has 8 bytes.

#include "server/front/services/logs/poll_cursor.h"

#include <cstddef>

#include "api/checksum/crc32c.h"
#include "kv/format/key.h"

namespace rasputin::server {
namespace {

constexpr size_t kCursorNumberBytes = sizeof(uint64_t);
constexpr size_t kCursorHeadNumbers = 3;
// Each span costs a Poll one small read, and a span with news one read of all its partitions.
constexpr size_t kSpansWanted = 16;

uint64_t JoinHalves(uint32_t high, uint32_t low) { return uint64_t{high} << 32 | low; }

}  // namespace

PollCursor PollCursor::Decode(absl::string_view bytes, absl::string_view owner,
                              uint32_t partitions) {
  const size_t count = bytes.size() / kCursorNumberBytes;
  const auto number = [bytes](size_t i) {
    return kv::ReadFixed64(bytes.substr(i * kCursorNumberBytes, kCursorNumberBytes));
  };
  if (count < kCursorHeadNumbers || bytes.size() % (2 * kCursorNumberBytes) != kCursorNumberBytes ||
      number(0) != api::Crc32c(bytes.substr(kCursorNumberBytes), api::Crc32c(owner))) {
    return {};
  }
  PollCursor cursor;
  cursor.balanced_at_ms = number(1);
  cursor.claims = static_cast<uint32_t>(number(2) >> 32);
  cursor.next = static_cast<uint32_t>(number(2));
  if (cursor.next >= partitions) return {};
  for (size_t i = kCursorHeadNumbers; i < count; i += 2) {
    const Span span{static_cast<uint32_t>(number(i) >> 32), static_cast<uint32_t>(number(i)),
                    number(i + 1)};
    const uint32_t lowest = cursor.spans.empty() ? 0 : cursor.spans.back().end;
    if (span.first < lowest || span.end <= span.first || span.end > partitions) return {};
    cursor.spans.push_back(span);
  }
  return cursor;
}

std::string PollCursor::Encode(absl::string_view owner) const {
  std::string numbers;
  kv::AppendFixed64(balanced_at_ms, &numbers);
  kv::AppendFixed64(JoinHalves(claims, next), &numbers);
  for (const Span& span : spans) {
    kv::AppendFixed64(JoinHalves(span.first, span.end), &numbers);
    kv::AppendFixed64(span.idle_at, &numbers);
  }
  std::string bytes;
  kv::AppendFixed64(api::Crc32c(numbers, api::Crc32c(owner)), &bytes);
  return bytes + numbers;
}

void PollCursor::Divide(const std::vector<uint32_t>& own,
                        absl::FunctionRef<uint64_t(uint32_t)> range_of) {
  claims = static_cast<uint32_t>(own.size());
  spans.clear();
  const size_t size = (own.size() + kSpansWanted - 1) / kSpansWanted;
  size_t taken = 0;
  for (const uint32_t partition : own) {
    // The records of other members in a span wake this one in vain, so its width is bounded.
    if (spans.empty() || taken == size || partition - spans.back().first >= 2 * size ||
        range_of(partition) != range_of(spans.back().first)) {
      spans.push_back({partition, partition, 0});
      taken = 0;
    }
    spans.back().end = partition + 1;
    ++taken;
  }
}

}  // namespace rasputin::server
