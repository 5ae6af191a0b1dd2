// See session_cache.h.

#include "kv/range_state/session_cache.h"

#include <algorithm>
#include <utility>

namespace rasputin::kv {

void SequenceWindow::Add(uint64_t sequence) {
  if (sequence > highest_) {
    used_ <<= std::min<uint64_t>(sequence - highest_, kWidth);
    highest_ = sequence;
  }
  if (highest_ - sequence < kWidth) used_[highest_ - sequence] = true;
}

bool SequenceWindow::IsFresh(uint64_t sequence) const {
  if (sequence > highest_) return true;
  return highest_ - sequence < kWidth && !used_[highest_ - sequence];
}

SessionCache::Entry* SessionCache::FindEntry(uint64_t client_id) {
  if (entries_ == nullptr) return nullptr;
  const auto found = entries_->find(client_id);
  if (found == entries_->end()) return nullptr;
  found->second.is_used = true;
  return &found->second;
}

const std::string* SessionCache::Find(uint64_t client_id) {
  const Entry* const entry = FindEntry(client_id);
  return entry == nullptr ? nullptr : &entry->row;
}

SessionCache::Slots* SessionCache::FindSlots(uint64_t client_id) {
  const Entry* const entry = FindEntry(client_id);
  return entry == nullptr ? nullptr : entry->slots.get();
}

void SessionCache::Put(uint64_t client_id, const std::string& row, bool with_slots) {
  // On average, a third of a hash table is empty.
  constexpr size_t kPlaceBytes = sizeof(Entries::value_type) * 3 / 2;
  Entry* entry = FindEntry(client_id);
  if (entry == nullptr) {
    if (budget == nullptr || budget->bytes + 2 * kPlaceBytes + row.size() > budget->bytes_max)
      return;
    if (entries_ == nullptr) entries_ = std::make_unique<Entries>();
    entry = &(*entries_)[client_id];
  }
  entry->row = row;
  if (with_slots != (entry->slots != nullptr)) {
    entry->slots = with_slots ? std::make_unique<Slots>() : nullptr;
  }
  const size_t bytes = kPlaceBytes + entry->row.capacity() + (with_slots ? sizeof(Slots) : 0);
  if (bytes <= entry->charged_bytes) return;
  budget->bytes += bytes - std::exchange(entry->charged_bytes, static_cast<uint32_t>(bytes));
  if (budget->bytes > budget->bytes_max) Erase(client_id);
}

void SessionCache::Erase(uint64_t client_id) {
  const Entry* const entry = FindEntry(client_id);
  if (entry == nullptr) return;
  budget->bytes -= entry->charged_bytes;
  entries_->erase(client_id);
}

void SessionCache::Age() {
  if (entries_ == nullptr) return;
  // Each entry is judged by itself, so any order will do.
  for (auto next = entries_->begin(); next != entries_->end();) {
    const auto entry = next++;
    if (std::exchange(entry->second.is_used, false)) continue;
    budget->bytes -= entry->second.charged_bytes;
    entries_->erase(entry);
  }
  if (entries_->empty()) {
    entries_.reset();
  } else if (entries_->size() < entries_->capacity() / 3) {
    entries_->rehash(0);
  }
}

void SessionCache::Clear() {
  if (entries_ == nullptr) return;
  // For a sum, any order will do.
  for (const auto& [id, entry] : *entries_) budget->bytes -= entry.charged_bytes;
  entries_.reset();
}

}  // namespace rasputin::kv
