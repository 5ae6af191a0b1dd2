// The credentials of a keyspace's own port (--etcd-tls), under the rules of etcd.
//
// Any certificate may be the port's. A client's must lead to one of the authorities, and its holder
// is known by its common name. A list of revocations is believed whatever its signature and dates
// are, because it comes from the operator. The object is immutable and thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_KEYSPACE_CREDENTIALS_H_
#define RASPUTIN_SERVER_NET_TLS_KEYSPACE_CREDENTIALS_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/net/tls/credentials.h"
#include "server/net/tls/keyspace_files.h"

namespace rasputin::server {

class KeyspaceCredentials final : public Credentials {
 public:
  // Times count seconds from 1970-01-01 UTC. Authorities that have expired by `now_seconds` count
  // for the expiry only if all have. An error names the file, the cause and the remedy.
  static absl::StatusOr<std::shared_ptr<const KeyspaceCredentials>> Make(const KeyspaceFiles& files,
                                                                         int64_t now_seconds);

  // Returns why clients would refuse the port's certificate at that time.
  absl::Status CheckDates(int64_t now_seconds) const;

  bool has_authorities() const override { return authorities_.store != nullptr; }
  absl::StatusOr<Holder> Verify(x509_st* certificate, stack_st_X509* others, bool of_server,
                                int* error) const override;
  bool VouchesFor(const Holder& holder) const override;

 private:
  absl::Status ReadCertificate(const KeyspaceFiles& files);
  absl::Status ReadAuthorities(const KeyspaceFiles::File& file, int64_t now_seconds);
  absl::Status ReadRevocations(const KeyspaceFiles::File& file);

  std::string certificate_path_;
  int64_t valid_from_seconds_ = 0;
  int64_t expires_at_seconds_ = 0;
  std::string authorities_path_;
  Authorities authorities_;
  std::set<std::string> revoked_;  // See Holder::serials.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_KEYSPACE_CREDENTIALS_H_
