// Whether a store that was opened has arrived: the others reach it, and it has what they have.
//
// Until then the node is not ready, so that whoever restarts one node after another does not take
// the next one while this one is still away from the others' point of view. Once arrived it stays
// so: what happens later is for clients and leases to notice, not for restarts. Stores whose ports
// refuse connections are not waited for, nor those that are silent while most others are there, and
// nobody is after ten minutes in which no snapshot has advanced [E-17]. There is no limit while the
// node is cut off, or while a store that this one replaces holds replicas. Not responsible
// for asking (ports) nor for when. Look is for one thread at a time, Text for any.

#ifndef RASPUTIN_SERVER_LOOP_TURN_ARRIVAL_H_
#define RASPUTIN_SERVER_LOOP_TURN_ARRIVAL_H_

#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

// Another store of the list, as this one knows it.
struct PeerContact {
  consensus::StoreId store;
  bool reaches_us = false;     // Its stream to this store is open.
  bool is_reached = false;     // And this store's to it.
  bool is_known_down = false;  // Its machine, or a firewall, refuses connections.
  // The sizes of the frames of replication, since the link was made.
  uint64_t sent_bytes = 0;
  uint64_t received_bytes = 0;
};

class Arrival {
 public:
  // A silent store is waited for this long while most of the others are there.
  static constexpr consensus::Duration kSilenceMax = std::chrono::seconds(15);
  static constexpr consensus::Duration kWaitMax = std::chrono::minutes(10);
  // A look stops asking after this time, so that other tasks get the thread.
  static constexpr consensus::Duration kLookMax = std::chrono::seconds(1);
  // A look first asks about this many ranges at once. It doubles that up to the second number while
  // most answers bring news, and stops otherwise, so that leaders are not asked in vain.
  static constexpr size_t kAskedAtFirst = 32;
  static constexpr size_t kAskedAtOnceMax = 256;

  // Its cost does not grow with the number of ranges.
  struct View {
    std::vector<PeerContact> peers;
    uint64_t snapshot_bytes_staged = 0;  // It grows while the store receives a copy.
    // This is the meta range until the store has read the directory.
    std::optional<type::v1::RangeDescriptor> unread_directory{};
    // An earlier store at this one's address that may still hold replicas, or 0.
    uint64_t predecessor = 0;
    bool lacks_values = false;
    uint64_t damaged_values_found = 0;  // It grows while missing values are fetched.
  };
  struct Answer {
    // What the range's leader says of it. It is not `serving` if no leader has answered.
    admin::v1::DescribeRangeResponse report;
    std::optional<uint64_t> applied;  // By this store's replica, if it has one.
  };
  using Ranges = std::vector<type::v1::RangeDescriptor>;
  struct Ports {
    // nullopt: the store is busy.
    std::function<std::optional<View>()> view;
    // Of the replicas that this store has or ought to have, and does not lead; nullopt: as above.
    std::function<std::optional<Ranges>()> list;
    // Asks about all these ranges at once, and returns an answer for each. May block.
    std::function<std::vector<Answer>(const Ranges& ranges)> ask;
    // Whether it is certain that the node is not cut off. May block.
    std::function<bool()> is_in_contact;
    std::function<consensus::Instant()> now;  // It times the asking.
  };

  // `self`: this store; it was opened at `opened`.
  Arrival(consensus::StoreId self, consensus::Instant opened, Ports ports);

  // True: it has arrived, and need not look again.
  bool Look(consensus::Instant now);
  // What it waits for, for people; empty: it has arrived.
  std::string Text() const;

 private:
  std::string WaitsFor(consensus::Instant now);
  std::string WaitsForPeers(consensus::Instant now, const std::vector<PeerContact>& peers);
  std::string WaitsForRanges();
  // Lists the ranges that have not caught up. Returns false if the store is busy.
  bool BeginRound();
  // Asks about the round's next ranges. Returns whether most answers have brought news.
  bool AskNext(size_t count);
  // Whether too many of its members are down for it to have a leader.
  bool HasNoMajority(const type::v1::RangeDescriptor& range) const;
  bool HasCaughtUp(const Answer& answer, uint64_t target) const;

  const consensus::StoreId self_;
  const consensus::Instant opened_;
  const Ports ports_;
  consensus::Instant copied_at_ = opened_;  // A snapshot was last seen to advance then.
  uint64_t progress_ = 0;
  std::set<uint64_t> away_;  // Stores that are not waited for.
  std::map<uint64_t, uint64_t>
      targets_;                   // By range: the index that was committed when asked first.
  std::set<uint64_t> caught_up_;  // Ranges.
  // A round asks once about each range that is left, and may last for many looks.
  std::deque<type::v1::RangeDescriptor> unasked_;
  size_t lagging_ = 0;              // This many ranges of this round have not caught up when asked.
  consensus::Instant rests_until_;  // If some lag, the next round does not begin earlier.

  mutable std::mutex mutex_;
  std::string text_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_ARRIVAL_H_
