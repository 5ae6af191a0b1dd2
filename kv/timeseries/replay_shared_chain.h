// Reads the end of the chain that the streams of one sender identity share, and dissolves
// it [C-58].
//
// It changes cells only through the placer, and leaves the last points to its caller. Only commands
// without `by_identity` and fills need it, so what it writes must never change. The class is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_REPLAY_SHARED_CHAIN_H_
#define RASPUTIN_KV_TIMESERIES_REPLAY_SHARED_CHAIN_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {

// A contradiction at `time_ns` takes back no step that is older than the result.
inline uint64_t FinalBefore(uint64_t time_ns) {
  return time_ns - std::min(time_ns, 3'600'000 * kPointNsPerMs);
}

// Returns whether the point and those of other streams around it cannot be of one sender.
bool Contradicts(const TotalPoint& point, const PointPlacer::Neighbours& around);

class ReplaySharedChain {
 public:
  // Returns the last point of a chain, or null. It is valid until the next call.
  using FindLastPoint = absl::FunctionRef<const StreamLastPoint*(uint64_t chain)>;

  struct Dissolved {
    std::map<uint64_t, StreamLastPoint> last_points;  // These are to be set, by their chains.
    bool has_baseline = false;  // A total with values has lost its predecessor.
  };

  // Reads from the point that `last` names back to the first one before `from_ns`, as far as time
  // and memory allow. The placer must outlive the object.
  ReplaySharedChain(PointPlacer* placer, StreamLastPoint last, uint64_t from_ns);

  // Returns whether all points from this time on were read.
  bool Reaches(uint64_t time_ns) const;
  // Returns how much work the reading was, in points.
  size_t work() const { return work_; }

  // Moves the points to the chains of their streams. Returns nothing if a cell lacks the room. The
  // placer's changes must then be discarded.
  std::optional<Dissolved> Dissolve(FindLastPoint find_last_point) const;
  // Works like Dissolve, but changes only last points. Returns nothing if any step would stay
  // wrong.
  std::optional<Dissolved> DissolveLastPoints(FindLastPoint find_last_point) const;

 private:
  // A point that counts.
  struct Found {
    TotalPoint point;
    std::optional<TotalPoint> before;
    CellPlace place;
  };

  std::optional<Found> Find(uint64_t stream, uint64_t time_ns) const;
  // Makes the point void. Returns false, and does nothing, if its cell is full.
  bool Void(uint64_t stream, const Found& found) const;
  // Returns the last point before this time, unless it or the point of this time is void.
  std::optional<TotalPoint> SkipCounted(uint64_t time_ns) const;
  // Returns the index of the first point that another stream's follows, or else of the last point.
  size_t FindFirstJoin() const;
  // `boundary` is the first point that moves, if earlier ones stay, and else null.
  bool Move(const Found& found, const Found* boundary, FindLastPoint find_last_point,
            Dissolved* result) const;
  void OfferOwnLastPoint(TotalPoint point, FindLastPoint find_last_point, Dissolved* result) const;
  void Close(FindLastPoint find_last_point, Dissolved* result) const;

  PointPlacer* const placer_;
  const StreamLastPoint last_;
  std::vector<Found> points_;  // They ascend.
  size_t work_ = 0;
  bool is_whole_ = false;  // No earlier point counts in the chain.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_REPLAY_SHARED_CHAIN_H_
