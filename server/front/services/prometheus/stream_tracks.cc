// See stream_tracks.h.

#include "server/front/services/prometheus/stream_tracks.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

namespace rasputin::server {

bool StreamTracks::Note(uint64_t stream, uint64_t from_ms, uint64_t to_ms) {
  const auto [entry, is_new] = lives_.try_emplace(stream, Life{from_ms, to_ms});
  Life& life = entry->second;
  life = {std::min(life.from_ms, from_ms), std::max(life.to_ms, to_ms)};
  return is_new;
}

uint32_t StreamTracks::Assign(uint64_t first_ms, TracksOfStreams* tracks) const {
  std::vector<std::tuple<uint64_t, uint64_t, uint64_t>> by_beginning;
  by_beginning.reserve(lives_.size());
  for (const auto& [stream, life] : lives_)
    by_beginning.emplace_back(life.from_ms, life.to_ms, stream);
  std::ranges::sort(by_beginning);

  struct Track {
    // The time at which it enters the query, and its stream then.
    std::pair<uint64_t, uint64_t> rank = {UINT64_MAX, 0};
    std::vector<uint64_t> streams;
  };
  std::vector<Track> all;
  std::multimap<uint64_t, size_t> by_end;
  for (const auto& [from_ms, to_ms, stream] : by_beginning) {
    // A stream follows the one that has ended last, so that `rate` sees its first total.
    size_t index = all.size();
    if (const auto busy = by_end.upper_bound(from_ms); busy != by_end.begin()) {
      index = by_end.extract(std::prev(busy)).mapped();
    } else {
      all.emplace_back();
    }
    by_end.emplace(to_ms, index);
    Track& track = all[index];
    track.streams.push_back(stream);
    if (to_ms >= first_ms) track.rank = std::min(track.rank, {std::max(from_ms, first_ms), stream});
  }

  std::ranges::stable_sort(all, {}, &Track::rank);
  for (size_t i = 1; i < all.size(); ++i) {
    for (const uint64_t stream : all[i].streams)
      (*tracks)[stream] = static_cast<uint32_t>(std::min<size_t>(i, kTracksMax - 1));
  }
  return static_cast<uint32_t>(std::min<size_t>(all.size(), kTracksMax));
}

}  // namespace rasputin::server
