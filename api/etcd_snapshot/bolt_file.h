// Encodes a database in the format of bbolt (bolt_format.h), in one pass.
//
// The trees are built from the leaves up, so memory holds one node of each level, and the pages
// that the caller has not taken. The first pages of the file come last. The class is pure and not
// thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FILE_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FILE_H_

#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::api::etcd {

class BoltFile {
 public:
  // All pages but the first ones are appended to `out`, which the caller may empty at any time.
  explicit BoltFile(std::string* out, uint64_t page_bytes = 4096);

  // Buckets, and the keys of each, must come in ascending order (CHECK).
  void BeginBucket(std::string name);
  void Put(std::string key, std::string value);
  // Completes the database, and returns the pages that precede all others.
  std::string Finish();
  // Returns the size of all pages so far, with the first ones.
  uint64_t size_bytes() const { return pages_ * page_bytes_; }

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
  std::string MetaPage(uint64_t page, uint64_t root) const;

  std::string* const out_;
  const uint64_t page_bytes_;
  uint64_t pages_;
  Tree buckets_;
  Tree bucket_;
  std::string bucket_name_;  // It is empty unless a bucket is open.
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FILE_H_
