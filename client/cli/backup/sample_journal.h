// Saves the journal of a collection of time series, and finds the samples that wait in it [C-56].
//
// README.md describes the records. The classes are not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_JOURNAL_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_JOURNAL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/backup_client.h"
#include "client/cli/backup/item_copier.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// A run of the journal lasts for up to an hour.
inline constexpr uint64_t kRunsEndedMs = 2 * 3'600'000;

// No metric has an empty name.
inline bool IsJournalRecord(const Record& record) { return record.key().empty(); }

// Sets the metric and the labels from the key of a series.
bool ParseSeries(absl::string_view series, timeseries::v1::Cell* cell);
// Returns the first of the ascending samples, as far as they fit into one cell of the last level.
absl::Span<const api::Sample> FirstBlock(absl::Span<const api::Sample> samples,
                                         const type::v1::CollectionOptions& options);

class SampleJournalSaver {
 public:
  // The client must outlive the saver.
  SampleJournalSaver(const BackupClient* backups, const type::v1::Collection& collection);

  // Saves the entries above `after` and up to `to`. The first call also saves the earlier batches
  // of their runs. After an error, the same call goes on behind the last record.
  absl::Status Save(uint64_t after, uint64_t to, const AddRecord& add);

 private:
  const BackupClient* const backups_;
  service::ReadJournalRequest request_;
};

class WaitingSamples {
 public:
  // Gets the key of a series, and samples whose times ascend. A series may come several times.
  using Visitor = std::function<absl::Status(absl::string_view, const std::vector<api::Sample>&)>;

  // Takes the journal's records in their order, and keeps those of the runs that have not ended.
  absl::Status Add(const Record& record);
  // Visits their samples, and forgets them.
  absl::Status Drain(const Visitor& visit);
  bool empty() const { return runs_.empty(); }

 private:
  using Batches = std::map<uint32_t, std::string>;  // By their numbers.

  static absl::Status DrainRun(const Batches& batches, const Visitor& visit);

  std::map<std::pair<uint32_t, uint64_t>, Batches> runs_;  // By lane and id.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_JOURNAL_H_
