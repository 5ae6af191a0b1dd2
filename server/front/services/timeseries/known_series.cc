// See known_series.h.

#include "server/front/services/timeseries/known_series.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "absl/numeric/int128.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

// A live series gets a new tag with each run, so at least once an hour.
constexpr uint32_t kKnownSeconds = 2 * 3600;
constexpr uint32_t kSweepSeconds = 600;
constexpr int kShardBits = 6;
// A series takes at most this much of the index.
constexpr uint64_t kIndexBytes = 12;

size_t ShardOf(const SeriesHash& hash) { return hash.high >> (64 - kShardBits); }

uint64_t FoldedProduct(uint64_t a, uint64_t b) {
  const absl::uint128 product = absl::uint128(a) * b;
  return absl::Uint128Low64(product) ^ absl::Uint128High64(product);
}

}  // namespace

SeriesHash SeriesHash::Of(uint64_t seed, absl::string_view spelling) {
  const uint64_t first_key = FoldedProduct(seed ^ 0x243f6a8885a308d3, 0x9e3779b97f4a7c15);
  const uint64_t second_key = FoldedProduct(seed ^ 0x13198a2e03707344, 0xbf58476d1ce4e5b9);
  SeriesHash hash{second_key + spelling.size(), ~first_key - spelling.size()};
  const auto mix = [&](const std::array<uint64_t, 2>& words) {
    hash.low = FoldedProduct(words[0] ^ hash.low, words[1] ^ first_key);
    hash.high = FoldedProduct(words[0] ^ second_key, words[1] ^ hash.high);
  };
  std::array<uint64_t, 2> words{};
  for (; spelling.size() >= sizeof(words); spelling.remove_prefix(sizeof(words))) {
    std::memcpy(words.data(), spelling.data(), sizeof(words));
    mix(words);
  }
  words = {};
  if (!spelling.empty()) std::memcpy(words.data(), spelling.data(), spelling.size());
  mix(words);
  mix({first_key, second_key});
  return hash;
}

KnownSeries::KnownSeries(uint64_t bytes_max)
    : slots_max_(std::clamp<uint64_t>(bytes_max / (sizeof(Slot) + kIndexBytes), 1, kNoId)) {
  const ByHash by_hash{&slots_};
  for (int i = 0; i < 1 << kShardBits; ++i)
    shards_.push_back({decltype(Shard::places)(0, by_hash, by_hash)});
}

uint32_t KnownSeries::PlaceOf(const SeriesHash& hash) const {
  const auto& places = shards_[ShardOf(hash)].places;
  const auto found = places.find(hash);
  return found == places.end() ? kNoId : *found;
}

const KnownSeries::Entry* KnownSeries::Find(const SeriesHash& hash) const {
  const uint32_t place = PlaceOf(hash);
  return place == kNoId ? nullptr : &slots_[place].entry;
}

const KnownSeries::Entry* KnownSeries::FindNext(const SeriesHash& hash, Cursor* cursor) const {
  const Slot* const last = cursor->place_ == kNoId ? nullptr : &slots_[cursor->place_];
  if (last != nullptr) {
    const Slot& guess = slots_[last->next];
    if (guess.hash == hash && guess.is_used) {
      cursor->place_ = last->next;
      return &guess.entry;
    }
  }
  const uint32_t place = PlaceOf(hash);
  if (place == kNoId) return nullptr;
  if (last != nullptr) last->next = place;
  cursor->place_ = place;
  return &slots_[place].entry;
}

void KnownSeries::Set(const SeriesHash& hash, Entry entry) {
  Shard& shard = shards_[ShardOf(hash)];
  if (entry.tag >= shard.swept_at + kSweepSeconds) Sweep(entry.tag, &shard);
  uint32_t place = PlaceOf(hash);
  if (place != kNoId) {
    slots_[place].entry = entry;
    return;
  }
  if (!unused_.empty()) {
    place = unused_.back();
    unused_.pop_back();
    slots_[place] = {hash, entry};
  } else if (slots_.size() < slots_max_) {
    place = static_cast<uint32_t>(slots_.size());
    slots_.push_back({hash, entry});
  } else {
    return;
  }
  shard.places.insert(place);
}

// Any order will do, because each series is judged alone, and no result depends on its place.
void KnownSeries::Sweep(uint32_t tag, Shard* shard) {
  shard->swept_at = tag;
  absl::erase_if(shard->places, [&](uint32_t place) {
    Slot& slot = slots_[place];
    slot.is_used = slot.entry.tag + kKnownSeconds >= tag;
    if (!slot.is_used) unused_.push_back(place);
    return !slot.is_used;
  });
}

}  // namespace rasputin::server
