// Whoever makes a call, with the grants that he had when he was authenticated.
//
// A principal never changes, and does not refer to the table of permissions. So an executor and the
// event loop may read it at the same time, for as long as a call lasts.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_PRINCIPAL_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_PRINCIPAL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/type/v1/rights.pb.h"
#include "server/front/access/grants.h"
#include "server/front/access/permissions.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class Principal final : public Sight {
 public:
  enum class Proof : uint8_t { kNone, kCertificate, kToken, kNode };

  // Makes the anonymous principal.
  Principal() : Principal(Proof::kNone, Caller(), nullptr) {}
  // `named` gives the user and the credential. `permissions` is null if the node has no copy yet.
  Principal(Proof proof, Caller named, const Permissions* permissions);
  Principal(const Principal&) = delete;
  Principal& operator=(const Principal&) = delete;

  Proof proof() const { return proof_; }
  bool is_user() const { return proof_ == Proof::kCertificate || proof_ == Proof::kToken; }
  // Returns true for root and for anonymous callers, whose keys need no check.
  bool has_all_keys() const { return caller_.sight == nullptr; }
  // Returns true if the node could not know yet whether the certificate is refused.
  bool provisional() const { return provisional_; }
  const Caller& caller() const { return caller_; }
  const Grants& grants() const { return grants_; }
  // Returns null unless the principal is a user with a limit.
  const type::v1::RateLimit* limit() const { return limit_.has_value() ? &*limit_ : nullptr; }
  // Returns the encoded WhoAmIResponse.
  std::string Describe() const;

  bool ShowsCollection(const std::string& name) const override { return grants_.Names(name); }
  bool ShowsAllRanges() const override;
  bool Cut(const std::string& collection, range::RangeDescriptor* range) const override;
  bool MayRead(const std::string& collection, const std::string& start,
               const std::string& end) const override {
    return grants_.Covers(type::v1::ACTION_READ, collection, {start, end});
  }
  bool MayWrite(const std::string& collection, const std::string& start,
                const std::string& end) const override {
    return grants_.Covers(type::v1::ACTION_WRITE, collection, {start, end});
  }
  std::vector<std::pair<std::string, std::string>> ListWritable(
      const std::string& collection) const override;
  std::vector<std::string> ListReadableCollections() const override;

 private:
  const Proof proof_;
  const bool provisional_;
  Caller caller_;
  Grants grants_;
  std::optional<type::v1::RateLimit> limit_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_PRINCIPAL_H_
