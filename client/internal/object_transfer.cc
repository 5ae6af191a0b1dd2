// See object_transfer.h.

#include "client/internal/object_transfer.h"

#include <grpcpp/client_context.h>
#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <grpcpp/support/sync_stream.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <limits>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"

namespace rasputin::client {
namespace {

using grpc::internal::RpcMethod;
using object::v1::GetRequest;
using object::v1::GetResponse;
using object::v1::ObjectInfo;
using object::v1::PutPieceRequest;

constexpr int kPiecesUnderWay = 8;
// A download asks for this much at a time. No stream is open while the sink works, so a slow sink
// meets no deadline and holds nothing at the node.
constexpr uint64_t kStepBytes = 8 << 20;

// These keys are those of kv/object/README.md. They only serve to find leaders.
std::string RowKey(absl::string_view name, char kind) {
  std::string key;
  for (const char c : name) {
    key.push_back(c);
    if (c == '\0') key.push_back('\xff');
  }
  return key.append({'\0', '\1', kind});
}

std::string PieceKey(const PutPieceRequest& piece) {
  std::string key = RowKey(piece.name(), '\3');
  for (const uint64_t number : {piece.upload_id(), piece.offset()}) {
    for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  }
  return key;
}

// Threads that send the pieces of one upload, and prolong it while none come.
class PieceSenders {
 public:
  PieceSenders(const ObjectTransfer* transfer, const object::v1::BeginUploadResponse& upload)
      : transfer_(transfer), upload_(upload) {
    for (int i = 0; i < kPiecesUnderWay; ++i) threads_.emplace_back([this] { Run(); });
  }

  // Waits for a free thread, and exchanges `piece` for a used one, whose memory serves again.
  // Returns the first error of any piece.
  absl::Status Send(PutPieceRequest* piece) {
    std::unique_lock<std::mutex> lock(mutex_);
    offered_ = piece;
    work_.notify_one();
    taken_.wait(lock, [this] { return offered_ == nullptr; });
    return status_;
  }

  // Waits for all pieces. It must be called once.
  absl::Status Finish() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      finished_ = true;
    }
    work_.notify_all();
    for (std::thread& thread : threads_) thread.join();
    return status_;
  }

 private:
  void Run() {
    pthread_setname_np(pthread_self(), "object-put");
    const std::chrono::milliseconds idle_max(upload_.prolong_every_ms());
    PutPieceRequest piece;
    std::unique_lock<std::mutex> lock(mutex_);
    while (true) {
      work_.wait_for(lock, idle_max, [this] { return offered_ != nullptr || finished_; });
      if (finished_) return;
      const bool has_piece = offered_ != nullptr;
      if (has_piece) piece.Swap(std::exchange(offered_, nullptr));
      taken_.notify_one();
      if (!status_.ok()) continue;
      lock.unlock();
      const absl::Status status = has_piece ? Put(piece) : Prolong();
      lock.lock();
      // If a failure to prolong matters, the next call will tell.
      if (has_piece) status_.Update(status);
    }
  }

  absl::Status Put(const PutPieceRequest& piece) const {
    const std::string key = PieceKey(piece);
    CallPlan plan = transfer_->PatientPlan(/*mutation=*/false);
    plan.key = &key;
    object::v1::PutPieceResponse response;
    return transfer_->Call(plan, "PutPiece", piece, &response);
  }

  absl::Status Prolong() const {
    auto request = transfer_->NewRequest<object::v1::ProlongUploadRequest>();
    request.set_upload_id(upload_.upload_id());
    object::v1::ProlongUploadResponse response;
    return transfer_->Call(transfer_->Plan(/*mutation=*/false), "ProlongUpload", request,
                           &response);
  }

  const ObjectTransfer* const transfer_;
  const object::v1::BeginUploadResponse upload_;
  std::mutex mutex_;
  std::condition_variable work_;
  std::condition_variable taken_;
  PutPieceRequest* offered_ = nullptr;
  bool finished_ = false;
  absl::Status status_;
  std::vector<std::thread> threads_;
};

// A stream that breaks after some bytes counts as a success, because the next step continues it.
grpc::Status ReadStep(const Caller::Channel& channel, grpc::ClientContext* context,
                      const GetRequest& request, std::vector<GetResponse>* responses) {
  const RpcMethod method("/rasputin.object.v1.ObjectService/Get", RpcMethod::SERVER_STREAMING);
  const std::unique_ptr<grpc::ClientReader<GetResponse>> reader(
      grpc::internal::ClientReaderFactory<GetResponse>::Create(channel.get(), method, context,
                                                               request));
  responses->clear();
  while (reader->Read(&responses->emplace_back())) {
  }
  responses->pop_back();
  const grpc::Status status = reader->Finish();
  return responses->empty() || responses->back().data().empty() ? status : grpc::Status::OK;
}

absl::Status Damaged(uint64_t offset) {
  return absl::DataLossError(
      absl::StrCat("the bytes of the object are missing or fail their checksum at offset ", offset,
                   ": read it again through another node, and check the network and the memory"));
}

}  // namespace

ObjectTransfer::ObjectTransfer(Caller* caller, std::string collection, std::string name)
    : caller_(caller),
      collection_(std::move(collection)),
      name_(std::move(name)),
      head_key_(RowKey(name_, '\0')) {}

CallPlan ObjectTransfer::Plan(bool mutation) const {
  CallPlan plan{&collection_, &head_key_, mutation};
  plan.recent_method = true;
  return plan;
}

CallPlan ObjectTransfer::PatientPlan(bool mutation) const {
  CallPlan plan = Plan(mutation);
  const ClientOptions& options = caller_->options();
  if (options.attempt_time_max.count() != 0) {
    plan.attempt_time_max = std::max(options.attempt_time_max, options.deadline / 2);
  }
  return plan;
}

absl::Status ObjectTransfer::Call(const CallPlan& plan, absl::string_view method,
                                  const google::protobuf::MessageLite& request,
                                  google::protobuf::MessageLite* response) const {
  const std::string path = absl::StrCat("/rasputin.object.v1.ObjectService/", method);
  const RpcMethod rpc(path.c_str(), RpcMethod::NORMAL_RPC);
  return caller_->Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    return grpc::internal::BlockingUnaryCall(channel.get(), rpc, context, request, response);
  });
}

absl::Status ObjectTransfer::SendPieces(const object::v1::BeginUploadResponse& upload,
                                        const ReadPiece& read,
                                        object::v1::PublishRequest* publish) const {
  PieceSenders senders(this, upload);
  PutPieceRequest piece;
  absl::Status status;
  while (status.ok()) {
    status = read(upload.piece_bytes(), piece.mutable_data());
    if (!status.ok() || piece.data().empty()) break;
    piece.set_collection(collection_);
    piece.set_name(name_);
    piece.set_upload_id(upload.upload_id());
    piece.set_offset(publish->size());
    piece.set_crc32c(api::Crc32c(piece.data()));
    publish->set_crc32c(api::JoinCrc32c(publish->crc32c(), piece.crc32c(), piece.data().size()));
    publish->set_size(publish->size() + piece.data().size());
    status = senders.Send(&piece);
  }
  status.Update(senders.Finish());
  return status;
}

absl::StatusOr<std::optional<ObjectInfo>> ObjectTransfer::Download(GetRequest request,
                                                                   const Sink& sink) const {
  const uint64_t first = request.offset();
  uint64_t left = request.length() == 0 ? std::numeric_limits<uint64_t>::max() : request.length();
  uint32_t crc = 0;
  std::optional<ObjectInfo> info;
  std::vector<GetResponse> responses;
  while (left > 0) {
    const uint64_t step_offset = request.offset();
    request.set_length(std::min(left, kStepBytes - step_offset % kStepBytes));
    absl::Status status =
        caller_->Call(PatientPlan(/*mutation=*/false),
                      [&](const Caller::Channel& channel, grpc::ClientContext* context) {
                        return ReadStep(channel, context, request, &responses);
                      });
    if (!status.ok()) return status;
    if (responses.empty()) return Damaged(step_offset);
    if (!info.has_value()) {
      if (!responses[0].has_info()) return info;
      info = responses[0].info();
      left = std::min(left, info->size() - std::min(first, info->size()));
      request.clear_at();
      request.set_version(info->version());
    }
    for (const GetResponse& response : responses) {
      const std::string& data = response.data();
      const bool fits =
          data.empty() || (response.offset() == request.offset() && data.size() <= left);
      if (!fits || api::Crc32c(data) != response.crc32c()) return Damaged(request.offset());
      crc = api::JoinCrc32c(crc, response.crc32c(), data.size());
      left -= data.size();
      request.set_offset(request.offset() + data.size());
      if (status = sink(*info, data); !status.ok()) return status;
    }
    if (left > 0 && request.offset() == step_offset) return Damaged(step_offset);
  }
  if (first == 0 && request.offset() == info->size() && crc != info->crc32c()) return Damaged(0);
  return info;
}

}  // namespace rasputin::client
