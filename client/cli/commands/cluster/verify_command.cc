// The command `range verify`, which compares replicas and waits until wrong ones are replaced.
//
// The cluster computes the hashes and replaces the replicas.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/cli/commands/cluster/copy_watch.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/status_line.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

using type::v1::RangeComparison;
using type::v1::RangeDescriptor;

// A comparison waits half a minute for a replica that is being replaced, so this is ten minutes.
// They begin anew if a copy has advanced meanwhile.
constexpr int kComparisonsAfterVerdictMax = 20;

struct VerifiedRange {
  RangeDescriptor range;
  absl::Status error;
  RangeComparison last;
  std::vector<uint64_t> outvoted;  // These are ids of stores.

  bool IsAlone() const { return range.replicas_size() == 1; }
  bool IsEqual() const {
    return error.ok() && last.outcome() == type::v1::COMPARISON_OUTCOME_EQUAL;
  }
};

void CompareOnce(Admin* admin, uint64_t trusted_store, VerifiedRange* verified) {
  std::random_device random;
  admin::v1::VerifyRangeRequest request;
  request.set_range_id(verified->range.range_id());
  request.set_run_id(std::uniform_int_distribution<uint64_t>(1)(random));
  request.set_trusted_store_id(trusted_store);
  auto response = admin->VerifyRange(request);
  while (response.ok() && !response->has_comparison()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    response = admin->VerifyRange(request);
  }
  verified->error = response.status();
  if (!response.ok()) return;
  verified->range = response->range();
  verified->last = response->comparison();
  for (const auto& one : verified->last.replicas()) {
    if (one.outvoted()) verified->outvoted.push_back(one.store_id());
  }
}

bool AwaitsReplacement(const VerifiedRange& verified) {
  const auto is_awaited = [&stores = verified.outvoted](const type::v1::ReplicaDigest& one) {
    return (one.outvoted() || one.absent()) &&
           std::count(stores.begin(), stores.end(), one.store_id()) != 0;
  };
  return verified.error.ok() &&
         std::any_of(verified.last.replicas().begin(), verified.last.replicas().end(), is_awaited);
}

VerifiedRange VerifyOneRange(const Context& context, Admin* admin, const RangeDescriptor& range,
                             uint64_t trusted_store) {
  VerifiedRange verified;
  verified.range = range;
  context.status_line->SetActivity(absl::StrCat("comparing range ", range.range_id()));
  CompareOnce(admin, trusted_store, &verified);
  CopyWatch copy(admin, range.range_id());
  for (int i = 1; AwaitsReplacement(verified); ++i) {
    context.status_line->SetActivity(
        absl::StrCat("replacing replicas of range ", range.range_id()));
    CompareOnce(admin, /*trusted_store=*/0, &verified);
    if (i % kComparisonsAfterVerdictMax == 0 && !copy.HasAdvanced()) break;
  }
  return verified;
}

// The keys that have been compared. Ranges may split and merge meanwhile.
class ComparedKeys {
 public:
  void Add(const RangeDescriptor& range) {
    std::string& end = ends_[range.start_key()];
    end = std::max(end, EndOf(range));
  }
  bool Covers(const RangeDescriptor& range) const {
    for (std::string at = range.start_key(); at < EndOf(range);) {
      auto span = ends_.upper_bound(at);
      if (span == ends_.begin() || (--span)->second <= at) return false;
      at = span->second;
    }
    return true;
  }

 private:
  static std::string EndOf(const RangeDescriptor& range) {
    return range.end_key().empty() ? "\xff" : range.end_key();
  }

  std::map<std::string, std::string> ends_;
};

absl::StatusOr<std::vector<VerifiedRange>> VerifyAllRanges(const Context& context, Admin* admin) {
  std::vector<VerifiedRange> all;
  ComparedKeys compared;
  for (bool has_changed = true; std::exchange(has_changed, false);) {
    const auto routes = admin->ListRanges(context.line.Text("collection"));
    if (!routes.ok()) return routes.status();
    for (const auto& route : *routes) {
      if (compared.Covers(route.range())) continue;
      VerifiedRange verified = VerifyOneRange(context, admin, route.range(), 0);
      const bool is_absorbed = absl::IsNotFound(verified.error);
      has_changed =
          has_changed || is_absorbed || verified.range.end_key() != route.range().end_key();
      if (is_absorbed) continue;
      // A refusal would be the same for all ranges.
      if (!verified.error.ok() && all.empty() && ExitCodeOf(verified.error, false) == kRefused)
        return verified.error;
      compared.Add(verified.range);
      all.push_back(std::move(verified));
    }
  }
  return all;
}

const char* OutcomeWord(const VerifiedRange& verified) {
  if (!verified.error.ok()) return "failed";
  if (verified.IsEqual())
    return !verified.outvoted.empty() ? "repaired" : verified.IsAlone() ? "alone" : "equal";
  return verified.last.outcome() == type::v1::COMPARISON_OUTCOME_DISPUTED ? "disputed"
                                                                          : "incomplete";
}

std::string HashText(const type::v1::ReplicaDigest& one) {
  return absl::StrCat(absl::Hex(one.hash(), absl::kZeroPad16));
}

Json VerifiedJson(const VerifiedRange& verified) {
  Json json;
  json["range_id"] = verified.range.range_id();
  json["outcome"] = OutcomeWord(verified);
  json["outvoted_store_ids"] = verified.outvoted;
  json["error"] = verified.error.ok() ? Json() : Json(ExplainError(verified.error, false));
  json["replicas"] = Json::array();
  for (const auto& one : verified.last.replicas()) {
    json["replicas"].push_back({{"store_id", one.store_id()},
                                {"rows", one.absent() ? Json() : Json(one.rows())},
                                {"hash", one.absent() ? Json() : Json(HashText(one))}});
  }
  return json;
}

std::string VerifiedText(const VerifiedRange& verified) {
  const std::string name = absl::StrCat("Range ", verified.range.range_id());
  std::string text;
  for (const uint64_t store : verified.outvoted) {
    absl::StrAppend(&text, name, ": the replica on store ", store, " differed, and ",
                    verified.IsEqual() ? "was replaced" : "gets a new copy",
                    ". Its node keeps the old rows in evidence/.\n");
  }
  if (verified.IsEqual()) return text;
  if (!verified.error.ok())
    return absl::StrCat(text, name, " was not compared: ", ExplainError(verified.error, false),
                        "\n");
  const bool is_disputed = verified.last.outcome() == type::v1::COMPARISON_OUTCOME_DISPUTED;
  absl::StrAppend(&text, name,
                  is_disputed ? ": the replicas differ, and no majority agrees.\n"
                              : ": not all replicas took part.\n");
  for (const auto& one : verified.last.replicas()) {
    if (one.absent()) {
      absl::StrAppend(&text, "  Store ", one.store_id(),
                      " did not answer. Compare again when it is back.\n");
    } else if (is_disputed) {
      absl::StrAppend(&text, "  Store ", one.store_id(), " has ",
                      Counted(one.rows(), "compared row"), " with the hash ", HashText(one), ".\n");
    }
  }
  if (!is_disputed) return text;
  return absl::StrCat(text, "  To keep one of them: rasputin range verify ",
                      verified.range.range_id(), " --trust-store STORE\n");
}

int ReportVerified(const Context& context, const std::vector<VerifiedRange>& all) {
  Json json = Json::array();
  std::string text;
  uint64_t equal = 0;
  uint64_t alone = 0;
  uint64_t incomplete = 0;
  for (const VerifiedRange& verified : all) {
    json.push_back(VerifiedJson(verified));
    text += VerifiedText(verified);
    if (verified.last.outcome() == type::v1::COMPARISON_OUTCOME_INCOMPLETE) ++incomplete;
    if (verified.IsEqual()) ++(verified.IsAlone() ? alone : equal);
  }
  if (alone > 0)
    absl::StrAppend(&text, "There is nothing to compare in ", Counted(alone, "range"),
                    " with one replica.\n");
  if (incomplete > 0) {
    absl::StrAppend(&text, "In ", Counted(incomplete, "range"),
                    " a replica was absent, and the others are equal.\n");
  }
  if (alone + incomplete < all.size())
    absl::StrAppend(&text, "All replicas are equal in ", equal, " of ",
                    Counted(all.size() - alone, "range"), ".\n");
  context.Write(json, text);
  return equal + alone == all.size() ? kDone : kNo;
}

}  // namespace

int RangeVerify(const Context& context) {
  const CommandLine& line = context.line;
  if (line.Has(line.operands().empty() ? "trust-store" : "collection")) {
    return context.FailUsage(absl::InvalidArgumentError(
        line.operands().empty() ? "--trust-store needs a RANGE"
                                : "give RANGE or --collection, not both"));
  }
  Admin admin(context.options);
  if (line.operands().empty()) {
    const auto all = VerifyAllRanges(context, &admin);
    return all.ok() ? ReportVerified(context, *all) : context.Fail(all.status(), false);
  }
  const absl::StatusOr<uint64_t> range_id = line.OperandNumber(0, "RANGE");
  if (!range_id.ok()) return context.FailUsage(range_id.status());
  const absl::StatusOr<uint64_t> trusted =
      line.Has("trust-store") ? line.Number("trust-store", 1, UINT64_MAX) : 0;
  if (!trusted.ok()) return context.FailUsage(trusted.status());
  RangeDescriptor range;
  range.set_range_id(*range_id);
  const VerifiedRange verified = VerifyOneRange(context, &admin, range, *trusted);
  if (!verified.error.ok() && verified.outvoted.empty())
    return context.Fail(verified.error, *trusted != 0);
  return ReportVerified(context, {verified});
}

}  // namespace rasputin::client
