// Joins the saved and the surviving records of one partition of a damaged log, by their offsets.
//
// A surviving head has the bounds and the groups, and the backup has those of a lost one. A
// partition cannot have a hole, so it begins behind the last *gap*, whose records neither side has.
// The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_PARTITION_MERGE_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_PARTITION_MERGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/rebuild.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::backup {

// Returns the bytes with which all keys of the partition begin.
std::string PrefixOfPartition(absl::string_view stream, uint32_t partition);
// Returns whether the head is lost, and with it the positions and baselines of all groups.
bool LacksTail(const LostSpans& spans, absl::string_view stream, uint32_t partition);
Record RecordOfEvent(const std::string& stream, const log::v1::Event& event);

class PartitionMerge {
 public:
  struct Gap {
    uint64_t first = 0;
    uint64_t end = 0;
  };

  // `live` has the bounds in the damaged collection. The pass must outlive the merge.
  PartitionMerge(const RebuildPass* pass, std::string stream, const log::v1::Partition& live);

  // See Rebuild for these two. The second passes on no position or baseline.
  absl::Status AddSaved(Record* record, const TakeRecord& take);
  absl::Status AddSurvivors(const TakeRecord& take);

  // It reaches from the start of the first gap to the end of the last.
  const std::optional<Gap>& gap() const { return gap_; }
  bool lacks_tail() const { return lacks_tail_; }
  // Returns whether records have survived that are newer than the backup.
  bool outlasts_backup() const { return end_ > saved_end_; }
  // AddSaved has passed on the baselines of these groups.
  const std::set<std::string>& saved_baselines() const { return saved_baselines_; }

 private:
  absl::Status AddBatch(log::v1::Event* event, const TakeRecord& take);
  // Goes on to `offset` at least, and then as far as there are survivors.
  absl::Status Reach(uint64_t offset, const TakeRecord& take);
  absl::Status CopyUpTo(uint64_t stop, const TakeRecord& take);
  // Counts the offsets from the next one to the next readable one as lost.
  absl::Status NoteHole(uint64_t stop);
  log::v1::ReadRequest ReadOf(uint64_t first, uint64_t count) const;
  absl::Status Trim(uint64_t before, const TakeRecord& take);

  const RebuildPass& pass_;
  const std::string stream_;
  const uint32_t partition_;
  const bool lacks_tail_;
  // Without the head, these two are the bounds of the surviving rows.
  const uint64_t oldest_;
  const uint64_t end_;
  std::map<uint64_t, uint64_t> lost_;  // From the ends of the lost offsets to their starts.
  uint64_t next_;                      // No lower offset is passed on any more.
  uint64_t passed_end_ = 0;            // What was passed on makes the partition end here.
  uint64_t saved_end_ = 0;
  std::optional<Gap> gap_;
  std::set<std::string> saved_baselines_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_PARTITION_MERGE_H_
