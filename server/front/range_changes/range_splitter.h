// Splits a range at a key: allocates the child's id, sends the command, updates the
// directory.
//
// A split succeeds if a range already begins at the key. So an interrupted split is finished by
// repeating it. A running merge or change of members is waited for until the deadline. The class
// does not decide where to split, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_

#include <functional>
#include <string>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// `left` has id 0 if the range began at the key already.
struct SplitRanges {
  range::RangeDescriptor left;
  range::RangeDescriptor right;
};

class RangeSplitter {
 public:
  using Done = std::function<void(const ClockReading& now, RangeAnswer answer, SplitRanges ranges)>;

  RangeSplitter(MetaClient* meta, Dispatcher* dispatcher, client::Router* router);

  // Makes a range of `collection_id` begin at `full_key`, and publishes it. If the range refuses,
  // the outcome is kFailedPrecondition or kInvalidArgument, with the range's reason.
  void Split(const ClockReading& now, const std::string& full_key, uint64_t collection_id,
             Instant deadline, Done done);
  // Works like Split for the first range of a collection, and gives it the collection's type. It
  // claims a vacant range that begins there.
  void BeginCollection(const ClockReading& now, const type::v1::Collection& collection,
                       Instant deadline, Done done);
  // Works like Split at the prefix of a collection that need not exist yet. A new range is vacant.
  // kIntegrityClusterVersion must be in force.
  void SplitOffVacant(const ClockReading& now, uint64_t collection_id, Instant deadline, Done done);

 private:
  struct SplitState;

  // Only publishes the range if it is known to exist.
  void Start(const ClockReading& now, std::shared_ptr<SplitState> state);
  // Allocates an id for the child, then sends the split.
  void Begin(const ClockReading& now, std::shared_ptr<SplitState> state);
  void SendSplit(const ClockReading& now, std::shared_ptr<SplitState> state);
  void OnRefused(const ClockReading& now, std::shared_ptr<SplitState> state, RangeAnswer answer);
  // Goes on with a range that begins at the key already.
  void TakeExisting(const ClockReading& now, std::shared_ptr<SplitState> state,
                    const range::RangeDescriptor& range);
  void SendClaim(const ClockReading& now, std::shared_ptr<SplitState> state);
  // Writes the ranges to the directory, then answers.
  void Publish(const ClockReading& now, std::shared_ptr<SplitState> state);

  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_
