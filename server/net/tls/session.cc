// Implements session.h. OpenSSL keeps one queue of errors for each thread, and would blame a
// session for what another has left there. So the queue is emptied before each use.

#include "server/net/tls/session.h"

#include <glog/logging.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/identity/hosts.h"
#include "api/identity/names.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using consensus::Instant;

constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr size_t kReceivedBytesMax = 64 << 10;
constexpr size_t kSentBytesMax = 128 << 10;
// After this many records, Read receives no more. Tiny ones would otherwise make a round long.
constexpr size_t kRecordsPerRead = 256;

// A handshake may cost this much. Each read counts with its bytes and a surcharge.
constexpr size_t kHandshakeCostMax = 96 << 10;
constexpr size_t kCostPerRead = 32;

// These limit key updates, alerts and attempts to renegotiate. A limit for the whole life of a
// connection would end honest ones.
constexpr int kControlMessagesMax = 32;
constexpr consensus::Duration kControlPeriod = std::chrono::seconds(10);

absl::Status TakeFailure(Session::Proof proof) {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const std::string text = TakeOpenSslError();
  switch (reason) {
    case SSL_R_WRONG_VERSION_NUMBER:
      return absl::UnimplementedError(
          "the other side does not speak TLS; give it the cluster's --secret-file or --certs-dir");
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return absl::UnauthenticatedError(absl::StrCat(
          "the other side has no certificate, and this port demands one; give it one from ",
          proof == Session::Proof::kOfKeyspace
              ? "the keyspace's authority"
              : "`rasputin credential create --certificate` or `rasputin certs`"));
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return absl::UnauthenticatedError(
          absl::StrCat("the other side refuses this node's certificate (", text,
                       "); see its log, and compare the two sides' --secret-file or ca.crt"));
    default:
      return absl::InvalidArgumentError(absl::StrCat(
          "TLS failed (", text, "); the other side must speak TLS 1.2 or 1.3 with HTTP/2"));
  }
}

}  // namespace

struct Session::Callbacks {
  static Session* Self(BIO* bio) { return static_cast<Session*>(BIO_get_data(bio)); }

  static int Read(BIO* bio, char* into, size_t size, size_t* count) {
    BIO_clear_retry_flags(bio);
    *count = Self(bio)->Supply(into, size);
    if (*count == 0) BIO_set_retry_read(bio);
    return *count > 0 ? 1 : 0;
  }

  static int Write(BIO* bio, const char* bytes, size_t size, size_t* count) {
    Self(bio)->output_->append(bytes, size);
    *count = size;
    return 1;
  }

  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  // An attempt to renegotiate shows only in the alert that answers it.
  static void Message(int sent, int, int type, const void*, size_t, SSL*, void* user) {
    auto* self = static_cast<Session*>(user);
    if (type == SSL3_RT_HEADER && sent == 0) ++self->records_read_;
    if (type == SSL3_RT_ALERT || (type == SSL3_RT_HANDSHAKE && sent == 0))
      self->CountControlMessage();
  }

  static int ChooseCertificate(SSL* ssl, void* user) {
    const char* asked = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (asked == nullptr) return 1;
    const std::shared_ptr<X509> named = static_cast<Session*>(user)->shown_->CertificateFor(asked);
    return named == nullptr ? 1 : SSL_use_certificate(ssl, named.get());
  }

  static BIO* NewBio(Session* self) {
    static const BIO_METHOD* const kMethod = [] {
      BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
      CHECK(method != nullptr);
      BIO_meth_set_read_ex(method, Read);
      BIO_meth_set_write_ex(method, Write);
      BIO_meth_set_ctrl(method, Control);
      return method;
    }();
    BIO* bio = BIO_new(kMethod);
    CHECK(bio != nullptr);
    BIO_set_data(bio, self);
    BIO_set_init(bio, 1);
    return bio;
  }
};

Session::Session(int fd, const Trust* trust, Options options)
    : fd_(fd),
      trust_(trust),
      options_(std::move(options)),
      shown_(trust->credentials()),
      ssl_(SSL_new(shown_->context())),
      refused_revision_(options_.proof == Proof::kNode ? trust->refused().revision() : 0) {
  CHECK(ssl_ != nullptr) << TakeOpenSslError();
  BIO* bio = Callbacks::NewBio(this);
  SSL_set_bio(ssl_, bio, bio);
  CHECK_EQ(SSL_set_app_data(ssl_, static_cast<CertificateVerifier*>(this)), 1);
  SSL_set_msg_callback(ssl_, Callbacks::Message);
  SSL_set_msg_callback_arg(ssl_, this);
  const bool asks = trust->credentials()->has_authorities();
  demands_certificate_ = asks && options_.proof != Proof::kNothing;
  const int demand = demands_certificate_ ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SSL_set_verify(ssl_, asks ? SSL_VERIFY_PEER | demand : SSL_VERIFY_NONE, nullptr);
  if (!options_.called_host.has_value()) {
    SSL_set_cert_cb(ssl_, Callbacks::ChooseCertificate, this);
    SSL_set_accept_state(ssl_);
    return;
  }
  SSL_set_connect_state(ssl_);
  if (!api::IsIpAddress(*options_.called_host))
    SSL_set_tlsext_host_name(ssl_, options_.called_host->c_str());
}

Session::~Session() { SSL_free(ssl_); }

int Session::Verify(X509* certificate, STACK_OF(X509) * others) {
  int error = X509_V_ERR_CERT_REJECTED;
  absl::StatusOr<Holder> holder =
      trust_->credentials()->Verify(certificate, others, options_.called_host.has_value(), &error);
  failure_.Update(holder.status());
  if (failure_.ok() && options_.proof == Proof::kNode) failure_ = CheckNode(*holder->identity);
  if (!failure_.ok()) return error;
  holder_ = *std::move(holder);
  return X509_V_OK;
}

absl::Status Session::CheckNode(const api::Identity& identity) const {
  if (!identity.is_node()) {
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate of ", api::IdentityUri(identity),
                     " is a user's and not a node's; users connect to --cli-port"));
  }
  if (options_.called_host.has_value() && !api::CoversHost(identity, *options_.called_host)) {
    return absl::UnauthenticatedError(absl::StrCat(
        "the certificate there is for ", absl::StrJoin(identity.hosts, ", "), " and not for ",
        *options_.called_host,
        "; call that node by one of its names, or give it a certificate with this one"));
  }
  if (trust_->refused().contains(identity.key_id)) {
    return absl::UnauthenticatedError(absl::StrCat(
        "the key ", identity.key_id,
        " was refused with `rasputin certs refuse`; give that node a new certificate"));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Session::Handshake() {
  ERR_clear_error();
  int result = SSL_do_handshake(ssl_);
  char first = 0;
  if (result == 1 && options_.called_host.has_value()) result = SSL_peek(ssl_, &first, 1);
  if (result != 1) NoteFailure(result);
  const bool sent = SendRest();  // After a failure, this is the alert.
  if (!failure_.ok()) return failure_;
  if (result != 1 || !sent) return false;
  if (demands_certificate_ && !holder_.has_value()) {
    return absl::UnauthenticatedError("the other side showed no certificate");
  }
  established_ = true;
  SSL_set_cert_cb(ssl_, nullptr, nullptr);
  shown_ = nullptr;
  return true;
}

std::optional<api::Identity> Session::identity() const {
  if (!established_ || !holder_.has_value()) return std::nullopt;
  return holder_->identity;
}

std::optional<std::string> Session::common_name() const {
  if (!established_ || !holder_.has_value()) return std::nullopt;
  return holder_->common_name;
}

bool Session::HasAgreedOnHttp2() const {
  const unsigned char* name = nullptr;
  unsigned int size = 0;
  SSL_get0_alpn_selected(ssl_, &name, &size);
  return absl::string_view(reinterpret_cast<const char*>(name), size) == "h2";
}

// A handshake reads no more than OpenSSL asks for, so what follows it stays in the socket.
size_t Session::Supply(char* into, size_t size) {
  if (!failure_.ok()) return 0;
  if (established_) {
    const size_t count = received_.copy(into, size);
    received_.remove_prefix(count);
    return count;
  }
  const absl::StatusOr<size_t> count = ReceiveBytes(fd_, into, size);
  failure_ = count.status();
  handshake_cost_ += count.value_or(0) + kCostPerRead;
  if (handshake_cost_ > kHandshakeCostMax) {
    failure_.Update(absl::InvalidArgumentError(
        "the handshake is too large; send a shorter chain of certificates"));
  }
  return count.value_or(0);
}

void Session::CountControlMessage() {
  if (const Instant now = Now(); now >= control_period_ends_) {
    control_period_ends_ = now + kControlPeriod;
    control_messages_ = 0;
  }
  if (++control_messages_ > kControlMessagesMax) {
    failure_.Update(
        absl::ResourceExhaustedError("the other side sends too many key updates or alerts of TLS"));
  }
}

void Session::NoteFailure(int result) {
  const int error = SSL_get_error(ssl_, result);
  if (error == SSL_ERROR_WANT_READ) return;
  failure_.Update(error == SSL_ERROR_ZERO_RETURN
                      ? absl::UnavailableError("the other side closed the connection")
                      : TakeFailure(options_.proof));
}

bool Session::IsDistrusted() {
  if (!holder_.has_value() && options_.proof != Proof::kOfKeyspace) return false;
  // The client port checks each call for refused keys instead, and so can tell the caller why.
  if (options_.proof == Proof::kNode) {
    const uint64_t revision = trust_->refused().revision();
    if (std::exchange(refused_revision_, revision) != revision)
      failure_.Update(CheckNode(*holder_->identity));
  }
  const uint64_t generation = trust_->generation();
  if (std::exchange(generation_, generation) != generation) {
    const std::shared_ptr<const Credentials> credentials = trust_->credentials();
    const bool trusted =
        holder_.has_value() ? credentials->VouchesFor(*holder_) : !credentials->has_authorities();
    trusted_until_ =
        trusted ? Instant::max() : std::min(trusted_until_, Now() + options_.distrust_grace);
  }
  if (trusted_until_ == Instant::max()) return absl::IsUnauthenticated(failure_);
  if (Now() >= trusted_until_) {
    failure_.Update(absl::UnauthenticatedError(
        "the other side's certificate is revoked or missing, or its authority was removed; give it "
        "a new certificate"));
  }
  return true;
}

// OpenSSL holds at most one record from earlier calls, and plaintext is shorter than its records.
// So with room for one record to spare, all that is received can be decrypted at once.
absl::StatusOr<size_t> Session::Read(char* into, size_t size, bool* may_have_more) {
  CHECK_GE(size, Socket::kReadBytesMin);
  if (IsDistrusted() && !failure_.ok()) return failure_;
  thread_local const std::unique_ptr<char[]> buffer(new char[kReceivedBytesMax]);
  size_t filled = 0;
  bool more = true;
  records_read_ = 0;
  while (more && failure_.ok() && size - filled >= Socket::kReadBytesMin &&
         records_read_ < kRecordsPerRead) {
    const size_t wanted = std::min(kReceivedBytesMax, size - filled - kRecordBytes);
    const absl::StatusOr<size_t> count = ReceiveBytes(fd_, buffer.get(), wanted);
    received_ = absl::string_view(buffer.get(), count.value_or(0));
    more = received_.size() == wanted;
    filled += Decrypt(into + filled, size - filled);
    failure_.Update(count.status());
  }
  if (filled == 0 && !failure_.ok()) return failure_;
  *may_have_more = more || !failure_.ok();
  return filled;
}

size_t Session::Decrypt(char* into, size_t size) {
  ERR_clear_error();
  size_t filled = 0;
  while (failure_.ok() && (!received_.empty() || SSL_pending(ssl_) > 0)) {
    size_t count = 0;
    if (SSL_read_ex(ssl_, into + filled, size - filled, &count) == 1) {
      filled += count;
      continue;
    }
    NoteFailure(0);
    if (received_.empty()) break;
  }
  received_ = {};
  return filled;
}

absl::Status Session::Write(absl::Cord* bytes) {
  if (IsDistrusted() && !failure_.ok()) return failure_;
  thread_local std::string records;
  while (failure_.ok() && SendRest()) {
    if (encrypted_bytes_ > 0) bytes->RemovePrefix(std::exchange(encrypted_bytes_, 0));
    if (bytes->empty()) break;
    records.clear();
    encrypted_bytes_ = Encrypt(*bytes, &records);
    const size_t sent = Send(records);
    if (sent == records.size()) continue;
    unsent_.assign(records, sent);
    break;
  }
  return failure_;
}

// Small chunks are gathered, because each record has a cost of its own.
size_t Session::Encrypt(const absl::Cord& bytes, std::string* records) {
  ERR_clear_error();
  if (key_bytes_ >= options_.key_bytes_max && SSL_version(ssl_) >= TLS1_3_VERSION) {
    key_bytes_ = 0;
    if (SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED) != 1)
      failure_.Update(TakeFailure(options_.proof));
  }
  output_ = records;
  const size_t total = std::min(bytes.size(), kSentBytesMax);
  absl::Cord::ChunkIterator next = bytes.chunk_begin();
  absl::string_view chunk = *next;
  char gathered[kRecordBytes];
  for (size_t done = 0; done < total && failure_.ok(); done += kRecordBytes) {
    const size_t size = std::min(total - done, kRecordBytes);
    const char* plaintext = gathered;
    for (size_t taken = 0; taken < size;) {
      if (chunk.empty()) chunk = *++next;
      const size_t count = std::min(chunk.size(), size - taken);
      if (count == size) {
        plaintext = chunk.data();
      } else {
        memcpy(gathered + taken, chunk.data(), count);
      }
      chunk.remove_prefix(count);
      taken += count;
    }
    if (SSL_write(ssl_, plaintext, static_cast<int>(size)) <= 0)
      failure_.Update(TakeFailure(options_.proof));
  }
  output_ = &unsent_;
  key_bytes_ += total;
  return total;
}

size_t Session::Send(absl::string_view bytes) {
  size_t sent = 0;
  while (sent < bytes.size()) {
    const ssize_t count = send(fd_, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
    if (count >= 0) {
      sent += static_cast<size_t>(count);
    } else if (errno != EINTR) {
      if (errno != EAGAIN) failure_.Update(absl::UnavailableError(strerror(errno)));
      break;
    }
  }
  return sent;
}

bool Session::SendRest() {
  if (unsent_.empty()) return true;
  unsent_.erase(0, Send(unsent_));
  if (unsent_.empty()) unsent_.shrink_to_fit();
  return unsent_.empty();
}

void Session::EndWriting() {
  if (!failure_.ok()) return;
  SSL_shutdown(ssl_);
  ERR_clear_error();
  SendRest();
}

}  // namespace rasputin::server
