// Lists the kinds of problems, and builds a problem of a kind.
//
// The ids are fixed, because alerts and scripts name them. docs/operate/troubleshooting.md explains
// each one. The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server {

struct ProblemKind {
  const char* id;
  bool critical;
};

// Problems are reported in this order, which puts causes before their effects.
inline constexpr ProblemKind kProblemKinds[] = {
    {"split-brain", true},
    {"store-silent", true},
    {"shard-hung", true},
    {"disk-stalled", true},
    {"disk-full", true},
    {"replica-damaged", true},
    {"replica-halted", true},
    {"replicas-differ", true},
    {"range-without-leader", true},
    {"clock-unconfirmed", true},
    {"range-in-the-future", true},
    {"store-sick", false},
    {"compactions-behind", false},
    {"clients-suffer", true},
    {"requirement-unmet", false},
    {"range-short-of-replicas", false},
    {"range-badly-spread", false},
    {"preference-unmet", false},
    {"disk-nearly-full", false},
    {"backup-failing", false},
    {"backup-overdue", false},
    {"etcd-port-closed", false},
    {"etcd-not-compacted", false},
    {"collection-over-quota", false},
    {"collection-near-quota", false},
    {"metric-at-series-limit", false},
    {"metric-many-series", false},
    {"samples-slow", false},
    {"log-group-stuck", false},
    {"log-group-behind", false},
    {"metrics-refused", false},
    {"async-writes-lost", false},
    {"store-quarantined", false},
    {"replica-replaced", false},
    {"messages-damaged", false},
    {"flags-differ", false},
    {"clock-differs", false},
    {"certificate-expires", false},
    {"tls-folder-refused", false},
    {"token-expires", false},
    {"open-to-network", false},
    {"etcd-open-elsewhere", false},
    {"etcd-tls-differs", false},
    {"too-few-files", false},
    {"placement-paused", false},
    {"versions-differ", false},
    {"upgrade-not-finished", false},
};

using Problems = std::vector<admin::v1::Problem>;

// Returns the place of `id` in kProblemKinds, where it must stand.
size_t IndexOfProblem(absl::string_view id);
admin::v1::Problem MakeProblem(absl::string_view id, uint64_t store_id, std::string text,
                               std::string advice, std::string command = "");
// Puts the first ten ids into the problem.
void ListRangeIds(const std::set<uint64_t>& ids, admin::v1::Problem* problem);

// Returns "store 3" or "stores 1, 2 and 3" for the noun "store". It names at most ten ids.
std::string NameIds(absl::string_view noun, const std::set<uint64_t>& ids);
// Returns a phrase such as "expires in 3 days".
std::string ExpiryText(int64_t seconds_left);
// Makes a sentence of a phrase, with a capital and a full stop.
std::string AsSentence(absl::string_view phrase);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_
