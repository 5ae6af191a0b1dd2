// Encodes the points that one cell keeps of cumulative streams, and reads their growth [C-24].
//
// A *chain* has the points of one stream in the order of time. Before each point of its own stands
// the stream's point before that, if necessary as a copy from another cell. So a cell alone says
// what was counted in it. README.md gives the bytes. All is deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_POINT_CHAIN_H_
#define RASPUTIN_KV_TIMESERIES_POINT_CHAIN_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

inline constexpr uint64_t kPointNsPerMs = 1'000'000;
// A longer time between two points of a stream is a pause.
inline constexpr uint64_t kStreamPauseMs = 120'000;

// The numbers are stored.
enum class PointRole : uint8_t {
  kCopy = 0,       // Another cell has the point, or had it.
  kOwn = 1,        // It adds what it has beyond the point before. Without one, it is a baseline.
  kFromZero = 2,   // Likewise, but without a point before it adds its whole total.
  kUncounted = 3,  // It adds nothing: it is a gauge or a new baseline, or was counted elsewhere.
};

struct TotalPoint {
  uint64_t time_ms() const { return time_ns / kPointNsPerMs; }
  bool counts() const { return role == PointRole::kOwn || role == PointRole::kFromZero; }
  // [C-58] It has moved from a shared chain to that of its stream.
  bool is_void() const { return role == PointRole::kUncounted && total.is_superseded(); }

  uint64_t time_ns = 0;
  PointRole role = PointRole::kOwn;
  bool follows_thinned = false;  // The points since the one before were dropped, so it is no pause.
  storage::v1::RunningTotal total;  // It is possible.
};
using PointChain = std::vector<TotalPoint>;

// Returns whether `total` differs from `before` only in numbers that have not fallen.
bool IsStep(const storage::v1::RunningTotal& before, const storage::v1::RunningTotal& total);
// Returns whether there is an earlier point, from which a stream cannot get to the later one
// without a reset.
bool Falls(const std::optional<TotalPoint>& from, const TotalPoint& to);
// Returns the first point at this time or later.
PointChain::const_iterator FirstFrom(const PointChain& chain, uint64_t time_ns);

// [C-58] Returns the id of the chain that the streams of a sender identity have shared. It is
// stored.
inline uint64_t ChainOfSender(uint32_t sender_identity) { return uint64_t{sender_identity} << 32; }
inline bool IsSharedChain(uint64_t chain) { return static_cast<uint32_t>(chain) == 0; }

struct EncodedChain {
  // Its bytes and its weight together. Those of a cell are at most api::kPointsBytesMax.
  size_t Load() const;

  uint64_t stream = 0;
  uint64_t points = 0;
  uint64_t weight = 0;     // About this much memory holds all its points.
  absl::string_view body;  // The points.
  absl::string_view bytes;
};

// Returns the load of the chain, which must not be empty. The streams of a cell ascend.
size_t AppendChain(uint64_t stream, const PointChain& chain, std::string* points);
// No point with this total adds more load to a chain, however it is encoded.
size_t LoadOfPoint(const storage::v1::RunningTotal& total);
// Returns false if the bytes are malformed, or as soon as `visit` does.
bool ForEachChain(absl::string_view points, absl::FunctionRef<bool(const EncodedChain&)> visit);

// Decodes one point after the other, in the memory of one.
class ChainReader {
 public:
  explicit ChainReader(const EncodedChain& chain);

  // Returns false at the end, or if the bytes are malformed.
  bool Next();
  // Goes on, as far as points count, are steps without a pause, and lie at or before `until_ms`.
  // Returns whether there was any.
  bool SkipSteps(uint64_t until_ms);
  bool ok() const { return ok_ && in_.ok(); }
  const TotalPoint& point() const { return point_; }

 private:
  void ReadHead();
  bool ReadStep();

  api::CellCursor in_;
  uint64_t points_left_;
  uint64_t weight_left_;
  uint64_t point_weight_ = 0;
  bool ok_ = true;
  TotalPoint point_;
  // These belong to the next point.
  uint8_t flags_ = 0;
  uint64_t next_ns_ = 0;
  uint64_t gap_ns_ = 0;
};

// What a stream has counted up to a point.
struct StreamGrowth {
  uint64_t stream = 0;
  const storage::v1::RunningTotal* before = nullptr;  // Without one, the point is the first.
  const TotalPoint* point = nullptr;
  uint64_t since_ms = 0;  // The time of `before`, or else that of the point.
  bool is_baseline = false;
  bool is_dense = false;  // The stream has had further points in between.

  bool follows_pause() const { return !is_dense && point->time_ms() - since_ms > kStreamPauseMs; }
};

// Steps that span at most this much time are joined. Each step of a counter is a value of its own.
struct GrowthGrain {
  uint64_t of_counters_ms = 0;
  uint64_t of_histograms_ms = uint64_t{1} << 60;
};

// These return false if the points are malformed.
bool ForEachGrowth(absl::string_view points, GrowthGrain grain,
                   absl::FunctionRef<void(const StreamGrowth&)> visit);
// Replaces the points of the cell by the values that they have counted.
[[nodiscard]] bool CountPoints(api::Histogram* cell);
// Takes an encoded cell.
bool HasSoundPoints(absl::string_view cell);
// Adds the newest point of each chain.
bool ListNewestPoints(absl::string_view points, std::vector<api::LastPoint>* last_points);
// Adds each stream that has points in the shared chains of a cell, with its newest time and without
// a state. Returns false if the points are malformed.
bool ListGuests(absl::string_view points, std::vector<api::LastPoint>* last_points);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_POINT_CHAIN_H_
