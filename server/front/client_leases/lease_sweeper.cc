// See lease_sweeper.h.

#include "server/front/client_leases/lease_sweeper.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <set>
#include <utility>

#include "kv/client_leases/lease_keys.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::server {
namespace {

using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;
using Row = LeaseRanges::Row;
using Rows = LeaseRanges::Rows;
using Verdict = LeaseRanges::Verdict;

// A range that takes longer is left to the next try, so that it does not hold up other leases.
constexpr Duration kStepTime = std::chrono::seconds(3);

ClientLeaseEnd CommandOf(ClientLeaseEnd::Step step) {
  ClientLeaseEnd command;
  command.set_step(step);
  return command;
}

}  // namespace

struct LeaseSweeper::Walk {
  struct Stretch {
    Ids leases;
    std::string start;
  };

  // Queues what is left of a stretch after one page. If a single lease has filled the page, it
  // takes turns with the others from now on.
  void Resume(const Ids& leases, const std::string& start) {
    const auto open = std::find_if(leases.begin(), leases.end(),
                                   [&](uint64_t id) { return kv::ClientLeaseKey(id + 1) > start; });
    if (start.empty() || open == leases.end()) return;
    const auto beyond = open == leases.begin() ? open + 1 : leases.end();
    if (beyond != leases.end()) stretches.push_back({Ids(beyond, leases.end()), ""});
    stretches.push_back({Ids(open, beyond), start});
  }
  void NoteFailures(const Rows& rows) {
    for (const Row& row : rows) {
      if (!row.IsSettled()) unfinished.insert(row.lease_id);
    }
  }

  bool prunes = false;
  Ids all;
  std::deque<Stretch> stretches;
  std::set<uint64_t> unfinished;
  uint64_t keys_kept = 0;
  std::function<void(const ClockReading& now, bool complete)> done;
};

LeaseSweeper::LeaseSweeper(LeaseRanges* ranges, FrontCounters* counters)
    : ranges_(ranges), counters_(counters) {}

void LeaseSweeper::End(const ClockReading& now,
                       const storage::v1::ClientLeaseLeadership& leadership, const Ids& leases,
                       std::function<void(const ClockReading& now, const Ids& ended)> done) {
  ClientLeaseEnd command = CommandOf(ClientLeaseEnd::STEP_END_LEASES);
  *command.mutable_leadership() = leadership;
  Rows rows;
  for (const uint64_t id : leases) rows.push_back({ranges_->FullKeyOf(kv::ClientLeaseKey(id)), id});
  ranges_->Change(
      now, std::move(command), std::move(rows), now.boot + kStepTime,
      [done = std::move(done)](const ClockReading& when, const RangeAnswer&, const Rows& judged) {
        Ids ended;
        for (const Row& row : judged) {
          if (row.verdict == Verdict::kMatched) ended.push_back(row.lease_id);
        }
        done(when, ended);
      });
}

void LeaseSweeper::Sweep(const ClockReading& now, Ids leases,
                         std::function<void(const ClockReading& now, bool complete)> done) {
  std::sort(leases.begin(), leases.end());
  const auto walk = std::make_shared<Walk>();
  walk->all = std::move(leases);
  walk->stretches.push_back({walk->all, ""});
  walk->done = std::move(done);
  NextPage(now, walk);
}

void LeaseSweeper::Prune(const ClockReading& now, uint64_t lease_id,
                         std::function<void(const ClockReading& now, bool complete)> done) {
  const auto walk = std::make_shared<Walk>();
  walk->prunes = true;
  walk->all = {lease_id};
  walk->stretches.push_back({walk->all, ""});
  walk->done = std::move(done);
  NextPage(now, walk);
}

void LeaseSweeper::ReadPage(const ClockReading& now, const Ids& leases, const std::string& start,
                            Instant deadline, PageDone done) {
  ClientLeaseRead read;
  read.set_kind(ClientLeaseRead::KIND_LIST_ATTACHMENTS);
  read.mutable_lease_ids()->Add(leases.begin(), leases.end());
  read.set_start(std::max(start, kv::ClientLeaseKey(leases.front())));
  auto on_page = [done = std::move(done)](const ClockReading& when, const RangeAnswer& answer,
                                          const LeaseRanges::Result& page) {
    Rows keys;
    for (const storage::v1::ClientLeaseRow& row : page.attachments()) {
      keys.push_back({std::string(kv::AttachedKeyOf(row.key())), row.lease_id(), row.version()});
    }
    done(when, answer, std::move(keys), page.resume_key());
  };
  ranges_->Read(now, ranges_->FullKeyOf(read.start()), read, deadline, std::move(on_page));
}

void LeaseSweeper::NextPage(const ClockReading& now, const std::shared_ptr<Walk>& walk) {
  if (walk->stretches.empty()) return Finish(now, walk);
  const Walk::Stretch stretch = std::move(walk->stretches.front());
  walk->stretches.pop_front();
  ReadPage(now, stretch.leases, stretch.start, now.boot + kStepTime,
           [=, this](const ClockReading& when, const RangeAnswer& answer, Rows keys,
                     const std::string& resume_key) {
             if (answer.response.outcome != range::Outcome::kOk) {
               walk->unfinished.insert(stretch.leases.begin(), stretch.leases.end());
             }
             walk->Resume(stretch.leases, resume_key);
             VisitKeys(when, walk, std::move(keys));
           });
}

void LeaseSweeper::VisitKeys(const ClockReading& now, const std::shared_ptr<Walk>& walk,
                             Rows keys) {
  const auto next = [=, this](const ClockReading& when, const RangeAnswer&, const Rows& judged) {
    RemoveAttachments(when, walk, judged);
  };
  if (walk->prunes) return ranges_->CheckKeys(now, std::move(keys), now.boot + kStepTime, next);
  ranges_->Change(now, CommandOf(ClientLeaseEnd::STEP_DELETE_KEYS), std::move(keys),
                  now.boot + kStepTime, next);
}

void LeaseSweeper::RemoveAttachments(const ClockReading& now, const std::shared_ptr<Walk>& walk,
                                     const Rows& keys) {
  walk->NoteFailures(keys);
  Rows attachments;
  for (const Row& key : keys) {
    if (!key.IsSettled() || (walk->prunes && key.verdict == Verdict::kMatched)) {
      ++walk->keys_kept;
      continue;
    }
    if (key.verdict == Verdict::kMatched) ++counters_->client_lease_keys_deleted;
    // While the lease lives, the key may have been attached again since it was checked.
    const uint64_t version = walk->prunes ? key.version : 0;
    attachments.push_back(
        {ranges_->FullKeyOf(kv::AttachmentKey(key.lease_id, key.full_key)), key.lease_id, version});
  }
  ranges_->Change(now, CommandOf(ClientLeaseEnd::STEP_REMOVE_ROWS), std::move(attachments),
                  now.boot + kStepTime,
                  [=, this](const ClockReading& when, const RangeAnswer&, const Rows& judged) {
                    walk->NoteFailures(judged);
                    NextPage(when, walk);
                  });
}

void LeaseSweeper::Finish(const ClockReading& now, const std::shared_ptr<Walk>& walk) {
  if (walk->prunes) {
    ClientLeaseRead report =
        LeaseRanges::ReadFor(nullptr, ClientLeaseRead::KIND_DESCRIBE, walk->all.front());
    report.set_attachments_kept(walk->keys_kept);
    return ranges_->Ask(
        now, report, now.boot + kStepTime,
        [walk](const ClockReading& when, const RangeAnswer&, const LeaseRanges::Result&) {
          walk->done(when, walk->unfinished.empty());
        });
  }
  Rows rows;
  for (const uint64_t id : walk->all) {
    if (walk->unfinished.count(id) == 0)
      rows.push_back({ranges_->FullKeyOf(kv::ClientLeaseKey(id)), id});
  }
  ranges_->Change(now, CommandOf(ClientLeaseEnd::STEP_REMOVE_ROWS), std::move(rows),
                  now.boot + kStepTime,
                  [walk](const ClockReading& when, const RangeAnswer&, const Rows&) {
                    walk->done(when, walk->unfinished.empty());
                  });
}

}  // namespace rasputin::server
