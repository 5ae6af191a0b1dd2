// See group.h.

#include "consensus/driver/group.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace rasputin::consensus {
namespace {

template <typename T>
void MoveAppend(std::vector<T>* from, std::vector<T>* to) {
  if (from->empty()) return;
  if (to->capacity() == 0) return to->swap(*from);
  for (T& item : *from) to->push_back(std::move(item));
  from->clear();
}

}  // namespace

LogPosition Group::View::Start() const {
  if (const uint64_t revision = log_->StartsRevision(); revision != start_revision_) {
    start_ = log_->Start(range_);
    start_revision_ = revision;
  }
  CHECK(!verifies_ || start_ == log_->Start(range_))
      << "the cached start of the log is stale; range " << range_;
  return start_;
}

Group::Group(const CoreOptions& options, const InitialState& initial, log::SharedLog* log,
             const LeaseView* leases, const ClockReading& now)
    : range_(options.range),
      view_(options, log),
      core_(options, initial, &view_, leases, now),
      durable_last_(view_.Last().index) {}

bool Group::Collect(TurnEffects* effects) {
  CHECK(pending_.empty() || pending_.back().lsn.IsSet())
      << "Collect before OnAppended of the last append; range " << range_;
  if (!core_.HasReady()) return false;
  Ready ready = core_.TakeReady();
  MoveAppend(&ready.send_now, &effects->messages);
  MoveAppend(&ready.events, &effects->events);
  MoveAppend(&ready.reads, &effects->reads);
  MoveAppend(&ready.snapshots_wanted, &effects->snapshots_wanted);
  MoveAppend(&ready.entries_wanted, &effects->entries_wanted);
  MoveAppend(&ready.committed, &committed_);
  const bool appends = ready.hard_state.has_value() || !ready.entries.empty();
  CHECK_EQ(appends, ready.persist_sequence != 0) << "range " << range_;
  if (appends) {
    Pending pending;
    pending.persist_sequence = ready.persist_sequence;
    if (!ready.entries.empty()) {
      pending.first = ready.entries.front().index;
      pending.last = ready.entries.back().index;
    }
    pending.send_after = std::move(ready.send_after_persist);
    pending_.push_back(std::move(pending));
    log::RangeAppend append;
    append.range = range_;
    append.hard_state = ready.hard_state;
    append.entries = std::move(ready.entries);
    effects->appends.push_back(std::move(append));
  } else if (pending_.empty()) {
    MoveAppend(&ready.send_after_persist, &effects->messages);
  } else {
    MoveAppend(&ready.send_after_persist, &pending_.back().send_after);
  }
  return appends;
}

void Group::OnAppended(log::Lsn lsn) {
  CHECK(!pending_.empty() && !pending_.back().lsn.IsSet()) << "range " << range_;
  pending_.back().lsn = lsn;
}

void Group::OnDurable(const ClockReading& now, log::Lsn durable, TurnEffects* effects) {
  size_t done = 0;
  while (done < pending_.size() && pending_[done].lsn.IsSet() && pending_[done].lsn <= durable) {
    Pending& pending = pending_[done];
    if (pending.last.IsSet()) durable_last_ = pending.last;
    MoveAppend(&pending.send_after, &effects->messages);
    ++done;
  }
  if (done == 0) return;
  const uint64_t sequence = pending_[done - 1].persist_sequence;
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<ptrdiff_t>(done));
  core_.OnPersisted(now, sequence);
}

Index Group::DurableIndex() const {
  Index durable = durable_last_;
  for (const Pending& pending : pending_) {
    if (pending.first.IsSet()) durable = std::min(durable, pending.first.Previous());
  }
  return durable;
}

bool Group::HasApplicable() const {
  return committed_head_ < committed_.size() && committed_[committed_head_].index <= DurableIndex();
}

std::vector<Entry> Group::TakeApplicable(size_t entries_max) {
  if (!HasApplicable()) return {};
  const auto first = committed_.begin() + static_cast<ptrdiff_t>(committed_head_);
  const size_t durable = DurableIndex().value() - first->index.value() + 1;
  const size_t count = std::min({entries_max, durable, committed_.size() - committed_head_});
  if (count == committed_.size()) return std::exchange(committed_, {});
  const auto end = first + static_cast<ptrdiff_t>(count);
  std::vector<Entry> out(std::make_move_iterator(first), std::make_move_iterator(end));
  committed_head_ += count;
  if (committed_head_ * 2 >= committed_.size()) {
    committed_.erase(committed_.begin(), end);
    committed_head_ = 0;
  }
  return out;
}

}  // namespace rasputin::consensus
