// Keeps each stream of an SDK with an instance id in one series at a time [C-66].
//
// Such a stream stays the same when gateways give it differing labels, but no range can join two
// series. So the cluster leases it to one of them. This class claims the leases, remembers them,
// and leads each point to the series of its term. Each point names its term, so the cells of a
// backup are enough to restore the leases. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/histogram.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

uint64_t LeaseOfStream(uint64_t stream, absl::string_view metric);

// The newest point that a cell of a backup has of a stream with a lease.
struct LeasedPoint {
  uint64_t lease = 0;
  uint64_t term_from_ns = 0;
  uint64_t time_ns = 0;
  size_t cell = 0;
  bool has_own_chain = false;
};

// The points of `histogram` must be sound.
void ListLeasedPoints(absl::string_view metric, const api::Histogram& histogram, size_t cell,
                      std::vector<LeasedPoint>* points);

class LabelLeases {
 public:
  LabelLeases(const FrontOptions* options, Dispatcher* dispatcher)
      : options_(options), dispatcher_(dispatcher) {}

  // Changes the cells of a portion that StreamBirths has judged, and adds their successors. It
  // waits only if a lease is unknown or over.
  Task<RangeAnswer> Lead(const Items::Collection* collection, CellPortion* portion,
                         ClockReading now, Instant deadline);
  // Gives the leases the terms of these points, which lie in `cells`.
  Task<RangeAnswer> Restore(uint64_t collection, std::vector<LeasedPoint> points,
                            absl::Span<const storage::v1::RecordedCell> cells, Instant deadline);

 private:
  struct Known {
    size_t Bytes() const;
    void Lead(const StartedPoint& point, CellPortion* portion) const;

    uint64_t until_ns = 0;
    uint64_t labels = 0;   // It was claimed with these.
    uint64_t from_ns = 0;  // The beginning of its first term.
    // This is null if the series of those labels has always had the stream.
    std::shared_ptr<const storage::v1::LabelLease> lease;
    Instant claimed_at;
  };

  // The range answers as many of the first claims as it can.
  Task<AnswerOr<storage::v1::ClaimLabelsResult>> Claim(
      uint64_t collection, const storage::v1::ClaimLabelsCommand* command, Instant deadline);
  storage::v1::LabelClaim ClaimOf(const StartedPoint& point,
                                  const storage::v1::RecordedCell& cell) const;
  void Remember(uint64_t key, const Known& known);
  void ForgetOld(Instant now);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  std::unordered_map<uint64_t, Known> known_;
  size_t bytes_ = 0;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_
