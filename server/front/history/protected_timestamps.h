// Takes snapshots [T-18], and keeps the history that this node's clients need [T-6].
//
// All clients of a collection share one protected timestamp in each of its ranges, which this class
// renews. README.md gives the rules. The class reads no rows, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_PROTECTED_TIMESTAMPS_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_PROTECTED_TIMESTAMPS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "server/front/history/collection_interval.h"
#include "server/front/history/range_closer.h"
#include "server/front/ports/history_name.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

enum class ProtectionFor : uint8_t { kSnapshot, kScan, kSubscription, kBackup };

class ProtectedTimestamps : public FrontPart {
 public:
  // A version stays readable until an instant.
  using Promise = std::pair<Instant, uint64_t>;

  // One client's part in the protected timestamps. After Take it keeps the intervals readable,
  // until `lasts` after its destruction or after the death of this node.
  class Protection {
   public:
    // With `late_samples`, it leaves the journal of a collection of time series open [C-52].
    Protection(ProtectedTimestamps* protections, ProtectionFor reader,
               std::vector<CollectionInterval> intervals, Duration lasts,
               bool late_samples = false);
    Protection(const Protection&) = delete;
    Protection& operator=(const Protection&) = delete;
    ~Protection() { protections_->Release(this); }

    // Protects `from` and above, and returns that version. With `from` 0 it takes a snapshot and
    // protects that. Among the failures is kHistoryGone. Call it again only after a failure. The
    // object must outlive the task.
    Task<AnswerOr<uint64_t>> Take(uint64_t from, Instant deadline) {
      return protections_->Take(this, from, deadline);
    }
    // Moves the protection up to `from`, and sends nothing. The former position stays
    // readable for `lasts`, because the client may never receive what was sent to it.
    void Advance(uint64_t from);
    // Reports whether the client takes nothing at present. While that has lasted for
    // HistoryOptions::subscription_hold, a subscription's protection is not renewed. A scan's is
    // renewed, because a few pages can keep a slow reader busy that long, but it counts as released
    // [T-62].
    void SetStalled(const ClockReading& now, bool stalled);
    // Makes the protection of a scan end at most this long after its destruction.
    void LingerFor(Duration time);

   private:
    friend class ProtectedTimestamps;

    ProtectedTimestamps* const protections_;
    const ProtectionFor reader_;
    const std::vector<CollectionInterval> intervals_;
    const bool late_samples_;
    const Duration period_;
    const Duration duration_;  // Each renewal covers the next period, and then `lasts`.
    uint64_t from_ = 0;
    std::optional<std::multimap<Instant, Protection*>::iterator> renewal_;
    std::optional<Instant> stalled_since_;
    // A scan's promise, which its end shortens to `lingers_`.
    std::optional<Promise> promise_;
    Duration lingers_ = Duration::max();
    bool wished_ = false;   // It is among the wishes of its books.
    bool running_ = false;  // Its books count the reader.
    bool taken_ = false;    // Take has succeeded.
    bool ended_ = false;    // An operator has ended it.
    bool lapsed_ = false;   // A renewal was left out because the client was stalled.
  };

  ProtectedTimestamps(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                      RangeCloser* closer);

  // Closes all ranges of the interval at `at` or above [T-3]. Concurrent calls share log entries.
  Task<RangeAnswer> Close(CollectionInterval interval, uint64_t at, Instant deadline);

  // [T-90] Protects a collection from `after` on for `lasts`, closes it at `until` or above, and
  // awaits its locks, with one command for each range. With `after` 0 it protects the result's
  // floor. Only the next poll renews the protected timestamp. It fails like Protection::Take.
  Task<AnswerOr<RangeCloser::Result>> Poll(uint64_t collection, uint64_t after, uint64_t until,
                                           Duration lasts, Instant deadline);

  // Returns how far `version` lies behind the store's clock, or zero.
  Duration AgeOf(const ClockReading& now, uint64_t version) const;
  // Refuses a client's version that lies far ahead of the store's clock. That clock may be wrong,
  // so the code is UNAVAILABLE. It is INVALID_ARGUMENT only if no clock shows such a time.
  absl::Status CheckNotAhead(const ClockReading& now, uint64_t version) const;
  // Answers kInvalidArgument if the position `after` lies far ahead of the store's clock and of all
  // ranges of the interval.
  Task<RangeAnswer> CheckPosition(CollectionInterval interval, uint64_t after, Instant deadline);
  // Returns the name of a collection's present history [T-41].
  HistoryName NameOf(uint64_t collection) const;
  // Answers kHistoryGone if neither a protection nor the retention may keep `version` for
  // `lasts`.
  RangeAnswer CheckProlonging(const ClockReading& now, uint64_t version, Duration lasts,
                              uint64_t retention_ms) const;
  // If the outcome is kHistoryGone, tells the user why `version` was not kept. The pointer
  // `protection` may be null.
  void Explain(const ClockReading& now, const Protection* protection, uint64_t version,
               RangeAnswer* answer) const;

 private:
  // What this node needs of one collection's history.
  struct Book {
    void Expire(Instant now) {
      promises.erase(promises.begin(), promises.upper_bound(now));
      scan_promises.erase(scan_promises.begin(), scan_promises.upper_bound({now, UINT64_MAX}));
    }
    void Add(Promise promise) {
      uint64_t& from = promises.insert(promise).first->second;
      from = std::min(from, promise.second);
    }

    // Maps an instant to the lowest version that must stay readable until then.
    std::map<Instant, uint64_t> promises;
    // Each running scan has one promise here instead, which can be taken back.
    std::multiset<Promise> scan_promises;
    // The protections that are being taken. They become promises only if they succeed.
    std::multiset<uint64_t> wished_from;
    std::multiset<Duration> wished_durations;
    std::map<ProtectionFor, uint64_t> running;  // Counts the readers, and has no zeros.
    Instant snapshot_until = Instant::min();    // A client may be reading a snapshot until then.
    Instant backup_until = Instant::min();      // The next poll is expected by then.
    uint64_t ended_before = 0;
    // These describe the wishes and promises without `late_samples`.
    int64_t prompt_wishes = 0;
    Instant prompt_until = Instant::min();
  };

  struct EndedScan {
    uint64_t collection;
    Promise promise;
    Duration lingers;
  };

  // A protection counts as in use for this long after a renewal, which leaves time for the next.
  Duration UseDuration() const { return history_.renewal_period * 3 / 2; }
  bool IsTooOld(const ClockReading& now, uint64_t version) const;

  Task<AnswerOr<uint64_t>> Take(Protection* protection, uint64_t from, Instant deadline);
  // Brings a wished protection to its ranges. A snapshot gets its version from them.
  Task<RangeAnswer> Place(Protection* protection, bool is_snapshot, Instant deadline);
  // Ends the wish once it has reached the ranges, and refuses it if they lack its history. Unless
  // `snapshot` is 0, the protection moves to that version.
  RangeAnswer Settle(Protection* protection, uint64_t snapshot, const RangeCloser::Result& closed);
  // Ends the wish and the renewals. The promises stay, but a scan's is shortened.
  void Release(Protection* protection);
  void SetWished(Protection* protection, bool wished);
  void SetRunning(Protection* protection, bool running);
  void MakePromise(Protection* protection);
  // Returns whether the promise was still there.
  bool Withdraw(uint64_t collection, const Promise& promise);
  void ShortenEndedScans();
  // [T-63] Takes back what an operator has ended. The key is the collection id. Returns whether any
  // of it was news.
  bool LearnEnds(const std::map<uint64_t, uint64_t>& ended_before);

  // Returns the one protected timestamp that covers all wishes and promises for the collection.
  storage::v1::HoldRequest JointProtection(uint64_t collection);
  RangeCloser::Request ProtectingRequest(uint64_t at);
  // Brings the joint protections to the ranges of the intervals.
  Task<> Send(std::vector<CollectionInterval> intervals);
  Task<> KeepRenewing();
  void RenewDue();
  // Removes the books that promise nothing, at most once in a period of renewal.
  void SweepBooks();
  // Tells the ranges of the readers that have finished [T-62].
  Task<> KeepReportingReleases();

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  const HistoryOptions& history_ = options_->history;
  const uint64_t holder_;  // Stands for this process in the windows.
  RangeCloser* const closer_;
  uint64_t next_sequence_ = 1;
  std::map<uint64_t, Book> books_;                // The key is the collection id.
  std::multimap<Instant, Protection*> renewals_;  // All that are taken or being taken.
  Instant next_round_ = Instant::max();           // No renewal is due earlier.
  Instant next_sweep_ = Instant::min();
  Condition round_moved_{scheduler_};
  std::vector<CollectionInterval> released_;  // Their ranges still count a reader that has gone.
  std::vector<EndedScan> ended_scans_;        // Their promises are yet to be shortened.
  Condition has_released_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_PROTECTED_TIMESTAMPS_H_
