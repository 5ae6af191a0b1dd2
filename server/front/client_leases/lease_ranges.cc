// See lease_ranges.h.

#include "server/front/client_leases/lease_ranges.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "absl/strings/cord.h"
#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;

// Most locks are gone after a few milliseconds. A check gives up on those that stay.
constexpr Duration kLockPause = std::chrono::milliseconds(3);
constexpr Duration kLockPatience = std::chrono::milliseconds(250);
constexpr Duration kEndPause = std::chrono::milliseconds(20);

RangeCall LeaseRangeCall(kv::Operation operation, std::string full_key,
                         const google::protobuf::MessageLite& body, Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.first_key = std::move(full_key);
  call.body = absl::Cord(body.SerializeAsString());
  call.mutates = kv::IsWrite(operation);
  call.repeatable = operation != kv::Operation::kClientLeaseGrant;
  call.deadline = deadline;
  return call;
}

}  // namespace

struct LeaseRanges::RowJob {
  explicit RowJob(Scheduler* scheduler) : parts(scheduler) {}

  bool OnlyReads() const { return command.step() == ClientLeaseEnd::STEP_UNSPECIFIED; }

  RangeCall CallFor(const Places& part) const {
    ClientLeaseEnd change = command;
    ClientLeaseRead check;
    check.set_kind(ClientLeaseRead::KIND_CHECK_KEYS);
    for (const size_t place : part) {
      storage::v1::ClientLeaseRow* sent = OnlyReads() ? check.add_rows() : change.add_rows();
      sent->set_key(std::string(api::UserKeyOf(rows[place].full_key)));
      sent->set_lease_id(rows[place].lease_id);
      sent->set_version(rows[place].version);
    }
    const std::string& first = rows[part.front()].full_key;
    RangeCall call = OnlyReads()
                         ? LeaseRangeCall(kv::Operation::kClientLeaseRead, first, check, deadline)
                         : LeaseRangeCall(kv::Operation::kClientLeaseEnd, first, change, deadline);
    call.last_key = rows[part.back()].full_key;
    return call;
  }

  // Gives each row of the part its verdict. Returns those that were locked.
  Places Judge(const Places& part, const AnswerOr<Result>& result) {
    // kNotFound says that the collection was dropped, and its keys with it.
    const bool failed = !result.ok() && result.outcome() != Outcome::kNotFound;
    if (failed) failure = result;
    for (const size_t place : part)
      rows[place].verdict = failed ? Verdict::kFailed : Verdict::kUnmatched;
    for (const uint32_t position : result->matched())
      rows[part.at(position)].verdict = Verdict::kMatched;
    Places locked;
    for (const uint32_t position : result->locked()) {
      rows[part.at(position)].verdict = Verdict::kLocked;
      locked.push_back(part[position]);
    }
    return locked;
  }

  ClientLeaseEnd command;
  Rows rows;
  Instant deadline;
  Instant patience_ends;
  RangeAnswer failure;
  TaskGroup parts;
};

Task<AnswerOr<type::v1::Collection>> LeaseRanges::FindCollection(Instant deadline) {
  if (!collection_.ready()) {
    const type::v1::Collection* cached = router_->FindCollection(kv::kClientLeaseCollection);
    if (cached != nullptr) collection_ = *cached;
  }
  if (collection_.ready()) co_return collection_;
  // A shared read may have begun before the first grant, and would deny that its lease exists.
  storage::v1::MetaQuery query;
  query.set_collection_name(kv::kClientLeaseCollection);
  const auto result = co_await meta_->Query(std::move(query), deadline);
  if (result->collections_size() > 0 && !collection_.ready()) collection_ = result->collections(0);
  co_return AnswerOr<type::v1::Collection>(result, collection_);
}

std::string LeaseRanges::FullKeyOf(const std::string& key) const {
  return api::FullKey(collection_.id(), key);
}

ClientLeaseRead LeaseRanges::ReadFor(const Caller* caller, ClientLeaseRead::Kind kind,
                                     uint64_t lease_id) {
  ClientLeaseRead read;
  read.set_kind(kind);
  read.add_lease_ids(lease_id);
  read.set_any_user(caller == nullptr || caller->operates);
  if (caller != nullptr) read.set_user(caller->user);
  return read;
}

Task<AnswerOr<LeaseRanges::Result>> LeaseRanges::Ask(ClientLeaseRead read, Instant deadline) {
  if (!collection_.ready()) {
    const auto found = co_await FindCollection(deadline);
    if (!found->ready()) {
      AnswerOr<Result> absent(found);
      absent->set_state(Result::STATE_ABSENT);
      co_return absent;
    }
  }
  const std::string full_key = FullKeyOf(kv::ClientLeaseKey(read.lease_ids(0)));
  while (true) {
    AnswerOr<Result> lease = co_await Read(full_key, read, deadline);
    if (lease->state() != Result::STATE_RUN_OUT || read.kind() == ClientLeaseRead::KIND_REVOKE)
      co_return lease;
    if (now().boot + kEndPause >= deadline) {
      lease.response.outcome = Outcome::kDeadlineExceeded;
      lease.response.message =
          "the client lease has run out, but its end is not committed yet: do not rely on it, and "
          "try again";
      co_return lease;
    }
    co_await Sleep(kEndPause);
  }
}

Task<std::vector<AnswerOr<LeaseRanges::Result>>> LeaseRanges::AskAll(
    std::vector<ClientLeaseRead> reads, Instant deadline) {
  std::vector<Task<AnswerOr<Result>>> questions;
  questions.reserve(reads.size());
  for (ClientLeaseRead& read : reads) questions.push_back(Ask(std::move(read), deadline));
  return WhenAll(scheduler_, std::move(questions));
}

Task<AnswerOr<LeaseRanges::Result>> LeaseRanges::Read(std::string full_key, ClientLeaseRead read,
                                                      Instant deadline) {
  return dispatcher_->Ask<Result>(
      LeaseRangeCall(kv::Operation::kClientLeaseRead, std::move(full_key), read, deadline));
}

Task<AnswerOr<LeaseRanges::Result>> LeaseRanges::Grant(storage::v1::ClientLeaseGrant grant,
                                                       Instant deadline) {
  return dispatcher_->Ask<Result>(LeaseRangeCall(kv::Operation::kClientLeaseGrant,
                                                 FullKeyOf(kv::ClientLeaseKey(grant.lease_id())),
                                                 grant, deadline));
}

Task<AnswerOr<LeaseRanges::Rows>> LeaseRanges::CheckKeys(Rows keys, Instant deadline) {
  return Change(ClientLeaseEnd(), std::move(keys), deadline);
}

Task<AnswerOr<LeaseRanges::Rows>> LeaseRanges::Change(ClientLeaseEnd command, Rows rows,
                                                      Instant deadline) {
  Places places(rows.size());
  std::iota(places.begin(), places.end(), 0);
  std::stable_sort(places.begin(), places.end(),
                   [&](size_t a, size_t b) { return rows[a].full_key < rows[b].full_key; });
  RowJob job(scheduler_);
  job.command = std::move(command);
  job.rows = std::move(rows);
  job.deadline = deadline;
  job.patience_ends = std::min(deadline, now().boot + kLockPatience);
  Divide(&job, places);
  co_await job.parts.Join();
  co_return AnswerOr<Rows>(std::move(job.failure), std::move(job.rows));
}

// Where the route is unknown, the dispatcher looks it up and asks for another division.
void LeaseRanges::Divide(RowJob* job, const Places& places) {
  for (auto first = places.begin(); first != places.end();) {
    const std::string& key = job->rows[*first].full_key;
    std::string end = api::KeyPrefix(api::CollectionOf(key) + 1);
    const range::RangeDescriptor* range = router_->Locate(key);
    if (range != nullptr && !range->end_key().empty()) end = std::min(end, range->end_key());
    const auto beyond = std::find_if(
        first + 1, places.end(), [&](size_t place) { return job->rows[place].full_key >= end; });
    job->parts.Spawn(SendPart(job, Places(first, beyond)));
    first = beyond;
  }
}

Task<> LeaseRanges::SendPart(RowJob* job, Places part) {
  const AnswerOr<Result> result = co_await dispatcher_->Ask<Result>(job->CallFor(part));
  if (result.must_split) co_return Divide(job, part);
  const Places locked = job->Judge(part, result);
  if (locked.size() < part.size()) {
    // The range may only have put these off because their values are large.
    Divide(job, locked);
  } else if (!job->OnlyReads()) {
    // Alone, a row waits at its leader. Overlapping read locks could otherwise keep it for ever.
    for (const size_t place : locked) job->parts.Spawn(SendPart(job, {place}));
  } else if (now().boot + kLockPause < job->patience_ends) {
    co_await Sleep(kLockPause);
    Divide(job, locked);
  }
}

}  // namespace rasputin::server
