// See keyspace_link.h.

#include "server/front/services/etcd/link/keyspace_link.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"
#include "api/route/full_key.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

template <typename Message>
KeyspaceReply<Message> WithRefusal(KeyspaceReply<Message> reply) {
  if (reply.message.refusal() != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
    reply.error = EtcdRefusal(reply.message.refusal());
  }
  return reply;
}

bool HasUnknownFields(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (!fields.GetUnknownFields(message).empty()) return true;
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  for (int index = 0; index < type.field_count(); ++index) {
    const google::protobuf::FieldDescriptor* const field = type.field(index);
    if (field->message_type() == nullptr) continue;
    if (field->is_repeated()) {
      for (int i = 0; i < fields.FieldSize(message, field); ++i) {
        if (HasUnknownFields(fields.GetRepeatedMessage(message, field, i))) return true;
      }
    } else if (fields.HasField(message, field) &&
               HasUnknownFields(fields.GetMessage(message, field))) {
      return true;
    }
  }
  return false;
}

}  // namespace

uint64_t EtcdClusterId(uint64_t cluster_id, uint64_t keyspace) {
  return api::SplitMix64(api::SplitMix64(cluster_id) ^ keyspace) | 1;
}

storage::v1::KeyspaceInterval IntervalOfKeys(absl::string_view key, absl::string_view range_end) {
  storage::v1::KeyspaceInterval keys;
  keys.set_start(key.data(), key.size());
  if (range_end.empty()) {
    keys.set_end(keys.start() + '\0');
  } else if (range_end != absl::string_view("\0", 1)) {
    keys.set_end(range_end.data(), range_end.size());
  }
  return keys;
}

std::optional<CallResult> ParseEtcdRequest(const absl::Cord& bytes,
                                           google::protobuf::Message* request) {
  const auto flat = bytes.TryFlat();
  if (flat.has_value() ? !request->ParseFromArray(flat->data(), static_cast<int>(flat->size()))
                       : !request->ParseFromString(std::string(bytes))) {
    return EtcdMalformed(absl::StrCat("the bytes are not a ", request->GetDescriptor()->name()));
  }
  if (!HasUnknownFields(*request)) return std::nullopt;
  // Only a copy gives the memory of the dropped fields back.
  request->DiscardUnknownFields();
  const std::unique_ptr<google::protobuf::Message> known(request->New());
  known->CopyFrom(*request);
  request->GetReflection()->Swap(request, known.get());
  return std::nullopt;
}

KeyspaceLink::KeyspaceLink(PartList* parts, const FrontOptions* options, StorePort* store,
                           api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
                           Items* items)
    : FrontPart(parts),
      store_(store),
      router_(router),
      dispatcher_(dispatcher),
      meta_(meta),
      items_(items),
      seed_(api::SplitMix64(api::SplitMix64(options->seed) ^ dispatcher->self().value())),
      request_numbers_(seed_, 0),
      lease_number_(api::SplitMix64(seed_)) {}

const KeyspaceLink::Collection* KeyspaceLink::Find(uint64_t keyspace) const {
  const std::string* const name = router_->CollectionName(keyspace);
  if (name == nullptr) return nullptr;
  const Collection* known = items_->Cached(*name, type::v1::COLLECTION_TYPE_ETCD, AddsData::kNo);
  return known != nullptr && known->id() == keyspace ? known : nullptr;
}

Task<RefusalOr<KeyspaceLink::Collection>> KeyspaceLink::Resolve(uint64_t keyspace,
                                                                Instant deadline) {
  if (const Collection* known = Find(keyspace)) co_return *known;
  storage::v1::MetaQuery query;
  query.set_collection_id(keyspace);
  const auto answer = co_await meta_->Query(query, EtcdStepDeadline(now(), deadline));
  if (const Collection* known = Find(keyspace)) co_return *known;
  if (!answer.ok() && answer.outcome() != range::Outcome::kNotFound)
    co_return ToEtcdResult(ToCallResult(answer, *router_));
  // The port closes soon, or goes on with the keyspace that a restore has put in its place.
  co_return RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_NOT_FOUND,
                       "the keyspace of this port was dropped, is being restored or is not ready: "
                       "see `rasputin collection list`");
}

template <typename Message>
KeyspaceReply<Message> KeyspaceLink::ReplyOf(uint64_t keyspace, bool mutates, RangeAnswer* answer) {
  KeyspaceReply<Message> reply;
  ParseAnswer(mutates, answer, &reply.message);
  if (answer->ok()) {
    Note(keyspace, reply.message.state());
  } else {
    reply.error = ToEtcdResult(ToCallResult(*answer, *router_));
  }
  return reply;
}

Task<AnswerOr<type::v1::Collection>> KeyspaceLink::FindByName(std::string name, Instant deadline) {
  return meta_->FindCollection(std::move(name), EtcdStepDeadline(now(), deadline));
}

Task<KeyspaceWriteReply> KeyspaceLink::Write(uint64_t keyspace, kv::Operation operation,
                                             absl::Cord body, Instant deadline,
                                             Instant patient_until) {
  const Promise<KeyspaceWriteReply> reply(scheduler_);
  Write(now(), keyspace, operation, std::move(body), deadline, reply, patient_until);
  co_return co_await reply.Take();
}

Task<KeyspaceReadReply> KeyspaceLink::Read(uint64_t keyspace, storage::v1::KeyspaceRead read,
                                           Instant deadline, Instant patient_until) {
  const Promise<KeyspaceReadReply> reply(scheduler_);
  Read(now(), keyspace, std::move(read), deadline, reply, patient_until);
  co_return co_await reply.Take();
}

Task<KeyspaceLeaseReply> KeyspaceLink::ReadLeases(uint64_t keyspace,
                                                  storage::v1::KeyspaceLeaseRead read,
                                                  Instant deadline, Instant patient_until) {
  RangeCall call = NewRead(keyspace, kv::Operation::kKeyspaceLeaseRead,
                           absl::Cord(read.SerializeAsString()), deadline);
  call.patient_until = patient_until;
  RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
  co_return ReplyOf<storage::v1::KeyspaceLeaseAnswer>(keyspace, /*mutates=*/false, &answer);
}

void KeyspaceLink::Write(const ClockReading& now, uint64_t keyspace, kv::Operation operation,
                         absl::Cord body, Instant deadline, Then<storage::v1::KeyspaceResult> then,
                         Instant patient_until, Callers callers) {
  CHECK(kv::IsWrite(operation) && kv::IsOfKeyspaces(operation));
  const kv::AttemptId numbers = request_numbers_.Begin(1);
  const kv::RequestId id{numbers.client_id, numbers.first_sequence, 0,
                         std::max<uint64_t>(store_->ClockVersion(now) >> 16, 1)};
  auto on_answer = [this, keyspace, numbers, then = std::move(then)](const ClockReading& when,
                                                                     RangeAnswer answer) {
    request_numbers_.End(numbers);
    KeyspaceReport& report = ReportOf(keyspace);
    --report.pending_commands;
    if (!answer.ok()) ++report.failed_commands;
    auto reply = ReplyOf<storage::v1::KeyspaceResult>(keyspace, /*mutates=*/true, &answer);
    then(when, WithRefusal(std::move(reply)));
  };
  ++ReportOf(keyspace).pending_commands;
  RangeCall call = ItemWrite(operation, keyspace, "", std::move(body), id, deadline);
  call.patient_until = patient_until;
  call.callers = std::move(callers);
  dispatcher_->Send(now, std::move(call), std::move(on_answer));
}

void KeyspaceLink::Read(const ClockReading& now, uint64_t keyspace, storage::v1::KeyspaceRead read,
                        Instant deadline, Then<storage::v1::KeyspaceAnswer> then,
                        Instant patient_until, CallId caller) {
  const kv::Operation operation =
      read.has_changes() ? kv::Operation::kKeyspaceChanges : kv::Operation::kKeyspaceRead;
  RangeCall call = NewRead(keyspace, operation, absl::Cord(read.SerializeAsString()), deadline);
  // The calls of KeyspaceService have looked a name up, which may be NAME@ID.
  if (scheduler_->stamp() != UINT64_MAX) call.renames = scheduler_->stamp();
  call.any_replica = read.any_replica();
  call.patient_until = patient_until;
  if (caller != 0) call.callers.push_back(caller);
  auto on_answer = [this, keyspace, deadline, patient_until, caller, sent = now.boot,
                    read = std::move(read),
                    then = std::move(then)](const ClockReading& when, RangeAnswer answer) mutable {
    auto reply = ReplyOf<storage::v1::KeyspaceAnswer>(keyspace, /*mutates=*/false, &answer);
    if (answer.ok() && !read.any_replica()) {
      confirmed_at_[keyspace] = std::max(ConfirmedAt(keyspace), sent);
    }
    const storage::v1::KeyspaceRefusal refusal = reply.message.refusal();
    const bool is_behind = refusal == storage::v1::KEYSPACE_REFUSAL_BEHIND ||
                           (refusal == storage::v1::KEYSPACE_REFUSAL_USERS_CHANGED &&
                            UsersStampOf(reply.message.state()) != UsersStamp(keyspace));
    if (!read.any_replica() || !is_behind) return then(when, WithRefusal(std::move(reply)));
    read.set_any_replica(false);
    read.clear_applied_min();
    Read(when, keyspace, std::move(read), deadline, std::move(then), patient_until, caller);
  };
  dispatcher_->Send(now, std::move(call), std::move(on_answer));
}

RangeCall KeyspaceLink::NewRead(uint64_t keyspace, kv::Operation operation, absl::Cord body,
                                Instant deadline) {
  RangeCall call = ItemRead(operation, keyspace, "", std::move(body), deadline);
  call.wants_descriptor = false;
  call.renames = 0;  // A stream at a port may be older than the loss of its keyspace.
  return call;
}

void KeyspaceLink::Note(uint64_t keyspace, const storage::v1::KeyspaceState& state) {
  const auto progress = [](const storage::v1::KeyspaceState& of) {
    return std::make_tuple(of.revision(), of.users_revision(), of.authenticates(), of.compacted(),
                           of.swept());
  };
  storage::v1::KeyspaceState& known = ReportOf(keyspace).state;
  const uint64_t term = std::max(known.term(), state.term());
  if (progress(state) >= progress(known)) known = state;
  known.set_term(term);
}

uint64_t KeyspaceLink::Shown(uint64_t keyspace) const {
  const auto found = reports_.find(keyspace);
  const uint64_t noted = found == reports_.end() ? 0 : found->second.state.revision();
  return std::max(noted, store_->ShownDirectly(keyspace));
}

uint64_t KeyspaceLink::UsersStamp(uint64_t keyspace) const {
  const auto found = reports_.find(keyspace);
  return found == reports_.end() ? 0 : UsersStampOf(found->second.state);
}

Instant KeyspaceLink::ConfirmedAt(uint64_t keyspace) const {
  const auto found = confirmed_at_.find(keyspace);
  return found == confirmed_at_.end() ? Instant::min() : found->second;
}

void KeyspaceLink::FillHeader(uint64_t keyspace, uint64_t revision,
                              etcdserverpb::ResponseHeader* header) const {
  const storage::v1::StoreManifest& manifest = store_->manifest();
  const auto found = reports_.find(keyspace);
  const uint64_t term = found == reports_.end() ? 0 : found->second.state.term();
  // Clients take a 0 in any of these for a missing field.
  header->set_cluster_id(EtcdClusterId(manifest.cluster_id(), keyspace));
  header->set_member_id(manifest.store_id());
  header->set_revision(static_cast<int64_t>(revision));
  header->set_raft_term(std::max<uint64_t>(term, 1));
}

const range::RangeDescriptor* KeyspaceLink::RangeOf(uint64_t keyspace) const {
  const range::RangeDescriptor* range = router_->Locate(api::KeyPrefix(keyspace));
  return range != nullptr && range->collection_id() == keyspace ? range : nullptr;
}

std::optional<bool> KeyspaceLink::ReplicaKnowsLeader(const ClockReading& now,
                                                     uint64_t keyspace) const {
  const range::RangeDescriptor* const range = RangeOf(keyspace);
  if (range == nullptr) return std::nullopt;
  const auto replica = store_->FindReplica(now, RangeId(range->range_id()));
  if (!replica.has_value()) return std::nullopt;
  return replica->leader_store.IsSet();
}

KeyspaceReport& KeyspaceLink::ReportOf(uint64_t keyspace) {
  KeyspaceReport& report = reports_[keyspace];
  report.keyspace = keyspace;
  return report;
}

std::vector<KeyspaceReport> KeyspaceLink::ListReports() const {
  std::vector<KeyspaceReport> reports;
  for (const auto& [keyspace, report] : reports_) {
    if (Find(keyspace) != nullptr) reports.push_back(report);
  }
  return reports;
}

int64_t KeyspaceLink::NewLeaseId(const ClockReading& now) {
  const uint64_t bits =
      api::SplitMix64(api::SplitMix64(++lease_number_) ^ store_->ClockVersion(now));
  return static_cast<int64_t>(std::max<uint64_t>(bits >> 1, 1));
}

}  // namespace rasputin::server
