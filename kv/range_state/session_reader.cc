// See session_reader.h. The key of an outcome ends with its client and its slot.

#include "kv/range_state/session_reader.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/range_state/session_table.h"

namespace rasputin::kv {
namespace {

constexpr size_t kSlotBytes = 2;
// A client is judged by so many of its rows.
constexpr uint64_t kSampledSlots = 16;

// Appends the outcomes in the slots behind the one at `key`, without their first `cut` bytes.
absl::Status GetLaterSlots(const Engine& view, std::string key, size_t cut, SessionRows* rows) {
  char* const slot_bytes = &key[key.size() - kSlotBytes];
  uint64_t slot = static_cast<uint8_t>(slot_bytes[0]) << 8 | static_cast<uint8_t>(slot_bytes[1]);
  while (++slot < kSessionSlots) {
    slot_bytes[0] = static_cast<char>(slot >> 8);
    slot_bytes[1] = static_cast<char>(slot);
    absl::StatusOr<std::optional<std::string>> row = view.Get(key);
    if (!row.ok()) return row.status();
    if (row->has_value()) rows->emplace_back(key.substr(cut), **std::move(row));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<SessionRows> ReadBusySessions(uint64_t range_id, const Engine& view,
                                             uint64_t steps_per_get) {
  const std::string begin = RangeRowKey(range_id, kSessionRowsBegin);
  const std::string outcomes = RangeRowKey(range_id, kSessionOutcomeRow);
  const size_t cut = begin.size() - 1;
  const size_t client_bytes = outcomes.size() + sizeof(uint64_t);
  const std::unique_ptr<EngineIterator> scan =
      view.NewIterator(begin, RangeRowKey(range_id, kSessionRowsEnd));
  SessionRows rows;
  std::string client;  // All outcomes of the present client begin with this.
  uint64_t sampled = 0;
  uint64_t passed_before = 0;
  for (scan->Seek(begin); scan->Valid();) {
    const absl::string_view key = scan->key();
    rows.emplace_back(key.substr(cut), scan->value());
    const bool is_outcome =
        absl::StartsWith(key, outcomes) && key.size() == client_bytes + kSlotBytes;
    if (is_outcome && key.substr(0, client_bytes) != client) {
      client = std::string(key.substr(0, client_bytes));
      sampled = 0;
      passed_before = scan->passed();
    }
    if (!is_outcome || ++sampled != kSampledSlots ||
        scan->passed() - passed_before < steps_per_get * kSampledSlots) {
      scan->Next();
      continue;
    }
    const absl::Status status = GetLaterSlots(view, std::string(key), cut, &rows);
    if (!status.ok()) return status;
    scan->Seek(client + "\xff\xff\xff");
  }
  if (!scan->status().ok()) return scan->status();
  return rows;
}

}  // namespace rasputin::kv
