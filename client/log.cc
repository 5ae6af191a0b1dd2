// See log.h.

#include "client/log.h"

#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <zlib.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/internal/caller.h"
#include "client/internal/change_calls.h"
#include "client/internal/error_payloads.h"
#include "client/internal/lasting_stream.h"
#include "client/internal/request_stamp.h"
#include "client/internal/session.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

using log::v1::ReadRequest;
using log::v1::ReadResponse;

// A node holds a Poll for this long while there are no records.
constexpr auto kPollTime = std::chrono::seconds(1);

std::string LogPath(const char* method) {
  return absl::StrCat("/rasputin.log.v1.LogService/", method);
}

// Returns a key in the range of the partition's head, as kv/log/README.md defines them.
std::string HeadKeyOf(const std::string& stream, uint32_t partition) {
  std::string key = absl::StrReplaceAll(stream, {{{"\0", 1}, {"\0\xff", 2}}});
  key += {'\0', '\1', static_cast<char>(partition >> 8), static_cast<char>(partition)};
  return key.append(sizeof(uint64_t), '\xff');
}

// It serves the C interface too.
constexpr char kAboutPartitionZero[] =
    "to name partition 0, use ReadPartition in C++, or `one_partition` in C";

// One read, over as many streams as it takes.
class Reading : public Reader<ReadResponse> {
 public:
  // Unless it is `named`, partition 0 stands for the only partition of the stream.
  Reading(const Caller& caller, ReadRequest request, bool named, const WaitOptions& wait)
      : stream_(caller, "/rasputin.log.v1.LogService/Read", wait),
        request_(std::move(request)),
        must_finish_(!request_.follow() && caller.options().ends_at < wait.until),
        expects_one_(!named && request_.partition() == 0 && !request_.all_partitions()),
        left_(request_.limit() == 0 ? kEndless : request_.limit()) {
    if (named || expects_one_) request_.set_all_partitions(expects_one_);
    stream_.EndAtLoss();
  }

 private:
  using Event = LastingStream<ReadResponse>::Event;

  static constexpr uint64_t kEndless = ~uint64_t{0};

  absl::StatusOr<bool> Read(ReadResponse* response) override {
    if (!places_.empty() && IsComplete()) return false;
    absl::StatusOr<bool> found = places_.empty() ? Start(response) : GoOn(response);
    if (!found.value_or(false)) return found;
    if (!response->history().empty()) request_.set_history(response->history());
    if (response->history().empty()) response->set_history(request_.history());
    if (!request_.all_partitions()) response->set_partition(request_.partition());
    // The first response of a stream tells what it has skipped.
    for (const log::v1::Place& place : response->places()) {
      Advance(place.partition(), place.next_offset());
    }
    if (!response->places().empty()) {
      response->set_next_offset(response->places(0).next_offset());
      response->set_end_offset(response->places(0).end_offset());
    }
    CutAt(Advance(response->partition(), response->next_offset()), response);
    return true;
  }

  uint64_t EndOf(const log::v1::Place& place) const {
    return request_.follow() ? kEndless : std::max(place.next_offset(), place.end_offset());
  }

  bool IsComplete() const {
    return left_ == 0 || std::all_of(places_.begin(), places_.end(), [this](const auto& one) {
             return one.second.next_offset() == EndOf(one.second);
           });
  }

  // Moves a partition's place towards `offset`, as far as the read goes, and returns it.
  uint64_t Advance(uint32_t partition, uint64_t offset) {
    log::v1::Place& place = places_[partition];
    const uint64_t from = place.next_offset();
    const uint64_t passed = std::min(std::clamp(offset, from, EndOf(place)) - from, left_);
    left_ -= passed;
    place.set_next_offset(from + passed);
    return from + passed;
  }

  // The first choice is the leader of the head.
  absl::StatusOr<bool> Start(ReadResponse* response) {
    for (const std::string& position : request_.positions()) {
      if (position.empty()) {
        return InvalidRequestError("a position is empty; leave it out until you have saved one");
      }
      if (absl::Status valid = CheckPositionText(position); !valid.ok()) return valid;
    }
    const std::string key = HeadKeyOf(request_.stream(), request_.partition());
    CallPlan plan = stream_.Plan();
    plan.collection = &request_.collection();
    plan.key = &key;
    plan.stale = request_.staleness_max_ms() != 0;
    plan.follower = plan.stale || request_.at() != 0;
    const absl::Status opened = stream_.Open(plan, request_, response);
    if (expects_one_ && request_.has_from_offset() && absl::IsInvalidArgument(opened)) {
      return InvalidRequestError(absl::StrCat(opened.message(), "; ", kAboutPartitionZero));
    }
    if (!opened.ok()) return opened;
    if (expects_one_ && response->places_size() > 1) {
      return InvalidRequestError(absl::StrCat("the stream has ", response->places_size(),
                                              " partitions; set `all_partitions`, or name one; ",
                                              kAboutPartitionZero));
    }
    for (const log::v1::Place& place : response->places()) places_[place.partition()] = place;
    if (!places_.empty()) return true;
    log::v1::Place& place = places_[request_.partition()];
    place.set_next_offset(response->next_offset());
    place.set_end_offset(response->end_offset());
    return true;
  }

  absl::StatusOr<bool> GoOn(ReadResponse* response) {
    const absl::StatusOr<Event> event = stream_.Read(response);
    if (!event.ok()) return event.status();
    if (*event == Event::kEndOfWait) {
      // `ends_at` must not make a part of the records look like all of them.
      if (must_finish_) return absl::DeadlineExceededError("the read had not come to its end");
      return false;
    }
    if (*event == Event::kResponse) {
      stream_.OnProgress();
      return true;
    }
    const absl::Status opened = stream_.Open(stream_.Plan(), Rest(), response);
    if (!opened.ok()) return opened;
    return true;
  }

  // "From the end" must not begin again at another node, which would skip records.
  ReadRequest Rest() const {
    ReadRequest rest = request_;
    rest.clear_positions();
    if (!rest.all_partitions()) {
      const log::v1::Place& place = places_.begin()->second;
      rest.set_from_offset(place.next_offset());
      rest.set_limit(std::min(left_, EndOf(place) - place.next_offset()));
      return rest;
    }
    rest.clear_start();
    rest.clear_places();
    for (const auto& [partition, place] : places_) *rest.add_places() = place;
    if (rest.limit() != 0) rest.set_limit(left_);
    return rest;
  }

  // A resumed stream goes too far if it has begun behind trimmed records.
  static void CutAt(uint64_t until, ReadResponse* response) {
    if (response->next_offset() <= until) return;
    response->set_next_offset(until);
    auto& batches = *response->mutable_batches();
    while (!batches.empty() && batches.rbegin()->first_offset() >= until) batches.RemoveLast();
    if (batches.empty()) return;
    log::v1::Batch& last = *batches.rbegin();
    while (last.first_offset() + last.records_size() > until) last.mutable_records()->RemoveLast();
  }

  LastingStream<ReadResponse> stream_;
  ReadRequest request_;
  const bool must_finish_;
  const bool expects_one_;
  uint64_t left_;                              // The limit allows this many further offsets.
  std::map<uint32_t, log::v1::Place> places_;  // The first response fills it.
};

std::unique_ptr<Reader<ReadResponse>> OpenReading(const Caller& caller, ReadRequest request,
                                                  bool named, const WaitOptions& wait) {
  const bool from_end = request.from_end();
  auto reading = std::make_unique<Reading>(caller, std::move(request), named, wait);
  if (from_end) reading->Begin().IgnoreError();  // The reader keeps it.
  return reading;
}

}  // namespace

class Log::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : caller_(options), reading_caller_(options), session_(std::make_shared<Session>(RandomId)) {}
  Impl(const Impl& other, const CallOptions& options)
      : caller_(other.caller_.With(options)),
        reading_caller_(other.reading_caller_.With(options)),
        session_(other.session_),
        turn_(other.turn_) {}

  template <typename Response>
  absl::StatusOr<Response> Call(const std::string& path, const CallPlan& plan,
                                const google::protobuf::MessageLite& request) {
    Response response;
    google::protobuf::MessageLite* const answer = &response;
    const absl::Status status = caller_.Exchange(
        plan, request, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
          return grpc::internal::BlockingUnaryCall(
              channel.get(), {path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC}, context,
              request, answer);
        });
    if (!status.ok()) return status;
    return response;
  }

  template <typename Response, typename Request>
  absl::StatusOr<Response> Write(const char* method, uint32_t partition, Request* request,
                                 bool outlasts_overload = false) {
    const std::string key = HeadKeyOf(request->stream(), partition);
    *request->mutable_request_id() = session_->Begin(1, NowMs());
    CallPlan plan{&request->collection(), &key, /*mutation=*/true};
    plan.outlasts_overload = outlasts_overload;
    auto response = Call<Response>(LogPath(method), plan, *request);
    session_->Done(request->request_id());
    return response;
  }

  absl::StatusOr<log::v1::ProduceResponse> Produce(log::v1::ProduceRequest* request,
                                                   bool outlasts_overload) {
    const auto records = static_cast<uint64_t>(std::max(request->records_size(), 1));
    *request->mutable_request_id() = session_->Begin(records, NowMs());
    CallPlan plan{nullptr, nullptr, /*mutation=*/true};
    plan.outlasts_overload = outlasts_overload;
    auto response = Call<log::v1::ProduceResponse>(LogPath("Produce"), plan, *request);
    session_->Done(request->request_id());
    return response;
  }

  const Caller& reading_caller() const { return reading_caller_; }
  const ClientOptions& options() const { return caller_.options(); }
  uint64_t NextTurn() { return turn_->fetch_add(1); }

 private:
  const Caller caller_;
  // Followers of 1,024 partitions take all streams of a connection, so reads have their own.
  const Caller reading_caller_;
  const std::shared_ptr<Session> session_;
  // It counts the appends that were spread.
  const std::shared_ptr<std::atomic<uint64_t>> turn_ = std::make_shared<std::atomic<uint64_t>>(0);
};

Log::Log(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Log::Log(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Log::Log(Log&& other) noexcept = default;
Log::~Log() = default;

Log Log::With(const CallOptions& options) const {
  return Log(std::make_unique<Impl>(*impl_, options));
}

const ClientOptions& Log::options() const { return impl_->options(); }

absl::StatusOr<log::v1::AppendResponse> Log::Append(log::v1::AppendRequest request) {
  return impl_->Write<log::v1::AppendResponse>("Append", request.partition(), &request);
}

absl::StatusOr<log::v1::ProduceResponse> Log::Produce(log::v1::ProduceRequest request) {
  return impl_->Produce(&request, /*outlasts_overload=*/false);
}

absl::Status Log::Deliver(log::v1::AppendRequest* request) {
  return impl_
      ->Write<log::v1::AppendResponse>("Append", request->partition(), request,
                                       /*outlasts_overload=*/true)
      .status();
}

absl::Status Log::Deliver(log::v1::ProduceRequest* request) {
  return impl_->Produce(request, /*outlasts_overload=*/true).status();
}

absl::Status Log::Read(ReadRequest request, const Take& take, const WaitOptions& wait) {
  return OpenRead(std::move(request), wait)->ForEach(take);
}

absl::Status Log::ReadPartition(ReadRequest request, const Take& take, const WaitOptions& wait) {
  return OpenPartition(std::move(request), wait)->ForEach(take);
}

std::unique_ptr<Reader<ReadResponse>> Log::OpenRead(ReadRequest request, const WaitOptions& wait) {
  return OpenReading(impl_->reading_caller(), std::move(request), /*named=*/false, wait);
}

std::unique_ptr<Reader<ReadResponse>> Log::OpenPartition(ReadRequest request,
                                                         const WaitOptions& wait) {
  return OpenReading(impl_->reading_caller(), std::move(request), /*named=*/true, wait);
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

absl::StatusOr<uint32_t> Log::PartitionFor(const log::v1::AppendRequest& request) {
  return PartitionFor(request, [&] { return PartitionCount(request.collection()); });
}

absl::StatusOr<uint32_t> Log::PartitionFor(
    const log::v1::AppendRequest& request,
    const std::function<absl::StatusOr<uint32_t>()>& count_partitions, bool spread) {
  const auto has_key = [](const log::v1::Record& record) { return !record.key().empty(); };
  const auto first = std::find_if(request.records().begin(), request.records().end(), has_key);
  const bool keyless = first == request.records().end();
  // An offset means something in one partition only.
  if (keyless && (!spread || request.has_expected_offset())) return 0;
  const absl::StatusOr<uint32_t> count = count_partitions();
  if (!count.ok()) return AsNotExecuted(count.status());
  // A repeat must meet the same partition, also in another process.
  if (keyless && !request.idempotency_key().empty()) {
    return PartitionOfKey(request.idempotency_key(), *count);
  }
  if (keyless) return static_cast<uint32_t>(impl_->NextTurn() % *count);
  const uint32_t partition = PartitionOfKey(first->key(), *count);
  for (const log::v1::Record& record : request.records()) {
    if (has_key(record) && PartitionOfKey(record.key(), *count) != partition) {
      return InvalidRequestError(
          "the keys of the records belong to different partitions; append them separately, "
          "name a partition, or use a producer");
    }
  }
  return partition;
}

absl::StatusOr<log::v1::ListResponse> Log::List(const log::v1::ListRequest& request) {
  return impl_->Call<log::v1::ListResponse>(LogPath("List"), {}, request);
}

absl::StatusOr<log::v1::SetPositionResponse> Log::SetPosition(log::v1::SetPositionRequest request) {
  return impl_->Write<log::v1::SetPositionResponse>("SetPosition", request.partition(), &request);
}

absl::StatusOr<log::v1::PollResponse> Log::Poll(const log::v1::PollRequest& request,
                                                const WaitOptions& wait) {
  CallPlan plan = PlanOfWaiting(impl_->options(), wait);
  if (!request.leaving()) plan.time_added = kPollTime;
  return impl_->Call<log::v1::PollResponse>(LogPath("Poll"), plan, request);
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

std::string PositionBehind(const ReadResponse& response, uint64_t offset) {
  return absl::StrCat(response.partition(), "-", offset + 1, "-", response.history());
}

uint64_t OldestOffsetOf(const absl::Status& status) {
  return NumberPayload(kOldestOffsetUrl, status);
}

uint64_t EndOffsetOf(const absl::Status& status) { return NumberPayload(kEndOffsetUrl, status); }

uint32_t PartitionOfKey(absl::string_view key, uint32_t partition_count) {
  return static_cast<uint32_t>(crc32_z(0, reinterpret_cast<const Bytef*>(key.data()), key.size()) %
                               partition_count);
}

}  // namespace rasputin::client
