// Keeps a merge from cutting off history that a snapshot or a subscription holds [T-6].
//
// A merged window begins at the later of the two horizons. If a protected timestamp lies below
// that, the guard keeps the other window open from its present horizon, so that the protected
// timestamp can move past it. The class has no state, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_

#include <array>
#include <optional>

#include "rasputin/storage/v1/history.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class RangeCloser;

class MergeGuard : public FrontPart {
 public:
  MergeGuard(PartList* parts, const FrontOptions* options, Dispatcher* dispatcher,
             const RangeCloser* closer)
      : FrontPart(parts), options_(options), dispatcher_(dispatcher), closer_(closer) {}

  // Answers kOk if the ranges may merge now. If a protected timestamp is in the way, the outcome is
  // kFailedPrecondition with a `retry_after`.
  Task<RangeAnswer> Check(range::RangeDescriptor left, range::RangeDescriptor right,
                          Instant deadline);

 private:
  template <typename T>
  using Pair = std::array<T, 2>;  // The left one comes first.

  Task<AnswerOr<Pair<storage::v1::CloseResult>>> ReadWindows(Pair<range::RangeDescriptor> ranges,
                                                             Instant deadline);
  // Protects the windows, and judges them. Returns nullopt if they must be read again.
  Task<std::optional<RangeAnswer>> Guard(Pair<range::RangeDescriptor> ranges,
                                         Pair<storage::v1::CloseResult> windows, Instant deadline);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  const RangeCloser* const closer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_MERGE_GUARD_H_
