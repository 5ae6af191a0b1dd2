// See keyspace_client.h.

#include "client/cli/backup/keyspace_client.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/restores/revision_rule.h"
#include "client/internal/caller.h"
#include "rasputin/keyspace/v1/keyspace.grpc.pb.h"

namespace rasputin::client::backup {
namespace {

using KeyspaceStub = keyspace::v1::KeyspaceService::Stub;

constexpr size_t kKeyspaceBatchItemsMax = 1024;
constexpr uint64_t kKeyspaceBatchBytesMax = 512 << 10;

template <typename Request, typename Response>
absl::StatusOr<Response> CallKeyspace(const Caller& caller, const std::string& name,
                                      grpc::Status (KeyspaceStub::*method)(grpc::ClientContext*,
                                                                           const Request&,
                                                                           Response*),
                                      Request request, bool mutation = false) {
  request.set_collection(name);
  CallPlan plan;
  plan.mutation = mutation;
  Response response;
  const absl::Status status =
      caller.Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        return (KeyspaceStub(channel).*method)(context, request, &response);
      });
  if (!status.ok()) return status;
  return response;
}

}  // namespace

KeyspaceClient::KeyspaceClient(const ClientOptions& cluster, std::string name)
    : caller_(std::make_unique<Caller>(cluster)), name_(std::move(name)) {}

KeyspaceClient::~KeyspaceClient() = default;

absl::StatusOr<keyspace::v1::DescribeResponse> KeyspaceClient::Describe(uint64_t at_version) const {
  keyspace::v1::DescribeRequest request;
  request.set_at_version(at_version);
  return CallKeyspace(*caller_, name_, &KeyspaceStub::Describe, request);
}

absl::StatusOr<keyspace::v1::DumpResponse> KeyspaceClient::DumpPage(
    keyspace::v1::DumpRequest request) const {
  return CallKeyspace(*caller_, name_, &KeyspaceStub::Dump, std::move(request));
}

absl::Status KeyspaceClient::Dump(keyspace::v1::DumpRequest* request, const TakePage& take) const {
  do {
    const auto page = DumpPage(*request);
    if (!page.ok()) return page.status();
    request->set_revision(page->revision());
    if (absl::Status status = take(*page); !status.ok()) return status;
    request->set_resume_key(page->resume_key());
  } while (!request->resume_key().empty());
  return absl::OkStatus();
}

absl::StatusOr<std::vector<int64_t>> KeyspaceClient::ListLoadedLeases() const {
  std::vector<int64_t> ids;
  keyspace::v1::DumpRequest request;
  request.set_leases(true);
  const absl::Status status = Dump(&request, [&](const keyspace::v1::DumpResponse& page) {
    for (const keyspace::v1::Lease& lease : page.leases()) ids.push_back(lease.id());
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return ids;
}

absl::StatusOr<keyspace::v1::ListChangesResponse> KeyspaceClient::ListChanges(
    keyspace::v1::ListChangesRequest request) const {
  return CallKeyspace(*caller_, name_, &KeyspaceStub::ListChanges, std::move(request));
}

absl::Status KeyspaceClient::Load(keyspace::v1::LoadRequest request) const {
  return CallKeyspace(*caller_, name_, &KeyspaceStub::Load, std::move(request), true).status();
}

absl::StatusOr<keyspace::v1::DeletePrefixResponse> KeyspaceClient::DeletePrefix(
    keyspace::v1::DeletePrefixRequest request) const {
  return CallKeyspace(*caller_, name_, &KeyspaceStub::DeletePrefix, std::move(request), true);
}

absl::Status KeyspaceBatch::Add(keyspace::v1::Key key) {
  const absl::Status status = MakeRoom(key.ByteSizeLong());
  keys_[key.key()].Swap(&key);
  return status;
}

absl::Status KeyspaceBatch::Add(const keyspace::v1::Lease& lease) {
  const absl::Status status = MakeRoom(lease.ByteSizeLong());
  leases_[lease.id()] = lease;
  return status;
}

absl::Status KeyspaceBatch::Remove(const std::string& key) {
  keyspace::v1::Key removed;
  removed.set_key(key);
  return Add(std::move(removed));
}

absl::Status KeyspaceBatch::MakeRoom(uint64_t bytes) {
  const bool fits = bytes_ + bytes <= kKeyspaceBatchBytesMax &&
                    keys_.size() + leases_.size() < kKeyspaceBatchItemsMax;
  const absl::Status status = fits ? absl::OkStatus() : Flush();
  bytes_ += bytes;
  return status;
}

absl::Status KeyspaceBatch::Flush() {
  if (std::exchange(bytes_, 0) == 0) return absl::OkStatus();
  keyspace::v1::LoadRequest request;
  for (auto& [id, lease] : std::exchange(leases_, {})) *request.add_leases() = std::move(lease);
  for (auto& [name, key] : std::exchange(keys_, {})) *request.add_keys() = std::move(key);
  return send_(std::move(request));
}

absl::Status KeyspaceBatch::SendAlone(keyspace::v1::LoadRequest request) {
  const absl::Status status = Flush();
  return status.ok() ? send_(std::move(request)) : status;
}

absl::Status KeyspaceBatch::Begin() {
  keyspace::v1::LoadRequest request;
  request.set_begin(true);
  return SendAlone(std::move(request));
}

absl::Status KeyspaceBatch::RemoveLeases(const std::vector<int64_t>& ids) {
  absl::Status status = Flush();
  for (size_t first = 0; status.ok() && first < ids.size(); first += kKeyspaceBatchItemsMax) {
    const size_t end = std::min(ids.size(), first + kKeyspaceBatchItemsMax);
    keyspace::v1::LoadRequest request;
    for (size_t i = first; i < end; ++i) request.add_ended_leases(ids[i]);
    status = send_(std::move(request));
  }
  return status;
}

absl::Status KeyspaceBatch::ReplaceUsers(const std::vector<keyspace::v1::Users>& parts) {
  keyspace::v1::LoadRequest request;
  request.set_clear_users(true);
  absl::Status status = SendAlone(request);
  request.clear_clear_users();
  for (const keyspace::v1::Users& part : parts) {
    *request.mutable_users() = part;
    if (status.ok()) status = send_(request);
  }
  return status;
}

absl::Status KeyspaceBatch::End(uint64_t revision) {
  keyspace::v1::LoadRequest request;
  request.set_end_revision(revision);
  return SendAlone(std::move(request));
}

std::string LongRevisionText(const std::string& name, uint64_t revision) {
  if (revision <= api::kLuaRevisionMax) return "";
  return absl::StrCat(
      "the keyspace '", name, "' goes on at revision ", revision,
      ", because its revision must not fall; clients in Lua round numbers of more than 14 digits "
      "and then miss events, so copy their keys into a new keyspace");
}

}  // namespace rasputin::client::backup
