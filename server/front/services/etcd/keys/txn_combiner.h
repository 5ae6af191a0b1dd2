// Joins the writing transactions of one turn into few commands, each with one request id [E-8].
//
// Each transaction keeps its own caller, decision and revision. A command has the latest deadline
// of its transactions. One that finds the command's work used up by others is sent again alone. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_COMBINER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_COMBINER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "etcd/rpc.pb.h"
#include "kv/range_state/session_table.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/keys/key_checks.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class TxnCombiner : public FrontPart {
 public:
  using Decided = Keyspaces::Then<storage::v1::KeyspaceDecision>;

  static constexpr size_t kTransactionsMax = 64;
  // A transaction that exceeds one of these two travels alone.
  static constexpr size_t kCommandBytesMax = 256 << 10;
  // [E-8] The decisions of a command are remembered together with the keyspace's state.
  static constexpr size_t kDecisionsBytesMax = kv::kRememberedValueBytesMax - 128;

  TxnCombiner(PartList* parts, Keyspaces* keyspaces);

  // `decided` runs exactly once, and later. It must look at the decision's refusal itself.
  // RangeCall explains `patient_until`. A transaction that only reads is always sent alone.
  void Add(const ClockReading& now, CallId call, uint64_t keyspace,
           const storage::v1::KeyspaceCaller& caller, const etcdserverpb::TxnRequest& request,
           const EtcdTxnTraits& traits, Instant deadline, Instant patient_until, Decided decided);

 private:
  struct Waiting {
    size_t bytes = 0;  // The transaction takes this much of the body.
    Decided decided;
    CallId call = 0;
  };
  struct Joined {
    std::string body;  // An encoded KeyspaceWrite.
    size_t decision_bytes = 0;
    Instant deadline = Instant::min();
    Instant patient_until = Instant::min();
    std::vector<Waiting> waiting;
  };

  // Sends the open commands in each turn that has any.
  Task<> SendOpen();
  void Send(const ClockReading& now, uint64_t keyspace, Joined joined);

  Keyspaces* const keyspaces_;
  // The key is the keyspace, and whether the command puts. A full disk refuses such a command, but
  // must not refuse deletions.
  std::map<std::pair<uint64_t, bool>, Joined> open_;
  Condition opened_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_COMBINER_H_
