// See run_view.h.

#include "kv/timeseries/run_view.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/number_code.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/sample_batch.h"
#include "kv/timeseries/label_page.h"

namespace rasputin::kv {
namespace {

constexpr size_t kLeafSeriesMax = 1024;
// Fewer series of a leaf are judged one by one.
constexpr size_t kPagedSeriesMin = 64;
constexpr size_t kKeyBlockBytesMax = 64 << 10;
constexpr int64_t kLeafSteps = 8;

bool IsBeforeKey(const RunView::Series* series, absl::string_view key) {
  return series->key() < key;
}

}  // namespace

size_t RunView::Series::Add(uint64_t time_ms, absl::string_view number) {
  uint64_t code = 0;
  for (const char byte : number) code = code << 8 | static_cast<uint8_t>(byte);
  const bool repeats = code == number_ && number.size() == number_bytes_;
  const auto gap_ms = static_cast<int64_t>(time_ms - last_ms_);
  number_ = code;
  number_bytes_ = number.size();
  last_ms_ = time_ms;
  char bytes[3 * api::kCodeBytesMax];
  char* end = api::PutVarint(
      api::Fold(gap_ms - std::exchange(gap_ms_, gap_ms)) << 1 | (repeats ? 0 : 1), bytes);
  if (!repeats) end = std::copy(number.begin(), number.end(), end);
  const size_t before = samples_.capacity();
  samples_.append(bytes, static_cast<size_t>(end - bytes));
  return samples_.capacity() - before;
}

size_t RunView::Series::Erase() {
  const size_t before = samples_.capacity();
  std::string().swap(samples_);
  return before - samples_.capacity();
}

void RunView::Series::Read(std::vector<api::Sample>* samples) const {
  samples->clear();
  api::Sample sample;
  int64_t gap_ms = 0;
  bool ascends = true;
  for (api::CellCursor in(samples_); !in.AtEnd();) {
    const uint64_t lead = in.Varint();
    gap_ms += api::CellCursor::Unfold(lead >> 1);
    ascends &= gap_ms > 0;
    sample.time_ms += static_cast<uint64_t>(gap_ms);
    if ((lead & 1) != 0) sample.bits = in.NumberBits();
    samples->push_back(sample);
  }
  if (!ascends) api::SortSamples(samples);
}

bool RunView::Add(absl::string_view bytes) {
  const std::optional<api::SampleBatch> batch = api::SampleBatch::Open(bytes);
  if (!batch.has_value()) return false;
  const auto known = static_cast<uint32_t>(by_id_.size());
  for (const absl::string_view key : batch->spelled) by_id_.push_back(FindOrAdd(key));
  bytes_ += batch->spelled.size() * sizeof(void*);
  ++batches_;
  if (batch->is_erasure()) {
    for (size_t id = known; id < by_id_.size(); ++id) bytes_ -= by_id_[id]->Erase();
    return true;
  }
  return batch->ForEachSample(known,
                              [this](uint32_t id, uint64_t time_ms, absl::string_view number) {
                                bytes_ += by_id_[id]->Add(time_ms, number);
                              });
}

RunView::Series* RunView::FindOrAdd(absl::string_view key) {
  Leaf& leaf = std::prev(leaves_.upper_bound(key))->second;
  const auto place = std::lower_bound(leaf.series.begin(), leaf.series.end(), key, IsBeforeKey);
  if (place != leaf.series.end() && (*place)->key() == key) return *place;
  Series* const series = &series_.emplace_back(Keep(key));
  bytes_ += sizeof(Series) + 2 * sizeof(void*);
  leaf.series.insert(place, series);
  ForgetPage(&leaf);
  if (leaf.series.size() == kLeafSeriesMax) {
    const auto middle = leaf.series.begin() + kLeafSeriesMax / 2;
    leaves_[(*middle)->key()].series.assign(middle, leaf.series.end());
    leaf.series.erase(middle, leaf.series.end());
  }
  return series;
}

absl::string_view RunView::Keep(absl::string_view key) {
  if (keys_.empty() || keys_.back().size() + key.size() > keys_.back().capacity()) {
    keys_.emplace_back().reserve(key.size() + std::min<size_t>(bytes_, kKeyBlockBytesMax));
    bytes_ += keys_.back().capacity();
  }
  std::string& block = keys_.back();
  block.append(key.data(), key.size());
  return absl::string_view(block).substr(block.size() - key.size());
}

void RunView::ForgetPage(Leaf* leaf) {
  bytes_ -= leaf->page.size();
  std::string().swap(leaf->page);
}

std::string RunView::Select(absl::string_view start, absl::string_view end, SeriesFilter* filter,
                            int64_t* steps, Visitor visit) {
  std::string next;  // The filter admits no series between the last one that it refused and this.
  for (auto entry = std::prev(leaves_.upper_bound(start));
       entry != leaves_.end() && entry->first < end;) {
    if (*steps <= 0 && entry->first > start) return std::string(entry->first);
    const std::vector<Series*>& series = entry->second.series;
    const auto place_of = [&series](absl::string_view key) -> size_t {
      return std::lower_bound(series.begin(), series.end(), key, IsBeforeKey) - series.begin();
    };
    const size_t first = entry->first >= start ? 0 : place_of(start);
    const size_t last =
        series.empty() || series.back()->key() < end ? series.size() : place_of(end);
    for (const uint16_t place : Narrow(&entry->second, first, last, filter, steps)) {
      const bool is_admitted = filter->empty() || filter->Admits(series[place]->key(), &next);
      *steps -= 1 + static_cast<int64_t>(filter->steps());
      if (is_admitted && !visit(*series[place])) return std::string(series[place]->key());
    }
    // The last series may prove that whole leaves can be passed, as in a skip scan.
    const auto following = std::next(entry);
    const bool skips = following != leaves_.end() && !filter->empty() &&
                       !filter->Admits(series.back()->key(), &next) && next > following->first;
    entry = skips ? std::prev(leaves_.upper_bound(next)) : following;
  }
  return "";
}

std::vector<uint16_t> RunView::Narrow(Leaf* leaf, size_t first, size_t last, SeriesFilter* filter,
                                      int64_t* steps) {
  *steps -= kLeafSteps;
  if (filter->empty() || last < first + kPagedSeriesMin) {
    std::vector<uint16_t> places(last - std::min(first, last));
    std::iota(places.begin(), places.end(), static_cast<uint16_t>(first));
    return places;
  }
  if (leaf->page.empty()) {
    std::vector<absl::string_view> keys;
    keys.reserve(leaf->series.size());
    for (const Series* const series : leaf->series) keys.push_back(series->key());
    leaf->page = LabelPage::Encode(keys);
    bytes_ += leaf->page.size();
    *steps -= static_cast<int64_t>(keys.size() / 4);
  }
  std::vector<uint16_t> places = LabelPage::Open(leaf->page)->Select(filter);
  *steps -= static_cast<int64_t>(filter->steps());
  std::erase_if(places, [=](size_t place) { return place < first || place >= last; });
  return places;
}

}  // namespace rasputin::kv
