// Imports a running etcd; see import.h.

#include "client/cli/etcd/import.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/etcd/activity.h"
#include "client/cli/etcd/etcd_source.h"
#include "client/cli/etcd/import_target.h"
#include "client/cli/etcd/key_mirror.h"
#include "client/cli/etcd/lease_mirror.h"
#include "client/cli/etcd/patience.h"
#include "client/cli/etcd/user_mirror.h"

namespace rasputin::client::etcd {
namespace {

// A following import asks for etcd's revision after each such time.
constexpr std::chrono::milliseconds kListeningTime{200};
// It compares the leases and users after a pause that grows with the time that this takes.
constexpr auto kComparisonPauseMin = std::chrono::seconds(2);
constexpr auto kComparisonPauseMax = std::chrono::seconds(10);
constexpr int kPausePerComparisonTime = 10;
// It has caught up when it reaches etcd's revision within the first time, and has fallen behind
// when that takes more than the second.
constexpr auto kCaughtUpLagMax = std::chrono::seconds(1);
constexpr auto kTolerableLagMax = std::chrono::seconds(10);

// Each comparison looks for renewals of this many leases.
constexpr size_t kWatchedLeasesMax = 500;

class LiveImport {
 public:
  LiveImport(EtcdLink* link, const ClientOptions& cluster, const ImportOptions* options,
             Imported* result)
      : options_(options),
        result_(result),
        timeout_(link->timeout()),
        patience_(options),
        source_(link, &patience_),
        target_(cluster, options, &patience_),
        leases_(&source_, &target_),
        users_(&source_, &target_, options, result),
        keys_(link, &patience_, &source_, &target_, &leases_, options,
              [this](const mvccpb::Event& event) { return Judge(event); }) {}

  absl::Status Run() {
    absl::Status status = Prepare();
    if (status.ok()) status = target_.Begin();
    if (!status.ok()) return status;
    result_->begun = true;
    status = users_.Store();
    if (status.ok()) status = leases_.Adopt();
    if (!status.ok()) return status;
    return options_->follow ? Follow() : CopyOnce();
  }

 private:
  using Clock = std::chrono::steady_clock;

  // Finds all that stands in the way, before anything is changed.
  absl::Status Prepare() {
    absl::Status status = source_.CountKeys(0).status();
    if (status.ok()) status = target_.Inspect();
    if (status.ok() && options_->shows_certificate)
      status = target_.CheckProtection("a certificate");
    if (!status.ok()) return status;
    if (const std::optional<etcdserverpb::StatusResponse> state = source_.ReadStatus()) {
      const int64_t bytes = std::max({state->dbsizequota(), state->dbsizeinuse(), int64_t{0}});
      const std::string advice = target_.AdviceOnQuota(static_cast<uint64_t>(bytes));
      if (!advice.empty()) {
        options_->on_note(absl::StrCat("etcd ", bytes > state->dbsizeinuse() ? "may hold" : "holds",
                                       " ", bytes, " bytes with its history, but ", advice));
      }
    }
    patience_.Begin();
    return users_.Read(/*last=*/false);
  }

  absl::Status CopyOnce() {
    absl::Status status = keys_.Copy();
    if (status.ok()) status = Compare(/*last=*/true);
    if (status.ok()) status = leases_.LookUpDoubtful();
    if (status.ok()) status = End();
    return absl::IsOutOfRange(status) ? SourceError(status) : status;
  }

  absl::Status Follow() {
    while (true) {
      absl::Status status = keys_.Copy();
      written_at_ = next_comparison_ = Clock::now();
      if (ordered_at_.has_value()) ordered_at_ = written_at_;
      while (status.ok() && result_->revision == 0) status = Step();
      if (!absl::IsOutOfRange(status)) return status;
      caught_up_ = false;
      options_->on_note(
          "etcd has compacted changes that had not arrived, so all keys are compared again");
    }
  }

  absl::Status Step() {
    absl::Status status = keys_.Listen(kListeningTime);
    if (status.ok() && Clock::now() >= next_comparison_) status = Compare(/*last=*/false);
    const Clock::time_point asked_at = Clock::now();
    if (status.ok()) status = keys_.CatchUp();
    if (status.ok()) status = target_.batch()->Flush();
    if (!status.ok()) return status;
    const Clock::duration lag = Clock::now() - asked_at;
    if (!caught_up_ && lag <= kCaughtUpLagMax) {
      caught_up_ = true;
      options_->on_caught_up(static_cast<uint64_t>(keys_.reached()));
    } else if (caught_up_ && lag > kTolerableLagMax) {
      caught_up_ = false;
      options_->on_note("the import has fallen behind etcd, and says when it has caught up again");
    }
    if (caught_up_ && !ordered_at_.has_value() && options_->should_finish()) {
      ordered_at_ = Clock::now();
      if (const auto wait = std::chrono::ceil<std::chrono::seconds>(QuietAt() - Clock::now());
          wait > options_->quiet_time + std::chrono::seconds(1)) {
        options_->on_note(absl::StrCat(
            "waiting ", wait.count(),
            " s, because programs have paused that long before; --quiet-time sets a fixed time"));
      }
    }
    return ordered_at_.has_value() ? TryToFinish() : absl::OkStatus();
  }

  // Brings the users and the leases up to date, and then the keys.
  absl::Status Compare(bool last) {
    const Clock::time_point began = Clock::now();
    absl::Status status = users_.Read(last);
    if (status.ok()) status = users_.Store();
    if (status.ok()) status = leases_.Compare([this] { return keys_.CatchUp(); });
    if (status.ok() && options_->follow) status = LookForRenewals();
    const Clock::time_point now = Clock::now();
    next_comparison_ = now + std::clamp<Clock::duration>((now - began) * kPausePerComparisonTime,
                                                         kComparisonPauseMin, kComparisonPauseMax);
    return status;
  }

  // A program that renews a lease believes that it holds a lock, which the keyspace would give to
  // another.
  absl::Status LookForRenewals() {
    for (const int64_t id : leases_.Shortest(kWatchedLeasesMax)) {
      const Clock::time_point asked = Clock::now();
      const auto lease = source_.DescribeLease(id);
      if (!lease.ok()) return lease.status();
      if (activity_.AddLease(id, std::chrono::seconds(lease->grantedttl()),
                             std::chrono::seconds(lease->ttl()), asked, Clock::now()))
        written_at_ = Clock::now();
    }
    return absl::OkStatus();
  }

  Clock::time_point QuietAt() const {
    const Clock::time_point fixed = written_at_ + options_->quiet_time;
    return options_->awaits_pauses ? std::max(fixed, activity_.QuietAt()) : fixed;
  }

  // The last comparison reads etcd's revision after the quiet time, and reaches it. If that brings
  // no write, etcd has had none for all of that time.
  absl::Status TryToFinish() {
    if (written_at_ > *ordered_at_ + timeout_) {
      ordered_at_.reset();
      const std::string sentence =
          absl::StrCat("etcd is still being written, now at revision ", keys_.reached(),
                       ", or its leases are renewed; stop all programs that use it");
      if (!options_->on_still_written()) return absl::FailedPreconditionError(sentence);
      options_->on_note(sentence + ", and finish again");
      return absl::OkStatus();
    }
    const Clock::time_point written_at = written_at_;
    if (Clock::now() < QuietAt()) return absl::OkStatus();
    if (absl::Status status = Compare(/*last=*/true); !status.ok()) return status;
    return written_at_ == written_at && leases_.IsSettled() ? End() : absl::OkStatus();
  }

  absl::Status End() {
    const absl::StatusOr<uint64_t> count = source_.CountKeys(keys_.reached());
    if (!count.ok()) return count.status();
    const auto revision = static_cast<uint64_t>(keys_.reached());
    const absl::Status status = target_.End(*count, revision);
    if (status.ok()) result_->revision = revision;
    if (const std::string slow = activity_.FindSlow(Clock::now()); status.ok() && !slow.empty())
      options_->on_note(absl::StrCat("a program has used ", slow,
                                     " with pauses of over two minutes, which the import does not "
                                     "wait for; stop etcd now, so that it cannot go on there"));
    return status;
  }

  absl::Status Judge(const mvccpb::Event& event) {
    const bool deletes = event.type() == mvccpb::Event::DELETE;
    if (options_->follow) {
      const absl::StatusOr<bool> expires = deletes ? IsEndOfLease(event) : false;
      if (expires.ok() && !*expires) written_at_ = Clock::now();
      // The ends of leases are no rhythm of a program.
      if (!deletes || event.prev_kv().lease() == 0)
        activity_.AddWrite(event.kv().key(), Clock::now());
      return expires.status();
    }
    const bool existed = deletes || event.kv().version() > 1;
    if ((existed && event.prev_kv().lease() == 0) || (!deletes && event.kv().lease() == 0)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "a key without a lease has changed in etcd at revision ", event.kv().mod_revision(),
          "; stop all programs that write to it, or import with --follow"));
    }
    return absl::OkStatus();
  }

  // Until the order to finish, every deletion counts as a write, which saves a call.
  absl::StatusOr<bool> IsEndOfLease(const mvccpb::Event& deletion) {
    const int64_t lease = deletion.prev_kv().lease();
    if (lease == 0 || !ordered_at_.has_value()) return false;
    const std::pair<int64_t, int64_t> question(deletion.kv().mod_revision(), lease);
    if (std::exchange(judged_, question) != question) {
      const absl::StatusOr<int64_t> seconds = source_.GrantedSeconds(lease);
      if (!seconds.ok()) return seconds.status();
      judged_has_ended_ = *seconds == 0;
      if (judged_has_ended_) leases_.NoteEnd(lease);
    }
    return judged_has_ended_;
  }

  const ImportOptions* const options_;
  Imported* const result_;
  const std::chrono::milliseconds timeout_;
  Patience patience_;
  EtcdSource source_;
  ImportTarget target_;
  LeaseMirror leases_;
  UserMirror users_;
  KeyMirror keys_;
  Activity activity_;
  bool caught_up_ = false;
  Clock::time_point next_comparison_;
  Clock::time_point written_at_;                 // The last write of a program arrived then.
  std::optional<Clock::time_point> ordered_at_;  // The operator told the import to finish then.
  std::pair<int64_t, int64_t> judged_;           // IsEndOfLease has seen this revision and lease.
  bool judged_has_ended_ = false;
};

}  // namespace

absl::Status ImportRunningEtcd(EtcdLink* link, const ClientOptions& cluster,
                               const ImportOptions& options, Imported* result) {
  return LiveImport(link, cluster, &options, result).Run();
}

}  // namespace rasputin::client::etcd
