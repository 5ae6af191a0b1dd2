// Cleans up after attempts, in the order of [T-12], and checks their participants [T-13].
//
// It finds the locks wherever splits and merges have taken them. A step that fails is not repeated
// beyond its deadline, because the ranges report what is left to a finisher. The class decides
// nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/route/router.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Where an attempt may have a lock. The keys are full keys.
struct LockSite {
  std::string key;
  std::string end;  // This is empty unless the participant is an interval.
  uint32_t number = 0;
};

// Returns the sites of all participants. The home comes first.
std::vector<LockSite> SitesOf(const storage::v1::TxnOutline& outline);

class Resolver {
 public:
  // `ok` says that all ranges have answered.
  using Done = std::function<void(const ClockReading& now, bool ok)>;
  // The outcome is unknown if the home did not answer.
  using Decided =
      std::function<void(const ClockReading& now, const storage::v1::TxnOutcome& stands)>;
  using Checked =
      std::function<void(const ClockReading& now, std::optional<storage::v1::TxnCheckResult> all)>;

  // All pointers must outlive the resolver.
  Resolver(const TransactionOptions* options, Dispatcher* dispatcher, const client::Router* router)
      : options_(options), dispatcher_(dispatcher), router_(router) {}

  // Sends `resolve` to its home, carries the outcome that stands there to all sites, and has the
  // outcome row deleted later. `decided` may be null.
  void Resolve(const ClockReading& now, storage::v1::TxnResolve resolve,
               std::vector<LockSite> sites, Decided decided, Done done);
  // Undoes the locks of an attempt that can never commit, in all ranges at once. `done` is called
  // at once if there are no sites.
  void Undo(const ClockReading& now, const storage::v1::TxnAttempt& attempt,
            std::vector<LockSite> sites, Done done);
  // Joins the results of all sites. There is no result unless all ranges have answered.
  void Check(const ClockReading& now, const storage::v1::TxnAttempt& attempt,
             std::vector<LockSite> sites, Checked done);

 private:
  struct Round;

  void Carry(const ClockReading& now, const storage::v1::TxnResolve& resolve,
             std::vector<LockSite> sites, Done done);
  void EndLater(const ClockReading& now, const storage::v1::TxnResolve& resolve);
  void EndAll(const ClockReading& now);

  std::shared_ptr<Round> NewRound(const ClockReading& now, kv::Operation operation,
                                  Done done) const;
  // Sends one command to each range that has sites.
  void Spread(const ClockReading& now, const std::shared_ptr<Round>& round,
              std::vector<LockSite> sites);
  void Send(const ClockReading& now, const std::shared_ptr<Round>& round,
            std::vector<LockSite> sites);

  const TransactionOptions* const options_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  // The homes whose outcome rows are due. Their numbers are positions in `ending_`.
  std::vector<LockSite> ending_homes_;
  std::vector<storage::v1::TxnAttempt> ending_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_RESOLVER_H_
