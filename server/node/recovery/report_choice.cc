// See report_choice.h.

#include "server/node/recovery/report_choice.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

using storage::v1::SurvivorReport;

// A survivor that was down itself cannot know whether another has run since its report.
constexpr uint64_t kReportAgeMsMax = uint64_t{6} * 3'600'000;

std::map<uint64_t, std::pair<uint64_t, uint64_t>> LogEndsOf(const SurvivorReport& report) {
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> ends;
  for (const auto& replica : report.replicas()) {
    // A lone replica may elect itself while it is inspected.
    const bool is_lone = replica.members_size() == 1;
    ends[replica.range().range_id()] = {replica.range().generation(),
                                        is_lone ? 0 : replica.last_index()};
  }
  return ends;
}

const SurvivorReport* FindReport(const std::vector<SurvivorReport>& reports, uint64_t store) {
  const auto found = std::find_if(reports.begin(), reports.end(),
                                  [store](const auto& one) { return one.store_id() == store; });
  return found == reports.end() ? nullptr : &*found;
}

}  // namespace

bool HasForgottenAll(const SurvivorReport& report, const std::vector<consensus::StoreId>& lost) {
  const auto& forgotten = report.forgotten_store_ids();
  return std::all_of(lost.begin(), lost.end(), [&forgotten](consensus::StoreId store) {
    return std::count(forgotten.begin(), forgotten.end(), store.value()) > 0;
  });
}

absl::StatusOr<ChosenReports> ChooseReports(const std::vector<SurvivorReport>& own,
                                            std::vector<SurvivorReport> files,
                                            const std::vector<consensus::StoreId>& lost) {
  ChosenReports chosen;
  for (const SurvivorReport& file : files) {
    chosen.is_alone &= FindReport(own, file.store_id()) != nullptr;
    if (file.cluster_id() == own[0].cluster_id()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the report of store ", file.store_id(), " is of cluster ", file.cluster_id(),
        ", this store of cluster ", own[0].cluster_id(), ": these are not of one cluster"));
  }
  if (!chosen.is_alone) chosen.reports = std::move(files);
  for (const SurvivorReport& file : chosen.reports) {
    if (file.taken_at_ms() == 0 || file.taken_at_ms() + kReportAgeMsMax > own[0].taken_at_ms() ||
        HasForgottenAll(own[0], lost))
      continue;
    chosen.obstacle =
        absl::StrCat("the report of store ", file.store_id(),
                     " is over six hours old: check the clocks, and inspect all survivors again");
  }
  for (const SurvivorReport& present : own) {
    const SurvivorReport* filed = FindReport(chosen.reports, present.store_id());
    if (filed == nullptr) {
      chosen.lacks_own = !chosen.is_alone;
      chosen.reports.push_back(present);
    } else if (!HasForgottenAll(present, lost) && LogEndsOf(*filed) != LogEndsOf(present)) {
      chosen.obstacle =
          "this store has run since its report: stop all survivors, and inspect them again";
    }
  }
  return chosen;
}

}  // namespace rasputin::server
