// The TLS of one connection: first its handshake, and then its records.
//
// OpenSSL never touches the descriptor. One system call carries many records, through buffers that
// belong to the thread, so an idle session holds none. Nothing blocks. The class is not
// thread-safe, but may pass from one thread to another.

#ifndef RASPUTIN_SERVER_NET_TLS_SESSION_H_
#define RASPUTIN_SERVER_NET_TLS_SESSION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"
#include "consensus/core/types.h"
#include "server/net/tls/credentials.h"
#include "server/net/tls/trust.h"
#include "server/net/transport/socket.h"

struct ssl_st;

namespace rasputin::server {

class Session final : public Socket::Cipher, private CertificateVerifier {
 public:
  // A session goes on for so long after it has noticed that the other side's authority is gone.
  static constexpr consensus::Duration kDistrustGrace = std::chrono::seconds(15);

  // Says what the other side must prove. With kOfKeyspace, it must show a certificate if the trust
  // has authorities, and is otherwise asked for none.
  enum class Proof : uint8_t { kNothing, kAnyCertificate, kNode, kOfKeyspace };
  struct Options {
    Proof proof = Proof::kNode;
    // It is set on the side that connects. The other side's certificate must name this host.
    std::optional<std::string> called_host;
    // TLS 1.3 takes a new key after this many bytes. RFC 8446, section 5.5, allows about 360 GiB.
    uint64_t key_bytes_max = uint64_t{64} << 30;
    consensus::Duration distrust_grace = kDistrustGrace;
    bool takes_http1 = false;  // It is true at the ports for clients.
  };

  // The session does not own `fd`. `trust` must outlive its use.
  Session(int fd, const Trust* trust, Options options);
  Session(const Session&) = delete;
  ~Session() override;

  // Goes on with the handshake as far as the socket allows, and returns true when it is complete.
  // The side that connects also awaits the first data, because TLS 1.3 has no other sign that its
  // certificate was accepted. UNAUTHENTICATED means that either side refused a certificate,
  // UNIMPLEMENTED that the other side speaks no TLS, and UNAVAILABLE that it has gone.
  absl::StatusOr<bool> Handshake();
  // These return whom the complete handshake has proved, if anybody; see Holder.
  std::optional<api::Identity> identity() const;
  std::optional<std::string> common_name() const;

  absl::StatusOr<size_t> Read(char* into, size_t size, bool* may_have_more) override;
  absl::Status Write(absl::Cord* bytes) override;
  void EndWriting() override;
  bool IsDistrusted() override;
  bool HasAgreedOnHttp2() const override;

 private:
  struct Callbacks;

  int Verify(x509_st* certificate, stack_st_X509* others) override;
  bool TakesHttp1() const override { return options_.takes_http1; }
  absl::Status CheckNode(const api::Identity& identity) const;
  // Gives OpenSSL received bytes, and returns their number.
  size_t Supply(char* into, size_t size);
  void CountControlMessage();
  // Notes the failure behind the `result` of a call of OpenSSL, unless that only waits for input.
  void NoteFailure(int result);
  // Decrypts all of `received_`, and returns the size of the plaintext.
  size_t Decrypt(char* into, size_t size);
  // Encrypts the first of `bytes` into `records`, and returns how many it took.
  size_t Encrypt(const absl::Cord& bytes, std::string* records);
  // Returns how many bytes the network took.
  size_t Send(absl::string_view bytes);
  // Returns true if nothing remains in `unsent_`.
  bool SendRest();

  const int fd_;
  const Trust* const trust_;
  const Options options_;
  std::shared_ptr<const Credentials> shown_;  // The handshake shows these, and then drops them.
  ssl_st* const ssl_;
  absl::Status failure_;  // The first one. It is final.
  bool demands_certificate_ = false;
  bool established_ = false;
  size_t handshake_cost_ = 0;

  std::optional<Holder> holder_;
  // The holder was last checked at these numbers of the trust.
  uint64_t generation_ = 0;
  uint64_t refused_revision_;
  consensus::Instant trusted_until_ = consensus::Instant::max();

  absl::string_view received_;  // It is empty between calls.
  size_t records_read_ = 0;     // In the present call of Read.
  int control_messages_ = 0;
  consensus::Instant control_period_ends_ = consensus::Instant::min();

  std::string unsent_;              // Records that the network has not taken yet.
  std::string* output_ = &unsent_;  // OpenSSL writes here.
  // This many of the caller's bytes are in `unsent_`. He keeps them until they are sent, and so
  // knows that the socket is full.
  size_t encrypted_bytes_ = 0;
  uint64_t key_bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_SESSION_H_
