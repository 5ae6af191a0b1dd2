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
// Nodes use all that this version allows, whatever their directories say.
inline constexpr uint32_t kOldestClusterVersion = 15;
// Ranges note the downloads of objects.
inline constexpr uint32_t kDownloadNotesVersion = 16;
// Groups of readers have baselines [C-59].
inline constexpr uint32_t kLogBaselinesVersion = 16;
// Ranges can be marked as lost, and can be fenced.
inline constexpr uint32_t kFencesVersion = 16;
// A program that knows this version takes pieces [H-28] and inquiries, in any cluster.
inline constexpr uint32_t kPiecesVersion = 16;
// The ranges of a batch share the bytes of its answer [T-115].
inline constexpr uint32_t kBatchSharesVersion = 16;
// A stream of running totals is what its sender declares [C-21].
inline constexpr uint32_t kDeclaredStreamsVersion = 16;
// The size at which ranges split grows with their number.
inline constexpr uint32_t kGrowingRangesVersion = 16;
// Ranges count keys and delete intervals [T-126] [T-127], and batches take `at` and `keep_expiry`.
inline constexpr uint32_t kKeyRangesVersion = 16;
// Ranges keep a change index, name transactions and log expiries [T-121].
inline constexpr uint32_t kChangeIndexVersion = 16;
// Users have limits [T-140].
inline constexpr uint32_t kUserLimitsVersion = 16;
inline constexpr uint32_t kNewestClusterVersion = 16;

// Reads a cluster version from a field, which is 0 in stored data of the first version.
constexpr uint32_t VersionOrFirst(uint32_t field) {
  return field == 0 ? kFirstClusterVersion : field;
}

// The format of a storage directory is the cluster version that a program must know to open it.
inline constexpr uint32_t kStoreFormat = kNewestClusterVersion;
// The header of a snapshot carries this number.
inline constexpr uint32_t kSnapshotFormat = 1;

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_FORMATS_H_
