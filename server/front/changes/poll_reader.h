// Reads the changes of a whole collection between two versions, if they are few [T-90].
//
// The caller holds the history, and has closed the ranges and awaited their locks. So no read waits
// for news. All polls of a node share the limits on concurrent reads. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_POLL_READER_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_POLL_READER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/changes/change.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class PollReader {
 public:
  struct Request {
    uint64_t collection = 0;
    uint64_t after = 0;  // It is below `until`.
    uint64_t until = 0;
    Instant deadline;
  };
  // The encoded field `changes` of a SubscribeResponse. There is no value if the changes are too
  // large, or take too long to find.
  using Changes = std::optional<std::string>;

  PollReader(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher);

  // Takes the size of the result off `budget_bytes`, which must outlive the task.
  Task<AnswerOr<Changes>> Read(Request request, uint64_t* budget_bytes);

 private:
  struct Gathered {
    std::vector<kv::EncodedChange> changes;
    uint64_t bytes = 0;
    bool complete = false;
  };

  // Reads range after range until the changes exceed `bytes_max`. With 0 it asks for no values.
  Task<AnswerOr<Gathered>> Gather(Request request, uint64_t bytes_max);
  RangeCall CallFor(const Request& request, const storage::v1::ChangesRead& read) const;

  const FrontOptions* const options_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  Semaphore probes_;
  Semaphore value_reads_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_POLL_READER_H_
