// See session_cache.h.

#include "kv/range_state/session_cache.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::kv {

static_assert(sizeof(SessionCache::Entry) * SessionCache::kClientsMax <= 2560);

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

const SessionCache::Entry* SessionCache::Find(uint64_t client_id) const {
  for (const Entry& entry : entries_) {
    if (entry.client_id == client_id) return &entry;
  }
  return nullptr;
}

SessionCache::Entry* SessionCache::Find(uint64_t client_id) {
  return const_cast<Entry*>(std::as_const(*this).Find(client_id));
}

SessionCache::Entry* SessionCache::Add(uint64_t client_id, const SessionClient& client,
                                       uint64_t now_ms) {
  Entry* place = nullptr;
  for (Entry& entry : entries_) {
    CHECK_NE(entry.client_id, client_id) << "a client is cached twice";
    if (place == nullptr || entry.admitted_at_ms < place->admitted_at_ms) place = &entry;
  }
  if (entries_.size() < kClientsMax) {
    place = &entries_.emplace_back();
  } else if (place->admitted_at_ms + kKeptMs > now_ms) {
    return nullptr;
  }
  *place = Entry();
  place->client_id = client_id;
  place->client = client;
  place->admitted_at_ms = now_ms;
  return place;
}

void SessionCache::Erase(uint64_t client_id) {
  Entry* const entry = Find(client_id);
  if (entry == nullptr) return;
  *entry = entries_.back();
  entries_.pop_back();
}

}  // namespace rasputin::kv
