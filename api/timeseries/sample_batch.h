// Writes and reads a *batch*, the samples that one command appends to a lane of the journal.
//
// A batch names a series by the id that it has in the run, or else spells it out.
// kv/timeseries/README.md gives the bytes. The code is pure.

#ifndef RASPUTIN_API_TIMESERIES_SAMPLE_BATCH_H_
#define RASPUTIN_API_TIMESERIES_SAMPLE_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/number_code.h"

namespace rasputin::api {

inline constexpr uint64_t kSampleTimeMaxMs = uint64_t{1} << 48;
// Within a batch, the series that it spells out have the ids from this one on.
inline constexpr uint32_t kFirstSpelledId = uint32_t{1} << 31;

// An *erasure* has this byte in the place of samples. Its series lose their samples of the run.
inline constexpr char kErasureByte = '\x80';

class SampleBatchWriter {
 public:
  // Takes the key of a series, and returns its id within the batch.
  uint32_t Spell(absl::string_view series) {
    char size[kCodeBytesMax];
    spelled_.append(size, PutVarint(series.size(), size)).append(series.data(), series.size());
    return kFirstSpelledId + spelled_count_++;
  }

  // The time is at most kSampleTimeMaxMs.
  void Add(uint32_t id, Sample sample) {
    if (samples_.size() < used_ + 3 * kCodeBytesMax) samples_.resize(2 * used_ + 1024);
    const auto gap_ms =
        static_cast<int64_t>(sample.time_ms - std::exchange(time_ms_, sample.time_ms));
    const int64_t skipped = id - std::exchange(next_id_, int64_t{id} + 1);
    char* out = PutVarint(Fold(skipped) << 1 | (gap_ms != 0 ? 1 : 0), &samples_[used_]);
    if (gap_ms != 0) out = PutVarint(Fold(gap_ms), out);
    used_ = static_cast<size_t>(PutNumberBits(sample.bits, out) - samples_.data());
  }

  size_t bytes() const { return spelled_.size() + used_; }

  std::string Finish() const {
    char count[kCodeBytesMax];
    std::string batch(count, PutVarint(spelled_count_, count));
    batch.reserve(batch.size() + bytes());
    batch.append(spelled_).append(samples_.data(), used_);
    return batch;
  }

 private:
  std::string spelled_;
  uint32_t spelled_count_ = 0;
  std::string samples_;
  size_t used_ = 0;
  int64_t next_id_ = 0;
  uint64_t time_ms_ = 0;
};

// The views point into the batch.
struct SampleBatch {
  // Returns nullopt if the beginning is malformed. It does not judge the keys.
  static std::optional<SampleBatch> Open(absl::string_view bytes) {
    CellCursor in(bytes);
    SampleBatch batch;
    for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left)
      batch.spelled.push_back(in.SizedBytes());
    batch.samples = in.Bytes(in.left());
    if (!in.ok()) return std::nullopt;
    return batch;
  }

  bool is_erasure() const { return samples.size() == 1 && samples[0] == kErasureByte; }

  // Gives `visit` each sample's id in the run, its time, and its value as a number of a cell. The
  // run had `known` series before. Returns false, perhaps after some visits, if one is malformed.
  // An erasure counts as malformed.
  template <typename Visit>
  bool ForEachSample(uint32_t known, Visit visit) const {
    uint64_t id = ~uint64_t{0};
    uint64_t time_ms = 0;
    for (CellCursor in(samples); !in.AtEnd();) {
      const uint64_t lead = in.Varint();
      id += 1 + static_cast<uint64_t>(CellCursor::Unfold(lead >> 1));
      if ((lead & 1) != 0) time_ms += static_cast<uint64_t>(CellCursor::Unfold(in.Varint()));
      const absl::string_view number = in.NumberBytes();
      if (!in.ok() || time_ms == 0 || time_ms > kSampleTimeMaxMs ||
          (id >= known && id - kFirstSpelledId >= spelled.size())) {
        return false;
      }
      visit(static_cast<uint32_t>(id < known ? id : id - kFirstSpelledId + known), time_ms, number);
    }
    return true;
  }

  std::vector<absl::string_view> spelled;
  absl::string_view samples;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_SAMPLE_BATCH_H_
