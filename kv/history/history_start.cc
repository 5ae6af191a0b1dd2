// See history_start.h.

#include "kv/history/history_start.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"

namespace rasputin::kv {
namespace {

constexpr char kStartFormat = 1;
constexpr size_t kStartRowBytes = 10;

std::string TextOfCause(HistoryStart::Cause cause) {
  switch (cause) {
    case HistoryStart::Cause::kNewCluster:
      return "this cluster was created or restored later";
    case HistoryStart::Cause::kRecovered:
      return "a range was recovered from a lost majority since, and may have lost writes";
    case HistoryStart::Cause::kRewound:
      return "the versions of a range were taken back from the future since";
    case HistoryStart::Cause::kSwapped:
      return absl::StrCat("the collection took part in a ", api::PhraseOf(api::Reason::kSwapped),
                          " since");
    default:
      return "a range has lost all its replicas since, and was made anew";
  }
}

}  // namespace

absl::StatusOr<HistoryStart> HistoryStart::Read(uint64_t range_id, const Engine& engine) {
  const absl::StatusOr<std::optional<std::string>> row =
      engine.Get(RangeRowKey(range_id, kHistoryStartRow));
  if (!row.ok()) return row.status();
  if (!row->has_value()) return HistoryStart();
  const absl::string_view bytes = **row;
  if (bytes.size() != kStartRowBytes || bytes[0] != kStartFormat) {
    return absl::DataLossError("the history start of a range is damaged, or of a newer program");
  }
  return Of(static_cast<uint8_t>(bytes[1]), ReadFixed64(bytes.substr(2)));
}

void HistoryStart::Write(uint64_t range_id, IndexedBatch* batch) const {
  batch->Put(RangeRowKey(range_id, kHistoryStartRow), Encode());
}

std::string HistoryStart::Encode() const {
  std::string row = {kStartFormat, static_cast<char>(cause)};
  AppendFixed64(version, &row);
  return row;
}

bool HistoryStart::Disowns(uint64_t position) const {
  // A version without a time stands for the empty state, which a new cluster has had too.
  if (cause == Cause::kNewCluster && position >> 16 == 0) return false;
  return pending() || position < version;
}

Outcome HistoryStart::Refuse(uint64_t position, uint64_t horizon) const {
  return {OutcomeCode::kHistoryGone,
          {},
          absl::StrCat("the history at version ", position, " is gone, or",
                       api::PhraseOf(api::Reason::kOtherHistory), TextOfCause(cause),
                       "; discard what you have read, and begin with a new snapshot"),
          "",
          std::max(horizon, version),
          cause == Cause::kSwapped ? api::Reason::kSwapped : api::Reason::kOtherHistory};
}

}  // namespace rasputin::kv
