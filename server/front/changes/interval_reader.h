// Reads the changes of an interval from all of its ranges [T-21].
//
// The interval is divided into *pieces*, each within one range and with a position of its own. The
// reader follows splits and merges, chooses the replicas, and has silent ranges closed. It reads
// only when asked to, and protects no history. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_INTERVAL_READER_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_INTERVAL_READER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/changes/change.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/changes/change_context.h"
#include "server/front/history/collection_interval.h"

namespace rasputin::server {

class IntervalReader : public ChangeContext {
 public:
  enum class Order : uint8_t { kByVersion, kByKey };

  // `wake` asks the owner to take changes and to call Read soon. It may call Shed, but nothing
  // else.
  IntervalReader(const ChangeContext& context, const CollectionInterval& interval,
                 kv::ChangeParts parts, Order order, const kv::ChangePosition& from,
                 std::function<void()> wake);
  ~IntervalReader();

  // Asks the pieces that have no changes left. Only a task may call it.
  void Read();
  // Removes the changes before which no range can have another, and returns them in order.
  std::vector<kv::EncodedChange> TakeInOrder();
  // Removes any changes up to this size, but at least one. Those of each key stay in order.
  std::vector<kv::EncodedChange> TakeByKey(uint64_t bytes_max);
  // Forgets the changes that were not taken, if they need too much memory or with `always`. They
  // are read again later.
  void Shed(bool always);

  // Every change before this position was taken.
  const kv::ChangePosition& Position() const { return Lowest().position(); }
  // Returns false if Position waits for news from a range, and not for the owner.
  bool IsBehind() const;
  bool spans_ranges() const { return pieces_.size() > 1; }
  // After a failure nothing more is read.
  const std::optional<RangeAnswer>& failure() const { return failure_; }

 private:
  struct Piece {
    const kv::ChangePosition& position() const {
      return changes.empty() ? next : changes.front().position;
    }

    std::string end;
    std::deque<kv::EncodedChange> changes;  // They were read but not taken.
    kv::ChangePosition next;                // The next read begins here.
    uint64_t read = 0;                      // Names the read under way, or is 0.
    bool more = true;                       // The replica may have more than was read.
    bool shed = false;                      // A change stands at `next`, and was forgotten.
    bool at_leader = false;                 // The last read was for the leader only.
    Instant leader_due;                     // The leader is asked again from then on.
    Instant follower_due;                   // No follower is asked before then.
    std::optional<Instant> failing_since;   // Only an answer of the leader clears this.
    uint64_t floor = 0;                     // The highest floor that a replica has reported.
    Instant floor_rose_at;
    bool closing = false;  // A close, or the pause after it, is under way.
  };
  using Pieces = std::map<std::string, Piece>;  // The key is the start of the piece.

  const Piece& Lowest() const;
  kv::EncodedChange Pop(Piece* piece);
  Duration NextExtraWait() const;
  void Send(const std::string& start, Piece* piece);
  // Takes the answer to the read with the number `read`. After a failure, the piece pauses.
  Task<> Receive(std::string start, uint64_t read, Task<RangeAnswer> sent);
  // Returns the end of the pieces if the piece has gone, or no longer waits for that read.
  Pieces::iterator FindReading(const std::string& start, uint64_t read);
  void OnAnswer(Pieces::iterator at, AnswerOr<storage::v1::ChangesResult>* answer);
  void OnFailure(Piece* piece, RangeAnswer answer);
  // Joins the piece with the one before if `range` holds both and they stand at one position.
  void JoinPrevious(Pieces::iterator at, const range::RangeDescriptor& range);
  void CloseSilent();
  // Has the ranges of a piece closed, and pauses before the piece may be closed again.
  Task<> Close(CollectionInterval keys, uint64_t at);

  const uint64_t collection_;
  const kv::ChangeParts parts_;
  const Order order_;
  const std::function<void()> wake_;
  Pieces pieces_;
  uint64_t next_read_ = 1;
  uint64_t bytes_ = 0;  // The memory of the changes in all pieces.
  std::optional<RangeAnswer> failure_;
  TaskGroup tasks_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_INTERVAL_READER_H_
