// Pure functions on range descriptors and full keys: containment, splitting and members.
//
// A full key is the collection id as 8 bytes big-endian, followed by the user key. An empty end key
// means the end of the keyspace. Replica decides when a descriptor changes.

#ifndef RASPUTIN_RANGE_TYPES_DESCRIPTOR_H_
#define RASPUTIN_RANGE_TYPES_DESCRIPTOR_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/core/configuration.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

using RangeDescriptor = type::v1::RangeDescriptor;

inline constexpr uint64_t kMetaRangeId = 1;
inline constexpr uint64_t kMetaCollectionId = 1;
// The collection `default` has this id until a restore replaces it.
inline constexpr uint64_t kDefaultCollectionId = 2;
// When an operator recovers a range from one survivor [H-14], generations and ids jump by this
// much, to get past any that the lost replicas gave out.
inline constexpr uint64_t kIdsSkipped = 1'000'000;

// This setting of the cluster is the number of replicas for collections that name none.
inline constexpr char kReplicasSetting[] = "replicas";

// The first full key of a collection.
std::string CollectionPrefix(uint64_t collection_id);
// The user key within a full key, which must be at least 8 bytes long (CHECK).
absl::string_view UserKey(absl::string_view full_key);

bool Contains(const RangeDescriptor& descriptor, absl::string_view full_key);
bool Overlaps(const RangeDescriptor& a, const RangeDescriptor& b);

// Checks that no merge is under way and that `split_key` lies inside the range, after its start. A
// child in another collection must start exactly at that collection's prefix. Returns
// FAILED_PRECONDITION or INVALID_ARGUMENT otherwise.
absl::Status ValidateSplit(const RangeDescriptor& parent, absl::string_view split_key,
                           uint64_t child_collection_id);

struct SplitDescriptors {
  RangeDescriptor left;
  RangeDescriptor right;
};
// Returns both halves at the next generation. They inherit members and replica ids. The note
// of an abandoned merge stays with the left half.
SplitDescriptors Split(const RangeDescriptor& parent, absl::string_view split_key,
                       uint64_t child_range_id, uint64_t child_collection_id);

// A vacant range counts as dropped, so it serves nothing. It must begin at the prefix of its
// collection (CHECK).
void SetVacant(bool vacant, RangeDescriptor* descriptor);
// Returns whether this is the vacant range from which all later collections are taken.
bool IsVacantEnd(const RangeDescriptor& descriptor);

consensus::Configuration ToConfiguration(const RangeDescriptor& descriptor);
// Sets the members and their roles from `configuration`, sorted by replica id, and raises
// next_replica_id above all of them.
void SetMembers(const consensus::Configuration& configuration, RangeDescriptor* descriptor);

// These return the member with this id, or on this store, or null if there is none.
const type::v1::ReplicaDescriptor* FindReplica(const RangeDescriptor& descriptor,
                                               consensus::ReplicaId replica);
const type::v1::ReplicaDescriptor* FindStore(const RangeDescriptor& descriptor,
                                             consensus::StoreId store);

// A member without a role is a plain voter.
bool IsLearner(const type::v1::ReplicaDescriptor& replica);
// Every member but a learner is a voter, in either half of a joint configuration.
bool IsVoter(const type::v1::ReplicaDescriptor& replica);
// A plain voter is neither joining nor leaving.
bool IsPlainVoter(const type::v1::ReplicaDescriptor& replica);
// Returns whether the member votes after the current change, if any, has ended.
bool WillVote(const type::v1::ReplicaDescriptor& replica);
size_t CountFutureVoters(const RangeDescriptor& descriptor);
// A change of voters is under way: the configuration is joint.
bool IsJoint(const RangeDescriptor& descriptor);
// Returns whether the voters on the stores that `counts` accepts are a quorum.
bool HasQuorumOn(const RangeDescriptor& descriptor, absl::FunctionRef<bool(uint64_t)> counts);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_DESCRIPTOR_H_
