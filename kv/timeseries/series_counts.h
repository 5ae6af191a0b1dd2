// Counts the series of a range, and the live ones of its largest metrics [C-22].
//
// Both counts are range-local rows, so all replicas refuse the same new series. The leader's upkeep
// corrects them. An error status means an engine failure or damage [H-18]. The code is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_COUNTS_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_COUNTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// A series is live for this long after its last value. The last points of a deleted one stay as
// long.
inline constexpr uint64_t kSeriesLiveMs = uint64_t{24} * 3600 * 1000;
// A range counts the series of this many metrics. A further one replaces the smallest.
inline constexpr size_t kCountedMetricsMax = 64;

// Returns the escaped name with which a key begins, or no bytes if it has none.
absl::string_view MetricOf(absl::string_view key);

// The live series of some metrics, by their escaped names.
class MetricTable {
 public:
  struct Count {
    uint64_t total() const { return series + elsewhere; }
    bool operator==(const Count& other) const {
      return series == other.series && elsewhere == other.elsewhere;
    }

    uint64_t series = 0;
    uint64_t elsewhere = 0;  // This many lie in other ranges.
  };
  using List = google::protobuf::RepeatedPtrField<storage::v1::MetricCount>;
  using Map = std::map<std::string, Count, std::less<>>;

  MetricTable() = default;
  explicit MetricTable(const List& list);

  // A metric that is not listed has no series.
  Count Of(absl::string_view metric) const;
  // Lists the metric, at the cost of the smallest one if the table is full.
  void Set(absl::string_view metric, Count count);
  const Map& counts() const { return counts_; }
  List ToList() const;

 private:
  Map counts_;
};

// Keeps both counts and the label index in step with one command. After an error it changes
// nothing.
class SeriesCounts {
 public:
  // Both must outlive the object.
  SeriesCounts(const RangeScope& scope, IndexedBatch* batch);

  // Returns whether the command may make this series, which does not exist.
  bool Admits(absl::string_view series, const storage::v1::RecordCommand& command);
  // `by_metric` is false only for stored commands without `new_format`.
  void Add(absl::string_view series, bool by_metric);
  void Remove(absl::string_view series);
  // Assumes that other ranges have no series of this one's metric, until the upkeep has asked them.
  void ForgetElsewhere(absl::string_view series);
  // Takes over the counts that the command brings.
  void Correct(const storage::v1::RollUpCommand& command);
  absl::Status Finish();

 private:
  MetricTable& Table();
  void Change(absl::string_view metric, MetricTable::Count count);

  const RangeScope& scope_;
  IndexedBatch* const batch_;
  absl::Status status_;
  uint64_t count_ = 0;
  uint64_t saved_count_ = 0;
  std::vector<std::string> changed_;  // These series have begun or ended.
  // Most commands make no series, and never read these.
  storage::v1::MetricCounts row_;
  std::optional<MetricTable> table_;
  bool table_changed_ = false;
};

// Sets the fields of the page that tell the counts.
absl::Status ReadSeriesCounts(const RangeScope& scope, const Engine& engine,
                              storage::v1::TimeseriesPage* page);
// Returns whether the limit would admit the command even if each of its cells made a series.
bool HasRoomForSeries(const RangeScope& scope, const storage::v1::RecordCommand& command,
                      const Engine& engine);
// Gives the child of a split the counts of its parent's metrics, so that their limits keep holding.
absl::Status InheritMetricCounts(uint64_t parent_id, uint64_t child_id, IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_COUNTS_H_
