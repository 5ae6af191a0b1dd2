// See recipe_workload.h.

#include "tests/sim/collections/recipe_workload.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/lock/v1/lock.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kEtcdPorts[] = "doors";
constexpr char kEtcdPort[] = "door";
constexpr char kJobs[] = "jobs";
constexpr char kJobStream[] = "work";
constexpr char kJobGroup[] = "workers";
// These keys of `doors` lie behind those of the lock.
constexpr char kJobReceipts[] = "receipt/";

// Grants leases, and keeps them alive until they are dropped.
class LeaseTender {
 public:
  explicit LeaseTender(Stage* stage) : stage_(stage) {}

  // `then` gets 0 if the grant has failed.
  void Grant(const std::function<void(uint64_t lease)>& then) {
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(stage_->ending ? 2000 : stage_->random.Between(200, 600));
    stage_->Call(Rpc::kLeaseGrant, grant, [=, this](const Reply& reply) {
      const uint64_t lease = Parse<lease::v1::GrantResponse>(reply.body).lease_id();
      if (lease != 0) Tend(*kept_.insert(lease).first);
      then(lease);
    });
  }

  // The owner dies, or revokes the lease.
  void Drop(uint64_t lease) {
    kept_.erase(lease);
    if (!stage_->ending && stage_->random.Chance(0.3)) return;
    lease::v1::RevokeRequest revoke;
    revoke.set_lease_id(lease);
    stage_->Call(Rpc::kLeaseRevoke, revoke, [](const Reply&) {});
  }

  // What was seen is a violation if the lease turns out to be still alive.
  void RequireEnded(uint64_t lease, const std::string& seen) {
    lease::v1::GetRequest get;
    get.set_lease_id(lease);
    stage_->Call(Rpc::kLeaseGet, get, [=, this](const Reply& reply) {
      if (reply.ok())
        stage_->Violate("Client Leases", absl::StrCat(seen, ", but ", lease, " lives"));
    });
  }

  // Pages through the list, which must have the lease.
  void FindListed(uint64_t lease, uint64_t after = 0) {
    lease::v1::ListRequest list;
    list.set_after(after);
    stage_->Call(Rpc::kLeaseList, list, [=, this](const Reply& reply) {
      if (!reply.ok()) return;
      const auto page = Parse<lease::v1::ListResponse>(reply.body);
      uint64_t last = after;
      for (const lease::v1::ListedLease& listed : page.leases()) {
        if (std::exchange(last, listed.lease_id()) >= listed.lease_id())
          return stage_->Violate("Client Leases", "the list does not ascend");
        if (last == lease) return stage_->Hit("recipes: a lease was listed");
      }
      if (page.next_after() == 0) return RequireEnded(lease, "the list lacks a lease");
      FindListed(lease, page.next_after());
    });
  }

 private:
  void Tend(uint64_t lease) {
    stage_->After(70 * kMillisecond, [=, this] {
      if (kept_.count(lease) == 0) return;
      lease::v1::KeepAliveRequest keep;
      keep.set_lease_id(lease);
      stage_->Call(Rpc::kLeaseKeepAlive, keep, [](const Reply&) {});
      Tend(lease);
    });
  }

  Stage* const stage_;
  std::set<uint64_t> kept_;
};

// Each contender has a lease of its own, and holds the lock at most once.
class EtcdPortClients {
 public:
  EtcdPortClients(Stage* stage, LeaseTender* leases) : stage_(stage), leases_(leases) {}

  void Contend(uint64_t lease, bool by_cas, const Then& done) {
    Contender* const own = &contenders_.emplace_back(Contender{lease, by_cas, stage_->now(), done});
    if (by_cas) return Cas(own);
    Acquire(own, stage_->random.Chance(0.1) ? 0 : static_cast<int>(stage_->random.Between(2, 12)));
  }

  void AwaitNoKeys() {
    kv::v1::ScanRequest scan;
    scan.set_collection(kEtcdPorts);
    // This end shows the waiters too [T-29].
    scan.set_end(kJobReceipts + std::string("\0queue0", 7));
    stage_->Insist(
        "waiting for the keys of the lock to end with their leases",
        [=, this](const Stage::Tried& tried) {
          stage_->Call(Rpc::kKvScan, scan, [tried](const Reply& reply) {
            const auto has_rows = [](const absl::Cord& page) {
              return !Parse<kv::v1::ScanResponse>(page).rows().empty();
            };
            tried(reply.ok() && std::none_of(reply.pages.begin(), reply.pages.end(), has_rows));
          });
        });
  }

  void Judge() {
    for (const Contender& a : contenders_) {
      for (const Contender& b : contenders_) {
        if (&a == &b || a.token == 0 || b.token == 0) continue;
        Require(a.token != b.token, "two holders have one token");
        Require(a.held_at >= b.began_at || a.token < b.token, "a later holder has a lower token");
        Require(a.token > b.token || a.worked_at < b.token, "a holder has worked after the next");
        if (b.by_cas || a.queued_at >= b.began_at) continue;
        stage_->Hit("recipes: two waiters were served in order");
        Require(a.token < b.token, absl::StrCat(b.lease, " has overtaken the waiter ", a.lease));
      }
    }
  }

 private:
  struct Contender {
    uint64_t lease = 0;
    bool by_cas = false;
    RealTime began_at = 0;
    Then done;
    RealTime queued_at = INT64_MAX;  // It had a place by then.
    RealTime held_at = INT64_MAX;
    uint64_t token = 0;
    uint64_t worked_at = 0;  // A commit under its token has this version.
  };

  void Require(bool holds, const std::string& message) {
    if (!holds) stage_->Violate("Locks", message);
  }

  template <typename Request>
  static Request RequestOf(const Contender& own) {
    Request request;
    request.set_collection(kEtcdPorts);
    request.set_key(kEtcdPort);
    request.set_lease_id(own.lease);
    return request;
  }

  void Cas(Contender* own) {
    auto cas = RequestOf<kv::v1::CasRequest>(*own);
    *cas.mutable_request_id() = stage_->NewRequestId();
    cas.set_expected_absent(true);
    cas.set_value("by cas");
    stage_->Write(Rpc::kKvCas, cas, [=, this](const Reply& reply) {
      const auto response = Parse<kv::v1::CasResponse>(reply.body);
      Require(!reply.ok() || (response.found() && response.version() != 0), "a cas has no version");
      if (!response.success()) return Leave(own);
      stage_->Hit("recipes: a cas took the lock");
      Hold(own, response.version());
    });
  }

  // With 0 tries, the contender asks once and does not wait.
  void Acquire(Contender* own, int tries) {
    auto acquire = RequestOf<lock::v1::AcquireRequest>(*own);
    acquire.set_no_wait(tries == 0);
    const auto then = [=, this](const Reply& reply) {
      Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
      const auto response = Parse<lock::v1::AcquireResponse>(reply.body);
      if (response.acquired()) return Hold(own, response.token());
      if (reply.ok() && tries > 0) own->queued_at = std::min(own->queued_at, stage_->now());
      if (reply.code == absl::StatusCode::kNotFound) {
        leases_->RequireEnded(own->lease, "a contender was refused");
        return Leave(own);
      }
      if (tries <= 1 || stage_->ending) return Leave(own);
      Acquire(own, tries - 1);
    };
    stage_->Call(Rpc::kLockAcquire, acquire, then, stage_->random.Between(30, 400) * kMillisecond);
  }

  void Hold(Contender* own, uint64_t token) {
    own->token = token;
    own->held_at = stage_->now();
    txn::v1::CommitRequest work;
    txn::v1::Comparison* guard = work.add_comparisons();
    guard->set_collection(kEtcdPorts);
    guard->set_key(kEtcdPort);
    guard->set_version(token);
    work.add_operations()->set_collection(kEtcdPorts);
    work.mutable_operations(0)->mutable_set()->set_key("work");
    const auto then = [=, this](const Reply& reply) {
      const auto response = Parse<txn::v1::CommitResponse>(reply.body);
      if (response.success()) own->worked_at = response.version();
      if (!reply.ok() || response.success()) return AskAgain(own);
      leases_->RequireEnded(own->lease, "a holder has lost the lock");
      stage_->After(100 * kMillisecond, [=, this] { Leave(own); });
    };
    stage_->After(stage_->random.ExponentialNs(20 * kMillisecond),
                  [=, this] { stage_->Call(Rpc::kTxnCommit, work, then); });
  }

  void AskAgain(Contender* own) {
    if (stage_->random.Chance(0.7)) return Leave(own);
    stage_->Call(Rpc::kLockAcquire, RequestOf<lock::v1::AcquireRequest>(*own),
                 [=, this](const Reply& reply) {
                   // The lease may end during the call, and take the lock with it.
                   const auto again = Parse<lock::v1::AcquireResponse>(reply.body);
                   Require(!again.acquired() || again.token() == own->token,
                           "a repeat has given the holder another token");
                   if (reply.ok() && !again.acquired())
                     leases_->RequireEnded(own->lease, "a repeat has not found the lock held");
                   Leave(own);
                 });
  }

  void Leave(Contender* own) {
    const auto drop = [=, this] {
      leases_->Drop(own->lease);
      own->done();
    };
    if (stage_->random.Chance(0.3)) return drop();
    stage_->Call(Rpc::kLockRelease, RequestOf<lock::v1::ReleaseRequest>(*own),
                 [drop](const Reply&) { drop(); });
  }

  Stage* const stage_;
  LeaseTender* const leases_;
  std::deque<Contender> contenders_;
};

// A record is known by its value. Most are processed by a commit that also writes a receipt.
class JobClients {
 public:
  JobClients(Stage* stage, LeaseTender* leases)
      : partitions(static_cast<uint32_t>(stage->Setting("recipes.partitions", 1, 20))),
        stage_(stage),
        leases_(leases),
        poison_share_(stage->Setting("recipes.poison", 0, 2) == 2 ? 0.3 : 0) {}

  void Produce(const Then& done) {
    auto produce = JobRequest<log::v1::ProduceRequest>();
    *produce.mutable_request_id() = stage_->NewRequestId();
    for (int64_t left = stage_->random.Between(1, 5); left > 0; --left) {
      log::v1::Record* record = produce.add_records();
      record->set_value(absl::StrCat(jobs_.size()));
      if (stage_->random.Chance(0.4)) record->set_key(absl::StrCat("k", stage_->random.Below(3)));
      jobs_[record->value()].is_poison = stage_->random.Chance(poison_share_);
    }
    stage_->Write(Rpc::kLogProduce, produce, [=, this](const Reply& reply) {
      Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
      for (const log::v1::Record& record : produce.records()) {
        jobs_[record.value()].copies_min = reply.ok() ? 1 : 0;
        jobs_[record.value()].copies_max = reply.ok() || reply.unknown ? 1 : 0;
      }
      done();
    });
  }

  void BeMember(uint64_t lease, int polls, const Then& done) {
    auto poll = JobRequest<log::v1::PollRequest>();
    poll.set_group(kJobGroup);
    poll.set_lease_id(lease);
    poll.set_limit(static_cast<uint32_t>(stage_->ending ? 0 : stage_->random.Below(3)));
    Poll(poll, polls, [=, this] {
      leases_->Drop(lease);
      done();
    });
  }

  void Finish() {
    for (uint32_t partition = 0; partition < partitions; ++partition) CountCopies(partition);
    kv::v1::ScanRequest scan;
    scan.set_collection(kEtcdPorts);
    scan.set_start(kJobReceipts);
    const Reply reply = stage_->Demand(Rpc::kKvScan, scan);
    for (const absl::Cord& bytes : reply.pages) {
      const auto page = Parse<kv::v1::ScanResponse>(bytes);
      for (const kv::v1::KeyValue& row : page.rows()) {
        for (const std::string& value : receipts_[row.key()]) ++jobs_[value].commits;
      }
    }
    is_draining_ = true;
    if (!HasOpenJobs()) return;
    stage_->Insist("delivering all records", [this](const Stage::Tried& tried) {
      leases_->Grant([this, tried](uint64_t lease) {
        if (lease == 0) return tried(false);
        BeMember(lease, 50, [this, tried] { tried(!HasOpenJobs()); });
      });
    });
  }

  void Judge() {
    for (const auto& [value, job] : jobs_) {
      Require(job.copies >= job.copies_min && job.copies <= job.copies_max,
              absl::StrCat("record ", value, " was appended ", job.copies, " times"));
      Require(job.commits <= 1, absl::StrCat("record ", value, " was processed twice"));
      const auto may_have_had_it = [&name = value](const auto& member) {
        return member.second.is_unsure || member.second.single == name;
      };
      Require(job.failures <= std::count_if(hands_.begin(), hands_.end(), may_have_had_it),
              absl::StrCat("record ", value, " is blamed for members that did not end with it"));
    }
  }

  const uint32_t partitions;

 private:
  struct Job {
    int copies_min = 0;
    int copies_max = 1;
    int copies = 0;
    int commits = 0;
    bool is_marked = false;  // A member has taken it without a commit.
    bool is_poison = false;  // It ends its members until it has a failure.
    int64_t failures = 0;
  };
  // [C-40] What a member has got last.
  struct Hand {
    std::string single;      // The response had only this record.
    bool is_unsure = false;  // A poll has failed, and may have noted any delivery.
  };

  template <typename Request>
  static Request JobRequest() {
    Request request;
    request.set_collection(kJobs);
    request.set_stream(kJobStream);
    return request;
  }

  void Require(bool holds, const std::string& message) {
    if (!holds) stage_->Violate("Groups", message);
  }

  bool HasOpenJobs() const {
    return std::any_of(jobs_.begin(), jobs_.end(), [](const auto& one) {
      return one.second.copies > 0 && one.second.commits == 0 && !one.second.is_marked;
    });
  }

  void Poll(log::v1::PollRequest poll, int left, const Then& done) {
    poll.set_leaving(left == 0 || (is_draining_ ? !HasOpenJobs() : stage_->ending));
    // Pages may have one row here, and a poll may read each row of the group more than once.
    stage_->explained_turns += 10 * partitions;
    stage_->Call(Rpc::kLogPoll, poll, [=, this](const Reply& reply) {
      Require(reply.code != absl::StatusCode::kInvalidArgument &&
                  reply.code != absl::StatusCode::kOutOfRange,
              reply.message);
      hands_[poll.lease_id()].is_unsure |= !reply.ok();
      if (poll.leaving() || reply.code == absl::StatusCode::kNotFound) return done();
      if (!reply.ok()) return Poll(poll, left - 1, done);
      const auto response = Parse<log::v1::PollResponse>(reply.body);
      if (Crashes(poll.lease_id(), response)) return done();
      log::v1::PollRequest next = poll;
      next.clear_processed();
      if (is_draining_ || stage_->random.Chance(0.9)) next.set_cursor(response.cursor());
      for (const log::v1::Delivery& delivery : response.deliveries()) Take(poll, delivery, &next);
      // The commits race with the next poll, as those with an unknown outcome would.
      stage_->After(stage_->random.ExponentialNs(10 * kMillisecond),
                    [=, this] { Poll(next, left - 1, done); });
    });
  }

  bool Crashes(uint64_t lease, const log::v1::PollResponse& response) {
    std::vector<std::string> values;
    int64_t failures = 0;
    for (const log::v1::Delivery& delivery : response.deliveries()) {
      failures += delivery.failures();
      for (const log::v1::Batch& batch : delivery.batches()) {
        for (const log::v1::Record& record : batch.records()) values.push_back(record.value());
      }
    }
    // An empty response may be that of a member whose claims have just ended.
    if (values.empty()) return false;
    hands_[lease].single = values.size() == 1 ? values[0] : "";
    if (failures != 0) {
      stage_->Hit("recipes: a record was singled out");
      Require(values.size() == 1, "a record with failures does not come alone");
      jobs_[values[0]].failures = std::max(jobs_[values[0]].failures, failures);
      return false;
    }
    return !is_draining_ &&
           std::any_of(values.begin(), values.end(),
                       [this](const std::string& value) { return jobs_[value].is_poison; });
  }

  void Take(const log::v1::PollRequest& poll, const log::v1::Delivery& delivery,
            log::v1::PollRequest* next) {
    const log::v1::Progress& progress = delivery.progress();
    std::vector<std::string> values;
    for (const log::v1::Batch& batch : delivery.batches()) {
      Require(batch.first_offset() == progress.expected_offset() + values.size(),
              "a delivery does not go on at the position");
      for (const log::v1::Record& record : batch.records()) values.push_back(record.value());
    }
    Require(!values.empty() && progress.next_offset() == progress.expected_offset() + values.size(),
            "a delivery names a wrong position");
    Require(poll.limit() == 0 || values.size() <= poll.limit(), "a delivery exceeds the limit");
    for (const log::v1::Progress& noted : poll.processed()) {
      Require(noted.partition() != progress.partition() || noted.claim() != progress.claim() ||
                  noted.expected_offset() < progress.expected_offset(),
              "a processed delivery has come again");
    }
    if (!is_draining_ && stage_->random.Chance(0.7)) return Commit(progress, values);
    for (const std::string& value : values) jobs_[value].is_marked = true;
    *next->add_processed() = progress;
  }

  void Commit(const log::v1::Progress& progress, const std::vector<std::string>& values) {
    txn::v1::CommitRequest commit;
    *commit.mutable_request_id() = stage_->NewRequestId();
    txn::v1::LogPosition& position = *commit.add_positions() = JobRequest<txn::v1::LogPosition>();
    position.set_group(kJobGroup);
    position.set_partition(progress.partition());
    position.set_claim(progress.claim());
    position.set_expected_offset(progress.expected_offset());
    position.set_next_offset(progress.next_offset());
    const std::string receipt = absl::StrCat(kJobReceipts, receipts_.size());
    receipts_[receipt] = values;
    commit.add_operations()->set_collection(kEtcdPorts);
    commit.mutable_operations(0)->mutable_set()->set_key(receipt);
    stage_->Write(Rpc::kTxnCommit, commit, [this](const Reply& reply) {
      if (!reply.ok()) return;
      stage_->Hit(Parse<txn::v1::CommitResponse>(reply.body).success()
                      ? "recipes: a delivery was committed"
                      : "recipes: an outdated delivery was refused");
    });
  }

  void CountCopies(uint32_t partition) {
    auto read = JobRequest<log::v1::ReadRequest>();
    read.set_partition(partition);
    const Reply reply = stage_->Demand(Rpc::kLogRead, read);
    for (const absl::Cord& bytes : reply.pages) {
      const auto page = Parse<log::v1::ReadResponse>(bytes);
      for (const log::v1::Batch& batch : page.batches()) {
        for (const log::v1::Record& record : batch.records()) {
          ++jobs_[record.value()].copies;
          Require(record.key().empty() || api::Crc32(record.key()) % partitions == partition,
                  "a record lies in another partition than its key");
        }
      }
    }
  }

  Stage* const stage_;
  LeaseTender* const leases_;
  const double poison_share_;
  std::map<uint64_t, Hand> hands_;  // The key is the lease.
  std::map<std::string, Job> jobs_;
  std::map<std::string, std::vector<std::string>> receipts_;  // Each key stands for these records.
  bool is_draining_ = false;
};

class RecipeClients final : public Workload {
 public:
  explicit RecipeClients(Stage* stage)
      : stage_(stage),
        locks_(2 * stage->Setting("recipes.locks", 0, 2)),
        groups_(stage->Setting("recipes.groups", 0, 2)),
        leases_(stage),
        doors_(stage, &leases_),
        jobs_(stage, &leases_) {}

  void Prepare() override {
    stage_->CreateCollection(kEtcdPorts, type::v1::COLLECTION_TYPE_KV);
    type::v1::CollectionOptions options;
    options.set_partitions(jobs_.partitions);
    stage_->CreateCollection(kJobs, type::v1::COLLECTION_TYPE_LOG, options);
  }

  void Act(Then done) override {
    Random& random = stage_->random;
    if (locks_ + groups_ == 0) return done();
    const bool locks = random.Between(1, locks_ + groups_) <= locks_;
    if (!locks && random.Chance(0.6)) return jobs_.Produce(done);
    leases_.Grant([this, locks, done, &random](uint64_t lease) {
      if (lease == 0) return done();
      if (random.Chance(0.2)) leases_.FindListed(lease);
      if (locks) return doors_.Contend(lease, random.Chance(0.2), done);
      jobs_.BeMember(lease, static_cast<int>(random.Between(1, 6)), done);
    });
  }

  void Finish() override {
    doors_.AwaitNoKeys();
    jobs_.Finish();
  }

  void Judge(const std::vector<Feed>& /*feeds*/) override {
    doors_.Judge();
    jobs_.Judge();
  }

 private:
  Stage* const stage_;
  const int64_t locks_;
  const int64_t groups_;
  LeaseTender leases_;
  EtcdPortClients doors_;
  JobClients jobs_;
};

}  // namespace

WorkloadKind RecipeWorkload() {
  return {"recipes",
          {"recipes: two waiters were served in order", "recipes: a cas took the lock",
           "recipes: a lease was listed", "recipes: a delivery was committed",
           "recipes: an outdated delivery was refused", "recipes: a record was singled out"},
          nullptr,
          [](Stage* stage) -> std::unique_ptr<Workload> {
            return std::make_unique<RecipeClients>(stage);
          }};
}

}  // namespace rasputin::sim::collections
