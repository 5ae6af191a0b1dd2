// One kind of operation against one system, and the data that all systems get alike.
//
// Each load encodes its requests by hand and runs on one thread, so that it costs all systems about
// the same. It checks every answer, and a wrong one ends the process. Not thread-safe.

#ifndef RASPUTIN_TESTS_BENCH_GENERATOR_LOAD_H_
#define RASPUTIN_TESTS_BENCH_GENERATOR_LOAD_H_

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/cli/bench/rows.h"

namespace rasputin::bench {

// The flags of main.cc explain these.
struct Settings {
  std::string address;
  std::string name;
  uint32_t callers = 1;
  size_t bytes = 0;
  size_t records = 1;
  uint64_t stored = 0;
  uint64_t series = 0;
  uint64_t from_ms = 0;
  std::string select;
};

inline constexpr uint64_t kCellsInARequest = 1000;
inline constexpr uint64_t kIntervalMs = 10'000;
// Each cell has values in these buckets, which lie around 1,000.
inline constexpr int kFirstBucket = 680;
inline constexpr int kBuckets = 20;
inline double ValueOf(double bucket) { return std::expm1(bucket / 100); }
// Any eight series in a row have 36 values in each bucket of an interval.
inline uint64_t CountOf(uint64_t series, uint64_t time_ms, int bucket) {
  return 1 + (series + (((time_ms + bucket) * 0x9e3779b97f4a7c15) >> 61)) % 8;
}

// The gauge `load` has series with three labels: `host` is the number / 1,000, `path` the rest, and
// `zone` that rest modulo the number of hosts. So a host has 1,000 series that are neighbours in
// sorted order, and a zone has 1,000 that are not.
inline uint64_t SampleOf(uint64_t series, uint64_t time_ms) {
  return (series * 0x9e3779b97f4a7c15 + time_ms * 0xc2b2ae3d27d4eb4f) >> 54;
}
inline std::string LabelOf(uint64_t number) { return std::to_string(1000 + number); }

// Some series of `load`, and the sum of their stored samples.
struct Selection {
  std::vector<std::pair<std::string, std::string>> labels;
  double sum = 0;
};
// Returns the different selections that the queries of a load take in turn.
std::vector<Selection> SelectionsOf(const Settings& settings);

// Ends the process with a message unless `holds`.
void Expect(bool holds, absl::string_view what, absl::string_view answer = "");

class Load {
 public:
  explicit Load(const Settings& settings)
      : settings_(settings), noise_(settings.bytes + kShifts, '\0') {
    client::WriteBenchValue(1, noise_.size(), noise_.data());
  }
  virtual ~Load() = default;

  // Begins the operation with this number. The caller has no other one under way.
  virtual void Start(uint32_t caller, uint64_t number) = 0;
  // Sends what was started, waits up to a second, and reports the operations that have ended.
  virtual void Poll() = 0;
  // Checks, after the last operation, that the offsets of appends have neither gap nor repeat.
  void CheckOffsets() const {
    Expect(offsets_ == 0 || offset_sum_ == offsets_ * (offsets_ - 1) / 2,
           "the offsets are not 0, 1, 2 and so on; the stream must be new");
  }

  std::function<void(uint32_t caller)> done;

 protected:
  // Returns the bytes of an operation, which do not compress.
  absl::string_view Payload(uint64_t number) const {
    return {noise_.data() + number % kShifts, settings_.bytes};
  }
  // Returns the stored object that an operation reads.
  uint64_t Chosen(uint64_t number) const { return number * 2'654'435'761 % settings_.stored; }
  uint64_t FirstSeries(uint64_t number) const {
    return number * kCellsInARequest % settings_.series;
  }
  uint64_t TimeOf(uint64_t number) const {
    return settings_.from_ms + number * kCellsInARequest / settings_.series * kIntervalMs;
  }

  void OnOffset(uint64_t offset) {
    ++offsets_;
    offset_sum_ += offset;
  }
  // Concurrent appends may be stored in any order, so a reader adds up the beginnings of all.
  void OnStored(absl::string_view bytes) {
    balance_ += Beginning(bytes) - Beginning(Payload(read_++));
  }
  void EndRead() {
    Expect(read_ == settings_.stored && balance_ == 0,
           "the read has not brought what was appended");
    read_ = 0;
  }
  // The highest bucket holds a twentieth of the values, and so the quantile 0.99.
  static void CheckQuantile(double value) {
    Expect(std::abs(value / ValueOf(kFirstBucket + kBuckets - 1) - 1) < 0.0051,
           "the quantile is wrong", std::to_string(value));
  }

  const Settings settings_;
  uint64_t read_ = 0;

 private:
  static constexpr size_t kShifts = 65'521;

  static uint64_t Beginning(absl::string_view bytes) {
    uint64_t word = 0;
    bytes.copy(reinterpret_cast<char*>(&word), sizeof(word));
    return word;
  }

  std::string noise_;
  uint64_t offsets_ = 0;
  uint64_t offset_sum_ = 0;
  uint64_t balance_ = 0;
};

// These return null for a name such as "redis-append" that is not theirs.
std::unique_ptr<Load> NewRasputinLoad(const std::string& name, const Settings& settings);
std::unique_ptr<Load> NewRivalLoad(const std::string& name, const Settings& settings);

}  // namespace rasputin::bench

#endif  // RASPUTIN_TESTS_BENCH_GENERATOR_LOAD_H_
