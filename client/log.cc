// See log.h.

#include "client/log.h"

#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <zlib.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/internal/attempts.h"
#include "client/internal/caller.h"
#include "client/internal/grpc_error.h"
#include "client/internal/request_stamp.h"
#include "client/internal/response_stream.h"
#include "client/internal/session.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

using log::v1::ReadRequest;
using log::v1::ReadResponse;

// The readers of a failed node spread their return over this time.
constexpr uint64_t kReturnPauseMaxMs = 100;

std::string LogPath(const char* method) {
  return absl::StrCat("/rasputin.log.v1.LogService/", method);
}

// Returns a key in the range of the partition's head, as kv/log/README.md defines them.
std::string HeadKeyOf(const std::string& stream, uint32_t partition) {
  std::string key = absl::StrReplaceAll(stream, {{{"\0", 1}, {"\0\xff", 2}}});
  key += {'\0', '\1', static_cast<char>(partition >> 8), static_cast<char>(partition)};
  return key.append(sizeof(uint64_t), '\xff');
}

// One read, over as many streams as it takes.
class Reading {
 public:
  Reading(Caller* caller, ReadRequest request, const WaitOptions& wait)
      : caller_(caller), request_(std::move(request)), wait_(wait) {}

  absl::Status Run(const Log::Take& take) {
    absl::Status status = Open();
    if (!status.ok()) return status;
    const uint64_t first = response_.next_offset();
    const uint64_t all = (request_.follow() ? ~uint64_t{0} : response_.end_offset()) - first;
    const uint64_t until = first + (request_.limit() == 0 ? all : std::min(all, request_.limit()));
    while (status.ok()) {
      CutAt(until);
      const uint64_t next = response_.next_offset();
      if (!take(response_) || next == until) break;
      // "From the end" must not begin again at another node, which would skip records.
      request_.set_from_offset(next);
      request_.set_limit(until - next);
      const grpc::Status read = stream_->Read(
          std::min<Clock::duration>(caller_->options().silence_max, wait_.until - Clock::now()),
          &response_);
      if (wait_.IsCancelled()) return CancelledByCaller();
      if (wait_.IsOver()) break;
      if (read.ok()) {
        failing_since_.reset();
      } else {
        status = Resume(ToAbslStatus(ErrorOf(read)));
      }
    }
    return status;
  }

 private:
  using Clock = std::chrono::steady_clock;

  // Finds a node that gives a first response. The first choice is the leader of the head.
  absl::Status Open() {
    const std::string key = HeadKeyOf(request_.stream(), request_.partition());
    CallPlan plan;
    if (!stream_.has_value()) plan = {&request_.collection(), &key};
    plan.follower = plan.key != nullptr && (request_.staleness_max_ms() != 0 || request_.at() != 0);
    plan.recent_method = true;
    plan.attempt_time_max =
        std::min(caller_->options().silence_max, caller_->options().deadline / 2);
    plan.wait = wait_;
    return caller_->Call(plan, [this](const Caller::Channel& channel,
                                      grpc::ClientContext* attempt) {
      stream_.emplace(channel, "/rasputin.log.v1.LogService/Read", request_, wait_.cancellation);
      return stream_->Read(attempt->deadline() - std::chrono::system_clock::now(), &response_);
    });
  }

  absl::Status Resume(const absl::Status& error) {
    if (absl::IsOutOfRange(error) || absl::IsNotFound(error) || absl::IsInvalidArgument(error))
      return error;
    if (!failing_since_.has_value()) failing_since_ = Clock::now();
    if (Clock::now() - *failing_since_ > caller_->options().deadline) return error;
    caller_->MoveOnFrom(stream_->channel());
    wait_.Pause(std::chrono::milliseconds(RandomId() % kReturnPauseMaxMs));
    return Open();
  }

  // A resumed stream goes too far if it has begun behind trimmed records.
  void CutAt(uint64_t until) {
    if (response_.next_offset() <= until) return;
    response_.set_next_offset(until);
    auto& batches = *response_.mutable_batches();
    while (!batches.empty() && batches.rbegin()->first_offset() >= until) batches.RemoveLast();
    if (batches.empty()) return;
    log::v1::Batch& last = *batches.rbegin();
    while (last.first_offset() + last.records_size() > until) last.mutable_records()->RemoveLast();
  }

  Caller* const caller_;
  ReadRequest request_;
  const WaitOptions wait_;
  ReadResponse response_;
  std::optional<ResponseStream<ReadResponse>> stream_;
  // Since then, no stream has got beyond its first response.
  std::optional<Clock::time_point> failing_since_;
};

}  // namespace

class Log::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : caller_(options), reading_caller_(options), session_(RandomId) {}

  template <typename Response>
  absl::StatusOr<Response> Call(const std::string& path, CallPlan plan,
                                const google::protobuf::MessageLite& request) {
    plan.recent_method = true;
    Response response;
    google::protobuf::MessageLite* const answer = &response;
    const absl::Status status =
        caller_.Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
          return grpc::internal::BlockingUnaryCall(
              channel.get(), {path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC}, context,
              request, answer);
        });
    if (!status.ok()) return status;
    return response;
  }

  template <typename Response, typename Request>
  absl::StatusOr<Response> Write(const char* method, uint32_t partition, Request* request) {
    const std::string key = HeadKeyOf(request->stream(), partition);
    *request->mutable_request_id() = session_.Begin(1, NowMs());
    auto response = Call<Response>(LogPath(method),
                                   {&request->collection(), &key, /*mutation=*/true}, *request);
    session_.Done(request->request_id());
    return response;
  }

  Caller* reading_caller() { return &reading_caller_; }

 private:
  Caller caller_;
  // Followers of 1,024 partitions take all streams of a connection, so reads have their own.
  Caller reading_caller_;
  Session session_;
};

Log::Log(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Log::~Log() = default;

absl::StatusOr<log::v1::AppendResponse> Log::Append(log::v1::AppendRequest request) {
  return impl_->Write<log::v1::AppendResponse>("Append", request.partition(), &request);
}

absl::Status Log::Read(ReadRequest request, const Take& take, const WaitOptions& wait) {
  // `ends_at` must not make a part of the records look like all of them.
  const auto ends_at = impl_->reading_caller()->options().ends_at;
  const bool must_finish = !request.follow() && ends_at < wait.until;
  const WaitOptions bounded{wait.cancellation, std::min(wait.until, ends_at)};
  absl::Status status = Reading(impl_->reading_caller(), std::move(request), bounded).Run(take);
  if (!status.ok() || !must_finish || std::chrono::steady_clock::now() < ends_at) return status;
  return absl::DeadlineExceededError("the read had not come to its end");
}

absl::StatusOr<log::v1::TrimResponse> Log::Trim(const log::v1::TrimRequest& request) {
  return impl_->Call<log::v1::TrimResponse>(LogPath("Trim"), {nullptr, nullptr, /*mutation=*/true},
                                            request);
}

absl::StatusOr<log::v1::DescribeResponse> Log::Describe(log::v1::DescribeRequest request) {
  log::v1::DescribeResponse all;
  do {
    const auto page = impl_->Call<log::v1::DescribeResponse>(LogPath("Describe"), {}, request);
    if (!page.ok()) return page.status();
    all.MergeFrom(*page);
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  all.clear_next_page_token();
  return all;
}

absl::StatusOr<uint32_t> Log::PartitionCount(const std::string& collection) {
  admin::v1::GetCollectionRequest request;
  request.set_name(collection);
  const auto found = impl_->Call<admin::v1::GetCollectionResponse>(
      "/rasputin.admin.v1.CollectionService/GetCollection", {}, request);
  if (!found.ok()) return found.status();
  if (const uint32_t count = found->collection().options().partitions(); count != 0) return count;
  return InvalidRequestError(
      absl::StrCat("collection ", found->collection().name(),
                   " is not of type log: name one that was created with --type log"));
}

absl::StatusOr<log::v1::ListResponse> Log::List(const log::v1::ListRequest& request) {
  return impl_->Call<log::v1::ListResponse>(LogPath("List"), {}, request);
}

absl::StatusOr<log::v1::SetPositionResponse> Log::SetPosition(log::v1::SetPositionRequest request) {
  return impl_->Write<log::v1::SetPositionResponse>("SetPosition", request.partition(), &request);
}

absl::Status Log::Join(log::v1::JoinRequest request) {
  return impl_->Write<log::v1::JoinResponse>("Join", 0, &request).status();
}

absl::StatusOr<log::v1::ClaimResponse> Log::Claim(log::v1::ClaimRequest request) {
  return impl_->Write<log::v1::ClaimResponse>("Claim", request.partition(), &request);
}

absl::Status Log::Release(log::v1::ReleaseRequest request) {
  return impl_->Write<log::v1::ReleaseResponse>("Release", request.partition(), &request).status();
}

uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count) {
  return static_cast<uint32_t>(crc32_z(0, reinterpret_cast<const Bytef*>(key.data()), key.size()) %
                               partition_count);
}

}  // namespace rasputin::client
