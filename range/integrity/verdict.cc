// See verdict.h.

#include "range/integrity/verdict.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using type::v1::RangeComparison;
using type::v1::ReplicaDigest;

// The majority is one of all voters, so absent ones count against it. Learners do not count.
std::optional<uint64_t> RightHash(const RangeDescriptor& range, const RangeComparison& comparison) {
  const auto& all = comparison.replicas();
  const auto votes = [&range](const ReplicaDigest& one) {
    const auto* member = FindReplica(range, ReplicaId(one.replica_id()));
    return member == nullptr || IsVoter(*member);
  };
  const auto voters = std::count_if(all.begin(), all.end(), votes);
  for (const ReplicaDigest& one : all) {
    const auto equal = std::count_if(all.begin(), all.end(), [&](const ReplicaDigest& other) {
      return votes(other) && !other.absent() && other.hash() == one.hash();
    });
    const uint64_t trusted = comparison.trusted_store_id();
    const bool is_right = trusted != 0 ? one.store_id() == trusted : 2 * equal > voters;
    if (is_right && !one.absent()) return one.hash();
  }
  return std::nullopt;
}

}  // namespace

bool DigestsDiffer(const RangeComparison& comparison) {
  std::set<uint64_t> hashes;
  for (const ReplicaDigest& one : comparison.replicas()) {
    if (!one.absent()) hashes.insert(one.hash());
  }
  return hashes.size() > 1;
}

void DecideVerdict(const RangeDescriptor& range, const RangeComparison& before,
                   RangeComparison* comparison) {
  auto& all = *comparison->mutable_replicas();
  comparison->set_equal_at_ms(before.equal_at_ms());
  if (DigestsDiffer(*comparison)) {
    comparison->clear_equal_at_ms();
    const std::optional<uint64_t> right = RightHash(range, *comparison);
    comparison->set_outcome(right.has_value() ? type::v1::COMPARISON_OUTCOME_OUTVOTED
                                              : type::v1::COMPARISON_OUTCOME_DISPUTED);
    for (ReplicaDigest& one : all) {
      one.set_outvoted(right.has_value() && !one.absent() && one.hash() != *right);
    }
  } else if (std::none_of(all.begin(), all.end(), [](const auto& one) { return one.absent(); })) {
    comparison->set_outcome(type::v1::COMPARISON_OUTCOME_EQUAL);
    comparison->set_equal_at_ms(comparison->time_ms());
  } else if (before.outcome() == type::v1::COMPARISON_OUTCOME_DISPUTED) {
    comparison->set_outcome(before.outcome());  // A dispute does not end when one side is away.
  } else {
    comparison->set_outcome(type::v1::COMPARISON_OUTCOME_INCOMPLETE);
  }
}

}  // namespace rasputin::range
