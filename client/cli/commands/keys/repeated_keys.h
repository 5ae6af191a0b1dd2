// Finds the keys that several rows of an input have, by an external merge sort.
//
// Keys beyond the memory's bound go to a file without a name in TMPDIR. An input in ascending
// order, as an export is, needs no search, so it does not depend on that file. Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REPEATED_KEYS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REPEATED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace rasputin::client {

class RepeatedKeys {
 public:
  struct Repeat {
    std::string key;
    uint64_t first_line = 0;
    uint64_t last_line = 0;
    uint64_t rows = 0;
    uint64_t written = 0;  // This many of the rows were written.
    bool last_is_written = false;
  };

  // The search also takes 8 KiB and a key for each `memory_bytes` that went to the file.
  explicit RepeatedKeys(size_t memory_bytes = 16 << 20) : memory_bytes_(memory_bytes) {}
  ~RepeatedKeys();
  RepeatedKeys(const RepeatedKeys&) = delete;
  RepeatedKeys& operator=(const RepeatedKeys&) = delete;

  void Add(std::string key, uint64_t line, bool is_written);
  // Passes on each key that was added more than once, in the order of the keys. Call it once, after
  // the last Add. An error means that the file could not be written or read.
  absl::Status ForEachRepeated(const std::function<void(const Repeat&)>& take);

 private:
  struct Row {
    std::string key;
    uint64_t line = 0;
    bool is_written = false;
  };
  class RunReader;

  void SortRows();
  void Spill();
  absl::Status Merge(const std::function<void(Row*)>& take) const;

  const size_t memory_bytes_;
  std::vector<Row> rows_;
  size_t bytes_ = 0;  // `rows_` takes about this much memory.
  std::string last_key_;
  bool ascends_ = true;
  int file_ = -1;
  std::vector<uint64_t> run_ends_;  // Each run of the file is sorted.
  absl::Status spilled_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REPEATED_KEYS_H_
