// See log_group_member.h.

#include "client/log_group_member.h"

#include <pthread.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/position_watch.h"
#include "client/internal/processing_timer.h"
#include "client/lease_keeper.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using log::v1::ClaimResponse;
using log::v1::DescribeResponse;

// Returns the records [from, until) of a page that has them all.
log::v1::ReadResponse PartOfPage(const log::v1::ReadResponse& page, uint64_t from, uint64_t until) {
  log::v1::ReadResponse part;
  part.set_partition(page.partition());
  part.set_next_offset(until);
  part.set_end_offset(page.end_offset());
  part.set_history(page.history());
  for (const log::v1::Batch& batch : page.batches()) {
    const uint64_t first = std::max(from, batch.first_offset());
    const uint64_t end = std::min(until, batch.first_offset() + batch.records_size());
    if (first >= end) continue;
    log::v1::Batch* const copy = part.add_batches();
    copy->set_first_offset(first);
    copy->set_version(batch.version());
    copy->set_time_ms(batch.time_ms());
    for (uint64_t offset = first; offset < end; ++offset)
      *copy->add_records() = batch.records(static_cast<int>(offset - batch.first_offset()));
  }
  return part;
}

class GroupMember {
 public:
  GroupMember(Log* log, const LogGroupOptions& options, const LogHandler& handler,
              LeaseKeeper& lease, const WaitOptions& wait)
      : log_(log),
        options_(options),
        handler_(handler),
        lease_(lease),
        wait_{&stop_, wait.until},
        on_cancel_(wait.cancellation, [this] { stop_.Cancel(); }),
        on_loss_(&lease.lost(), [this] { stop_.Cancel(); }) {}

  absl::Status Run() {
    if (options_.isolate_failures) {
      StopIf(Poll());
    } else {
      StopIf(options_.follow ? Follow() : Drain());
    }
    stop_.Cancel();
    for (auto& [partition, worker] : workers_) worker.thread.join();
    StopIf(lease_.status());
    return failure_;
  }

 private:
  struct Worker {
    ClaimResponse claim;
    Cancellation stop;
    std::thread thread;
  };

  void StopIf(const absl::Status& status) {
    if (status.ok()) return;
    stop_.Cancel();
    const std::lock_guard<std::mutex> lock(mutex_);
    failure_.Update(status);
  }

  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(options_.collection);
    request.set_stream(options_.stream);
    request.set_group(options_.group);
    return request;
  }

  absl::StatusOr<ClaimResponse> Claim(uint32_t partition) {
    auto request = NewRequest<log::v1::ClaimRequest>();
    request.set_partition(partition);
    request.set_lease_id(lease_.id());
    return log_->Claim(request);
  }

  absl::Status Release(uint32_t partition, uint64_t claim) {
    auto request = NewRequest<log::v1::ReleaseRequest>();
    request.set_partition(partition);
    request.set_claim(claim);
    return log_->Release(request);
  }

  absl::Status Drain() {
    const auto group = log_->Describe(NewRequest<log::v1::DescribeRequest>());
    if (!group.ok()) return group.status();
    // The group begins with its first claim, also in a stream without records.
    auto partitions = group->partitions();
    if (partitions.empty()) partitions.Add();
    for (const log::v1::Partition& used : partitions) {
      if (wait_.IsOver()) break;
      const absl::StatusOr<ClaimResponse> claim = Claim(used.partition());
      if (!claim.ok()) return claim.status();
      if (!claim->success()) continue;
      absl::Status status = Read(used.partition(), *claim, wait_);
      if (status.ok()) status = Release(used.partition(), claim->claim());
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::Status Follow() {
    auto join = NewRequest<log::v1::JoinRequest>();
    join.set_lease_id(lease_.id());
    absl::Status status = log_->Join(join);
    while (status.ok()) {
      const auto group = log_->Describe(NewRequest<log::v1::DescribeRequest>());
      status = group.ok() ? Balance(*group) : group.status();
      if (status.ok() && !wait_.Pause(options_.balance_period)) break;
    }
    return status;
  }

  absl::Status Poll() {
    auto request = NewRequest<log::v1::PollRequest>();
    request.set_lease_id(lease_.id());
    request.set_skip_trimmed(options_.skip_trimmed);
    request.set_limit(options_.limit);
    std::map<uint32_t, uint64_t> ends;
    while (!wait_.IsOver()) {
      absl::StatusOr<log::v1::PollResponse> response = log_->Poll(request, wait_);
      if (wait_.IsOver()) break;
      if (!response.ok()) return response.status();
      request.set_cursor(response->cursor());
      std::vector<std::thread> threads;
      for (log::v1::Delivery& delivery : *response->mutable_deliveries()) {
        threads.emplace_back([this, &delivery] {
          pthread_setname_np(pthread_self(), "log-member");
          StopIf(DeliverPolled(&delivery));
        });
      }
      for (std::thread& thread : threads) thread.join();
      if (options_.follow || wait_.IsOver()) continue;
      const auto group = log_->Describe(NewRequest<log::v1::DescribeRequest>());
      if (!group.ok() || HasReached(*group, &ends)) return group.status();
    }
    return absl::OkStatus();
  }

  // Returns whether the member has read its partitions to `ends`, which keeps the first end seen.
  bool HasReached(const DescribeResponse& group, std::map<uint32_t, uint64_t>* ends) const {
    std::map<uint32_t, uint64_t> next;
    for (const auto& one : group.positions()) next[one.partition()] = one.next_offset();
    // The group is owed the records from here on, unless it has a position.
    std::map<uint32_t, uint64_t> owed = next;
    for (const auto& one : group.baselines()) owed.emplace(one.partition(), one.offset());
    std::set<uint32_t> unread;
    for (const log::v1::Partition& one : group.partitions()) {
      const uint64_t end = ends->emplace(one.partition(), one.end_offset()).first->second;
      const auto from = owed.find(one.partition());
      // The next poll reports such a loss.
      const bool has_lost =
          !options_.skip_trimmed && from != owed.end() && from->second < one.oldest_offset();
      if (has_lost || std::max(next[one.partition()], one.oldest_offset()) < end)
        unread.insert(one.partition());
    }
    return std::none_of(group.claims().begin(), group.claims().end(), [&](const auto& claim) {
      return claim.lease_id() == lease_.id() && unread.count(claim.partition()) != 0;
    });
  }

  absl::Status DeliverPolled(log::v1::Delivery* polled) {
    const log::v1::Progress& progress = polled->progress();
    log::v1::ReadResponse page;
    page.mutable_batches()->Swap(polled->mutable_batches());
    page.set_partition(progress.partition());
    page.set_next_offset(progress.next_offset());
    page.set_end_offset(progress.next_offset());
    LogDelivery delivery{page, NewRequest<txn::v1::LogPosition>()};
    delivery.position.set_partition(progress.partition());
    delivery.position.set_claim(progress.claim());
    delivery.position.set_expected_offset(progress.expected_offset());
    delivery.position.set_next_offset(progress.next_offset());
    delivery.failures = polled->failures();
    return Deliver(&delivery);
  }

  // The first members take the remainder, so the shares add up to all partitions.
  size_t ShareOf(const DescribeResponse& group) const {
    const auto members = static_cast<uint32_t>(group.members_size());
    uint32_t rank = 0;
    for (const log::v1::Member& member : group.members()) {
      if (member.lease_id() == lease_.id())
        return (group.partition_count() + members - 1 - rank) / members;
      ++rank;
    }
    return 0;
  }

  absl::Status Balance(const DescribeResponse& group) {
    const size_t share = ShareOf(group);
    while (workers_.size() > share) {
      const auto last = workers_.extract(std::prev(workers_.end()));
      last.mapped().stop.Cancel();
      last.mapped().thread.join();
      if (absl::Status status = Release(last.key(), last.mapped().claim.claim()); !status.ok())
        return status;
    }
    std::set<uint32_t> taken;
    for (const log::v1::Claim& claim : group.claims()) taken.insert(claim.partition());
    // With a fixed order, a bad record would end each member before it claims the later partitions.
    const uint64_t first = std::random_device()();
    const uint32_t count = group.partition_count();
    for (uint32_t step = 0; step < count && workers_.size() < share && !wait_.IsOver(); ++step) {
      const auto i = static_cast<uint32_t>((first + step) % count);
      if (taken.count(i) != 0 || workers_.count(i) != 0) continue;
      const absl::StatusOr<ClaimResponse> claim = Claim(i);
      if (!claim.ok()) return claim.status();
      if (!claim->success()) continue;
      Worker* const worker = &workers_[i];
      worker->claim = *claim;
      worker->thread = std::thread([this, i, worker] {
        pthread_setname_np(pthread_self(), "log-member");
        const Cancellation::Hook hook(&stop_, [worker] { worker->stop.Cancel(); });
        StopIf(Read(i, worker->claim, {&worker->stop}));
      });
    }
    return absl::OkStatus();
  }

  absl::Status Read(uint32_t partition, const ClaimResponse& claim, const WaitOptions& wait) {
    log::v1::ReadRequest request;
    request.set_collection(options_.collection);
    request.set_stream(options_.stream);
    request.set_partition(partition);
    request.set_from_group(options_.group);
    request.set_follow(options_.follow);
    request.set_skip_trimmed(options_.skip_trimmed);
    auto position = NewRequest<txn::v1::LogPosition>();
    position.set_partition(partition);
    position.set_claim(claim.claim());
    position.set_expected_offset(claim.next_offset());
    absl::Status status;
    for (bool has_left_some = true;
         status.ok() && std::exchange(has_left_some, false) && !wait.IsOver();) {
      const auto take = [&](const log::v1::ReadResponse& page) {
        if (page.batches().empty()) return true;
        status = DeliverPage(page, wait, &position);
        has_left_some = position.expected_offset() != page.next_offset();
        return status.ok() && !has_left_some;
      };
      const absl::Status read = log_->ReadPartition(request, take, wait);
      if (!wait.IsOver()) status.Update(read);
    }
    return status;
  }

  // A handler that takes only some records gets the rest without another read.
  absl::Status DeliverPage(const log::v1::ReadResponse& page, const WaitOptions& wait,
                           txn::v1::LogPosition* position) {
    const uint64_t first = page.batches(0).first_offset();
    const uint64_t end = page.next_offset();
    for (uint64_t from = first;;) {
      const uint64_t until = options_.limit == 0 ? end : std::min(end, from + options_.limit);
      const bool whole = from == first && until == end;
      const auto part = whole ? log::v1::ReadResponse() : PartOfPage(page, from, until);
      position->set_next_offset(until);
      LogDelivery delivery{whole ? page : part, *position};
      absl::Status status = Deliver(&delivery);
      const uint64_t next = delivery.position.next_offset();
      position->set_expected_offset(next);
      if (!status.ok() || next <= from || next >= end || wait.IsOver()) return status;
      from = next;
    }
  }

  absl::Status RunHandler(LogDelivery* delivery) {
    const auto give_up = [this] {
      StopIf(absl::DeadlineExceededError(
          "a handler has exceeded the processing timeout: join the group anew"));
      lease_.Discard();
    };
    const ProcessingTimer timer(options_.processing_timeout, log_->options().logger,
                                delivery->position.partition(), give_up);
    return handler_(delivery);
  }

  absl::Status Deliver(LogDelivery* delivery) {
    const PositionWatch watch(delivery->position);
    absl::Status status = lease_.status();
    if (status.ok()) status = RunHandler(delivery);
    if (!status.ok() || delivery->committed) return status;
    if (watch.FallsShortOf(delivery->position.next_offset())) {
      return UnmetConditionError(
          "a handler has gone on after a transaction or the commit of its position has failed, so "
          "its records will be delivered again: join the group anew");
    }
    auto request = NewRequest<log::v1::SetPositionRequest>();
    request.set_partition(delivery->position.partition());
    request.set_claim(delivery->position.claim());
    request.set_next_offset(delivery->position.next_offset());
    const auto response = log_->SetPosition(request);
    if (!response.ok() || response->success()) return response.status();
    return UnmetConditionError(absl::StrCat(
        "the claim of partition ", request.partition(),
        " has ended, so its last records will be delivered again: join the group anew"));
  }

  Log* const log_;
  const LogGroupOptions& options_;
  const LogHandler& handler_;
  LeaseKeeper& lease_;
  Cancellation stop_;
  const WaitOptions wait_;
  const Cancellation::Hook on_cancel_;
  const Cancellation::Hook on_loss_;
  std::map<uint32_t, Worker> workers_;  // The key is the partition.
  std::mutex mutex_;
  absl::Status failure_;
};

}  // namespace

absl::Status RunLogGroupMember(Client* client, Log* log, const LogGroupOptions& options,
                               const LogHandler& handler, const WaitOptions& wait) {
  const absl::StatusOr<std::unique_ptr<LeaseKeeper>> lease =
      LeaseKeeper::Grant(client, options.lease_ttl);
  if (!lease.ok()) return lease.status();
  absl::Status status = GroupMember(log, options, handler, **lease, wait).Run();
  (*lease)->Revoke().IgnoreError();  // Otherwise the lease runs out.
  return status;
}

}  // namespace rasputin::client
