// The key space, cut at every key that the stores' reports or the directory name.
//
// The intervals between two such keys are called slices. Each lies within one collection. The rows
// of a map are made of slices. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_KEY_AXIS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_KEY_AXIS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/heat/directory_sample.h"
#include "server/front/heat/spans.h"

namespace rasputin::server::heat_map {

// A report whose shape has been checked. It points into the message.
struct CheckedReport {
  // Returns nullopt if the report is malformed.
  static std::optional<CheckedReport> Of(const heat::v1::HeatReport& report);

  const heat::v1::HeatReport* message = nullptr;
  std::vector<absl::string_view> keys;
};

// The load of a part of a reported column, over the slices from `begin` up to `end`.
struct SliceLoad {
  uint32_t begin = 0;
  uint32_t end = 0;
  double count = 0;
};

class KeyAxis {
 public:
  // Both arguments must outlive the object.
  KeyAxis(const std::vector<CheckedReport>& reports, const DirectorySample& directory);
  KeyAxis(const KeyAxis&) = delete;
  KeyAxis& operator=(const KeyAxis&) = delete;

  size_t slices() const { return keys_.empty() ? 0 : keys_.size() - 1; }
  // Returns the first key of a slice. With slices() it returns the end of the last one.
  absl::string_view key(size_t slice) const { return keys_[slice]; }
  std::optional<size_t> SliceOf(absl::string_view key) const;
  // Returns about how many ranges these slices have. A slice has at least 1, or 0 if neither the
  // reports nor the directory know its collection.
  double Ranges(size_t begin, size_t end) const {
    return ranges_below_[end] - ranges_below_[begin];
  }
  bool InDirectory(uint64_t collection_id) const;

  // Replaces `loads` by those of a column of the report with this index. Each covers some ranges.
  void Loads(size_t report, const heat::v1::ReportedColumn& column,
             std::vector<SliceLoad>* loads) const;

 private:
  void CollectKeys(const std::vector<CheckedReport>& reports, const DirectorySample& directory);
  void CountRanges(const DirectorySample& directory);
  uint32_t PlaceOf(absl::string_view key) const;

  SpareKeys spare_;
  std::vector<absl::string_view> keys_;
  std::vector<uint64_t> collections_;          // They ascend.
  std::vector<uint64_t> in_directory_;         // They ascend.
  std::vector<std::vector<uint32_t>> places_;  // Maps each report's keys to indexes in `keys_`.
  std::vector<double> ranges_below_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_KEY_AXIS_H_
