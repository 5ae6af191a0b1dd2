// The row of a client in a range's session table [H-21].
//
// It holds the client's highest `acked_below`, and lists the sequences from there on that the range
// has executed. Small outcomes stand in the row, and the others in slots. A client that has
// acknowledged nothing lists nothing. "Formats" in kv/README.md gives the bytes. It is a plain
// value.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_CLIENT_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_CLIENT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/format/command.h"

namespace rasputin::kv {

inline constexpr uint64_t kSessionSlots = 1024;
inline constexpr size_t kFingerprintBytes = 4;

class SessionClient {
 public:
  // The row takes outcomes up to this size together, and up to half of it each.
  static constexpr size_t kOutcomeBytesMax = 1024;

  // The sequences [first, end) have one outcome, as the sets of a batch do.
  struct Run {
    bool in_slots() const { return kind == Operation::kNone; }

    uint64_t first = 0;
    uint64_t end = 0;
    Operation kind = Operation::kNone;
    std::string outcome{};
  };

  // Returns DATA_LOSS if the row is malformed or has a newer format.
  absl::Status Decode(absl::string_view row);
  std::string Encode() const;

  uint64_t acked_below() const { return acked_below_; }
  // Raises the bound, and names each sequence below it that was listed as being in its slot.
  void Acknowledge(uint64_t below, absl::FunctionRef<void(uint64_t sequence)> on_slot);
  // No two of the sequences that the row can list share a slot.
  bool CanList(uint64_t sequence) const {
    return acked_below_ != 0 && sequence - acked_below_ < kSessionSlots;
  }
  // Returns null if the sequence is not listed. The result is valid until the next change.
  const Run* Find(uint64_t sequence) const;
  // [H-26] Returns what Hold was given for a listed sequence, or else 0.
  uint32_t FingerprintOf(uint64_t sequence) const;
  // Lists a new sequence with its outcome. Returns false instead if that does not fit.
  bool Hold(uint64_t sequence, Operation kind, absl::string_view outcome, uint32_t fingerprint = 0);
  // Lists a sequence as being in its slot, unless it is listed already.
  void ListInSlot(uint64_t sequence);
  bool UsesSlots() const;
  // Adds what another range knows of the client. Doing that twice changes nothing.
  void Join(const SessionClient& other);

  uint64_t remembered_since_ms = 0;  // A request issued then or before may be forgotten.
  uint64_t last_used_ms = 0;
  // The slots may hold sequences that are not listed. This is so while `acked_below` is 0.
  bool has_unlisted = true;

 private:
  // Returns the position of the first run that ends after `sequence`.
  size_t PlaceOf(uint64_t sequence) const;
  // Returns how many listed sequences lie below `sequence`.
  size_t CountBelow(uint64_t sequence) const;
  void Insert(uint64_t sequence, Operation kind, absl::string_view outcome, uint32_t fingerprint);
  bool DecodeRuns(absl::string_view in, bool has_fingerprints);
  size_t OutcomeBytes() const;

  uint64_t acked_below_ = 0;
  absl::InlinedVector<Run, 4> runs_;  // They ascend and do not overlap.
  // It is empty, or has a fingerprint for each listed sequence. They stand apart from the runs, so
  // that sets with different keys still share an outcome, and one copy decodes them all.
  std::string fingerprints_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_CLIENT_H_
