// Says what happens if some stores go.
//
// It believes only what stores have just said of themselves, so a silent one is no copy. The class
// and the function are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_STOP_CHECK_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_STOP_CHECK_H_

#include <cstdint>
#include <set>
#include <utility>

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

class SoundReplicas {
 public:
  explicit SoundReplicas(const Survey& survey);

  // Returns whether the replica is caught up, and takes writes.
  bool Works(uint64_t range, uint64_t store) const { return working_.contains({range, store}); }
  // Returns whether it also has all its files.
  bool IsSound(uint64_t range, uint64_t store) const {
    return Works(range, store) && !lacking_.contains(store);
  }

 private:
  std::set<uint64_t> lacking_;
  std::set<std::pair<uint64_t, uint64_t>> working_;  // Each pair is a range and a store.
};

admin::v1::CheckStopResponse CheckStop(const Survey& survey, const std::set<uint64_t>& stores);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_STOP_CHECK_H_
