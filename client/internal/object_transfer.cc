// See object_transfer.h.

#include "client/internal/object_transfer.h"

#include <grpcpp/client_context.h>
#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <grpcpp/support/sync_stream.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {
namespace {

using grpc::internal::RpcMethod;
using object::v1::GetRequest;
using object::v1::GetResponse;
using object::v1::PutPieceRequest;

constexpr int kPiecesUnderWay = 8;
// A download asks for this much at a time. No stream is open while the sink works, so a slow sink
// meets no deadline and holds nothing at the node.
constexpr uint64_t kStepBytes = 8 << 20;
// An upload that cannot be aborted in this time is left to end by itself.
constexpr std::chrono::seconds kAbortTime(1);

// These keys are those of kv/object/README.md. They only serve to find leaders.
std::string RowKey(absl::string_view name, char kind) {
  std::string key;
  for (const char c : name) {
    key.push_back(c);
    if (c == '\0') key.push_back('\xff');
  }
  return key.append({'\0', '\1', kind});
}

std::string PieceKey(const PutPieceRequest& chunk) {
  std::string key = RowKey(chunk.name(), '\3');
  for (const uint64_t number : {chunk.upload_id(), chunk.offset()}) {
    for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  }
  return key;
}

// Threads that send the chunks of one upload, and prolong it while none come.
class PieceSenders {
 public:
  PieceSenders(const ObjectTransfer* transfer, const object::v1::BeginUploadResponse& upload)
      : transfer_(transfer), upload_(upload) {
    for (int i = 0; i < kPiecesUnderWay; ++i)
      threads_.push_back(StartQuietThread("object-put", [this] { Run(); }));
  }

  // Waits for a free thread, and exchanges `chunk` for a used one, whose memory serves again.
  // Returns the first error of any chunk.
  absl::Status Send(PutPieceRequest* chunk) {
    std::unique_lock<std::mutex> lock(mutex_);
    offered_ = chunk;
    work_.notify_one();
    taken_.wait(lock, [this] { return offered_ == nullptr; });
    return status_;
  }

  // Waits for all chunks. It must be called once.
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
    const std::chrono::milliseconds idle_max(upload_.prolong_every_ms());
    PutPieceRequest chunk;
    std::unique_lock<std::mutex> lock(mutex_);
    while (true) {
      work_.wait_for(lock, idle_max, [this] { return offered_ != nullptr || finished_; });
      if (finished_) return;
      const bool has_chunk = offered_ != nullptr;
      if (has_chunk) chunk.Swap(std::exchange(offered_, nullptr));
      taken_.notify_one();
      if (!status_.ok()) continue;
      lock.unlock();
      const absl::Status status = has_chunk ? Put(chunk) : Prolong();
      lock.lock();
      // If a failure to prolong matters, the next call will tell.
      if (has_chunk) status_.Update(status);
    }
  }

  absl::Status Put(const PutPieceRequest& chunk) const {
    const std::string key = PieceKey(chunk);
    CallPlan plan = transfer_->PatientPlan(/*mutation=*/false);
    plan.key = &key;
    object::v1::PutPieceResponse response;
    return transfer_->Call(plan, "PutPiece", chunk, &response);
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

class ObjectDownload : public Reader<GetResponse> {
 public:
  ObjectDownload(ObjectTransfer transfer, GetRequest request)
      : transfer_(std::move(transfer)),
        request_(std::move(request)),
        first_(request_.offset()),
        left_(request_.length() == 0 ? std::numeric_limits<uint64_t>::max() : request_.length()) {}

 private:
  absl::StatusOr<bool> Read(GetResponse* part) override {
    if (taken_ == parts_.size()) {
      if (left_ == 0) return End();
      if (absl::Status fetched = FetchStep(); !fetched.ok()) return fetched;
      if (!info_.has_value() && !Begin(parts_[0])) return false;
    }
    *part = std::move(parts_[taken_++]);
    const std::string& data = part->data();
    const bool fits = data.empty() || (part->offset() == request_.offset() && data.size() <= left_);
    if (!fits || api::Crc32c(data) != part->crc32c()) return Damaged(request_.offset());
    crc_ = api::JoinCrc32c(crc_, part->crc32c(), data.size());
    left_ -= data.size();
    request_.set_offset(request_.offset() + data.size());
    return true;
  }

  absl::Status FetchStep() {
    if (step_offset_ == request_.offset()) return Damaged(request_.offset());
    step_offset_ = request_.offset();
    request_.set_length(std::min(left_, kStepBytes - request_.offset() % kStepBytes));
    taken_ = 0;
    const absl::Status status =
        transfer_.caller().Call(transfer_.PatientPlan(/*mutation=*/false),
                                [&](const Caller::Channel& channel, grpc::ClientContext* context) {
                                  return ReadStep(channel, context, request_, &parts_);
                                });
    return status.ok() && parts_.empty() ? Damaged(request_.offset()) : status;
  }

  // Stays with the version that the first part names. Returns false if there is no object.
  bool Begin(const GetResponse& first) {
    if (!first.has_info()) return false;
    info_ = first.info();
    left_ = std::min(left_, info_->size() - std::min(first_, info_->size()));
    request_.clear_at();
    request_.set_version(info_->version());
    return true;
  }

  absl::StatusOr<bool> End() const {
    const bool whole = first_ == 0 && request_.offset() == info_->size();
    if (whole && crc_ != info_->crc32c()) return Damaged(0);
    return false;
  }

  const ObjectTransfer transfer_;
  GetRequest request_;  // It begins behind the last byte that was given.
  const uint64_t first_;
  uint64_t left_;
  uint32_t crc_ = 0;
  std::optional<object::v1::ObjectInfo> info_;
  std::optional<uint64_t> step_offset_;  // The last step began there.
  std::vector<GetResponse> parts_;
  size_t taken_ = 0;
};

}  // namespace

ObjectTransfer::ObjectTransfer(Caller caller, std::string collection, std::string name)
    : caller_(std::move(caller)),
      collection_(std::move(collection)),
      name_(std::move(name)),
      head_key_(RowKey(name_, '\0')) {}

CallPlan ObjectTransfer::Plan(bool mutation) const { return {&collection_, &head_key_, mutation}; }

CallPlan ObjectTransfer::PatientPlan(bool mutation) const {
  CallPlan plan = Plan(mutation);
  const ClientOptions& options = caller_.options();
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
  return caller_.Exchange(
      plan, request, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        return grpc::internal::BlockingUnaryCall(channel.get(), rpc, context, request, response);
      });
}

absl::Status ObjectTransfer::SendChunks(const object::v1::BeginUploadResponse& upload,
                                        const ReadChunk& read,
                                        object::v1::PublishRequest* publish) const {
  PieceSenders senders(this, upload);
  PutPieceRequest chunk;
  absl::Status status;
  while (status.ok()) {
    status = read(upload.piece_bytes(), chunk.mutable_data());
    if (!status.ok() || chunk.data().empty()) break;
    chunk.set_collection(collection_);
    chunk.set_name(name_);
    chunk.set_upload_id(upload.upload_id());
    chunk.set_offset(publish->size());
    chunk.set_crc32c(api::Crc32c(chunk.data()));
    publish->set_crc32c(api::JoinCrc32c(publish->crc32c(), chunk.crc32c(), chunk.data().size()));
    publish->set_size(publish->size() + chunk.data().size());
    if (publish->size() > upload.present_bytes()) {
      status = senders.Send(&chunk);
    } else if (publish->size() == upload.present_bytes() &&
               publish->crc32c() != upload.present_crc32c()) {
      status = absl::AlreadyExistsError("the upload has other bytes: begin another one");
    }
  }
  status.Update(senders.Finish());
  return status;
}

std::unique_ptr<Reader<GetResponse>> ObjectTransfer::Download(GetRequest request) const {
  return std::make_unique<ObjectDownload>(*this, std::move(request));
}

void ObjectTransfer::Abort(uint64_t upload_id) const {
  auto request = NewRequest<object::v1::AbortUploadRequest>();
  request.set_upload_id(upload_id);
  CallPlan plan = Plan(/*mutation=*/false);
  plan.wait.until = Caller::Clock::now() + kAbortTime;
  object::v1::AbortUploadResponse response;
  ObjectTransfer(caller_.WithoutCancellation(), collection_, name_)
      .Call(plan, "AbortUpload", request, &response)
      .IgnoreError();
}

}  // namespace rasputin::client
