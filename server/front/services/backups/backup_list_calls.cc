// See backup_list_calls.h.

#include "server/front/services/backups/backup_list_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/repeated_field.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {
namespace {

constexpr size_t kBackupTextBytesMax = 1024;
constexpr size_t kBackupCollectionsBytesMax = 4 << 10;

absl::Status CheckBackupText(const char* field, const std::string& text, size_t bytes_min) {
  if (text.size() >= bytes_min && text.size() <= kBackupTextBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the backup's ", field, " has ", text.size(),
                                                 " bytes: give ", bytes_min, " to ",
                                                 kBackupTextBytesMax));
}

// Cuts the list to what a row has room for, and returns whether it is still whole.
bool FitIntoRow(google::protobuf::RepeatedPtrField<std::string>* names) {
  size_t bytes = 0;
  for (int i = 0; i < names->size(); ++i) {
    bytes += names->Get(i).size() + 2;  // A name is stored with its tag and its length.
    if (bytes <= kBackupCollectionsBytesMax) continue;
    names->DeleteSubrange(i, names->size() - i);
    return false;
  }
  return true;
}

// [T-91] The port has checked that the caller may read the collections that he names. If he names
// none, or too many, the backup covers those that he may read.
void SetCovered(const Caller* caller, storage::v1::BackupRecord* record) {
  auto& named = *record->mutable_backup()->mutable_collections();
  if (!named.empty() && FitIntoRow(&named)) {
    *record->mutable_covers() = named;
  } else if (caller == nullptr || caller->sight == nullptr) {
    record->add_covers("*");
  } else {
    std::vector<std::string> readable = caller->sight->ListReadableCollections();
    std::stable_partition(readable.begin(), readable.end(),
                          [](const std::string& one) { return one.ends_with('*'); });
    for (std::string& one : readable) record->add_covers(std::move(one));
    FitIntoRow(record->mutable_covers());
  }
}

}  // namespace

void SetBackupAge(const ClockReading& now, backup::v1::Backup* listed) {
  const uint64_t now_ms = now.wall_us / 1000;
  // A checkpoint is a time [T-1]. One from the future must not hide that the reports have stopped.
  const uint64_t mark_ms = std::min(listed->last_mark() >> 16, listed->last_report_ms());
  const uint64_t since_ms = listed->last_mark() == 0 ? listed->first_report_ms() : mark_ms;
  listed->set_age_ms(now_ms - std::min(now_ms, since_ms));
}

Task<CallResult> BackupListCalls::Report(OpenCall call, backup::v1::ReportBackupRequest request) {
  absl::Status valid = CheckBackupText("name", request.backup().name(), 1);
  valid.Update(CheckBackupText("problem", request.backup().problem(), 0));
  if (!valid.ok()) co_return RefuseInvalid(valid);
  const Caller* caller = calls_->CallerOf(call.id);
  storage::v1::MetaCommand command;
  storage::v1::PutBackup& put = *command.mutable_put_backup();
  put.set_operates(caller == nullptr || caller->operates);
  backup::v1::Backup& report = *put.mutable_record()->mutable_backup();
  report.Swap(request.mutable_backup());
  report.set_user(caller == nullptr ? "" : caller->user);
  report.set_first_report_ms(now().wall_us / 1000);
  report.set_last_report_ms(report.first_report_ms());
  report.clear_age_ms();
  report.clear_covers();
  SetCovered(caller, put.mutable_record());
  co_return co_await Change(std::move(command), call.deadline);
}

Task<CallResult> BackupListCalls::List(OpenCall call, backup::v1::ListBackupsRequest request) {
  const absl::Status valid = CheckBackupText("name", request.after(), 0);
  if (!valid.ok()) co_return RefuseInvalid(valid);
  const Caller* caller = calls_->CallerOf(call.id);
  const bool inspects =
      caller == nullptr || caller->sight == nullptr || caller->sight->ShowsAllRanges();
  const std::string user = caller == nullptr ? "" : caller->user;
  storage::v1::MetaQuery query;
  query.set_backups_after(request.after());
  backup::v1::ListBackupsResponse response;
  // A client goes on behind the last name, so only the last page may be empty.
  do {
    auto page = co_await meta_->Query(query, call.deadline);
    if (!page.ok()) co_return ToCallResult(page, *router_);
    for (backup::v1::Backup& one : *page->mutable_backups()) {
      query.set_backups_after(one.name());
      if (!inspects && one.user() != user) continue;
      SetBackupAge(now(), &one);
      *response.add_backups() = std::move(one);
    }
    response.set_more(page->more());
  } while (response.more() && response.backups().empty());
  co_return OkResult(response);
}

Task<CallResult> BackupListCalls::Forget(OpenCall call, backup::v1::ForgetBackupRequest request) {
  const absl::Status valid = CheckBackupText("name", request.name(), 1);
  if (!valid.ok()) co_return RefuseInvalid(valid);
  const Caller* caller = calls_->CallerOf(call.id);
  storage::v1::MetaCommand command;
  storage::v1::RemoveBackup& remove = *command.mutable_remove_backup();
  remove.set_name(request.name());
  remove.set_user(caller == nullptr ? "" : caller->user);
  remove.set_operates(caller == nullptr || caller->operates);
  const CallResult removed = co_await Change(std::move(command), call.deadline);
  backup::v1::ForgetBackupResponse response;
  response.set_found(removed.code == absl::StatusCode::kOk);
  if (!response.found() && removed.code != absl::StatusCode::kNotFound) co_return removed;
  co_return OkResult(response);
}

Task<CallResult> BackupListCalls::Change(storage::v1::MetaCommand command, Instant deadline) {
  const auto changed = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  if (changed.ok()) co_return CallResult();
  if (changed.outcome() != range::Outcome::kAlreadyExists)
    co_return ToCallResult(changed, *router_);
  co_return RefuseCall(absl::StatusCode::kPermissionDenied,
                       rasputin::v1::ERROR_REASON_PERMISSION_DENIED, changed.response.message);
}

}  // namespace rasputin::server
