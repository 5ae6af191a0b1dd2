// See named_subscribers.h.

#include "server/front/services/changes/named_subscribers.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/restores/closed_name.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/history/version_time.h"
#include "server/front/ports/keyspace_rows.h"

namespace rasputin::server {
namespace {

using storage::v1::SubscriberName;

constexpr size_t kSubscriberNameBytesMax = 64;
constexpr size_t kSubscriberOwnerBytesMax = 128;
// With this, the longest list has less than 4 MiB.
constexpr size_t kSubscriberBoundBytesMax = 512;
// No user has this name. It reaches the subscribers that were made before a cluster was secured.
constexpr char kAnonymousOwner[] = "-";
constexpr uint32_t kSubscribersPerPage = 500;
// This bridges the time until a stream or the retention protects a checked position.
constexpr Duration kCheckedPositionLasts = std::chrono::seconds(30);

bool IsPlainSubscriberWord(absl::string_view word, size_t bytes_max) {
  const auto plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  return word.size() <= bytes_max && std::all_of(word.begin(), word.end(), plain);
}

// It does not look the collection up, because a subscriber outlives it.
absl::StatusOr<SubscriberName> SubscribersIn(const std::string& collection) {
  SubscriberName name;
  name.set_collection(collection.empty() ? "default" : std::string(api::NameWithoutId(collection)));
  if (IsPlainSubscriberWord(name.collection(), kSubscriberOwnerBytesMax)) return name;
  return absl::InvalidArgumentError(
      "the name of a collection has at most 128 letters, digits, dots, hyphens and underscores");
}

absl::StatusOr<SubscriberName> NameSubscriber(const std::string& collection,
                                              const std::string& user, const std::string& name) {
  absl::StatusOr<SubscriberName> full = SubscribersIn(collection);
  if (!full.ok()) return full;
  if (name.empty() || !IsPlainSubscriberWord(name, kSubscriberNameBytesMax)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the name of a subscriber has 1 to ", kSubscriberNameBytesMax,
        " letters, digits, dots, hyphens and underscores; this one has ", name.size(), " bytes"));
  }
  if (user.size() > kSubscriberOwnerBytesMax || user.find('\0') != std::string::npos)
    return absl::InvalidArgumentError("`user` is not the name of a user: see `rasputin user ls`");
  full->set_user(user);
  full->set_name(name);
  return full;
}

absl::Status CheckSubscriberBounds(const std::string& start, const std::string& end) {
  const size_t bytes = std::max(start.size(), end.size());
  if (bytes > kSubscriberBoundBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("a bound or prefix has ", bytes,
                                                   " bytes; the limit for a named subscriber is ",
                                                   kSubscriberBoundBytesMax));
  }
  if (end.empty() || start < end) return absl::OkStatus();
  return absl::InvalidArgumentError("the interval is empty: `end` must lie after its first key");
}

std::optional<CallResult> RefuseSubscribersOf(const type::v1::Collection& collection,
                                              const Caller* caller) {
  if (!IsOfUsers(collection.type()))
    return RefuseOtherType(collection, type::v1::COLLECTION_TYPE_KV);
  if (!MaySeeRows(caller, collection)) {
    return RefuseCall(absl::StatusCode::kPermissionDenied,
                      rasputin::v1::ERROR_REASON_PERMISSION_DENIED, kKeyspaceRowsDenied);
  }
  if (collection.options().history_retention_ms() != 0) return std::nullopt;
  return RefusePrecondition(absl::StrCat(
      "a name holds no history, and the collection keeps none: first run `rasputin collection "
      "update ",
      collection.name(), " --history DURATION` with the longest pause that a subscriber may take"));
}

RangeAnswer RefuseUnknownSubscriber(const SubscriberName& name) {
  return RefusedAnswer(
      range::Outcome::kNotFound,
      absl::StrCat("this user has no subscriber '", name.name(), "' in the collection '",
                   name.collection(),
                   "': create it; if it has existed, it was removed or this is another cluster, "
                   "so discard what it has read"));
}

RangeAnswer RefuseFormerClaim(const SubscriberName& name) {
  return RefusedAnswer(
      range::Outcome::kFailedPrecondition,
      absl::StrCat("another stream has taken the subscriber '", name.name(),
                   "' over, or this position is not one of its own: run one program for each "
                   "name, or subscribe without a position to take the name back"));
}

// A stream changes no data, so its client may always try again, and perhaps at another node.
RangeAnswer InviteNewSubscription(RangeAnswer failure) {
  if (failure.outcome() != range::Outcome::kDeadlineExceeded &&
      failure.outcome() != range::Outcome::kOutcomeUnknown)
    return failure;
  RangeAnswer refusal = RefusedAnswer(failure.outcome(), failure.response.message);
  Restate(range::Outcome::kNotLeader,
          "the named subscriber could not be reached in time: try again", &refusal.response);
  return refusal;
}

AnswerOr<FeedPosition> StoredPositionOf(const storage::v1::SubscriberRecord& record) {
  absl::StatusOr<FeedPosition> position = FeedPosition::Parse(record.position());
  if (!position.ok())
    return RefusedAnswer(range::Outcome::kHistoryGone, "the stored position cannot be read");
  position->claim = record.claim();
  return *position;
}

}  // namespace

Task<CallResult> NamedSubscribers::Create(OpenCall call,
                                          change::v1::CreateSubscriberRequest request) {
  const auto name = NameSubscriber(request.collection(), UserOf(call.id), request.name());
  absl::StatusOr<FeedPosition> from = FeedPosition();
  if (!request.position().empty()) from = FeedPosition::Parse(request.position());
  absl::Status valid = name.status();
  valid.Update(CheckSubscriberBounds(request.start(), request.end()));
  valid.Update(from.status());
  if (!valid.ok()) co_return RefuseInvalid(valid);
  RangeAnswer allowed = positions_->CheckCluster(from->history);
  if (allowed.ok()) allowed = co_await version_->Require(range::kChangeIndexVersion, call.deadline);
  if (!allowed.ok()) co_return ToCallResult(allowed, *router_);
  // The cache may not know yet that the retention was set.
  const auto collection = co_await meta_->ReadCollection(request.collection(), call.deadline);
  if (!collection.ok()) co_return ToCallResult(collection, *router_);
  if (const auto refusal = RefuseSubscribersOf(*collection, calls_->CallerOf(call.id)))
    co_return *refusal;

  Record record;
  *record.mutable_name() = *name;
  record.set_collection_id(collection->id());
  record.set_start(request.start());
  record.set_end(request.end());
  record.set_request(NameRequest(call.id, request.request_id()));
  co_await positions_->Prepare();
  const auto checkpoint = co_await CheckHistory(*collection, record, *from, call.deadline);
  if (!checkpoint.ok()) co_return ToCallResult(checkpoint, *router_);
  const FeedPosition first{positions_->NameOf(collection->id(), *checkpoint),
                           from->origin == 0 ? *checkpoint : from->origin};
  record.set_position(first.ToString());
  record.set_complete_to(*checkpoint);
  const auto stored = co_await Change(Command::KIND_CREATE, std::move(record), call.deadline);
  if (!stored.ok()) co_return ToCallResult(stored, *router_);
  if (order_->AppliesTo(*collection)) co_await order_->WhenPast(stored->complete_to());
  change::v1::CreateSubscriberResponse response;
  *response.mutable_subscriber() = Describe(*stored, /*with_keys=*/true);
  co_return OkResult(response);
}

Task<CallResult> NamedSubscribers::Acknowledge(OpenCall call,
                                               change::v1::AcknowledgeRequest request) {
  const auto name = NameSubscriber(request.collection(), UserOf(call.id), request.name());
  if (!name.ok()) co_return RefuseInvalid(name.status());
  const absl::StatusOr<FeedPosition> position = FeedPosition::Parse(request.position());
  if (!position.ok()) co_return RefuseInvalid(position.status());
  RangeAnswer answer = positions_->CheckCluster(position->history);
  if (answer.ok()) answer = co_await version_->Require(range::kChangeIndexVersion, call.deadline);
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  Record record;
  *record.mutable_name() = *name;
  record.set_collection_id(position->history.collection);
  record.set_position(position->ToString());
  record.set_complete_to(position->history.version);
  record.set_claim(position->claim);
  answer = co_await Change(Command::KIND_ACKNOWLEDGE, std::move(record), call.deadline);
  if (answer.ok()) co_return CallResult();
  if (answer.outcome() == range::Outcome::kNotFound) answer = RefuseUnknownSubscriber(*name);
  if (answer.outcome() == range::Outcome::kFailedPrecondition) answer = RefuseFormerClaim(*name);
  co_return ToCallResult(answer, *router_);
}

Task<CallResult> NamedSubscribers::List(OpenCall call, change::v1::ListSubscribersRequest request) {
  const absl::StatusOr<SubscriberName> of = SubscribersIn(request.collection());
  if (!of.ok()) co_return RefuseInvalid(of.status());
  const RangeAnswer allowed = co_await version_->Require(range::kChangeIndexVersion, call.deadline);
  if (!allowed.ok()) co_return ToCallResult(allowed, *router_);
  const Caller* const caller = calls_->CallerOf(call.id);
  const bool inspects =
      caller == nullptr || caller->sight == nullptr || caller->sight->ShowsAllRanges();
  const std::string user = UserOf(call.id);
  storage::v1::SubscriberQuery query;
  *query.mutable_of() = *of;
  change::v1::ListSubscribersResponse response;
  for (bool more = true; more;) {
    const auto page = co_await Read(query, call.deadline);
    if (!page.ok()) co_return ToCallResult(page, *router_);
    for (const Record& record : page->subscribers()) {
      *query.mutable_after() = record.name();
      const bool is_own = record.name().user() == user;
      if (is_own || inspects) *response.add_subscribers() = Describe(record, is_own);
    }
    more = page->more();
  }
  co_return OkResult(response);
}

Task<CallResult> NamedSubscribers::Remove(OpenCall call,
                                          change::v1::RemoveSubscriberRequest request) {
  if (request.user().empty()) request.set_user(UserOf(call.id));
  if (request.user() == kAnonymousOwner) request.clear_user();
  const auto name = NameSubscriber(request.collection(), request.user(), request.name());
  if (!name.ok()) co_return RefuseInvalid(name.status());
  RangeAnswer answer = co_await version_->Require(range::kChangeIndexVersion, call.deadline);
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  Record record;
  *record.mutable_name() = *name;
  record.set_request(NameRequest(call.id, request.request_id()));
  answer = co_await Change(Command::KIND_REMOVE, std::move(record), call.deadline);
  if (!answer.ok() && answer.outcome() != range::Outcome::kNotFound)
    co_return ToCallResult(answer, *router_);
  change::v1::RemoveSubscriberResponse response;
  response.set_found(answer.ok());
  co_return OkResult(response);
}

Task<AnswerOr<FeedPosition>> NamedSubscribers::Admit(CallId id,
                                                     change::v1::SubscribeRequest request,
                                                     type::v1::Collection collection,
                                                     FeedPosition given, Instant deadline) {
  const auto name = NameSubscriber(request.collection(), UserOf(id), request.name());
  if (!name.ok())
    co_return RefusedAnswer(range::Outcome::kInvalidArgument, std::string(name.status().message()));
  const RangeAnswer allowed = co_await version_->Require(range::kChangeIndexVersion, deadline);
  if (!allowed.ok()) co_return InviteNewSubscription(allowed);
  storage::v1::SubscriberQuery query;
  *query.mutable_of() = *name;
  const auto found = co_await Read(std::move(query), deadline);
  if (!found.ok()) co_return InviteNewSubscription(found);
  if (found->subscribers().empty()) co_return RefuseUnknownSubscriber(*name);
  const Record& record = found->subscribers(0);
  if (record.start() != request.start() || record.end() != request.end()) {
    co_return RefusedAnswer(
        range::Outcome::kFailedPrecondition,
        absl::StrCat("the subscriber '", name->name(),
                     "' was created for other keys: repeat the prefix or the bounds that the list "
                     "of subscribers shows, or create another subscriber"));
  }
  if (request.position().empty())
    co_return co_await TakeOver(std::move(collection), record, deadline);
  if (given.claim != record.claim()) co_return RefuseFormerClaim(*name);
  co_return given;
}

void NamedSubscribers::AdviseIfGone(RangeAnswer* answer) {
  if (answer->outcome() != range::Outcome::kHistoryGone) return;
  std::string& message = answer->response.message;
  absl::StrAppend(&message, message.empty() ? "the history is gone" : "",
                  "; the named subscriber cannot go on, so remove it and create it anew");
}

std::string NamedSubscribers::UserOf(CallId id) const {
  const Caller* const caller = calls_->CallerOf(id);
  return caller == nullptr ? "" : caller->user;
}

std::string NamedSubscribers::NameRequest(CallId id, const type::v1::RequestId& request_id) const {
  if (request_id.client_id() != 0)
    return absl::StrCat(request_id.client_id(), " ", request_id.sequence());
  return absl::StrCat(store_->manifest().store_id(), " ", id, " ", now().wall_us);
}

change::v1::Subscriber NamedSubscribers::Describe(const Record& record, bool with_keys) const {
  change::v1::Subscriber shown;
  shown.set_name(record.name().name());
  shown.set_user(record.name().user());
  if (with_keys) {
    shown.set_start(record.start());
    shown.set_end(record.end());
  }
  shown.set_complete_to(record.complete_to());
  shown.set_lag_ms(WholeMs(protections_->AgeOf(now(), record.complete_to())));
  return shown;
}

Task<AnswerOr<uint64_t>> NamedSubscribers::CheckHistory(type::v1::Collection collection,
                                                        Record record, FeedPosition position,
                                                        Instant deadline) {
  const CollectionInterval keys = IntervalOf(collection, record.start(), record.end());
  const uint64_t version = position.history.version;
  RangeAnswer fits = co_await positions_->Check(position.history, api::ServedName(collection),
                                                collection.id(), deadline);
  if (fits.ok()) fits = co_await protections_->CheckPosition(keys, version, deadline);
  if (!fits.ok()) co_return fits;
  std::vector<CollectionInterval> held = {keys};
  if (const auto journal = JournalIntervalOf(collection)) held.push_back(*journal);
  ProtectedTimestamps::Protection protection(protections_, ProtectionFor::kSubscription,
                                             std::move(held), kCheckedPositionLasts,
                                             /*late_samples=*/true);
  co_return co_await protection.Take(version, deadline);
}

// The command names the claim that was read, so a late copy of it cannot fence a later stream.
Task<AnswerOr<FeedPosition>> NamedSubscribers::TakeOver(type::v1::Collection collection,
                                                        Record record, Instant deadline) {
  const AnswerOr<FeedPosition> stored = StoredPositionOf(record);
  if (!stored.ok()) co_return stored;
  const auto kept = co_await CheckHistory(std::move(collection), record, *stored, deadline);
  if (!kept.ok()) co_return InviteNewSubscription(kept);
  const auto taken = co_await Change(Command::KIND_TAKE_OVER, record, deadline);
  if (taken.ok()) co_return StoredPositionOf(*taken);
  if (taken.outcome() == range::Outcome::kNotFound)
    co_return RefuseUnknownSubscriber(record.name());
  if (taken.outcome() != range::Outcome::kFailedPrecondition)
    co_return InviteNewSubscription(taken);
  co_return RefusedAnswer(range::Outcome::kNotLeader,
                          "the subscriber has changed hands just now: try again");
}

Task<AnswerOr<NamedSubscribers::Record>> NamedSubscribers::Change(Command::Kind kind, Record record,
                                                                  Instant deadline) {
  const Semaphore::Permit permit = co_await requests_.Acquire(deadline);
  if (permit == nullptr) co_return RefusedAnswer(range::Outcome::kDeadlineExceeded, "");
  storage::v1::MetaCommand command;
  command.mutable_subscriber()->set_kind(kind);
  *command.mutable_subscriber()->mutable_record() = std::move(record);
  command.mutable_subscriber()->set_clock(store_->ClockVersion(now()));
  const auto done = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  co_return AnswerOr<Record>(done, done->subscriber());
}

Task<AnswerOr<MetaClient::QueryResult>> NamedSubscribers::Read(storage::v1::SubscriberQuery query,
                                                               Instant deadline) {
  const Semaphore::Permit permit = co_await requests_.Acquire(deadline);
  if (permit == nullptr) co_return RefusedAnswer(range::Outcome::kDeadlineExceeded, "");
  storage::v1::MetaQuery whole;
  *whole.mutable_subscribers() = std::move(query);
  whole.set_limit(kSubscribersPerPage);
  co_return co_await meta_->Query(std::move(whole), deadline);
}

}  // namespace rasputin::server
