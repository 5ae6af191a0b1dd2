// Finds the values that no row names any more, and frees them when that is safe [C-4].
//
// It looks only at *suspect* keys, and compares their rows with the ledger. It reads no blob file,
// and without suspects it does nothing. The class is not thread-safe.

#ifndef RASPUTIN_KV_BLOB_BLOB_SWEEPER_H_
#define RASPUTIN_KV_BLOB_BLOB_SWEEPER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/blob/blob_files.h"
#include "kv/blob/blob_options.h"
#include "kv/blob/ledger.h"
#include "kv/blob/open_views.h"
#include "kv/blob/place.h"
#include "kv/blob/size_sample.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class BlobSweeper {
 public:
  using Time = std::chrono::nanoseconds;

  // The arguments must outlive the object.
  BlobSweeper(const BlobOptions* options, Engine* rows, const BlobFiles* files,
              const OpenViews* views, Ledger* ledger, SizeSample* sizes)
      : options_(options),
        rows_(rows),
        files_(files),
        views_(views),
        ledger_(ledger),
        sizes_(sizes) {}

  // Notes that values of these keys may have died.
  void Suspect(const KeySpan& span) { AddSuspects(LedgerBound(span.begin), LedgerBound(span.end)); }
  void Suspect(const std::string& key) { Suspect({key, key + '\0'}); }
  // Notes that a snapshot has replaced the span. Its rows may name values that were found dead.
  void OnReplaced(const KeySpan& span);

  // Does one slice of work, and returns the pause before the next. With `urgent`, any dead value is
  // worth a flush. After RESOURCE_EXHAUSTED, the call may be repeated.
  absl::StatusOr<Time> Run(Time now, bool urgent);
  bool IsIdle() const { return !HasSuspects() && dead_.empty() && freed_.empty(); }
  // Counts the rows of the ledger that were looked at. Any thread may call it.
  uint64_t checked() const { return checked_; }

 private:
  // Maps the beginnings of spans of the ledger to their ends. The spans may overlap.
  using Spans = std::map<std::string, std::string>;
  struct Dead {
    LedgerRow row;
    uint64_t marker = 0;     // The first marker that was written after it was found.
    uint64_t last_view = 0;  // Later views cannot see it.
  };
  using DeadValues = std::map<std::string, Dead>;  // The key is that of the ledger.

  bool HasSuspects() const { return !suspects_.empty() || !searched_.empty(); }
  bool HasRoom() const { return dead_memory_bytes_ < options_->sweep_memory_bytes; }
  void AddSuspects(std::string begin, const std::string& end);
  absl::Status Search();
  absl::Status Check(const EngineIterator& at);
  absl::Status WriteRows();
  void Free(uint64_t flushed_marker);
  DeadValues::iterator Forget(DeadValues::iterator dead);

  const BlobOptions* const options_;
  Engine* const rows_;
  const BlobFiles* const files_;
  const OpenViews* const views_;
  Ledger* const ledger_;
  SizeSample* const sizes_;

  Spans suspects_;
  uint64_t suspects_memory_bytes_ = 0;
  Spans searched_;  // These were suspects when the current search began.
  DeadValues dead_;
  uint64_t dead_memory_bytes_ = 0;
  std::set<std::string> freed_;  // These rows of the ledger are still to be deleted.
  // The *marker* is a row with a number that grows. Once the flushed state has it, that state also
  // has all earlier writes.
  uint64_t marker_ = 0;
  bool wants_marker_ = false;
  uint64_t flushed_marker_ = 0;
  uint64_t bytes_awaiting_flush_ = 0;  // No flush was started for these dead values yet.
  Time flush_at_ = Time::max();
  Time free_at_ = Time::min();  // Values that views held back are looked at again then.
  std::atomic<uint64_t> checked_{0};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_BLOB_SWEEPER_H_
