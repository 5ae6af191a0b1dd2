// Names what a call demands of its caller, and what it may change.
//
// server/front/rpc_table.cc gives each RPC its rule. The types are plain values, and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_RULES_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_RULES_H_

#include <cstdint>

namespace rasputin::server {

enum class Demand : uint8_t {
  // These do not depend on the request.
  kNothing,
  kUser,          // Any user may call, but no node and no anonymous caller.
  kAnyKeys,       // Any grant to read or write will do, and so will `inspect`.
  kClientLeases,  // Any grant to write will do, and so will `operate`.
  kForgetBackup,  // Any grant to read will do, and so will `operate`.
  kInspect,
  kOperate,
  kAdmin,
  // These depend on the collection and the keys in a request of that name; see request_check.cc.
  kGet,
  kSet,
  kCas,
  kDelete,
  kBatch,
  kScan,
  kDeleteInterval,
  kPipeline,
  kCommit,
  kSnapshot,
  kAwaitTurn,
  kSubscribe,
  kWatch,
  kCreateSubscriber,
  kAcknowledge,
  kListSubscribers,
  kRemoveSubscriber,
  kLock,
  kCreateCollection,
  kUpdateCollection,
  kDropCollection,
  kGetCollection,
  kLookupRange,
  kRecord,
  kReadChanges,
  kReadJournal,
  kRestore,  // The first fields name collections that the caller manages and may write.

  kReportBackup,
  // These depend on the collection that the envelope of OTLP or Prometheus names.
  kExport,
  kReadMetrics,
  // These depend on the collection and on the name of a stream, an object or a metric.
  kReadItem,
  kWriteItem,
  kFillItem,  // This is kWriteItem for requests that carry data, and may thus be large.
  kReadAndWriteItem,
  kListItems,  // The name is a prefix.
  // These depend on the collection that a request of KeyspaceService names.
  kSeeKeyspace,
  kReadKeyspace,
  kWriteKeyspace,
  // The front end judges the calls of etcd's API, by the grants with which they began. So they end
  // when their caller loses a permission. A stream of many requests also ends when he gains one.
  kEtcdCall,
  kEtcdStream,
};

// Says what a call may change.
enum class Effect : uint8_t { kNone, kData, kCluster, kPermissions };

struct Rule {
  // Returns whether the call gets a line in the access log.
  bool audited() const {
    return effect == Effect::kCluster || effect == Effect::kPermissions || demand == Demand::kAdmin;
  }

  Demand demand;
  Effect effect;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_RULES_H_
