// Implements server_stream.h.

#include "server/net/transport/server_stream.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "server/net/transport/server_connection.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/metrics/keyspace_meter.h"

namespace rasputin::server {
namespace {

constexpr absl::string_view kClientEncodings = "identity,deflate,gzip";
// A translation goes on while its stream has less text than this to send.
constexpr size_t kTranslatedAheadBytes = 16 << 10;

absl::Status NotAsAnnounced() {
  return absl::InternalError("an answer did not have the size that it announced; report this");
}

}  // namespace

EventQueue* ServerStream::queue() const {
  return connection_->home_ != nullptr ? connection_->home_ : connection_->queue();
}

const Remote& ServerStream::remote() const { return connection_->remote(); }

const EtcdPortBudget* ServerStream::etcd_port_budget() const { return connection_->etcd_port_; }

std::unique_ptr<ConnectionMemo>& ServerStream::connection_memo() { return connection_->memo_; }

bool ServerStream::of_unauthenticated() const {
  return connection_->flood_limits_.unauthenticated();
}

bool ServerStream::draining() const { return connection_->closing_.draining(); }

void ServerStream::SetUser(const std::string& user) {
  if (connection_->etcd_user_.user != user) connection_->etcd_user_.user = user;
}

const ClientFacts& ServerStream::client() const { return connection_->etcd_user_; }

void ServerStream::MarkAsProbe(size_t message_bytes_max) {
  probe_ = true;
  reader.Limit(message_bytes_max);
}

bool ServerStream::TakePlace(bool is_endless) {
  endless = is_endless;
  if (connection_->etcd_port_ == nullptr) return true;
  const absl::Status place = connection_->account_.CheckPlace(endless, connection_->open_calls());
  if (place.ok()) return true;
  connection_->owner_->OnTrouble(remote(), headers_.path, place.message(), 1);
  Finish(place);
  return false;
}

void ServerStream::Translate(Translation translation) {
  translated = true;
  translation_ = std::make_unique<TranslatedOutput>(std::move(translation.encoder));
  headers_.needs_leader |= translation.needs_leader;
  if (!translation.authorization.empty()) headers_.authorization = translation.authorization;
  if (!translation.collection.empty()) headers_.collection = std::move(translation.collection);
  if (translation.decoder != nullptr) {
    if (translation.decoder->is_packed()) headers_.encoding = Encoding::kZlib;
    reader.UseDecoder(std::move(translation.decoder));
  }
  limits_body_time_ = !translation.endless_body;
  SetDeadline(began_);
  connection_->GatherLittle();
  connection_->WakeAt(connection_->closing_.OnTranslatedRequest(began_));
}

void ServerStream::RefuseHeaders(absl::Status status) {
  // A browser or curl shows only the body.
  if (headers_.is_get && !headers_.is_grpc) {
    responding_ = true;
    const nghttp2_nv headers[] = {ServerConnection::Header(":status", headers_.HttpStatus()),
                                  ServerConnection::Header("content-type", "text/plain")};
    const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
    nghttp2_submit_response(connection_->session(), id, headers, std::size(headers), &provider);
    writer.AddText(absl::StrCat(status.message(), "\n"));
  }
  Finish(std::move(status));
}

void ServerStream::Admit() {
  probe_ = false;
  connection_->Admit(/*block_bytes=*/0);
}

void ServerStream::CountRefusal() {
  connection_->flood_limits_.OnRefused(/*block_bytes=*/0, Now());
}

bool ServerStream::IsMalformed() const {
  if (headers_.IsMalformed() || bad_trailers) return true;
  const std::optional<uint64_t>& length = headers_.content_length;
  return length.has_value() && (input_ended ? data_bytes != *length : data_bytes > *length);
}

std::optional<absl::Cord> ServerStream::Take() {
  // A handler may have been advanced by others, and will be again when the stream's wait is over.
  if (connection_->streams_.IsQueued(*this) || WaitsForRoom()) return std::nullopt;
  if (reader.HasMessage() && room != nullptr) {
    covered_bytes = 0;
    call_room = std::move(room);
    if (endless) call_room.reset();
  }
  std::optional<absl::Cord> message = connection_->TakeMessage(this, headers_.encoding);
  if (tally_ != nullptr && message.has_value()) tally_->OnReceived(message->size());
  return message;
}

std::optional<absl::Cord> ServerStream::TakeOnlyRequest() {
  if (reader.HasSecondMessage()) {
    Finish(
        absl::InternalError("this method takes one request; nothing was executed, so send each "
                            "request in a call of its own"));
    return std::nullopt;
  }
  if (!reader.HasMessage() || reader.ended()) return TakeFirstRequest();
  // A client with nghttp2 needs a window even for the empty frame that ends its side.
  connection_->GrantWindow(this);
  return std::nullopt;
}

std::optional<absl::Cord> ServerStream::TakeFirstRequest() {
  std::optional<absl::Cord> request = Take();
  if (!request.has_value() && reader.AtEnd()) {
    Finish(reader.status().ok()
               ? absl::InvalidArgumentError("the call came without a request message")
               : reader.status());
  }
  return request;
}

void ServerStream::Resume() {
  connection_->MakeReady(this);
  connection_->Schedule();
}

void ServerStream::ResumeAt(consensus::Instant at) {
  if (std::exchange(resumes_at_, at) != at) SetTimer();
}

void ServerStream::ReviewEverySecond() {
  reviewed_ = true;
  ReviewSoon();
}

void ServerStream::ReviewInGroup() {
  if (finished_ || group_ != nullptr) return;
  // The value of a header holds no end of a line.
  group_ = &connection_->groups_[absl::StrCat(headers_.authorization.value_or("\n"),
                                              headers_.authorization_repeated ? "\n\n" : "\n",
                                              headers_.etcd_token, probe_ ? "\n" : "")];
  place_in_group_ = group_->members.insert(group_->members.end(), this);
  connection_->ReviewSoon();
}

void ServerStream::ReviewSoon() {
  if (reviews_at_ != consensus::Instant::max()) return;
  reviews_at_ = connection_->ReviewSoon();
  SetTimer();
}

void ServerStream::SetDeadline(consensus::Instant now) {
  deadline_ = headers_.timeout.has_value() ? began_ + *headers_.timeout : consensus::Instant::max();
  if (limits_body_time_) deadline_ = std::min(deadline_, now + kTranslatedBodyTime);
  SetTimer();
}

void ServerStream::SetTimer() {
  connection_->SetTimer(this, std::min({deadline_, resets_at_, resumes_at_, reviews_at_}));
}

void ServerStream::BeginResponse() {
  // The status of a translated response depends on its first part.
  if (translated || std::exchange(responding_, true)) return;
  static const nghttp2_nv kHeaders[] = {
      ServerConnection::LiteralHeader(":status", "200"),
      ServerConnection::LiteralHeader("content-type", "application/grpc"),
      ServerConnection::LiteralHeader("grpc-accept-encoding", kClientEncodings)};
  // A client that does not compress learns the encodings once, so that its calls stay cheap.
  const bool is_first = !std::exchange(connection_->encodings_told_, true);
  const bool tells_encodings =
      (is_first || headers_.encoding != Encoding::kIdentity) && !connection_->between_nodes();
  const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
  nghttp2_submit_response(connection_->session(), id, kHeaders,
                          std::size(kHeaders) - (tells_encodings ? 0 : 1), &provider);
  connection_->ScheduleFlush();
}

void ServerStream::Send(absl::Cord message) {
  if (tally_ != nullptr) tally_->OnSent(message.size());
  if (translated) {
    translation_->Add(std::move(message));
  } else {
    BeginResponse();
    writer.Add(std::move(message));
  }
  NoteOutput();
}

void ServerStream::SendJoinable(absl::Cord page) {
  BeginResponse();
  writer.AddJoinable(std::move(page));
  NoteOutput();
}

void ServerStream::Announce(uint64_t bytes, bool is_only) {
  if (is_inside_message() || bytes > UINT32_MAX) {
    return Abort(NotAsAnnounced(), NGHTTP2_INTERNAL_ERROR);
  }
  missing_bytes_ = bytes;
  only_message_ = is_only;
  EtcdPortBudget* const etcd_port = connection_->etcd_port_;
  if (translated)
    translation_->Announce(bytes, etcd_port == nullptr ? nullptr : &etcd_port->whole_responses);
}

void ServerStream::SendPart(absl::Cord part) {
  if (part.size() > missing_bytes_) return Abort(NotAsAnnounced(), NGHTTP2_INTERNAL_ERROR);
  if (part.empty()) return;
  if (tally_ != nullptr) tally_->OnSent(part.size());
  if (!translated && !message_begun_) {
    BeginResponse();
    writer.BeginMessage(missing_bytes_);
  }
  missing_bytes_ -= part.size();
  message_begun_ =
      (is_inside_message() || only_message_) && !(translated && translation_->is_joining());
  if (translated) {
    translation_->Add(std::move(part));
  } else {
    writer.AddPart(std::move(part));
  }
  NoteOutput();
}

void ServerStream::Answer(absl::Cord response) {
  Send(std::move(response));
  Finish(absl::OkStatus());
}

void ServerStream::NoteOutput() {
  served_ = true;
  call_room.reset();
  if (translated) WriteTranslation();
  connection_->NoteOutput(this);
  if (connection_->etcd_port_ != nullptr && EtcdPortAccount::NeedsReview(*this)) ReviewSoon();
}

void ServerStream::WriteTranslation() {
  while (!reset_ && writer.bytes() < kTranslatedAheadBytes && translation_->HasMore()) {
    ResponsePart part = translation_->Next();
    if (!part.failure.empty()) {
      connection_->owner_->OnTrouble(remote(), headers_.path, part.failure, 1);
    }
    if (part.breaks_off) {
      TellGone(absl::StatusCode::kInternal);
      return Reset(NGHTTP2_INTERNAL_ERROR);
    }
    if (!std::exchange(responding_, true)) SubmitTranslatedHeaders(part);
    if (!headers_.is_head) writer.AddText(std::move(part.body));
  }
  if (!reset_) untranslated_bytes = translation_->bytes();
}

void ServerStream::SubmitTranslatedHeaders(const ResponsePart& part) {
  const std::string status = absl::StrCat(part.status);
  std::vector<nghttp2_nv> fields = {ServerConnection::Header(":status", status)};
  for (const auto& [name, value] : part.headers) {
    fields.push_back(ServerConnection::Header(name, value));
  }
  const nghttp2_data_provider provider = ServerConnection::ProviderOf(this);
  nghttp2_submit_response(connection_->session(), id, fields.data(), fields.size(), &provider);
}

void ServerStream::Finish(absl::Status status, std::string details) {
  if (reset_) return;
  if (status.ok() && is_inside_message()) status = NotAsAnnounced();
  if (MarkAsFinished(status.code()) && handler_ != nullptr) connection_->flood_limits_.OnAnswered();
  status_ = std::move(status);
  details_ = std::move(details);
  reader.Discard();
  if (std::exchange(message_begun_, false) && !status_.ok()) {
    // gRPC-Go reports trailers inside a message as INTERNAL. Every client takes this reset for
    // UNAVAILABLE, but some then repeat the call by themselves.
    if (repeatable_) return Reset(NGHTTP2_REFUSED_STREAM);
    if (translated) return Reset(NGHTTP2_INTERNAL_ERROR);
    writer = MessageWriter();
  }
  if (translated) translation_->End(status_);
  NoteOutput();
  connection_->final_bytes_ += unsent_bytes() - std::exchange(final_bytes_, unsent_bytes());
  // Trailers need no window, but nghttp2 asks for the last bytes only while there is one.
  if (final_bytes_ == 0) SubmitTrailers();
}

void ServerStream::SubmitTrailers() {
  if (translated || std::exchange(has_trailers_, true)) return;
  nghttp2_session* session = connection_->session();
  if (responding_ && status_.ok()) {
    static const nghttp2_nv kOk = ServerConnection::LiteralHeader("grpc-status", "0");
    nghttp2_submit_trailer(session, id, &kOk, 1);
    return;
  }
  std::vector<nghttp2_nv> headers;
  const auto add = [&headers](absl::string_view name, absl::string_view value) {
    if (!value.empty()) headers.push_back(ServerConnection::Header(name, value));
  };
  if (!responding_) {
    add(":status", headers_.HttpStatus());
    add("content-type", "application/grpc");
    add("grpc-accept-encoding", connection_->between_nodes() ? "identity" : kClientEncodings);
  }
  const std::string code = absl::StrCat(status_.raw_code());
  const std::string message = PercentEncode(status_.message());
  const std::string details = EncodeBinaryHeader(details_);
  add("grpc-status", code);
  add("grpc-message", message);
  add("grpc-status-details-bin", details);
  if (responding_) {
    nghttp2_submit_trailer(session, id, headers.data(), headers.size());
  } else {
    nghttp2_submit_response(session, id, headers.data(), headers.size(), nullptr);
  }
}

bool ServerStream::MarkAsFinished(absl::StatusCode code) {
  if (std::exchange(finished_, true)) return false;
  if (tally_ != nullptr) std::exchange(tally_, nullptr)->OnEnded(code, Now() - began_);
  if (group_ != nullptr) std::exchange(group_, nullptr)->members.erase(place_in_group_);
  if (connection_->etcd_port_ != nullptr) connection_->GiveBack(this);
  return true;
}

void ServerStream::TellGone(absl::StatusCode code) {
  if (MarkAsFinished(code) && handler_ != nullptr) handler_->OnGone();
}

void ServerStream::Abort(absl::Status status, uint32_t error) {
  const bool was_finished = finished_;
  TellGone(status.code());
  if (unsent_bytes() > 0 || message_begun_) return Reset(error);
  if (!was_finished) Finish(std::move(status));
}

void ServerStream::GiveWay(absl::string_view why) {
  if (!foreign_) return Abort(absl::ResourceExhaustedError(why), NGHTTP2_ENHANCE_YOUR_CALM);
  Abort(absl::UnavailableError(why), repeatable_ ? NGHTTP2_REFUSED_STREAM : NGHTTP2_CANCEL);
}

void ServerStream::Reset(uint32_t error) {
  reset_ = true;
  message_begun_ = false;
  reader.Discard();
  writer = MessageWriter();
  translation_.reset();
  untranslated_bytes = 0;
  nghttp2_submit_rst_stream(connection_->session(), 0, id, error);
  connection_->NoteOutput(this);
}

}  // namespace rasputin::server
