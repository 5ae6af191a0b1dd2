// Encodes the user keys of a stream's rows. README.md gives the bytes.
//
// A *partition key* is what the keys of one partition begin with. All functions are pure.

#ifndef RASPUTIN_KV_LOG_LOG_KEYS_H_
#define RASPUTIN_KV_LOG_LOG_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"

namespace rasputin::kv {

inline constexpr uint32_t kLogPartitionsMax = 1024;
inline constexpr size_t kLogPartitionBytes = 2;
// No record has this offset. The partition's other rows, its *tail*, lie behind it.
inline constexpr uint64_t kLogTailOffset = ~uint64_t{0};

// The first five numbers stand in keys.
enum class LogRow : uint8_t {
  kPosition = 0,
  kClaim = 1,
  kMember = 2,
  kSuspicion = 3,
  kBaseline = 4,
  kBatches,
  kHead,
  kTrimNotice,
  kNone,  // The key lies in the partition, but names no row.
};

// Offsets are encoded like this in keys, positions, baselines and notices.
inline std::string EncodeLogOffset(uint64_t offset) {
  std::string bytes;
  AppendFixed64(offset, &bytes);
  return bytes;
}
// Returns 0 for the empty value of an absent row.
inline uint64_t DecodeLogOffset(absl::string_view bytes) {
  return bytes.size() == sizeof(uint64_t) ? ReadFixed64(bytes) : 0;
}

inline std::string LogPartitionKey(absl::string_view stream, uint32_t partition) {
  const char bytes[] = {static_cast<char>(partition >> 8), static_cast<char>(partition)};
  return ItemKey(stream, {bytes, sizeof(bytes)});
}
inline std::string LogOffsetKey(absl::string_view partition_key, uint64_t offset) {
  return absl::StrCat(partition_key, EncodeLogOffset(offset));
}
inline std::string LogHeadKey(absl::string_view partition_key) {
  return LogOffsetKey(partition_key, kLogTailOffset) + '\0';
}
inline std::string LogTrimNoticeKey(absl::string_view partition_key) {
  return LogOffsetKey(partition_key, kLogTailOffset) + '\2';
}
// Returns the exclusive end of the partition's keys.
inline std::string LogPartitionEnd(absl::string_view partition_key) {
  return LogOffsetKey(partition_key, kLogTailOffset) + '\3';
}
// `group` has no zero byte. The key of a member goes on with the id of its lease.
inline std::string LogGroupKey(absl::string_view partition_key, absl::string_view group,
                               LogRow row) {
  return absl::StrCat(LogOffsetKey(partition_key, kLogTailOffset), "\1", group) + '\0' +
         static_cast<char>(row);
}

struct LogKeyParts {
  std::string stream;
  uint32_t partition = 0;
  LogRow row = LogRow::kNone;
  uint64_t offset = 0;
  absl::string_view group;  // It points into the key.
};

// Takes any bytes, and leaves `stream` empty. Missing bytes of the numbers count as 0.
inline LogKeyParts ParseLogPosition(absl::string_view position) {
  char numbers[kLogPartitionBytes + sizeof(uint64_t)] = {};
  const size_t size = position.copy(numbers, sizeof(numbers));
  LogKeyParts parts;
  parts.partition = static_cast<uint32_t>(ReadFixed64({numbers, sizeof(numbers)}) >> 48);
  parts.offset = ReadFixed64({numbers + kLogPartitionBytes, sizeof(uint64_t)});
  const absl::string_view rest = position.substr(size);
  if (parts.offset != kLogTailOffset) {
    if (position.size() == sizeof(numbers)) parts.row = LogRow::kBatches;
  } else if (rest.size() == 1) {
    if (rest[0] == '\0') parts.row = LogRow::kHead;
    if (rest[0] == '\2') parts.row = LogRow::kTrimNotice;
  } else if (absl::StartsWith(rest, "\1")) {
    const size_t end = rest.find('\0');
    if (end >= rest.size() - 1) return parts;
    const auto row = static_cast<LogRow>(rest[end + 1]);
    if (row <= LogRow::kBaseline) parts.row = row;
    parts.group = rest.substr(1, end - 1);
  }
  return parts;
}

// Returns nullopt if the key is no item key.
inline std::optional<LogKeyParts> ParseLogKey(absl::string_view user_key) {
  std::optional<ItemKeyParts> item = ParseItemKey(user_key);
  if (!item.has_value()) return std::nullopt;
  LogKeyParts parts = ParseLogPosition(item->position);
  parts.stream = std::move(item->name);
  return parts;
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_KEYS_H_
