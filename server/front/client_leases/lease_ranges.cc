// See lease_ranges.h.

#include "server/front/client_leases/lease_ranges.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "absl/strings/cord.h"
#include "client/route/full_key.h"
#include "kv/client_leases/lease_keys.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;

// Most locks are gone after a few milliseconds. A check gives up on those that stay.
constexpr Duration kLockPause = std::chrono::milliseconds(3);
constexpr Duration kLockPatience = std::chrono::milliseconds(250);
constexpr Duration kEndPause = std::chrono::milliseconds(20);

RangeCall CallOf(kv::Operation operation, std::string full_key, std::string body,
                 Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.first_key = std::move(full_key);
  call.body = absl::Cord(std::move(body));
  call.mutates = kv::IsWrite(operation);
  call.repeatable = operation != kv::Operation::kClientLeaseGrant;
  call.deadline = deadline;
  return call;
}

}  // namespace

struct LeaseRanges::RowJob {
  bool OnlyReads() const { return command.step() == ClientLeaseEnd::STEP_UNSPECIFIED; }

  ClientLeaseEnd command;
  Rows rows;
  size_t open = 0;  // So many rows have no final verdict.
  Instant deadline;
  Instant patience_ends;
  RangeAnswer failure;
  RowsDone done;
};

LeaseRanges::LeaseRanges(MetaClient* meta, Dispatcher* dispatcher, const client::Router* router)
    : meta_(meta), dispatcher_(dispatcher), router_(router) {}

void LeaseRanges::FindCollection(const ClockReading& now, Instant deadline,
                                 MetaClient::CollectionDone done) {
  if (!collection_.ready()) {
    const MetaClient::Collection* cached = router_->FindCollection(kv::kClientLeaseCollection);
    if (cached != nullptr) collection_ = *cached;
  }
  if (collection_.ready()) return done(now, RangeAnswer(), collection_);
  // A shared read may have begun before the first grant, and would deny that its lease exists.
  storage::v1::MetaQuery query;
  query.set_collection_name(kv::kClientLeaseCollection);
  meta_->Query(now, query, deadline,
               [this, done = std::move(done)](const ClockReading& when, RangeAnswer answer,
                                              const storage::v1::MetaQueryResult& result) {
                 if (result.collections_size() > 0 && !collection_.ready())
                   collection_ = result.collections(0);
                 done(when, std::move(answer), collection_);
               });
}

std::string LeaseRanges::FullKeyOf(const std::string& key) const {
  return client::FullKey(collection_.id(), key);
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

void LeaseRanges::Ask(const ClockReading& now, const ClientLeaseRead& read, Instant deadline,
                      Done done) {
  if (!collection_.ready()) {
    return FindCollection(now, deadline,
                          [=, this](const ClockReading& when, RangeAnswer answer,
                                    const MetaClient::Collection& found) {
                            if (found.ready()) return Ask(when, read, deadline, done);
                            Result absent;
                            absent.set_state(Result::STATE_ABSENT);
                            done(when, std::move(answer), absent);
                          });
  }
  const auto on_answer = [=, this](const ClockReading& when, RangeAnswer answer, Result result) {
    if (result.state() == Result::STATE_RUN_OUT && read.kind() != ClientLeaseRead::KIND_REVOKE) {
      if (when.boot + kEndPause < deadline) {
        return dispatcher_->After(when, kEndPause, [=, this](const ClockReading& later) {
          Ask(later, read, deadline, done);
        });
      }
      answer.response.outcome = Outcome::kDeadlineExceeded;
      answer.response.message =
          "the client lease has run out, but its end is not committed yet: do not rely on it, and "
          "try again";
    }
    done(when, std::move(answer), std::move(result));
  };
  Read(now, FullKeyOf(kv::ClientLeaseKey(read.lease_ids(0))), read, deadline, on_answer);
}

void LeaseRanges::Read(const ClockReading& now, std::string full_key, const ClientLeaseRead& read,
                       Instant deadline, Done done) {
  Send(now,
       CallOf(kv::Operation::kClientLeaseRead, std::move(full_key), read.SerializeAsString(),
              deadline),
       std::move(done));
}

void LeaseRanges::Grant(const ClockReading& now, const storage::v1::ClientLeaseGrant& grant,
                        Instant deadline, Done done) {
  Send(now,
       CallOf(kv::Operation::kClientLeaseGrant, FullKeyOf(kv::ClientLeaseKey(grant.lease_id())),
              grant.SerializeAsString(), deadline),
       std::move(done));
}

void LeaseRanges::Send(const ClockReading& now, RangeCall call, Done done) {
  auto decode = [done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
    Result result;
    range::Response& response = answer.response;
    if (response.outcome == Outcome::kOk && !result.ParseFromString(std::string(response.body))) {
      result.Clear();
      response.outcome = Outcome::kDataLoss;
      response.message = "the answer about client leases does not parse";
    }
    done(when, std::move(answer), std::move(result));
  };
  dispatcher_->Send(now, std::move(call), std::move(decode));
}

void LeaseRanges::CheckKeys(const ClockReading& now, Rows keys, Instant deadline, RowsDone done) {
  Change(now, ClientLeaseEnd(), std::move(keys), deadline, std::move(done));
}

void LeaseRanges::Change(const ClockReading& now, ClientLeaseEnd command, Rows rows,
                         Instant deadline, RowsDone done) {
  if (rows.empty()) return done(now, RangeAnswer(), {});
  Places places(rows.size());
  std::iota(places.begin(), places.end(), 0);
  std::stable_sort(places.begin(), places.end(),
                   [&](size_t a, size_t b) { return rows[a].full_key < rows[b].full_key; });
  const auto job = std::make_shared<RowJob>();
  job->command = std::move(command);
  job->rows = std::move(rows);
  job->open = places.size();
  job->deadline = deadline;
  job->patience_ends = std::min(deadline, now.boot + kLockPatience);
  job->done = std::move(done);
  Divide(now, job, places);
}

// Where the route is unknown, the dispatcher looks it up and asks for another division.
void LeaseRanges::Divide(const ClockReading& now, const std::shared_ptr<RowJob>& job,
                         const Places& places) {
  for (auto first = places.begin(); first != places.end();) {
    const std::string& key = job->rows[*first].full_key;
    std::string end = client::KeyPrefix(client::CollectionOf(key) + 1);
    const range::RangeDescriptor* range = router_->Locate(key);
    if (range != nullptr && !range->end_key().empty()) end = std::min(end, range->end_key());
    const auto beyond = std::find_if(
        first + 1, places.end(), [&](size_t place) { return job->rows[place].full_key >= end; });
    SendPart(now, job, Places(first, beyond));
    first = beyond;
  }
}

void LeaseRanges::SendPart(const ClockReading& now, const std::shared_ptr<RowJob>& job,
                           const Places& part) {
  ClientLeaseEnd command = job->command;
  ClientLeaseRead read;
  read.set_kind(ClientLeaseRead::KIND_CHECK_KEYS);
  const bool reads = job->OnlyReads();
  for (const size_t place : part) {
    const Row& row = job->rows[place];
    storage::v1::ClientLeaseRow* sent = reads ? read.add_rows() : command.add_rows();
    sent->set_key(std::string(client::UserKeyOf(row.full_key)));
    sent->set_lease_id(row.lease_id);
    sent->set_version(row.version);
  }
  RangeCall call =
      CallOf(reads ? kv::Operation::kClientLeaseRead : kv::Operation::kClientLeaseEnd,
             job->rows[part.front()].full_key,
             reads ? read.SerializeAsString() : command.SerializeAsString(), job->deadline);
  call.last_key = job->rows[part.back()].full_key;
  Send(now, std::move(call),
       [=, this](const ClockReading& when, RangeAnswer answer, const Result& result) {
         if (answer.must_split) return Divide(when, job, part);
         OnPart(when, job, part, std::move(answer), result);
       });
}

void LeaseRanges::OnPart(const ClockReading& now, const std::shared_ptr<RowJob>& job,
                         const Places& part, RangeAnswer answer, const Result& result) {
  // kNotFound says that the collection was dropped, and its keys with it.
  const bool failed =
      answer.response.outcome != Outcome::kOk && answer.response.outcome != Outcome::kNotFound;
  if (failed) job->failure = std::move(answer);
  for (const size_t place : part)
    job->rows[place].verdict = failed ? Verdict::kFailed : Verdict::kUnmatched;
  for (const uint32_t position : result.matched())
    job->rows[part.at(position)].verdict = Verdict::kMatched;
  Places again;
  for (const uint32_t position : result.locked()) {
    job->rows[part.at(position)].verdict = Verdict::kLocked;
    again.push_back(part[position]);
  }
  job->open -= part.size() - again.size();
  if (again.size() < part.size()) {
    // The range may only have put these off because their values are large.
    Divide(now, job, again);
  } else if (!job->OnlyReads()) {
    // Alone, a row waits at its leader. Overlapping read locks could otherwise keep it for ever.
    for (const size_t place : again) SendPart(now, job, {place});
  } else if (now.boot + kLockPause < job->patience_ends) {
    dispatcher_->After(now, kLockPause,
                       [=, this](const ClockReading& when) { Divide(when, job, again); });
  } else {
    job->open -= again.size();
  }
  if (job->open == 0) job->done(now, job->failure, std::move(job->rows));
}

}  // namespace rasputin::server
