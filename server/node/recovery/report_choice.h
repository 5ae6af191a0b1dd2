// Chooses the reports from which a node plans its recovery: the operator's files, or its own state.
//
// All survivors must plan from the same reports. Otherwise two of them may each remove their
// replica in favour of the other, and a repetition may put an empty range in the place of a filled
// one. The functions are pure.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_REPORT_CHOICE_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_REPORT_CHOICE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::server {

struct ChosenReports {
  std::vector<storage::v1::SurvivorReport> reports;
  bool is_alone = true;    // The files know of no other node, so the present state counts.
  bool lacks_own = false;  // The files are of other nodes only, and the present state was added.
  std::string obstacle;    // It says why these reports must not be acted on, and what to do.
};

// `own` has the present state of each store of this node.
absl::StatusOr<ChosenReports> ChooseReports(const std::vector<storage::v1::SurvivorReport>& own,
                                            std::vector<storage::v1::SurvivorReport> files,
                                            const std::vector<consensus::StoreId>& lost);

// Returns whether a recovery without these stores has begun at the reporting one.
bool HasForgottenAll(const storage::v1::SurvivorReport& report,
                     const std::vector<consensus::StoreId>& lost);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_REPORT_CHOICE_H_
