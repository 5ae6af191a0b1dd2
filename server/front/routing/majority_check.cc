// See majority_check.h.

#include "server/front/routing/majority_check.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/route/full_key.h"
#include "api/text/reason.h"

namespace rasputin::server {
namespace {

// The message stands twice in the trailers, which clients accept only up to 8 KiB.
constexpr size_t kAddressListBytesMax = 400;

// Returns whether half of the voters or more are missing. During a change, `left_out` tells the old
// voters from the new ones.
template <typename LeftOut>
bool LacksMajorityOf(const range::RangeDescriptor& range, const std::vector<StoreId>& missing,
                     LeftOut left_out) {
  int lead = 0;
  for (const auto& replica : range.replicas()) {
    if (replica.role() == type::v1::REPLICA_ROLE_LEARNER || left_out(replica.role())) continue;
    lead += absl::c_linear_search(missing, StoreId(replica.store_id())) ? -1 : 1;
  }
  return !missing.empty() && lead <= 0;
}

bool LacksAMajority(const range::RangeDescriptor& range, const std::vector<StoreId>& missing) {
  const auto is_only_new = [](auto role) { return role == type::v1::REPLICA_ROLE_INCOMING; };
  const auto is_only_old = [](auto role) {
    return role == type::v1::REPLICA_ROLE_OUTGOING || role == type::v1::REPLICA_ROLE_DEMOTING;
  };
  return LacksMajorityOf(range, missing, is_only_new) ||
         LacksMajorityOf(range, missing, is_only_old);
}

// Any caller may know the client addresses, because errors also give them as hints.
std::string NameMissingStores(const std::vector<StoreId>& missing, const api::Router& router) {
  std::string text = missing.size() == 1 ? "store " : "stores ";
  std::vector<std::string> addresses;
  for (size_t i = 0; i < missing.size(); ++i) {
    if (i > 0) text += i + 1 == missing.size() ? " and " : ", ";
    absl::StrAppend(&text, missing[i].value());
    const type::v1::StoreDescriptor* const store = router.FindStore(missing[i].value());
    const bool is_known = store != nullptr && !store->client_address().empty();
    addresses.push_back(is_known ? store->client_address() : "address unknown");
  }
  text += missing.size() == 1 ? " is missing" : " are missing";
  const std::string listed = absl::StrJoin(addresses, ", ");
  return listed.size() > kAddressListBytesMax ? text : absl::StrCat(text, " (", listed, ")");
}

}  // namespace

void MajorityCheck::Explain(const ClockReading& now, RangeAnswer* answer) const {
  range::Response& response = answer->response;
  const bool is_unknown = response.outcome == range::Outcome::kOutcomeUnknown;
  if (!is_unknown && response.outcome != range::Outcome::kNotLeader &&
      response.outcome != range::Outcome::kDeadlineExceeded) {
    return;
  }
  if (answer->fenced || response.reason == api::Reason::kHalted) return;
  const range::RangeDescriptor* const range = RangeFor(answer->range);
  if (range == nullptr) return;
  const std::vector<StoreId> missing = ListMissing(now, *range);
  if (!LacksAMajority(*range, missing)) return;

  const std::string subject = range->range_id() == api::kMetaRangeId
                                  ? "the directory (range 1)"
                                  : absl::StrCat("range ", range->range_id());
  response.reason = api::Reason::kNoMajority;
  response.message = absl::StrCat("no majority of ", subject, " answers this node, because ",
                                  NameMissingStores(missing, *router_), ": ",
                                  api::PhraseOf(api::Reason::kNoMajority));
  if (is_unknown) response.message += "; the request may or may not have been executed";
}

bool MajorityCheck::IsLost(const ClockReading& now, RangeId range) const {
  const range::RangeDescriptor* const known = RangeFor(range);
  return known != nullptr && LacksAMajority(*known, ListMissing(now, *known));
}

const range::RangeDescriptor* MajorityCheck::RangeFor(RangeId range) const {
  const range::RangeDescriptor* const known = router_->Find(range.value());
  return known != nullptr ? known : router_->Find(api::kMetaRangeId);
}

// The members of a range hear each other all the time, whereas another store knows only what its
// requests have met. A lack of support alone proves nothing, because this store's disk may hang.
std::vector<StoreId> MajorityCheck::ListMissing(const ClockReading& now,
                                                const range::RangeDescriptor& range) const {
  const std::vector<StoreId> supporting = store_->ListSupporting(now);
  const range::Health* const health = store_->Health();
  const bool listens = health != nullptr && api::HasMember(range, self_.value());
  std::vector<StoreId> missing;
  for (const auto& replica : range.replicas()) {
    const StoreId store(replica.store_id());
    if (store == self_ || replica.role() == type::v1::REPLICA_ROLE_LEARNER ||
        absl::c_linear_search(supporting, store)) {
      continue;
    }
    if (!reach_->Answers(store) || (listens && !health->peers.contains(store)))
      missing.push_back(store);
  }
  std::sort(missing.begin(), missing.end());
  return missing;
}

}  // namespace rasputin::server
