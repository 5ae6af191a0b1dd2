// See indexed_batch.h.

#include "kv/engine/indexed_batch.h"

#include <algorithm>
#include <utility>

namespace rasputin::kv {
namespace {

using Edit = EngineBatch::Edit;

// After this many calls of ForEach, the batch builds its sorted index.
constexpr int kWalksMax = 4;
// A shorter run of deleted entries is not worth a place in the cache.
constexpr uint64_t kDeadPassesMin = 1024;

bool InRange(absl::string_view key, absl::string_view begin, absl::string_view end) {
  return key >= begin && (end.empty() || key < end);
}

}  // namespace

IndexedBatch::IndexedBatch(Engine* engine)
    : engine_(engine),
      latest_(0, EditHash{{&batch_}}, EditEqual{{&batch_}}),
      ordered_(EditLess{{&batch_}}) {}

// Uses the batch's sorted index if there is one, and otherwise sorts the keys that it needs.
class IndexedBatch::PendingKeys {
 public:
  PendingKeys(const IndexedBatch& batch, absl::string_view begin, absl::string_view end)
      : ordered_(batch.walks_ > kWalksMax), edits_(batch.batch_.edits()), end_(end) {
    if (ordered_) {
      next_ordered_ = batch.ordered_.lower_bound(begin);
      ordered_end_ = batch.ordered_.end();
      return;
    }
    for (const Edit& edit : edits_) {
      if (edit.kind == Edit::Kind::kPut && InRange(edit.key, begin, end)) keys_.push_back(edit.key);
    }
    std::sort(keys_.begin(), keys_.end());
    keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
    next_key_ = keys_.begin();
  }

  bool AtEnd() const {
    if (!ordered_) return next_key_ == keys_.end();
    return next_ordered_ == ordered_end_ || (!end_.empty() && key() >= end_);
  }
  absl::string_view key() const {
    return ordered_ ? absl::string_view(edits_[*next_ordered_].key) : *next_key_;
  }
  void Next() {
    if (ordered_) {
      ++next_ordered_;
    } else {
      ++next_key_;
    }
  }

 private:
  const bool ordered_;
  const std::vector<Edit>& edits_;
  const absl::string_view end_;
  std::set<uint32_t, EditLess>::const_iterator next_ordered_;
  std::set<uint32_t, EditLess>::const_iterator ordered_end_;
  std::vector<absl::string_view> keys_;
  std::vector<absl::string_view>::const_iterator next_key_;
};

const Edit* IndexedBatch::Find(absl::string_view key) const {
  IndexNewEdits();
  const Edit* found = nullptr;
  const std::vector<Edit>& edits = batch_.edits();
  if (const auto it = latest_.find(key); it != latest_.end()) found = &edits[*it];
  for (auto it = range_deletions_.rbegin(); it != range_deletions_.rend(); ++it) {
    const Edit& deletion = edits[*it];
    if (found != nullptr && found > &deletion) break;  // The key was written after the deletion.
    if (InRange(key, deletion.key, deletion.value)) return &deletion;
  }
  return found;
}

absl::StatusOr<std::optional<std::string>> IndexedBatch::Get(absl::string_view key) const {
  if (const Edit* edit = Find(key)) {
    if (edit->kind != Edit::Kind::kPut) return std::optional<std::string>();
    return std::optional<std::string>(edit->value);
  }
  absl::StatusOr<std::optional<std::string>> row = engine_->Get(key);
  if (!row.ok()) ++failed_reads_;
  return row;
}

absl::StatusOr<std::optional<ValueHead>> IndexedBatch::GetHead(absl::string_view key) const {
  if (const Edit* edit = Find(key)) {
    if (edit->kind != Edit::Kind::kPut) return std::optional<ValueHead>();
    return std::optional<ValueHead>(HeadOf(edit->value));
  }
  absl::StatusOr<std::optional<ValueHead>> head = engine_->GetHead(key);
  if (!head.ok()) ++failed_reads_;
  if (head.ok() && head->has_value()) (*head)->checksum.reset();
  return head;
}

void IndexedBatch::RollBack(size_t count) {
  empty_spans_.Clear();  // Dead spans may rest on these edits.
  latest_.clear();
  indexed_ = 0;
  ordered_.clear();
  walks_ = 0;
  while (!range_deletions_.empty() && range_deletions_.back() >= count) range_deletions_.pop_back();
  batch_.Truncate(count);
}

void IndexedBatch::IndexNewEdits() const {
  for (; indexed_ < batch_.edits().size(); ++indexed_) {
    if (batch_.edits()[indexed_].kind == Edit::Kind::kDeleteRange) continue;
    const auto [earlier, is_first] = latest_.insert(indexed_);
    if (is_first) continue;
    latest_.erase(earlier);
    latest_.insert(indexed_);
  }
}

void IndexedBatch::Put(std::string key, std::string value) {
  if (empty_spans_.size() > 0) empty_spans_.OnPendingPut(key);
  batch_.Put(std::move(key), std::move(value));
  if (walks_ > kWalksMax) ordered_.insert(static_cast<uint32_t>(batch_.edits().size() - 1));
}

void IndexedBatch::Delete(std::string key) { batch_.Delete(std::move(key)); }

void IndexedBatch::DeleteRange(std::string begin, std::string end) {
  range_deletions_.push_back(static_cast<uint32_t>(batch_.edits().size()));
  batch_.DeleteRange(std::move(begin), std::move(end));
}

absl::Status IndexedBatch::ForEach(
    absl::string_view begin, absl::string_view end,
    absl::FunctionRef<void(absl::string_view key, absl::string_view value)> visit) const {
  return ForEachWhile(begin, end, [visit](absl::string_view key, absl::string_view value) {
    visit(key, value);
    return true;
  });
}

absl::Status IndexedBatch::ForEachWhile(
    absl::string_view begin, absl::string_view end,
    absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit) const {
  return Walk(begin, end, /*whole=*/true,
              [visit](absl::string_view key, absl::string_view value, uint64_t) {
                return visit(key, value);
              });
}

absl::Status IndexedBatch::ForEachHeadWhile(absl::string_view begin, absl::string_view end,
                                            HeadVisitor visit) const {
  return Walk(begin, end, /*whole=*/false, visit);
}

absl::Status IndexedBatch::Walk(absl::string_view begin, absl::string_view end, bool whole,
                                HeadVisitor visit) const {
  if (walks_ <= kWalksMax && ++walks_ > kWalksMax) {
    const std::vector<Edit>& edits = batch_.edits();
    for (uint32_t i = 0; i < edits.size(); ++i) {
      if (edits[i].kind == Edit::Kind::kPut) ordered_.insert(i);
    }
  }
  PendingKeys pending(*this, begin, end);
  const std::unique_ptr<EngineIterator> rows = engine_->NewIterator(begin, end);
  std::string gap = DeadSpanKey(begin);  // It begins behind the last row that was visited.
  uint64_t passed = 0;
  const auto reach = [&](absl::string_view key) {
    if (rows->passed() >= passed + kDeadPassesMin) {
      empty_spans_.Add(gap, DeadSpanKey(key));
    }
    passed = rows->passed();
    gap.replace(1, std::string::npos, key.data(), key.size()).push_back('\0');
  };
  const auto visit_pending = [&] {
    const Edit* edit = Find(pending.key());
    pending.Next();
    const absl::string_view value = edit->value;
    if (edit->kind != Edit::Kind::kPut) return true;
    reach(edit->key);
    return visit(edit->key, whole ? value : value.substr(0, kValueHeadBytes), value.size());
  };
  for (rows->Seek(begin); rows->Valid(); rows->Next()) {
    while (!pending.AtEnd() && pending.key() < rows->key()) {
      if (!visit_pending()) return absl::OkStatus();
    }
    bool go_on = true;
    if (!pending.AtEnd() && pending.key() == rows->key()) {
      go_on = visit_pending();
    } else if (Find(rows->key()) == nullptr) {
      const absl::string_view bytes = whole ? rows->value() : rows->value_head();
      if (!rows->Valid()) break;  // A separated value could not be read.
      reach(rows->key());
      go_on = visit(rows->key(), bytes, rows->value_size());
    }
    if (!go_on) return absl::OkStatus();
  }
  if (!rows->status().ok()) {
    ++failed_reads_;
    return rows->status();
  }
  while (!pending.AtEnd()) {
    if (!visit_pending()) return absl::OkStatus();
  }
  reach(end);
  return absl::OkStatus();
}

absl::Status IndexedBatch::Commit() {
  if (batch_.Empty()) return absl::OkStatus();
  absl::Status status = engine_->Write(batch_);
  if (!status.ok()) return status;
  // This cannot be done in Put: until the commit, a scan could record the span as empty again.
  if (empty_spans_.size() > 0) {
    for (const Edit& edit : batch_.edits()) {
      if (edit.kind == Edit::Kind::kPut) empty_spans_.OnPut(edit.key);
    }
  }
  latest_.clear();
  latest_.reserve(
      indexed_);  // The next batch is probably alike, and growing hashes all keys again.
  indexed_ = 0;
  ordered_.clear();
  walks_ = 0;
  range_deletions_.clear();
  batch_.Clear();
  return absl::OkStatus();
}

}  // namespace rasputin::kv
