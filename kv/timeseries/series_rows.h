// Encodes the rows of a series, which are its head, cells and streams, and a range's count.
//
// README.md gives the bytes. Keys are user keys, and the key of a series (api::SeriesKey) is that
// of its head. Errors are DATA_LOSS. The functions are deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_ROWS_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_ROWS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/levels.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {

// All keys of series lie before this one, because no text in UTF-8 has its byte.
inline constexpr absl::string_view kJournalStart = "\xfe";

// Returns the size of the labels with which an item's position begins, or 0 if they have no end.
size_t LabelBytes(absl::string_view position);
// Returns the key of the series with which `key` begins, or no bytes if there is none.
absl::string_view SeriesOf(absl::string_view key);
bool IsSeriesKey(absl::string_view key);
// Returns the exclusive end of the series' keys.
std::string SeriesEnd(absl::string_view series);
std::string CellKey(absl::string_view series, uint64_t start_ms, int level);
// Returns the exclusive end of the series' cells. The rows of its streams follow there.
std::string CellsEnd(absl::string_view series);
std::string StreamKey(absl::string_view series, uint64_t stream);
// `key` must begin with `series`.
bool IsStreamKey(absl::string_view series, absl::string_view key);

struct CellPlace {
  uint64_t start_ms = 0;
  int level = 0;
};
// `key` must begin with `series`. Returns nullopt unless it is the key of a cell.
std::optional<CellPlace> PlaceOfCell(absl::string_view series, absl::string_view key);

absl::Status DecodeCell(absl::string_view key, absl::string_view payload,
                        timeseries::v1::Cell* cell);
absl::Status DamagedSeriesRow();

// Writes a row that has no history, because no read of the past depends on it.
void PutHiddenRow(const RangeScope& scope, absl::string_view key, uint64_t version,
                  absl::string_view payload, IndexedBatch* batch);
// Returns whether a command of this version keeps what it replaces, and so may have subscribers.
bool KeepsHistory(const RangeScope& scope, uint64_t version);

// [C-21] The first of the totals that were refused since a last point, because they are lower.
struct StreamFall {
  uint64_t time_ns = 0;
  uint64_t until_ns = 0;   // The time of the newest such total.
  uint64_t lasted_ns = 0;  // The time between the two, without silence.
  std::string total;       // An encoded storage.v1.RunningTotal.
};

// The newest point of a cumulative stream [C-21].
struct StreamLastPoint {
  // The encoding is the payload of a stream's row, and the end of a head's.
  static std::optional<StreamLastPoint> Decode(absl::string_view bytes);
  void AppendTo(std::string* out) const;

  uint64_t stream = 0;  // 0 means that there is no last point.
  uint64_t time_ns = 0;
  std::string total;  // An encoded storage.v1.RunningTotal.
  std::optional<StreamFall> fall = std::nullopt;
};

struct SeriesHead {
  SeriesHead() { oldest_ms.fill(kNeverMs); }
  static absl::StatusOr<SeriesHead> Decode(absl::string_view payload);
  // A head without any time gives no bytes.
  std::string Encode() const;
  // No cell of the series is due before this time.
  uint64_t DueMs(const CellLevels& levels) const;
  void NoteRun(uint32_t lane, uint64_t run);

  // No cell of a level begins before its time here. kNeverMs means that the level has none.
  std::array<uint64_t, kCellLevelsMax> oldest_ms;
  // No cell begins after this time. A head of the first format has kNeverMs, and no last point.
  uint64_t newest_ms = kNeverMs;
  // No packed cell has a later sample. If this is not 0, the head has the third format.
  uint64_t packed_until_ms = 0;
  // [C-58] A command with `by_identity` has brought totals that a shared chain could count again.
  bool is_by_identity = false;
  // The last point of one stream, which then has no row. Most series have only one stream at a
  // time.
  StreamLastPoint last_point;
  // [C-55] These are the lanes that have handed over samples, each with its newest such run.
  absl::InlinedVector<std::pair<uint32_t, uint64_t>, 1> runs;
};

// Returns an engine key.
std::string SeriesCountKey(const RangeScope& scope);
std::string EncodeSeriesCount(const RangeScope& scope, uint64_t count);
// Takes the result of a get. A count that was made for other bounds gives 0.
absl::StatusOr<uint64_t> DecodeSeriesCount(const RangeScope& scope,
                                           const absl::StatusOr<std::optional<std::string>>& row);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_ROWS_H_
