// See interval_workload.h.

#include "tests/sim/collections/interval_workload.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kSpansCollection[] = "spans";
constexpr char kSpanSurvived[] = "intervals: a write survived a deletion that was under way";
constexpr char kSpanInSteps[] = "intervals: a deletion removed keys in several steps";
constexpr char kSpanInPages[] = "intervals: a count came in several responses";
constexpr char kSpanInPast[] = "intervals: a count, a scan and a batch agreed at a snapshot";

class IntervalClients final : public Workload {
 public:
  explicit IntervalClients(Stage* stage) : stage_(stage), random_(stage->random) {}

  void Prepare() override {
    id_ = stage_->CreateCollection(kSpansCollection, type::v1::COLLECTION_TYPE_KV);
  }
  void Act(Then done) override;
  void ReadAt(const Snapshot& snapshot, Then done) override;
  // A letter alone often leaves a range without rows.
  std::string SplitKey(const std::string& /*collection*/) override {
    return random_.Chance(0.5) ? Letter(random_.Below(kLetters)) : "";
  }
  void Finish() override {}
  void Judge(const std::vector<Feed>& feeds) override;

 private:
  static constexpr uint64_t kLetters = 6;

  struct Bounds {
    bool Has(const std::string& key) const { return key >= start && (end.empty() || key < end); }

    std::string start;
    std::string end;
  };
  struct Written {
    RealTime began = 0;
    RealTime answered = INT64_MAX;
    uint64_t version = 0;  // It stays 0 if the key was not written, or if that is unknown.
    bool unsure = true;
  };
  struct Deletion {
    bool Takes(const std::string& key, const Written& write) const {
      return bounds.Has(key) && write.version <= version;
    }

    Bounds bounds;
    RealTime began = 0;
    RealTime fixed = 0;  // The first call was answered then.
    uint64_t version = 0;
    RealTime finished = INT64_MAX;
    int fruitful_steps = 0;
  };
  struct Tally {
    Bounds bounds;
    RealTime began = 0;
    RealTime ended = 0;
    uint64_t at = 0;  // It is 0 unless the count is known to be that of one version.
    uint64_t count = 0;
  };

  static std::string Letter(uint64_t number) { return {static_cast<char>('a' + number)}; }
  void Require(bool holds, const std::string& message) {
    if (!holds) stage_->Violate("Intervals", message);
  }
  Bounds DrawBounds();
  std::string NewKey();
  void NoteWrite(const std::string& key, uint64_t version, bool unsure);

  void SetKeys(const Then& done);
  void CommitKeys(const Then& done);
  void BeginDeletion(const Then& done);
  void Step(Deletion* deletion, kv::v1::DeleteIntervalRequest request, const Then& done);
  // `then` gets null if the call has failed.
  void Count(Tally tally, const std::function<void(const Tally*)>& then);
  void CompareBatch(const Tally& tally, const std::set<std::string>& listed, const Then& done);

  void JudgeVersion(const Deletion& deletion);
  void JudgeTally(const Tally& tally);
  // Only the last feed is sure to reach the end of the run.
  void JudgeFeed(const Feed& feed, bool is_last, const std::map<std::string, std::string>& rows);

  Stage* const stage_;
  Random& random_;
  const int64_t commits_ = stage_->Setting("intervals.commits", 1, 6);
  const int64_t deletions_wanted_ = stage_->Setting("intervals.deletions", 1, 3);
  uint64_t id_ = 0;
  std::map<std::string, Written> keys_;
  std::deque<Deletion> deletions_;
  std::deque<Tally> tallies_;
  uint64_t deleted_ = 0;       // The sum over all answers.
  bool unsure_steps_ = false;  // A step may have deleted keys that no answer has counted.
};

IntervalClients::Bounds IntervalClients::DrawBounds() {
  const uint64_t first = random_.Below(kLetters);
  const uint64_t stop = first + 1 + random_.Below(kLetters - first);
  if (random_.Chance(0.3)) return {"", Letter(stop)};
  return {Letter(first), stop == kLetters ? "" : Letter(stop)};
}

std::string IntervalClients::NewKey() {
  const std::string letter = Letter(random_.Below(kLetters));
  std::string key = absl::StrCat(letter, random_.Below(10), "/", keys_.size());
  keys_[key].began = stage_->now();
  return key;
}

void IntervalClients::NoteWrite(const std::string& key, uint64_t version, bool unsure) {
  Written& write = keys_.at(key);
  write = {write.began, stage_->now(), version, unsure};
}

void IntervalClients::Act(Then done) {
  int64_t choice = random_.Between(1, 5 + commits_ + deletions_wanted_);
  if (choice <= 3) return SetKeys(done);
  if (choice <= 5) return Count({DrawBounds(), stage_->now()}, [done](const Tally*) { done(); });
  choice -= 5;
  if (choice <= commits_) return CommitKeys(done);
  BeginDeletion(done);
}

// The keys of a batch may have different fates, so it is sent only once.
void IntervalClients::SetKeys(const Then& done) {
  kv::v1::BatchRequest batch;
  batch.set_collection(kSpansCollection);
  *batch.mutable_request_id() = stage_->NewRequestId();
  for (int64_t left = random_.Between(1, 6); left > 0; --left)
    batch.add_operations()->mutable_set()->set_key(NewKey());
  stage_->Call(Rpc::kKvBatch, batch, [this, batch, done](const Reply& reply) {
    const auto response = Parse<kv::v1::BatchResponse>(reply.body);
    for (int i = 0; i < batch.operations_size(); ++i) {
      const uint64_t version = reply.ok() ? response.results(i).set().version() : 0;
      NoteWrite(batch.operations(i).set().key(), version, /*unsure=*/version == 0);
    }
    done();
  });
}

// The comparison puts a read lock on an old key, which a deletion must wait for.
void IntervalClients::CommitKeys(const Then& done) {
  txn::v1::CommitRequest commit;
  *commit.mutable_request_id() = stage_->NewRequestId();
  if (!keys_.empty()) {
    const auto old = std::next(keys_.begin(), static_cast<int64_t>(random_.Below(keys_.size())));
    if (old->second.version != 0) {
      txn::v1::Comparison& comparison = *commit.add_comparisons();
      comparison.set_collection(kSpansCollection);
      comparison.set_key(old->first);
      comparison.set_version(old->second.version);
    }
  }
  for (int i = 0; i < 2; ++i) {
    txn::v1::Operation& operation = *commit.add_operations();
    operation.set_collection(kSpansCollection);
    operation.mutable_set()->set_key(NewKey());
  }
  const auto then = [this, commit, done](const Reply& reply) {
    const auto response = Parse<txn::v1::CommitResponse>(reply.body);
    for (const txn::v1::Operation& operation : commit.operations())
      NoteWrite(operation.set().key(), response.success() ? response.version() : 0, reply.unknown);
    done();
  };
  // Other workloads judge the repeats of commits.
  stage_->Write(Rpc::kTxnCommit, commit, then, [](const Reply&) {});
}

void IntervalClients::BeginDeletion(const Then& done) {
  const Bounds bounds = DrawBounds();
  kv::v1::DeleteIntervalRequest request;
  request.set_collection(kSpansCollection);
  request.set_start(bounds.start);
  request.set_end(bounds.end);
  const auto then = [this, bounds, request, done, began = stage_->now()](const Reply& reply) {
    if (!reply.ok()) return done();
    const auto first = Parse<kv::v1::DeleteIntervalResponse>(reply.body);
    Require(first.deleted() == 0 && !first.continuation().empty(), "a first call does the work");
    Deletion* deletion =
        &deletions_.emplace_back(Deletion{bounds, began, stage_->now(), first.version()});
    kv::v1::DeleteIntervalRequest next = request;
    next.set_continuation(first.continuation());
    stage_->After(random_.ExponentialNs(5 * kMillisecond),
                  [this, deletion, next, done] { Step(deletion, next, done); });
  };
  stage_->Call(Rpc::kKvDeleteInterval, request, then);
}

// Stage::Write demands that all copies of a step get the same answer.
void IntervalClients::Step(Deletion* deletion, kv::v1::DeleteIntervalRequest request,
                           const Then& done) {
  if (stage_->Failed()) return done();
  *request.mutable_request_id() = stage_->NewRequestId();
  stage_->explained_turns += 20;
  stage_->Write(Rpc::kKvDeleteInterval, request, [=, this](const Reply& reply) {
    if (!reply.ok()) {
      Require(reply.code != absl::StatusCode::kOutOfRange, reply.message);
      unsure_steps_ |= reply.unknown;
      return stage_->After(50 * kMillisecond, [=, this] { Step(deletion, request, done); });
    }
    const auto step = Parse<kv::v1::DeleteIntervalResponse>(reply.body);
    Require(step.version() == deletion->version, "the version of a deletion has changed");
    deleted_ += step.deleted();
    if (step.deleted() > 0 && ++deletion->fruitful_steps == 2) stage_->Hit(kSpanInSteps);
    if (step.continuation().empty()) {
      deletion->finished = stage_->now();
      return done();
    }
    kv::v1::DeleteIntervalRequest next = request;
    next.set_continuation(step.continuation());
    Step(deletion, next, done);
  });
}

void IntervalClients::Count(Tally tally, const std::function<void(const Tally*)>& then) {
  kv::v1::ScanRequest scan;
  scan.set_collection(kSpansCollection);
  scan.set_start(tally.bounds.start);
  scan.set_end(tally.bounds.end);
  scan.set_at(tally.at);
  scan.set_count_only(true);
  if (random_.Chance(0.5)) scan.set_page_rows_max(1);  // Then few counts are small ones.
  stage_->explained_turns += 4 * keys_.size();
  stage_->Call(Rpc::kKvScan, scan, [this, tally, then](const Reply& reply) {
    if (!reply.ok()) return then(nullptr);
    Tally& counted = tallies_.emplace_back(tally);
    counted.ended = stage_->now();
    for (const absl::Cord& bytes : reply.pages) {
      const auto page = Parse<kv::v1::ScanResponse>(bytes);
      counted.count += page.count();
      if (counted.at == 0 && reply.pages.size() > 1) counted.at = page.read_version();
      Require(page.rows().empty(), "a count has sent keys");
      Require(counted.at == 0 || page.read_version() == counted.at, "a count has two versions");
    }
    if (reply.pages.size() > 1) stage_->Hit(kSpanInPages);
    then(&counted);
  });
}

void IntervalClients::ReadAt(const Snapshot& snapshot, Then done) {
  Count({DrawBounds(), snapshot.asked, 0, snapshot.version}, [this, done](const Tally* tally) {
    if (tally == nullptr) return done();
    kv::v1::ScanRequest scan;
    scan.set_collection(kSpansCollection);
    scan.set_start(tally->bounds.start);
    scan.set_end(tally->bounds.end);
    scan.set_at(tally->at);
    stage_->Call(Rpc::kKvScan, scan, [this, tally, done](const Reply& reply) {
      if (!reply.ok()) return done();
      std::set<std::string> listed;
      for (const absl::Cord& bytes : reply.pages) {
        const auto page = Parse<kv::v1::ScanResponse>(bytes);
        for (const kv::v1::KeyValue& row : page.rows()) listed.insert(row.key());
      }
      Require(listed.size() == tally->count, "a count and a scan of one version differ");
      CompareBatch(*tally, listed, done);
    });
  });
}

void IntervalClients::CompareBatch(const Tally& tally, const std::set<std::string>& listed,
                                   const Then& done) {
  kv::v1::BatchRequest batch;
  batch.set_collection(kSpansCollection);
  batch.set_at(tally.at);
  for (const auto& [key, write] : keys_) {
    if (tally.bounds.Has(key) && batch.operations_size() < 16)
      batch.add_operations()->mutable_get()->set_key(key);
  }
  if (batch.operations().empty()) return done();
  stage_->Call(Rpc::kKvBatch, batch, [this, batch, listed, done](const Reply& reply) {
    const auto response = Parse<kv::v1::BatchResponse>(reply.body);
    for (int i = 0; i < response.results_size(); ++i) {
      if (!response.results(i).has_get()) continue;
      const std::string& key = batch.operations(i).get().key();
      Require(response.results(i).get().found() == listed.contains(key),
              "a batch and a scan of one version differ in " + key);
      stage_->Hit(kSpanInPast);
    }
    done();
  });
}

void IntervalClients::JudgeVersion(const Deletion& deletion) {
  for (const auto& [key, write] : keys_) {
    if (write.version == 0 || !deletion.bounds.Has(key)) continue;
    const bool taken = deletion.Takes(key, write);
    Require(taken || write.answered >= deletion.began, "a deletion spares the earlier key " + key);
    Require(!taken || write.began <= deletion.fixed, "a deletion takes the later key " + key);
    if (!taken && write.answered < deletion.finished) stage_->Hit(kSpanSurvived);
  }
}

void IntervalClients::JudgeTally(const Tally& tally) {
  uint64_t least = 0;
  uint64_t most = 0;
  for (const auto& [key, write] : keys_) {
    if (!tally.bounds.Has(key) || write.began > tally.ended) continue;
    if (write.version == 0) {
      most += write.unsure ? 1 : 0;
      continue;
    }
    bool may_be_there = tally.at == 0 || write.version <= tally.at;
    bool must_be_there = may_be_there && (tally.at != 0 || write.answered < tally.began);
    for (const Deletion& deletion : deletions_) {
      if (!deletion.Takes(key, write)) continue;
      if (deletion.finished < tally.began) may_be_there = false;
      if (deletion.fixed <= tally.ended && (tally.at == 0 || deletion.version < tally.at))
        must_be_there = false;
    }
    least += must_be_there ? 1 : 0;
    most += may_be_there ? 1 : 0;
  }
  Require(least <= tally.count && tally.count <= most,
          absl::StrCat("a count is ", tally.count, " instead of ", least, " to ", most));
}

void IntervalClients::JudgeFeed(const Feed& feed, bool is_last,
                                const std::map<std::string, std::string>& rows) {
  std::map<std::string, int> deletes;
  for (const change::v1::Change& change : feed.changes) deletes[change.key()] += change.deleted();
  for (const auto& [key, write] : keys_) {
    const int gone = rows.contains(key) ? 0 : 1;
    Require(deletes[key] <= gone, "a subscriber has seen a deletion too many of " + key);
    Require(!is_last || write.version <= feed.after || deletes[key] == gone,
            "a subscriber has missed the deletion of " + key);
  }
}

void IntervalClients::Judge(const std::vector<Feed>& feeds) {
  const std::map<std::string, std::string> rows = stage_->Rows(id_);
  uint64_t gone = 0;
  uint64_t perhaps_gone = 0;
  for (const auto& [key, write] : keys_) {
    const bool is_there = rows.contains(key);
    if (write.version == 0) {
      Require(write.unsure || !is_there, "a refused write has left " + key);
      perhaps_gone += write.unsure && !is_there ? 1 : 0;
      continue;
    }
    bool taken = false;
    for (const Deletion& deletion : deletions_) taken |= deletion.Takes(key, write);
    Require(is_there != taken, key + (taken ? " has outlived a deletion" : " is lost"));
    gone += taken ? 1 : 0;
  }
  Require(deleted_ <= gone + perhaps_gone && (unsure_steps_ || deleted_ >= gone),
          absl::StrCat("deletions report ", deleted_, " keys, but ", gone, " have gone"));
  for (const Deletion& deletion : deletions_) JudgeVersion(deletion);
  for (const Tally& tally : tallies_) JudgeTally(tally);
  for (const Feed& feed : feeds) JudgeFeed(feed, &feed == &feeds.back(), rows);
}

}  // namespace

WorkloadKind IntervalWorkload() {
  return {"intervals",
          {kSpanSurvived, kSpanInSteps, kSpanInPages, kSpanInPast},
          nullptr,
          [](Stage* stage) -> std::unique_ptr<Workload> {
            return std::make_unique<IntervalClients>(stage);
          }};
}

}  // namespace rasputin::sim::collections
