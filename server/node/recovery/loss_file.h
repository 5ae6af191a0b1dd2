// Names the keys that a recovery has lost, on the terminal and in the file LOST.json for a restore.
//
// Keys go nowhere else, and never to AUDIT. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_LOSS_FILE_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_LOSS_FILE_H_

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "range/offline/lost_ranges.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::server {

inline constexpr char kLossFileName[] = "LOST.json";

class LossFile {
 public:
  // The stores of a node share the file in `node_dir`.
  LossFile(std::string node_dir, uint64_t cluster_id, const std::vector<consensus::StoreId>& lost);

  // Returns whether ranges were made anew for these lost stores before.
  bool HasRanges() const { return !Read().ranges().empty(); }
  // Keeps the ranges of an earlier run for the same lost stores, which a later plan may lack.
  absl::Status Add(const std::vector<range::NewRange>& ranges) const;
  void AdviseRestore(std::ostream* out) const;

 private:
  storage::v1::LossReport Read() const;

  const std::string node_dir_;
  storage::v1::LossReport empty_;
};

void ShowLostRanges(const std::vector<range::NewRange>& ranges, bool are_made, std::ostream* out);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_LOSS_FILE_H_
