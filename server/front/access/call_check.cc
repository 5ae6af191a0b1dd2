// See call_check.h.

#include "server/front/access/call_check.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/access/item_names.h"
#include "server/front/access/stale_reads.h"

namespace rasputin::server {
namespace {

bool SeesRangesOf(const Principal& one, const Principal& other) {
  return one.ShowsAllRanges() ||
         (!other.ShowsAllRanges() && one.grants().CoversKeysOf(other.grants()));
}

// The rows of a keyspace need the whole collection, whatever the bounds (keyspace_rows.h). Nobody
// here knows the type, so a subscription to any collection must be opened again after this loss.
bool LosesWholeCollection(const Principal& before, const Principal& after, absl::Cord* request) {
  const absl::string_view given = FindName(request->Flatten(), 1).value_or("");
  const std::string name(given.empty() ? "default" : given);
  return before.MayRead(name, "", "") && !after.MayRead(name, "", "");
}

absl::Status RightIsGone(const Principal& principal, Denials* denials) {
  ++denials->count;
  return absl::PermissionDeniedError(absl::StrCat("user ", principal.caller().user,
                                                  " has lost a right since the stream began; open "
                                                  "it again to go on with the remaining rights"));
}

}  // namespace

absl::Status CallCheck::Review(int64_t now_seconds, Denials* denials) {
  const uint64_t generation = authenticator_->generation();
  if (principal_ != nullptr && generation == generation_ && now_seconds == reviewed_at_seconds_) {
    return absl::OkStatus();
  }
  Authenticator::Result found = authenticator_->Authenticate(credentials_, now_seconds);
  if (!found.ok()) return found.status();
  if (principal_ != nullptr && principal_ != *found) {
    if (absl::Status status = StillAllows(**found, denials); !status.ok()) return status;
  }
  // The first request on a stream of etcd's does not say what the stream does by now.
  if (request_.has_value() && rule_.demand != Demand::kEtcdStream) {
    absl::Cord no_results;
    absl::Status status = CheckAge(**found, now_seconds, &*request_, &no_results);
    if (!status.ok()) return status;
  }
  principal_ = *std::move(found);
  generation_ = generation;
  reviewed_at_seconds_ = now_seconds;
  return absl::OkStatus();
}

absl::Status CallCheck::Check(int64_t now_seconds, absl::Cord* request, absl::Cord* results,
                              Denials* denials) {
  if (absl::Status status = Review(now_seconds, denials); !status.ok()) return status;
  const absl::Status status = CheckRequest(*principal_, rule_.demand, request, results, denials);
  return status.ok() ? CheckAge(*principal_, now_seconds, request, results) : status;
}

absl::Status CallCheck::CheckAge(const Principal& principal, int64_t now_seconds,
                                 absl::Cord* request, absl::Cord* results) const {
  if (authenticator_->AllowsStaleReads(principal, now_seconds)) return absl::OkStatus();
  return RefuseStaleReads(rpc_, now_seconds, request, results);
}

absl::Status CallCheck::StillAllows(const Principal& changed, Denials* denials) {
  if (rule_.demand == Demand::kPipeline && !changed.grants().CoversKeysOf(principal_->grants())) {
    return RightIsGone(changed, denials);
  }
  if (!request_.has_value()) return absl::OkStatus();
  if (rule_.demand == Demand::kEtcdCall || rule_.demand == Demand::kEtcdStream) {
    const Grants& before = principal_->grants();
    const bool same = changed.grants().CoversKeysOf(before) &&
                      (rule_.demand == Demand::kEtcdCall || before.CoversKeysOf(changed.grants()));
    // After this code, clients resume their watches, and each is then judged anew.
    if (!same) return absl::UnavailableError("the caller's rights have changed; call again");
  }
  // The front end cuts the directory by the grants with which the stream began.
  if (rule_.demand == Demand::kAnyKeys) {
    if (!SeesRangesOf(changed, *principal_)) return RightIsGone(changed, denials);
    if (!SeesRangesOf(*principal_, changed)) {
      return absl::UnavailableError("the caller may see more ranges now; open the stream again");
    }
  }
  absl::Cord no_results;
  absl::Status status = CheckRequest(changed, rule_.demand, &*request_, &no_results, denials);
  const bool follows = rule_.demand == Demand::kSubscribe || rule_.demand == Demand::kWatch;
  if (status.ok() && follows && LosesWholeCollection(*principal_, changed, &*request_)) {
    return absl::UnavailableError("the caller's rights have changed; call again");
  }
  return status;
}

}  // namespace rasputin::server
