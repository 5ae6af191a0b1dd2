// See lease_sweeper.h.

#include "server/front/client_leases/lease_sweeper.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "kv/client_leases/lease_keys.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;
using Row = LeaseRanges::Row;
using Rows = LeaseRanges::Rows;
using Verdict = LeaseRanges::Verdict;

// A range that takes longer is left to the next try, so that it does not hold up other leases.
constexpr Duration kStepTime = std::chrono::seconds(3);

// These leases have attachments from the key `start` on that are not visited yet.
struct Stretch {
  LeaseSweeper::Ids leases;
  std::string start;
};

// Queues what is left of a stretch after one page. If a single lease has filled the page, it takes
// turns with the others from now on.
void QueueRest(const LeaseSweeper::Ids& leases, const std::string& start,
               std::deque<Stretch>* stretches) {
  const auto open = std::find_if(leases.begin(), leases.end(),
                                 [&](uint64_t id) { return kv::ClientLeaseKey(id + 1) > start; });
  if (start.empty() || open == leases.end()) return;
  const auto beyond = open == leases.begin() ? open + 1 : leases.end();
  if (beyond != leases.end()) stretches->push_back({LeaseSweeper::Ids(beyond, leases.end()), ""});
  stretches->push_back({LeaseSweeper::Ids(open, beyond), start});
}

}  // namespace

Task<LeaseSweeper::Ids> LeaseSweeper::End(storage::v1::ClientLeaseLeadership leadership,
                                          Ids leases) {
  ClientLeaseEnd command;
  command.set_step(ClientLeaseEnd::STEP_END_LEASES);
  *command.mutable_leadership() = std::move(leadership);
  const AnswerOr<Rows> rows =
      co_await ranges_->Change(std::move(command), RowsOf(leases), now().boot + kStepTime);
  Ids ended;
  for (const Row& row : *rows) {
    if (row.verdict == Verdict::kMatched) ended.push_back(row.lease_id);
  }
  co_return ended;
}

Task<bool> LeaseSweeper::Sweep(Ids leases) {
  return Shield(&tasks_, RemoveKeysAndRows(std::move(leases)));
}

Task<bool> LeaseSweeper::RemoveKeysAndRows(Ids leases) {
  std::sort(leases.begin(), leases.end());
  Walk walk;
  co_await VisitPages(&walk, leases);
  std::erase_if(leases, [&](uint64_t id) { return walk.unfinished.contains(id); });
  co_await TakeStep(ClientLeaseEnd::STEP_REMOVE_ROWS, RowsOf(leases));
  co_return walk.unfinished.empty();
}

Task<> LeaseSweeper::Prune(uint64_t lease_id) {
  const Ids leases = {lease_id};
  Walk walk;
  walk.prunes = true;
  co_await VisitPages(&walk, leases);
  ClientLeaseRead report = LeaseRanges::ReadFor(nullptr, ClientLeaseRead::KIND_DESCRIBE, lease_id);
  report.set_attachments_kept(walk.keys_kept);
  co_await ranges_->Ask(std::move(report), now().boot + kStepTime);
}

Task<AnswerOr<LeaseSweeper::Page>> LeaseSweeper::ReadPage(Ids leases, std::string start,
                                                          Instant deadline) {
  ClientLeaseRead read;
  read.set_kind(ClientLeaseRead::KIND_LIST_ATTACHMENTS);
  read.mutable_lease_ids()->Add(leases.begin(), leases.end());
  read.set_start(std::max(start, kv::ClientLeaseKey(leases.front())));
  const auto result = co_await ranges_->Read(ranges_->FullKeyOf(read.start()), read, deadline);
  if (!result.ok()) co_return result;
  Page page;
  for (const storage::v1::ClientLeaseRow& row : result->attachments()) {
    page.keys.push_back({std::string(kv::AttachedKeyOf(row.key())), row.lease_id(), row.version()});
  }
  page.resume_key = result->resume_key();
  co_return page;
}

Task<> LeaseSweeper::VisitPages(Walk* walk, Ids leases) {
  std::deque<Stretch> stretches;
  stretches.push_back({std::move(leases), ""});
  while (!stretches.empty()) {
    const Stretch stretch = std::move(stretches.front());
    stretches.pop_front();
    AnswerOr<Page> page = co_await ReadPage(stretch.leases, stretch.start, now().boot + kStepTime);
    if (!page.ok()) walk->unfinished.insert(stretch.leases.begin(), stretch.leases.end());
    QueueRest(stretch.leases, page->resume_key, &stretches);
    co_await VisitKeys(walk, std::move(page->keys));
  }
}

Task<> LeaseSweeper::VisitKeys(Walk* walk, Rows keys) {
  const auto visit = walk->prunes ? ranges_->CheckKeys(std::move(keys), now().boot + kStepTime)
                                  : TakeStep(ClientLeaseEnd::STEP_DELETE_KEYS, std::move(keys));
  const AnswerOr<Rows> visited = co_await visit;
  walk->NoteFailures(*visited);
  Rows attachments;
  for (const Row& key : *visited) {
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
  const auto removed = co_await TakeStep(ClientLeaseEnd::STEP_REMOVE_ROWS, std::move(attachments));
  walk->NoteFailures(*removed);
}

void LeaseSweeper::Walk::NoteFailures(const Rows& rows) {
  for (const Row& row : rows) {
    if (!row.IsSettled()) unfinished.insert(row.lease_id);
  }
}

Task<AnswerOr<Rows>> LeaseSweeper::TakeStep(ClientLeaseEnd::Step step, Rows rows) {
  ClientLeaseEnd command;
  command.set_step(step);
  return ranges_->Change(std::move(command), std::move(rows), now().boot + kStepTime);
}

Rows LeaseSweeper::RowsOf(const Ids& leases) const {
  Rows rows;
  for (const uint64_t id : leases) rows.push_back({ranges_->FullKeyOf(kv::ClientLeaseKey(id)), id});
  return rows;
}

}  // namespace rasputin::server
