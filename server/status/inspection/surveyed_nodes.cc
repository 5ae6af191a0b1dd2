// See surveyed_nodes.h.

#include "server/status/inspection/surveyed_nodes.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_groups.h"

namespace rasputin::server {
namespace {

constexpr const char* kProblemsOfMachines[] = {"clock-unconfirmed", "clock-differs",
                                               "certificate-expires", "tls-folder-refused",
                                               "open-to-network"};
constexpr const char* kProblemsOfDisks[] = {"disk-full", "disk-nearly-full"};

// The two have measured at different moments, between which something may have been written.
bool SeemToShareDisk(const SurveyedStore& one, const SurveyedStore& other) {
  constexpr uint64_t kWrittenBytesMax = 64 << 20;
  const inspection::v1::StoreHealth& left = one.answer.health().store();
  const inspection::v1::StoreHealth& right = other.answer.health().store();
  const uint64_t less = std::min(left.disk_free_bytes(), right.disk_free_bytes());
  const uint64_t more = std::max(left.disk_free_bytes(), right.disk_free_bytes());
  return left.disk_bytes() == right.disk_bytes() && more - less <= kWrittenBytesMax;
}

void JoinProblemsOfKind(const SurveyedNode& node, const std::string& id, bool is_of_disk,
                        Problems* problems) {
  std::map<const SurveyedStore*, std::set<uint64_t>> joined;  // All point into one vector.
  for (const SurveyedStore* store : node) {
    const auto is_own = [&](const auto& one) {
      return one.id() == id && one.store_id() == store->id();
    };
    if (std::none_of(problems->begin(), problems->end(), is_own)) continue;
    const auto first = std::find_if(joined.begin(), joined.end(), [&](const auto& entry) {
      return !is_of_disk || SeemToShareDisk(*entry.first, *store);
    });
    if (first == joined.end()) {
      joined.try_emplace(store);
    } else {
      first->second.insert(store->id());
      std::erase_if(*problems, is_own);
    }
  }
  for (const auto& [store, others] : joined) {
    for (admin::v1::Problem& problem : *problems) {
      if (others.empty() || problem.id() != id || problem.store_id() != store->id()) continue;
      absl::StrAppend(problem.mutable_text(), " That is also true of ", NameIds("store", others),
                      " of the same node", is_of_disk ? ", probably on the same disk." : ".");
    }
  }
}

}  // namespace

std::vector<SurveyedNode> ListSurveyedNodes(const Survey& survey) {
  return api::GroupByNode(
      survey.stores, [](const auto& store) -> const auto& { return store.descriptor; });
}

void JoinProblemsOfSiblings(const Survey& survey, Problems* problems) {
  for (const SurveyedNode& node : ListSurveyedNodes(survey)) {
    if (node.size() == 1) continue;
    for (const char* id : kProblemsOfMachines) JoinProblemsOfKind(node, id, false, problems);
    for (const char* id : kProblemsOfDisks) JoinProblemsOfKind(node, id, true, problems);
  }
}

}  // namespace rasputin::server
