// Asks the processor to load an object into its cache.
//
// With many ranges, each message meets a replica that is not in the cache. Loading the replicas of
// a whole frame together overlaps those waits. The function is thread-safe and reads nothing.

#ifndef RASPUTIN_CONSENSUS_CORE_PREFETCH_H_
#define RASPUTIN_CONSENSUS_CORE_PREFETCH_H_

#include <cstddef>

namespace rasputin::consensus {

template <typename T>
void PrefetchObject(const T* object) {
  constexpr size_t kCacheLineBytes = 64;
  const char* bytes = static_cast<const char*>(static_cast<const void*>(object));
  for (size_t at = 0; at < sizeof(T); at += kCacheLineBytes) __builtin_prefetch(bytes + at);
}

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_PREFETCH_H_
