// Says what the permissions must be at each revision, given the commands in the meta range's log.
//
// It is a second, plain implementation without rows, indexes or a feed. It leaves out the limits
// and the expiry of tokens, which no run reaches. It is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_PERMISSIONS_TRUTH_H_
#define RASPUTIN_TESTS_SIM_PERMISSIONS_TRUTH_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "rasputin/storage/v1/storage.pb.h"
#include "tests/sim/coverage.h"

namespace rasputin::sim {

class PermissionsTruth {
 public:
  explicit PermissionsTruth(Coverage* coverage) : coverage_(coverage) {}

  // Takes each executed command once, in the order of the log.
  void Apply(const storage::v1::AccessCommand& command);

  uint64_t revision() const { return books_.size() - 1; }
  // The revision must exist. The book has no cluster id.
  const storage::v1::AccessBook& At(uint64_t revision) const { return books_.at(revision); }
  // Returns the revisions that commands for this entry have made.
  const std::set<uint64_t>& ChangesOf(const std::string& key) { return changes_[key]; }

 private:
  bool Has(const std::string& key) const { return entries_.count(key) != 0; }
  bool IsBacked(const storage::v1::TokenRecord& token) const;
  bool Allows(const storage::v1::AccessCommand& command) const;
  void RemoveOrphans(uint64_t revision);

  Coverage* const coverage_;
  std::set<uint64_t> command_ids_;
  std::map<std::string, storage::v1::AccessEntry> entries_;
  std::map<std::string, uint64_t> changed_at_;
  std::map<std::string, std::set<uint64_t>> changes_;
  std::vector<storage::v1::AccessBook> books_ = {storage::v1::AccessBook()};
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_PERMISSIONS_TRUTH_H_
