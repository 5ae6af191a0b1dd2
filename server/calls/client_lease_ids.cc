// See client_lease_ids.h.

#include "server/calls/client_lease_ids.h"

#include <chrono>
#include <utility>

#include "client/route/full_key.h"
#include "kv/client_leases/lease_keys.h"

namespace rasputin::server {
namespace {

constexpr Duration kReservationTime = std::chrono::seconds(5);

}  // namespace

ClientLeaseIds::ClientLeaseIds(MetaClient* meta, RangeSplitter* splitter, LeaseRanges* ranges)
    : meta_(meta), splitter_(splitter), ranges_(ranges) {}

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
    if (found.ready()) return Reserve(when);
    if (found.id() != 0) return CreateRange(when, found.id());
    storage::v1::MetaCommand command;
    MetaClient::Collection* wanted = command.mutable_create_collection()->mutable_collection();
    wanted->set_name(kv::kClientLeaseCollection);
    wanted->set_type(type::v1::COLLECTION_TYPE_CLIENT_LEASES);
    AdvanceAfter(when, command);
  };
  ranges_->FindCollection(now, deadline_, on_found);
}

void ClientLeaseIds::CreateRange(const ClockReading& now, uint64_t collection_id) {
  splitter_->Split(now, client::KeyPrefix(collection_id), collection_id, deadline_,
                   [=](const ClockReading& when, const RangeAnswer& answer, const SplitRanges&) {
                     if (Fails(when, answer)) return;
                     storage::v1::MetaCommand command;
                     command.mutable_collection_ready()->set_collection_id(collection_id);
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
