// See objects.h. A small object is one message of Put. A larger one is an upload.

#include "client/objects.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "api/text/reason.h"
#include "client/internal/caller.h"
#include "client/internal/object_transfer.h"
#include "client/internal/request_stamp.h"
#include "client/internal/session.h"
#include "client/internal/source_file.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using object::v1::PublishRequest;
using object::v1::PutRequest;
using object::v1::PutResponse;

constexpr size_t kSmallBytesMax = 1 << 20;
constexpr size_t kFirstReadBytes = 64 << 10;

// The bytes of an object: some in memory, and then those of a source.
class Input {
 public:
  Input(std::string first, const Objects::Source* source)
      : first_(std::move(first)), source_(source), ended_(*source == nullptr) {}

  // Reads until it is clear whether the object is small. If so, it moves all bytes to `data`.
  absl::StatusOr<bool> TakeIfSmall(std::string* data) {
    while (!ended_ && first_.size() <= kSmallBytesMax) {
      const size_t filled = first_.size();
      first_.resize(std::clamp(4 * filled, kFirstReadBytes, kSmallBytesMax + 1));
      if (absl::Status status = Fill(filled, &first_); !status.ok()) return status;
    }
    if (first_.size() > kSmallBytesMax) return false;
    data->swap(first_);
    return true;
  }

  absl::Status Read(size_t size, std::string* chunk) {
    chunk->resize(size);
    const size_t copied = first_.copy(chunk->data(), size, taken_);
    taken_ += copied;
    return Fill(copied, chunk);
  }

 private:
  // Fills the rest of `buffer`, and shortens it if the source ends.
  absl::Status Fill(size_t filled, std::string* buffer) {
    while (!ended_ && filled < buffer->size()) {
      const absl::StatusOr<size_t> read =
          (*source_)(buffer->data() + filled, buffer->size() - filled);
      if (!read.ok()) return read.status();
      ended_ = *read == 0;
      filled += *read;
    }
    buffer->resize(filled);
    return absl::OkStatus();
  }

  std::string first_;
  size_t taken_ = 0;
  const Objects::Source* const source_;
  bool ended_;
};

// Spares an upload whose condition fails already. Publish judges it again, so errors do not matter.
std::optional<PutResponse> FailEarly(const ObjectTransfer& transfer,
                                     const object::v1::PutOptions& options) {
  if (!options.expected_absent() && options.expected_version() == 0) return std::nullopt;
  object::v1::StatResponse found;
  const absl::Status status = transfer.Call(transfer.Plan(/*mutation=*/false), "Stat",
                                            transfer.NewRequest<object::v1::StatRequest>(), &found);
  if (!status.ok() || found.info().version() == options.expected_version()) return std::nullopt;
  PutResponse response;
  response.set_version(found.info().version());
  return response;
}

// Returns "" for a put with a condition, because two callers who share an upload would both
// succeed.
std::string ResumeKeyOf(const SourceFile& file, const object::v1::PutOptions& options) {
  if (options.expected_case() != object::v1::PutOptions::EXPECTED_NOT_SET) return "";
  const object::v1::Attributes& attributes = options.attributes();
  std::string texts = attributes.content_type();
  for (const auto& [key, value] : std::map<std::string, std::string>(attributes.metadata().begin(),
                                                                     attributes.metadata().end())) {
    absl::StrAppend(&texts, "\n", key.size(), " ", key, value);
  }
  return absl::StrCat(file.Identity(), " ", options.expires_after_ms(), " ", options.expires(), " ",
                      api::Crc32c(texts));
}

// A node counts the chunks of an upload range after range.
CallPlan WithTimeToCount(CallPlan plan, uint64_t size) {
  plan.time_added = std::chrono::milliseconds(500) * (size >> 30);
  return plan;
}

bool IsOutage(const absl::Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error);
}

absl::StatusOr<object::v1::BeginUploadResponse> BeginUpload(const ObjectTransfer& transfer,
                                                            const PutRequest& request,
                                                            const std::string& resume_key) {
  auto begin = transfer.NewRequest<object::v1::BeginUploadRequest>();
  *begin.mutable_options() = request.options();
  begin.set_size(request.size());
  begin.set_resume_key(resume_key);
  const CallPlan plan =
      WithTimeToCount(transfer.Plan(/*mutation=*/false), resume_key.empty() ? 0 : request.size());
  object::v1::BeginUploadResponse upload;
  const absl::Status begun = transfer.Call(plan, "BeginUpload", begin, &upload);
  if (!begun.ok()) return AsNotExecuted(begun);
  return upload;
}

absl::Status CheckAnnounced(const PutRequest& announced, const PublishRequest& sent) {
  if (announced.size() != 0 && announced.size() != sent.size()) {
    return InvalidRequestError(absl::StrCat(sent.size(), " bytes were read, but ", announced.size(),
                                            " were announced: check its source"));
  }
  if (announced.has_crc32c() && announced.crc32c() != sent.crc32c()) {
    return InvalidRequestError("the object does not have the announced checksum: check its source");
  }
  return absl::OkStatus();
}

}  // namespace

class Objects::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : caller_(options), session_(std::make_shared<Session>(RandomId)) {}
  Impl(const Impl& other, const CallOptions& options)
      : caller_(other.caller_.With(options)), session_(other.session_) {}

  ObjectTransfer To(const std::string& collection, const std::string& name) {
    return {caller_, collection, name};
  }

  absl::StatusOr<PutResponse> Put(PutRequest request, const Source& source, bool allow_empty);
  absl::StatusOr<PutResponse> PutFile(PutRequest request, SourceFile& file,
                                      const std::function<void(uint64_t)>& on_progress,
                                      bool allow_empty);

  // Changes an object under a new request id.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Write(const ObjectTransfer& transfer, const CallPlan& plan,
                                 absl::string_view method, Request* request) {
    *request->mutable_request_id() = session_->Begin(1, NowMs());
    Response response;
    const absl::Status status = transfer.Call(plan, method, *request, &response);
    session_->Done(request->request_id());
    if (!status.ok()) return status;
    return response;
  }

  // With `resume_key`, an upload that meets an outage stays open for a later call.
  absl::StatusOr<PutResponse> Upload(const ObjectTransfer& transfer, const PutRequest& request,
                                     const std::string& resume_key, Input* input) {
    const auto upload = BeginUpload(transfer, request, resume_key);
    if (!upload.ok()) return upload.status();
    absl::StatusOr<PutResponse> response = Complete(transfer, request, *upload, input);
    const bool stays = !resume_key.empty() && IsOutage(response.status());
    if (!stays && (!response.ok() || !response->success())) transfer.Abort(upload->upload_id());
    return response;
  }

 private:
  absl::StatusOr<PutResponse> Complete(const ObjectTransfer& transfer, const PutRequest& request,
                                       const object::v1::BeginUploadResponse& upload,
                                       Input* input) {
    auto publish = transfer.NewRequest<PublishRequest>();
    publish.set_upload_id(upload.upload_id());
    *publish.mutable_options() = request.options();
    const auto read = [&](size_t size, std::string* chunk) {
      const bool too_long = request.size() != 0 && publish.size() > request.size();
      return too_long ? CheckAnnounced(request, publish) : input->Read(size, chunk);
    };
    absl::Status status = transfer.SendChunks(upload, read, &publish);
    if (status.ok()) status = CheckAnnounced(request, publish);
    if (!status.ok()) return AsNotExecuted(status);
    const CallPlan plan = WithTimeToCount(transfer.PatientPlan(/*mutation=*/true), publish.size());
    const auto published = Write<object::v1::PublishResponse>(transfer, plan, "Publish", &publish);
    if (!published.ok()) return published.status();
    return published->result();
  }

  const Caller caller_;
  const std::shared_ptr<Session> session_;
};

Objects::Objects(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}

Objects::Objects(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Objects::Objects(Objects&& other) noexcept = default;
Objects::~Objects() = default;

Objects Objects::With(const CallOptions& options) const {
  return Objects(std::make_unique<Impl>(*impl_, options));
}

absl::StatusOr<PutResponse> Objects::Impl::Put(PutRequest request, const Source& source,
                                               bool allow_empty) {
  const ObjectTransfer transfer = To(request.collection(), request.name());
  Input input(std::exchange(*request.mutable_data(), {}), &source);
  const absl::StatusOr<bool> small = input.TakeIfSmall(request.mutable_data());
  if (!small.ok()) return AsNotExecuted(small.status());
  if (*small) {
    if (request.data().empty() && source != nullptr && !allow_empty) {
      return api::Because(
          api::Reason::kEmptyInput,
          UnmetConditionError(
              "the source gave no byte, so nothing was stored; rewind it or make it anew, or set "
              "`allow_empty` to store an empty object"));
    }
    if (!request.has_crc32c()) request.set_crc32c(api::Crc32c(request.data()));
    return Write<PutResponse>(transfer, transfer.PatientPlan(/*mutation=*/true), "Put", &request);
  }
  if (auto failed = FailEarly(transfer, request.options()); failed.has_value()) return *failed;
  return Upload(transfer, request, "", &input);
}

absl::StatusOr<PutResponse> Objects::Impl::PutFile(PutRequest request, SourceFile& file,
                                                   const std::function<void(uint64_t)>& on_progress,
                                                   bool allow_empty) {
  request.clear_data();
  const Source source = [&](char* buffer, size_t size) {
    absl::StatusOr<size_t> read = file.Read(buffer, size);
    if (on_progress != nullptr) on_progress(file.bytes_read());
    return read;
  };
  if (file.size() <= kSmallBytesMax) {
    return Put(std::move(request), source, allow_empty || file.is_empty());
  }
  if (request.size() != 0 && request.size() != file.size()) {
    return InvalidRequestError(absl::StrCat("the file has ", file.size(), " bytes, but ",
                                            request.size(), " were announced: check its source"));
  }
  request.set_size(file.size());
  // These bytes show it if the file is written anew, and longer, while the upload begins.
  std::string head(4096, '\0');
  const absl::StatusOr<size_t> head_size = file.Read(head.data(), head.size());
  if (!head_size.ok()) return head_size.status();
  head.resize(*head_size);
  const ObjectTransfer transfer = To(request.collection(), request.name());
  if (auto failed = FailEarly(transfer, request.options()); failed.has_value()) return *failed;
  const std::string resume_key = ResumeKeyOf(file, request.options());
  Input input(std::move(head), &source);
  absl::StatusOr<PutResponse> response = Upload(transfer, request, resume_key, &input);
  // The upload may have held other bytes, or another caller has shared it and ended it.
  const bool spoilt = absl::IsAlreadyExists(response.status()) ||
                      ReasonOf(response.status()) == v1::ERROR_REASON_OBJECT_GONE;
  if (!spoilt || resume_key.empty()) return response;
  if (absl::Status status = file.Rewind(); !status.ok()) return status;
  Input again("", &source);
  return Upload(transfer, request, "", &again);
}

absl::StatusOr<PutResponse> Objects::Put(PutRequest request, const Source& source,
                                         const SourceOptions& options) {
  return impl_->Put(std::move(request), source, options.allow_empty);
}

absl::StatusOr<PutResponse> Objects::PutFile(PutRequest request, int fd,
                                             const std::function<void(uint64_t)>& on_progress,
                                             const SourceOptions& options) {
  SourceFile file(fd);
  if (absl::Status usable = file.CheckNotSpent(); !usable.ok()) return usable;
  absl::StatusOr<PutResponse> response =
      impl_->PutFile(std::move(request), file, on_progress, options.allow_empty);
  if (!response.ok() || !response->success()) file.GiveBack();
  return response;
}

absl::StatusOr<std::optional<object::v1::ObjectInfo>> Objects::Get(object::v1::GetRequest request,
                                                                   const Sink& sink) {
  std::optional<object::v1::ObjectInfo> info;
  absl::Status taken;
  absl::Status status =
      OpenGet(std::move(request))->ForEach([&](const object::v1::GetResponse& part) {
        if (!info.has_value()) info = part.info();
        taken = sink(*info, part.data());
        return taken.ok();
      });
  status.Update(taken);
  if (!status.ok()) return status;
  return info;
}

std::unique_ptr<Reader<object::v1::GetResponse>> Objects::OpenGet(object::v1::GetRequest request) {
  const ObjectTransfer transfer = impl_->To(request.collection(), request.name());
  return transfer.Download(std::move(request));
}

absl::StatusOr<object::v1::StatResponse> Objects::Stat(const object::v1::StatRequest& request) {
  const ObjectTransfer transfer = impl_->To(request.collection(), request.name());
  object::v1::StatResponse response;
  const absl::Status status =
      transfer.Call(transfer.Plan(/*mutation=*/false), "Stat", request, &response);
  if (!status.ok()) return status;
  return response;
}

absl::StatusOr<object::v1::DeleteResponse> Objects::Delete(object::v1::DeleteRequest request) {
  const ObjectTransfer transfer = impl_->To(request.collection(), request.name());
  return impl_->Write<object::v1::DeleteResponse>(transfer, transfer.Plan(/*mutation=*/true),
                                                  "Delete", &request);
}

absl::Status Objects::List(object::v1::ListRequest request,
                           const std::function<bool(const object::v1::ObjectInfo&)>& take) {
  return ListByFolder(std::move(request), take, [](const std::string&) { return true; });
}

absl::Status Objects::ListByFolder(object::v1::ListRequest request,
                                   const std::function<bool(const object::v1::ObjectInfo&)>& take,
                                   const std::function<bool(const std::string&)>& take_folder) {
  do {
    const ObjectTransfer transfer =
        impl_->To(request.collection(), std::max(request.prefix(), request.start()));
    object::v1::ListResponse page;
    absl::Status status = transfer.Call(transfer.Plan(/*mutation=*/false), "List", request, &page);
    if (!status.ok()) return status;
    auto folder = page.folders().begin();
    for (const object::v1::ObjectInfo& info : page.objects()) {
      for (; folder != page.folders().end() && *folder < info.name(); ++folder) {
        if (!take_folder(*folder)) return status;
      }
      if (!take(info)) return status;
    }
    if (!std::all_of(folder, page.folders().end(), std::cref(take_folder))) return status;
    request.set_start(page.next_start());
  } while (!request.start().empty());
  return absl::OkStatus();
}

}  // namespace rasputin::client
