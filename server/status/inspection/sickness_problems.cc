// See sickness_problems.h.

#include "server/status/inspection/sickness_problems.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"

namespace rasputin::server {

void ReportSickness(const range::Health& health, const kv::EngineDebt& debt,
                    inspection::v1::StoreHealth* report) {
  if (range::IsSick(health.own.fitness) && health.own.sickness != range::Sickness::kDiskFull) {
    report->set_slowness(health.symptom);
  }
  // Only a minority counts as sick, but a slow majority delays every write.
  for (const auto& [id, peer] : health.peers) {
    if (peer.sync == consensus::Duration::zero() ||
        health.own.sync <
            std::max<consensus::Duration>(10 * peer.sync, std::chrono::milliseconds(100)))
      continue;
    report->set_shared_slowness(
        absl::StrCat("its disk takes ", health.own.sync / std::chrono::milliseconds(1),
                     " ms, more than ten times as long as that of store ", id.value()));
  }
  if (!health.is_backlogged) return;
  if (debt.pending_bytes == 0) return report->set_backlog("memtables that are full");
  report->set_backlog(absl::StrCat(debt.level0_tables, " tables in level 0 and ",
                                   api::SizeText(debt.pending_bytes), " to compact"));
}

void FindSicknessProblems(uint64_t store_id, const inspection::v1::StoreHealth& report,
                          Problems* problems) {
  if (!report.slowness().empty()) {
    problems->push_back(
        MakeProblem("store-sick", store_id,
                    absl::StrCat("Store ", store_id, " is sick: ", report.slowness(), ".")));
  } else if (!report.shared_slowness().empty()) {
    problems->push_back(
        MakeProblem("store-sick/majority", store_id,
                    absl::StrCat("Store ", store_id, " is slow: ", report.shared_slowness(), ".")));
  }
  if (!report.backlog().empty()) {
    problems->push_back(MakeProblem("compactions-behind", store_id,
                                    absl::StrCat("The flushes or compactions of store ", store_id,
                                                 " are behind, with ", report.backlog(), ".")));
  }
}

}  // namespace rasputin::server
