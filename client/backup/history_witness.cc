// See history_witness.h.

#include "client/backup/history_witness.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/types/span.h"
#include "client/archive/reader_lease.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

// No lease may last longer.
constexpr std::chrono::hours kWitnessLife{365 * 24};
constexpr std::chrono::milliseconds kUptimePause{100};
constexpr int kUptimeTries = 11;
constexpr uint64_t kStartToleranceMs = 2500;
constexpr uint64_t kStartsRenewalMs = 60'000;

// A full disk is no reason to stop saving.
bool IsWorthWaiting(const absl::Status& status) {
  return MayPassWithTime(status) && !absl::IsResourceExhausted(status);
}

// Uptimes are rounded down to seconds, so the times are up to a second late.
absl::StatusOr<std::vector<uint64_t>> ListStarts(Source* source) {
  const auto overview = source->cluster()->admin.GetOverview();
  if (IsWorthWaiting(overview.status())) return overview.status();
  std::vector<uint64_t> starts;
  if (!overview.ok()) return starts;
  // A machine that is put back may get its old clock too.
  const uint64_t now_ms = std::max(overview->now_ms(), MsOfVersion(LocalVersion()));
  for (const admin::v1::StoreOverview& store : overview->stores()) {
    if (!store.program().empty()) starts.push_back(now_ms - 1000 * store.uptime_seconds());
  }
  return starts;
}

// Returns whether any store has run without a break since that version. One that was put back with
// its memory has lost uptime, and so fits none of the `known` starts.
absl::StatusOr<bool> HasRunSince(Source* source, uint64_t since, absl::Span<const uint64_t> known) {
  for (int tries = 1;; ++tries, std::this_thread::sleep_for(kUptimePause)) {
    const absl::StatusOr<std::vector<uint64_t>> starts = ListStarts(source);
    if (!starts.ok()) return starts.status();
    bool is_close = false;
    for (const uint64_t start : *starts) {
      const auto is_same = [start](uint64_t other) {
        return std::max(start, other) - std::min(start, other) <= kStartToleranceMs;
      };
      if (!known.empty() && std::ranges::none_of(known, is_same)) continue;
      if (start <= MsOfVersion(since)) return true;
      is_close |= start <= MsOfVersion(since) + 1000;
    }
    if (!is_close || tries == kUptimeTries) return false;
  }
}

// Gives kNone if there is no lease to ask for, or the user may not ask.
absl::StatusOr<Testimony> AskLease(Source* source, uint64_t lease) {
  if (lease == 0) return Testimony::kNone;
  const absl::Status found = source->cluster()->client.GetLease(lease).status();
  if (found.ok()) return Testimony::kSameHistory;
  if (IsWorthWaiting(found)) return found;
  return absl::IsNotFound(found) ? Testimony::kLeaseIsGone : Testimony::kNone;
}

}  // namespace

absl::StatusOr<Testimony> AskWitnesses(Source* source, const Manifest& manifest) {
  absl::StatusOr<Testimony> testimony = AskLease(source, manifest.witness_lease());
  if (!testimony.ok() || *testimony == Testimony::kSameHistory) return testimony;
  const absl::StatusOr<bool> has_run =
      HasRunSince(source, manifest.last_mark(), manifest.witness_starts());
  if (!has_run.ok()) return has_run.status();
  return *has_run ? Testimony::kSameHistory : *testimony;
}

absl::Status HistoryWitness::Begin(Manifest* manifest) {
  if (!manifest->history().empty()) return absl::OkStatus();
  if (absl::Status status = BeginWatching(); !status.ok()) return status;
  const absl::StatusOr<uint64_t> lease = Grant(*manifest);
  if (!lease.ok()) return lease.status();
  manifest->set_witness_lease(*lease);
  manifest->mutable_witness_starts()->Assign(starts_.ms.begin(), starts_.ms.end());
  is_watching_ = true;
  return absl::OkStatus();
}

absl::Status HistoryWitness::BeginWatching() {
  is_watching_ = have_calls_ended_ = false;
  calls_.emplace(source_->cluster()->client.options());
  if (absl::Status opened = calls_->Renew().status(); !opened.ok()) return opened;
  absl::StatusOr<Starts> starts = ReadStarts();
  if (!starts.ok()) return starts.status();
  starts_ = *std::move(starts);
  return absl::OkStatus();
}

absl::StatusOr<HistoryWitness::Starts> HistoryWitness::ReadStarts() {
  const uint64_t now = LocalVersion();
  absl::StatusOr<std::vector<uint64_t>> starts = ListStarts(source_);
  if (!starts.ok()) return starts.status();
  return Starts{now, *std::move(starts)};
}

absl::StatusOr<bool> HistoryWitness::Confirm(const Manifest& manifest) {
  durable_lease_ = manifest.witness_lease();
  if (!manifest.history().empty()) {
    calls_.reset();
    return true;
  }
  if (is_watching_ && durable_lease_ == 0) {
    absl::StatusOr<bool> has_run_on = HasRunOn();
    if (!has_run_on.ok() || *has_run_on) return has_run_on;
  }
  if (absl::Status status = BeginWatching(); !status.ok()) return status;
  const absl::StatusOr<Testimony> of_lease = AskLease(source_, durable_lease_);
  if (!of_lease.ok()) return of_lease.status();
  const absl::StatusOr<Testimony> testimony = AskWitnesses(source_, manifest);
  if (!testimony.ok()) return testimony.status();
  if (*testimony == Testimony::kLeaseIsGone) {
    return absl::OutOfRangeError(absl::StrCat(
        "the history of the backup is gone: the cluster lacks its client lease ", durable_lease_,
        ", so it was put back on older disks or recovered, or somebody has revoked that lease"));
  }
  if (*of_lease == Testimony::kLeaseIsGone) durable_lease_ = 0;
  is_watching_ = true;
  return *testimony == Testimony::kSameHistory;
}

// Calls may also end at a proxy, or go only to one node. So the uptimes have the last word.
absl::StatusOr<bool> HistoryWitness::HasRunOn() {
  if (!is_watching_) return false;
  const absl::StatusOr<bool> has_lasted = calls_->Renew();
  if (!has_lasted.ok()) return has_lasted.status();
  have_calls_ended_ |= !*has_lasted;
  if (!have_calls_ended_) return true;
  absl::StatusOr<bool> has_run = HasRunSince(source_, starts_.at, starts_.ms);
  if (!has_run.ok()) return has_run;
  have_calls_ended_ = false;
  return is_watching_ = *has_run;
}

absl::Status HistoryWitness::Watch() {
  const absl::StatusOr<bool> has_run_on = calls_.has_value() ? HasRunOn() : true;
  if (!has_run_on.ok() || *has_run_on) return has_run_on.status();
  return absl::FailedPreconditionError(
      "the backup keeps losing its calls to all nodes, and so cannot tell whether they were put "
      "back on older disks; finish the upgrade, or give its user the right `inspect`");
}

// The new witnesses come first. Otherwise the disks could go back between the steps.
absl::Status HistoryWitness::Vouch(Manifest* manifest) {
  if (!calls_.has_value()) return absl::OkStatus();
  absl::StatusOr<Starts> starts =
      LocalVersion() < starts_.at + VersionAtMs(kStartsRenewalMs) ? starts_ : ReadStarts();
  if (!starts.ok()) return starts.status();
  const absl::StatusOr<uint64_t> lease = Grant(*manifest);
  if (!lease.ok()) return lease.status();
  const absl::StatusOr<Testimony> testimony = AskLease(source_, durable_lease_);
  if (testimony.ok() && *testimony == Testimony::kLeaseIsGone) is_watching_ = false;
  if (absl::Status status = testimony.ok() ? Watch() : testimony.status(); !status.ok()) {
    Revoke(*lease);
    return status;
  }
  if (manifest->witness_lease() != durable_lease_) Revoke(manifest->witness_lease());
  manifest->set_witness_lease(*lease);
  starts_ = *std::move(starts);
  manifest->mutable_witness_starts()->Assign(starts_.ms.begin(), starts_.ms.end());
  if (!manifest->history().empty()) manifest->clear_witness_starts();
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> HistoryWitness::Grant(const Manifest& manifest) {
  if (!manifest.history().empty()) return 0;
  const absl::StatusOr<uint64_t> lease = source_->cluster()->client.GrantLease(kWitnessLife);
  if (IsWorthWaiting(lease.status())) return lease.status();
  return lease.value_or(0);
}

void HistoryWitness::AfterCommit(const Manifest& manifest) {
  const uint64_t before = std::exchange(durable_lease_, manifest.witness_lease());
  if (before != durable_lease_) Revoke(before);
  if (!manifest.history().empty()) calls_.reset();
}

void HistoryWitness::End(Manifest* manifest) {
  Revoke(manifest->witness_lease());
  manifest->clear_witness_lease();
  durable_lease_ = 0;
}

// It does no harm if the lease stays.
void HistoryWitness::Revoke(uint64_t lease) {
  if (lease != 0) source_->cluster()->client.RevokeLease(lease).IgnoreError();
}

}  // namespace rasputin::client::backup
