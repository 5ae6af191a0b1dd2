// The newest formats of a store that this version reads and writes.
//
// `rasputind --version` prints them. range/README.md describes the formats themselves.

#ifndef RASPUTIN_RANGE_TYPES_FORMATS_H_
#define RASPUTIN_RANGE_TYPES_FORMATS_H_

#include <cstdint>

namespace rasputin::range {

// The cluster version says which commands and formats the stores may use. server/README.md,
// "Cluster version", explains how it is raised and how to add one.
inline constexpr uint32_t kFirstClusterVersion = 1;
inline constexpr uint32_t kRightsClusterVersion = 2;  // It allows users, roles and tokens.
// It allows transactions, history, change streams, expiry and client leases.
inline constexpr uint32_t kTransactionsClusterVersion = 3;
// It allows logs, objects, time series, bulk files, early answers and quotas.
inline constexpr uint32_t kCollectionsClusterVersion = 4;
// It allows the commands and rows with which a cluster recovers from lost ranges and wrong clocks.
inline constexpr uint32_t kRecoveryClusterVersion = 5;
inline constexpr uint32_t kKeyspacesClusterVersion = 6;  // It allows keyspaces of etcd.
// It allows cells with relative buckets, cumulative points and samples, and the deletion of series.
inline constexpr uint32_t kSeriesClusterVersion = 7;
// It allows checksums in entries, comparisons of replicas, sessions that forget what was
// acknowledged, and collections that begin on replicas of their own.
inline constexpr uint32_t kIntegrityClusterVersion = 8;
// It allows the users of keyspaces, their transactions of any size, and terms that never fall.
inline constexpr uint32_t kKeyspaceUsersClusterVersion = 9;
// It allows the list of backups, and labels that a collection prefers for its leaders.
inline constexpr uint32_t kBackupsClusterVersion = 10;
// It allows packed samples, their journal, the index of labels, and native histograms.
inline constexpr uint32_t kJournalClusterVersion = 11;
inline constexpr uint32_t kSettingsClusterVersion = 12;  // It allows settings of the cluster.
inline constexpr uint32_t kRestoresClusterVersion = 13;  // It allows closed collections.
// It allows cells that keep the points of cumulative streams, and handovers that leave series out.
inline constexpr uint32_t kPointsClusterVersion = 14;
// It allows groups of commits, idempotency keys, sets that keep an expiry, fingerprints of
// requests, and fills that keep recorded values.
inline constexpr uint32_t kGroupsClusterVersion = 15;
// Nodes use all that this version allows, whatever their directories say.
inline constexpr uint32_t kOldestClusterVersion = 15;
inline constexpr uint32_t kNewestClusterVersion = 16;

// Reads a cluster version from a field, which programs of the first version leave at 0.
constexpr uint32_t VersionOrFirst(uint32_t field) {
  return field == 0 ? kFirstClusterVersion : field;
}

// The format of a storage directory is the cluster version that a program must know to open it.
inline constexpr uint32_t kStoreFormat = kNewestClusterVersion;
// The header of a snapshot carries this number.
inline constexpr uint32_t kSnapshotFormat = 1;

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_FORMATS_H_
