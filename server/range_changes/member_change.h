// Which step brings a range's members nearer to what an operator asked for [H-14].
//
// Pure functions; thread-safe. Every step is chosen from the range's own descriptor alone, so that
// whoever comes back after a crash, at any node, goes on where the last one ended. Not responsible
// for making the step (range/) nor for repeating it (range_members.cc).

#ifndef RASPUTIN_SERVER_RANGE_CHANGES_MEMBER_CHANGE_H_
#define RASPUTIN_SERVER_RANGE_CHANGES_MEMBER_CHANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "server/ports/ports.h"

namespace rasputin::server {

struct MemberStep {
  enum class Kind : uint8_t {
    kDone = 1,    // The range is as asked for.
    kWait = 2,    // The leader finishes a step by itself.
    kAsk = 3,     // The leader is to be asked for `change`.
    kRefuse = 4,  // It must not be done; `text` says why.
  };
  Kind kind = Kind::kDone;
  range::ReplicaChange change;
  std::string text;  // What is being done or waited for, for the user.
};

// How many voters a change may leave, whoever else changes the range meanwhile.
struct VoterBounds {
  size_t min = 0;
  size_t max = SIZE_MAX;
};

// `add`: the store that shall hold a voter, `remove`: that shall hold no replica; 0: none. With
// both the one takes the place of the other. Refused are a removal that leaves fewer voters than
// `bounds.min`, and a replacement of nothing. A copy whose vote would make more than `bounds.max`,
// since others have replaced the store meanwhile, is taken away again.
MemberStep NextMemberStep(const range::RangeDescriptor& range, uint64_t add, uint64_t remove,
                          const VoterBounds& bounds);
// Of a change that begins now. What is replaced leaves as many voters as there were, what is
// removed one less.
VoterBounds BoundsOf(const range::RangeDescriptor& range, uint64_t add, uint64_t remove);

// The body of a forwarded step.
absl::Cord EncodeReplicaChange(const range::ReplicaChange& change);
// nullopt: not a step that this version knows.
std::optional<range::ReplicaChange> DecodeReplicaChange(const absl::Cord& body);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_RANGE_CHANGES_MEMBER_CHANGE_H_
