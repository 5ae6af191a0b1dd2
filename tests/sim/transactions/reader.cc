// See reader.h.

#include "tests/sim/transactions/reader.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::transactions {
namespace {

bool PageCovers(const absl::Cord& page, const Span& span) {
  const kv::v1::KeySpan covered = Parse<kv::v1::ScanResponse>(page).covered();
  return covered.start() == span.start && covered.end() == span.end;
}

}  // namespace

int64_t BalanceOf(const Fact& fact) { return std::stoll(fact.value.value_or("0")); }

Op* Reader::Begin(const std::string& kind, Moment moment) {
  const bool old = moment.at != 0 || moment.staleness != 0;
  Op* op = stage_->Begin(kind + (moment.at != 0    ? " at a version"
                                 : old             ? " with staleness"
                                 : moment.snapshot ? " of a snapshot"
                                                   : ""));
  if (!old && !moment.snapshot) return op;
  op->reads = Op::Reads::kAt;
  op->order = old ? Op::Order::kNone : Op::Order::kFresh;
  op->oldest -= moment.at != 0 ? op->oldest : std::min(op->oldest, VersionsIn(moment.staleness));
  return op;
}

void Reader::Get(const std::string& key, Moment moment, Done done) {
  kv::v1::GetRequest request;
  request.set_collection(stage_->collection);
  request.set_key(key);
  request.set_at(moment.at);
  request.set_staleness_max_ms(moment.staleness / kMillisecond);
  Op* op = Begin("get", moment);
  if (op->order == Op::Order::kStrict && stage_->random.Chance(0.1))
    request.set_consistency(type::v1::CONSISTENCY_READ_INDEX);
  stage_->Call(Rpc::kKvGet, request,
               [this, key, moment, op, done = std::move(done)](const Reply& reply) {
                 promises_->Check(reply, Span::Of(key), moment.at, op->start);
                 if (!reply.ok()) return done({}, 0);
                 const auto response = Parse<kv::v1::GetResponse>(reply.body);
                 op->version = moment.at != 0 ? moment.at : response.read_version();
                 op->facts = {FactOf(key, response.found(), response)};
                 stage_->Complete(op);
                 done(op->facts, op->version);
               });
}

void Reader::Scan(const Span& span, Moment moment, Done done) {
  kv::v1::ScanRequest request;
  request.set_collection(stage_->collection);
  request.set_start(span.start);
  request.set_end(span.end);
  request.set_at(moment.at);
  request.set_staleness_max_ms(moment.staleness / kMillisecond);
  request.set_snapshot(moment.snapshot);
  request.set_each_page(moment.each_page);
  if (stage_->random.Chance(0.2)) request.set_page_rows_max(2);
  const bool reverse = stage_->journal.ops.size() % 3 == 0;
  request.set_reverse(reverse);
  const Op* op = Begin(reverse ? "reverse page" : "page", moment);
  stage_->Call(Rpc::kKvScan, request,
               [this, span, moment, reverse, op, done = std::move(done)](const Reply& reply) {
                 OnScan(*op, span, moment, reverse, reply, done);
               });
}

// Each page is an operation of its own. At one version, the gaps between pages count as read too.
void Reader::OnScan(const Op& asked, const Span& span, Moment moment, bool reverse,
                    const Reply& reply, const Done& done) {
  // [T-98] A plain scan is strictly serializable if one response covers it, and else a snapshot.
  const bool plain =
      moment.at == 0 && moment.staleness == 0 && !moment.snapshot && !moment.each_page;
  const bool took_snapshot = plain && !reply.pages.empty() && !PageCovers(reply.pages[0], span);
  const bool one_state = moment.at != 0 || moment.snapshot || took_snapshot;
  promises_->Check(reply, span, moment.at, asked.start);
  std::vector<Fact> all;
  uint64_t version = moment.at;
  Op* op = nullptr;
  for (const absl::Cord& bytes : reply.pages) {
    const auto page = Parse<kv::v1::ScanResponse>(bytes);
    if (one_state && version != 0 && page.read_version() != version)
      stage_->Violate("Snapshots", asked.what + " changes its version");
    op = &stage_->journal.ops.emplace_back(asked);
    if (took_snapshot) {
      op->reads = Op::Reads::kAt;
      op->order = Op::Order::kFresh;
    }
    op->version = version = page.read_version();
    for (const kv::v1::KeyValue& row : page.rows()) {
      const bool follows =
          all.empty() || (reverse ? row.key() < all.back().key : row.key() > all.back().key);
      if (!span.Has(row.key()) || !follows)
        stage_->Violate("Snapshots", asked.what + " has a row out of order");
      op->facts.push_back(all.emplace_back(FactOf(row.key(), true, row)));
    }
    if (reverse) std::reverse(op->facts.begin(), op->facts.end());
    if (page.has_covered())
      stage_->AddAbsent({page.covered().start(), page.covered().end()}, &op->facts);
    stage_->Complete(op);
  }
  if (!reply.ok()) return done({}, 0);
  CHECK(op != nullptr) << "a scan has no page";
  if (reverse) std::reverse(all.begin(), all.end());
  stage_->AddAbsent(span, &all);
  if (one_state) op->facts = all;
  if ((one_state || plain) && span.Covers({})) CheckInvariants(all);
  if (const auto found = snapshots_.find(moment.at);
      found != snapshots_.end() && found->second.first.Covers(span)) {
    op->order = Op::Order::kFresh;
    op->start = found->second.second;
  }
  done(all, version);
}

void Reader::CheckInvariants(const std::vector<Fact>& all) {
  int64_t sum = 0;
  int off_duty = 0;
  for (const Fact& fact : all) {
    if (absl::EndsWith(fact.key, "account")) sum += BalanceOf(fact);
    if (absl::EndsWith(fact.key, "duty") && fact.present) ++off_duty;
  }
  if (sum != 0) stage_->Violate("Atomicity", absl::StrCat("the accounts add up to ", sum));
  if (off_duty > 1)
    stage_->Violate("Strict Serializability", "write skew: both have left their duty");
}

void Reader::Snapshot(const Span& span, uint64_t at, std::function<void(uint64_t)> done) {
  const RealTime lasts = stage_->random.Between(50, 1500) * kMillisecond;
  txn::v1::SnapshotRequest request;
  txn::v1::Interval* interval = request.add_intervals();
  interval->set_collection(stage_->collection);
  interval->set_start(span.start);
  interval->set_end(span.end);
  request.set_at(at);
  request.set_hold_ms(lasts / kMillisecond);
  Op* op = stage_->Begin("snapshot");
  op->order = at == 0 ? Op::Order::kFresh : Op::Order::kNone;
  stage_->Call(
      Rpc::kTxnSnapshot, request,
      [this, span, at, lasts, op, done = std::move(done)](const Reply& reply) {
        promises_->Check(reply, span, at, op->start);
        if (!reply.ok()) return done(0);
        op->version = Parse<txn::v1::SnapshotResponse>(reply.body).version();
        stage_->Complete(op);
        promises_->Add({span, op->version, op->oldest + VersionsIn(lasts), op->start, op->end});
        if (at == 0) snapshots_[op->version] = {span, op->start};
        done(op->version);
      });
}

void Reader::Watch(const Span& span, uint64_t after, std::function<void(bool, uint64_t)> done) {
  change::v1::WatchRequest request;
  request.set_collection(stage_->collection);
  request.set_key(span.start);
  if (span.end != Span::Of(span.start).end) request.set_end(span.end);
  request.set_to_end(span.end.empty());
  request.set_after(after);
  Op* op = stage_->Begin("watch");
  stage_->Call(Rpc::kChangeWatch, request,
               [this, span, after, op, done = std::move(done)](const Reply& reply) {
                 if (!reply.ok()) return done(false, 0);
                 const auto response = Parse<change::v1::WatchResponse>(reply.body);
                 stage_->Complete(op);
                 if (response.changed()) stage_->Hit(Situation::kWatchFired);
                 // Whoever waits on from the version must not miss a write that begins later.
                 const uint64_t quiet_after =
                     response.changed() || after == 0 ? response.version() : after;
                 if (response.version() > after)
                   stage_->journal.feeds.push_back(
                       {op->what, span, quiet_after, response.version(), op->end});
                 done(response.changed(), response.version());
               });
}

}  // namespace rasputin::sim::transactions
