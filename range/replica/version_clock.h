// Gives versions: hybrid timestamps of 48 bits of wall milliseconds and 16 of a fraction [T-1].
//
// Expiry, retention and sessions all go by versions, so this clock decides when data is deleted. A
// store alone cannot tell a wrong clock from one that was just corrected. The time therefore jumps
// only where most clocks are, and a store that is not heard votes for the time as it runs. A store
// that has never heard a peer ignores jumps of more than 60 s. The stores of a node count as one
// peer, and those of the local node as none [T-80]. Among the clocks that agree, versions follow
// the fastest, so that they rise from range to range [T-99]. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
#define RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "consensus/core/types.h"
#include "range/types/siblings.h"

namespace rasputin::range {

class VersionClock {
 public:
  // Without peers, the local clock is followed while it jumps by no more than this.
  static constexpr int64_t kJumpMaxUs = 60'000'000;
  // With peers, it is followed while it is this close to the median [T-2].
  static constexpr int64_t kToleranceUs = 1'000'000;

  // The time begins at `start_us`, or with 0 at that of the local clock.
  explicit VersionClock(const consensus::ClockReading& now, int64_t start_us = 0,
                        bool follows_fastest = true)
      : follows_fastest_(follows_fastest),
        boot_(now.boot),
        wall_us_(start_us == 0 ? now.wall_us : start_us),
        own_us_(wall_us_) {}

  // Names the other stores that share a range with this one. They count even while they are silent.
  void SetMembers(const std::vector<consensus::StoreId>& members);
  void SetSiblings(const Siblings& siblings);
  // Records that the wall clock of `peer` showed `wall_us` when the local boot clock showed `boot`.
  // Network delay makes the peer seem behind. Times of 0 or beyond 48 bits of milliseconds are
  // ignored.
  void OnPeer(consensus::StoreId peer, consensus::Instant boot, uint64_t wall_us);

  // Takes a reading. If the local clock is more than kToleranceUs from the lower median of all
  // votes, that median is used instead. The lower one is chosen because a clock that is ahead
  // deletes data, while one that is behind does no lasting harm.
  //
  // Returns the difference in microseconds when the local clock is first rejected, and 0 otherwise.
  int64_t Observe(const consensus::ClockReading& now);

  // Returns a version above `floor` and not before the time observed last, with its lead [T-99].
  uint64_t Next(uint64_t floor) const;

  // Returns the time observed last as a version.
  uint64_t Now() const { return Next(0); }
  // Returns the highest version at which a range may vote or be closed [T-2].
  uint64_t Limit() const;
  // Returns the time of the fastest clock that was heard lately, but at most Limit().
  uint64_t Fastest() const;
  // Returns whether `version` is more than kJumpMaxUs ahead, as only a wrong clock can have made
  // it.
  bool IsInFuture(uint64_t version) const;

  // Returns whether the local clock shows the time, and most clocks agree if there are others.
  bool IsConfirmed() const { return own_us_ == wall_us_ && (backed_ || member_nodes_.empty()); }
  // Returns by how much the local clock has jumped, if that is more than kJumpMaxUs and no majority
  // has either confirmed or outvoted it. Otherwise it returns 0.
  int64_t UnconfirmedJumpUs() const;
  // Returns that jump if it went forward and there is no other node to judge it [T-70].
  uint64_t LoneJumpMs() const;

  // Returns the time that the vote has given, without the lead.
  int64_t wall_us() const { return wall_us_; }

 private:
  // A reading ages as if its clock were being slowed. `rank` is its offset plus the slew since the
  // boot, so that readings of different ages compare.
  struct Reading {
    consensus::Instant heard;
    int64_t rank = 0;
  };

  // An *offset* is a wall clock's distance from the local boot clock. A step of the local wall
  // clock does not change those of peers. A delay makes an offset too low, but never too high.
  struct Peer {
    consensus::Instant heard;
    int64_t latest = 0;
    // The highest offset of the last full period. With it, the clock is *well known*.
    std::optional<int64_t> best;
    int64_t best_of_period = 0;
    consensus::Instant period_ends;
    // The recent readings that no later one outranks. The first is the least delayed.
    std::deque<Reading> recent{};
  };

  void FindMemberNodes();
  // Decides which peers are *witnesses*, whose clocks vote. The others that count are *absent*.
  void SortOffsets(consensus::Instant now);
  // Returns the offset to use if the local clock has `own`, and the time so far has `kept`.
  int64_t Judge(int64_t own, int64_t kept) const;
  // Returns whether most clocks are within the tolerance of `offset`.
  bool IsBacked(int64_t own, int64_t offset) const;
  // Returns how far the fastest clock within the tolerance of the median is ahead of `offset`.
  int64_t LeadOver(int64_t offset) const;

  bool follows_fastest_;
  consensus::Instant boot_;
  int64_t wall_us_;
  int64_t lead_us_ = 0;  // Only versions have it. In a vote it would feed on itself.
  int64_t own_us_;       // The local clock showed this at the last reading.
  bool refused_ = false;
  bool backed_ = false;
  std::optional<int64_t> agreed_;  // The last offset that was backed.
  Siblings siblings_;
  std::vector<consensus::StoreId> members_;
  std::set<consensus::StoreId> member_nodes_;  // The local node is not among them.
  std::map<consensus::StoreId, Peer> peers_;   // The keys are nodes.
  consensus::Instant newest_appeared_ = consensus::Instant::min();
  // These offsets are sorted. The first list has the best ones of all peers that were heard lately,
  // and the others cover the witnesses.
  std::vector<int64_t> heard_;
  std::vector<int64_t> latest_;
  std::vector<int64_t> best_;
  std::vector<int64_t> ranks_;  // The highest of each listed peer that was heard lately, sorted.
  int64_t fastest_ = 0;         // The highest latest offset of the peers that were heard lately.
  int64_t absent_ = 0;
  int64_t well_known_ = 0;  // Counts among the peers that were heard lately.
  consensus::Instant sorted_until_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
