// A LogView over a vector, for tests.
//
// The log keeps all entries until CutTo() is called. It does not model durability. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_VECTOR_LOG_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_VECTOR_LOG_H_

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "consensus/core/log_view.h"

namespace rasputin::consensus {

class VectorLog : public LogView {
 public:
  VectorLog() = default;
  explicit VectorLog(std::vector<Entry> entries, LogPosition start = LogPosition())
      : start_(start), entries_(std::move(entries)) {}

  // Appends `entries`, replacing any existing entries from the index of the first one on.
  void Append(const std::vector<Entry>& entries) { Continue(&entries_, start_, entries); }
  static void Continue(std::vector<Entry>* log, LogPosition start,
                       const std::vector<Entry>& entries) {
    if (entries.empty()) return;
    const uint64_t keep = entries.front().index.value() - start.index.value() - 1;
    CHECK_LE(keep, log->size()) << "gap";
    log->resize(keep);
    log->insert(log->end(), entries.begin(), entries.end());
  }
  // Forgets the entries up to `index`.
  void CutTo(Index index) {
    const LogPosition start{TermAt(index), index};
    entries_.erase(entries_.begin(),
                   entries_.begin() + static_cast<ptrdiff_t>(index.value() - start_.index.value()));
    start_ = start;
  }
  void set_unreadable(bool unreadable) { unreadable_ = unreadable; }
  // From now on, the entries up to `last` count as being on the disk only.
  void Evict(Index last) { evicted_ = last; }
  const std::vector<Entry>& entries() const { return entries_; }

  LogPosition Start() const override { return start_; }
  LogPosition Last() const override {
    return entries_.empty() ? start_ : LogPosition{entries_.back().term, entries_.back().index};
  }
  Term TermAt(Index index) const override {
    CHECK(index >= start_.index && index <= Last().index);
    if (index == start_.index) return start_.term;
    return entries_[index.value() - start_.index.value() - 1].term;
  }
  bool IsInMemory(Index first) const override { return first > evicted_; }
  absl::StatusOr<std::vector<Entry>> Read(Index first, Index last,
                                          uint64_t max_bytes) const override {
    if (unreadable_) return absl::DataLossError("unreadable");
    CHECK(first > start_.index && first <= last && last <= Last().index);
    std::vector<Entry> out;
    uint64_t bytes = 0;
    for (Index i = first; i <= last; i = i.Next()) {
      const Entry& entry = entries_[i.value() - start_.index.value() - 1];
      bytes += entry.payload.size();
      if (bytes > max_bytes && !out.empty()) break;
      out.push_back(entry);
    }
    return out;
  }

 private:
  LogPosition start_;
  std::vector<Entry> entries_;
  Index evicted_;
  bool unreadable_ = false;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_VECTOR_LOG_H_
