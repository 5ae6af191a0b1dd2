// A replica that halts, and the ports through which a store keeps records of such trouble.
//
// A halted replica stands before an entry of its log. It still logs entries and votes, but it does
// not apply, lead or serve.

#ifndef RASPUTIN_RANGE_TYPES_HALT_H_
#define RASPUTIN_RANGE_TYPES_HALT_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"

namespace rasputin::range {

struct Halt {
  consensus::RangeId range;
  consensus::Index index;  // The replica does not apply this entry.
  bool outvoted = false;   // The entry is the verdict against it. Otherwise applying it fails.
  std::string reason;      // This is a phrase for people, without keys or values.
};

// Remembers at which entries earlier processes have ended. Only the turn's thread calls it.
class CrashJournal {
 public:
  enum class Advice : uint8_t { kApply, kHalt, kSkip };

  virtual ~CrashJournal() = default;
  // If the process ends before the next call of either method, that counts against this entry.
  virtual void Enter(consensus::RangeId range, consensus::Index index) = 0;
  virtual void Leave() = 0;
  // Notes that a replica stands before this entry, so that an operator may have it skipped.
  virtual void OnHalt(consensus::RangeId range, consensus::Index index) = 0;
  virtual Advice Judge(consensus::RangeId range, consensus::Index index) const = 0;
  // Returns whether anything counts against an entry of the range behind `after`.
  virtual bool Suspects(consensus::RangeId range, consensus::Index after) const = 0;
};

// Keeps the rows of halted replicas for people to look at. One job at a time calls it.
class Evidence {
 public:
  virtual ~Evidence() = default;
  // Writes the next part of the rows. Returns false if no more is wanted, because the rows are kept
  // already or cannot be written.
  virtual bool Keep(const Halt& halt, absl::string_view rows, bool first, bool last) = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_HALT_H_
