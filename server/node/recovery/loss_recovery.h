// The part of `rasputind recover` that deals with ranges of which no replica has survived.
//
// It names them and their keys, makes them anew, and lists them in the file LOST.json for a
// restore. Keys go only to that file and to the operator's terminal, never to AUDIT. The judgement
// is range/offline/lost_ranges.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_LOSS_RECOVERY_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_LOSS_RECOVERY_H_

#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "range/offline/lost_ranges.h"
#include "range/offline/offline_store.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::server {

inline constexpr char kLossFileName[] = "LOST.json";

class LossRecovery {
 public:
  // `store` is opened on `storage_dir`, and must outlive the object. The stores of a node share
  // the file LOST.json in `node_dir`.
  LossRecovery(std::string storage_dir, std::string node_dir, std::vector<consensus::StoreId> lost,
               range::OfflineStore* store)
      : storage_dir_(std::move(storage_dir)),
        node_dir_(std::move(node_dir)),
        lost_(std::move(lost)),
        store_(store) {}

  // `own` is the store's present state, and `files` are the operator's reports.
  absl::Status Plan(const storage::v1::SurvivorReport& own,
                    std::vector<storage::v1::SurvivorReport> files);

  // Returns whether this store has something to do, even if no range has lost its majority.
  bool has_work() const { return !plan_.ranges.empty() || lags_; }
  // Returns FAILED_PRECONDITION if the plan must not be carried out.
  absl::Status Check() const;
  // Returns whether ranges were made anew for these lost stores before.
  bool WasDone() const;
  void Show(std::ostream* out) const;
  // The lost stores must be forgotten, and replicas that give way removed. It may be repeated.
  absl::Status CarryOut(std::ostream* out);
  // Says how to get the lost keys back, if there are any.
  void AdviseRestore(std::ostream* out) const;

 private:
  // Returns the content of LOST.json if it is about the same lost stores, and else an empty list.
  storage::v1::LossReport ReadLoss() const;
  absl::Status WriteLoss() const;
  bool HasForgottenAll(const storage::v1::SurvivorReport& report) const;

  const std::string storage_dir_;
  const std::string node_dir_;
  const std::vector<consensus::StoreId> lost_;
  range::OfflineStore* const store_;
  range::LossPlan plan_;
  bool lags_ = false;  // Another survivor has forgotten the lost stores, and this one has not.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_LOSS_RECOVERY_H_
