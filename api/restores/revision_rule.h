// The revision at which a keyspace goes on after a restore, an import or a loss [E-16].
//
// Times are in ms since 1970. The functions are pure.

#ifndef RASPUTIN_API_RESTORES_REVISION_RULE_H_
#define RASPUTIN_API_RESTORES_REVISION_RULE_H_

#include <algorithm>
#include <cstdint>

namespace rasputin::api {

// A keyspace skips at least this many revisions.
inline constexpr uint64_t kRevisionsSkipped = 1'000'000'000;
// No keyspace makes this many revisions in a millisecond.
inline constexpr uint64_t kRevisionsPerMs = 100;
// This is 2026-01-01. Revisions that count from here keep to 14 digits for 30 years.
inline constexpr uint64_t kRevisionEpochMs = 1'767'225'600'000;
// Lua's JSON rounds higher numbers.
inline constexpr uint64_t kLuaRevisionMax = 99'999'999'999'999;

// An operator may ask for this much, which JavaScript still holds exactly.
inline constexpr uint64_t kNamedRevisionMax = uint64_t{1} << 52;

// Returns a revision above all that can have followed `revision` since `then_ms`. The second term
// covers an earlier restore of an older state, also in another cluster.
inline uint64_t RevisionAfter(uint64_t revision, uint64_t then_ms, uint64_t now_ms) {
  now_ms = std::max(now_ms, kRevisionEpochMs);
  const auto made_since = [now_ms](uint64_t ms) {
    return (now_ms - std::clamp(ms, kRevisionEpochMs, now_ms)) * kRevisionsPerMs;
  };
  return kRevisionsSkipped + std::max(revision + made_since(then_ms), made_since(kRevisionEpochMs));
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_REVISION_RULE_H_
