// See etcd_source.h.

#include "client/cli/etcd/etcd_source.h"

#include <unistd.h>

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"

namespace rasputin::client::etcd {
namespace {

constexpr int64_t kPageKeysMax = 10'000;
constexpr int64_t kPageBytesWanted = 8 << 20;

etcdserverpb::RangeRequest RequestForKeysFrom(const std::string& start) {
  etcdserverpb::RangeRequest request;
  request.set_key(start.empty() ? std::string(1, '\0') : start);
  request.set_range_end(std::string(1, '\0'));
  return request;
}

etcdserverpb::RangeRequest RequestForRevision() {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_count_only(true);
  return request;
}

// etcd has the call, but keeps its answer from this caller.
bool IsForbidden(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status) ||
         absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status);
}

}  // namespace

absl::Status SourceError(const absl::Status& error) {
  if (error.ok() || absl::IsCancelled(error)) return error;
  const char* advice = "; check --from, and the flags for TLS and the user";
  if (absl::IsOutOfRange(error)) advice = "; import with --follow, which outlasts compactions";
  if (absl::IsDataLoss(error)) advice = "";
  return absl::FailedPreconditionError(
      absl::StrCat("cannot read from etcd: ", error.message(), advice));
}

absl::Status EtcdSource::Ask(const std::string& method, const EtcdLink::Message& request,
                             EtcdLink::Message* response) {
  return patience_->Insist("etcd", [&] { return link_->Call(method, request, response); });
}

absl::Status EtcdSource::Range(const etcdserverpb::RangeRequest& request,
                               etcdserverpb::RangeResponse* response) {
  if (absl::Status status = link_->Call("KV/Range", request, response); !status.ok()) return status;
  const etcdserverpb::ResponseHeader& header = response->header();
  if (cluster_id_.value_or(header.cluster_id()) != header.cluster_id()) {
    return absl::DataLossError(
        "another cluster of etcd answers now; give --from the members of one cluster");
  }
  if (header.revision() < highest_revision_) {
    return absl::DataLossError(
        "its revision has fallen, so it was restored; check that it holds what you want to move");
  }
  cluster_id_ = header.cluster_id();
  highest_revision_ = header.revision();
  return absl::OkStatus();
}

absl::StatusOr<int64_t> EtcdSource::PresentRevision() {
  etcdserverpb::RangeResponse response;
  const absl::Status status =
      patience_->Insist("etcd", [&] { return Range(RequestForRevision(), &response); });
  if (!status.ok()) return SourceError(status);
  return response.header().revision();
}

absl::StatusOr<uint64_t> EtcdSource::CountKeys(int64_t revision) {
  etcdserverpb::RangeRequest request = RequestForKeysFrom("");
  request.set_count_only(true);
  request.set_revision(revision);
  etcdserverpb::RangeResponse response;
  const absl::Status status = patience_->Insist("etcd", [&] { return Range(request, &response); });
  if (!status.ok()) return SourceError(status);
  return static_cast<uint64_t>(response.count());
}

absl::StatusOr<etcdserverpb::RangeResponse> EtcdSource::ReadPage(const std::string& start) {
  etcdserverpb::RangeRequest request = RequestForKeysFrom(start);
  etcdserverpb::RangeResponse page;
  const absl::Status status = patience_->Insist("etcd", [&] {
    for (;; page_keys_ = std::max<int64_t>(1, page_keys_ / 8)) {
      request.set_limit(page_keys_);
      absl::Status read = Range(request, &page);
      if (absl::IsDeadlineExceeded(read)) page_keys_ = std::max<int64_t>(1, page_keys_ / 8);
      if (!absl::IsResourceExhausted(read) || page_keys_ == 1) return read;
    }
  });
  if (!status.ok()) return SourceError(status);
  if (!page.more()) return page;
  if (page.kvs().empty()) return SourceError(absl::InternalError("a page has no keys"));
  const int64_t fitting =
      kPageBytesWanted * page.kvs_size() / static_cast<int64_t>(page.ByteSizeLong());
  page_keys_ = std::clamp<int64_t>(std::min(fitting, 2 * page_keys_), 1, kPageKeysMax);
  return page;
}

// A member lists the leases that it has applied, so a linearizable read brings it up to date first.
absl::StatusOr<std::vector<int64_t>> EtcdSource::ListLeases() {
  etcdserverpb::LeaseLeasesResponse listed;
  const absl::Status status = patience_->Insist("etcd", [&] {
    etcdserverpb::RangeResponse present;
    absl::Status read = Range(RequestForRevision(), &present);
    const size_t connection = link_->connection();
    if (read.ok()) {
      read = link_->Call("Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(), &listed);
    }
    if (!read.ok() || link_->connection() == connection) return read;
    return absl::UnavailableError("a member has failed while the leases were listed");
  });
  if (!status.ok()) return SourceError(status);
  std::vector<int64_t> ids;
  ids.reserve(static_cast<size_t>(listed.leases_size()));
  for (const etcdserverpb::LeaseStatus& lease : listed.leases()) ids.push_back(lease.id());
  std::sort(ids.begin(), ids.end());
  return ids;
}

absl::StatusOr<int64_t> EtcdSource::GrantedSeconds(int64_t lease) {
  const auto found = DescribeLease(lease);
  if (!found.ok()) return found.status();
  return std::max<int64_t>(found->grantedttl(), 0);
}

absl::StatusOr<etcdserverpb::LeaseTimeToLiveResponse> EtcdSource::DescribeLease(int64_t lease) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  etcdserverpb::LeaseTimeToLiveResponse response;
  const absl::Status status = Ask("Lease/LeaseTimeToLive", request, &response);
  if (!status.ok()) return SourceError(status);
  return response;
}

absl::StatusOr<EtcdSource::Authentication> EtcdSource::ReadAuthentication() {
  etcdserverpb::AuthStatusResponse response;
  absl::Status status = Ask("Auth/AuthStatus", etcdserverpb::AuthStatusRequest(), &response);
  if (status.ok()) return Authentication{response.enabled(), response.authrevision()};
  if (absl::IsUnimplemented(status)) {
    // etcd 3.4 tells it only by the error of a login.
    etcdserverpb::AuthenticateResponse granted;
    status = Ask("Auth/Authenticate", etcdserverpb::AuthenticateRequest(), &granted);
    if (NeedsNoLogin(status) || absl::IsUnimplemented(status)) {
      return Authentication();
    }
  }
  if (!status.ok() && !IsForbidden(status)) return SourceError(status);
  return Authentication{true, std::nullopt};
}

absl::StatusOr<std::optional<EtcdSource::UserCounts>> EtcdSource::CountUsers() {
  etcdserverpb::AuthUserListResponse users;
  etcdserverpb::AuthRoleListResponse roles;
  absl::Status status = Ask("Auth/UserList", etcdserverpb::AuthUserListRequest(), &users);
  if (status.ok()) status = Ask("Auth/RoleList", etcdserverpb::AuthRoleListRequest(), &roles);
  if (IsForbidden(status)) return std::optional<UserCounts>();
  // A server without these calls has no users.
  if (!status.ok() && !absl::IsUnimplemented(status)) return SourceError(status);
  return std::optional(UserCounts{static_cast<uint64_t>(users.users_size()),
                                  static_cast<uint64_t>(roles.roles_size())});
}

std::optional<etcdserverpb::StatusResponse> EtcdSource::ReadStatus() {
  etcdserverpb::StatusResponse response;
  if (!link_->Call("Maintenance/Status", etcdserverpb::StatusRequest(), &response).ok()) return {};
  return response;
}

// An error of this machine lands in `local`, so that it is not taken for one of etcd.
absl::Status EtcdSource::Stream(LocalFile* file,
                                const std::function<absl::Status(uint64_t, uint64_t)>& on_bytes,
                                absl::Status* local) {
  etcdserverpb::RangeResponse present;
  if (absl::Status status = Range(RequestForRevision(), &present); !status.ok()) return status;
  if (ftruncate(file->descriptor(), 0) != 0 || lseek(file->descriptor(), 0, SEEK_SET) != 0) {
    *local = file->Error("write");
  }
  const std::unique_ptr<EtcdStream> stream =
      link_->Open("Maintenance/Snapshot", etcdserverpb::SnapshotRequest(), /*leaves_open=*/false);
  etcdserverpb::SnapshotResponse part;
  for (uint64_t bytes = 0; local->ok();) {
    const absl::StatusOr<EtcdStream::Arrival> arrival = stream->Next(&part, link_->timeout());
    if (absl::IsCancelled(arrival.status())) return absl::UnavailableError("the member stops");
    if (!arrival.ok() || *arrival == EtcdStream::Arrival::kEnd) return arrival.status();
    if (*arrival == EtcdStream::Arrival::kNothingYet) return EtcdTimeoutError();
    bytes += part.blob().size();
    *local = file->Write(part.blob());
    local->Update(on_bytes(bytes, bytes + part.remaining_bytes()));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> EtcdSource::Download(
    LocalFile* file, const std::function<absl::Status(uint64_t, uint64_t)>& on_bytes) {
  absl::Status local;
  const absl::Status status =
      patience_->Insist("etcd", [&] { return Stream(file, on_bytes, &local); });
  if (!local.ok()) return local;
  if (IsForbidden(status) || absl::IsUnimplemented(status)) return false;
  if (!status.ok()) return SourceError(status);
  return true;
}

}  // namespace rasputin::client::etcd
