// Stores the outcomes of a range's recent commands, so that a repeated request runs once [H-17].
//
// The table is replicated state in range-local rows. Only commands change it, and it takes the time
// from their versions instead of a clock, so all replicas remember and forget the same requests.
//
// A client's row has the outcomes that it has not acknowledged [H-21]. For those that do not fit,
// and for clients that acknowledge nothing, there are 1,024 slots. Sequence s uses slot s mod
// 1,024, and a higher sequence in the slot proves that s was forgotten. Clients that were idle for
// 12 minutes are dropped. Not thread-safe.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_cache.h"
#include "kv/range_state/session_client.h"

namespace rasputin::kv {

// A repeat is answered for at least this long after the client's last request.
inline constexpr uint64_t kIssuedAgeMaxMs = 10 * 60 * 1000;
// A client's clock may be this far ahead of the version of its command.
inline constexpr uint64_t kClockAheadMaxMs = 60 * 1000;
// A client's `last_used_ms` is only refreshed at this age, so most commands write no client row.
inline constexpr uint64_t kLastUsedGrainMs = 60 * 1000;
// A client is dropped after being idle for this long. The sum ensures that none of its requests
// runs a second time. Suppose that a repeat arrives at time V, after the drop. Then `last_used_ms`
// was at most V - kIdleDropMs. The request first ran at most kLastUsedGrainMs after that, and its
// `issued_at_ms` is at most kClockAheadMaxMs later still. So `issued_at_ms` is at most V -
// kIssuedAgeMaxMs, and the repeat is refused as expired.
inline constexpr uint64_t kIdleDropMs = kIssuedAgeMaxMs + kClockAheadMaxMs + kLastUsedGrainMs;
// Larger values are not stored in the table. The answer to a repeat then sets `value_omitted`.
inline constexpr uint64_t kRememberedValueBytesMax = 4 << 10;
// [H-22] A larger outcome that its client's row cannot list keeps its values only for a while.
inline constexpr uint64_t kUnlistedOutcomeBytesMax = 256;

// [T-70] Returns how long after `now_ms` a request's writes are dated. A client whose clock agrees
// with the versions speaks against the node's clock.
constexpr uint64_t LeadMsOf(const RequestId& id, uint64_t now_ms, uint64_t unconfirmed_ms) {
  return id.issued_at_ms != 0 && id.issued_at_ms <= now_ms + kClockAheadMaxMs ? 0 : unconfirmed_ms;
}

struct SessionQueue;  // See session_rows.h.
struct SessionSlot;

class SessionTable {
 public:
  // Opens the range's table for one command with this `version`. `batch` must outlive the object.
  SessionTable(const RangeScope& scope, uint64_t version, IndexedBatch* batch);
  // Opens it without the replica's cache, for a batch that is never written.
  static SessionTable ForTrial(uint64_t range_id, uint64_t version, IndexedBatch* scratch) {
    return SessionTable(RangeScope{range_id}, version, scratch);
  }

  // Appends the engine keys that Admit(id), and a Lookup of `id.sequence` plus each position, would
  // read now. It leaves out the rows of idle clients that Admit may drop. It reads and changes
  // nothing, so the batch may be null.
  void ListReads(const RequestId& id, absl::Span<const uint32_t> positions,
                 std::vector<std::string>* keys) const;

  enum class Admission : uint8_t {
    kAdmitted = 1,
    kExpired = 2,     // The request was issued before the time that the table covers.
    kClockAhead = 3,  // The request was issued too far in the future to expire safely.
  };
  // Finds or creates the client's row and takes its bound. Call it first. Lookup and Remember
  // may only be called if it returns kAdmitted. Attempts of transactions are dated back, and do not
  // outlast the restart that a Rewind needs, so they pass `is_attempt`.
  absl::StatusOr<Admission> Admit(const RequestId& id, bool is_attempt = false);
  // Returns LeadMsOf the request that was admitted last, or else that of the command.
  uint64_t LeadMs() const {
    return has_client_ ? LeadMsOf(id_, now_ms_, unconfirmed_ms_) : lead_ms_;
  }

  enum class LookupResult : uint8_t {
    kNew = 1,        // The operation was never executed.
    kRepeat = 2,     // The operation was executed, and `remembered` holds its response.
    kForgotten = 3,  // The operation may have been executed.
    kMismatch = 4,   // The sequence was used for another operation [H-26].
  };
  // Looks up an operation of the admitted client. Fails with DATA_LOSS or an error of the engine.
  // A `fingerprint` of 0 is not known, and matches any.
  absl::StatusOr<LookupResult> Lookup(uint64_t sequence, Operation kind, std::string* remembered,
                                      uint32_t fingerprint = 0);
  // Stores the outcome of an operation for which Lookup returned kNew.
  void Remember(uint64_t sequence, Operation kind, absl::string_view outcome,
                uint32_t fingerprint = 0);

  // From now on, a client's row is only written when another client is admitted, and by Save. A
  // command with many operations so writes it once.
  void DeferSaving() { defers_ = true; }
  void Save();

  // Checks some of the clients that are due. It drops the idle ones, and frees the acknowledged
  // slots of the others. Returns whether more are due.
  absl::StatusOr<bool> Sweep();

 private:
  using SlotVisitor = absl::FunctionRef<void(absl::string_view key, uint64_t sequence)>;

  // Fills in `client_` from the cache or the row. Returns false if the client has no row.
  absl::StatusOr<bool> FindClient();
  // Sets `has_client_` unless the request is too old for a new client.
  absl::Status CreateClient(bool is_attempt);
  absl::Status RefreshClient();
  void WriteClient(uint64_t client_id, const SessionClient& client);

  // Returns false if the slot must be read.
  bool IsInNoSlot(uint64_t unlisted_sequence);
  // Returns kNew unless the slot holds the sequence or a higher one.
  absl::StatusOr<LookupResult> ReadSlot(const std::string& key, uint64_t sequence, Operation kind,
                                        uint32_t fingerprint, std::string* remembered) const;
  void WriteSlot(const SessionSlot& slot);
  absl::Status FreeSlot(uint64_t sequence);
  absl::Status ForEachSlot(uint64_t client_id, SlotVisitor visit) const;
  // Learns all slots of the admitted client, unless that would wait for the disk.
  void ScanSlots(SessionCache::Slots* slots) const;
  SessionCache::Slots* CachedSlots(uint64_t client_id) const {
    return cache_ == nullptr ? nullptr : cache_->FindSlots(client_id);
  }

  absl::StatusOr<bool> CheckQueue(int clients_max);
  absl::Status CheckDueClients(int clients_max, SessionQueue* queue);
  absl::Status FreeUnlistedSlots(uint64_t client_id, SessionClient client, uint64_t* slots_seen);

  const uint64_t range_id_;
  const uint64_t now_ms_;  // The time in the command's version.
  const bool bounded_;     // See Command::bounded.
  const uint64_t unconfirmed_ms_;
  const uint64_t lead_ms_;
  IndexedBatch* const batch_;
  SessionCache* const cache_;  // It may be null.
  RequestId id_;
  SessionClient client_;
  bool has_client_ = false;  // `client_` is the admitted client of `id_`.
  bool is_dirty_ = false;    // Its row must be written. A higher bound alone is not worth that.
  bool defers_ = false;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_
