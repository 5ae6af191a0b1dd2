// Writes a database in the format of bbolt, which etcd keeps its data in, in one pass.
//
// A database is a B+ tree of named buckets, each of which is a B+ tree again. The trees are built
// from the leaves up, so memory holds one node of each level. Nothing here is thread-safe.

#ifndef RASPUTIN_CLIENT_ETCD_BOLT_FILE_H_
#define RASPUTIN_CLIENT_ETCD_BOLT_FILE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/backup/file.h"

namespace rasputin::client::etcd {

class BoltFile {
 public:
  // The file must be empty, open for reading and writing, and outlive the object.
  explicit BoltFile(backup::File* file);

  // Buckets, and the keys of each, must come in ascending order (CHECK).
  void BeginBucket(std::string name);
  void Put(std::string key, std::string value);
  // Completes the database, and appends the SHA-256 by which etcd recognises a snapshot.
  absl::Status Finish();
  // Returns the first error of the file. Nothing is written after it.
  const absl::Status& status() const { return status_; }

 private:
  struct Element {
    std::string key;
    std::string value;   // Only a leaf has it.
    uint64_t child = 0;  // Only a branch has it.
  };
  struct Node {
    std::vector<Element> elements;
    uint64_t bytes = 0;
  };
  struct Tree {
    std::vector<Node> levels{1};  // The leaf comes first.
    std::string last_key;
    bool holds_buckets = false;
  };

  void Insert(Tree* tree, size_t level, Element element);
  // Writes the node of a level and empties it. Returns the element that points to it.
  Element WriteNode(Tree* tree, size_t level);
  // Returns the page of the root.
  uint64_t CloseTree(Tree* tree);
  void EndBucket();
  void WritePages(const std::string& bytes);
  absl::Status AppendDigest();

  backup::File* const file_;
  absl::Status status_;
  uint64_t pages_ = 0;
  Tree buckets_;
  Tree bucket_;
  std::string bucket_name_;  // It is empty unless a bucket is open.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_ETCD_BOLT_FILE_H_
