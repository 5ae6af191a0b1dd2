// See backup_client.h.

#include "client/cli/backup/backup_client.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <random>

#include "api/restores/closed_name.h"
#include "client/internal/caller.h"
#include "client/versions.h"
#include "rasputin/backup/v1/backup.grpc.pb.h"

namespace rasputin::client::backup {
namespace {

using BackupStub = service::BackupService::Stub;

template <typename Request, typename Response>
absl::StatusOr<Response> CallBackups(const Caller& caller,
                                     grpc::Status (BackupStub::*method)(grpc::ClientContext*,
                                                                        const Request&, Response*),
                                     const Request& request, CallPlan plan = {}) {
  Response response;
  const absl::Status status =
      caller.Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        return (BackupStub(channel).*method)(context, request, &response);
      });
  if (!status.ok()) return status;
  return response;
}

CallPlan PlanOfChange() {
  CallPlan plan;
  plan.mutation = true;
  return plan;
}

// A node takes up to this long to visit all ranges of the collections.
CallPlan PlanOfRangeWalk(bool mutation) {
  CallPlan plan;
  plan.mutation = mutation;
  plan.time_added = std::chrono::seconds(30);
  return plan;
}

}  // namespace

BackupClient::BackupClient(const ClientOptions& cluster)
    : caller_(std::make_unique<Caller>(cluster)) {}

BackupClient::~BackupClient() = default;

// Only a user with the permission `inspect` may read the cluster version. But any user may open no
// collections, which needs version 13. No release had the versions 12 to 14.
absl::Status BackupClient::CheckClusterVersion() const {
  absl::Status status =
      CallBackups(*caller_, &BackupStub::OpenCollections, service::OpenCollectionsRequest())
          .status();
  if (!absl::IsUnimplemented(status)) return status;
  return absl::FailedPreconditionError(
      "nothing was done, because the cluster is below cluster version 15, or --endpoints names no "
      "client port; upgrade all nodes to 0.5.0 or later and run `rasputin cluster upgrade "
      "--finish`, or use the `rasputin` of their release");
}

absl::StatusOr<service::ReadChangesResponse> BackupClient::ReadChanges(
    service::ReadChangesRequest request) const {
  const CallPlan plan = PlanOfSnapshot(caller_->options());
  request.set_wait_ms(*plan.attempt_time_max * 4 / 5 / std::chrono::milliseconds(1));
  service::ReadChangesResponse response;
  const absl::Status status =
      caller_->Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        grpc::Status answered = BackupStub(channel).ReadChanges(context, request, &response);
        // The next call tries another node if this one may be cut off, or has a slow clock.
        for (const service::CursorResult& result : response.results()) {
          const bool is_late = request.until() == 0 &&
                               result.floor() > response.until() + VersionAtMs(request.wait_ms());
          if (result.code() != grpc::StatusCode::UNAVAILABLE && !is_late) continue;
          caller_->MoveOnFrom(channel);
          break;
        }
        return answered;
      });
  if (!status.ok()) return status;
  if (response.results_size() == request.cursors_size()) return response;
  return absl::InternalError("a node has not answered for every collection; try again");
}

absl::StatusOr<service::ReadJournalResponse> BackupClient::ReadJournal(
    const service::ReadJournalRequest& request) const {
  return CallBackups(*caller_, &BackupStub::ReadJournal, request);
}

absl::Status BackupClient::Report(const service::Backup& backup) const {
  service::ReportBackupRequest request;
  *request.mutable_backup() = backup;
  return CallBackups(*caller_, &BackupStub::ReportBackup, request).status();
}

absl::StatusOr<std::vector<service::Backup>> BackupClient::List() const {
  std::vector<service::Backup> backups;
  for (service::ListBackupsRequest request;; request.set_after(backups.back().name())) {
    const auto page = CallBackups(*caller_, &BackupStub::ListBackups, request);
    if (!page.ok()) return page.status();
    backups.insert(backups.end(), page->backups().begin(), page->backups().end());
    if (!page->more() || page->backups().empty()) return backups;
  }
}

absl::StatusOr<bool> BackupClient::Forget(const std::string& name) const {
  service::ForgetBackupRequest request;
  request.set_name(name);

  const auto response = CallBackups(*caller_, &BackupStub::ForgetBackup, request, PlanOfChange());
  if (!response.ok()) return response.status();
  return response->found();
}

absl::StatusOr<service::SealCollectionResponse> BackupClient::Seal(
    const type::v1::Collection& collection) const {
  service::SealCollectionRequest request;
  request.set_name(collection.name());
  request.set_id(collection.id());
  return CallBackups(*caller_, &BackupStub::SealCollection, request, PlanOfRangeWalk(true));
}

absl::StatusOr<type::v1::Collection> BackupClient::CreateClosed(
    service::CreateClosedCollectionRequest request) const {
  request.set_token(NewToken());
  const auto response =
      CallBackups(*caller_, &BackupStub::CreateClosedCollection, request, PlanOfChange());
  if (!response.ok()) return response.status();
  return response->collection();
}

absl::Status BackupClient::Open(const std::vector<type::v1::Collection>& collections) const {
  service::OpenCollectionsRequest request;
  for (const type::v1::Collection& one : collections) request.add_names(api::NameWithId(one));
  const bool walks = std::ranges::any_of(collections, &type::v1::Collection::has_loss);
  const CallPlan plan = walks ? PlanOfRangeWalk(true) : PlanOfChange();
  return CallBackups(*caller_, &BackupStub::OpenCollections, request, plan).status();
}

absl::StatusOr<service::AcceptLossResponse> BackupClient::AcceptLoss(
    const type::v1::Collection& collection, bool dry_run) const {
  service::AcceptLossRequest request;
  request.set_name(collection.name());
  request.set_id(collection.id());
  request.set_dry_run(dry_run);
  return CallBackups(*caller_, &BackupStub::AcceptLoss, request, PlanOfRangeWalk(!dry_run));
}

absl::StatusOr<service::SwapCollectionsResponse> BackupClient::Swap(
    const service::SwapCollectionsRequest& request) const {
  return CallBackups(*caller_, &BackupStub::SwapCollections, request, PlanOfRangeWalk(true));
}

absl::StatusOr<service::AppendBatchesResponse> BackupClient::AppendBatches(
    const service::AppendBatchesRequest& request) const {
  return CallBackups(*caller_, &BackupStub::AppendBatches, request, PlanOfChange());
}

uint64_t NewToken() {
  std::random_device device;
  return (uint64_t{device()} << 32 | device()) | 1;
}

}  // namespace rasputin::client::backup
