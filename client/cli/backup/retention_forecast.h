// Counts what the cluster will remove by age or size from one collection, as soon as it is
// restored.
//
// A collection that is at its retention loses a little with every restore, as it would have in the
// saved cluster. The forecast tells that from a *grave* loss, which an operator must accept
// [T-107].
//
// It sees the records in the order of the backup, and needs some bytes for each key or cell that is
// too old, and for each partition. It also keeps the waiting batches of a journal. The class is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_RETENTION_FORECAST_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_RETENTION_FORECAST_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/sample_journal.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

class RetentionForecast {
 public:
  // `options` are those that the collection will have. What had expired by `checkpoint` does not
  // count. `may_be_foreign` says that the collection may have had other options at `checkpoint`.
  RetentionForecast(type::v1::CollectionType type, type::v1::CollectionOptions options,
                    bool may_be_foreign, uint64_t checkpoint, uint64_t now_ms)
      : type_(type),
        options_(std::move(options)),
        may_be_foreign_(may_be_foreign),
        checkpoint_(checkpoint),
        now_ms_(now_ms) {}

  void Add(const Record& record);
  // Returns a phrase such as "12 records that are older than its retention of 1h", or "".
  // No record may follow.
  std::string Describe();
  // Describe must have been called.
  bool IsGrave() const;

 private:
  // The records of [first, end) are there, and too old.
  struct OldRecords {
    uint64_t first = 0;
    uint64_t end = 0;
    uint64_t grave_end = 0;  // Losing those below this offset is grave.
  };

  // The batches of a partition, joined into runs of a part of `retention_bytes`.
  struct Run {
    uint64_t first = 0;
    uint64_t end = 0;
    uint64_t bytes = 0;
  };
  struct Sizes {
    std::deque<Run> kept;  // They fit into `retention_bytes`, but for the first.
    uint64_t kept_bytes = 0;
    uint64_t oldest = 0;
  };

  void AddSize(const log::v1::Event& event, Sizes* sizes) const;
  void AddEvent(const Record& record);
  void AddCellRecord(const Record& record);
  void AddCell(const timeseries::v1::Cell& cell, bool is_deleted);
  void AddWaitingSamples();
  bool IsGraveAge(uint64_t time_ms, uint64_t keep_ms) const;
  bool IsOlder(uint64_t time_ms, uint64_t keep_ms) const {
    return keep_ms != 0 && time_ms < now_ms_ && now_ms_ - time_ms > keep_ms;
  }

  const type::v1::CollectionType type_;
  const type::v1::CollectionOptions options_;
  const bool may_be_foreign_;
  const uint64_t checkpoint_;
  const uint64_t now_ms_;
  std::map<std::pair<std::string, uint32_t>, OldRecords> partitions_;
  std::map<std::pair<std::string, uint32_t>, Sizes> sizes_;
  WaitingSamples waiting_;
  // These are hashes of keys, objects or cells.
  absl::flat_hash_set<size_t> removed_;
  absl::flat_hash_set<size_t> coarsened_;
  absl::flat_hash_set<size_t> grave_cells_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_RETENTION_FORECAST_H_
