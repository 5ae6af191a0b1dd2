// Says which collections may exchange their names.
//
// A node asks before it stops their clients, and the meta range asks again when it renames them.
// The functions are pure. `sides` has the row of each id in the request, or else an empty row.

#ifndef RASPUTIN_API_RESTORES_SWAP_RULE_H_
#define RASPUTIN_API_RESTORES_SWAP_RULE_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/idempotency_name.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::api {

// A swap raises the fences of its ranges before and after they begin their new history.
inline constexpr uint64_t kFencesPerSwap = 2;

// Returns whether an earlier call has done what the request asks for.
inline bool IsSwapped(const backup::v1::SwapCollectionsRequest& request,
                      const std::vector<type::v1::Collection>& sides) {
  if (sides.size() != static_cast<size_t>(request.names_size()) || sides.size() % 2 != 0)
    return false;
  for (size_t i = 0; i < sides.size(); ++i) {
    if (sides[i].fence() == 0 || sides[i].id() == sides[i ^ 1U].id() ||
        sides[i].name() != NameWithoutId(request.names(static_cast<int>(i ^ 1U))))
      return false;
  }
  return true;
}

// Returns the rest of a sentence about a collection that cannot take part, or else null.
inline const char* ObstacleToSwap(const type::v1::Collection& side,
                                  const type::v1::Collection& other, bool ends_restore,
                                  bool is_first) {
  if (side.type() == type::v1::COLLECTION_TYPE_ETCD)
    return "is a keyspace, whose clients know it by its port: drop it, and restore it";
  if (side.name().front() == '@' || side.id() == 1 ||
      (side.name() == kIdempotencyCollection && !ends_restore))
    return "belongs to the cluster: leave it out";
  if (side.type() != other.type()) return "has another type than its partner: check the names";
  // A running producer would go on dividing its keys by the former number.
  if (side.options().partitions() != other.options().partitions())
    return "has another number of partitions than its partner: give the copy the same number";
  if (!ends_restore) {
    const bool is_restoring = !side.has_loss() && (side.closed_by() != 0 || side.sealed());
    return is_restoring ? "is being restored: finish that, or open it first" : nullptr;
  }
  const bool is_unchanged = is_first
                                ? IsDamaged(side) && !side.loss().accepted() && side.seal() % 2 == 1
                                : side.closed_by() != 0 && !side.has_loss();
  return is_unchanged ? nullptr : "was opened during its restore: see `rasputin doctor`";
}

inline absl::Status CheckSwap(const backup::v1::SwapCollectionsRequest& request,
                              const std::vector<type::v1::Collection>& sides) {
  if (sides.size() != static_cast<size_t>(request.names_size()) || sides.size() % 2 != 0)
    return absl::InvalidArgumentError("a swap takes pairs of collections");
  const auto refuse = [&request](size_t i, const char* why) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the collection ", request.names(static_cast<int>(i)), " ", why, "; nothing was swapped"));
  };
  std::set<uint64_t> ids;
  for (size_t i = 0; i < sides.size(); ++i) {
    if (!sides[i].ready() || sides[i].dropping() ||
        NameWithId(sides[i]) != request.names(static_cast<int>(i)))
      return refuse(i, "does not exist under this name, or is not ready: list the collections");
    if (!ids.insert(sides[i].id()).second) return refuse(i, "is named twice: check the names");
  }
  for (size_t i = 0; i < sides.size(); ++i) {
    if (const char* why =
            ObstacleToSwap(sides[i], sides[i ^ 1U], request.ends_restore(), i % 2 == 0))
      return refuse(i, why);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_SWAP_RULE_H_
