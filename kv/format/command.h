// The command that a log entry holds: a small header followed by the client's request, verbatim.
//
// "Formats" in kv/README.md gives the encoding with an example. The types are plain values. The
// body is reference-counted and never copied.

#ifndef RASPUTIN_KV_FORMAT_COMMAND_H_
#define RASPUTIN_KV_FORMAT_COMMAND_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/format/operation.h"

namespace rasputin::kv {

// The fields of rasputin.type.v1.RequestId. A request without one is not deduplicated.
struct RequestId {
  uint64_t client_id = 0;
  uint64_t sequence = 0;
  uint64_t acked_below = 0;
  uint64_t issued_at_ms = 0;
};

struct Command {
  uint64_t generation = 0;  // The range's generation when the command was proposed.
  uint64_t version = 0;     // A hybrid timestamp: 48 bits of Unix milliseconds, 16 of a fraction.
  uint64_t origin = 0;      // The proposing store, which finds the caller by `origin_sequence`.
  uint64_t origin_sequence = 0;
  std::optional<RequestId> session;
  Operation operation = Operation::kNone;
  absl::Cord body;
  // The leader may have answered already, so no limit may refuse the command any more [C-16].
  bool early = false;
  // The command forgets acknowledged outcomes [H-21], and keeps to the bounds on what it stores
  // [H-22] [H-23]. Only stored commands lack this mark, or both `unlimited` and `fingerprinted`.
  bool bounded = false;
  // These count the early writes of the leader's term, including this command's, and those of them
  // that it had not applied yet. Both are 0 if the second is.
  uint64_t early_writes = 0;
  uint64_t early_writes_open = 0;
  bool has_checksum = false;  // [H-25]
  // No quorum had room, so the command keeps little history [T-64].
  bool frugal = false;
  // A single node's clock was so far ahead of `version` [T-70].
  uint64_t unconfirmed_ms = 0;
  // It is a command of a keyspace. No limit on keys refuses it [E-19], and a jump of revisions
  // raises the term [E-20].
  bool unlimited = false;
  // The session table keeps fingerprints of the operations [H-26]. A command of a keyspace never
  // has this.
  bool fingerprinted = false;
};

absl::Cord EncodeCommand(const Command& command);
// Returns whether the command has a checksum that it does not match.
bool IsDamagedCommand(const absl::Cord& encoded);
// Returns DATA_LOSS for such a command, and INVALID_ARGUMENT if the bytes are malformed or have a
// newer format.
absl::StatusOr<Command> DecodeCommand(const absl::Cord& encoded);
// Returns the operation that DecodeCommand finds if it succeeds, and checks nothing.
Operation PeekOperation(const absl::Cord& encoded);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_COMMAND_H_
