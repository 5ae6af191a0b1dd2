// Holds what waits for the link to one other store, and makes frames of it [H-28].
//
// If all that waits fits into one frame, it leaves together. Otherwise it is sorted into *lanes*,
// which share the frames by round robin, and large elements are cut into pieces. The messages of a
// range have one lane, and so keep their order. Its requests have another. Replies have one for
// each order of magnitude.
//
// The class is not responsible for streams. It is deterministic and not thread-safe.

#ifndef RASPUTIN_CONSENSUS_WIRE_SEND_QUEUE_H_
#define RASPUTIN_CONSENSUS_WIRE_SEND_QUEUE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/cord.h"
#include "consensus/core/message.h"
#include "consensus/wire/frame.h"
#include "consensus/wire/transfer.h"

namespace rasputin::consensus::wire {

class SendQueue {
 public:
  // An element up to this size is *small*. It is never cut.
  static constexpr size_t kSmallBytes = 8 << 10;

  struct Taken {
    absl::Cord frame;
    size_t elements = 0;  // This many have left the queue.
    // The large elements and the appends that had to wait in a lane, and have advanced.
    std::vector<Transfer> advanced;
  };

  // Messages, requests and replies may each hold `bytes_max`. So that busy ranges cannot displace
  // quiet ones, there is as much again for small elements, and for the first ones of their lanes.
  explicit SendQueue(size_t bytes_max) : bytes_max_(bytes_max) {}

  // These return false if there is no room. While there is any, they take an element of any size.
  bool Add(Message&& message);
  bool Add(ForwardRequest&& request);
  bool Add(ForwardReply&& reply);

  bool empty() const { return fresh_.bytes == 0 && lanes_.empty(); }
  // Returns whether a request or reply with this id waits, so that others may overtake it.
  bool IsHeldBack(uint64_t id);

  // Returns a frame of about `room` bytes at most, which is empty only if the queue is. Unless the
  // receiver `knows_pieces`, the last element may exceed the room.
  Taken Take(size_t room, bool knows_pieces);
  // The following frames go into a new stream, so elements that were cut begin again.
  void Rewind();

  // These two return how many they have dropped.
  size_t DropMessages();
  size_t DropReplies();
  // Returns the ids of the dropped requests. None of them has left whole.
  std::vector<uint64_t> DropRequests();

 private:
  using Content = std::variant<Message, ForwardRequest, ForwardReply>;
  // The index in Content, and the number of the lane among those of that kind.
  using LaneKey = std::pair<size_t, uint64_t>;

  // Elements that have come since the last frame, or that make up the next one.
  struct Batch {
    std::vector<Message> messages;
    std::vector<ForwardRequest> requests;
    std::vector<ForwardReply> replies;
    size_t bytes = 0;
  };
  struct Waiting {
    Content content;
    size_t bytes = 0;
  };
  struct Lane {
    std::deque<Waiting> waiting;  // It is never empty between calls.
    absl::Cord rest;              // What has not left of the first element, if that was cut.
  };
  struct Tally {
    size_t bytes = 0;
    size_t small_bytes = 0;
  };

  bool Admit(const LaneKey& key, size_t bytes);
  // Forgets an element of a lane that has left or is dropped.
  void Release(const Waiting& waiting);
  void SortIntoLanes();
  void AddToLane(uint64_t number, Waiting waiting);
  // Moves about `share` bytes of the lane into `whole` or into pieces. Returns how many they were.
  size_t Serve(const LaneKey& key, size_t share, bool may_cut, Batch* whole, Taken* taken);
  size_t Cut(const LaneKey& key, size_t bytes_max, Taken* taken);
  std::vector<Waiting> DropKind(size_t kind);

  const size_t bytes_max_;
  std::array<Tally, std::variant_size_v<Content>> tallies_;
  Batch fresh_;
  std::map<LaneKey, Lane> lanes_;
  std::deque<LaneKey> turns_;          // It lists each lane once, the next one first.
  std::multiset<uint64_t> held_back_;  // The ids of the requests and replies in the lanes.
};

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_SEND_QUEUE_H_
