// A *view* holds the samples of one run of the journal, sorted by series, in memory.
//
// It is only a cache of the run's batches, which it takes in their order. The class is not
// thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_RUN_VIEW_H_
#define RASPUTIN_KV_TIMESERIES_RUN_VIEW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/series_filter.h"

namespace rasputin::kv {

class RunView {
 public:
  class Series {
   public:
    explicit Series(absl::string_view key) : key_(key) {}

    absl::string_view key() const { return key_; }
    // Replaces the contents of `*samples`. Their times ascend; of two with one time the first
    // stays.
    void Read(std::vector<api::Sample>* samples) const;

   private:
    friend class RunView;

    // Returns by how many bytes the memory has grown.
    size_t Add(uint64_t time_ms, absl::string_view number);
    // Returns by how many bytes it has shrunk. No sample may be added afterwards.
    size_t Erase();

    absl::string_view key_;
    // For each sample, a varint tells the change of the gap in time, and whether a number follows.
    std::string samples_;
    uint64_t last_ms_ : 56 = 0;
    // The last number has this many bytes, and ends with those of `number_`.
    uint64_t number_bytes_ : 8 = 0;
    uint64_t number_ = 0;
    int64_t gap_ms_ = 0;
  };

  // Returns false to end the visits before this series.
  using Visitor = absl::FunctionRef<bool(const Series& series)>;

  RunView() { leaves_[""]; }

  uint32_t batches() const { return batches_; }
  uint64_t bytes() const { return bytes_; }
  // Returns false if the batch is malformed. The view must then be given up.
  [[nodiscard]] bool Add(absl::string_view batch);
  // Visits the series in [start, end) that the filter admits, in order. It spends `*steps`, and
  // returns the key at which it has stopped, or no bytes at the end. That key is above `start`
  // unless `visit` refuses the first series.
  std::string Select(absl::string_view start, absl::string_view end, SeriesFilter* filter,
                     int64_t* steps, Visitor visit);

 private:
  struct Leaf {
    std::vector<Series*> series;  // They ascend.
    std::string page;             // This is their LabelPage, or is empty until one is needed.
  };

  Series* FindOrAdd(absl::string_view key);
  absl::string_view Keep(absl::string_view key);
  void ForgetPage(Leaf* leaf);
  // Returns the places of those among the leaf's series [first, last) that the filter may admit.
  std::vector<uint16_t> Narrow(Leaf* leaf, size_t first, size_t last, SeriesFilter* filter,
                               int64_t* steps);

  uint32_t batches_ = 0;
  uint64_t bytes_ = 0;
  std::deque<std::string> keys_;  // These blocks never grow beyond their first capacity.
  std::deque<Series> series_;
  std::vector<Series*> by_id_;
  std::map<absl::string_view, Leaf> leaves_;  // By their least possible key.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_RUN_VIEW_H_
