// Keeps each stream of an SDK with an instance id in one series at a time [C-66].
//
// Such a stream stays the same when gateways give it differing labels, but no range can join two
// series. So the cluster leases it to one of them. This class claims the leases, remembers them,
// and leads each point to the series of its term. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class LabelLeases {
 public:
  LabelLeases(const FrontOptions* options, Dispatcher* dispatcher)
      : options_(options), dispatcher_(dispatcher) {}

  // Changes the cells of a portion that StreamBirths has judged, and adds their successors. Each
  // `target` has series of its own. It waits only if a lease is unknown or over.
  Task<RangeAnswer> Lead(uint64_t collection, uint64_t target, CellPortion* portion,
                         ClockReading now, Instant deadline);

 private:
  struct Known {
    size_t Bytes() const;

    uint64_t until_ns = 0;
    uint64_t labels = 0;  // It was claimed with these.
    // This is null if the series of those labels has always had the stream.
    std::shared_ptr<const storage::v1::LabelLease> lease;
    Instant claimed_at;
  };

  // A point without a known lease.
  struct Due {
    uint64_t lease = 0;
    uint64_t time_ns = 0;
    const StartedPoint* point = nullptr;
  };

  storage::v1::LabelClaim ClaimOf(const Due& due, const storage::v1::RecordedCell& cell) const;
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
