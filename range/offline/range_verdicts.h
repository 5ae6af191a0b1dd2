// Lays the surviving ranges over the key space, so that no two of them keep the same key.
//
// A range with a quorum comes first, and then the newer descriptor. A stale one keeps the keys from
// its start up to the first that another range has. The function is pure.

#ifndef RASPUTIN_RANGE_OFFLINE_RANGE_VERDICTS_H_
#define RASPUTIN_RANGE_OFFLINE_RANGE_VERDICTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "range/offline/survivors.h"

namespace rasputin::range {

struct RangeVerdict {
  enum class Fate : uint8_t {
    kKeepsMajority,  // It elects a leader by itself, and is left alone.
    kRevived,        // The replica on `survivor` goes on alone, and the others are removed.
    kSuperseded,     // Its first key belongs to another range by now, so its replicas are removed.
  };

  uint64_t id() const { return outcome.range().range_id(); }
  bool is_cut() const { return end_key != outcome.range().end_key(); }

  Fate fate = Fate::kKeepsMajority;
  // These three describe the best replica.
  consensus::StoreId survivor;
  consensus::LogPosition position;
  storage::v1::LogOutcome outcome;
  std::string end_key;  // The range keeps its keys up to this one.
  // A replica with a higher generation stems from this recovery, and a repetition must spare it.
  uint64_t generation_max = 0;
  // These stores keep their replica, because a range with a quorum has yet to absorb it there.
  std::set<consensus::StoreId> spared;
};

// The key is the range's id.
using RangeVerdicts = std::map<uint64_t, RangeVerdict>;

// The ranges that are not superseded, by their start keys. It points into the verdicts.
using KeptRanges = std::map<std::string, const RangeVerdict*>;

KeptRanges ListKeptRanges(const RangeVerdicts& verdicts);
// Returns the range that keeps the full key, or null.
const RangeVerdict* FindKeeper(const KeptRanges& kept, const std::string& key);

// Sets `obstacle`, with advice, if the replicas contradict each other.
RangeVerdicts JudgeRanges(const Survivors& survivors, std::string* obstacle);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_RANGE_VERDICTS_H_
