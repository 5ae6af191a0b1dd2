// See poll_reader.h.
//
// An answer with values may be as large as the largest value, so few such reads run at a time. Most
// collections are idle, which a probe without values finds out first.

#include "server/front/changes/poll_reader.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "api/route/full_key.h"

namespace rasputin::server {
namespace {

constexpr size_t kProbesMax = 128;
constexpr size_t kValueReadsMax = 8;
// One collection gets at most this much of a response.
constexpr uint64_t kPolledBytesMax = 1 << 20;
// A range that has to search its rows for longer is left to a subscription.
constexpr Duration kPollSearchMax = std::chrono::seconds(1);

void MoveTo(const kv::ChangePosition& position, storage::v1::ChangesRead* read) {
  read->set_from_version(position.version);
  read->set_from_key(position.key);
}

}  // namespace

PollReader::PollReader(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher)
    : options_(options),
      scheduler_(scheduler),
      dispatcher_(dispatcher),
      probes_(scheduler_, kProbesMax),
      value_reads_(scheduler_, kValueReadsMax) {}

Task<AnswerOr<PollReader::Changes>> PollReader::Read(Request request, uint64_t* budget_bytes) {
  Semaphore::Permit permit = co_await probes_.Acquire(request.deadline);
  if (permit == nullptr) {
    co_return RefusedAnswer(range::Outcome::kOverloaded,
                            "this node reads the changes of too many collections: try again");
  }
  AnswerOr<Gathered> found = co_await Gather(request, 0);
  permit.reset();
  if (found.ok() && found->bytes != 0) {
    permit = co_await value_reads_.Acquire(request.deadline);
    if (permit == nullptr || *budget_bytes < found->bytes) co_return Changes();
    found = co_await Gather(request, std::min(*budget_bytes, kPolledBytesMax));
  }
  if (!found.ok()) co_return found;
  if (!found->complete || found->bytes > *budget_bytes) co_return Changes();
  *budget_bytes -= found->bytes;
  std::stable_sort(found->changes.begin(), found->changes.end(),
                   [](const auto& a, const auto& b) { return a.position < b.position; });
  std::string bytes;
  for (const kv::EncodedChange& change : found->changes) bytes += change.bytes;
  co_return Changes(std::move(bytes));
}

Task<AnswerOr<PollReader::Gathered>> PollReader::Gather(Request request, uint64_t bytes_max) {
  const Instant give_up_at =
      scheduler_->now().boot +
      std::min(kPollSearchMax, (request.deadline - scheduler_->now().boot) / 2);
  Gathered gathered;
  std::vector<storage::v1::ChangesRead> reads(1);
  MoveTo(kv::ChangePosition::After(request.after), &reads[0]);
  reads[0].set_keys_only(bytes_max == 0);
  reads[0].set_leader_only(true);
  // The checkpoint has passed `after`, so only a search of the rows uses this time.
  reads[0].set_wants_marks(true);
  reads[0].set_wait_us(range::kWaitMax / std::chrono::microseconds(1));
  while (!reads.empty()) {
    storage::v1::ChangesRead read = std::move(reads.back());
    reads.pop_back();
    read.set_bytes_wanted(bytes_max - gathered.bytes + 1);
    auto page = co_await dispatcher_->Ask<storage::v1::ChangesResult>(CallFor(request, read));
    if (!page.ok()) co_return page;
    auto changes = kv::SplitChanges(absl::Cord(std::move(*page->mutable_changes())));
    if (!changes.has_value()) {
      co_return RefusedAnswer(range::Outcome::kDataLoss,
                              "a store sent malformed changes; try again");
    }
    for (kv::EncodedChange& change : *changes) {
      if (change.position.version > request.until) break;
      gathered.bytes += change.bytes.size();
      if (gathered.bytes > bytes_max) co_return std::move(gathered);
      gathered.changes.push_back(std::move(change));
    }
    if (!page->range_end().empty()) {
      // [T-22] The other keys go on from where all of them stood before this answer.
      reads.emplace_back(read).set_start(page->range_end());
      read.set_end(page->range_end());
    }
    if (page->next_version() > request.until) continue;
    if (scheduler_->now().boot >= give_up_at) co_return std::move(gathered);
    MoveTo({page->next_version(), page->next_key()}, &read);
    reads.push_back(std::move(read));
  }
  gathered.complete = true;
  co_return std::move(gathered);
}

RangeCall PollReader::CallFor(const Request& request, const storage::v1::ChangesRead& read) const {
  RangeCall call;
  call.operation = kv::Operation::kChanges;
  call.body = absl::Cord(read.SerializeAsString());
  call.first_key = api::FullKey(request.collection, read.start());
  call.repeatable = true;
  // A range that has lost its leader must not keep a permit from the others for long.
  call.deadline = std::min(request.deadline,
                           scheduler_->now().boot + range::kWaitMax + 2 * options_->attempt_wait);
  return call;
}

}  // namespace rasputin::server
