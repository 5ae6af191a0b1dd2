// See client_lease_ids.h.

#include "server/front/calls/client_lease_ids.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/client_leases/lease_keys.h"

namespace rasputin::server {
namespace {

constexpr Duration kReservationTime = std::chrono::seconds(5);
// A range that is silent for this long ends the count, because new leases may not need it.
constexpr Duration kCountTime = std::chrono::milliseconds(500);
// So many leases take about 260 MB of their leaders' memory.
constexpr uint64_t kLeasesMax = 2'000'000;

}  // namespace

ClientLeaseIds::ClientLeaseIds(MetaClient* meta, CollectionFounder* founder, LeaseRanges* ranges)
    : meta_(meta), founder_(founder), ranges_(ranges) {}

void ClientLeaseIds::Take(const ClockReading& now, MetaClient::IdDone done) {
  if (next_ < end_) return done(now, RangeAnswer(), next_++);
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  deadline_ = now.boot + kReservationTime;
  Advance(now);
}

void ClientLeaseIds::Advance(const ClockReading& now) {
  const auto on_found = [this](const ClockReading& when, const RangeAnswer& answer,
                               const MetaClient::Collection& found) {
    if (Fails(when, answer)) return;
    if (found.ready()) return Count(when, "", 0);
    if (found.id() != 0) return CreateRange(when, found);
    storage::v1::MetaCommand command;
    MetaClient::Collection* wanted = command.mutable_create_collection()->mutable_collection();
    wanted->set_name(kv::kClientLeaseCollection);
    wanted->set_type(type::v1::COLLECTION_TYPE_CLIENT_LEASES);
    AdvanceAfter(when, command);
  };
  ranges_->FindCollection(now, deadline_, on_found);
}

void ClientLeaseIds::CreateRange(const ClockReading& now,
                                 const MetaClient::Collection& collection) {
  founder_->Found(now, collection, deadline_,
                  [=, this](const ClockReading& when, const RangeAnswer& answer) {
                    if (Fails(when, answer)) return;
                    storage::v1::MetaCommand command;
                    command.mutable_collection_ready()->set_collection_id(collection.id());
                    AdvanceAfter(when, command);
                  });
}

void ClientLeaseIds::AdvanceAfter(const ClockReading& now,
                                  const storage::v1::MetaCommand& command) {
  meta_->Command(
      now, command, /*repeatable=*/true, deadline_,
      [this](const ClockReading& when, const RangeAnswer& answer, const storage::v1::MetaResult&) {
        if (answer.response.outcome == range::Outcome::kAlreadyExists || !Fails(when, answer))
          Advance(when);
      });
}

void ClientLeaseIds::Count(const ClockReading& now, const std::string& start, uint64_t so_far) {
  storage::v1::ClientLeaseRead read;
  read.set_kind(storage::v1::ClientLeaseRead::KIND_COUNT);
  const auto on_answer = [=, this](const ClockReading& when, const RangeAnswer&,
                                   const LeaseRanges::Result& result) {
    const uint64_t sum = so_far + result.counted();
    if (!result.resume_key().empty()) return Count(when, result.resume_key(), sum);
    if (sum < kLeasesMax) return Reserve(when);
    RangeAnswer refusal;
    refusal.response.outcome = range::Outcome::kOverloaded;
    refusal.response.retry_after = std::chrono::seconds(1);
    refusal.response.message = absl::StrCat(
        "the cluster has ", sum, " client leases, and its limit is ", kLeasesMax,
        ": revoke unused ones, let keys share a lease, or use expires_after_ms; not executed");
    Fails(when, refusal);
  };
  ranges_->Read(now, ranges_->FullKeyOf(start), read, now.boot + kCountTime, on_answer);
}

void ClientLeaseIds::Reserve(const ClockReading& now) {
  ranges_->Grant(now, {}, deadline_,
                 [this](const ClockReading& when, const RangeAnswer& answer,
                        const LeaseRanges::Result& result) {
                   if (Fails(when, answer)) return;
                   next_ = result.first_id();
                   end_ = next_ + kv::kClientLeaseIdBlock;
                   for (MetaClient::IdDone& done : std::exchange(waiting_, {}))
                     Take(when, std::move(done));
                 });
}

bool ClientLeaseIds::Fails(const ClockReading& now, const RangeAnswer& answer) {
  if (answer.response.outcome == range::Outcome::kOk) return false;
  for (const MetaClient::IdDone& done : std::exchange(waiting_, {})) done(now, answer, 0);
  return true;
}

}  // namespace rasputin::server
