// Splits a range at a key: allocates the child's id, sends the command, updates the
// directory.
//
// A split succeeds if a range already begins at the key. So an interrupted split is finished by
// repeating it. A running merge or change of members is waited for until the deadline. A split goes
// on if its caller is cancelled. The class does not decide where to split, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// `left` has id 0 if the range began at the key already.
struct SplitRanges {
  range::RangeDescriptor left;
  range::RangeDescriptor right;
};

class RangeSplitter : public FrontPart {
 public:
  RangeSplitter(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta)
      : FrontPart(parts), router_(router), dispatcher_(dispatcher), meta_(meta) {}

  // Makes a range of `collection_id` begin at `full_key`, and publishes it. If the range refuses,
  // the outcome is kFailedPrecondition or kInvalidArgument, with the range's reason. The ranges are
  // also returned if only the publishing has failed.
  Task<AnswerOr<SplitRanges>> Split(std::string full_key, uint64_t collection_id, Instant deadline);
  // Works like Split for the first range of a collection, and gives it the collection's type. It
  // claims a vacant range that begins there.
  Task<AnswerOr<SplitRanges>> BeginCollection(const type::v1::Collection& collection,
                                              Instant deadline);
  // Works like Split at the prefix of a collection that need not exist yet. A new range is vacant.
  Task<AnswerOr<SplitRanges>> SplitOffVacant(uint64_t collection_id, Instant deadline);

 private:
  // The child's id in `split` is not set yet.
  Task<AnswerOr<SplitRanges>> Drive(storage::v1::SplitCommand split, bool claims, Instant deadline);
  // Sends the split, unless a range is known to begin at its key.
  Task<AnswerOr<SplitRanges>> FindOrSplit(storage::v1::SplitCommand split, int* ids_taken,
                                          Instant deadline);
  // Returns the range that the split would make, if the router has it already.
  std::optional<SplitRanges> FindChild(const storage::v1::SplitCommand& split) const;
  // Writes the ranges to the directory.
  Task<AnswerOr<SplitRanges>> Publish(SplitRanges ranges, Instant deadline);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_SPLITTER_H_
