// Runs a StoreReplacer until the stores in the file REPLACES are replaced, and then removes the
// file. It also replaces the stores whose disks this node has lost. It logs the progress and
// retries failed steps.
//
// The steps run one after another on the scheduler. Any thread may read the metric.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_REPLACEMENT_LOOP_H_
#define RASPUTIN_SERVER_NODE_REPAIR_REPLACEMENT_LOOP_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "google/protobuf/message_lite.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/ports/ports.h"
#include "server/node/repair/store_replacer.h"
#include "server/node/storage/quarantine.h"
#include "server/os/background/work_scheduler.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ReplacementLoop {
 public:
  // Has the local front end carry out an administrative call, and waits for the answer.
  using Call = std::function<CallResult(Rpc, const google::protobuf::MessageLite& request,
                                        consensus::Duration timeout)>;

  // The quarantine and the scheduler must outlive this object.
  ReplacementLoop(const Quarantine* quarantine, WorkScheduler* scheduler, Call call);

  void AddMetrics(MetricsRegistry* registry) const;
  // Reminds the operator of the quarantined folders.
  void LogQuarantinedFolders() const;
  // Has Start also replace the stores that were listed at this store's address when it joined, and
  // that `book`, the saved list, still has there. So a restart needs no file to go on. It spares
  // those in `present`, which lie in other directories of this node.
  void AddPredecessors(const storage::v1::StoreManifest& manifest,
                       const storage::v1::StoreBook& book, const std::set<uint64_t>& present = {});

  // Starts replacing if there is anything to replace. Call it once, when `own_store` is open.
  void Start(uint64_t own_store);

 private:
  void Step();

  const Quarantine* const quarantine_;
  WorkScheduler* const scheduler_;
  const Call call_;
  std::unique_ptr<StoreReplacer> replacer_;
  bool has_file_ = false;
  std::vector<uint64_t> predecessors_;

  std::string last_step_text_;
  std::atomic<uint64_t> ranges_replaced_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_REPLACEMENT_LOOP_H_
