// See object_streams.h. A stream ends with its call, but its memory counts until its last request
// is answered.

#include "server/front/services/objects/object_streams.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/object/object_rows.h"
#include "range/types/formats.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using object::v1::PutRequest;
using range::Outcome;
using storage::v1::ObjectQuery;

constexpr size_t kPutChunksMax = 4;
constexpr size_t kGetChunksMax = 2;
constexpr Duration kOverloadPause = std::chrono::milliseconds(100);
constexpr Duration kDownloadNoteWaitMax = std::chrono::seconds(1);

// A stream's part of ObjectCounters::stream_bytes.
struct StreamShare {
  explicit StreamShare(uint64_t* all_bytes) : total(all_bytes) {}
  StreamShare(const StreamShare&) = delete;
  ~StreamShare() { *total -= bytes; }

  uint64_t* const total;
  uint64_t bytes = 0;
};

template <typename T>
Task<T> WhileHolding(std::shared_ptr<StreamShare> share, Task<T> request) {
  T answer = co_await request;
  share.reset();
  co_return std::move(answer);
}

}  // namespace

class ObjectStreams::Stream {
 public:
  Stream(ObjectStreams* streams, CallId id, ObjectTarget target)
      : options_(streams->options_),
        counters_(streams->counters_),
        router_(streams->router_),
        scheduler_(streams->scheduler_),
        dispatcher_(streams->dispatcher_),
        calls_(streams->calls_),
        streams_(streams),
        id_(id),
        target_(std::move(target)) {}

 protected:
  ObjectTarget Step() const {
    ObjectTarget step = target_;
    step.renames = scheduler_->stamp();  // Launch takes the request out of the call's tasks.
    step.deadline = std::min(step.deadline, scheduler_->now().boot + options_->call_duration_max);
    return step;
  }
  // Begins a request, which goes on and keeps the stream's share if the stream ends first.
  template <typename T>
  Task<T> Launch(Task<T> request) {
    return Shield(&streams_->tasks_, WhileHolding(share_, std::move(request)));
  }
  // When half of the budget is taken, each stream has only one chunk under way.
  size_t Window(size_t chunks_max) const {
    return *share_->total > options_->objects.memory_bytes / 2 ? 1 : chunks_max;
  }
  // Sets what the stream holds. Returns a refusal if that is too much.
  std::optional<CallResult> Hold(uint64_t bytes) {
    const bool grows = bytes > share_->bytes;
    *share_->total += bytes - std::exchange(share_->bytes, bytes);
    const uint64_t limit = options_->objects.memory_bytes;
    if (!grows || *share_->total <= limit) return std::nullopt;
    return RefuseCall(
        absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
        absl::StrCat("the streams of objects at this node hold ", limit,
                     " bytes, all that they may (--object-memory-bytes): use other nodes "
                     "as well, or fewer streams; not executed, retry later"));
  }

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  ObjectStreams* const streams_;
  const CallId id_;
  const ObjectTarget target_;

 private:
  const std::shared_ptr<StreamShare> share_ =
      std::make_shared<StreamShare>(&counters_->objects.stream_bytes);
};

class ObjectStreams::PutStream : public Stream {
 public:
  PutStream(ObjectStreams* streams, CallId id, ObjectTarget target, CallCompletion* client)
      : Stream(streams, id, std::move(target)), client_(client) {}
  // Even after a success the upload may be open, because the answer was that of an earlier stream.
  ~PutStream() {
    if (upload_id_ == 0) return;
    streams_->tasks_.Spawn(streams_->CleanUp(target_.collection, target_.name, upload_id_));
  }

  Task<CallResult> Run(PutRequest first, absl::Cord data) {
    absl::Status status = TakePutOptions(first.options(), &put_);
    status.Update(Add(first, std::move(data)));
    if (!status.ok()) co_return RefuseInvalid(status);
    steps_.Spawn(KeepUploadOpen());

    // An object of one chunk needs no upload. But only an upload keeps the request id of a slow
    // stream from growing too old.
    const Instant slow_at = target_.id.has_value()
                                ? scheduler_->now().boot + uploads().prolong_period()
                                : Instant::max();
    while (scheduler_->now().boot < slow_at) {
      if (const auto refusal = Advance(); refusal.has_value()) co_return *refusal;
      if (waiting_.size() > piece_bytes()) break;
      if (ended_) co_return co_await Publish();
      co_await calls_->AwaitResume(id_, slow_at);
    }

    const Uploads::Terms no_terms;
    const auto begun = co_await Launch(uploads().Begin(Step(), no_terms));
    if (!begun.ok()) co_return Fail(begun);
    upload_id_ = begun->upload_id();
    while (!failure_.has_value()) {
      if (const auto refusal = Advance(); refusal.has_value()) co_return *refusal;
      if (ended_ && waiting_.empty() && under_way_ == 0) co_return co_await Publish();
      co_await calls_->AwaitResume(id_);
    }
    co_return *failure_;
  }

 private:
  Uploads& uploads() const { return *streams_->uploads_; }
  size_t piece_bytes() const { return options_->objects.piece_bytes; }

  // Sends chunks and takes messages for as long as neither has to wait.
  std::optional<CallResult> Advance() {
    while (true) {
      if (auto refusal = SendChunks(); refusal.has_value()) return refusal;
      if (ended_ || waiting_.size() > piece_bytes()) break;
      const CallInput input = client_->TakeInput();
      if (input.messages.empty() && !input.ended) break;
      if (const absl::Status status = Take(input); !status.ok()) return RefuseInvalid(status);
    }
    return Hold(waiting_.size() + under_way_ * piece_bytes());
  }

  absl::Status Take(const CallInput& input) {
    for (const absl::Cord& bytes : input.messages) {
      PutRequest message;
      absl::Cord data;
      if (absl::Status status = ParseObjectRequest(bytes, &message, &data); !status.ok())
        return status;
      // The permissions were checked for the first message only.
      if (!message.collection().empty() || !message.name().empty() || message.has_request_id() ||
          message.has_options()) {
        return absl::InvalidArgumentError(
            "only the first message of a Put may have other fields than data, size and crc32c");
      }
      if (absl::Status status = Add(message, std::move(data)); !status.ok()) return status;
    }
    ended_ = input.ended;
    return CheckSize();
  }

  absl::Status Add(const PutRequest& message, absl::Cord data) {
    const bool other_size = size_ != 0 && message.size() != 0 && message.size() != size_;
    if (other_size || (crc_.has_value() && message.has_crc32c() && message.crc32c() != *crc_)) {
      return absl::InvalidArgumentError(
          "two messages differ in size or crc32c, which describe the whole object: set each once");
    }
    if (message.size() != 0) size_ = message.size();
    if (message.has_crc32c()) crc_ = message.crc32c();
    waiting_.Append(std::move(data));
    return CheckSize();
  }

  absl::Status CheckSize() const {
    const uint64_t received = put_.head().size() + waiting_.size();
    if (size_ != 0 && (received > size_ || (ended_ && received < size_))) {
      return absl::InvalidArgumentError(absl::StrCat(received, " bytes have arrived, but ", size_,
                                                     " were announced: check their source"));
    }
    return CheckObjectSize(std::max(size_, received));
  }

  // Moves the next bytes from `waiting_` into the head's size and checksum.
  Uploads::Chunk CutChunk() {
    storage::v1::ObjectHead& head = *put_.mutable_head();
    Uploads::Chunk chunk{upload_id_, head.size(), waiting_.Subcord(0, piece_bytes())};
    const size_t size = chunk.bytes.size();
    waiting_.RemovePrefix(size);
    chunk.crc32c = api::Crc32c(chunk.bytes);
    head.set_size(head.size() + size);
    head.set_crc32c(api::JoinCrc32c(head.crc32c(), chunk.crc32c, size));
    return chunk;
  }

  std::optional<CallResult> SendChunks() {
    while (upload_id_ != 0 && under_way_ < Window(kPutChunksMax) &&
           waiting_.size() >= (ended_ ? 1 : piece_bytes())) {
      if (auto refusal = streams_->items_->CheckQuota(target_.collection); refusal.has_value())
        return refusal;
      ++under_way_;
      steps_.Spawn(Send(Step(), CutChunk()));
    }
    return std::nullopt;
  }

  Task<> Send(ObjectTarget step, Uploads::Chunk chunk) {
    RangeAnswer answer = co_await Launch(uploads().PutChunk(step, chunk));
    // The client could only begin again, so the node is patient in its place.
    while (answer.outcome() == Outcome::kOverloaded &&
           scheduler_->now().boot + 2 * kOverloadPause < step.deadline) {
      co_await scheduler_->Sleep(kOverloadPause);
      answer = co_await Launch(uploads().PutChunk(step, chunk));
    }
    if (!answer.ok() && !failure_.has_value()) failure_ = Fail(std::move(answer));
    --under_way_;
    calls_->Resume(id_);
  }

  Task<> KeepUploadOpen() {
    while (true) {
      co_await scheduler_->Sleep(uploads().prolong_period());
      if (upload_id_ != 0) streams_->tasks_.Spawn(uploads().Prolong(Step(), upload_id_));
    }
  }

  // Whatever became of a step before publishing, the object is unchanged.
  CallResult Fail(RangeAnswer answer) const {
    if (answer.outcome() == Outcome::kOutcomeUnknown)
      Restate(Outcome::kNotLeader, "", &answer.response);
    return ToTransferResult(answer, *router_);
  }

  Task<CallResult> Publish() {
    steps_.Cancel();
    absl::Cord body = CutChunk().bytes;
    if (crc_.has_value() && *crc_ != put_.head().crc32c()) {
      co_return RefuseInvalid(absl::InvalidArgumentError(
          "the bytes do not have the announced CRC-32C: check their source, and send them again"));
    }
    if (upload_id_ != 0) {
      put_.mutable_head()->mutable_upload()->set_id(upload_id_);
      const RangeAnswer answer =
          co_await Launch(uploads().Publish(Step(), std::move(put_), /*checks_crc=*/true));
      co_return ToTransferResult(answer, *router_);
    }
    const size_t size = body.size();
    RangeCall call = Step().Write(kv::Operation::kObjectPut, std::move(put_), std::move(body));
    const RangeAnswer answer = co_await Launch(dispatcher_->Send(std::move(call)));
    if (answer.ok()) counters_->objects.bytes_put += size;
    co_return ToCallResult(answer, *router_);
  }

  CallCompletion* const client_;
  uint64_t size_ = 0;  // The client has announced these two.
  std::optional<uint32_t> crc_;
  storage::v1::ObjectCommand put_;
  absl::Cord waiting_;
  size_t under_way_ = 0;
  uint64_t upload_id_ = 0;             // It is 0 until Begin is answered.
  bool ended_ = false;                 // The client has sent everything.
  std::optional<CallResult> failure_;  // That of the first chunk which has failed.
  TaskGroup steps_{scheduler_};
};

class ObjectStreams::GetStream : public Stream {
 public:
  using Stream::Stream;

  // Passes on the bytes [begin, end). `ready` says whether the client takes a page at once.
  Task<CallResult> Run(storage::v1::ObjectUpload upload, uint64_t begin, uint64_t end, bool ready) {
    upload_ = std::move(upload);
    const uint64_t piece_bytes = upload_.piece_bytes();
    for (uint64_t next = begin; next < end || !pages_.empty(); pages_.pop_front()) {
      const size_t window = Window(kGetChunksMax);
      const auto refusal = Hold(std::max(window, pages_.size()) * piece_bytes);
      if (refusal.has_value()) co_return *refusal;
      for (; next < end && pages_.size() < window; next = ChunkOf(next) + piece_bytes)
        reads_.Spawn(Read(next, end, &pages_.emplace_back()));
      if (!ready) co_await calls_->AwaitResume(id_);
      while (pages_.front().empty()) co_await arrived_.Wait();
      counters_->objects.bytes_got += pages_.front().size();
      ready = calls_->Page(id_, std::move(pages_.front()));
    }
    co_return CallResult();
  }

 private:
  uint64_t ChunkOf(uint64_t offset) const { return offset - offset % upload_.piece_bytes(); }

  // A failure ends the call, even while the client takes nothing.
  Task<> Read(uint64_t offset, uint64_t end, absl::Cord* page) {
    RangeAnswer answer = co_await Ask(offset, end, /*any_replica=*/true);
    // A follower may not have the chunk yet.
    if (answer.outcome() == Outcome::kNotFound || answer.outcome() == Outcome::kDataLoss)
      answer = co_await Ask(offset, end, /*any_replica=*/false);
    if (!answer.ok()) co_return calls_->Finish(id_, ToTransferResult(answer, *router_));
    *page = std::move(answer.response.body);
    arrived_.NotifyAll();
  }

  Task<RangeAnswer> Ask(uint64_t offset, uint64_t end, bool any_replica) {
    ObjectQuery query;
    query.set_kind(ObjectQuery::KIND_PIECE);
    *query.mutable_upload() = upload_;
    query.set_offset(offset);
    query.set_length(end - offset);
    query.set_any_replica(any_replica);
    const std::string key = kv::ObjectChunkKey(target_.name, upload_.id(), ChunkOf(offset));
    return Launch(dispatcher_->Send(Step().Read(std::move(query), key)));
  }

  storage::v1::ObjectUpload upload_;
  std::deque<absl::Cord> pages_;  // A page is empty while it is being read.
  Condition arrived_{scheduler_};
  TaskGroup reads_{scheduler_};
};

Task<CallResult> ObjectStreams::Put(CallId id, ObjectTarget target, PutRequest first,
                                    absl::Cord data, CallCompletion* client) {
  PutStream stream(this, id, std::move(target), client);
  co_return co_await stream.Run(std::move(first), std::move(data));
}

std::string ObjectStreams::ReaderOf(CallId id) const {
  if (version_->in_force() < range::kDownloadNotesVersion) return "";
  const Caller* caller = calls_->CallerOf(id);
  return caller == nullptr ? "/" : "/" + caller->user;
}

// A read must work on a full disk, and at a snapshot without a quorum. So the download goes on
// without its note, and then fails only if the object ends before a later step is noted.
Task<> ObjectStreams::NoteDownload(CallId id, ObjectTarget target, uint64_t version) {
  const Instant wait_until =
      now().boot + std::min(kDownloadNoteWaitMax, (target.deadline - now().boot) / 4);
  storage::v1::ObjectCommand command;
  command.set_reader(ReaderOf(id));
  command.set_note_id(version);
  // The surplus spares the next steps a write.
  const uint64_t surplus_ms = options_->objects.upload_duration / std::chrono::milliseconds(1);
  command.set_duration_ms(std::min(target.keep_ms, UINT64_MAX - surplus_ms) + surplus_ms);
  target.deadline = now().boot + options_->call_duration_max;
  RangeCall call = target.Write(kv::Operation::kObjectBegin, std::move(command));
  co_await WithDeadline(scheduler_, wait_until,
                        Shield(&tasks_, dispatcher_->Send(std::move(call))));
}

Task<CallResult> ObjectStreams::Get(CallId id, ObjectTarget target, object::v1::GetRequest request,
                                    absl::Cord opened) {
  std::optional<kv::FieldsAndData> parts = kv::DetachData(std::exchange(opened, {}));
  storage::v1::ObjectOpening opening;
  CHECK(parts.has_value() && opening.ParseFromString(parts->fields));
  if (opening.unnoted_version() != 0) co_await NoteDownload(id, target, opening.unnoted_version());
  counters_->objects.bytes_got += parts->data.size();
  const bool ready = calls_->Page(id, std::move(parts->data));
  if (request.offset() >= opening.size()) co_return CallResult();
  uint64_t length = opening.size() - request.offset();
  if (request.length() != 0) length = std::min(length, request.length());
  GetStream stream(this, id, std::move(target));
  co_return co_await stream.Run(opening.upload(), request.offset(), request.offset() + length,
                                ready);
}

Task<> ObjectStreams::CleanUp(uint64_t collection, std::string name, uint64_t upload_id) {
  const ObjectTarget target{collection, std::move(name), now().boot + options_->call_duration_max};
  co_await uploads_->Abort(target, upload_id);
}

}  // namespace rasputin::server
