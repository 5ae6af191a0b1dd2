// Cleans up after attempts, in the order of [T-12], and checks their participants [T-13].
//
// It finds the locks wherever splits and merges have taken them. A step that fails is not repeated
// beyond its deadline, because the ranges report what is left to a lock resolver. The class decides
// nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Where an attempt may have a lock. The keys are full keys.
struct LockSite {
  std::string key;
  std::string end;  // This is empty unless the participant is an interval.
  uint32_t number = 0;
};

// Returns the sites of all participants. The primary comes first.
std::vector<LockSite> SitesOf(const storage::v1::TxnOutline& outline);

class Resolver : public FrontPart {
 public:
  // What the primary has made of a resolve.
  struct Ruling {
    storage::v1::TxnOutcome stands;  // It is unknown if the primary did not answer.
    // This carries the outcome to the sites outside the primary's range. It is missing without an
    // answer.
    std::optional<storage::v1::TxnResolve> resolve;
    std::vector<LockSite> others;
  };

  Resolver(PartList* parts, const FrontOptions* options, api::Router* router,
           Dispatcher* dispatcher)
      : FrontPart(parts), options_(options), router_(router), dispatcher_(dispatcher) {}

  // Sends `resolve` to its primary.
  Task<Ruling> ResolvePrimary(storage::v1::TxnResolve resolve, std::vector<LockSite> sites);
  // Carries the outcome that stands to the other sites, and has the outcome row deleted later.
  Task<> ResolveOthers(Ruling ruling);
  // Undoes the locks of an attempt that can never commit, in all ranges at once. Returns true if
  // all have answered.
  Task<bool> Undo(storage::v1::TxnAttempt attempt, std::vector<LockSite> sites);
  // Joins the results of all sites. There is no result unless all ranges have answered.
  Task<std::optional<storage::v1::TxnCheckResult>> Check(storage::v1::TxnAttempt attempt,
                                                         std::vector<LockSite> sites);

 private:
  // Returns the body of the command for the sites in one range.
  using Encode = std::function<std::string(const std::vector<LockSite>& sites)>;
  using Responses = std::optional<std::vector<absl::Cord>>;

  Task<bool> Carry(storage::v1::TxnResolve resolve, std::vector<LockSite> sites);
  void EndLater(const storage::v1::TxnResolve& resolve);
  Task<> EndAllAfterDelay();
  // Sends one command to each range that has sites. There are no responses unless all succeed.
  Task<Responses> Spread(kv::Operation operation, Encode encode, std::vector<LockSite> sites);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  // The primaries whose outcome rows are due. Their numbers are positions in `ending_`.
  std::vector<LockSite> ending_primaries_;
  std::vector<storage::v1::TxnAttempt> ending_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_
