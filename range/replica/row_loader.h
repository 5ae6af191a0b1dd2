// Has jobs load the rows that committed entries will read, and says up to where a replica can apply
// without waiting for the disk.
//
// It probes those rows under kv::NoWait, but only in collections that were refused a read lately.
// Elsewhere it takes a few samples. It decides when entries are applied
// and never how: applying reads for itself, and waits for a row that was missed or evicted. The
// class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_ROW_LOADER_H_
#define RASPUTIN_RANGE_REPLICA_ROW_LOADER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/core/types.h"
#include "range/replica/range_data.h"
#include "range/types/ports.h"

namespace rasputin::range {

// Each replica keeps one.
struct LoadProgress {
  bool Allows(consensus::Index index) const { return !waits_at.IsSet() || index < waits_at; }

  consensus::Index probed;    // No entry up to this index is probed again.
  consensus::Index waits_at;  // This entry must not be applied yet, unless it is 0.
};

class RowLoader {
 public:
  // No entry is probed while this many jobs are under way. Each holds a part of one entry.
  static constexpr size_t kJobsMax = 256;

  // `wake` must lead to another call of Probe for a range, if that still has entries to apply.
  void SetWake(std::function<void(RangeId)> wake) { wake_ = std::move(wake); }

  // Notes that a read of the collection needed the disk.
  void OnRefusal(consensus::Instant now, uint64_t collection_id);
  // Returns false if Probe would do nothing for a replica that waits for no entry.
  bool IsProbing(consensus::Instant now, uint64_t collection_id) const {
    return sample_left_ > 0 || now >= next_sample_ || IsCold(now, collection_id);
  }
  // Looks at the replica's next entries, starts their loads, and updates `progress`. `is_written`
  // says whether the engine has all that `data` has applied.
  void Probe(consensus::Instant now, const Ports& ports, const RangeData& data, bool is_written,
             const std::vector<consensus::Entry>& entries, LoadProgress* progress);
  // Has `read` run as a job. The entry at `index` waits for it.
  void RunBefore(const Ports& ports, const kv::RangeScope& scope, consensus::Index index,
                 std::function<void()> read, LoadProgress* progress) {
    Start(ports, scope, index, std::move(read));
    progress->waits_at = index;
  }
  void Wake(RangeId range) const { wake_(range); }

  uint64_t started_count() const { return started_count_; }

 private:
  class LoadJob;
  using Loading = std::multiset<std::pair<RangeId, consensus::Index>>;

  bool IsCold(consensus::Instant now, uint64_t collection_id) const;
  // Returns false if the sample of the present period is used up.
  bool TakeSample(consensus::Instant now, const consensus::Entry& entry);
  void ProbeEntry(consensus::Instant now, const Ports& ports, const RangeData& data,
                  bool is_written, const consensus::Entry& entry);
  void Start(const Ports& ports, const kv::RangeScope& scope, consensus::Index index,
             std::function<void()> read);
  void OnLoaded(Loading::iterator load);

  std::function<void(RangeId)> wake_;
  std::map<uint64_t, consensus::Instant> cold_until_;  // The key is a collection's id.
  consensus::Instant next_sample_ = consensus::Instant::min();
  int64_t sample_left_ = 0;
  Loading loading_;  // It names the entry of each job under way.
  // These ranges have met kJobsMax. Both containers hold the same ones.
  std::deque<RangeId> queue_;
  std::set<RangeId> queued_;
  uint64_t started_count_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_ROW_LOADER_H_
