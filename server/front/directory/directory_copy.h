// A node's copy of the whole directory, as encoded pages that all subscribers share.
//
// Each change raises the copy's version. A subscriber receives the pages after its version while
// those are kept, and a whole snapshot otherwise. So nothing is queued for a slow subscriber, and
// each costs only its position. Memory is bounded by the number of ranges and kDeltaBytesMax. The
// class is not thread-safe.
//
// A snapshot does not list ranges that have gone. A subscriber notices them because the absorbing
// range holds their keys at a higher generation.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_COPY_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_COPY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

class DirectoryCopy {
 public:
  using Ranges = std::map<uint64_t, type::v1::RangeDescriptor>;
  // The whole directory at one version, as encoded FollowRangesResponses. It never changes.
  struct Snapshot {
    uint64_t version = 0;
    std::vector<absl::Cord> pages;
  };

  // These limit the pages of changes that are kept. The oldest are forgotten first.
  static constexpr size_t kDeltaBytesMax = size_t{4} << 20;
  static constexpr size_t kDeltasMax = 256;

  // `leader_of` returns the presumed leader of a range, or 0. It is called when a page is encoded.
  explicit DirectoryCopy(std::function<uint64_t(uint64_t range_id)> leader_of);

  // Applies an incremental answer to MetaQuery.changes_after.
  void Apply(const storage::v1::MetaQueryResult& changes);
  // Replaces the whole copy. Ranges and stores that are missing from the arguments have gone.
  void Replace(const Ranges& ranges, const std::vector<type::v1::StoreDescriptor>& stores);

  // Returns false until the first Replace.
  bool loaded() const { return loaded_; }
  uint64_t version() const { return version_; }
  size_t RangeCount() const { return ranges_.size(); }
  const std::map<uint64_t, std::string>& encoded_ranges() const { return ranges_; }
  // Returns the number of ranges by the id of their collection, without vacant and dropped ones.
  const std::map<uint64_t, uint64_t>& range_counts() const { return range_counts_; }
  // Returns the ranges that are lost or fenced.
  const Ranges& marked_ranges() const { return marked_; }

  // Returns the page that leads from `version` to the next version, or null if it was forgotten.
  // `version` must be below version(). The pointer is valid until the next change.
  const absl::Cord* PageAfter(uint64_t version) const;
  // Returns a snapshot after which all pages are still kept. Callers share it until it is too old.
  std::shared_ptr<const Snapshot> TakeSnapshot();
  // Releases the snapshot's memory once its readers are done. Call it when nobody subscribes.
  void ForgetSnapshot() { snapshot_.reset(); }

 private:
  void AddDelta(absl::Cord page);
  void Uncount(uint64_t range_id);

  const std::function<uint64_t(uint64_t)> leader_of_;
  bool loaded_ = false;
  uint64_t version_ = 0;
  std::map<uint64_t, std::string> ranges_;  // Maps ids to encoded descriptors.
  Ranges marked_;
  std::map<uint64_t, uint64_t> counted_in_;  // Maps the ids of ranges to those of collections.
  std::map<uint64_t, uint64_t> range_counts_;
  std::map<uint64_t, type::v1::StoreDescriptor> stores_;
  std::deque<absl::Cord> deltas_;  // The last one leads to version_.
  size_t delta_bytes_ = 0;
  std::shared_ptr<const Snapshot> snapshot_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_DIRECTORY_COPY_H_
