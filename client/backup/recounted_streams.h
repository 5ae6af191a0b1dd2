// Finds the saved cells whose growth the lost ranges of a time series have counted again [C-57].
//
// A stream that resumes in an empty range may count from zero. If its cell keeps only a mark, as a
// full or an old one does, no fill can take that back, and the saved growth would count twice.
// The class needs memory for each such stream, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_RECOUNTED_STREAMS_H_
#define RASPUTIN_CLIENT_BACKUP_RECOUNTED_STREAMS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "client/archive/record.h"
#include "client/backup/item_copier.h"
#include "client/timeseries.h"

namespace rasputin::client::backup {

class RecountedStreams {
 public:
  // Takes each record that may be lost.
  void Survey(const Record& record);
  // Reads the live cells of the lost series whose metrics have streams. Compare needs a scan during
  // which roll-ups were paused.
  absl::Status Scan(Timeseries* timeseries, const std::string& collection,
                    const ItemCopier::KeyTest& is_lost);
  // Returns whether a live cell has counted totals without keeping them.
  bool has_counted_totals() const { return has_counted_totals_; }
  // Unless this is true after Scan, the same records must be passed to Compare. It clears the
  // streams whose live values have another cause.
  bool empty() const { return counted_.empty(); }
  void Compare(const Record& record);
  // Returns whether the record has growth of such a stream, and remembers it for the note.
  bool LeavesOut(const Record& record);
  // Returns a sentence for the operator, or nothing.
  std::string Note(const std::string& collection) const;

 private:
  // The values of a live cell may include this total of a stream.
  struct Count {
    uint64_t time_ns;
    double total;
    uint64_t since_ms;  // A stream that is older than this has not counted from zero.
  };

  std::set<std::string> metrics_;
  std::multimap<std::pair<std::string, uint64_t>, Count> counted_;  // By series and stream.
  bool has_counted_totals_ = false;
  uint64_t left_out_ = 0;
  std::string example_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_RECOUNTED_STREAMS_H_
