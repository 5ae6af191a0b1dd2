// Lets the transactions of this node that write the same key take turns.
//
// This only saves work: without it, most attempts on a hot key would take some locks, meet others
// and undo theirs. A transaction takes all its keys at once and holds none while it waits. Lower
// tickets go first. What the queue concludes from a commit is a hint, because the ranges still
// vote. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_QUEUE_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_QUEUE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class KeyQueue {
 public:
  struct Wanted {
    std::string key;
    // With this the transaction also compares the key, so it may fail after another has written it.
    // The comparison must live while the ticket is in the queue.
    const storage::v1::TxnComparison* compared = nullptr;
  };
  // What the holder of keys has committed. It is empty if that is nothing, or not known.
  struct Committed {
    std::map<absl::string_view, const storage::v1::TxnOperation*> writes;
    uint64_t version = 0;
  };

  // Returns true if the ticket has the keys now. Otherwise it waits, and `woken` is notified once.
  // If it has no keys then, a comparison is in doubt, and the ticket has left the queue. All such
  // transactions can then fail together, instead of taking a turn each.
  bool Enter(uint64_t ticket, std::vector<Wanted> keys, Condition* woken);
  // Releases the ticket's keys or ends its wait. It does nothing if the ticket is not here.
  void Leave(uint64_t ticket, const Committed& committed);
  void Leave(uint64_t ticket) { Leave(ticket, Committed()); }
  // Notes that the holder has met others in the ranges. Its keys count as shared for some turns.
  void NoteConflict(uint64_t ticket);
  // Returns whether the ticket holds a key that counts as shared.
  bool HoldsSharedKey(uint64_t ticket) const;

  bool IsWaiting(uint64_t ticket) const { return waiting_.count(ticket) != 0; }
  bool HasKeys(uint64_t ticket) const { return members_.count(ticket) != 0 && !IsWaiting(ticket); }

 private:
  struct Member {
    std::vector<Wanted> keys;
    Condition* woken = nullptr;
    const Wanted* awaited = nullptr;  // This is null while the member has its keys.
    int moves = 0;                    // Counts how often it found another key taken.
  };
  struct Line {
    int holders = 0;
    int shared_turns = 0;
    std::set<uint64_t> waiters;
  };

  // Takes all keys, or joins the line of one that is taken.
  bool TryTake(uint64_t ticket, Member* member);
  void PassOn(const std::string& key, const Committed& committed);

  // The two maps are never iterated.
  absl::node_hash_map<uint64_t, Member> members_;
  absl::node_hash_map<std::string, Line> lines_;
  std::set<uint64_t> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_QUEUE_H_
