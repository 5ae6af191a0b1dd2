// See history_witness.h.

#include "client/backup/history_witness.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

// No lease may last longer.
constexpr std::chrono::hours kWitnessLife{365 * 24};
constexpr std::chrono::milliseconds kUptimePause{100};
constexpr int kUptimeTries = 11;

// A full disk is no reason to stop saving.
bool IsWorthWaiting(const absl::Status& status) {
  return MayPassWithTime(status) && !absl::IsResourceExhausted(status);
}

// Returns whether any store has run without a break since that version. Uptimes are rounded down
// to seconds, so a close case is asked again.
absl::StatusOr<bool> HasRunSince(Source* source, uint64_t since) {
  for (int tries = 1;; ++tries, std::this_thread::sleep_for(kUptimePause)) {
    const auto overview = source->cluster()->admin.GetOverview();
    if (!overview.ok()) return overview.status();
    uint64_t longest_ms = 0;
    for (const admin::v1::StoreOverview& store : overview->stores())
      longest_ms = std::max(longest_ms, 1000 * store.uptime_seconds());
    // A machine that is put back may get its old clock too.
    const uint64_t begun_ms =
        std::max(overview->now_ms(), MsOfVersion(LocalVersion())) - longest_ms;
    if (begun_ms <= MsOfVersion(since)) return true;
    if (begun_ms > MsOfVersion(since) + 1000 || tries == kUptimeTries) return false;
  }
}

}  // namespace

absl::StatusOr<Testimony> AskWitnesses(Source* source, uint64_t lease, uint64_t since) {
  bool is_gone = false;
  if (lease != 0) {
    const absl::Status found = source->cluster()->client.GetLease(lease).status();
    if (found.ok()) return Testimony::kSameHistory;
    if (IsWorthWaiting(found)) return found;
    is_gone = absl::IsNotFound(found);
  }
  const absl::StatusOr<bool> has_run = HasRunSince(source, since);
  if (IsWorthWaiting(has_run.status())) return has_run.status();
  if (has_run.value_or(false)) return Testimony::kSameHistory;
  return is_gone ? Testimony::kLeaseIsGone : Testimony::kNone;
}

absl::Status HistoryWitness::Begin(Manifest* manifest) {
  if (!manifest->history().empty()) return absl::OkStatus();
  const uint64_t now = LocalVersion();
  calls_.emplace(source_->cluster()->client.options());
  if (absl::Status opened = calls_->Renew().status(); !opened.ok()) return opened;
  const absl::StatusOr<uint64_t> lease = Grant(*manifest);
  if (!lease.ok()) return lease.status();
  manifest->set_witness_lease(*lease);
  watched_at_ = now;
  have_calls_ended_ = false;
  return absl::OkStatus();
}

absl::StatusOr<bool> HistoryWitness::Confirm(const Manifest& manifest) {
  durable_lease_ = manifest.witness_lease();
  if (!manifest.history().empty()) {
    calls_.reset();
    return true;
  }
  if (!calls_.has_value()) calls_.emplace(source_->cluster()->client.options());
  const uint64_t now = LocalVersion();
  absl::StatusOr<bool> has_run_on = HasRunOn();
  if (!has_run_on.ok() || *has_run_on) return has_run_on;
  const absl::StatusOr<Testimony> testimony =
      AskWitnesses(source_, durable_lease_, manifest.last_mark());
  if (!testimony.ok()) return testimony.status();
  if (*testimony == Testimony::kLeaseIsGone) {
    return absl::OutOfRangeError(absl::StrCat(
        "the history of the backup is gone: the cluster lacks its client lease ", durable_lease_,
        ", so it was put back on older disks or recovered, or somebody has revoked that lease"));
  }
  watched_at_ = now;
  have_calls_ended_ = false;
  return *testimony == Testimony::kSameHistory;
}

// Calls may also end at a proxy, or go only to one node. So the uptimes have the last word.
absl::StatusOr<bool> HistoryWitness::HasRunOn() {
  const uint64_t now = LocalVersion();
  const absl::StatusOr<bool> has_lasted = calls_->Renew();
  if (!has_lasted.ok()) return has_lasted.status();
  have_calls_ended_ |= !*has_lasted;
  if (watched_at_ != 0 && have_calls_ended_) {
    const absl::StatusOr<bool> has_run = HasRunSince(source_, watched_at_);
    if (IsWorthWaiting(has_run.status())) return has_run.status();
    if (!has_run.value_or(false)) watched_at_ = 0;
  }
  if (watched_at_ == 0) return false;
  have_calls_ended_ = false;
  watched_at_ = now;
  return true;
}

absl::Status HistoryWitness::Watch() {
  const absl::StatusOr<bool> has_run_on = calls_.has_value() ? HasRunOn() : true;
  if (!has_run_on.ok() || *has_run_on) return has_run_on.status();
  return absl::FailedPreconditionError(
      "the backup keeps losing its calls to all nodes, and so cannot tell whether they were put "
      "back on older disks; finish the upgrade, or give its user the right `inspect`");
}

// The new lease comes first. Otherwise the disks could go back between the two steps.
absl::Status HistoryWitness::Vouch(Manifest* manifest) {
  if (!calls_.has_value()) return absl::OkStatus();
  const absl::StatusOr<uint64_t> lease = Grant(*manifest);
  if (!lease.ok()) return lease.status();
  if (absl::Status status = Watch(); !status.ok()) {
    Revoke(*lease);
    return status;
  }
  if (manifest->witness_lease() != durable_lease_) Revoke(manifest->witness_lease());
  manifest->set_witness_lease(*lease);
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
