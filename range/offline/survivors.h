// Sorts the reports of the surviving stores by range, and says which ranges still have a quorum.
//
// It judges each range by itself, as it will be once its best log is committed. range_verdicts.h
// lays the results over the key space. The class keeps pointers into the reports, and is immutable.

#ifndef RASPUTIN_RANGE_OFFLINE_SURVIVORS_H_
#define RASPUTIN_RANGE_OFFLINE_SURVIVORS_H_

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range {

struct SurvivingReplica {
  const RangeDescriptor& range() const { return outcome.range(); }
  // Returns whether `other` may have a large value of the range that this replica lacks.
  bool LacksValuesOf(const SurvivingReplica& other) const;

  consensus::StoreId store;
  uint64_t replica_id = 0;
  consensus::LogPosition position;  // Its log ends here.
  // This is null if the replica exists only as a split in its parent's log.
  const RangeDescriptor* applied = nullptr;
  storage::v1::LogOutcome outcome;
  const storage::v1::SurvivorReport* report = nullptr;  // This is that of its store.
};

struct SurvivingRange {
  // Returns the replica whose log ranks highest. Of equals, it takes one that has the large values
  // of the others, and then the lowest.
  const SurvivingReplica& best() const;

  std::map<consensus::StoreId, SurvivingReplica> replicas;
  bool keeps_majority = false;
};

class Survivors {
 public:
  // Returns INVALID_ARGUMENT if there is no report, a store reports twice, or a lost store reports.
  // Returns FAILED_PRECONDITION if the reports come from different clusters.
  static absl::StatusOr<Survivors> Of(const std::vector<storage::v1::SurvivorReport>* reports,
                                      const std::vector<consensus::StoreId>& lost);

  const std::vector<storage::v1::SurvivorReport>& reports() const { return *reports_; }
  const std::map<uint64_t, SurvivingRange>& ranges() const { return ranges_; }
  // Returns the directory of the meta range's best replica. It is empty if there is none.
  const storage::v1::DirectoryReport& directory() const { return *directory_; }
  const std::set<uint64_t>& reported() const { return reported_; }
  // Returns the stores that some report knows, and that are neither gone nor reported.
  std::set<uint64_t> ListUnreported() const;
  // Returns a store that another one has seen running after its report was made, or 0.
  uint64_t FindOutdated() const;
  // Returns true for a store that is lost, or was taken off the list.
  bool IsGone(uint64_t store) const;
  // Returns whether a store has applied the range's merge, or a best log has it.
  bool IsAbsorbed(uint64_t range) const { return absorbed_.contains(range); }

 private:
  explicit Survivors(const std::vector<storage::v1::SurvivorReport>* reports) : reports_(reports) {}

  absl::Status Add(const storage::v1::SurvivorReport& report);
  bool HasLivingQuorum(const SurvivingRange& range) const;
  void AddLoggedChild(const SurvivingRange& parent, const RangeDescriptor& child);

  const std::vector<storage::v1::SurvivorReport>* reports_;
  const storage::v1::DirectoryReport* directory_ =
      &storage::v1::DirectoryReport::default_instance();
  std::set<uint64_t> lost_;
  std::set<uint64_t> reported_;
  std::set<uint64_t> absorbed_;
  std::map<uint64_t, SurvivingRange> ranges_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_SURVIVORS_H_
