// Stores the outcomes of a range's recent commands, so that a repeated request runs once [H-17].
//
// The table is replicated state in range-local rows. Only commands change it, and it takes the time
// from their versions instead of a clock, so all replicas remember and forget the same requests.
//
// Each client has 1,024 slots, and sequence s uses slot s mod 1,024. An outcome stays until its
// slot is reused, so nothing is deleted while a client is active. A higher sequence in the slot
// proves that s was forgotten. Clients that were idle for 12 minutes are dropped, at most two at a
// time, whenever another client's row is created or refreshed. Not thread-safe.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_cache.h"

namespace rasputin::kv {

inline constexpr uint64_t kSessionSlots = 1024;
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
  // Finds or creates the client's row and drops idle clients. Call it first. Lookup and Remember
  // may only be called if it returns kAdmitted. Attempts of transactions are dated back, and do not
  // outlast the restart that a Rewind needs, so they pass `is_attempt`.
  absl::StatusOr<Admission> Admit(const RequestId& id, bool is_attempt = false);

  enum class LookupResult : uint8_t {
    kNew = 1,        // The operation was never executed.
    kRepeat = 2,     // The operation was executed, and `remembered` holds its response.
    kForgotten = 3,  // The operation may have been executed.
    kMismatch = 4,   // The sequence was used for an operation of another kind.
  };
  // Looks up an operation of the admitted client. Fails with DATA_LOSS or an error of the engine.
  absl::StatusOr<LookupResult> Lookup(uint64_t sequence, Operation kind, std::string* remembered);
  // Stores the outcome of an operation for which Lookup returned kNew.
  void Remember(uint64_t sequence, Operation kind, absl::string_view outcome);

  // Adds the table of range `from` to the table of range `into`, which absorbs it. `version`
  // belongs to the merge command and exceeds all versions of both ranges. No request that either
  // range has executed can run again; the proof is at the definition. The rows of `from` are kept,
  // and pending edits are included. The cost is one pass over the session rows of `from`, the
  // client rows of `into` and the pending edits. The caller must clear the cache of `into`.
  static absl::Status Merge(uint64_t from, uint64_t into, uint64_t version, IndexedBatch* batch);

  // Takes the table's times back to the version, which lies below earlier ones [T-60]. The wrong
  // time may have dropped clients early, so unknown ones must have issued their requests later.
  absl::Status Rewind();

 private:
  using Client = SessionClient;
  struct Queue;
  using Clients = std::map<uint64_t, Client>;

  // Returns all clients of a range, including pending edits.
  static absl::StatusOr<Clients> ListClients(uint64_t range_id, const IndexedBatch& batch);
  static absl::Status MergeOutcomes(uint64_t from, uint64_t into, IndexedBatch* batch);
  absl::Status Enqueue(bool is_new);
  absl::Status DropIdleClients(Queue* queue);
  absl::StatusOr<bool> ReadClient(uint64_t client_id, Client* client) const;
  void WriteClient(uint64_t client_id, const Client& client);
  // Fills in `client_` from the cache or the row. Returns false if the client has no row.
  absl::StatusOr<bool> FindClient();
  // Returns kNew unless the slot holds the sequence or a higher one.
  absl::StatusOr<LookupResult> ReadSlot(uint64_t sequence, Operation kind,
                                        std::string* remembered) const;
  // Completes the entry from all slots of its client, unless that would wait for the disk.
  void ScanSlots(SessionCache::Entry* entry) const;
  SessionCache::Entry* Cached(uint64_t client_id) const {
    return cache_ == nullptr ? nullptr : cache_->Find(client_id);
  }

  const uint64_t range_id_;
  const uint64_t now_ms_;  // The time in the command's version.
  IndexedBatch* const batch_;
  SessionCache* const cache_;  // It may be null.
  RequestId id_;
  Client client_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_TABLE_H_
